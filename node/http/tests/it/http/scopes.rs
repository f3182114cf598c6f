//! SMART scopes on every FHIR interaction. This file has the fixture and the reads.

mod linked;
mod other_interfaces;
mod writes;

use actors_core::Grant;
use node_auth::Directory;
use node_auth::directory::{CertificateHolder, Rights};
use node_auth::security::Delegation;
use node_auth::token::AppContext;
use serde_json::{Value, json};

use crate::http::world::{Answer, NOW_MICROS, Node, vital};

const LAB: &str = "patient/Observation.rs?category=laboratory";

/// Builds an Observation of the category `laboratory` if its id starts with `lab`, and otherwise
/// `vital-signs`.
fn observation(id: &str, patient: &str) -> Value {
    let mut resource = vital(patient, "8867-4", "72", "/min", "2026-11-22T10:00:00Z");
    resource["id"] = json!(id);
    resource["performer"] = json!([{ "reference": "Practitioner/d1" }]);
    if id.starts_with("lab") {
        resource["category"][0]["coding"][0]["code"] = json!("laboratory");
    }
    resource
}

/// Patients p1 and p2, each with a laboratory result, a vital sign and a Condition.
struct Site(Node);

/// The holder of a token.
struct Client<'a> {
    node: &'a Node,
    bearer: String,
}

impl Site {
    async fn new() -> Self {
        let node = Node::new().await;
        let mut all = vec![json!({ "resourceType": "Practitioner", "id": "d1", "active": true })];
        for number in 1..=2 {
            let patient = format!("p{number}");
            node.register(&patient).await;
            all.extend(["lab", "vit"].map(|id| observation(&format!("{id}{number}"), &patient)));
            all.push(json!({
                "resourceType": "Condition", "id": format!("c{number}"),
                "subject": { "reference": format!("Patient/{patient}") },
            }));
        }
        for one in all {
            node.put(&format!("/fhir/{}", name(&one)), &one).await.expect(201);
        }
        let rights = Rights { roles: vec!["clinician".to_owned()], ..Rights::default() };
        let scopes = Some("patient/*.cruds".to_owned());
        let confined = Rights { scopes, record: "p1".to_owned(), ..rights.clone() };
        let certificate = vec![
            CertificateHolder { name: "ada".to_owned(), rights },
            CertificateHolder { name: "kiosk".to_owned(), rights: confined },
        ];
        let app = json!({
            "id": "app", "name": "App", "redirect_uris": ["https://app.example/done"],
            "scopes": "patient/*.cruds user/*.cruds",
        });
        let app = vec![serde_json::from_value(app).unwrap()];
        Self(node.guarded(Directory { certificate, app, ..Directory::default() }))
    }

    /// Returns a client for an app that a clinician launched for p1.
    fn app(&self, scopes: &str) -> Client<'_> {
        let now = u64::try_from(NOW_MICROS / 1_000_000).unwrap();
        let grant = Grant {
            tenant: self.0.gateway.tenant.clone(),
            roles: vec!["clinician".to_owned()],
            scopes: Some(node_auth::scope::clinical(scopes)),
            patient: "p1".to_owned(),
            ..Grant::default()
        };
        let app = AppContext {
            client_id: "app".to_owned(),
            purpose: "TREAT".to_owned(),
            scopes: Vec::new(),
            has_patient: true,
            issuer: String::new(),
            user_session: None,
        };
        let issued = self.0.gateway.security.as_ref().unwrap().issue_to_app(Delegation {
            id: "a1".to_owned(),
            principal: "ada".to_owned(),
            logged_in_at: now,
            ends_at: now + 3_600,
            grant,
            fhir_user: None,
            app,
        });
        Client { node: &self.0, bearer: format!("Bearer {}", issued.unwrap().token) }
    }

    /// Returns a client for a backend service. Without scopes it is unrestricted.
    fn service(&self, scopes: &str) -> Client<'_> {
        self.system("ada", scopes)
    }

    /// Returns a client for the system `ada`, or for `kiosk`, which is registered for patient p1.
    fn system(&self, name: &str, scopes: &str) -> Client<'_> {
        let issued = self.0.gateway.security.as_ref().unwrap().token_of_certificate(name, scopes);
        Client { node: &self.0, bearer: format!("Bearer {}", issued.unwrap().token) }
    }
}

impl Client<'_> {
    /// Sends a request. A path without a leading slash is relative to `/fhir`.
    async fn send(&self, method: &str, path: &str, body: &Value) -> Answer {
        let path = if path.starts_with('/') { path.to_owned() } else { format!("/fhir/{path}") };
        let form =
            if body.is_array() { "application/json-patch+json" } else { "application/fhir+json" };
        let headers = [
            ("authorization", self.bearer.as_str()),
            ("x-medulla-purpose", "TREAT"),
            ("content-type", form),
        ];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.node.send(method, &path, &headers, body).await
    }

    async fn get(&self, path: &str) -> Answer {
        self.send("GET", path, &Value::Null).await
    }

    /// Returns the sorted ids of the resources in a Bundle.
    async fn ids(&self, path: &str) -> String {
        let answer = self.get(path).await.expect(200);
        let entries = answer.json["entry"].as_array().into_iter().flatten();
        let mut ids: Vec<&str> = entries.filter_map(|one| one["resource"]["id"].as_str()).collect();
        ids.sort_unstable();
        ids.join(" ")
    }

    async fn denied(&self, method: &str, path: &str, body: &Value) {
        let answer = self.send(method, path, body).await;
        assert_eq!(answer.status, 403, "{method} {path}: {}", answer.text);
        assert!(answer.header("www-authenticate").contains("insufficient_scope"), "{path}");
    }
}

fn name(resource: &Value) -> String {
    format!("{}/{}", resource["resourceType"].as_str().unwrap(), resource["id"].as_str().unwrap())
}

#[tokio::test]
async fn a_search_finds_exactly_what_the_scopes_cover() {
    let site = Site::new().await;
    let union = format!("{LAB} user/Observation.rs?category=vital-signs");
    let with_patient = format!("{LAB} user/Patient.rs");
    let with_performer = format!("{LAB} patient/Practitioner.r");
    for (scopes, path, ids) in [
        ("system/Observation.rs", "Observation", "lab1 lab2 vit1 vit2"),
        ("user/Observation.read", "Observation?patient=p2", "lab2 vit2"),
        ("user/Observation.s user/Condition.r", "?_count=50", "lab1 lab2 vit1 vit2"),
        ("patient/*.rs", "Observation?code=8867-4", "lab1 vit1"),
        ("patient/*.rs", "Observation?patient=MRN-p1&_sort=-date", "lab1 vit1"),
        ("patient/*.rs", "Observation?performer=d1", "lab1 vit1"),
        ("patient/*.rs", "Observation?_id=lab2", ""),
        ("patient/*.rs", "Observation?patient.name=Canary", "lab1 vit1"),
        ("patient/Patient.rs patient/Observation.rs", "Observation?patient._id=p1", "lab1 vit1"),
        ("patient/*.rs", "Patient?name=Canary", "p1"),
        ("patient/*.rs", "Patient/p1/*", "c1 lab1 vit1"),
        ("patient/*.rs", "?_count=50", "c1 d1 lab1 p1 vit1"),
        ("patient/*.rs", "Practitioner?_revinclude=Observation:performer", "d1 lab1 vit1"),
        (LAB, "Observation", "lab1"),
        (LAB, "Observation?_include=Observation:performer", "lab1"),
        (LAB, "Observation/$lastn?patient=p1", "lab1"),
        (LAB, "Observation/_history", "lab1"),
        (LAB, "_history", "lab1"),
        (&union, "Observation", "lab1 vit1 vit2"),
        (&with_performer, "Observation?_include=Observation:performer", "d1 lab1"),
        (&with_patient, "Patient?_revinclude=Observation:patient", "lab1 p1 p2"),
        (&with_patient, "Patient?_has:Observation:patient:code=8867-4", "p1"),
        (&with_patient, "Patient?_has:Observation:patient:category=vital-signs", ""),
        (&with_patient, "Patient/p1/$everything", "lab1 p1"),
        ("patient/*.read", "Patient/$everything", "c1 d1 lab1 p1 vit1"),
        ("user/Observation.rs?patient.identifier=MRN-p2", "Observation", "lab2 vit2"),
        ("user/*.rs?category=laboratory", "?_count=50", "lab1 lab2"),
        ("user/Observation.r user/Observation.s?_id=vit2", "Observation", "vit2"),
    ] {
        assert_eq!(site.app(scopes).ids(path).await, ids, "{scopes}: {path}");
    }
    assert_eq!(site.app(LAB).get("Observation?_summary=count").await.at("/total"), 1);
    let short = site.app(LAB).get("Observation?_include=Observation:performer").await;
    assert_eq!(short.at("/entry/1/search/mode"), "outcome");
}

#[tokio::test]
async fn a_request_outside_the_scopes_is_denied_and_never_empty() {
    let site = Site::new().await;
    for (scopes, path) in [
        ("system/Observation.rs", "Condition"),
        ("system/Observation.rs", "?_type=Observation,Condition"),
        ("system/Observation.rs", "Observation?patient.name=Canary"),
        ("system/Observation.rs", "Condition/_history"),
        ("system/Observation.rs", "$graphql?query=%7BPatient(id:%22p1%22)%7Bid%7D%7D"),
        ("system/Patient.rs", "Patient?_has:Condition:patient:_id=c1"),
        ("system/Patient.rs", "Patient/p1/$everything?_type=Condition"),
        ("system/Observation.r", "Observation"),
        ("system/Observation.s", "Observation/lab1"),
        ("system/*.write", "?_count=50"),
        ("user/*.rs?category=laboratory", "Patient"),
        ("patient/*.rs", "Observation?patient=p2"),
        ("patient/*.rs", "Observation?subject=Patient/p1,Patient/nobody"),
        ("patient/*.rs", "Patient?_id=p2"),
        ("patient/*.rs", "Patient/p2"),
        ("patient/*.rs", "Patient/p2/Observation"),
        ("patient/*.rs", "Patient/p2/$everything"),
        ("patient/*.rs", "Observation/lab2"),
        (LAB, "Observation/vit1"),
        (LAB, "Observation/vit1/_history"),
        (LAB, "Observation/vit1/_history/1"),
        (LAB, "Practitioner/d1"),
        ("openid", "Patient/p1"),
    ] {
        site.app(scopes).denied("GET", path, &Value::Null).await;
    }
    for path in ["Patient/p1", "Practitioner/d1", "Observation/lab1/_history/1"] {
        site.app("patient/*.r").get(path).await.expect(200);
    }
}

#[tokio::test]
async fn pages_of_a_scoped_search_cover_all_matches() {
    let site = Site::new().await;
    let app = site.app("patient/*.rs");
    let first = app.get("Observation?_count=1").await.expect(200);
    let next = first.at("/link/1/url").as_str().unwrap();
    let second = app.get(next.split_once("/fhir/").unwrap().1).await.expect(200);
    let mut ids = [&first, &second].map(|page| page.at("/entry/0/resource/id").as_str().unwrap());
    ids.sort_unstable();
    assert_eq!(ids, ["lab1", "vit1"]);
}

#[tokio::test]
async fn each_version_is_authorised_by_its_own_content() {
    let site = Site::new().await;
    let mut changed = observation("vit", "p1");
    changed["id"] = json!("lab1");
    site.service("").send("PUT", "Observation/lab1", &changed).await.expect(200);
    let app = site.app(LAB);
    app.denied("GET", "Observation/lab1", &Value::Null).await;
    let history = app.get("Observation/lab1/_history").await.expect(200);
    assert_eq!(history.at("/total"), 1);
    assert_eq!(history.at("/entry/0/resource/meta/versionId"), "1");
}

#[tokio::test]
async fn a_patient_scope_follows_merges() {
    let site = Site::new().await;
    let (app, staff) = (site.app(LAB), site.service(""));
    for (source, target) in [("Patient/p2", "Patient/p1"), ("Patient/p1", "Patient/p2")] {
        let both = json!({ "resourceType": "Parameters", "parameter": [
            { "name": "source-patient", "valueReference": { "reference": source } },
            { "name": "target-patient", "valueReference": { "reference": target } },
        ] });
        site.app("patient/*.cruds").denied("POST", "Patient/$merge", &both).await;
        staff.send("POST", "Patient/$merge", &both).await.expect(200);
        while app.ids("Observation").await != "lab1 lab2" {
            // The retired record is notified of the merge asynchronously.
            assert_eq!(source, "Patient/p1");
            tokio::task::yield_now().await;
        }
        app.get("Observation/lab2").await.expect(200);
        staff.send("POST", "Patient/$unmerge", &both).await.expect(200);
        assert_eq!(app.ids("Observation").await, "lab1");
    }
}
