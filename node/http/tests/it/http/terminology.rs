//! FHIR terminology operations, on built-in definitions and on user-stored definitions that
//! override them.

use axum::body::Body;
use serde_json::{Value, json};

use crate::http::world::{Answer, Node, TREATS};

const WARDS: &str = "https://example.org/wards";
const ALL_WARDS: &str = "https://example.org/all-wards";
const GENDERS: &str = "http://hl7.org/fhir/ValueSet/administrative-gender";

fn wards(codes: &[&str]) -> Value {
    let concepts: Vec<Value> = codes.iter().map(|code| json!({ "code": code })).collect();
    json!({
        "resourceType": "CodeSystem", "id": "wards", "url": WARDS, "status": "active",
        "content": "complete", "concept": concepts,
    })
}

async fn node_with_wards() -> Node {
    let node = Node::new().await;
    node.put("/fhir/CodeSystem/wards", &wards(&["icu", "er"])).await.expect(201);
    let all = json!({
        "resourceType": "ValueSet", "id": "all-wards", "url": ALL_WARDS, "status": "active",
        "compose": { "include": [{ "system": WARDS }] },
    });
    node.put("/fhir/ValueSet/all-wards", &all).await.expect(201);
    node
}

/// Returns the codes of an expansion.
fn codes(answer: &Answer) -> Vec<&str> {
    let contains = answer.list("/expansion/contains").iter();
    contains.map(|one| one["code"].as_str().unwrap()).collect()
}

/// Returns the value of the named response parameter.
fn value<'a>(answer: &'a Answer, name: &str) -> &'a Value {
    let found = answer.list("/parameter").iter().find(|one| one["name"] == name);
    found.and_then(|one| one.as_object()?.values().nth(1)).unwrap_or(&Value::Null)
}

#[tokio::test]
async fn built_in_definitions_are_resolved_by_url_id_and_body() {
    let node = Node::new().await;
    let expected = ["male", "female", "other", "unknown"];
    let by_address = format!("/fhir/ValueSet/$expand?url={GENDERS}");
    let expanded = node.get(&by_address).await.expect(200);
    assert_eq!(codes(&expanded), expected);
    assert_eq!(expanded.at("/expansion/timestamp"), "2026-11-23T00:00:00Z");
    let by_id = node.get("/fhir/ValueSet/administrative-gender/$expand").await.expect(200);
    assert_eq!(codes(&by_id), expected);
    let parameters = json!({ "resourceType": "Parameters", "parameter": [
        { "name": "url", "valueUri": GENDERS }, { "name": "count", "valueInteger": 1 },
    ]});
    let posted = node.post("/fhir/ValueSet/$expand", &parameters).await.expect(200);
    assert_eq!((codes(&posted), posted.at("/expansion/total")), (vec!["male"], &json!(4)));
    let sent = json!({ "resourceType": "ValueSet", "status": "draft",
        "compose": { "include": [{ "valueSet": [GENDERS] }] } });
    let posted = node.post("/fhir/ValueSet/$expand?filter=fem", &sent).await.expect(200);
    assert_eq!(codes(&posted), ["female"]);
}

#[tokio::test]
async fn operations_use_the_current_version_of_stored_definitions() {
    let node = node_with_wards().await;
    let expand = format!("/fhir/ValueSet/$expand?url={ALL_WARDS}");
    assert_eq!(codes(&node.get(&expand).await.expect(200)), ["icu", "er"]);
    let validate = "/fhir/ValueSet/all-wards/$validate-code?code=surgery&system=";
    let validate = format!("{validate}{WARDS}");
    assert_eq!(value(&node.get(&validate).await.expect(200), "result"), false);
    let more = wards(&["icu", "er", "surgery"]);
    node.put("/fhir/CodeSystem/wards", &more).await.expect(200);
    assert_eq!(codes(&node.get(&expand).await.expect(200)), ["icu", "er", "surgery"]);
    assert_eq!(value(&node.get(&validate).await.expect(200), "result"), true);
    node.send("DELETE", "/fhir/CodeSystem/wards", TREATS, Body::empty()).await.expect(204);
    let missing = node.get(&expand).await.refused(404, "MED-FHIR-006");
    assert!(missing.text.contains(WARDS), "{}", missing.text);
    // A stored value set with the canonical URL of a built-in one overrides it.
    let own = json!({ "resourceType": "ValueSet", "id": "own", "url": GENDERS, "status": "active",
        "compose": { "include": [{ "system": "http://hl7.org/fhir/administrative-gender",
            "concept": [{ "code": "other" }] }] } });
    node.put("/fhir/ValueSet/own", &own).await.expect(201);
    let expanded = node.get(&format!("/fhir/ValueSet/$expand?url={GENDERS}")).await.expect(200);
    assert_eq!(codes(&expanded), ["other"]);
}

#[tokio::test]
async fn codes_are_looked_up_compared_and_translated() {
    let node = node_with_wards().await;
    let looked_up = node.get("/fhir/CodeSystem/wards/$lookup?code=icu").await.expect(200);
    assert_eq!(value(&looked_up, "display"), "icu");
    let system = "http://terminology.hl7.org/CodeSystem/v3-ActCode";
    let compare = "/fhir/CodeSystem/$subsumes?codeA=_ActEncounterCode&codeB=AMB&system=";
    let compared = node.get(&format!("{compare}{system}")).await.expect(200);
    assert_eq!(value(&compared, "outcome"), "subsumes");
    let valid = "/fhir/CodeSystem/v3-ActCode/$validate-code?code=AMB";
    assert_eq!(value(&node.get(valid).await.expect(200), "result"), true);
    let map = json!({
        "resourceType": "ConceptMap", "id": "beds", "status": "active",
        "url": "https://example.org/beds", "group": [{ "source": WARDS, "target": "urn:beds",
            "element": [{ "code": "icu", "target": [{ "code": "B1", "equivalence": "equal" }] }] }],
    });
    node.put("/fhir/ConceptMap/beds", &map).await.expect(201);
    let query = format!("code=icu&system={WARDS}");
    for path in ["ConceptMap/$translate", "ConceptMap/beds/$translate"] {
        let translated = node.get(&format!("/fhir/{path}?{query}")).await.expect(200);
        assert_eq!(value(&translated, "result"), true, "{path}");
        assert_eq!(translated.at("/parameter/1/part/1/valueCoding/code"), "B1", "{path}");
    }
}

#[tokio::test]
async fn invalid_requests_are_rejected_and_responses_are_audited_aud_1() {
    let node = Node::new().await;
    let findings = "/fhir/ValueSet/clinical-findings/$expand";
    let missing = node.get(findings).await.refused(404, "MED-FHIR-006");
    assert!(missing.text.contains("http://snomed.info/sct"), "{}", missing.text);
    let units = node.get("/fhir/ValueSet/ucum-units/$expand").await.expect(422);
    assert_eq!(units.at("/issue/0/code"), "too-costly");
    node.get("/fhir/ValueSet/no-such-set/$expand").await.refused(404, "MED-FHIR-006");
    let genders = "/fhir/ValueSet/administrative-gender/$expand";
    let colour = format!("{genders}?colour=red");
    node.get(&colour).await.refused(400, "MED-FHIR-004");
    let lenient = [TREATS, &[("prefer", "handling=lenient")]].concat();
    node.send("GET", &colour, &lenient, Body::empty()).await.expect(200);
    let purposeless = [("x-medulla-principal", "nurse:ada"), ("x-medulla-purpose", "FUN")];
    node.send("GET", genders, &purposeless, Body::empty()).await.expect(403);
    let export = node.get("/api/v1/audit/export?limit=1000").await.expect(200);
    assert_eq!(export.text.matches("fhir-expand ValueSet").count(), 6, "{}", export.text);
}

#[tokio::test]
async fn capability_statement_lists_the_operations() {
    let statement = Node::new().await.get("/fhir/metadata").await.expect(200);
    let resources = statement.list("/rest/0/resource").iter();
    let of = |name: &str| resources.clone().find(|one| one["type"] == name).unwrap();
    let names = |name: &str| -> Vec<&str> {
        let operations = of(name)["operation"].as_array().unwrap().iter();
        operations.map(|one| one["name"].as_str().unwrap()).collect()
    };
    let of_all = ["graphql", "validate"];
    assert_eq!(names("ValueSet"), [&["expand", "validate-code"], &of_all[..]].concat());
    let of_codes = ["validate-code", "lookup", "subsumes"];
    assert_eq!(names("CodeSystem"), [&of_codes[..], &of_all[..]].concat());
    assert_eq!(names("ConceptMap"), [&["translate"], &of_all[..]].concat());
    let definition = &of("CodeSystem")["operation"][1]["definition"];
    assert_eq!(definition, "http://hl7.org/fhir/OperationDefinition/CodeSystem-lookup");
}

#[tokio::test]
async fn searches_use_stored_value_sets_and_hierarchies() {
    let node = node_with_wards().await;
    for (id, code) in [("l1", "icu"), ("l2", "kitchen")] {
        let coding = json!([{ "system": WARDS, "code": code }]);
        let place = json!({ "resourceType": "Location", "id": id, "type": [{ "coding": coding }] });
        node.put(&format!("/fhir/Location/{id}"), &place).await.expect(201);
    }
    let found = |answer: Answer| -> Vec<String> {
        let entries = answer.list("/entry").iter();
        entries.map(|one| one["resource"]["id"].as_str().unwrap().to_owned()).collect()
    };
    let inside = format!("/fhir/Location?type:in={ALL_WARDS}");
    assert_eq!(found(node.get(&inside).await.expect(200)), ["l1"]);
    let outside = format!("/fhir/Location?type:not-in={ALL_WARDS}");
    assert_eq!(found(node.get(&outside).await.expect(200)), ["l2"]);
    let below = format!("/fhir/Location?type:below={WARDS}|icu");
    assert_eq!(found(node.get(&below).await.expect(200)), ["l1"]);
    node.get("/fhir/Location?type:in=https://example.org/none").await.refused(400, "MED-FHIR-004");
}
