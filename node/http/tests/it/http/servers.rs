//! References to other servers. Another server's Patient/17 is a different person from the local
//! one, and is the same person each time. References to this server's own URL are local.

use serde_json::{Value, json};

use super::world::{Node, TREATS, bundle, created, patient, vital};

const AT: &str = "2026-11-22T10:00:00Z";

/// Builds a heart rate with the given subject reference.
fn pulse_of(reference: &str, value: &str) -> Value {
    let mut pulse = vital("x", "8867-4", value, "/min", AT);
    pulse["subject"]["reference"] = json!(reference);
    pulse
}

async fn total(node: &Node, query: &str) -> Value {
    node.get(&format!("/fhir/{query}")).await.expect(200).at("/total").clone()
}

#[tokio::test]
async fn same_id_on_three_servers_is_three_patients() {
    let node = Node::new().await;
    node.register("17").await;
    let there = ["http://a/fhir/Patient/17", "http://b/fhir/Patient/17"];
    for (reference, value) in there.iter().zip(["81", "82"]) {
        node.post("/fhir/Observation", &pulse_of(reference, value)).await.expect(201);
    }
    assert_eq!(node.get("/api/v1/patients/17").await.expect(200).list("/latest").len(), 0);
    assert_eq!(total(&node, "Observation?patient=17").await, 0);
    for (reference, value) in there.iter().zip([81, 82]) {
        let found = node.get(&format!("/fhir/Observation?patient={reference}")).await.expect(200);
        assert_eq!(found.at("/total"), 1, "{reference}");
        assert_eq!(found.at("/entry/0/resource/valueQuantity/value"), value);
        let shown = found.at("/entry/0/resource/subject/reference");
        assert_eq!(shown, reference, "given back as sent");
    }
    // Other spellings of the same URL.
    for same in ["https://A/fhir/Patient/17", "http://a:80/fhir/Patient/17/_history/3"] {
        node.post("/fhir/Observation", &pulse_of(same, "83")).await.expect(201);
    }
    assert_eq!(total(&node, &format!("Observation?patient={}", there[0])).await, 3);
    assert_eq!(total(&node, &format!("Observation?patient={}", there[1])).await, 1);
}

#[tokio::test]
async fn reference_to_the_own_url_is_local() {
    let node = Node::new().await;
    node.register("17").await;
    for own in ["http://localhost/fhir/Patient/17", "http://127.0.0.1:80/fhir/Patient/17"] {
        let stored = node.post("/fhir/Observation", &pulse_of(own, "81")).await.expect(201);
        assert_eq!(stored.at("/subject/reference"), "Patient/17", "whatever we are called later");
        assert_ne!(total(&node, &format!("Observation?patient={own}")).await, 0);
    }
    assert_eq!(total(&node, "Observation?patient=17").await, 2);
    let headers = [TREATS, &[("host", "ehr.example:8443")]].concat();
    let body = pulse_of("https://ehr.example:8443/fhir/Patient/17", "84").to_string();
    node.send("POST", "/fhir/Observation", &headers, body).await.expect(201);
    assert_eq!(total(&node, "Observation?patient=17").await, 3);
}

#[tokio::test]
async fn bundles_keep_servers_apart_too() {
    let node = Node::new().await;
    node.register("17").await;
    let there = "http://a/fhir/Patient/17";
    for kind in ["transaction", "batch"] {
        let entry = |reference: &str, uuid: &str| created(uuid, &pulse_of(reference, "81"));
        let (one, two) = match kind {
            "batch" => {
                ("0b8e3a3c-0000-4a5e-9d0a-000000000001", "0b8e3a3c-0000-4a5e-9d0a-000000000002")
            }
            _ => ("0b8e3a3c-0000-4a5e-9d0a-000000000003", "0b8e3a3c-0000-4a5e-9d0a-000000000004"),
        };
        let entries = [entry(there, one), entry("http://localhost/fhir/Patient/17", two)];
        let answer = node.post("/fhir", &bundle(kind, &entries)).await.expect(200);
        for place in ["/entry/0/response/status", "/entry/1/response/status"] {
            assert_eq!(answer.at(place), "201 Created", "{kind}: {}", answer.text);
        }
    }
    assert_eq!(total(&node, "Observation?patient=17").await, 2);
    assert_eq!(total(&node, &format!("Observation?patient={there}")).await, 2);
}

#[tokio::test]
async fn encounters_devices_and_links_of_other_servers_are_not_local() {
    let node = Node::new().await;
    node.register("17").await;
    let there = "http://a/fhir/Patient/17";
    let stay = json!({
        "resourceType": "Encounter", "id": "e1", "status": "in-progress",
        "class": { "code": "IMP" }, "subject": { "reference": there }, "period": { "start": AT },
    });
    node.put("/fhir/Encounter/e1", &stay).await.expect(201);
    let monitor =
        json!({ "resourceType": "Device", "id": "d1", "patient": { "reference": there } });
    node.put("/fhir/Device/d1", &monitor).await.expect(201);
    assert_eq!(total(&node, "Encounter?patient=17").await, 0);
    assert_eq!(total(&node, "Device?patient=17").await, 0);
    assert_eq!(total(&node, &format!("Encounter?patient={there}")).await, 1);
    assert_eq!(total(&node, &format!("Device?patient={there}")).await, 1);
    // A measurement by another server's monitor does not affect the local device with the same id.
    let mut pulse = pulse_of("Patient/17", "81");
    pulse["device"] = json!({ "reference": "http://a/fhir/Device/ours" });
    node.post("/fhir/Observation", &pulse).await.expect(201);
    node.get("/api/v1/devices/ours").await.refused(404, "MED-DEV-001");

    // The local Patient/18 replaces the other server's Patient/17, not the local one.
    node.post("/fhir/Observation", &pulse_of(there, "99")).await.expect(201);
    let mut heir = patient("18");
    heir["link"] = json!([{ "other": { "reference": there }, "type": "replaces" }]);
    node.put("/fhir/Patient/18", &heir).await.expect(201);
    let view = node.get("/api/v1/patients/18").await.expect(200);
    assert_eq!(view.at("/latest/0/value"), 99, "{}", view.text);
    let view = node.get("/api/v1/patients/17").await.expect(200);
    assert_eq!(view.at("/latest/0/value"), 81, "{}", view.text);
}

#[tokio::test]
async fn replay_uses_the_base_url_of_the_original_request() {
    let node = Node::new().await;
    node.register("17").await;
    let mut pulse = pulse_of("http://ehr.example/fhir/Patient/17", "81");
    pulse["status"] = json!("done");
    let headers = [TREATS, &[("host", "ehr.example")]].concat();
    let refused = node.send("POST", "/fhir/Observation", &headers, pulse.to_string()).await;
    let item = refused.header("x-medulla-quarantine").to_owned();
    refused.refused(422, "MED-FHIR-002");
    pulse["status"] = json!("final");
    let path = format!("/api/v1/quarantine/{item}/replay");
    node.send("POST", &path, TREATS, pulse.to_string()).await.expect(200);
    assert_eq!(total(&node, "Observation?patient=17").await, 1);
}

/// Builds a collection as a server exports it: a patient and one of her heart rates.
fn export(server: &str, family: &str, value: &str) -> Value {
    let mut person = patient("17");
    person["name"] = json!([{ "family": family }]);
    person.as_object_mut().unwrap().remove("identifier");
    let pulse = vital("17", "8867-4", value, "/min", AT);
    let entry = |mut resource: Value, id: &str| {
        resource["id"] = json!(id);
        let kind = resource["resourceType"].as_str().unwrap().to_owned();
        json!({ "fullUrl": format!("{server}/{kind}/{id}"), "resource": resource })
    };
    // The measurement precedes its patient.
    bundle("collection", &[entry(pulse, "p1"), entry(person, "17")])
}

async fn pulses(node: &Node, family: &str) -> Vec<Value> {
    let found = node.get(&format!("/fhir/Patient?family={family}")).await.expect(200);
    assert_eq!(found.at("/total"), 1, "{family}: {}", found.text);
    let id = found.at("/entry/0/resource/id").as_str().unwrap().to_owned();
    let found = node.get(&format!("/fhir/Observation?patient={id}")).await.expect(200);
    let entries = found.list("/entry").to_vec();
    entries.iter().map(|entry| entry["resource"]["valueQuantity"]["value"].clone()).collect()
}

#[tokio::test]
async fn exports_of_three_servers_create_three_patients() {
    let node = Node::new().await;
    let mut ours = patient("17");
    ours["name"] = json!([{ "family": "Own" }]);
    node.put("/fhir/Patient/17", &ours).await.expect(201);
    // Import twice, because a nightly export contains everything again.
    for _ in 0..2 {
        for (server, family, value) in
            [("http://a/fhir", "Ash", "81"), ("http://b/fhir", "Birch", "82")]
        {
            let answer = node.post("/fhir", &export(server, family, value)).await.expect(200);
            assert!(answer.text.contains("/elsewhere-"), "{}", answer.text);
        }
    }
    assert_eq!(pulses(&node, "Ash").await, [json!(81)]);
    assert_eq!(pulses(&node, "Birch").await, [json!(82)]);
    assert_eq!(pulses(&node, "Own").await, Vec::<Value>::new());
}

#[tokio::test]
async fn the_first_server_keeps_its_ids_and_finds_them_again() {
    let node = Node::new().await;
    let (one, two) = ("http://a/fhir", "http://b/fhir");
    node.post("/fhir", &export(one, "Ash", "81")).await.expect(200);
    node.post("/fhir", &export(two, "Birch", "82")).await.expect(200);
    // Her name and heart rate have changed. Only the source server identifies her as the same
    // person.
    node.post("/fhir", &export(one, "Alder", "91")).await.expect(200);
    let shown = node.get("/fhir/Patient/17").await.expect(200);
    assert_eq!(shown.at("/name/0/family"), "Alder");
    assert_eq!(pulses(&node, "Alder").await, [json!(91)]);
    assert_eq!(pulses(&node, "Birch").await, [json!(82)]);
    // A later export without the patient refers to that server's patient.
    for (server, family, value) in [(one, "Alder", "95"), (two, "Birch", "96")] {
        let mut part = export(server, "", value);
        part["entry"].as_array_mut().unwrap().pop();
        part["entry"][0]["resource"]["id"] = json!("p2");
        part["entry"][0]["fullUrl"] = json!(format!("{server}/Observation/p2"));
        node.post("/fhir", &part).await.expect(200);
        let found = pulses(&node, family).await;
        assert_eq!(found.len(), 2, "{family} {found:?}");
    }
}
