//! Reading or writing a device requires authorisation for the patient who wears it.

use node_auth::Directory;
use node_auth::directory::{Account, Rights};
use node_gateway::context::Caller;
use node_hl7::message;
use schema_env::Clock;
use schema_env::fake::SeededRng;
use serde_json::{Value, json};

use crate::http::world::{Answer, Node, patient, vital};

const AT: &str = "2026-11-22T23:59:00Z";
/// Name, roles, facilities and purpose of use.
const USERS: [(&str, &[&str], &[&str], &str); 6] = [
    ("lena", &["clinician", "labelled-records"], &[], "TREAT"),
    ("rex", &["clinician"], &["NORTH"], "TREAT"),
    ("una", &["clinician"], &[], "TREAT"),
    ("feed", &["system"], &[], "TREAT"),
    ("bill", &["billing"], &[], "HPAYMT"),
    ("udo", &["auditor"], &[], "HOPERAT"),
];
/// Devices whose patients `rex` may not see, because of consent, security label and facility
/// respectively.
const HIDDEN: [(&str, &str); 3] = [("m1", "refuser"), ("m2", "vip"), ("m3", "SOUTH.7")];

struct Site {
    node: Node,
    tokens: Vec<String>,
}

fn pulse(id: &str, device: &str) -> Value {
    let mut pulse = vital("x", "8867-4", "143", "/min", AT);
    pulse.as_object_mut().unwrap().remove("subject");
    pulse["id"] = json!(id);
    pulse["device"] = json!({ "reference": format!("Device/{device}") });
    pulse
}

fn batch() -> Value {
    let curve = json!({
        "resourceType": "Observation", "status": "final", "effectiveDateTime": AT,
        "code": { "coding": [{ "system": "urn:iso:std:iso:11073:10101", "code": "131329" }] },
        "valueSampledData": {
            "origin": { "value": 0, "unit": "mV" }, "period": 4, "dimensions": 1, "data": "1 2 3",
        },
    });
    json!({ "device_time": "2026-11-23T00:00:00Z", "observations": [curve] })
}

impl Site {
    /// Creates four patients who wear the devices `m0` to `m3`, each with a waveform and an
    /// Observation.
    async fn new() -> Self {
        let node = Node::new().await;
        node.register("open").await;
        node.register("refuser").await;
        let actor = |name: &str| {
            let user = json!({ "reference": format!("Practitioner/{name}") });
            json!({ "role": { "text": "user" }, "reference": user })
        };
        let consent = json!({
            "resourceType": "Consent", "id": "c1", "status": "active",
            "scope": { "coding": [{ "code": "patient-privacy" }] },
            "category": [{ "text": "privacy" }], "policyRule": { "text": "house rules" },
            "patient": { "reference": "Patient/refuser" },
            "provision": { "type": "deny", "actor": [actor("rex"), actor("una"), actor("feed")] },
        });
        node.put("/fhir/Consent/c1", &consent).await.expect(201);
        let mut vip = patient("vip");
        let system = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
        vip["meta"] = json!({ "security": [{ "system": system, "code": "V" }] });
        node.put("/fhir/Patient/vip", &vip).await.expect(201);
        let admission = "MSH|^~\\&|APP|SOUTH|MED|SOUTH|20261122090000||ADT^A01|1|P|2.5.1\r\
             EVN|A01|20261122083000\rPID|1||7^^^SOUTH^MR||Far^Fay||19610504|F\r\
             PV1|1|I|W2^R4^B1^SOUTH||||||||||||||||V900^^^SOUTH^VN\r";
        let sender = Caller::unproven("mllp:t", "TREAT");
        message::receive(&node.gateway, &sender, admission.as_bytes(), "mllp").await;
        for (device, wearer) in HIDDEN.into_iter().chain([("m0", "open")]) {
            let worn = json!({ "patient": wearer, "at": "2026-11-22T12:00:00Z" });
            node.post(&format!("/api/v1/devices/{device}/associate"), &worn).await.expect(200);
            node.post(&format!("/api/v1/devices/{device}/samples"), &batch()).await.expect(200);
            node.put(&format!("/fhir/Observation/{device}"), &pulse(device, device))
                .await
                .expect(201);
        }
        let password = "correct horse battery";
        let owned = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect();
        let mut accounts = Vec::new();
        for (seed, (name, roles, facilities, _)) in (1..).zip(USERS) {
            let rights =
                Rights { roles: owned(roles), facilities: owned(facilities), ..Rights::default() };
            let account = Account::new(name.to_owned(), password, rights, &SeededRng::new(seed));
            accounts.push(account.unwrap());
        }
        let node = node.guarded(Directory { account: accounts.clone(), ..Directory::default() });
        let seconds = u64::try_from(node.clock.wall_unix_micros() / 1_000_000).unwrap();
        let mut tokens = Vec::new();
        for account in &accounts {
            let code = account.code_at(seconds).unwrap();
            let body = json!({ "name": account.name, "password": password, "code": code });
            let answer = node.send("POST", "/auth/login", &[], body.to_string()).await.expect(200);
            tokens.push(format!("Bearer {}", answer.at("/access_token").as_str().unwrap()));
        }
        Self { node, tokens }
    }

    async fn send(&self, who: &str, method: &str, path: &str, body: &Value) -> Answer {
        let user = USERS.iter().position(|(name, ..)| *name == who).unwrap();
        let headers =
            [("authorization", &*self.tokens[user]), ("x-medulla-purpose", USERS[user].3)];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.node.send(method, path, &headers, body).await
    }

    async fn get(&self, who: &str, path: &str) -> Answer {
        self.send(who, "GET", path, &Value::Null).await
    }

    async fn post(&self, who: &str, command: &str, body: &Value) -> Answer {
        self.send(who, "POST", &format!("/api/v1/devices/{command}"), body).await
    }

    /// Counts the records of a principal in a patient's audit trail.
    async fn trail(&self, patient: &str, who: &str) -> usize {
        let path = format!("/api/v1/audit/patients/{patient}?limit=500");
        let trail = self.get("udo", &path).await.expect(200);
        trail.list("/records").iter().filter(|one| one["principal"] == who).count()
    }
}

#[tokio::test]
async fn device_data_is_visible_only_with_access_to_its_patient() {
    let site = Site::new().await;
    for (device, wearer) in HIDDEN {
        let state = site.get("rex", &format!("/api/v1/devices/{device}")).await.expect(200);
        assert!(!state.text.contains(wearer) && state.at("/association/since").is_string());
        site.get("rex", &format!("/api/v1/devices/{device}/strip")).await.expect(403);
        for version in ["", "/_history/1", "/_history"] {
            site.get("rex", &format!("/fhir/Observation/{device}{version}")).await.expect(404);
        }
        let search = format!("/fhir/Observation?device=Device/{device}&value-quantity=gt140");
        assert_eq!(site.get("rex", &search).await.expect(200).at("/total"), 0);
        let history = site.get("rex", "/fhir/Observation/_history").await;
        assert!(!history.text.contains(&format!("Device/{device}")));
        for path in ["/api/v1/devices/ID", "/api/v1/devices/ID/strip", "/fhir/Observation/ID"] {
            let before = site.trail(wearer, "lena").await;
            site.get("lena", &path.replace("ID", device)).await.expect(200);
            assert_eq!(site.trail(wearer, "lena").await, before + 1, "{path}");
        }
        site.post("lena", &format!("{device}/dissociate"), &json!({})).await.expect(200);
        let strip = format!("/api/v1/devices/{device}/strip");
        assert!(site.get("rex", &strip).await.expect(200).list("/curves").is_empty());
        assert_eq!(site.get("lena", &strip).await.expect(200).list("/curves").len(), 1);
        site.get("rex", &format!("/fhir/Observation/{device}")).await.expect(404);
    }
    assert_eq!(site.get("rex", "/api/v1/devices/m0/strip").await.list("/curves").len(), 1);
    site.get("rex", "/fhir/Observation/m0").await.expect(200);
}

#[tokio::test]
async fn count_includes_only_resources_the_caller_may_read() {
    let site = Site::new().await;
    site.send("lena", "PUT", "/fhir/Observation/o9", &pulse("o9", "spare")).await.expect(201);
    let mut loose = pulse("o10", "spare");
    loose.as_object_mut().unwrap().remove("device");
    site.send("lena", "PUT", "/fhir/Observation/o10", &loose).await.expect(201);
    for query in ["device=Device/m0", "device=Device/spare", "_id=o9,o10", "code=8867-4"] {
        let path = format!("/fhir/Observation?{query}&value-quantity=gt140");
        let found = site.get("bill", &path).await.expect(200);
        assert_eq!(found.at("/total"), found.list("/entry").len(), "{query}");
        let counted = site.get("bill", &format!("{path}&_summary=count")).await;
        assert_eq!(counted.at("/total"), found.at("/total"), "{query}");
        assert_ne!(site.get("lena", &path).await.at("/total"), 0, "{query}");
    }
}

#[tokio::test]
async fn device_query_returns_and_audits_only_visible_patients() {
    let site = Site::new().await;
    let ask = async |text: &str| {
        site.send("una", "POST", "/api/v1/query", &json!({ "query": text })).await.expect(200)
    };
    ask("select key, battery from devices").await;
    assert_eq!(site.trail("open", "una").await, 0);
    for text in ["from devices", "select patient, count(*) from devices group by patient"] {
        let shown = ask(text).await.text;
        assert!(shown.contains("open") && !shown.contains("refuser") && !shown.contains("vip"));
    }
    assert!(ask("from devices where patient = 'vip'").await.list("/rows").is_empty());
    assert_eq!((site.trail("open", "una").await, site.trail("vip", "una").await), (2, 0));
}

#[tokio::test]
async fn device_write_requires_authorisation_for_its_patients() {
    let site = Site::new().await;
    let backdated = json!({ "patient": "open", "at": "2026-11-22T20:00:00Z" });
    for (device, wearer) in HIDDEN {
        for (command, body) in [
            ("samples", batch()),
            ("interval", json!({ "seconds": 0 })),
            ("dissociate", json!({})),
            ("associate", json!({ "patient": "open" })),
        ] {
            site.post("rex", &format!("{device}/{command}"), &body).await.expect(403);
        }
        let named = json!({ "patient": wearer });
        site.post("rex", "m0/associate", &named).await.refused(404, "MED-PAT-001");
        let path = format!("/fhir/Observation/{device}");
        site.send("rex", "PUT", "/fhir/Observation/new", &pulse("new", device)).await.expect(403);
        site.send("rex", "DELETE", &path, &Value::Null).await.expect(403);
        assert_eq!(site.trail(wearer, "rex").await, 7);
        let taken = json!({
            "resourceType": "Device", "id": device, "patient": { "reference": "Patient/open" },
        });
        let stored = site.send("rex", "PUT", &format!("/fhir/Device/{device}"), &taken).await;
        assert!(stored.header("warning").contains("association"), "{}", stored.text);
        site.post("lena", &format!("{device}/samples"), &batch()).await.expect(200);
        site.post("lena", &format!("{device}/dissociate"), &json!({})).await.expect(200);
        assert_eq!(site.trail(wearer, "lena").await, 2);
        site.post("rex", &format!("{device}/samples"), &batch()).await.expect(403);
        site.post("rex", &format!("{device}/associate"), &backdated).await.expect(403);
        site.post("rex", &format!("{device}/associate"), &json!({ "patient": "open" }))
            .await
            .expect(200);
    }
}

#[tokio::test]
async fn sending_system_is_never_denied_and_sees_no_patient_data() {
    let site = Site::new().await;
    for (device, wearer) in HIDDEN {
        let taken = site.post("feed", &format!("{device}/samples"), &batch()).await.expect(200);
        assert!(taken.at("/forwarded") == 1 && !taken.text.contains(wearer), "{}", taken.text);
        assert_eq!(site.trail(wearer, "feed").await, 0);
        let named = json!({ "patient": "open" });
        let moved = site.post("feed", &format!("{device}/associate"), &named).await.expect(200);
        assert!(!moved.text.contains(wearer));
        assert_eq!(site.trail(wearer, "feed").await, 1);
    }
    site.post("bill", "m0/samples", &batch()).await.expect(403);
}

#[tokio::test]
async fn a_device_that_is_deleted_inactive_or_unassigned_no_longer_blocks_erasure() {
    let node = Node::new().await;
    for id in ["deleted", "inactive", "unassigned"] {
        node.register(id).await;
        let (path, chart) = (format!("/fhir/Device/{id}"), format!("/api/v1/patients/{id}"));
        let bare = json!({ "resourceType": "Device", "id": id });
        let mut implant = bare.clone();
        implant["patient"] = json!({ "reference": format!("Patient/{id}") });
        node.put(&path, &implant).await.expect(201);
        node.until(&chart, |answer| !answer.list("/devices").is_empty()).await;
        implant["status"] = json!("inactive");
        let changed = match id {
            "deleted" => node.send("DELETE", &path, crate::http::world::TREATS, "").await,
            "inactive" => node.put(&path, &implant).await,
            _ => node.put(&path, &bare).await,
        };
        assert!(changed.status.is_success(), "{}", changed.text);
        node.until(&chart, |answer| answer.list("/devices").is_empty()).await;
        // Erasure fails here only because the test store is not encrypted. That is checked last, so
        // this error shows that all other preconditions of erasure are met.
        let erased = node.post(&format!("{chart}/erase"), &json!({})).await;
        assert!(erased.text.contains("not encrypted"), "{}", erased.text);
    }
}
