//! Request and response formats: XML, pretty-printing, compression, empty bodies, CORS, proxies and
//! asynchronous responses.

use std::io::Read;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use axum::body::Body;
use axum::http::Request;
use flate2::read::GzDecoder;
use http_body_util::BodyExt;
use node_http::server::router;
use node_rest::Exposure;
use serde_json::json;

use super::world::{Node, TREATS, patient};

const XML: (&str, &str) = ("accept", "application/fhir+xml");

#[tokio::test]
async fn resources_are_accepted_and_returned_as_xml() {
    let node = Node::new().await;
    let headers =
        [TREATS, &[XML, ("content-type", "application/fhir+xml; charset=utf-8")]].concat();
    let body = "<Patient xmlns=\"http://hl7.org/fhir\"><id value=\"p1\"/><active value=\"true\"/>\
                <birthDate value=\"1961-05-04\"/></Patient>";
    let created = node.send("PUT", "/fhir/Patient/p1", &headers, body).await.expect(201);
    assert_eq!(created.header("content-type"), "application/fhir+xml");
    assert!(created.text.contains("<versionId value=\"1\"/>"), "{}", created.text);
    assert_eq!(node.get("/fhir/Patient/p1").await.at("/active"), true);

    let cases = [
        ("/fhir/Patient/p1?_format=xml", &[][..], "<Patient"),
        ("/fhir/Patient?_id=p1&_format=application/fhir%2Bxml", &[], "<Bundle"),
        ("/fhir/Patient/p1?_format=json", &[XML], "{\"resourceType\":\"Patient\""),
        ("/fhir/Patient/nobody", &[XML], "<OperationOutcome"),
        ("/fhir/nothing/at/all", &[XML], "<OperationOutcome"),
        ("/fhir/metadata", &[XML], "<CapabilityStatement"),
        ("/fhir/Patient/p1?_pretty=true", &[], "{\n  \"resourceType\""),
        ("/fhir/Patient/p1/_history?_format=xml", &[], "<Bundle"),
    ];
    for (path, accept, begins) in cases {
        let answer = node.send("GET", path, &[TREATS, accept].concat(), Body::empty()).await;
        assert!(answer.text.contains(begins), "{path}: {}", answer.text);
    }
    let xml = node.get("/fhir/Patient/_history?_count=1&_format=xml").await.expect(200);
    assert!(xml.text.contains("_format=xml\"/>"), "links keep the form: {}", xml.text);
    node.get("/fhir/Patient/p1?_format=html").await.refused(406, "MED-FHIR-012");
    let image = [TREATS, &[("accept", "image/png")]].concat();
    node.send("GET", "/fhir/Patient/p1", &image, Body::empty()).await.refused(406, "MED-FHIR-012");
}

#[tokio::test]
async fn invalid_xml_is_rejected_and_quarantined() {
    let node = Node::new().await;
    let headers = [TREATS, &[("content-type", "application/fhir+xml")]].concat();
    let wrong = "<Patient xmlns=\"http://hl7.org/fhir\"><colour value=\"red\"/></Patient>";
    let refused = node.send("POST", "/fhir/Patient", &headers, wrong).await;
    let item = refused.header("x-medulla-quarantine").to_owned();
    assert!(refused.refused(422, "MED-FHIR-002").text.contains("Patient.colour"));
    let bomb = "<!DOCTYPE a [<!ENTITY b \"c\">]><Patient xmlns=\"http://hl7.org/fhir\"/>";
    node.send("POST", "/fhir/Patient", &headers, bomb).await.refused(400, "MED-FHIR-001");
    let path = format!("/api/v1/quarantine/{item}/replay");
    assert_eq!(node.post(&path, &json!(null)).await.at("/accepted"), false);
    let mended = wrong.replace("colour", "gender").replace("red", "female");
    let replayed = node.send("POST", &path, TREATS, mended).await.expect(200);
    assert_eq!(replayed.at("/accepted"), true, "{}", replayed.text);
}

#[tokio::test]
async fn responses_are_compressed_if_the_client_accepts_it() {
    let node = Node::new().await;
    node.register("p1").await;
    let request = |method: &str, path: &str| {
        let request = Request::builder().method(method).uri(path);
        let request =
            request.header("accept-encoding", "gzip").header("x-medulla-purpose", "TREAT");
        request.body(Body::empty()).unwrap()
    };
    let packed = node.raw(request("GET", "/fhir/metadata")).await;
    assert_eq!(packed.headers()["content-encoding"], "gzip");
    let bytes = packed.into_body().collect().await.unwrap().to_bytes();
    let mut text = String::new();
    GzDecoder::new(&bytes[..]).read_to_string(&mut text).unwrap();
    assert!(text.contains("CapabilityStatement") && bytes.len() * 4 < text.len());
    let short = node.raw(request("GET", "/fhir/Patient/p1")).await;
    assert!(!short.headers().contains_key("content-encoding"), "too short to compress");

    let plain = node.get("/fhir/Patient/p1").await;
    let head = node.send("HEAD", "/fhir/Patient/p1", TREATS, Body::empty()).await.expect(200);
    assert_eq!((head.text.as_str(), head.header("etag")), ("", "W/\"1\""));
    assert_eq!(head.header("content-length"), plain.text.len().to_string());
    let options = node.send("OPTIONS", "/fhir/Patient/p1", TREATS, Body::empty()).await.expect(204);
    for method in ["GET", "HEAD", "PUT", "PATCH", "DELETE", "OPTIONS"] {
        assert!(options.header("allow").contains(method), "{}", options.header("allow"));
    }
    let refused = node.send("DELETE", "/fhir/metadata", TREATS, Body::empty()).await;
    assert!(refused.refused(405, "MED-FHIR-009").header("allow").contains("GET"));
}

#[tokio::test]
async fn cors_allows_only_registered_browser_apps() {
    let mut node = Node::new().await;
    let app = ("origin", "https://app.example");
    let ask = [app, ("access-control-request-method", "PATCH")];
    let nobody = node.send("OPTIONS", "/fhir/Patient/p1", &ask, Body::empty()).await.expect(403);
    assert_eq!(nobody.header("access-control-allow-origin"), "", "nothing is allowed by default");
    node.status.browser_apps = Arc::from(["https://app.example".to_owned()]);
    node.router = router(node.gateway.clone(), node.status.clone());
    let known = node.send("OPTIONS", "/fhir/Patient/p1", &ask, Body::empty()).await.expect(204);
    assert_eq!(known.header("access-control-allow-origin"), "https://app.example");
    assert!(known.header("access-control-allow-methods").contains("PATCH"));
    assert!(known.header("access-control-allow-headers").contains("authorization"));
    let read = node.send("GET", "/fhir/Patient/p1", &[app], Body::empty()).await.expect(404);
    assert_eq!(read.header("access-control-allow-origin"), "https://app.example");
    assert!(read.header("access-control-expose-headers").contains("etag"));
    assert!(read.headers.get_all("vary").iter().any(|value| value == "origin"));
    for (origin, path) in
        [("https://other.example", "/fhir/Patient/p1"), ("https://app.example", "/api/v1/patients")]
    {
        let other = node.send("GET", path, &[("origin", origin)], Body::empty()).await;
        assert_eq!(other.header("access-control-allow-origin"), "", "{origin} {path}");
    }
}

/// Returns the base URL that the node advertises for a proxied request.
async fn url(node: &Node) -> String {
    let said = [
        ("host", "node:8080"),
        ("x-forwarded-host", "ehr.example"),
        ("x-forwarded-proto", "https"),
    ];
    let answer = node.send("GET", "/fhir/metadata", &said, Body::empty()).await;
    answer.at("/implementation/url").as_str().unwrap().to_owned()
}

#[tokio::test]
async fn links_have_the_address_that_the_client_used() {
    let mut node = Node::new().await;
    assert_eq!(url(&node).await, "http://node:8080/fhir", "untrusted headers are ignored");
    node.status.exposure = Arc::new(Exposure { is_protected: true, ..Exposure::default() });
    node.router = router(node.gateway.clone(), node.status.clone());
    assert_eq!(url(&node).await, "https://node:8080/fhir");
    node.status.fhir_base_url = Some("http://ehr.example/fhir".to_owned());
    node.router = router(node.gateway.clone(), node.status.clone());
    assert_eq!(url(&node).await, "https://ehr.example/fhir", "the URL reflects TLS");
    let network: node_rest::proxies::Network = "127.0.0.0/8".parse().unwrap();
    assert!(network.contains(IpAddr::V4(Ipv4Addr::LOCALHOST)));
}

#[tokio::test]
async fn response_can_be_fetched_asynchronously() {
    let node = Node::new().await;
    let headers = [TREATS, &[("prefer", "respond-async")]].concat();
    let body = patient("x").to_string();
    let begun = node.send("POST", "/fhir/Patient", &headers, body).await.expect(202);
    let place = begun.header("content-location").replace("http://localhost", "");
    let done = node.until(&place, |answer| answer.status == 200).await;
    assert_eq!(done.at("/type"), "batch-response");
    assert_eq!(done.at("/entry/0/response/status"), "201");
    let id = done.at("/entry/0/resource/id").as_str().unwrap();
    node.get(&format!("/fhir/Patient/{id}")).await.expect(200);
    let other = [("x-medulla-principal", "nurse:eve"), ("x-medulla-purpose", "TREAT")];
    node.send("GET", &place, &other, Body::empty()).await.refused(404, "MED-FHIR-006");
    node.send("DELETE", &place, TREATS, Body::empty()).await.expect(202);
    node.get(&place).await.refused(404, "MED-FHIR-006");
    let begun = node.send("GET", "/fhir/Patient/nobody", &headers, Body::empty()).await.expect(202);
    let place = begun.header("content-location").replace("http://localhost", "");
    let done = node.until(&place, |answer| answer.status == 200).await;
    assert_eq!(done.at("/entry/0/response/outcome/resourceType"), "OperationOutcome");
}
