//! Merges, changes and deletions by users from whom something is withheld.

use serde_json::json;

use super::{AT, Site, condition, document, labelled, merge, permit};
use crate::http::world::{node_with_pulse, patient};

#[tokio::test]
async fn a_permit_opens_only_the_labels_of_its_own_record() {
    for (retired, survivor) in [("p1", "p2"), ("p2", "p1")] {
        let node = node_with_pulse(AT).await;
        node.register("p2").await;
        for (id, record) in [("k1", "p1"), ("k2", "p2")] {
            let path = format!("/fhir/Condition/{id}");
            node.put(&path, &labelled(condition(id, record), "R")).await.expect(201);
        }
        node.put("/fhir/Consent/c1", &permit("p2", "dana")).await.expect(201);
        merge(&node, retired, survivor).await;
        let site = Site::secure(node).await;
        site.get("dana", "/fhir/Condition/k1").await.expect(404);
        site.get("dana", "/fhir/Condition/k2").await.expect(200);
        let restricted = labelled(patient("p1"), "V");
        site.send("feed", "PUT", "/fhir/Patient/p1", Some(&restricted)).await.expect(200);
        for path in ["/fhir/Patient/p1", "/fhir/Observation/o1", "/api/v1/patients/p2"] {
            site.get("dana", path).await.expect(404);
        }
    }
}

#[tokio::test]
async fn a_user_merges_only_records_that_she_sees_in_full() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    node.put("/fhir/Condition/k1", &labelled(condition("k1", "p1"), "R")).await.expect(201);
    node.put("/fhir/Consent/c1", &permit("p2", "dana")).await.expect(201);
    let site = Site::secure(node).await;
    for (retired, survivor) in [("p1", "p2"), ("p2", "p1")] {
        let path = format!("/api/v1/patients/{survivor}/merge");
        site.send("dana", "POST", &path, Some(&json!({ "retired": retired }))).await.expect(404);
    }
    let body = json!({ "retired": "p1" });
    site.send("feed", "POST", "/api/v1/patients/p2/merge", Some(&body)).await.expect(200);
    site.send("dana", "POST", "/api/v1/patients/p2/unmerge", Some(&body)).await.expect(404);
    site.send("lena", "POST", "/api/v1/patients/p2/unmerge", Some(&body)).await.expect(200);
}

#[tokio::test]
async fn a_user_cannot_change_or_delete_what_is_withheld() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    let binary = json!({
        "resourceType": "Binary", "id": "b1", "contentType": "text/plain", "data": "bm90ZQ==",
    });
    let mut note = document("d1", "R");
    note["content"] =
        json!([{ "attachment": { "contentType": "text/plain", "url": "Binary/b1" } }]);
    let withheld = [
        ("/fhir/Condition/k1", labelled(condition("k1", "p1"), "R")),
        ("/fhir/Binary/b1", binary),
        ("/fhir/DocumentReference/d1", note),
        ("/fhir/Patient/p2", labelled(patient("p2"), "V")),
        ("/fhir/Condition/k2", condition("k2", "p2")),
    ];
    for (path, resource) in &withheld {
        assert!(node.put(path, resource).await.status.is_success(), "{path}");
    }
    let mut site = Site::secure(node).await;
    for (path, resource) in &withheld {
        let mut changed = resource.clone();
        changed["language"] = json!("en");
        site.send("dana", "PUT", path, Some(&changed)).await.expect(404);
        site.send("dana", "DELETE", path, None).await.expect(404);
        assert!(site.get("lena", path).await.expect(200).at("/language").is_null(), "{path}");
        site.send("feed", "PUT", path, Some(&changed)).await.expect(200);
    }
    let new = labelled(condition("k3", "p1"), "R");
    site.send("dana", "PUT", "/fhir/Condition/k3", Some(&new)).await.expect(201);
    site.send("dana", "DELETE", "/fhir/Observation/o1", None).await.expect(204);
    site.send("lena", "DELETE", "/fhir/Condition/k3", None).await.expect(204);
    let reason = json!({ "reason": "unconscious in our emergency room" });
    let opened = site.send("dana", "POST", "/auth/emergency", Some(&reason)).await.expect(200);
    site.tokens[0] = format!("Bearer {}", opened.at("/access_token").as_str().unwrap());
    site.send("dana", "DELETE", "/fhir/Condition/k2", None).await.expect(204);
}

#[tokio::test]
async fn the_versions_of_a_deleted_resource_keep_its_label() {
    let node = node_with_pulse(AT).await;
    node.put("/fhir/Condition/k1", &labelled(condition("k1", "p1"), "R")).await.expect(201);
    let site = Site::secure(node).await;
    site.send("lena", "DELETE", "/fhir/Condition/k1", None).await.expect(204);
    site.get("dana", "/fhir/Condition/k1/_history/1").await.expect(404);
    site.get("lena", "/fhir/Condition/k1/_history/1").await.expect(200);
}
