//! `$everything`: a patient's complete record in one response, for continuity of care and for the
//! patient.

use axum::body::Body;
use serde_json::{Value, json};

use crate::http::world::{Answer, node_with_pulse, vital};

const AT: &str = "2026-11-23T08:00:00Z";

/// Returns the type and id of each resource.
fn names(answer: &Answer) -> Vec<String> {
    let name = |entry: &Value| {
        let part = |key: &str| entry["resource"][key].as_str().unwrap_or_default().to_owned();
        format!("{}/{}", part("resourceType"), part("id"))
    };
    answer.list("/entry").iter().map(name).collect()
}

#[tokio::test]
async fn amendment_is_returned_with_the_resource_it_amends() {
    let node = node_with_pulse(AT).await;
    // The patient disputes the value, and it is then corrected.
    let statement = json!({
        "resourceType": "Communication", "id": "c1", "status": "completed",
        "subject": { "reference": "Patient/p1" },
        "about": [{ "reference": "Observation/o1" }],
        "payload": [{ "contentString": "I had just climbed the stairs." }],
    });
    node.put("/fhir/Communication/c1", &statement).await.expect(201);
    let mut corrected = vital("p1", "8867-4", "67", "/min", AT);
    corrected["id"] = json!("o1");
    corrected["status"] = json!("corrected");
    node.put("/fhir/Observation/o1", &corrected).await.expect(200);
    let all = node.get("/fhir/Patient/p1/$everything").await.expect(200);
    assert_eq!(names(&all), ["Patient/p1", "Communication/c1", "Observation/o1"]);
    assert_eq!((all.at("/type"), all.at("/total")), (&json!("searchset"), &json!(3)));
    assert!(all.text.contains("climbed the stairs") && all.text.contains("67"));
    let before = node.get("/fhir/Observation/o1/_history/1").await.expect(200);
    assert_eq!(before.at("/valueQuantity/value"), &json!(77), "the original value is retained");
}

#[tokio::test]
async fn patient_export_has_all_data_and_the_access_log_gdpr_15_20() {
    let node = node_with_pulse(AT).await;
    node.get("/fhir/Observation/o1").await.expect(200);
    let asks = [("x-medulla-principal", "records"), ("x-medulla-purpose", "PATRQT")];
    let path = "/api/v1/patients/p1/copy";
    let copy = node.send("GET", path, &asks, Body::empty()).await.expect(200);
    let names = names(&copy);
    assert_eq!(names[..2], ["Patient/p1", "Observation/o1"]);
    assert!(names[2..].iter().all(|name| name.starts_with("AuditEvent/")), "{names:?}");
    assert!(copy.text.contains("nurse:ada"), "the export includes the access log");
    assert_eq!(copy.at("/type"), "collection");
    node.send("GET", path, &[("x-medulla-principal", "records")], Body::empty())
        .await
        .refused(403, "MED-AUTH-001");
}

#[tokio::test]
async fn type_filter_applies_and_invalid_requests_find_no_patient() {
    let node = node_with_pulse(AT).await;
    let some = node.get("/fhir/Patient/p1/$everything?_type=Condition").await.expect(200);
    assert_eq!(names(&some), ["Patient/p1"]);
    assert_eq!(node.get("/fhir/Patient/p9/$everything").await.status, 404);
    assert_eq!(node.get("/fhir/Patient/p1/$everything?_sort=5").await.status, 400);
    assert_eq!(node.get("/fhir/Patient/p1/$everything?_type=Cat").await.status, 404);
}
