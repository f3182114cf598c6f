//! Patient scopes on resources that have no subject or several patients.

use serde_json::{Value, json};

use super::{Site, name};

fn to(target: &str) -> Value {
    json!({ "reference": target })
}

async fn store(site: &Site, resources: &[Value]) {
    for one in resources {
        site.service("").send("PUT", &name(one), one).await.expect(201);
    }
}

#[tokio::test]
async fn patient_scope_covers_own_provenance_and_masks_other_patients() {
    let site = Site::new().await;
    let participants = ["p1", "p2"]
        .map(|key| json!({ "actor": to(&format!("Patient/{key}")), "status": "accepted" }));
    let resources = [
        json!({ "resourceType": "Provenance", "id": "v1", "target": [to("Observation/lab1")],
            "recorded": "2026-01-01T00:00:00Z", "agent": [{ "who": to("Practitioner/d1") }] }),
        json!({ "resourceType": "Group", "id": "g", "type": "person", "actual": true,
            "member": [{ "entity": to("Patient/p1") }, { "entity": to("Patient/p2") }] }),
        json!({ "resourceType": "Appointment", "id": "a", "status": "proposed",
            "participant": participants }),
    ];
    store(&site, &resources).await;
    let app = site.app("patient/*.cruds");
    assert_eq!(app.ids("Observation?_id=lab1&_revinclude=Provenance:target").await, "lab1 v1");
    for one in &resources {
        let (of, id) = (one["resourceType"].as_str().unwrap(), one["id"].as_str().unwrap());
        assert_eq!(app.ids(&format!("{of}?_id={id}")).await, id);
        assert!(!app.get(&name(one)).await.expect(200).text.contains("Patient/p2"));
    }
    let mut shown = app.get("Appointment/a").await.json;
    shown.as_object_mut().unwrap().remove("meta");
    app.send("PUT", "Appointment/a", &shown).await.expect(403);
}

#[tokio::test]
async fn attaching_a_binary_does_not_make_it_readable() {
    let site = Site::new().await;
    let binary = json!({ "resourceType": "Binary", "id": "b", "contentType": "text/plain" });
    store(&site, &[binary]).await;
    let letter = json!({ "resourceType": "DocumentReference", "id": "d", "status": "current",
        "subject": to("Patient/p1"), "content": [{ "attachment": { "url": "Binary/b" } }] });
    for scopes in ["patient/*.cruds", "patient/DocumentReference.cu"] {
        site.app(scopes).send("PUT", &name(&letter), &letter).await.expect(403);
    }
    let reader = site.app("patient/*.rs");
    reader.get("Binary/b").await.expect(403);
    store(&site, &[letter]).await;
    reader.get("Binary/b").await.expect(200);
}
