//! Input that would exceed its memory budget is rejected, and quarantine stores all input it is
//! given.

use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::json;

use super::world::{Node, TREATS};

fn with<'a>(headers: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
    [TREATS, headers].concat()
}

#[tokio::test]
async fn dense_bodies_are_rejected_on_every_route_lim_1() {
    let node = Node::new().await;
    node.register("p1").await;
    let list = "[],".repeat(150_000);
    let body = format!(r#"{{"resourceType":"Patient","name":[{list}[]]}}"#);
    let xml =
        format!(r#"<Patient xmlns="http://hl7.org/fhir">{}</Patient>"#, "<name/>".repeat(40_000));
    let cases = [
        ("POST", "/fhir/Patient", "application/fhir+json", &body),
        ("POST", "/fhir", "application/fhir+json", &body),
        ("POST", "/fhir/Patient", "application/fhir+xml", &xml),
        ("PATCH", "/fhir/Patient/p1", "application/json-patch+json", &body),
        ("POST", "/fhir/Patient/$validate", "application/fhir+json", &body),
        ("POST", "/api/v1/query", "application/json", &body),
    ];
    for (method, path, media_type, body) in cases {
        let answer =
            node.send(method, path, &with(&[("content-type", media_type)]), body.clone()).await;
        let answer = answer.refused(413, "MED-FHIR-011");
        assert!(answer.text.contains("too many elements"), "{path}: {}", answer.text);
    }
}

#[tokio::test]
async fn a_gzip_body_expands_by_a_limited_factor_lim_1() {
    let node = Node::new().await;
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(&vec![b' '; 5 << 20]).unwrap();
    let headers = with(&[("content-encoding", "gzip")]);
    let answer = node.send("POST", "/fhir/Patient", &headers, encoder.finish().unwrap()).await;
    assert!(answer.refused(413, "MED-FHIR-011").text.contains("expands"));
}

#[tokio::test]
async fn same_bytes_for_two_urls_are_two_quarantine_items_loss_1() {
    let node = Node::new().await;
    let wrong = json!({ "resourceType": "Patient", "gender": 7 });
    for id in ["a", "b", "a", "b"] {
        let answer = node.put(&format!("/fhir/Patient/{id}"), &wrong).await;
        assert!(answer.status.is_client_error());
    }
    let listed = node.get("/api/v1/quarantine").await.expect(200);
    let attempts: Vec<_> = listed.list("/items").iter().map(|item| &item["attempts"]).collect();
    assert_eq!(attempts, [2, 2]);
}

#[tokio::test]
async fn every_imported_line_is_stored_or_quarantined_loss_1() {
    let node = Node::new().await;
    let line = |id: &str| format!(r#"{{"resourceType":"Organization","id":"{id}","name":"A"}}"#);
    let unclosed = line("b").replace("\"A\"", "\"A");
    let invalid = line("c").replace("\"A\"", "7");
    let body = [line("a"), unclosed, invalid, line("d")].join("\r\n");
    let headers = with(&[("content-type", "application/fhir+ndjson")]);
    let answer = node.send("POST", "/fhir/$import", &headers, body).await.expect(200);
    assert_eq!((answer.at("/output/0/count"), answer.at("/error/0/count")), (&json!(2), &json!(2)));
    assert_eq!(node.get("/api/v1/quarantine").await.expect(200).list("/items").len(), 2);
}

#[tokio::test]
async fn an_import_of_mostly_invalid_lines_stops_lim_1() {
    let node = Node::new().await;
    let headers = with(&[("content-type", "application/fhir+ndjson")]);
    let body = "{}\n".repeat(100_000);
    let answer = node.send("POST", "/fhir/$import", &headers, body).await.expect(413);
    let issue = answer.at("/issue/0").to_string();
    assert!(issue.contains("stopped before line 2501 of input 1"), "{issue}");
}
