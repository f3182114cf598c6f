//! A secured node with users, apps and an identity provider.

use std::collections::BTreeMap;
use std::sync::Arc;

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use node_auth::directory::{Account, Rights};
use node_auth::{Directory, Security};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use schema_env::Clock;
use schema_env::fake::SeededRng;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::http::world::{Answer, Node, vital};

pub(super) const REDIRECT: &str = "https://app.example/done";
pub(super) const SECRET: &str = "a secret of the portal";
pub(super) const IDP: &str = "https://idp.example";
/// The example of RFC 7636 appendix B.
pub(super) const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
const CHALLENGE: &str = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";
const PASSWORD: &str = "correct horse battery";

pub(super) type Pairs<'a> = &'a [(&'a str, &'a str)];

pub(super) struct Site {
    pub(super) node: Node,
    pub(super) directory: Directory,
}

fn key() -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[3; 32]).unwrap()
}

/// Signs a token of the identity provider, or an assertion of the app `signer`.
pub(super) fn signed(claims: &Value) -> String {
    let part = |value: &Value| BASE64.encode(value.to_string());
    let text = format!("{}.{}", part(&json!({ "alg": "EdDSA" })), part(claims));
    format!("{text}.{}", BASE64.encode(key().sign(text.as_bytes())))
}

pub(super) fn claims_of(token: &Value) -> Value {
    let payload = token.as_str().unwrap().split('.').nth(1).unwrap();
    serde_json::from_slice(&BASE64.decode(payload).unwrap()).unwrap()
}

pub(super) fn query_of(url: &str) -> BTreeMap<String, String> {
    let pairs = url.split_once('?').unwrap().1.split('&').map(|pair| pair.split_once('=').unwrap());
    let decode = |text| percent_decode_str(text).decode_utf8().unwrap().into_owned();
    pairs.map(|(name, value)| (name.to_owned(), decode(value))).collect()
}

/// Encodes a form. A later pair replaces an earlier one with the same name.
fn form(pairs: Pairs<'_>, changes: Pairs<'_>) -> String {
    let all: BTreeMap<&str, &str> = pairs.iter().chain(changes).copied().collect();
    let pair = |(name, value)| format!("{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC));
    all.into_iter().map(pair).collect::<Vec<_>>().join("&")
}

pub(super) fn text<'a>(answer: &'a Answer, name: &str) -> &'a str {
    answer.json[name].as_str().unwrap_or_else(|| panic!("no {name} in {}", answer.text))
}

fn directory() -> Directory {
    let x = BASE64.encode(key().public_key());
    let keys = json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "x": x }] });
    let app = |id: &str, (name, value): (&str, Value)| {
        let mut app = json!({
            "id": id, "name": id, "redirect_uris": [REDIRECT],
            "scopes": "openid fhirUser launch launch/patient online_access offline_access \
                       patient/*.rs user/*.rs profile user/Subscription.cu",
        });
        app[name] = value;
        app
    };
    let apps = [
        app("growth", ("launch_url", json!("https://app.example/launch"))),
        app("portal", ("secret_sha256", json!(hex::encode(Sha256::digest(SECRET))))),
        app("signer", ("keys", keys.clone())),
    ];
    let login = json!({
        "name": "Hospital", "client_id": "medulla", "client_secret": "s",
        "authorization_endpoint": format!("{IDP}/auth"), "token_endpoint": format!("{IDP}/token"),
    });
    let provider = json!({ "issuer": IDP, "audience": "api", "keys": keys, "login": login });
    let account = |(seed, name, role, record, practitioner): (u64, &str, &str, &str, &str)| {
        let rights = Rights { roles: vec![role.to_owned()], ..Rights::default() };
        let new = Account::new(name.to_owned(), PASSWORD, rights, &SeededRng::new(seed)).unwrap();
        Account { record: record.to_owned(), practitioner: practitioner.to_owned(), ..new }
    };
    let users = [
        (1, "ada", "clinician", "", "dr-ada"),
        (2, "pat", "patient", "p1", ""),
        (3, "vera", "administrator", "", ""),
    ];
    let file = serde_json::from_value(json!({ "app": apps, "provider": [provider] })).unwrap();
    Directory { account: users.map(account).to_vec(), ..file }
}

impl Site {
    /// Creates a node with the patients p1 and p2, each with a heart rate.
    pub(super) async fn new() -> Self {
        let node = Node::new().await;
        for id in ["p1", "p2"] {
            node.register(id).await;
            let pulse = vital(id, "8867-4", "77", "/min", "2026-11-22T23:50:00Z");
            node.post("/fhir/Observation", &pulse).await.expect(201);
        }
        let directory = directory();
        Self { node: node.guarded(directory.clone()), directory }
    }

    /// Creates another gateway of the same site, which shares no in-memory state except the
    /// runtime.
    pub(super) fn peer(&self) -> Self {
        let Node { router, gateway, clock, status } = &self.node;
        let mut gateway = gateway.clone();
        gateway.rng = Arc::new(SeededRng::new(12));
        let node =
            Node { router: router.clone(), gateway, clock: clock.clone(), status: status.clone() };
        Self { node: node.guarded(self.directory.clone()), directory: self.directory.clone() }
    }

    pub(super) fn security(&self) -> &Security {
        self.node.gateway.security.as_deref().unwrap()
    }

    pub(super) fn now(&self) -> u64 {
        u64::try_from(self.node.clock.wall_unix_micros() / 1_000_000).unwrap()
    }

    pub(super) async fn log_in(&self, name: &str) -> String {
        let code = self.security().account(name).unwrap().code_at(self.now()).unwrap();
        let body = json!({ "name": name, "password": PASSWORD, "code": code });
        let answer = self.node.send("POST", "/auth/login", &[], body.to_string()).await;
        text(&answer.expect(200), "access_token").to_owned()
    }

    pub(super) async fn get(&self, token: &str, path: &str) -> Answer {
        let bearer = format!("Bearer {token}");
        self.node.send("GET", path, &[("authorization", &bearer)], Body::empty()).await
    }

    pub(super) async fn post(&self, token: &str, path: &str, body: &Value) -> Answer {
        let bearer = format!("Bearer {token}");
        self.node.send("POST", path, &[("authorization", &bearer)], body.to_string()).await
    }

    /// Sends an authorization request of the app `growth`, with the given parameters overridden.
    pub(super) async fn authorize(&self, changes: Pairs<'_>) -> Answer {
        let pairs = [
            ("response_type", "code"),
            ("client_id", "growth"),
            ("redirect_uri", REDIRECT),
            ("scope", "launch/patient patient/*.rs"),
            ("state", "s 1&2"),
            ("aud", "http://localhost/fhir"),
            ("code_challenge", CHALLENGE),
            ("code_challenge_method", "S256"),
        ];
        let path = format!("/auth/authorize?{}", form(&pairs, changes));
        self.node.send("GET", &path, &[], Body::empty()).await
    }

    /// Builds a decision that approves an entire request, choosing this patient if the user may
    /// choose.
    pub(super) async fn approval(&self, user: &str, changes: Pairs<'_>, patient: &str) -> Value {
        let sent = self.authorize(changes).await.expect(303);
        let request = &query_of(sent.header("location"))["request"];
        let shown = self.post(user, "/auth/apps/request", &json!({ "request": request })).await;
        let scopes = shown.at("/scopes");
        json!({ "request": request, "approve": true, "scopes": scopes, "patient": patient })
    }

    pub(super) async fn code_of(&self, user: &str, decision: &Value) -> String {
        let decided = self.post(user, "/auth/apps/decision", decision).await.expect(200);
        let query = query_of(text(&decided, "location"));
        assert_eq!(query["state"], "s 1&2");
        query["code"].clone()
    }

    pub(super) async fn code(&self, user: &str, changes: Pairs<'_>) -> String {
        self.code_of(user, &self.approval(user, changes, "p1").await).await
    }

    /// Posts a form as the app `growth`, with the given parameters added or overridden.
    pub(super) async fn form(&self, path: &str, pairs: Pairs<'_>, headers: Pairs<'_>) -> Answer {
        self.node.send("POST", path, headers, form(&[("client_id", "growth")], pairs)).await
    }

    pub(super) async fn redeem(
        &self,
        code: &str,
        changes: Pairs<'_>,
        headers: Pairs<'_>,
    ) -> Answer {
        let pairs = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", REDIRECT),
            ("code_verifier", VERIFIER),
        ];
        self.form("/auth/token", &[&pairs[..], changes].concat(), headers).await
    }

    /// Obtains the tokens of `growth` for the given scopes and patient p1.
    pub(super) async fn tokens(&self, user: &str, scope: &str) -> Answer {
        self.redeem(&self.code(user, &[("scope", scope)]).await, &[], &[]).await.expect(200)
    }

    pub(super) async fn refresh(&self, tokens: &Answer, scope: &str) -> Answer {
        let token = text(tokens, "refresh_token");
        let pairs = [("grant_type", "refresh_token"), ("refresh_token", token), ("scope", scope)];
        self.form("/auth/token", &pairs, &[]).await
    }

    /// Reads patient p1 as the app.
    pub(super) async fn read(&self, tokens: &Answer) -> Answer {
        self.get(text(tokens, "access_token"), "/fhir/Patient/p1").await
    }
}
