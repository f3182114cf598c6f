//! OAuth 2.0 and SMART tokens for systems: error formats and the discovery documents.

use std::sync::Arc;

use axum::body::Body;
use node_auth::Directory;
use node_rest::Exposure;
use serde_json::json;

use crate::http::world::Node;

const CREDENTIALS: &str = "grant_type=client_credentials";
const ASSERTION_TYPE: &str = "urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer";

/// RFC 6749 section 5.2.
#[tokio::test]
async fn token_errors_use_the_oauth_format() {
    let node = Node::new().await.guarded(Directory::default());
    let signed = |more: &str| format!("{CREDENTIALS}&client_assertion=a.b.c{more}");
    let typed = format!("&client_assertion_type={ASSERTION_TYPE}");
    let cells = [
        (String::new(), 400, "invalid_request"),
        ("grant_type=&x=1".to_owned(), 400, "invalid_request"),
        (format!("{CREDENTIALS}&{CREDENTIALS}"), 400, "invalid_request"),
        ("grant_type=password&username=a".to_owned(), 400, "unsupported_grant_type"),
        (signed(""), 400, "invalid_request"),
        (signed(&format!("{typed}&scope=openid")), 400, "invalid_scope"),
        (signed(&format!("{typed}&scope=system%2FPatient.x")), 400, "invalid_scope"),
        (signed(&format!("{typed}&scope=system%2FPatient.rs")), 401, "invalid_client"),
        (CREDENTIALS.to_owned(), 401, "invalid_client"),
    ];
    for (form, status, error) in cells {
        let headers = [("content-type", "application/x-www-form-urlencoded")];
        let answer = node.send("POST", "/auth/token", &headers, form.clone()).await.expect(status);
        assert_eq!(answer.at("/error"), error, "{form}: {}", answer.text);
        assert!(answer.at("/error_description").is_string(), "{form}: {}", answer.text);
        assert_eq!(answer.header("cache-control"), "no-store", "{form}");
        assert_eq!(answer.header("pragma"), "no-cache", "{form}");
        assert_eq!(answer.header("content-type"), "application/json", "{form}");
        assert_eq!(answer.header("www-authenticate").starts_with("Bearer "), status == 401);
    }
}

/// RFC 6750 section 3: the challenge has an error code only if credentials were presented.
#[tokio::test]
async fn unauthenticated_response_has_a_challenge() {
    let node = Node::new().await.guarded(Directory::default());
    let plain = node.send("GET", "/fhir/Patient", &[], Body::empty()).await.expect(401);
    assert_eq!(plain.header("www-authenticate"), "Bearer realm=\"medulla\"");
    let headers = [("authorization", "Bearer a.b.c")];
    let shown = node.send("GET", "/fhir/Patient", &headers, Body::empty()).await.expect(401);
    assert!(shown.header("www-authenticate").ends_with("error=\"invalid_token\""));
}

#[tokio::test]
async fn advertised_urls_are_those_that_clients_use() {
    let mut node = Node::new().await;
    let exposure = |is_protected| Arc::new(Exposure { is_protected, ..Exposure::default() });
    let public = Some("https://medulla.example/fhir".to_owned());
    let cells = [
        (false, None, "http://node-a:8443"),
        (true, None, "https://node-a:8443"),
        (true, public, "https://medulla.example"),
    ];
    for (is_protected, public, root) in cells {
        node.status.exposure = exposure(is_protected);
        node.status.fhir_base_url = public;
        node.router = node_http::server::router(node.gateway.clone(), node.status.clone());
        let headers = [("host", "node-a:8443")];
        let get = |path| node.send("GET", path, &headers, Body::empty());
        let statement = get("/fhir/metadata").await.expect(200);
        assert_eq!(statement.at("/implementation/url"), &format!("{root}/fhir"));
        let smart = get("/fhir/.well-known/smart-configuration").await.expect(200);
        assert_eq!(smart.at("/token_endpoint"), &format!("{root}/auth/token"));
        assert_eq!(smart.at("/code_challenge_methods_supported"), &json!(["S256"]));
        let found = get("/fhir/Patient?_id=p1").await.expect(200);
        let link = found.at("/link/0/url").as_str().unwrap();
        assert!(link.starts_with(&format!("{root}/fhir/Patient")), "{link}");
        let body = json!({ "resourceType": "Patient" }).to_string();
        let made = node.send("POST", "/fhir/Patient", &headers, body).await.expect(201);
        assert!(made.header("location").starts_with(&format!("{root}/fhir/Patient/")));
    }
}
