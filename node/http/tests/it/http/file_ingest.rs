//! Ingestion of files in other formats, independent of the format they were parsed from.

use axum::body::Body;
use bytes::Bytes;
use node_files::file::{Change, IngestedFile, InputFile};
use node_files::import::ingest_parts;
use node_gateway::context::Caller;
use schema_conversion::{Draft, DraftName, Format, Part, link};
use schema_types::ids::SourceId;
use schema_types::time::Timestamp;
use serde_json::json;

use super::world::{Node, TREATS};

const AT: &str = "2026-11-20T08:00:00Z";

fn person(number: &str, family: &str, born: &str) -> Draft {
    let resource = json!({
        "resourceType": "Patient",
        "identifier": [{ "system": "urn:oid:1.2.3", "value": number }],
        "name": [{ "family": family, "given": ["Ada"] }],
        "birthDate": born,
    });
    Draft::new(DraftName::Sender("person".to_owned()), "P[1]", resource)
}

fn claim(name: &str, amount: i64) -> Draft {
    let person = link("Patient", &DraftName::Sender("person".to_owned()));
    let clinic = link("Organization", &DraftName::World("npi-1".to_owned()));
    let resource = json!({
        "resourceType": "Claim",
        "status": "active",
        "type": { "text": "professional" },
        "use": "claim",
        "patient": { "reference": person },
        "created": AT,
        "provider": { "reference": clinic },
        "priority": { "text": "normal" },
        "insurance": [{ "sequence": 1, "focal": true, "coverage": { "display": "x" } }],
        "total": { "value": amount, "currency": "USD" },
    });
    Draft::new(DraftName::Sender(name.to_owned()), format!("CLM[{name}]"), resource)
}

fn clinic() -> Draft {
    let resource = json!({
        "resourceType": "Organization",
        "identifier": [{ "system": "http://hl7.org/fhir/sid/us-npi", "value": "1234567893" }],
        "name": "North",
    });
    Draft::new(DraftName::World("npi-1".to_owned()), "NM1[1]", resource)
}

async fn take(node: &Node, bytes: &str, parts: Vec<Part>) -> IngestedFile {
    try_to_take(node, bytes, parts).await.unwrap()
}

async fn try_to_take(
    node: &Node,
    bytes: &str,
    parts: Vec<Part>,
) -> Result<IngestedFile, node_gateway::error::ApiError> {
    let file = InputFile {
        format: Format::X12,
        source: SourceId::new("payer"),
        bytes: Bytes::copy_from_slice(bytes.as_bytes()),
        patient: None,
    };
    ingest_parts(&node.gateway, &Caller::unproven("payer", "TREAT"), &file, parts).await
}

fn part(drafts: Vec<Draft>) -> Part {
    Part { place: "ST[1]".to_owned(), drafts, ..Part::default() }
}

fn changes(taken: &IngestedFile) -> Vec<(&str, Change)> {
    let kind = |text: &str| text.find('/').map_or(0, |at| at);
    taken.resources.iter().map(|one| (&one.reference[..kind(&one.reference)], one.change)).collect()
}

#[tokio::test]
async fn file_becomes_resources_that_link_to_its_raw_bytes() {
    let node = Node::new().await;
    let drafts = || vec![clinic(), person("7", "Brook", "1980-02-03"), claim("A", 100)];
    let taken = take(&node, "one", vec![part(drafts())]).await;
    let new = Change::Created;
    assert_eq!(changes(&taken), [("Organization", new), ("Patient", new), ("Claim", new)]);
    let claims = node.get("/fhir/Claim?patient.identifier=7").await.expect(200);
    let claim = claims.at("/entry/0/resource").clone();
    assert_eq!(claim["total"]["value"], json!(100));
    assert_eq!(claim["patient"]["reference"], json!(taken.resources[1].reference));
    assert_eq!(claim["provider"]["reference"], json!(taken.resources[0].reference));
    let origins = format!("/fhir/Provenance?target={}", taken.resources[2].reference);
    let origin = node.get(&origins).await.expect(200).at("/entry/0/resource/entity/0").clone();
    let digest = "7692c3ad3540bb803c020b3aee66cd8887123234ea0c6e7143c0add73ff431ed";
    assert_eq!(origin["what"]["identifier"]["value"], json!(digest));

    let again = take(&node, "one", vec![part(drafts())]).await;
    assert!(again.is_duplicate(), "{again:?}");
    let same = take(&node, "other bytes", vec![part(drafts())]).await;
    assert!(same.is_duplicate(), "identical content creates no version");
}

#[tokio::test]
async fn newer_content_is_not_overwritten() {
    let node = Node::new().await;
    let at =
        |hour: i64| Some(Timestamp::from_unix_micros(1_790_000_000_000_000 + hour * 3_600_000_000));
    let said = |amount, hour| {
        let drafts = vec![clinic(), person("7", "Brook", "1980-02-03"), claim("A", amount)];
        vec![Part { stated_at: at(hour), ..part(drafts) }]
    };
    take(&node, "one", said(100, 1)).await;
    let newer = take(&node, "two", said(120, 3)).await;
    let (updated, none) = (Change::Updated, Change::None);
    assert_eq!(changes(&newer), [("Claim", updated), ("Organization", none), ("Patient", none)]);
    let older = take(&node, "three", said(110, 2)).await;
    assert!(older.is_duplicate());
    let claim = node.get(&format!("/fhir/{}", newer.resources[0].reference)).await.expect(200);
    assert_eq!(claim.at("/total/value"), &json!(120));
    assert_eq!(claim.at("/meta/versionId"), &json!("2"));
}

#[tokio::test]
async fn conflicting_patient_is_rejected_and_quarantined() {
    let node = Node::new().await;
    take(&node, "one", vec![part(vec![person("7", "Brook", "1980-02-03")])]).await;
    let other = || part(vec![clinic(), person("7", "Hill", "1951-01-01"), claim("B", 5)]);
    let refused = try_to_take(&node, "two", vec![other()]).await.unwrap_err();
    assert_eq!(refused.code.as_str(), "MED-FILE-007");
    let waiting = node.get("/api/v1/quarantine").await.expect(200);
    assert_eq!(waiting.at("/items/0/location"), &json!("P[1]"));
    assert_eq!(node.get("/fhir/Claim?_summary=count").await.at("/total"), &json!(0));

    let sound = part(vec![clinic(), person("8", "Hill", "1951-01-01"), claim("B", 5)]);
    let half = take(&node, "three", vec![other(), sound]).await;
    assert_eq!((half.left.len(), half.quarantined.len(), half.resources.len()), (1, 1, 3));
}

#[tokio::test]
async fn one_invalid_resource_does_not_affect_the_others() {
    let node = Node::new().await;
    let pulse = json!({
        "resourceType": "Observation",
        "status": "final",
        "code": { "coding": [{ "system": "http://loinc.org", "code": "8867-4" }] },
        "subject": { "reference": link("Patient", &DraftName::Sender("person".to_owned())) },
        "effectiveDateTime": "yesterday",
    });
    let wrong = Draft::new(DraftName::Sender("pulse".to_owned()), "OBX[4]", pulse);
    let drafts = vec![clinic(), person("7", "Brook", "1980-02-03"), claim("A", 100), wrong];
    let taken = take(&node, "one", vec![part(drafts)]).await;
    assert_eq!((taken.resources.len(), taken.quarantined.len()), (3, 1), "{taken:?}");
    assert_eq!(taken.left[0].place, "OBX[4]");
}

const MAPPING: &str = r#"
[[resource]]
resourceType = "Patient"
identifier = [{ system = "urn:oid:1.2.3", value = "{Number}" }]

[[resource]]
resourceType = "Observation"
status = "final"
code.coding = [{ system = "http://loinc.org", code = "8867-4" }]
subject.reference = "Patient"
effectiveDateTime = "{At | time}"
valueQuantity = { value = "{Pulse | number}", system = "http://unitsofmeasure.org", code = "/min" }
"#;

#[tokio::test]
async fn a_table_is_read_by_the_mapping_of_its_source() {
    let node = Node::new().await;
    let send = |query: &'static str, table: &str| {
        let path = format!("/api/v1/files?source=lab&format=table{query}");
        let body = Body::from(table.to_owned());
        let node = &node;
        async move { node.send("POST", &path, TREATS, body).await }
    };
    let table = "Number;At;Pulse\n7;2026-11-20 08:00;72\n8;2026-11-20 08:00;fast\n";
    send("", table).await.refused(415, "MED-FILE-001");
    let wrong = json!({ "table": "[[resource]]" });
    node.post("/api/v1/sources/lab", &wrong).await.refused(400, "MED-NODE-013");
    let source = node.post("/api/v1/sources/lab", &json!({ "table": MAPPING })).await.expect(200);
    assert_eq!(source.at("/table"), &json!(MAPPING));

    let tried = send("&try=true", table).await.expect(200);
    assert_eq!(tried.at("/resources/1/content/valueQuantity/value"), &json!(72));
    assert_eq!(node.get("/fhir/Patient?_summary=count").await.at("/total"), &json!(0));

    let taken = send("", table).await.expect(200);
    assert_eq!(taken.list("/resources").len(), 2);
    assert_eq!(taken.at("/left_out/0/location"), &json!("row 3"));
    let item = taken.at("/quarantined/0").as_str().unwrap().to_owned();
    let again = send("", table).await.expect(200);
    assert_eq!(again.at("/resources/1/change"), &json!("none"));

    let replay = format!("/api/v1/quarantine/{item}/replay");
    let repaired = "Number;At;Pulse\n8;2026-11-20 08:00;180\n";
    let replayed = node.send("POST", &replay, TREATS, Body::from(repaired)).await.expect(200);
    assert_eq!(replayed.at("/accepted"), &json!(true), "{}", replayed.text);
    let pulse = node.get("/fhir/Observation?patient.identifier=8").await.expect(200);
    assert_eq!(pulse.at("/entry/0/resource/valueQuantity/value"), &json!(180));
}

#[tokio::test]
async fn source_bytes_are_returned_as_received() {
    let node = Node::new().await;
    let drafts = vec![clinic(), person("7", "Brook", "1980-02-03"), claim("A", 100)];
    let taken = take(&node, "one", vec![part(drafts)]).await;
    let patient = taken.resources[1].reference.replace("Patient/", "/api/v1/patients/");
    let digest = "7692c3ad3540bb803c020b3aee66cd8887123234ea0c6e7143c0add73ff431ed";
    let shown = node.get(&format!("{patient}/messages/{digest}")).await.expect(200);
    assert_eq!(shown.at("/raw_base64"), &json!("b25l"));
    let other = digest.replace('7', "8");
    node.get(&format!("{patient}/messages/{other}")).await.refused(404, "MED-FHIR-006");
}
