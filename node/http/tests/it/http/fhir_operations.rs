//! Complex FHIR operations: `$graphql`, `$validate`, `$lastn`, `$document`, paged `$everything`,
//! `$merge` and unmerge, and `$import`.

use std::path::Path;
use std::sync::Arc;

use axum::body::Body;
use node_http::server::router;
use node_rest::status::ImportFolder;
use schema_env::fake::FakeDisk;
use schema_env::{Disk, OpenMode};
use serde_json::{Value, json};

use crate::http::world::{Answer, Node, TREATS, node_with_pulse, patient, vital};

const AT: &str = "2026-11-23T08:00:00Z";

async fn ask(node: &Node, path: &str, query: &str) -> Answer {
    node.post(path, &json!({ "query": query })).await
}

/// Returns the type and id of each resource in a Bundle.
fn names(answer: &Answer) -> Vec<String> {
    let name = |entry: &Value| {
        let part = |key: &str| entry["resource"][key].as_str().unwrap_or_default().to_owned();
        format!("{}/{}", part("resourceType"), part("id"))
    };
    answer.list("/entry").iter().map(name).collect()
}

#[tokio::test]
async fn graphql_query_returns_the_selected_fields() {
    let node = node_with_pulse(AT).await;
    let query = r#"
        query ($family: String!) {
            PatientList(name: $family) { id ...names birthDate photo { url } }
            one: Observation(id: "o1") {
                valueQuantity { value }
                subject { resource(type: Patient) { ... on Patient { gender } } }
            }
        }
        fragment names on Patient { name(family: Canary) { given @first last: family } }
    "#;
    let found = node.get("/fhir/Patient?name=canary").await.expect(200);
    assert_eq!(names(&found), ["Patient/p1"]);
    let body = json!({ "query": query, "variables": { "family": "canary" } });
    let answer = node.post("/fhir/$graphql", &body).await.expect(200);
    let expected = json!({
        "PatientList": [{
            "id": "p1",
            "name": [{ "given": "Ada", "last": "Canary" }],
            "birthDate": "1961-05-04",
            "photo": null,
        }],
        "one": {
            "valueQuantity": { "value": 77 },
            "subject": { "resource": { "gender": "female" } },
        },
    });
    assert_eq!(answer.at("/data"), &expected);
    assert_eq!(answer.header("content-type"), "application/json");
}

#[tokio::test]
async fn graphql_instance_query_follows_reverse_references() {
    let node = node_with_pulse(AT).await;
    let query = r"{
        id @skip(if: true)
        name @flatten { given family @singleton }
        ObservationList(_reference: patient) { id }
        ObservationConnection(_reference: patient, _count: 1) {
            count pagesize edges { mode resource { id } }
        }
    }";
    let answer = ask(&node, "/fhir/Patient/p1/$graphql", query).await.expect(200);
    let expected = json!({
        "given": ["Ada", "B"],
        "family": "Canary",
        "ObservationList": [{ "id": "o1" }],
        "ObservationConnection": {
            "count": 1, "pagesize": 1, "edges": [{ "mode": "match", "resource": { "id": "o1" } }],
        },
    });
    assert_eq!(answer.at("/data"), &expected);
    let by_url = node.get("/fhir/Patient/p1/$graphql?query=%7Bgender%7D").await.expect(200);
    assert_eq!(by_url.at("/data"), &json!({ "gender": "female" }));
}

#[tokio::test]
async fn invalid_graphql_query_is_rejected() {
    let node = node_with_pulse(AT).await;
    let deep = format!("{}id{}", "{ contained ".repeat(200), "}".repeat(200));
    for (query, status) in [
        ("{", 400),
        (deep.as_str(), 400),
        ("{ PatientList { nonsense } }", 400),
        ("{ PatientList(nonsense: 1) { id } }", 400),
        ("{ Patient(id: \"p1\") { name } }", 400),
        ("{ Patient(id: \"p1\") { ...a } } fragment a on Patient { ...a }", 400),
        ("mutation { PatientDelete(id: \"p1\") { id } }", 400),
    ] {
        let answer = ask(&node, "/fhir/$graphql", query).await.expect(status);
        assert!(answer.at("/errors/0/message").is_string(), "{query}");
    }
}

#[tokio::test]
async fn resource_is_validated_against_stored_definitions() {
    let node = Node::new().await;
    let mut someone = patient("p1");
    let sound = node.post("/fhir/Patient/$validate", &someone).await.expect(200);
    assert!(!sound.text.contains(r#""severity":"error""#), "{}", sound.text);
    someone["gender"] = json!("blue");
    let wrong = node.post("/fhir/Patient/$validate", &someone).await.expect(200);
    assert!(wrong.text.contains("Patient.gender"), "{}", wrong.text);
    someone["gender"] = json!("female");
    let profile = json!({
    "resourceType": "StructureDefinition", "id": "with-phone", "url": "http://site.example/p",
    "name": "WithPhone", "status": "active", "kind": "resource", "abstract": false,
    "type": "Patient", "derivation": "constraint",
    "baseDefinition": "http://hl7.org/fhir/StructureDefinition/Patient",
        "differential": {
        "element": [{ "id": "Patient.telecom", "path": "Patient.telecom", "min": 1 }],
    },
    });
    node.put("/fhir/StructureDefinition/with-phone", &profile).await.expect(201);
    let parameters = json!({ "resourceType": "Parameters", "parameter": [
        { "name": "resource", "resource": someone },
        { "name": "profile", "valueUri": "http://site.example/p" },
    ] });
    let held = node.post("/fhir/Patient/$validate", &parameters).await.expect(200);
    assert!(held.text.contains("telecom"), "{}", held.text);
    let xml = r#"<Patient xmlns="http://hl7.org/fhir"><gender value="blue"/></Patient>"#;
    let headers = [TREATS, &[("content-type", "application/fhir+xml")]].concat();
    let wrong = node.send("POST", "/fhir/Patient/$validate", &headers, xml).await.expect(200);
    assert!(wrong.text.contains("Patient.gender"), "{}", wrong.text);
    node.register("p1").await;
    let stored = node.get("/fhir/Patient/p1/$validate").await.expect(200);
    assert!(!stored.text.contains(r#""severity":"error""#), "{}", stored.text);
    node.get("/fhir/Patient/p1/$validate?mode=guess").await.expect(400);
}

#[tokio::test]
async fn lastn_returns_the_latest_observation_of_each_code() {
    let node = node_with_pulse(AT).await;
    for (id, code, hour) in [("o2", "8867-4", "09"), ("o3", "9279-1", "07"), ("o4", "9279-1", "06")]
    {
        let mut value = vital("p1", code, "15", "/min", &format!("2026-11-23T{hour}:00:00Z"));
        value["id"] = json!(id);
        node.put(&format!("/fhir/Observation/{id}"), &value).await.expect(201);
    }
    let last =
        node.get("/fhir/Observation/$lastn?patient=p1&category=vital-signs").await.expect(200);
    assert_eq!(names(&last), ["Observation/o2", "Observation/o3"]);
    let more = node.get("/fhir/Observation/$lastn?patient=p1&max=2&code=8867-4").await.expect(200);
    assert_eq!(names(&more), ["Observation/o2", "Observation/o1"]);
    node.get("/fhir/Observation/$lastn?code=8867-4").await.expect(400);
}

#[tokio::test]
async fn document_includes_the_resources_it_references() {
    let node = node_with_pulse(AT).await;
    let doctor = json!({ "resourceType": "Practitioner", "id": "d1" });
    node.put("/fhir/Practitioner/d1", &doctor).await.expect(201);
    let composition = json!({
        "resourceType": "Composition", "id": "c1", "status": "final", "date": AT, "title": "Note",
        "type": { "text": "note" }, "subject": { "reference": "Patient/p1" },
        "author": [{ "reference": "Practitioner/d1" }],
        "section": [{ "entry": [{ "reference": "Observation/o1" }] }],
    });
    node.put("/fhir/Composition/c1", &composition).await.expect(201);
    let document = node.get("/fhir/Composition/c1/$document").await.expect(200);
    assert_eq!(document.at("/type"), "document");
    let expected = ["Composition/c1", "Patient/p1", "Practitioner/d1", "Observation/o1"];
    assert_eq!(names(&document), expected);
    let kept = node.get("/fhir/Composition/c1/$document?persist=true").await.expect(201);
    let id = kept.at("/id").as_str().unwrap();
    node.get(&format!("/fhir/Bundle/{id}")).await.expect(200);
}

#[tokio::test]
async fn everything_is_paged_at_a_single_point_in_time() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    for number in 2..8 {
        let mut value =
            vital("p1", "8867-4", "80", "/min", &format!("2026-11-2{number}T08:00:00Z"));
        value["id"] = json!(format!("o{number}"));
        node.put(&format!("/fhir/Observation/o{number}"), &value).await.expect(201);
    }
    let whole = node.get("/fhir/Patient/p1/$everything").await.expect(200);
    assert_eq!(whole.at("/total"), &json!(8));
    let mut path = "/fhir/Patient/p1/$everything?_count=3".to_owned();
    let (mut found, mut pages) = (Vec::new(), 0);
    loop {
        let page = node.get(&path).await.expect(200);
        found.extend(names(&page));
        pages += 1;
        if pages == 1 {
            node.advance_seconds(1);
            let mut late = vital("p1", "8867-4", "80", "/min", AT);
            late["id"] = json!("o9");
            node.put("/fhir/Observation/o9", &late).await.expect(201);
        }
        let next = page.list("/link").iter().find(|link| link["relation"] == "next");
        let Some(next) = next else { break };
        path = next["url"].as_str().unwrap().strip_prefix("http://localhost").unwrap().to_owned();
    }
    assert_eq!((found.clone(), pages), (names(&whole), 3));
    let some = "/fhir/Patient/p1/$everything?start=2026-11-24&end=2026-11-25&_type=Observation";
    assert_eq!(names(&node.get(some).await.expect(200))[1..], ["Observation/o4", "Observation/o5"]);
    let all = node.get("/fhir/Patient/$everything?_type=Patient").await.expect(200);
    let mut all = names(&all);
    all.sort();
    assert_eq!(all, ["Patient/p1", "Patient/p2"]);
}

#[tokio::test]
async fn records_are_merged_and_unmerged() {
    let node = node_with_pulse(AT).await;
    node.register("p2").await;
    let named = |preview: bool| {
        json!({ "resourceType": "Parameters", "parameter": [
            { "name": "source-patient", "valueReference": { "reference": "Patient/p1" } },
            { "name": "target-patient-identifier",
              "valueIdentifier": { "system": "urn:hospital", "value": "MRN-p2" } },
            { "name": "preview", "valueBoolean": preview },
        ] })
    };
    let of_target = "/fhir/Observation?patient=p2";
    node.post("/fhir/Patient/$merge", &named(true)).await.expect(200);
    assert_eq!(node.get(of_target).await.list("/entry").len(), 0);
    let merged = node.post("/fhir/Patient/$merge", &named(false)).await.expect(200);
    assert_eq!(merged.at("/parameter/2/resource/id"), "p2");
    assert_eq!(names(&node.get(of_target).await), ["Observation/o1"]);
    node.post("/fhir/Patient/$unmerge", &named(false)).await.expect(200);
    assert_eq!(node.get(of_target).await.list("/entry").len(), 0);
}

#[tokio::test]
async fn import_stores_valid_lines_and_reports_rejected_ones() {
    let node = Node::new().await;
    let observation = vital("p1", "8867-4", "80", "/min", AT);
    let mut wrong = patient("p3");
    wrong["gender"] = json!({ "no": "code" });
    let lines = format!("{}\n{observation}\n\nnot json\n{wrong}\n{}", patient("p1"), patient("p2"));
    let headers = [TREATS, &[("content-type", "application/fhir+ndjson")]].concat();
    let told = node.send("POST", "/fhir/$import", &headers, lines).await.expect(200);
    let expected =
        json!([{ "type": "Observation", "count": 1 }, { "type": "Patient", "count": 2 }]);
    assert_eq!(told.at("/output"), &expected);
    assert_eq!(told.at("/error/0/count"), &json!(2));
    let places: Vec<&Value> =
        told.list("/outcome/issue").iter().map(|issue| &issue["expression"][0]).collect();
    assert_eq!(places, ["body line 4", "body line 5"]);
    node.get("/fhir/Patient/p2").await.expect(200);
    let manifest = json!({ "inputFormat": "application/fhir+ndjson", "input": [{ "url": "a" }] });
    let refused = node.post("/fhir/$import", &manifest).await.expect(501);
    assert!(refused.text.contains("import folder"));
    node.send("GET", "/fhir/$import-status/none", TREATS, Body::empty()).await.expect(404);
}

#[tokio::test]
async fn files_of_the_import_folder_are_read_to_the_end() {
    let mut node = Node::new().await;
    let disk = Arc::new(FakeDisk::new(1));
    let folder = Path::new("/imports");
    disk.create_dir(folder).unwrap();
    let lines: Vec<String> =
        (0..1_200).map(|number| patient(&format!("p{number}")).to_string()).collect();
    let file = disk.open(&folder.join("Patient.ndjson"), OpenMode::CreateNew).unwrap();
    file.write_at(0, lines.join("\n").as_bytes()).unwrap();
    node.status.import_folder = Some(ImportFolder { path: folder.to_owned(), disk });
    node.router = router(node.gateway.clone(), node.status.clone());
    let manifest = |url: &str| json!({ "input": [{ "type": "Patient", "url": url }] });
    for elsewhere in ["../Patient.ndjson", "/etc/hostname", "file:///imports/Patient.ndjson"] {
        node.post("/fhir/$import", &manifest(elsewhere)).await.expect(400);
    }
    let begun = node.post("/fhir/$import", &manifest("Patient.ndjson")).await.expect(202);
    let status = begun.header("content-location").strip_prefix("http://localhost").unwrap();
    let done = loop {
        let answer = node.get(status).await;
        if answer.status != 202 {
            break answer.expect(200);
        }
        tokio::task::yield_now().await;
    };
    assert_eq!(done.at("/output"), &json!([{ "type": "Patient", "count": 1_200 }]));
    node.get("/fhir/Patient/p1199").await.expect(200);
}
