//! Consents, security labels and erasures outside the SQL query path.

use actors_core::ERASE;
use node_gateway::context::Origin;
use node_lake::delta::read_state;
use node_lake::dormant::DormantLake;
use node_lake::protection::Protection;
use node_lake::research::{Dates, copies_of, copy};
use schema_env::real::RealRng;
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::ids::{CommandId, MessageDigest, SourceId};
use serde_json::{Value, json};

use crate::world::{World, caller, condition, patient};

/// Returns the number of rows in a table, and the number of files that only earlier versions need.
fn size(world: &World, table: &str) -> (u64, usize) {
    let files = world.files("lake").within(table);
    let state = read_state(&files, None).unwrap().unwrap();
    let old = state.removed.keys().filter(|path| files.get(path).unwrap().is_some());
    (state.rows(), old.count())
}

#[tokio::test]
async fn every_table_declares_its_protection_in_its_log() {
    let world = World::new().await;
    world.harvest().await;
    for shape in world.shapes() {
        let state = read_state(&world.files("lake").within(&shape.folder()), None);
        assert_eq!(Protection::of(&state.unwrap().unwrap()), Some(shape.protection));
    }
}

#[tokio::test]
async fn a_research_copy_omits_opt_outs_and_labelled_rows() {
    let world = World::new().await;
    let system = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
    let mut labelled = condition("c4", "b", "B20");
    labelled["meta"] = json!({ "security": [{ "system": system, "code": "R" }] });
    let refusal = json!({ "resourceType": "Consent", "id": "no", "status": "active",
        "scope": { "coding": [{ "code": "research" }] }, "category": [{ "text": "privacy" }],
        "policyRule": { "text": "rules" }, "patient": { "reference": "Patient/a" },
        "provision": { "type": "deny", "purpose": [{ "code": "HRESCH" }] } });
    world.put(["a", "b", "c"].map(patient)).await;
    world.put(["a", "b", "c"].map(|id| condition(&format!("of-{id}"), id, "I10"))).await;
    world.put([labelled, refusal]).await;
    world.harvest().await;
    let (lake, now) = (world.files("lake"), world.gateway.runtime.now());
    let copied = copy(&lake, world.files("copy"), Dates::Years, b"secret", &RealRng, now).unwrap();
    assert_eq!((copied.people, copied.rows["view_condition"]), (2, 2));
    assert_eq!(copies_of(&lake).unwrap().len(), 1);
}

#[tokio::test]
async fn the_table_of_a_removed_view_is_emptied_key_1() {
    let world = World::new().await;
    let view = json!({ "resourceType": "ViewDefinition", "name": "notes", "status": "active",
        "resource": "Condition", "select": [{ "column": [{ "name": "id", "path": "id" }] }] });
    world.files("views").put("notes.json", view.to_string().as_bytes()).unwrap();
    world.put([patient("a"), condition("c", "a", "I10")]).await;
    world.harvest().await;
    assert_eq!(size(&world, "findings/view_notes").0, 1);
    world.files("views").remove("notes.json").unwrap();
    world.harvest().await;
    assert_eq!(size(&world, "findings/view_notes"), (0, 0));
    assert_eq!(size(&world, "findings/view_condition").0, 1);
}

#[tokio::test]
async fn an_erasure_reaches_a_lake_that_is_switched_off_key_1() {
    let world = World::new().await;
    world.put([patient("a"), patient("b")]).await;
    world.put([condition("c", "a", "I10"), condition("d", "b", "J45")]).await;
    world.harvest().await;
    let gateway = &world.gateway;
    // This store has no encryption keys to destroy, so only write the erasure's audit record. The
    // lake acts on that record.
    let (source, command_id) = (SourceId::new("test"), CommandId::new("erase"));
    let origin = Origin { source, command_id, content: MessageDigest::default(), message: None };
    let record = gateway.draft(
        &caller(),
        &origin,
        gateway.patient("a"),
        AuditAction::Delete,
        ERASE,
        AuditOutcome::Done,
    );
    gateway.runtime.record(record, Vec::new()).await.unwrap();
    DormantLake::new(gateway.clone(), world.files("lake")).catch_up().await.unwrap();
    for table in ["people/patient", "findings/view_condition", "privacy/patient_access"] {
        assert_eq!(size(&world, table), (1, 0), "{table}");
    }
    world.put([patient("e")]).await;
    world.harvest().await;
    assert_eq!(
        world.column("patient", "family"),
        ["Fernb", "Ferne"],
        "it can be switched on again"
    );
}

fn to(reference: &str) -> Value {
    json!({ "reference": reference })
}

fn restricted(mut resource: Value) -> Value {
    let system = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
    resource["meta"] = json!({ "security": [{ "system": system, "code": "R" }] });
    resource
}

fn value(id: &str, member: &str, reference: &str) -> Value {
    json!({ "resourceType": "Observation", "id": id, "status": "final", "code": { "text": "Heat" },
        "valueQuantity": { "value": 21 }, member: to(reference) })
}

/// Defines `view_NAME` with the column `x`.
fn define(world: &World, name: &str, resource: &str, path: &str) {
    let view = json!({ "resourceType": "ViewDefinition", "name": name, "status": "active",
        "resource": resource, "select": [{ "column": [{ "name": "x", "path": path }] }] });
    world.files("views").put(&format!("{name}.json"), view.to_string().as_bytes()).unwrap();
}

#[tokio::test]
async fn outside_the_records_only_reference_data_has_rows_without_a_patient() {
    let world = World::new().await;
    let types = ["Person", "Bundle", "Binary", "Linkage", "Observation", "Organization"];
    for name in types {
        define(&world, &name.to_lowercase(), name, "id");
    }
    define(&world, "groups", "Group", "member.entity.reference.join(' ')");
    let both = |member: &str| json!([{ member: to("Patient/a") }, { member: to("Patient/b") }]);
    let items =
        ["Patient/a", "Patient/b"].map(|one| json!({ "type": "source", "resource": to(one) }));
    let mut performed = value("performed", "subject", "Location/l");
    performed["focus"] = json!([to("Patient/a"), to("Patient/b")]);
    world.put(["a", "b"].map(patient)).await;
    world
        .put([
            json!({ "resourceType": "Person", "id": "x", "link": both("target") }),
            json!({ "resourceType": "Bundle", "id": "x", "type": "collection",
                "entry": [{ "resource": patient("a") }, { "resource": patient("b") }] }),
            json!({ "resourceType": "Binary", "id": "x", "contentType": "text/plain" }),
            json!({ "resourceType": "Linkage", "id": "x", "item": items }),
            json!({ "resourceType": "Group", "id": "x", "type": "person", "actual": true,
                "member": both("entity") }),
            json!({ "resourceType": "Organization", "id": "x", "name": "North" }),
            value("room", "subject", "Location/l"),
            restricted(value("labelled", "subject", "Location/l")),
            performed,
        ])
        .await;
    world.harvest().await;
    let rows =
        types.map(|name| world.column(&format!("view_{}", name.to_lowercase()), "x").join(" "));
    assert_eq!(rows, ["", "", "", "", "room", "x"]);
    assert_eq!(world.column("observation", "observation_id"), ["room"]);
    assert_eq!(world.column("view_groups", "x"), ["Patient/a", "Patient/b"]);
    assert_eq!(world.column("view_groups", "patient_key"), world.column("patient", "patient_key"));
}

#[tokio::test]
async fn a_device_loses_its_rows_when_a_patient_wears_it() {
    let world = World::new().await;
    world.put([patient("a"), value("early", "device", "Device/d")]).await;
    world.put([value("fridge", "device", "Device/f")]).await;
    let mut harvester = world.open().await;
    Box::pin(harvester.catch_up()).await.unwrap();
    assert_eq!(world.column("device_observation", "observation_id"), ["early", "fridge"]);
    world.put([json!({ "resourceType": "Device", "id": "d", "patient": to("Patient/a") })]).await;
    world.put([value("worn", "device", "Device/d")]).await;
    Box::pin(harvester.catch_up()).await.unwrap();
    assert_eq!(world.column("device_observation", "observation_id"), ["fridge"]);
}

#[tokio::test]
async fn a_research_copy_omits_what_refers_to_a_labelled_stay() {
    let world = World::new().await;
    let stay = json!({ "resourceType": "Encounter", "id": "e", "status": "planned",
        "class": { "code": "AMB" }, "subject": to("Patient/a") });
    let (mut found, mut measured) =
        (condition("c", "a", "F11"), value("o", "subject", "Patient/a"));
    (found["encounter"], measured["encounter"]) = (to("Encounter/e"), to("Encounter/e"));
    world.put([patient("a"), restricted(stay), found, measured]).await;
    world.put([condition("d", "a", "I10"), value("p", "subject", "Patient/a")]).await;
    world.harvest().await;
    let (lake, now) = (world.files("lake"), world.gateway.runtime.now());
    let copied = copy(&lake, world.files("copy"), Dates::Years, b"secret", &RealRng, now).unwrap();
    assert_eq!((copied.rows["view_condition"], copied.rows["observation"]), (1, 1));
}

#[tokio::test]
async fn a_row_of_one_patient_does_not_name_another() {
    let world = World::new().await;
    define(&world, "guests", "Appointment", "participant.actor.display.join(' ')");
    let guests = ["a", "b"].map(|id| {
        let actor = json!({ "reference": format!("Patient/{id}"), "display": id });
        json!({ "actor": actor, "status": "accepted" })
    });
    let visit = json!({ "resourceType": "Appointment", "id": "x", "status": "proposed",
        "participant": guests });
    world.put([patient("a"), patient("b"), visit]).await;
    world.harvest().await;
    assert_eq!(world.column("view_guests", "x"), ["a"]);
    assert_eq!(world.column("view_appointment", "patient_id"), ["a"]);
}
