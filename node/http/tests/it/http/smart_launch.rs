//! SMART App Launch: authorization, tokens, refresh, revocation and introspection.

mod limits;
mod site;

use std::sync::{Arc, Mutex};

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use node_auth::openid::{ProviderClient, TokenRequest, TokenResponse};
use serde_json::{Value, json};
use site::{IDP, REDIRECT, SECRET, Site, claims_of, query_of, signed, text};

use super::world::Answer;

#[track_caller]
fn assert_error(answer: Answer, status: u16, error: &str) {
    assert_eq!(answer.expect(status).at("/error"), error);
}

#[tokio::test]
async fn a_clinician_picks_a_patient_and_the_app_sees_only_that_one() {
    let site = Site::new().await;
    let ada = site.log_in("ada").await;
    let scope = "openid fhirUser launch/patient patient/*.cruds system/*.rs";
    let code = site.code(&ada, &[("scope", scope), ("nonce", "n1")]).await;
    let peer = site.peer();
    let tokens = peer.redeem(&code, &[], &[]).await.expect(200);
    assert_eq!(text(&tokens, "scope"), "openid fhirUser launch/patient patient/*.rs");
    assert_eq!((text(&tokens, "patient"), tokens.at("/refresh_token")), ("p1", &Value::Null));
    let id = claims_of(tokens.at("/id_token"));
    assert_eq!([&id["sub"], &id["aud"], &id["nonce"]], ["ada", "growth", "n1"]);
    assert_eq!(id["fhirUser"], "http://localhost/fhir/Practitioner/dr-ada");
    let discovery = site.get("", "/.well-known/openid-configuration").await.expect(200);
    assert_eq!(discovery.at("/issuer"), &id["iss"]);
    assert_eq!(site.get("", "/auth/jwks").await.text, peer.get("", "/auth/jwks").await.text);

    let token = text(&tokens, "access_token");
    site.read(&tokens).await.expect(200);
    assert!(site.get(token, "/fhir/Patient/p2").await.status.is_client_error());
    site.get(token, "/api/v1/patients/p1").await.expect(403);
    for path in ["/auth/renew", "/auth/emergency", "/auth/apps/decision", "/api/v1/me/leave"] {
        site.post(token, path, &json!({ "reason": "x" })).await.expect(403);
    }
    assert!(site.security().authenticate_token(token).is_err(), "RPC and SQL do not accept it");
}

#[tokio::test]
async fn patient_gets_their_own_record_whichever_is_chosen() {
    let site = Site::new().await;
    let pat = site.log_in("pat").await;
    let scope = [("scope", "openid fhirUser patient/*.rs user/*.rs")];
    let code = site.code_of(&pat, &site.approval(&pat, &scope, "p2").await).await;
    let tokens = site.redeem(&code, &[], &[]).await.expect(200);
    assert_eq!(text(&tokens, "patient"), "p1");
    assert_eq!(claims_of(tokens.at("/id_token"))["fhirUser"], "http://localhost/fhir/Patient/p1");
    let token = text(&tokens, "access_token");
    let found = site.get(token, "/fhir/Observation?patient=p1").await.expect(200);
    assert_eq!(found.list("/entry").len(), 1);
    assert!(site.get(token, "/fhir/Patient/p2").await.status.is_client_error());
    let bearer = format!("Bearer {token}");
    let headers = [("authorization", bearer.as_str()), ("x-medulla-purpose", "TREAT")];
    site.node.send("GET", "/fhir/Patient/p1", &headers, Body::empty()).await.expect(200);
}

#[tokio::test]
async fn an_ehr_launch_is_bound_to_its_user_app_and_patient() {
    let site = Site::new().await;
    let (ada, pat) = (site.log_in("ada").await, site.log_in("pat").await);
    assert_eq!(site.get(&ada, "/auth/apps").await.list("/apps").len(), 1);
    let chart = json!({ "app": "growth", "patient": "p2" });
    let started = site.post(&ada, "/auth/apps/launch", &chart).await.expect(200);
    let query = query_of(text(&started, "location"));
    assert_eq!(query["iss"], "http://localhost/fhir");
    let launch = [("launch", query["launch"].as_str()), ("scope", "launch patient/*.rs")];
    let decision = site.approval(&ada, &launch, "p1").await;
    site.post(&pat, "/auth/apps/decision", &decision).await.expect(403);
    let tokens = site.redeem(&site.code_of(&ada, &decision).await, &[], &[]).await.expect(200);
    assert_eq!(text(&tokens, "patient"), "p2");
    let other = site.authorize(&[launch[0], ("client_id", "portal")]).await;
    assert_eq!(query_of(other.header("location"))["error"], "invalid_request");

    let started = site.post(&pat, "/auth/apps/launch", &chart).await.expect(200);
    let launch = &query_of(text(&started, "location"))["launch"];
    let decision = site.approval(&pat, &[("launch", launch)], "").await;
    site.post(&pat, "/auth/apps/decision", &decision).await.expect(403);
}

#[tokio::test]
async fn invalid_requests_are_redirected_only_to_registered_addresses() {
    let site = Site::new().await;
    for change in [("client_id", "nobody"), ("redirect_uri", &format!("{REDIRECT}/x"))] {
        assert_eq!(site.authorize(&[change]).await.expect(400).header("location"), "");
    }
    for (change, error) in [
        (("response_type", "token"), "unsupported_response_type"),
        (("code_challenge", ""), "invalid_request"),
        (("code_challenge_method", "plain"), "invalid_request"),
        (("aud", "https://other.example/fhir"), "invalid_request"),
        (("state", ""), "invalid_request"),
        (("launch", "unknown"), "invalid_request"),
        (("scope", "system/*.rs"), "invalid_scope"),
        (("prompt", "none"), "interaction_required"),
    ] {
        let sent = site.authorize(&[change]).await.expect(303);
        assert!(sent.header("location").starts_with(REDIRECT), "{change:?}");
        assert_eq!(query_of(sent.header("location"))["error"], error, "{change:?}");
    }
}

#[tokio::test]
async fn the_user_can_deny_or_narrow_but_not_widen_a_request() {
    let site = Site::new().await;
    let ada = site.log_in("ada").await;
    let mut decision = site.approval(&ada, &[("scope", "openid patient/*.rs")], "p1").await;
    decision["scopes"] = json!(["openid", "user/*.rs"]);
    let tokens = site.redeem(&site.code_of(&ada, &decision).await, &[], &[]).await.expect(200);
    assert_eq!(text(&tokens, "scope"), "openid");
    assert!(site.read(&tokens).await.status.is_client_error(), "no scope grants no access");
    decision["patient"] = json!("nobody");
    site.post(&ada, "/auth/apps/decision", &decision).await.expect(403);
    decision["approve"] = json!(false);
    let denied = site.post(&ada, "/auth/apps/decision", &decision).await.expect(200);
    assert_eq!(query_of(text(&denied, "location"))["error"], "access_denied");
}

#[tokio::test]
async fn a_code_works_once_briefly_and_only_with_its_verifier() {
    let site = Site::new().await;
    let ada = site.log_in("ada").await;
    let (code, late) = (site.code(&ada, &[]).await, site.code(&ada, &[]).await);
    let wrong = "x".repeat(43);
    for changes in [
        &[("code_verifier", wrong.as_str())][..],
        &[("code_verifier", "")],
        &[("redirect_uri", "https://app.example/other")],
        &[("client_id", "portal"), ("client_secret", SECRET)],
        &[("grant_type", "refresh_token"), ("refresh_token", code.as_str())],
    ] {
        assert_error(site.redeem(&code, changes, &[]).await, 400, "invalid_grant");
    }
    let tokens = site.peer().redeem(&code, &[], &[]).await.expect(200);
    site.read(&tokens).await.expect(200);
    assert_error(site.redeem(&code, &[], &[]).await, 400, "invalid_grant");
    site.read(&tokens).await.expect(401);
    site.node.advance_seconds(61);
    assert_error(site.redeem(&late, &[], &[]).await, 400, "invalid_grant");
}

#[tokio::test]
async fn confidential_apps_must_authenticate() {
    let site = Site::new().await;
    let ada = site.log_in("ada").await;
    let portal = ("client_id", "portal");
    let code = site.code(&ada, &[portal]).await;
    for changes in [&[portal][..], &[portal, ("client_secret", "wrong")]] {
        assert_error(site.redeem(&code, changes, &[]).await, 401, "invalid_client");
    }
    let basic = format!("Basic {}", STANDARD.encode(format!("portal:{SECRET}")));
    site.redeem(&code, &[("client_id", "")], &[("authorization", &basic)]).await.expect(200);

    let signer = ("client_id", "signer");
    let exp = site.now() + 60;
    let assertion =
        signed(&json!({ "iss": "signer", "sub": "signer", "aud": "here", "jti": "1", "exp": exp }));
    let kind = ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer");
    let proof = [signer, kind, ("client_assertion", &assertion)];
    let code = site.code(&ada, &[signer]).await;
    assert_error(site.redeem(&code, &[signer], &[]).await, 401, "invalid_client");
    site.redeem(&code, &proof, &[]).await.expect(200);
    let code = site.code(&ada, &[signer]).await;
    assert_error(site.redeem(&code, &proof, &[]).await, 401, "invalid_client");
}

#[tokio::test]
async fn refresh_tokens_rotate_and_reuse_revokes_the_authorization() {
    let site = Site::new().await;
    let first = site.tokens(&site.log_in("ada").await, "offline_access patient/*.rs").await;
    site.node.advance_seconds(13 * 3_600);
    site.read(&first).await.expect(401);
    assert_error(site.refresh(&first, "user/*.rs").await, 400, "invalid_scope");
    let second = site.peer().refresh(&first, "patient/Patient.r").await.expect(200);
    assert_eq!((text(&second, "scope"), text(&second, "patient")), ("patient/Patient.r", "p1"));
    let third = site.refresh(&second, "").await.expect(200);
    assert_eq!(text(&third, "scope"), "offline_access patient/*.rs");
    site.read(&third).await.expect(200);
    assert_error(site.refresh(&first, "").await, 400, "invalid_grant");
    assert_error(site.peer().refresh(&third, "").await, 400, "invalid_grant");
    site.read(&third).await.expect(401);
}

#[tokio::test]
async fn only_a_public_app_can_refresh_without_a_client_id() {
    let site = Site::new().await;
    let (ada, scope) = (site.log_in("ada").await, ("scope", "offline_access patient/*.rs"));
    let public = site.tokens(&ada, scope.1).await;
    let portal = [("client_id", "portal"), ("client_secret", SECRET)];
    let code = site.code(&ada, &[portal[0], scope]).await;
    let confidential = site.redeem(&code, &portal, &[]).await.expect(200);
    for (token, status) in [
        (text(&public, "refresh_token"), 200),
        (text(&confidential, "refresh_token"), 401),
        ("unknown", 400),
    ] {
        let pairs = [("grant_type", "refresh_token"), ("refresh_token", token), ("client_id", "")];
        site.form("/auth/token", &pairs, &[]).await.expect(status);
    }
}

#[tokio::test]
async fn online_access_ends_with_the_session_and_offline_access_does_not() {
    let site = Site::new().await;
    let ada = site.log_in("ada").await;
    let online = site.tokens(&ada, "online_access patient/*.rs").await;
    let online = site.refresh(&online, "").await.expect(200);
    let offline = site.tokens(&ada, "offline_access patient/*.rs").await;
    site.post(&ada, "/api/v1/me/leave", &json!({})).await.expect(200);
    site.read(&online).await.expect(401);
    assert_error(site.peer().refresh(&online, "").await, 400, "invalid_grant");
    site.read(&site.refresh(&offline, "").await.expect(200)).await.expect(200);
}

#[tokio::test]
async fn changes_to_the_directory_apply_to_existing_authorizations() {
    let site = Site::new().await;
    let tokens = site.tokens(&site.log_in("ada").await, "offline_access patient/*.rs").await;
    let mut changed = site.directory.clone();
    changed.app.remove(0);
    site.security().replace(changed).unwrap();
    site.read(&tokens).await.expect(401);
    let mut changed = site.directory.clone();
    changed.account[0].codes = changed.account[1].codes.clone();
    site.security().replace(changed).unwrap();
    assert_error(site.refresh(&tokens, "").await, 400, "invalid_grant");
    let mut changed = site.directory.clone();
    changed.account[0].rights.roles = vec!["auditor".to_owned()];
    site.security().replace(changed).unwrap();
    let tokens = site.refresh(&tokens, "").await.expect(200);
    assert!(site.read(&tokens).await.status.is_client_error());
}

#[tokio::test(start_paused = true)]
async fn ending_the_sessions_of_a_user_ends_offline_access_for_good() {
    let site = Site::new().await;
    let tokens = site.tokens(&site.log_in("ada").await, "offline_access patient/*.rs").await;
    assert!(site.security().revoke("ada"));
    assert_error(site.refresh(&tokens, "").await, 400, "invalid_grant");
    let (_stop, stopping) = tokio::sync::watch::channel(false);
    let following = node_gateway::account_sync::run(site.node.gateway.clone(), stopping);
    tokio::time::timeout(std::time::Duration::from_secs(3), following).await.unwrap_err();
    // The refresh also fails on a node whose in-memory revocation list lacks the entry, as every
    // node's does after twelve hours.
    assert_error(site.peer().refresh(&tokens, "").await, 400, "invalid_grant");
}

#[tokio::test]
async fn apps_revoke_and_users_withdraw() {
    let site = Site::new().await;
    let (ada, pat) = (site.log_in("ada").await, site.log_in("pat").await);
    site.form("/auth/token/revoke", &[("token", "unknown")], &[]).await.expect(200);
    for kind in ["access_token", "refresh_token"] {
        let tokens = site.tokens(&ada, "offline_access patient/*.rs").await;
        let token = ("token", text(&tokens, kind));
        let other = [token, ("client_id", "portal"), ("client_secret", SECRET)];
        site.form("/auth/token/revoke", &other, &[]).await.expect(400);
        site.form("/auth/token/revoke", &[token], &[]).await.expect(200);
        site.read(&tokens).await.expect(401);
        assert_error(site.peer().refresh(&tokens, "").await, 400, "invalid_grant");
    }
    let tokens = site.tokens(&pat, "offline_access patient/*.rs").await;
    let listed = site.get(&pat, "/auth/apps/authorizations").await.expect(200);
    let id = json!({ "id": listed.at("/authorizations/0/id") });
    site.post(&ada, "/auth/apps/withdraw", &id).await.expect(200);
    site.read(&tokens).await.expect(200);
    site.post(&pat, "/auth/apps/withdraw", &id).await.expect(200);
    site.read(&tokens).await.expect(401);
    assert_error(site.peer().refresh(&tokens, "").await, 400, "invalid_grant");
}

#[tokio::test]
async fn introspection_needs_credentials_and_reports_the_context() {
    const PATH: &str = "/auth/token/introspect";
    let site = Site::new().await;
    let scope = "openid offline_access patient/*.rs";
    let tokens = site.tokens(&site.log_in("ada").await, scope).await;
    let access = ("token", text(&tokens, "access_token"));
    assert_error(site.form(PATH, &[access], &[]).await, 401, "invalid_client");
    let portal = [access, ("client_id", "portal"), ("client_secret", SECRET)];
    assert_eq!(site.form(PATH, &portal, &[]).await.json, json!({ "active": false }));
    let vera = format!("Bearer {}", site.log_in("vera").await);
    let found = site.form(PATH, &[access], &[("authorization", &vera)]).await.expect(200);
    let fields = ["scope", "client_id", "patient", "sub"].map(|name| text(&found, name));
    assert_eq!(fields, [scope, "growth", "p1", "ada"]);
    assert_eq!(found.at("/exp"), site.now() + 900);
    let own = format!("Bearer {}", access.1);
    let (refresh, own) = ([("token", text(&tokens, "refresh_token"))], [("authorization", &*own)]);
    assert_eq!(site.form(PATH, &refresh, &own).await.at("/active"), true);
    site.refresh(&tokens, "").await.expect(200);
    assert_eq!(site.form(PATH, &refresh, &own).await.at("/active"), false);
}

#[tokio::test]
async fn cors_allows_registered_apps_and_discovery_from_any_origin() {
    let site = Site::new().await;
    for (origin, path, is_allowed) in [
        ("https://app.example", "/auth/token", true),
        ("https://app.example", "/fhir/Patient/p1", true),
        ("https://app.example", "/auth/apps/decision", false),
        ("https://other.example", "/auth/token", false),
        ("https://other.example", "/fhir/.well-known/smart-configuration", true),
    ] {
        let headers = [("origin", origin), ("access-control-request-method", "POST")];
        let answer = site.node.send("OPTIONS", path, &headers, Body::empty()).await;
        let allowed = answer.header("access-control-allow-origin");
        assert_eq!(allowed == origin, is_allowed, "{origin} {path}");
    }
}

/// An identity provider that returns an ID token with the given claims.
#[derive(Default)]
struct Provider(Mutex<Value>);

impl ProviderClient for Provider {
    fn post(&self, request: TokenRequest) -> TokenResponse {
        assert!(request.authorization.is_some() && request.form.contains("code_verifier="));
        let body = json!({ "id_token": signed(&self.0.lock().unwrap()) });
        Box::pin(async move { Ok(body) })
    }
}

#[tokio::test]
async fn a_user_of_an_identity_provider_logs_in_and_authorises_an_app() {
    let (site, provider) = (Site::new().await, Arc::new(Provider::default()));
    site.security().set_provider_client(provider.clone());
    let started = site.post("", "/auth/providers/start", &json!({ "issuer": IDP })).await;
    let query = query_of(text(&started, "location"));
    let valid = json!({
        "iss": IDP, "aud": "medulla", "sub": "u7", "exp": site.now() + 60, "nonce": query["nonce"],
        "roles": ["patient"], "patient": "p2",
    });
    let finish = async |claims: Value, state: &str| {
        *provider.0.lock().unwrap() = claims;
        let body = json!({ "pending": started.at("/pending"), "state": state, "code": "c" });
        site.post("", "/auth/providers/finish", &body).await
    };
    finish(valid.clone(), "another").await.expect(401);
    for (name, status) in [("nonce", 401), ("aud", 401), ("iss", 401), ("roles", 403)] {
        let mut claims = valid.clone();
        claims[name] = json!([]);
        finish(claims, &query["state"]).await.expect(status);
    }
    let session = finish(valid, &query["state"]).await.expect(200);
    let tokens = site.tokens(text(&session, "access_token"), "offline_access patient/*.rs").await;
    assert_eq!(text(&tokens, "patient"), "p2");
    let tokens = site.refresh(&tokens, "").await.expect(200);
    site.get(text(&tokens, "access_token"), "/fhir/Patient/p2").await.expect(200);
    site.node.advance_seconds(86_400);
    assert_error(site.refresh(&tokens, "").await, 400, "invalid_grant");
}
