//! Tests that attacks on logins and tokens are rejected, each for the expected reason.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::JwkSet;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rcgen::{KeyPair, PKCS_ED25519};
use schema_env::fake::{ManualClock, SeededRng};
use serde_json::{Value, json};

use super::*;
use crate::directory::{Account, Provider, Rights, SigningClient};
use crate::{CertificateUse, ValidDays};

const PASSWORD: &str = "correct horse battery";
const START: u64 = 1_800_000_000;

struct Hospital {
    security: Security,
    clock: Arc<ManualClock>,
    ada: Account,
    key: KeyPair,
}

fn site() -> Site {
    Site {
        session_key: [7; 32],
        token_address: "https://here/auth/token".to_owned(),
        tenant: TenantId::new("home"),
    }
}

fn jwks(key: &KeyPair) -> JwkSet {
    let x = URL_SAFE_NO_PAD.encode(key.public_key_raw());
    let keys = json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "x": x, "kid": "k1" }] });
    serde_json::from_value(keys).unwrap()
}

impl Hospital {
    fn new() -> Self {
        let (rng, key) =
            (Arc::new(SeededRng::new(1)), KeyPair::generate_for(&PKCS_ED25519).unwrap());
        let rights = Rights { roles: vec!["clinician".to_owned()], ..Rights::default() };
        let ada = Account::new("ada".to_owned(), PASSWORD, rights.clone(), &*rng).unwrap();
        let provider = Provider {
            issuer: "https://idp.example".to_owned(),
            audience: "medulla-site".to_owned(),
            keys: jwks(&key),
            keys_url: String::new(),
            roles_claim: "roles".to_owned(),
            facilities_claim: "facilities".to_owned(),
            fhir_user_claim: "fhirUser".to_owned(),
            patient_claim: "patient".to_owned(),
            tenant: "partner".to_owned(),
            login: None,
        };
        let client = SigningClient {
            id: "lab".to_owned(),
            keys: jwks(&key),
            keys_url: String::new(),
            rights,
        };
        let directory = Directory {
            account: vec![ada.clone()],
            client: vec![client],
            provider: vec![provider],
            ..Directory::default()
        };
        let clock = Arc::new(ManualClock::new(i64::try_from(START).unwrap() * 1_000_000));
        let security = Security::new(directory, site(), clock.clone(), rng).unwrap();
        Self { security, clock, ada, key }
    }

    fn now(&self) -> u64 {
        self.security.now()
    }

    fn pass(&self, seconds: u64) {
        (0..seconds).for_each(|_| self.clock.advance_micros(1_000_000));
    }

    fn log_in(&self) -> Result<IssuedToken, Refusal> {
        self.security.log_in("ada", PASSWORD, &self.ada.code_at(self.now()).unwrap())
    }

    fn signed(&self, claims: &Value) -> String {
        let mut header = Header::new(Algorithm::EdDSA);
        header.kid = Some("k1".to_owned());
        let key = EncodingKey::from_ed_der(&self.key.serialize_der());
        jsonwebtoken::encode(&header, claims, &key).unwrap()
    }

    fn claims(&self) -> Value {
        json!({
            "iss": "https://idp.example", "aud": "medulla-site", "sub": "grace",
            "exp": self.now() + 60, "roles": ["clinician"], "facilities": "H1 H2",
        })
    }

    fn assertion(&self, token_id: &str) -> String {
        let expires_at = self.now() + 60;
        let own = json!({ "iss": "lab", "sub": "lab", "aud": "https://here/auth/token",
                          "exp": expires_at, "jti": token_id });
        self.signed(&own)
    }
}

#[test]
fn login_needs_a_password_and_a_single_use_code() {
    let site = Hospital::new();
    let issued = site.log_in().unwrap();
    assert_eq!(site.security.authenticate_token(&issued.token).unwrap().principal.as_str(), "ada");
    assert_eq!(site.log_in(), Err(Refusal::Login), "the same code again");
    site.pass(90);
    let code = site.ada.code_at(site.now()).unwrap();
    assert_eq!(site.security.log_in("ada", "wrong horse battery", &code), Err(Refusal::Login));
    assert_eq!(site.security.log_in("ada", PASSWORD, "000000x"), Err(Refusal::Login));
    assert_eq!(site.security.log_in("eve", PASSWORD, &code), Err(Refusal::Login));
    assert!(site.log_in().is_ok());
}

#[test]
fn guessing_locks_a_name_for_a_while() {
    let site = Hospital::new();
    for _ in 0..FAILURES_MAX {
        assert_eq!(site.security.log_in("ada", "guess", "1"), Err(Refusal::Login));
    }
    assert_eq!(site.log_in(), Err(Refusal::Login), "the right password, too early");
    site.pass(LOCKED_SECONDS);
    assert!(site.log_in().is_ok());
}

#[test]
fn sessions_end_when_idle_too_old_or_revoked() {
    let site = Hospital::new();
    let issued = site.log_in().unwrap();
    site.pass(IDLE_SECONDS_MAX - 1);
    let renewed = site.security.renew(&issued.token).unwrap();
    site.pass(1);
    assert_eq!(site.security.authenticate_token(&issued.token), Err(Refusal::Expired));
    let mut token = renewed.token;
    while site.now() + IDLE_SECONDS_MAX < START + SESSION_SECONDS_MAX {
        site.pass(IDLE_SECONDS_MAX - 10);
        token = site.security.renew(&token).unwrap().token;
    }
    site.pass(IDLE_SECONDS_MAX);
    assert_eq!(site.security.renew(&token), Err(Refusal::Expired), "older than a session may be");
    let issued = site.log_in().unwrap();
    assert!(site.security.revoke("ada"));
    assert_eq!(site.security.authenticate_token(&issued.token), Err(Refusal::Revoked));
    assert_eq!(site.security.check_still_valid(&issued.identity), Err(Refusal::Revoked));
    site.pass(90);
    let again = site.log_in().unwrap();
    assert!(site.security.authenticate_token(&again.token).is_ok(), "the user can log in again");
    assert_eq!(site.security.check_still_valid(&issued.identity), Err(Refusal::Revoked));
    assert!(site.security.revoke(&again.identity.session));
    assert_eq!(site.security.authenticate_token(&again.token), Err(Refusal::Revoked));
}

#[test]
fn revocation_is_retained_while_a_session_could_exist_lim_1() {
    let site = Hospital::new();
    let names = (0..).map(|number| format!("session-{number:040}"));
    let count = names.take_while(|name| site.security.revoke(name)).count();
    assert!((1_000..2_000).contains(&count), "{count} are one row of the store");
    site.pass(SESSION_SECONDS_MAX + 2 * LEEWAY_SECONDS + 1);
    assert!(site.security.revoke("another"));
    assert_eq!(site.security.revoked().len(), 1, "the other sessions have already ended");
}

#[test]
fn new_provider_token_is_accepted_after_a_revocation() {
    let site = Hospital::new();
    let token = || {
        let mut claims = site.claims();
        claims["iat"] = site.now().into();
        site.signed(&claims)
    };
    let old = site.security.authenticate_token(&token()).unwrap();
    assert!(site.security.revoke(old.principal.as_str()));
    assert_eq!(site.security.check_still_valid(&old), Err(Refusal::Revoked));
    site.pass(LEEWAY_SECONDS + 1);
    assert!(site.security.authenticate_token(&token()).is_ok());
    assert_eq!(site.security.check_still_valid(&old), Err(Refusal::Revoked));
}

#[test]
fn provider_token_lasts_no_longer_than_a_session() {
    let site = Hospital::new();
    let (now, day) = (site.now(), 86_400);
    let token = |issued_at: Option<u64>, expires_at: u64| {
        let mut claims = site.claims();
        claims["exp"] = expires_at.into();
        if let Some(issued_at) = issued_at {
            claims["iat"] = issued_at.into();
        }
        site.security.authenticate_token(&site.signed(&claims)).map(|identity| identity.expires_at)
    };
    assert_eq!(token(Some(now - 60), now + day), Ok(now - 60 + SESSION_SECONDS_MAX));
    assert_eq!(token(Some(now - day), now + day), Err(Refusal::Expired));
    assert_eq!(token(Some(now + day), now + 2 * day), Err(Refusal::Token));
    assert_eq!(token(None, now + 60), Ok(now + 60));
    assert_eq!(token(None, now + day), Err(Refusal::Token), "the token's age is unknown");
}

#[test]
fn principal_removed_from_the_directory_is_rejected() {
    let site = Hospital::new();
    let issued = site.log_in().unwrap();
    site.security.replace(Directory::default()).unwrap();
    assert_eq!(site.security.authenticate_token(&issued.token), Err(Refusal::Revoked));
}

#[test]
fn provider_tokens_are_checked_against_its_keys_and_claims() {
    let site = Hospital::new();
    let identity = site.security.authenticate_token(&site.signed(&site.claims())).unwrap();
    assert_eq!(identity.principal.as_str(), "https://idp.example#grace");
    assert_eq!(identity.grant.facilities, ["H1", "H2"]);
    assert_eq!((identity.grant.tenant.as_str(), &identity.grant.scopes), ("partner", &None));
    let mut bound = site.claims();
    bound["scope"] = json!("openid patient/Observation.rs user/Patient.r?colour=x");
    bound["patient"] = json!("p1");
    let identity = site.security.authenticate_token(&site.signed(&bound)).unwrap();
    assert_eq!(identity.grant.scopes, Some(vec!["patient/Observation.rs".to_owned()]));
    assert_eq!(identity.grant.patient, "p1");
    for (name, value) in [
        ("aud", json!("another-site")),
        ("iss", json!("https://other.example")),
        ("sub", json!(" ")),
        ("nbf", json!(START + 3_600)),
    ] {
        let mut claims = site.claims();
        claims[name] = value;
        assert_eq!(
            site.security.authenticate_token(&site.signed(&claims)),
            Err(Refusal::Token),
            "{name}"
        );
    }
    let mut claims = site.claims();
    claims["exp"] = json!(START - 60);
    assert_eq!(site.security.authenticate_token(&site.signed(&claims)), Err(Refusal::Expired));
}

#[test]
fn unsigned_and_confused_tokens_are_refused() {
    let site = Hospital::new();
    let good = site.signed(&site.claims());
    let parts: Vec<&str> = good.split('.').collect();
    let none = URL_SAFE_NO_PAD.encode(br#"{"alg":"none","kid":"k1"}"#);
    let unsigned = format!("{none}.{}.", parts[1]);
    // Signed with the public key as if it were a shared secret.
    let mut header = Header::new(Algorithm::HS256);
    header.kid = Some("k1".to_owned());
    let public = EncodingKey::from_secret(site.key.public_key_raw());
    let confused = jsonwebtoken::encode(&header, &site.claims(), &public).unwrap();
    // A session token signed with the wrong key.
    header.kid = Some("medulla-session".to_owned());
    let session =
        SessionClaims::new("ada".into(), "s".into(), Grant::default(), [START, u64::MAX, u64::MAX]);
    let forged =
        jsonwebtoken::encode(&header, &session, &EncodingKey::from_secret(b"guess")).unwrap();
    let cut = &good[..good.len() - 4];
    for token in [&unsigned, &confused, &forged, cut, "", "a.b.c", &"x".repeat(20_000)] {
        assert_eq!(site.security.authenticate_token(token), Err(Refusal::Token), "{token:.40}");
    }
}

#[test]
fn assertion_is_accepted_once_and_only_for_this_audience() {
    let site = Hospital::new();
    let first = site.assertion("1");
    let issued = site.security.exchange_assertion(&first, "").unwrap();
    assert_eq!(issued.identity.principal.as_str(), "lab");
    assert_eq!(site.security.exchange_assertion(&first, ""), Err(Refusal::Token), "replayed");
    assert!(site.security.exchange_assertion(&site.assertion("2"), "").is_ok());
    let elsewhere = json!({ "iss": "lab", "sub": "lab", "aud": "https://there/auth/token",
                            "exp": site.now() + 60, "jti": "3" });
    assert_eq!(site.security.exchange_assertion(&site.signed(&elsewhere), ""), Err(Refusal::Token));
}

/// SMART specifies the token endpoint URL as the assertion's audience.
#[test]
fn assertion_audience_may_be_the_request_url() {
    let site = Hospital::new();
    let url = "https://node-a.example:8443/auth/token";
    let signed = |id: &str| {
        site.signed(&json!({ "iss": "lab", "sub": "lab", "aud": [url], "exp": site.now() + 60,
                             "jti": id }))
    };
    assert!(site.security.exchange_assertion_at(&signed("1"), "", Some(url)).is_ok());
    let other = Some("https://node-b.example/auth/token");
    for url in [None, other] {
        assert_eq!(site.security.exchange_assertion_at(&signed("2"), "", url), Err(Refusal::Token));
    }
    // The request's host is trusted only if it is one of the server's own names.
    let security = &site.security;
    assert!(["localhost", "127.0.0.1", "[::1]"].iter().all(|host| security.is_own_host(host)));
    assert!(!security.is_own_host("node-a.example"));
    let authority = crate::Authority::new(ValidDays { from: (2020, 1, 1), until: (2040, 1, 1) });
    let names = ["node-a.example".to_owned(), "10.0.0.7".to_owned()];
    let days = ValidDays { from: (2020, 1, 1), until: (2040, 1, 1) };
    let server = authority.unwrap().issue(&names, CertificateUse::Server, days).unwrap();
    security.set_server_certificate(&ServerFiles {
        certificate_chain_pem: server.certificate_pem.clone(),
        private_key_pem: String::new(),
        client_authorities_pem: String::new(),
    });
    assert!(names.iter().all(|name| security.is_own_host(name)));
    assert!(!security.is_own_host("node-b.example"));
}

#[test]
fn token_needs_one_known_role_and_unknown_roles_are_ignored() {
    let site = Hospital::new();
    site.security.set_known_roles(["clinician".to_owned()].into());
    let with = |roles: &[&str]| {
        let mut claims = site.claims();
        claims["roles"] = json!(roles);
        site.security.authenticate_token(&site.signed(&claims)).map(drop)
    };
    assert_eq!(with(&["offline_access", "clinician"]), Ok(()));
    assert_eq!(with(&[]), Ok(()), "policies have the last word");
    assert_eq!(with(&["clinican"]), Err(Refusal::Roles));
}

#[test]
fn break_glass_session_ends_after_an_hour() {
    let site = Hospital::new();
    let issued = site.log_in().unwrap();
    let emergency = site.security.break_glass(&issued.token).unwrap();
    assert!(emergency.identity.grant.is_emergency && !issued.identity.grant.is_emergency);
    site.pass(IDLE_SECONDS_MAX - 1);
    let mut token = emergency.token;
    while let Ok(renewed) = site.security.renew(&token) {
        token = renewed.token;
        site.pass(IDLE_SECONDS_MAX - 1);
    }
    assert!(site.now() <= START + EMERGENCY_SECONDS_MAX + IDLE_SECONDS_MAX);
}

#[test]
fn account_needs_a_long_password_and_a_unique_name() {
    let rng = SeededRng::new(1);
    assert!(Account::new("ada".to_owned(), "short", Rights::default(), &rng).is_err());
    let site = Hospital::new();
    let twice = Directory { account: vec![site.ada.clone(), site.ada], ..Directory::default() };
    assert!(twice.check().is_err());
}

#[test]
fn only_principals_of_a_suspended_organisation_are_rejected() {
    let site = Hospital::new();
    let (ada, grace) = (site.log_in().unwrap(), site.signed(&site.claims()));
    site.security.suspend([TenantId::new("partner")].into());
    assert_eq!(site.security.authenticate_token(&grace), Err(Refusal::Suspended));
    assert!(site.security.authenticate_token(&ada.token).is_ok());
    site.security.suspend(BTreeSet::new());
    assert!(site.security.authenticate_token(&grace).is_ok());
}

#[test]
fn system_token_is_limited_to_the_requested_scopes() {
    let site = Hospital::new();
    let bound =
        site.security.exchange_assertion(&site.assertion("7"), "system/Observation.c openid");
    let bound = site.security.authenticate_token(&bound.unwrap().token).unwrap();
    assert_eq!(bound.grant.scopes, Some(vec!["system/Observation.c".to_owned()]));
    let all = site.security.exchange_assertion(&site.assertion("8"), "").unwrap();
    assert_eq!(all.identity.grant.scopes, None);
}
