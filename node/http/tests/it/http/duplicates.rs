//! Possible duplicate patients: detection, explanation, merge, unmerge, marking as distinct, and
//! `$match`.

use std::sync::Arc;

use actors_runtime::{RuntimeConfig, match_index};
use actors_store::{CommitRequest, KeyRange, MemoryStore, Mutation, Store, keys};
use axum::body::Body;
use node_gateway::auto_merge;
use node_gateway::config::IngestLimits;
use schema_env::fake::ManualClock;
use serde_json::{Value, json};

use super::world::{NOW_MICROS, Node, TREATS};

const LIST: &str = "/api/v1/patients/duplicates";

/// Builds a fictional patient with the hospital record number `number`.
fn person(id: &str, family: &str, given: &str, birth: &str, number: &str) -> Value {
    json!({
        "resourceType": "Patient",
        "id": id,
        "identifier": [{ "system": "urn:hospital", "value": number }],
        "name": [{ "family": family, "given": [given] }],
        "birthDate": birth,
        "address": [{ "line": ["12 Herschel Street"], "city": "Lawrence", "postalCode": "2227" }],
    })
}

/// Stores two records of one woman, her husband, and an unrelated person.
async fn fill(node: &Node) {
    for one in [
        person("a1", "Berrington", "Elisabeth", "1972-08-12", "1001"),
        person("b2", "Berington", "Lisa", "1972-08-12", "2002"),
        person("c3", "Berrington", "Hugh", "1970-01-30", "3003"),
        person("d4", "Tolmie", "Ailsa", "1951-02-03", "4004"),
    ] {
        let path = format!("/fhir/Patient/{}", one["id"].as_str().unwrap());
        node.put(&path, &one).await.expect(201);
    }
}

#[tokio::test]
async fn pair_is_explained_without_disclosing_record_contents() {
    let node = Node::new().await;
    fill(&node).await;
    let found = node.get(LIST).await.expect(200);
    assert_eq!(found.list("/duplicates").len(), 1, "{}", found.text);
    assert_eq!(found.at("/duplicates/0/patients"), &json!(["a1", "b2"]));
    assert_eq!((found.at("/next"), found.at("/complete")), (&Value::Null, &json!(true)));
    let fields = found.list("/duplicates/0/fields");
    let agreement = |name: &str| {
        let field = fields.iter().find(|field| field["field"] == name);
        field.map(|field| field["agreement"].clone())
    };
    assert_eq!(agreement("family-name"), Some(json!("close")));
    assert_eq!(agreement("given-name"), Some(json!("variant")));
    assert_eq!(agreement("birth-date"), Some(json!("same")));
    for told in ["Ber", "Lisa", "1972", "Herschel"] {
        assert!(!found.text.contains(told), "{}", found.text);
    }
    for patient in ["a1", "b2"] {
        let trail = node.get(&format!("/api/v1/audit/patients/{patient}")).await.expect(200);
        let looks = trail.list("/records").iter().filter(|one| one["operation"] == "duplicates");
        assert_eq!(looks.count(), 1, "AUD-1: {patient}");
    }
    let nosy = [("x-medulla-principal", "clerk:eve")];
    node.send("GET", LIST, &nosy, Body::empty()).await.refused(403, "MED-AUTH-001");
    node.get(&format!("{LIST}?verdict=perhaps")).await.expect(400);
}

#[tokio::test]
async fn merged_pair_leaves_the_list_until_it_is_unmerged() {
    let node = Node::new().await;
    fill(&node).await;
    let body = json!({ "patient": "a1", "retired": "b2" });
    node.post(&format!("{LIST}/join"), &body).await.expect(200);
    node.until(LIST, |found| found.list("/duplicates").is_empty()).await;
    // A patient who resembles the retired record is paired with the surviving record.
    node.put("/fhir/Patient/e5", &person("e5", "Berington", "Lisa", "1972-08-12", "5005"))
        .await
        .expect(201);
    let found = node.get(LIST).await.expect(200);
    assert_eq!(found.list("/duplicates").len(), 1, "{}", found.text);
    assert_eq!(found.at("/duplicates/0/patients"), &json!(["a1", "e5"]));
    node.post("/api/v1/patients/a1/unmerge", &json!({ "retired": "b2" })).await.expect(200);
    node.until(LIST, |found| found.list("/duplicates").len() == 3).await;
}

#[tokio::test]
async fn pair_marked_as_distinct_is_not_listed_again() {
    let node = Node::new().await;
    fill(&node).await;
    let body = json!({ "patient": "b2", "other": "a1" });
    let refused = node.post(&format!("{LIST}/refuse"), &body).await.expect(200);
    assert_eq!(refused.at("/refused"), &json!(true));
    assert!(node.get(LIST).await.expect(200).list("/duplicates").is_empty());
    // This also holds after the records become more similar.
    let more = person("b2", "Berrington", "Elisabeth", "1972-08-12", "2002");
    node.put("/fhir/Patient/b2", &more).await.expect(200);
    assert!(node.get(LIST).await.expect(200).list("/duplicates").is_empty());
    let same = json!({ "patient": "a1", "other": "a1" });
    node.post(&format!("{LIST}/refuse"), &same).await.expect(400);
    let nobody = json!({ "patient": "a1", "other": "nobody" });
    node.post(&format!("{LIST}/refuse"), &nobody).await.refused(404, "MED-PAT-001");
}

#[tokio::test]
async fn auto_merge_merges_certain_pairs_once() {
    let node = Node::new().await;
    let one = person("a1", "Berrington", "Eve", "1972-08-12", "1001");
    let other = person("b2", "Berrington", "Eve", "1972-08-12", "2002");
    node.put("/fhir/Patient/a1", &one).await.expect(201);
    node.put("/fhir/Patient/b2", &other).await.expect(201);
    assert_eq!(auto_merge::merge_duplicates(&node.gateway).await.unwrap(), 1);
    node.until(LIST, |found| found.list("/duplicates").is_empty()).await;
    // A user undoes the automatic merge.
    node.post("/api/v1/patients/a1/unmerge", &json!({ "retired": "b2" })).await.expect(200);
    node.until(LIST, |found| found.list("/duplicates").len() == 1).await;
    assert_eq!(auto_merge::merge_duplicates(&node.gateway).await.unwrap(), 0);
    assert_eq!(node.get(LIST).await.expect(200).list("/duplicates").len(), 1);
}

#[tokio::test]
async fn pages_list_every_pair_once() {
    let node = Node::new().await;
    let families = ["Berrington", "Tolmie", "Okafor", "Zhukova", "Lindqvist", "Ferrante"];
    let given = ["Eve", "Hugh", "Maeve", "Ravi", "Sofia"];
    for number in 0..30 {
        let birth =
            format!("{}-{:02}-{:02}", 1930 + 7 * number % 67, 1 + number % 12, 1 + number % 28);
        for copy in ["x", "y", "z"] {
            let id = format!("{copy}{number}");
            let mut one = person(&id, families[number % 6], given[number % 5], &birth, &id);
            one["address"] = json!([{ "line": [format!("{} Mill Lane", 3 + 17 * number)] }]);
            node.put(&format!("/fhir/Patient/{id}"), &one).await.expect(201);
        }
    }
    let (mut pairs, mut after) = (Vec::new(), String::new());
    loop {
        let page = node.get(&format!("{LIST}?limit=7{after}")).await.expect(200);
        pairs.extend(page.list("/duplicates").iter().map(|pair| pair["patients"].to_string()));
        let Some(next) = page.at("/next").as_str() else { break };
        after = format!("&after={next}");
    }
    let found = pairs.len();
    pairs.sort();
    pairs.dedup();
    assert_eq!((found, pairs.len()), (90, 90));
}

/// Clears the matching index, as if it had never been built for the existing patients.
async fn forget_rows(store: &MemoryStore) {
    let range = KeyRange::prefix(&keys::index("alike", "t1").finish());
    let mutations =
        vec![Mutation::ClearRange { range }, Mutation::clear(keys::meta("alike1-complete"))];
    store.commit(CommitRequest { mutations, ..CommitRequest::default() }).await.unwrap();
}

#[tokio::test]
async fn records_of_earlier_releases_are_found() {
    let clock = Arc::new(ManualClock::new(NOW_MICROS));
    let store = Arc::new(MemoryStore::new(clock.clone()));
    let config = RuntimeConfig { shards: 4, timer_interval_ms: 10, ..RuntimeConfig::default() };
    let node = Node::over(store.clone(), clock, config, IngestLimits::default()).await;
    fill(&node).await;
    forget_rows(&store).await;
    let runtime = &node.gateway.runtime;
    assert!(!match_index::is_complete(&*runtime.snapshot().await.unwrap()).await.unwrap());
    let found = node.until(LIST, |found| found.at("/complete") == &json!(true)).await;
    assert_eq!(found.list("/duplicates").len(), 1, "{}", found.text);
    assert_eq!(match_index::fill(runtime).await.unwrap(), 0, "nothing is left to do");
}

#[tokio::test]
async fn match_operation_finds_the_described_patient() {
    let node = Node::new().await;
    fill(&node).await;
    let ask = |person: Value, certain: bool| {
        let body = json!({ "resourceType": "Parameters", "parameter": [
            { "name": "resource", "resource": person },
            { "name": "onlyCertainMatches", "valueBoolean": certain },
            { "name": "count", "valueInteger": 5 },
        ] });
        let node = &node;
        async move { node.post("/fhir/Patient/$match", &body).await.expect(200) }
    };
    let mut described = person("x", "BERRINGTON", "Elisabeth", "1972-08-12", "");
    described.as_object_mut().unwrap().remove("id");
    let found = ask(described.clone(), false).await;
    assert_eq!(found.at("/type"), "searchset");
    assert_eq!(found.at("/entry/0/resource/id"), "a1", "the best is first: {}", found.text);
    assert_eq!(found.at("/entry/0/search/mode"), "match");
    assert!(found.at("/entry/0/search/score").as_f64().unwrap() > 0.99);
    let grade = found.at("/entry/0/search/extension/0");
    assert_eq!(grade["url"], "http://hl7.org/fhir/StructureDefinition/match-grade");
    assert_eq!(grade["valueCode"], "certain");
    assert_eq!(found.list("/entry").len(), 2);
    let vague = json!({ "resourceType": "Patient", "name": [{ "family": "Tolmie" }] });
    assert!(ask(vague, true).await.list("/entry").is_empty());
    for wrong in [
        json!({}),
        json!({ "resourceType": "Parameters" }),
        json!({ "resourceType": "Observation" }),
    ] {
        node.send("POST", "/fhir/Patient/$match", TREATS, wrong.to_string()).await.expect(422);
    }
}
