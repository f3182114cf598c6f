//! Merges, updates and deletes by users from whom some data is withheld.

use serde_json::{Value, json};

use super::{AT, Site, condition, document, labelled, merge, permit, refusal};
use crate::http::world::{node_with_pulse, patient, vital};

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
async fn user_can_merge_only_fully_visible_records() {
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

#[tokio::test]
async fn label_applies_without_a_patient_and_after_a_system_changes_it() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    let mut loose = labelled(condition("k2", "p1"), "V");
    loose["subject"] = json!({ "display": "Jane Doe" });
    node.put("/fhir/Condition/k1", &labelled(condition("k1", "p1"), "R")).await.expect(201);
    node.put("/fhir/Condition/k2", &loose).await.expect(201);
    let site = Site::secure(node).await;
    site.get("dana", "/fhir/Condition/k2").await.expect(404);
    site.send("dana", "DELETE", "/fhir/Condition/k2", None).await.expect(404);
    assert!(!site.sees("dana", "/fhir/Condition", "secret").await);
    for id in ["k1", "k2"] {
        let path = format!("/fhir/Condition/{id}");
        site.send("feed", "PUT", &path, Some(&condition(id, "p2"))).await.expect(200);
        site.get("dana", &path).await.expect(404);
        site.get("lena", &path).await.expect(200);
    }
}

#[tokio::test]
async fn reference_does_not_reveal_what_a_label_withholds() {
    let node = node_with_pulse(AT).await;
    node.put("/fhir/Condition/k1", &labelled(condition("k1", "p1"), "R")).await.expect(201);
    let procedure = json!({
        "resourceType": "Procedure", "id": "r1", "status": "completed",
        "subject": { "reference": "Patient/p1" }, "code": { "text": "biopsy" },
        "reasonReference": [{ "reference": "Condition/k1", "display": "secret" }],
        "text": { "status": "generated",
            "div": "<div xmlns=\"http://www.w3.org/1999/xhtml\">secret</div>" },
    });
    node.put("/fhir/Procedure/r1", &procedure).await.expect(201);
    let site = Site::secure(node).await;
    for path in [
        "/fhir/Procedure/r1",
        "/fhir/Procedure/r1/_history",
        "/fhir/Procedure?patient=p1",
        "/fhir/Patient/p1/$everything",
    ] {
        assert!(site.sees("dana", path, "biopsy").await, "{path}");
        assert!(!site.sees("dana", path, "secret").await, "{path}");
        assert!(site.sees("lena", path, "secret").await, "{path}");
    }
    let path = "/fhir/Procedure/r1";
    let shortened = site.get("dana", path).await.json;
    site.send("dana", "PUT", path, Some(&shortened)).await.expect(403);
    let patch = json!({ "resourceType": "Parameters", "parameter": [{ "name": "operation", "part": [
        { "name": "type", "valueCode": "replace" },
        { "name": "path", "valueString": "Procedure.status" },
        { "name": "value", "valueCode": "stopped" },
    ] }] });
    let patched = site.send("dana", "PATCH", path, Some(&patch)).await.expect(200);
    assert!(patched.text.contains("stopped") && !patched.text.contains("secret"));
    assert!(site.sees("lena", path, "secret").await);
}

#[tokio::test]
async fn provenance_is_withheld_when_its_target_moves_to_an_opted_out_patient() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    node.put("/fhir/Consent/c1", &refusal("p2", Some("rex"))).await.expect(201);
    node.put("/fhir/Condition/k1", &condition("k1", "p1")).await.expect(201);
    let provenance = json!({
        "resourceType": "Provenance", "id": "v1", "recorded": AT,
        "target": [{ "reference": "Condition/k1" }], "agent": [{ "who": { "display": "lab" } }],
    });
    node.put("/fhir/Provenance/v1", &provenance).await.expect(201);
    node.put("/fhir/Condition/k1", &condition("k1", "p2")).await.expect(200);
    let site = Site::secure(node).await;
    site.get("rex", "/fhir/Provenance/v1").await.expect(404);
    site.get("dana", "/fhir/Provenance/v1").await.expect(200);
}

#[tokio::test]
async fn a_warning_stays_withheld_with_the_value_that_raised_it() {
    let at = "2026-11-22T23:50:00Z";
    let node = node_with_pulse(at).await;
    node.post("/fhir/Observation", &vital("p1", "9279-1", "21", "/min", at)).await.expect(201);
    let mut fast = labelled(vital("p1", "8867-4", "137", "/min", "2026-11-22T23:51:00Z"), "R");
    fast["id"] = json!("fast");
    node.put("/fhir/Observation/fast", &fast).await.expect(201);
    let mut calm = vital("p1", "8867-4", "61", "/min", "2026-11-22T23:52:00Z");
    calm["id"] = json!("calm");
    node.put("/fhir/Observation/calm", &calm).await.expect(201);
    let site = Site::secure(node).await;
    let warnings = async |who| {
        let alerts = site.get(who, "/api/v1/alerts").await.expect(200).at("/alerts").clone();
        let of_value = |one: &&Value| one["observation"] == "fast" && one["severity"] != "critical";
        alerts.as_array().unwrap().iter().filter(of_value).count()
    };
    assert!(warnings("lena").await > 0);
    assert_eq!(warnings("dana").await, 0);
}

#[tokio::test]
async fn a_labelled_value_of_a_device_needs_a_subject() {
    let node = node_with_pulse(AT).await;
    let mut value = labelled(vital("p1", "8867-4", "97", "/min", AT), "R");
    value["id"] = json!("o2");
    value.as_object_mut().unwrap().remove("subject");
    value["device"] = json!({ "reference": "Device/monitor" });
    node.put("/fhir/Observation/o2", &value).await.refused(422, "MED-FHIR-008");
}

#[tokio::test]
async fn a_group_is_exported_without_the_members_that_a_read_withholds() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    node.put("/fhir/Consent/c1", &permit("p2", "dana")).await.expect(201);
    let member = |id| json!({ "entity": { "reference": format!("Patient/{id}") } });
    let group = json!({
        "resourceType": "Group", "id": "g1", "type": "person", "actual": true,
        "member": [member("p1"), member("p2")],
    });
    node.put("/fhir/Group/g1", &labelled(group, "R")).await.expect(201);
    let site = Site::secure(node).await;
    for (who, members) in [("lena", 2), ("dana", 1)] {
        let started = site.get(who, "/fhir/Group/g1/$export?_type=Patient").await.expect(202);
        let status = started.header("content-location");
        let status = &status[status.find("/fhir/").unwrap()..];
        let mut manifest = site.get(who, status).await;
        while manifest.status == 202 {
            tokio::task::yield_now().await;
            manifest = site.get(who, status).await;
        }
        assert_eq!(*manifest.expect(200).at("/output/0/count"), members, "{who}");
    }
    site.get("rex", "/fhir/Group/g1/$export").await.expect(404);
}

#[tokio::test]
async fn a_compartment_follows_a_merge_and_readers_may_batch_their_reads() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    node.put("/fhir/Condition/k1", &condition("k1", "p1")).await.expect(201);
    merge(&node, "p1", "p2").await;
    let site = Site::secure(node).await;
    let batch = |request: Value| {
        let entry = json!([{ "request": request }]);
        json!({ "resourceType": "Bundle", "type": "batch", "entry": entry })
    };
    let read = batch(json!({ "method": "GET", "url": "Condition?patient=p2" }));
    for who in ["dana", "bill", "ada"] {
        let answer = site.send(who, "POST", "/fhir", Some(&read)).await.expect(200);
        assert_eq!(answer.at("/entry/0/resource/total"), 1, "{who}: {}", answer.text);
        assert!(site.sees(who, "/fhir/Patient/p2/Condition", "secret").await, "{who}");
    }
    let delete = batch(json!({ "method": "DELETE", "url": "Condition/k1" }));
    site.send("bill", "POST", "/fhir", Some(&delete)).await.expect(403);
}
