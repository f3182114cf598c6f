//! Writes under scopes: single, conditional and in bundles.

use serde_json::{Value, json};

use super::{Site, name, observation};
use crate::http::world::bundle;

const WRITES_LAB: &str = "patient/Observation.cruds?category=laboratory";

fn with_id(id: &str, mut resource: Value) -> Value {
    resource["id"] = json!(id);
    resource
}

#[tokio::test]
async fn old_and_new_content_must_both_be_in_scope() {
    let site = Site::new().await;
    let app = site.app(WRITES_LAB);
    for outside in [observation("vit", "p1"), observation("lab", "p2")] {
        app.denied("POST", "Observation", &outside).await;
        app.denied("PUT", "Observation/lab1", &with_id("lab1", outside)).await;
    }
    for outside in ["vit1", "lab2"] {
        let path = format!("Observation/{outside}");
        app.denied("PUT", &path, &with_id(outside, observation("lab", "p1"))).await;
        app.denied("DELETE", &path, &Value::Null).await;
    }
    let replace = |path: &str, value| json!([{ "op": "replace", "path": path, "value": value }]);
    let category = "/category/0/coding/0/code";
    app.denied("PATCH", "Observation/lab1", &replace(category, "exam")).await;
    app.denied("PATCH", "Observation/vit1", &replace(category, "laboratory")).await;
    app.send("PATCH", "Observation/lab1", &replace("/status", "amended")).await.expect(200);
    app.send("PUT", "Observation/lab1", &observation("lab1", "p1")).await.expect(200);
    app.send("PUT", "Observation/lab3", &observation("lab3", "p1")).await.expect(201);
    app.send("POST", "Observation", &observation("lab", "p1")).await.expect(201);
    app.send("DELETE", "Observation/lab1", &Value::Null).await.expect(204);
    let shared = json!({ "resourceType": "Practitioner", "id": "d1" });
    site.app("patient/*.cruds").denied("PUT", "Practitioner/d1", &shared).await;
}

#[tokio::test]
async fn each_method_needs_its_scope_permission() {
    let site = Site::new().await;
    let result = observation("lab9", "p1");
    site.app("user/Observation.ruds").denied("POST", "Observation", &result).await;
    site.app("user/Observation.crds").denied("PUT", "Observation/lab9", &result).await;
    site.app("user/Observation.crus").denied("DELETE", "Observation/none", &Value::Null).await;
    let writer = site.app("user/Observation.write");
    let patch = |op| json!([{ "op": op, "path": "/status", "value": "amended" }]);
    let patched = writer.send("PATCH", "Observation/lab1", &patch("replace")).await.expect(200);
    assert_eq!(patched.text, "");
    writer.denied("PATCH", "Observation/lab1", &patch("test")).await;
}

#[tokio::test]
async fn a_condition_finds_only_what_is_in_scope() {
    let site = Site::new().await;
    let app = site.app(WRITES_LAB);
    app.denied("DELETE", "Observation?patient=p2", &Value::Null).await;
    app.denied("DELETE", "Observation?patient.name=Canary", &Value::Null).await;
    app.send("DELETE", "Observation?code=8867-4", &Value::Null).await.expect(204);
    assert_eq!(site.service("").ids("Observation").await, "lab2 vit1 vit2");
    app.send("POST", "Observation?code=8867-4", &observation("lab", "p1")).await.expect(201);
}

#[tokio::test]
async fn each_bundle_entry_is_authorised() {
    let site = Site::new().await;
    let app = site.app(WRITES_LAB);
    let put = |resource: Value| {
        let request = json!({ "method": "PUT", "url": name(&resource) });
        json!({ "request": request, "resource": resource })
    };
    let get = |url: &str| json!({ "request": { "method": "GET", "url": url } });
    let (inside, outside) = (put(observation("lab3", "p1")), put(observation("vit3", "p1")));
    for denied in [outside.clone(), get("Condition/c1"), get("Observation/lab2")] {
        app.denied("POST", "/fhir", &bundle("transaction", &[inside.clone(), denied])).await;
    }
    app.denied("POST", "/fhir", &bundle("transaction", &[get("Observation/lab2")])).await;
    assert_eq!(app.ids("Observation").await, "lab1");
    let entries = [inside, outside, get("Observation/lab1"), get("Observation/vit1")];
    let answer = app.send("POST", "/fhir", &bundle("batch", &entries)).await.expect(200);
    let status = |entry: &Value| entry["response"]["status"].as_str().unwrap()[..3].to_owned();
    let statuses: Vec<String> = answer.list("/entry").iter().map(status).collect();
    assert_eq!(statuses, ["201", "403", "200", "403"]);
    let another = bundle("transaction", &[put(observation("lab4", "p1"))]);
    app.send("POST", "/fhir", &another).await.expect(200);
    let reads = bundle("batch", &[get("Condition")]);
    let read = site.app("patient/*.rs").send("POST", "/fhir", &reads).await.expect(200);
    assert_eq!(read.at("/entry/0/resource/total"), 1);
}

#[tokio::test]
async fn a_link_merges_only_in_the_write_that_adds_it() {
    let site = Site::new().await;
    let (app, staff) = (site.app("patient/Patient.ru patient/Observation.rs"), site.service(""));
    let link = |role: &str| {
        let link = json!({ "other": { "reference": "Patient/p2" }, "type": role });
        json!([{ "op": "add", "path": "/link", "value": [link] }])
    };
    for role in ["replaced-by", "replaces"] {
        app.denied("PATCH", "Patient/p1", &link(role)).await;
    }
    assert_eq!(staff.get("Patient/p1").await.at("/link"), &Value::Null);
    staff.send("PATCH", "Patient/p1", &link("replaces")).await.expect(200);
    assert_eq!(app.ids("Observation").await, "lab1 lab2 vit1 vit2");
    let both = json!({ "resourceType": "Parameters", "parameter": [
        { "name": "source-patient", "valueReference": { "reference": "Patient/p2" } },
        { "name": "target-patient", "valueReference": { "reference": "Patient/p1" } },
    ] });
    staff.send("POST", "Patient/$unmerge", &both).await.expect(200);
    for (writer, gender) in [(&staff, "other"), (&app, "unknown")] {
        let patch = json!([{ "op": "add", "path": "/gender", "value": gender }]);
        let patched = writer.send("PATCH", "Patient/p1", &patch).await.expect(200);
        assert_eq!(patched.at("/link/0/type"), "replaces");
        assert_eq!(app.ids("Observation").await, "lab1 vit1");
    }
}

#[tokio::test]
async fn a_system_stays_within_its_registered_scopes_and_record() {
    let site = Site::new().await;
    for requested in ["", "patient/*.read system/*.cruds"] {
        let kiosk = site.system("kiosk", requested);
        assert_eq!(kiosk.ids("Observation").await, "lab1 vit1");
        kiosk.denied("PUT", "Observation/lab2", &observation("lab2", "p2")).await;
    }
}
