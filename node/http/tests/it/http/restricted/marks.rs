//! Consent actors, restrictive security labels, and the consent and label data that earlier
//! releases derived from resources.

use actors_core::resource::{ResourceFacts, WriteMode};
use actors_patient::Patient;
use actors_patient::command::Command;
use actors_patient::resource_write::ResourceWrite;
use node_gateway::context::Caller;
use node_hl7::message;
use node_repository::relabel;
use schema_types::clinical::ResourceKey;
use serde_json::{Value, json};

use super::{AT, Site, condition, document, labelled, refusal};
use crate::http::world::{Node, node_with_pulse};

#[tokio::test]
async fn a_consent_names_a_user_by_login_or_by_practitioner() {
    for actor in ["rex", "dr-rex"] {
        let node = node_with_pulse(AT).await;
        node.put("/fhir/Consent/c1", &refusal("p1", Some(actor))).await.expect(201);
        let site = Site::secure(node).await;
        site.get("rex", "/fhir/Patient/p1").await.expect(404);
        site.get("dana", "/fhir/Patient/p1").await.expect(200);
    }
}

#[tokio::test]
async fn privacy_officer_finds_consents_and_exports_despite_a_blanket_opt_out() {
    let node = node_with_pulse(AT).await;
    node.put("/fhir/Consent/c1", &refusal("p1", None)).await.expect(201);
    let site = Site::secure(node).await;
    for path in ["/fhir/Consent/c1", "/fhir/Consent?patient=p1", "/api/v1/patients/p1/copy"] {
        assert!(site.sees("olga", path, "house rules").await, "{path}");
        assert!(!site.sees("dana", path, "house rules").await, "{path}");
    }
    site.get("olga", "/fhir/Observation").await.expect(403);
}

#[tokio::test]
async fn contained_resources_restrict_their_container_and_billing_is_redacted() {
    let node = node_with_pulse(AT).await;
    let encounter = |id: &str, contained: Value| {
        json!({
            "resourceType": "Encounter", "id": id, "status": "finished", "class": { "code": "AMB" },
            "subject": { "reference": "Patient/p1" },
            "contained": [contained], "reasonReference": [{ "reference": "#c" }],
        })
    };
    let finding = json!({
        "resourceType": "Observation", "id": "c", "status": "final", "code": { "text": "secret" },
    });
    node.put("/fhir/Encounter/e1", &encounter("e1", finding)).await.expect(201);
    let restricted = encounter("e2", labelled(condition("c", "p1"), "R"));
    node.put("/fhir/Encounter/e2", &restricted).await.expect(201);
    let site = Site::secure(node).await;
    site.get("dana", "/fhir/Encounter/e2").await.expect(404);
    assert!(site.sees("dana", "/fhir/Encounter/e1", "secret").await);
    for path in ["/fhir/Encounter/e1", "/fhir/Encounter?patient=p1", "/api/v1/patients/p1/copy"] {
        assert!(!site.sees("bill", path, "secret").await, "{path}");
        assert!(site.sees("bill", path, "REDACTED").await, "{path}");
    }
}

#[tokio::test]
async fn an_addendum_has_the_labels_of_its_parent() {
    let node = Node::new().await;
    let caller = Caller::unproven("mllp:t", "TREAT");
    for (event, number, parent, code) in [("T02", "D1", "", "r"), ("T06", "D2", "D1", "")] {
        let message = format!(
            "MSH|^~\\&|APP|NORTH|MED|NORTH|20261122090000||MDM^{event}|{number}|P|2.5.1\r\
             EVN|{event}|20261122083000\rPID|1||4711^^^NORTH^MR||Wren^Eve||19700101|F\rPV1|1|O\r\
             TXA|1|CN|TX|20261122080000||||||||{number}|{parent}||||AU|{code}|AV||||||\
             note-{number}\rOBX|1|TX|11488-4^Consult note^LN||Told in confidence||||||F\r"
        );
        let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
        assert_eq!(received.disposition, message::Disposition::Accepted);
    }
    let site = Site::secure(node).await;
    for word in ["note-D1", "note-D2"] {
        assert!(!site.sees("dana", "/fhir/DocumentReference", word).await, "{word}");
        assert!(site.sees("lena", "/fhir/DocumentReference", word).await, "{word}");
    }
}

#[tokio::test]
async fn ambiguous_and_unenforceable_provisions_never_widen_access() {
    let rex = json!([{ "role": { "text": "user" }, "reference": { "display": "rex" } }]);
    let inline = json!([{ "role": { "text": "user" }, "reference": { "reference": "#x" } }]);
    let local = json!([{ "system": "urn:local", "code": "x" }]);
    let permit = json!([{ "type": "permit" }]);
    // Each provision, with the status of rex's read of the patient and dana's of labelled data.
    let cases = [
        (json!({ "actor": rex }), 404, 404),
        (json!({ "type": "permit", "provision": [{ "actor": rex }] }), 404, 200),
        (json!({ "type": "permit", "dataPeriod": { "start": "2026-01-01" } }), 200, 404),
        (json!({ "type": "deny", "securityLabel": local, "provision": permit }), 404, 404),
        (json!({ "type": "deny", "securityLabel": [{ "code": "N" }] }), 404, 404),
        (json!({ "type": "deny", "purpose": [{ "code": "PurposeOfUse" }] }), 404, 404),
        (json!({ "type": "deny", "purpose": [{ "code": "HMARKT" }] }), 200, 404),
        (json!({ "type": "deny", "actor": inline }), 404, 404),
    ];
    for (provision, for_rex, for_dana) in cases {
        let node = node_with_pulse(AT).await;
        node.put("/fhir/Condition/k1", &labelled(condition("k1", "p1"), "R")).await.expect(201);
        let mut consent = refusal("p1", None);
        if provision["actor"] == inline {
            consent["contained"] = json!([{ "resourceType": "Practitioner", "id": "x" }]);
        }
        consent["policyRule"] = json!({ "coding": [{ "code": "OPTIN" }] });
        consent["provision"] = provision;
        node.put("/fhir/Consent/c1", &consent).await.expect(201);
        let site = Site::secure(node).await;
        site.get("rex", "/fhir/Patient/p1").await.expect(for_rex);
        site.get("dana", "/fhir/Condition/k1").await.expect(for_dana);
    }
}

#[tokio::test]
async fn arv_labels_later_results_and_diagnoses_but_not_allergies() {
    let node = Node::new().await;
    let caller = Caller::unproven("mllp:t", "TREAT");
    let visit = "PV1|1|I|W^1^B^NORTH||||||||||||||||V3\rAL1|1|DA|70618^penicillin^RXNORM|SV\r";
    let order = "OBR|1||F1|5221-7^HIV^LN|||20261122080000\rOBX|1|ST|5221-7^HIV^LN||seen||||||";
    let messages = [
        (1, "ADT^A01", format!("ARV|1|A|PSY\r{visit}")),
        (2, "ADT^A08", format!("{visit}DG1|1||F11^opioid^I10\r")),
        (3, "ORU^R01", format!("ARV|1|A|HIV\r{order}P\r")),
        (4, "ORU^R01", format!("{order}F\rOBX|2|ST|7917-8^Confirmation^LN||positive||||||F\r")),
    ];
    for (id, kind, segments) in messages {
        let message = format!(
            "MSH|^~\\&|APP|NORTH|MED|NORTH|2026112209000{id}||{kind}|{id}|P|2.6\r\
             PID|1||4711^^^NORTH^MR||Wren^Eve||19700101|F\r{segments}"
        );
        let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
        assert_eq!(received.disposition, message::Disposition::Accepted);
    }
    let site = Site::secure(node).await;
    assert!(site.sees("dana", "/fhir/AllergyIntolerance", "penicillin").await);
    for (path, word) in [("/fhir/Condition", "opioid"), ("/fhir/Observation", "positive")] {
        assert!(!site.sees("dana", path, word).await, "{path}");
        assert!(site.sees("lena", path, word).await, "{path}");
    }
}

/// Stores a resource of `p1` with the labels that an earlier release derived, and no consent.
async fn store_as_earlier(node: &Node, resource: &Value, labels: &[&str]) {
    let text = |name: &str| resource[name].as_str().unwrap().to_owned();
    let key = ResourceKey { resource_type: text("resourceType"), id: text("id") };
    let body = resource.to_string().into_bytes();
    let mut write = ResourceWrite::new(key, WriteMode::Create, body, ResourceFacts::default());
    write.marks.labels = labels.iter().map(|&label| label.to_owned()).collect();
    let command =
        Command::StoreResources { operation: "fhir-create".to_owned(), writes: vec![write] };
    let (gateway, caller) = (&node.gateway, Caller::unproven("feed", "TREAT"));
    gateway.ask::<Patient>(&caller, gateway.patient("p1"), command).await.unwrap();
}

#[tokio::test]
async fn the_migration_derives_consents_and_labels_again() {
    let node = node_with_pulse(AT).await;
    let mut opt_out = refusal("p1", None);
    opt_out["scope"] = json!({ "coding": [{ "code": "research" }] });
    let mut caveat = condition("k1", "p1");
    let system = "http://terminology.hl7.org/CodeSystem/v3-ActCode";
    caveat["meta"] = json!({ "security": [{ "system": system, "code": "NOREUSE" }] });
    let mut container = condition("k2", "p1");
    container["contained"] = json!([labelled(condition("c", "p1"), "R")]);
    let mut addendum = document("d2", "N");
    addendum.as_object_mut().unwrap().shift_remove("securityLabel");
    let parent = json!({ "reference": "DocumentReference/d1" });
    addendum["relatesTo"] = json!([{ "code": "appends", "target": parent }]);
    for resource in [&opt_out, &container, &document("d1", "R"), &addendum] {
        store_as_earlier(&node, resource, &[]).await;
    }
    store_as_earlier(&node, &caveat, &["NOREUSE"]).await;
    let research = [("x-medulla-principal", "rita"), ("x-medulla-purpose", "HRESCH")];
    node.send("GET", "/fhir/Observation/o1", &research, String::new()).await.expect(200);
    relabel::run(&node.gateway).await.unwrap();
    node.send("GET", "/fhir/Observation/o1", &research, String::new()).await.expect(404);
    let site = Site::secure(node).await;
    assert_eq!(site.get("dana", "/fhir/Condition/k1").await.expect(200).at("/meta/versionId"), "1");
    for path in ["/fhir/Condition/k2", "/fhir/DocumentReference/d2"] {
        site.get("dana", path).await.expect(404);
    }
}
