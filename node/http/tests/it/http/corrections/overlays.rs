//! Finding and splitting overlays: records in which earlier releases wrongly combined two people
//! (ID-1).

use actors_patient::Patient;
use actors_patient::command::{Command, ResourceFacts, WriteMode};
use actors_patient::resource_write::ResourceWrite;
use actors_runtime::Attachments;
use bytes::Bytes;
use node_gateway::context::{Caller, Origin};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{CommandId, MessageDigest, SourceId};
use schema_types::patient::{
    AdministrativeSex, DemographicsPatch, FieldUpdate, Identifier, PersonName,
};
use schema_types::phi::Phi;
use serde_json::{Value, json};

use super::{AT, HOLM, REFUSED, VIDAL, accept, counts, found, message, report, revert};
use crate::http::world::{Answer, Node, TREATS, bundle, patient, vital};

const SPLIT: &str = "/api/v1/corrections/split";

/// Applies Vidal's registration to Holm's record, as earlier releases did. In this release only a
/// deliberate resource write can replace the person.
async fn overlay(node: &Node) {
    let (gateway, raw) = (&node.gateway, message("ADT^A28", "overlay", &[VIDAL]));
    let (family, given) = ("Vidal".to_owned(), vec!["Rosa".to_owned()]);
    let (system, type_code) = ("NORTH".to_owned(), "MR".to_owned());
    let patch = DemographicsPatch {
        identifiers: vec![Identifier { system, value: Phi::new("202".to_owned()), type_code }],
        name: FieldUpdate::Set(Phi::new(PersonName { family, given, ..PersonName::default() })),
        birth_date: FieldUpdate::Set(Phi::new("1983-09-21".to_owned())),
        sex: FieldUpdate::Set(AdministrativeSex::Female),
        ..DemographicsPatch::default()
    };
    let key = ResourceKey { resource_type: "Basic".to_owned(), id: "b".to_owned() };
    let body = json!({ "resourceType": "Basic", "id": "b", "code": { "text": "registration" } });
    let (body, facts) = (body.to_string().into_bytes(), ResourceFacts::default());
    let mut write = ResourceWrite::new(key, WriteMode::Update, body, facts);
    write.demographics = Some((patch, gateway.runtime.now().plus_micros(-3_600_000_000)));
    write.is_deliberate = true;
    let command = Command::StoreResources { operation: "adt-a28".to_owned(), writes: vec![write] };
    let content = MessageDigest::of(raw.as_bytes());
    let (source, command_id) = (SourceId::new("LAB|NORTH"), CommandId::new("overlay"));
    let origin = Origin { source, command_id, content, message: Some(content) };
    let (caller, record) = (Caller::unproven("mllp:t", "TREAT"), gateway.patient("NORTH.101"));
    let envelope = gateway.envelope(&caller, &origin, record, command);
    let attachments = Attachments { archive: Some(Bytes::from(raw)), ..Attachments::default() };
    gateway.runtime.submit::<Patient>(envelope, attachments).await.unwrap();
}

fn admission(control: &str, pid: &str, ward: &str, visit: &str, allergen: &str) -> String {
    let stay = format!("PV1|1|I|{ward}^1^1^NORTH||||||||||||||||{visit}");
    message("ADT^A01", control, &[pid, &stay, &format!("AL1|1|DA|^{allergen}")])
}

/// Creates Holm's record containing Vidal's name, admission, allergy and report.
async fn joined() -> Node {
    let node = Node::new().await;
    accept(&node, &admission("1", HOLM, "W1", "V1", "Penicillin")).await;
    overlay(&node).await;
    accept(&node, &admission("2", VIDAL, "W2", "V2", "Latex")).await;
    accept(&node, &report("3", VIDAL)).await;
    assert_eq!(chart(&node, "202").await.at("/patient"), "NORTH.101");
    node
}

async fn chart(node: &Node, patient: &str) -> Answer {
    node.get(&format!("/api/v1/patients/{patient}")).await.expect(200)
}

async fn allergens(node: &Node, patient: &str) -> Vec<Value> {
    let allergies = found(node, "AllergyIntolerance", patient).await;
    let mut allergens: Vec<Value> =
        allergies.iter().map(|one| one["code"]["text"].clone()).collect();
    allergens.sort_by_key(Value::to_string);
    allergens
}

fn split(patient: &str, person: u32) -> Value {
    json!({ "patient": patient, "person": person, "reason": "Two people" })
}

#[tokio::test]
async fn overlaid_record_is_listed_and_split_by_message_id_1() {
    let node = joined().await;
    let listed = node.get("/api/v1/overlays").await.expect(200);
    let people = listed.list("/overlays/0/people");
    let summary = |one: &Value| (one["person"]["name"].clone(), one["messages_total"].clone());
    let expected = [(json!("Holm, Erik"), json!(1)), (json!("Vidal, Rosa"), json!(3))];
    assert_eq!(people.iter().map(summary).collect::<Vec<_>>(), expected);
    assert!(people[1]["reason"].as_str().unwrap().contains("medical record number"));
    node.post(SPLIT, &split("101", 1)).await.refused(409, REFUSED);

    node.post(SPLIT, &split("101", 2)).await.expect(200);
    let sides = [("101", "Holm", "1949-03-12", "W1"), ("202", "Vidal", "1983-09-21", "W2")];
    for (number, family, born, ward) in sides {
        let chart = chart(&node, number).await;
        assert_eq!(chart.at("/patient"), &json!(format!("NORTH.{number}")));
        assert_eq!(chart.at("/demographics/name/family"), family);
        assert_eq!(chart.at("/demographics/birth_date"), born);
        assert_eq!((chart.list("/identifiers").len(), chart.list("/encounters").len()), (1, 1));
        let by_name = node.get(&format!("/fhir/Patient?name={family}")).await;
        assert_eq!(by_name.list("/entry").len(), 1);
        assert_eq!(found(&node, "Encounter", number).await.len(), 1);
        let path = format!("/api/v1/facilities/NORTH/wards/{ward}");
        let other = if number == "101" { "NORTH.202" } else { "NORTH.101" };
        let own = format!("NORTH.{number}");
        node.until(&path, |ward| ward.text.contains(&own) && !ward.text.contains(other)).await;
    }
    assert_eq!((counts(&node, "101").await, counts(&node, "202").await), ([0; 4], [1, 2, 1, 1]));
    assert_eq!(allergens(&node, "101").await, ["Penicillin"]);
    assert_eq!(node.get("/api/v1/overlays").await.list("/overlays").len(), 0);
    let message = people[1]["messages"][1]["message"].as_str().unwrap();
    node.get(&format!("/api/v1/patients/202/messages/{message}")).await.expect(200);
    node.get(&format!("/api/v1/patients/101/messages/{message}")).await.expect(404);

    // Later messages reach the right record, and each person can have the same allergy.
    accept(&node, &admission("4", VIDAL, "W2", "V2", "Latex")).await;
    accept(&node, &admission("5", HOLM, "W1", "V1", "Latex")).await;
    assert_eq!(allergens(&node, "101").await, ["Latex", "Penicillin"]);
    assert_eq!(allergens(&node, "202").await, ["Latex"]);
}

#[tokio::test]
async fn both_people_keep_an_allergy_that_both_have() {
    let node = joined().await;
    accept(&node, &message("ADT^A31", "4", &[VIDAL, "AL1|1|DA|^Penicillin"])).await;
    let listed = node.get("/api/v1/overlays").await.expect(200);
    assert_eq!(listed.at("/overlays/0/people/1/messages_total"), 4);
    let made = node.post(SPLIT, &split("101", 2)).await.expect(200);
    assert_eq!(allergens(&node, "101").await, ["Penicillin"]);
    assert_eq!(allergens(&node, "202").await, ["Latex", "Penicillin"]);
    revert(&node, &made).await.expect(200);
    assert_eq!(allergens(&node, "101").await, ["Latex", "Penicillin"]);
}

#[tokio::test]
async fn split_supports_dry_run_and_revert() {
    let node = joined().await;
    let mut dry_run = split("101", 2);
    dry_run["dry_run"] = json!(true);
    let planned = node.post(SPLIT, &dry_run).await.expect(200);
    assert_eq!(planned.at("/records/0/person/name"), "Holm, Erik");
    let before = chart(&node, "101").await;
    assert_eq!(before.at("/demographics/name/family"), "Vidal");

    let made = node.post(SPLIT, &split("101", 2)).await.expect(200);
    revert(&node, &made).await.expect(200);
    let after = chart(&node, "202").await;
    for member in ["/patient", "/demographics", "/identifiers"] {
        assert_eq!(after.at(member), before.at(member), "{member}");
    }
    assert_eq!(after.list("/encounters").len(), 2);
    assert_eq!(allergens(&node, "101").await, ["Latex", "Penicillin"]);
    assert_eq!(node.get("/api/v1/patients").await.list("/patients").len(), 1);

    node.post(SPLIT, &split("101", 2)).await.expect(200);
    assert_eq!((counts(&node, "101").await, counts(&node, "202").await), ([0; 4], [1, 2, 1, 1]));
    assert_eq!(allergens(&node, "101").await, ["Penicillin"]);
}

#[tokio::test]
async fn overwritten_resources_are_divided_and_can_go_to_an_existing_record() {
    let node = Node::new().await;
    let put = |resource: &Value, mut request: Value| {
        request["method"] = json!("PUT");
        request["url"] = json!(super::reference(resource));
        json!({ "resource": resource, "request": request })
    };
    let weight = |value: &str| {
        let mut weight = vital("p1", "29463-7", value, "kg", AT);
        weight["id"] = json!("w");
        put(&weight, json!({}))
    };
    let other = |id: &str| {
        json!({ "resourceType": "Patient", "id": id, "birthDate": "1990-01-02",
            "name": [{ "family": "Oduya", "given": ["Femi"] }] })
    };
    let first = bundle("transaction", &[put(&patient("p1"), json!({})), weight("61")]);
    node.post("/fhir", &first).await.expect(200);
    let overwrite = put(&other("p1"), json!({ "ifMatch": "W/\"1\"" }));
    node.post("/fhir", &bundle("transaction", &[overwrite, weight("97")])).await.expect(200);
    node.put("/fhir/Patient/p2", &other("p2")).await.expect(201);
    let mut stranger = other("p3");
    stranger["name"] = json!([{ "family": "Strand", "given": ["Nils"] }]);
    stranger["birthDate"] = json!("1944-07-30");
    node.put("/fhir/Patient/p3", &stranger).await.expect(201);

    let mut request = split("p1", 2);
    request["target"] = json!("p3");
    assert!(node.post(SPLIT, &request).await.refused(409, REFUSED).text.contains("contradict"));
    request["target"] = json!("p2");
    node.send("POST", SPLIT, TREATS, request.to_string()).await.expect(200);
    let restored = node.get("/fhir/Patient/p1").await.expect(200);
    assert_eq!(restored.at("/name"), &patient("p1")["name"]);
    for (patient, value) in [("p1", 61), ("p2", 97)] {
        let weights = found(&node, "Observation", patient).await;
        let values: Vec<_> = weights.iter().map(|one| &one["valueQuantity"]["value"]).collect();
        assert_eq!(values, [value]);
        assert_eq!(chart(&node, patient).await.at("/latest/0/value"), value);
    }
}
