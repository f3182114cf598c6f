//! The lake contains every acknowledged row, or reports that it does not (LOSS-1).

use node_lake::error::LakeError;
use node_lake::position::check_complete;
use serde_json::{Value, json};

use crate::world::{World, condition, patient};

fn conditions(count: usize) -> impl Iterator<Item = Value> {
    (0..count).map(|number| condition(&format!("c{number}"), "a", "I10"))
}

#[tokio::test]
async fn expiring_snapshots_lose_no_resource() {
    let world = World::new().await;
    world.put(conditions(40).chain([patient("a")])).await;
    let mut harvester = world.open().await;
    world.expire_snapshots_after(12);
    Box::pin(harvester.catch_up()).await.unwrap();
    assert_eq!(world.column("view_condition", "id").len(), 40);
}

#[tokio::test]
async fn a_failed_batch_is_retried_after_a_restart() {
    let world = World::new().await;
    world.put([patient("a")]).await;
    let mut harvester = world.open().await;
    Box::pin(harvester.catch_up()).await.unwrap();
    world.put(conditions(3)).await;
    let (table, aside) = (world.path("lake/findings/view_condition"), world.path("aside"));
    std::fs::rename(&table, &aside).unwrap();
    std::fs::write(&table, b"not a folder").unwrap();
    Box::pin(harvester.catch_up()).await.unwrap_err();
    std::fs::remove_file(&table).unwrap();
    std::fs::rename(&aside, &table).unwrap();
    world.harvest().await;
    assert_eq!(world.column("view_condition", "id"), ["c0", "c1", "c2"]);
}

#[tokio::test]
async fn a_lake_of_an_earlier_release_is_rebuilt_once_and_not_read_meanwhile() {
    let world = World::new().await;
    world.put(conditions(3).chain([patient("a")])).await;
    world.harvest().await;
    let path = world.path("lake/about/harvest.json");
    let mut position: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    let earlier_members = ["number", "version", "from", "to"];
    position.as_object_mut().unwrap().retain(|name, _| earlier_members.contains(&name.as_str()));
    std::fs::write(&path, position.to_string()).unwrap();
    // The node stops before it has written anything.
    drop(world.open().await);
    assert!(matches!(check_complete(&world.files("lake")), Err(LakeError::Rebuilding)));
    world.harvest().await;
    drop(world.open().await);
    assert_eq!(world.column("view_condition", "id").len(), 3);
    assert_eq!(world.column("raw_message", "sha256").len(), 1);
}

#[tokio::test]
async fn a_lost_position_or_table_causes_a_rebuild() {
    let world = World::new().await;
    world.put([patient("a"), condition("c0", "a", "I10")]).await;
    world.harvest().await;
    std::fs::remove_file(world.path("lake/about/harvest.json")).unwrap();
    world.put([condition("c1", "a", "I10")]).await;
    world.harvest().await;
    assert_eq!(world.column("view_condition", "id"), ["c0", "c1"]);
    std::fs::remove_dir_all(world.path("lake/findings/view_condition")).unwrap();
    world.harvest().await;
    assert_eq!(world.column("view_condition", "id"), ["c0", "c1"]);
}

#[tokio::test]
async fn a_resource_that_a_view_cannot_convert_is_listed_until_it_is_corrected() {
    let world = World::new().await;
    let view = json!({
        "resourceType": "ViewDefinition", "name": "note", "status": "active",
        "resource": "Condition",
        "select": [{ "column": [{ "name": "note", "path": "note.text", "type": "string" }] }],
    });
    world.files("views").put("note.json", view.to_string().as_bytes()).unwrap();
    let mut noted = condition("c0", "a", "I10");
    noted["note"] = json!([{ "text": "first" }, { "text": "second" }]);
    world.put([patient("a"), noted.clone()]).await;
    world.harvest().await;
    assert_eq!(world.column("lake_error", "table_name"), ["view_note"]);
    assert_eq!(world.column("lake_error", "resource"), ["Condition/c0"]);
    noted["note"] = json!([{ "text": "only" }]);
    world.put([noted]).await;
    world.harvest().await;
    assert_eq!(world.column("view_note", "note"), ["only"]);
    assert!(world.column("lake_error", "resource").is_empty());
}

fn resources_of(patient: &str, components: usize) -> [Value; 3] {
    let subject = json!({ "reference": format!("Patient/{patient}") });
    let component = json!({ "code": { "text": "Colour" }, "valueString": "amber" });
    let observation = json!({
        "resourceType": "Observation", "id": "o", "status": "final", "subject": subject,
        "code": { "text": "Urine" }, "effectiveDateTime": "2026-02-03T05:00:00Z",
        "component": vec![component; components],
    });
    let encounter = json!({
        "resourceType": "Encounter", "id": "e", "status": "finished", "subject": subject,
        "class": { "code": "IMP" },
        "period": { "start": "2026-02-03T04:00:00Z", "end": "2026-02-05T04:00:00Z" },
    });
    [condition("c", patient, "I10"), observation, encounter]
}

#[tokio::test]
async fn rows_follow_a_resource_that_is_changed_moved_or_deleted() {
    const TABLES: [&str; 3] = ["view_condition", "observation", "encounter"];
    let world = World::new().await;
    world.put(resources_of("a", 2).into_iter().chain([patient("a"), patient("b")])).await;
    world.harvest().await;
    assert_eq!(world.column("observation", "observation_id"), ["o", "o"]);
    world.put(resources_of("a", 1)).await;
    world.harvest().await;
    let first = world.column("observation", "patient_key");
    assert_eq!(first.len(), 1, "the second component was removed");
    world.put(resources_of("b", 1)).await;
    world.harvest().await;
    for table in TABLES {
        let patients = world.column(table, "patient_key");
        assert!(patients.len() == 1 && patients != first, "{table}: {patients:?}");
    }
    for url in ["Condition/c", "Observation/o", "Encounter/e"] {
        world.delete(url).await;
    }
    world.harvest().await;
    for table in TABLES {
        assert!(world.column(table, "patient_key").is_empty(), "{table}");
    }
}

#[tokio::test]
async fn alerts_that_left_the_patient_state_are_in_the_lake() {
    let world = World::new().await;
    world.put([patient("a")]).await;
    let alerts = actors_patient::limits::RESOLVED_ALERTS_MAX + 2;
    let now = chrono::DateTime::from_timestamp_micros(world.gateway.runtime.now().unix_micros());
    for number in 0..alerts {
        let id = format!("k{number}");
        world
            .put([json!({
                "resourceType": "Observation", "id": id, "status": "final",
                "subject": { "reference": "Patient/a" },
                "code": { "coding": [{ "system": "http://loinc.org", "code": "2823-3" }] },
                "effectiveDateTime": now.unwrap().to_rfc3339(),
                "valueQuantity": { "value": 7.5, "unit": "mmol/L" },
            })])
            .await;
        world.delete(&format!("Observation/{id}")).await;
    }
    world.harvest().await;
    assert_eq!(world.column("fact_alert", "status"), vec!["resolved"; alerts]);
}
