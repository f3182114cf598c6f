//! Gzip request bodies are read and limited like uncompressed ones. Invalid ones are rejected with
//! an error message.

use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use node_gateway::config::IngestLimits;
use serde_json::json;

use super::world::{Node, TREATS, bundle, patient};

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn packed(coding: &str) -> Vec<(&str, &str)> {
    let mut headers = TREATS.to_vec();
    headers.push(("content-encoding", coding));
    headers
}

#[tokio::test]
async fn compressed_bodies_are_accepted() {
    let node = Node::new().await;
    let body = patient("p1").to_string();
    let bytes = gzip(body.as_bytes());
    let stored = node.send("PUT", "/fhir/Patient/p1", &packed("gzip"), bytes).await.expect(201);
    assert_eq!(stored.at("/name/0/family"), "Canary");
    let plain = node.put("/fhir/Patient/p1", &patient("p1")).await.expect(200);
    assert_eq!(plain.header("x-medulla-duplicate"), "true", "the same content");
    let entry = json!({ "resource": patient("p2"),
                        "request": { "method": "PUT", "url": "Patient/p2" } });
    let bytes = gzip(bundle("transaction", &[entry]).to_string().as_bytes());
    let answer = node.send("POST", "/fhir", &packed("x-gzip"), bytes).await.expect(200);
    assert_eq!(answer.at("/entry/0/response/status"), "201 Created");
    let form = [("content-type", "application/x-www-form-urlencoded")];
    let headers = [packed("gzip"), form.to_vec()].concat();
    let found = node.send("POST", "/fhir/Patient/_search", &headers, gzip(b"family=canary")).await;
    assert_eq!(found.expect(200).at("/total"), 2);
}

#[tokio::test]
async fn rejected_compressed_body_is_quarantined_uncompressed() {
    let node = Node::new().await;
    let body = gzip(br#"{"resourceType":"Patient","gender":"F"}"#);
    let refused = node.send("POST", "/fhir/Patient", &packed("gzip"), body).await;
    let item = refused.header("x-medulla-quarantine").to_owned();
    refused.refused(422, "MED-FHIR-002");
    let path = format!("/api/v1/quarantine/{item}/replay");
    let repaired = gzip(br#"{"resourceType":"Patient","gender":"female"}"#);
    node.send("POST", &path, &packed("gzip"), repaired).await.expect(200);
}

#[tokio::test]
async fn body_that_cannot_be_decompressed_is_rejected() {
    let limits = IngestLimits { body_bytes_max: 100_000, ..IngestLimits::default() };
    let node = Node::with(limits).await;
    let body = gzip(patient("p1").to_string().as_bytes());
    for coding in ["br", "deflate", "zstd", "gzip, gzip"] {
        let answer = node.send("PUT", "/fhir/Patient/p1", &packed(coding), body.clone()).await;
        let answer = answer.refused(415, "MED-FHIR-012");
        assert!(answer.text.contains("gzip"), "{}", answer.text);
    }
    let cut = body[..body.len() / 2].to_vec();
    for broken in [cut, patient("p1").to_string().into_bytes()] {
        let answer = node.send("PUT", "/fhir/Patient/p1", &packed("gzip"), broken).await;
        assert!(answer.expect(400).text.contains("gzip"));
    }
    let bomb = gzip(&vec![b' '; 20_000_000]);
    assert!(bomb.len() < 100_000);
    let answer = node.send("PUT", "/fhir/Patient/p1", &packed("gzip"), bomb).await;
    answer.refused(413, "MED-FHIR-011");
    node.get("/fhir/Patient/p1").await.refused(404, "MED-PAT-001");
}
