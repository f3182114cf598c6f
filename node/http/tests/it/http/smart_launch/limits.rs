//! Limits on, and termination of, the access of apps and identity provider users.

use std::sync::Arc;
use std::time::Duration;

use node_gateway::webhook_target::WebhookTarget;
use node_outbound::post::Dial;
use node_outbound::subscriptions::run;
use schema_env::net::{BoxedDuplex, NetFuture};
use serde_json::{Value, json};

use super::assert_error;
use super::site::{IDP, Site, claims_of, query_of, signed, text};
use crate::http::world::Answer;

/// Builds the provider's access token for a clinician, with additional claims.
fn provider_token(site: &Site, more: &[(&str, Value)]) -> String {
    let mut claims = json!({
        "iss": IDP, "aud": "api", "sub": "u7", "iat": site.now(), "exp": site.now() + 600,
        "roles": ["clinician"],
    });
    for (name, value) in more {
        claims[*name] = value.clone();
    }
    signed(&claims)
}

async fn send(site: &Site, token: &str, method: &str, path: &str, body: &Value) -> Answer {
    let bearer = format!("Bearer {token}");
    let headers = [
        ("authorization", bearer.as_str()),
        ("x-medulla-purpose", if path.starts_with("/fhir") { "TREAT" } else { "HOPERAT" }),
        ("content-type", "application/json"),
    ];
    site.node.send(method, path, &headers, body.to_string()).await
}

#[tokio::test]
async fn provider_scopes_apply_in_every_notation() {
    let site = Site::new().await;
    for claim in [
        ("scp", json!("openid patient/Observation.rs")),
        ("scp", json!(["patient.Observation.read"])),
        ("scope", json!("http://smarthealthit.org/fhir/scopes/patient/Observation.rs")),
    ] {
        let token = provider_token(&site, &[claim, ("patient", json!("Patient/p1"))]);
        assert_eq!(site.get(&token, "/fhir/Observation").await.expect(200).list("/entry").len(), 1);
        site.get(&token, "/fhir/Patient/p2").await.expect(403);
    }
}

#[tokio::test]
async fn administrator_can_revoke_and_lock_a_provider_user() {
    let site = Site::new().await;
    let vera = site.log_in("vera").await;
    let account = async |step: &str, body: Value| {
        let path = format!("/api/v1/accounts/https%3A%2F%2Fidp.example%23u7/{step}");
        send(&site, &vera, "POST", &path, &body).await.expect(200);
    };
    for step in ["end-sessions", "lock"] {
        let user = provider_token(&site, &[]);
        let tokens = site.tokens(&user, "offline_access patient/*.rs").await;
        account(step, json!({ "locked": true })).await;
        site.get(&user, "/fhir/Patient/p1").await.expect(401);
        site.read(&tokens).await.expect(401);
        assert_error(site.refresh(&tokens, "").await, 400, "invalid_grant");
        site.node.advance_seconds(60);
    }
    let later = provider_token(&site, &[]);
    site.get(&later, "/fhir/Patient/p1").await.expect(401);
    assert!(site.security().list_principals().iter().any(|one| one.is_locked));
    account("lock", json!({ "locked": false })).await;
    site.get(&later, "/fhir/Patient/p1").await.expect(200);
}

#[tokio::test]
async fn an_app_can_require_a_recent_login() {
    let site = Site::new().await;
    let old = site.log_in("ada").await;
    site.node.advance_seconds(120);
    let new = site.log_in("ada").await;
    for (change, status) in
        [(("prompt", "login consent"), 401), (("max_age", "60"), 401), (("max_age", "600"), 200)]
    {
        let mut page = site.authorize(&[change]).await.expect(303).header("location").to_owned();
        if change.0 == "prompt" {
            assert!(page.starts_with("/console/sign-in?"));
            page = query_of(&page).remove("to").unwrap();
        }
        let request = json!({ "request": query_of(&page)["request"] });
        site.post(&old, "/auth/apps/decision", &request).await.expect(status);
        site.post(&new, "/auth/apps/decision", &request).await.expect(200);
    }
}

#[tokio::test]
async fn the_scope_fhir_user_reads_that_resource_only() {
    let site = Site::new().await;
    let (ada, pat) = (site.log_in("ada").await, site.log_in("pat").await);
    for id in ["dr-ada", "other"] {
        let resource = json!({ "resourceType": "Practitioner", "id": id });
        send(&site, &ada, "PUT", &format!("/fhir/Practitioner/{id}"), &resource).await.expect(201);
    }
    for (user, claim) in [(&ada, "fhirUser"), (&ada, "profile"), (&pat, "fhirUser")] {
        let tokens = site.tokens(user, &format!("openid {claim}")).await;
        let (token, claims) = (text(&tokens, "access_token"), claims_of(tokens.at("/id_token")));
        let path = claims[claim].as_str().unwrap().strip_prefix("http://localhost").unwrap();
        site.get(token, path).await.expect(200);
        for other in ["/fhir/Practitioner/other", "/fhir/Practitioner", "/fhir/Patient/p2"] {
            site.get(token, other).await.expect(403);
        }
    }
}

#[tokio::test]
async fn the_error_names_the_lifetime_of_an_assertion() {
    let site = Site::new().await;
    let exp = site.now() + 3_600;
    let claims = json!({ "iss": "signer", "sub": "signer", "aud": "here", "jti": "1", "exp": exp });
    let kind = ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer");
    let proof = [("client_id", "signer"), kind, ("client_assertion", &signed(&claims))];
    let answer = site.redeem("code", &proof, &[]).await.expect(401);
    assert!(text(&answer, "error_description").contains("300 seconds"));
}

struct NoNetwork;

impl Dial for NoNetwork {
    fn dial<'a>(&'a self, _target: &'a WebhookTarget) -> NetFuture<'a, BoxedDuplex> {
        Box::pin(std::future::pending())
    }
}

async fn await_status(site: &Site, user: &str, status: &str) {
    for _ in 0..3_000 {
        if site.get(user, "/fhir/Subscription/s1").await.at("/status") == status {
            return;
        }
        site.node.clock.advance_micros(100_000);
        let pause = tokio::time::timeout(Duration::from_millis(100), std::future::pending::<()>());
        pause.await.unwrap_err();
    }
    panic!("the subscription did not become {status}");
}

#[tokio::test(start_paused = true)]
async fn a_subscription_ends_with_the_authorization_of_its_app() {
    const BIND: &str = "/fhir/Subscription/s1/$get-ws-binding-token";
    let site = Site::new().await;
    let stopping = tokio::sync::watch::Sender::new(false);
    tokio::spawn(run(site.node.gateway.clone(), Arc::new(NoNetwork), stopping.subscribe()));
    let (ada, scope) = (site.log_in("ada").await, "offline_access user/*.rs user/Subscription.cu");
    let (own, other) = (site.tokens(&ada, scope).await, site.tokens(&ada, scope).await);
    let token = text(&own, "access_token");
    let subscription = json!({
        "resourceType": "Subscription", "id": "s1", "status": "requested", "reason": "test",
        "criteria": "Observation?code=8867-4", "channel": { "type": "websocket" },
    });
    send(&site, token, "PUT", "/fhir/Subscription/s1", &subscription).await.expect(201);
    await_status(&site, &ada, "active").await;
    site.get(token, BIND).await.expect(200);
    site.get(text(&other, "access_token"), BIND).await.expect(404);
    site.form("/auth/token/revoke", &[("token", token)], &[]).await.expect(200);
    await_status(&site, &ada, "error").await;
}
