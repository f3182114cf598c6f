//! A patient identifier in a URL or reference resolves identically for reads and writes: a record
//! number leads to its patient and never creates a second record.

use node_gateway::context::Caller;
use node_hl7::message;
use serde_json::{Value, json};

use super::world::{Node, TREATS, bundle, vital};

const AT: &str = "2026-11-22T10:00:00Z";

/// Admits a patient with a record number from an assigning authority.
async fn admit(node: &Node, number: &str, authority: &str, name: &str, born: &str) {
    let message = format!(
        "MSH|^~\\&|ADT|{authority}|MED|MED|20261122090000||ADT^A01^ADT_A01\
         |{authority}{number}|P|2.5.1\r\
         EVN||20261122090000\r\
         PID|1||{number}^^^{authority}^MR||{name}||{born}|F\r\
         PV1|1|I|W1^1^1^{authority}\r"
    );
    let caller = Caller::unproven("adt", "TREAT");
    let received = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp").await;
    assert_eq!(received.disposition, message::Disposition::Accepted);
}

async fn greta() -> Node {
    let node = Node::new().await;
    admit(&node, "N12", "NORTH", "Brandt^Greta", "19580304").await;
    node
}

/// Returns each record's key and its number of observations.
async fn records(node: &Node) -> Vec<(String, usize)> {
    let mut found = Vec::new();
    for key in node.get("/api/v1/patients").await.expect(200).list("/patients") {
        let key = key.as_str().unwrap().to_owned();
        let values = node.get(&format!("/fhir/Observation?patient={key}")).await.expect(200);
        found.push((key, usize::try_from(values.at("/total").as_u64().unwrap()).unwrap()));
    }
    found
}

fn pulse(patient: &str, id: &str, value: &str) -> Value {
    let mut pulse = vital(patient, "8867-4", value, "/min", AT);
    pulse["id"] = json!(id);
    pulse
}

fn put(resource: &Value) -> Value {
    let name = |member: &str| resource[member].as_str().unwrap();
    let url = format!("{}/{}", name("resourceType"), name("id"));
    json!({ "resource": resource, "request": { "method": "PUT", "url": url } })
}

#[tokio::test]
async fn record_number_resolves_to_one_record_on_every_interface() {
    let node = greta().await;
    node.post("/fhir/Observation", &vital("N12", "8867-4", "71", "/min", AT)).await.expect(201);
    node.put("/fhir/Observation/o2", &pulse("N12", "o2", "72")).await.expect(201);
    for (kind, id) in [("transaction", "o3"), ("batch", "o4")] {
        let sent = bundle(kind, &[put(&pulse("N12", id, "73"))]);
        let answer = node.post("/fhir", &sent).await.expect(200);
        assert_eq!(answer.at("/entry/0/response/status"), "201 Created", "{}", answer.text);
    }
    let collection = bundle("collection", &[json!({ "resource": pulse("N12", "o5", "75") })]);
    node.post("/fhir", &collection).await.expect(200);
    assert_eq!(records(&node).await, [("NORTH.N12".to_owned(), 5)]);
    let stored = node.get("/fhir/Observation/o2").await.expect(200);
    assert_eq!(stored.at("/subject/reference"), "Patient/NORTH.N12");
    // A resend is a duplicate, even though the resource is stored under the patient's key.
    let again = node.put("/fhir/Observation/o2", &pulse("N12", "o2", "72")).await.expect(200);
    assert_eq!(again.header("x-medulla-duplicate"), "true");
    let device = json!({
        "resourceType": "Device", "id": "d1", "patient": { "reference": "Patient/N12" },
    });
    node.put("/fhir/Device/d1", &device).await.expect(201);
    let measured = node.get("/api/v1/devices/d1").await.expect(200);
    assert_eq!(measured.at("/association/patient"), "NORTH.N12");
    for path in ["/fhir/Patient/N12", "/fhir/Patient/NORTH.N12"] {
        let shown = node.get(path).await.expect(200);
        assert_eq!(shown.at("/id"), "NORTH.N12", "{path}");
    }
    for path in ["/fhir/Observation?patient=N12", "/fhir/Observation?subject=Patient/N12"] {
        assert_eq!(node.get(path).await.expect(200).at("/total"), 5, "{path}");
    }
    let everything = node.get("/fhir/Patient/N12/$everything?_type=Observation").await.expect(200);
    assert_eq!(everything.at("/total"), 6, "the Patient and five values");
}

#[tokio::test]
async fn patient_put_under_a_record_number_updates_its_owner() {
    let node = greta().await;
    let bodies = [
        json!({ "resourceType": "Patient", "id": "N12", "active": true }),
        json!({ "resourceType": "Patient", "id": "N12", "birthDate": "1958-03-04",
                "name": [{ "family": "Brandt-Meyer", "given": ["Greta"] }] }),
        json!({ "resourceType": "Patient", "id": "N12", "birthDate": "1985-03-04",
                "identifier": [{ "system": "NORTH", "value": "N12" }],
                "name": [{ "family": "Meyer", "given": ["Greta"] }] }),
    ];
    for body in bodies {
        let answer = node.put("/fhir/Patient/N12", &body).await;
        assert!(answer.status.is_success(), "{}", answer.text);
        assert_eq!(records(&node).await, [("NORTH.N12".to_owned(), 0)]);
    }
    let shown = node.get("/api/v1/patients/N12").await.expect(200);
    assert_eq!(shown.at("/demographics/name/family"), "Meyer");
    for path in ["/fhir/Patient/N12", "/fhir/Patient/NORTH.N12"] {
        let stored = node.get(path).await.expect(200);
        assert_eq!(
            (stored.at("/id"), stored.at("/birthDate")),
            (&json!("NORTH.N12"), &json!("1985-03-04"))
        );
    }
    node.send("DELETE", "/fhir/Patient/N12", TREATS, "").await.expect(204);
    node.get("/fhir/Patient/NORTH.N12").await.refused(410, "MED-FHIR-010");
}

#[tokio::test]
async fn id_equal_to_another_patients_number_is_rejected_with_its_dependents() {
    let node = greta().await;
    let other = json!({ "resourceType": "Patient", "id": "N12", "birthDate": "1990-01-01",
                        "name": [{ "family": "Okafor", "given": ["Chidi"] }] });
    node.put("/fhir/Patient/N12", &other).await.refused(409, "MED-PAT-008");
    let entries = [put(&pulse("N12", "o1", "180")), put(&other), put(&pulse("x1", "o2", "70"))];
    let answer = node.post("/fhir", &bundle("batch", &entries)).await.expect(200);
    let statuses = [0, 1, 2].map(|index| {
        let status = answer.at(&format!("/entry/{index}/response/status"));
        status.as_str().unwrap()[..3].to_owned()
    });
    assert_eq!(statuses, ["422", "409", "201"], "{}", answer.text);
    let kept = [("NORTH.N12".to_owned(), 0), ("x1".to_owned(), 1)];
    let mut found = records(&node).await;
    found.sort();
    assert_eq!(found, kept);
}

#[tokio::test]
async fn imported_patient_is_separate_from_one_whose_number_equals_its_id() {
    let node = greta().await;
    let entry = |resource: Value| {
        let name = |member: &str| resource[member].as_str().unwrap().to_owned();
        let url = format!("http://other/fhir/{}/{}", name("resourceType"), name("id"));
        json!({ "fullUrl": url, "resource": resource })
    };
    let person = json!({ "resourceType": "Patient", "id": "N12", "birthDate": "1990-01-01",
                         "name": [{ "family": "Okafor", "given": ["Chidi"] }] });
    let sent = bundle("collection", &[entry(person), entry(pulse("N12", "o1", "180"))]);
    node.post("/fhir", &sent).await.expect(200);
    let values: Vec<(bool, usize)> = records(&node)
        .await
        .into_iter()
        .map(|(key, values)| (key == "NORTH.N12", values))
        .collect();
    assert!(values.contains(&(true, 0)) && values.contains(&(false, 1)), "{values:?}");
}

#[tokio::test]
async fn ambiguous_number_is_rejected_by_reads_and_writes() {
    let node = greta().await;
    admit(&node, "N12", "SOUTH", "Okafor^Chidi", "19900101").await;
    node.get("/api/v1/patients/N12").await.refused(409, "MED-PAT-002");
    node.get("/fhir/Patient/N12").await.refused(409, "MED-PAT-002");
    node.get("/fhir/Observation?patient=N12").await.refused(409, "MED-PAT-002");
    let value = vital("N12", "8867-4", "71", "/min", AT);
    node.post("/fhir/Observation", &value).await.refused(422, "MED-PAT-002");
    let person = json!({ "resourceType": "Patient", "id": "N12", "active": true });
    node.put("/fhir/Patient/N12", &person).await.refused(409, "MED-PAT-002");
    let associated = json!({ "patient": "N12" });
    let path = "/api/v1/devices/d1/associate";
    node.post(path, &associated).await.refused(409, "MED-PAT-002");
    node.post("/fhir/Observation", &vital("SOUTH.N12", "8867-4", "71", "/min", AT))
        .await
        .expect(201);
    assert_eq!(records(&node).await.len(), 2);
}

#[tokio::test]
async fn unknown_patient_is_created_and_later_matched_by_the_admission() {
    let node = Node::new().await;
    node.post("/fhir/Observation", &vital("N12", "8867-4", "71", "/min", AT)).await.expect(201);
    assert_eq!(records(&node).await, [("N12".to_owned(), 1)]);
    admit(&node, "N12", "NORTH", "Brandt^Greta", "19580304").await;
    assert_eq!(records(&node).await, [("N12".to_owned(), 1)]);
    for name in ["N12", "NORTH.N12"] {
        let shown = node.get(&format!("/api/v1/patients/{name}")).await.expect(200);
        assert_eq!(shown.at("/demographics/name/family"), "Brandt", "{name}");
    }
    // The same number from another hospital is a different person.
    admit(&node, "N12", "SOUTH", "Okafor^Chidi", "19900101").await;
    assert_eq!(records(&node).await.len(), 2);
}
