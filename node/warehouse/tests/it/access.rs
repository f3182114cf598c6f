//! SQL on a secured node: consent, labels, facility and purpose decide which rows a query reads,
//! and returned rows are in their patients' audit trails.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::trail;
use axum::body::Body;
use axum::http::Request;
use http_body_util::BodyExt;
use node_auth::directory::{Account, Rights};
use node_auth::policy::DEFAULT_POLICIES;
use node_auth::security::Site;
use node_auth::{Directory, Policies, Security};
use node_gateway::context::{Caller, Gateway};
use node_hl7::message;
use node_lake::tables;
use schema_env::Clock;
use schema_env::fake::SeededRng;
use schema_env::real::RealClock;
use serde_json::{Value, json};
use tower::ServiceExt;

use crate::node::Node;

const PASSWORD: &str = "correct horse battery";
/// Name, roles and facility.
const USERS: [(&str, &[&str], Option<&str>); 6] = [
    ("dana", &["clinician"], None),
    ("rex", &["clinician"], None),
    ("lena", &["clinician", "labelled-records"], None),
    ("sam", &["clinician", "analyst"], Some("SOUTH")),
    ("nick", &["clinician"], Some("NORTH")),
    ("rita", &["researcher"], None),
];
const ANALYSTS: &str =
    r#"permit (principal in Role::"analyst", action, resource == Desk::"query");"#;

struct Hospital {
    node: Node,
    tokens: BTreeMap<&'static str, String>,
}

fn labelled(mut resource: Value, code: &str) -> Value {
    let system = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
    resource["meta"] = json!({ "security": [{ "system": system, "code": code }] });
    resource
}

fn subject(patient: &str) -> Value {
    json!({ "reference": format!("Patient/{patient}") })
}

fn result(id: &str, patient: &str, code: &str, value: u32) -> Value {
    json!({ "resourceType": "Observation", "id": id, "status": "final", "subject": subject(patient),
        "code": { "coding": [{ "system": "http://loinc.org", "code": code }] },
        "effectiveDateTime": "2026-02-03T05:00:00Z", "valueQuantity": { "value": value } })
}

fn refusal(patient: &str, mut provision: Value) -> Value {
    provision["type"] = json!("deny");
    json!({ "resourceType": "Consent", "id": format!("of-{patient}"), "status": "active",
        "scope": { "coding": [{ "code": "patient-privacy" }] }, "category": [{ "text": "privacy" }],
        "policyRule": { "text": "rules" }, "patient": subject(patient), "provision": provision })
}

/// Patients `p0` to `p7`, named `Name0` to `Name7`, each with a weight and a diagnosis. `p0` denies
/// access to `rex`, `p1` opts out of research, and `p2` has a result and a diagnosis with security
/// labels.
fn records() -> Vec<Value> {
    let condition = |id: &str, patient: &str, text: &str| {
        json!({ "resourceType": "Condition", "id": id, "subject": subject(patient),
            "code": { "text": text }, "recordedDate": "2026-02-03" })
    };
    let mut records = Vec::new();
    for number in 0..8 {
        let (id, name) = (format!("p{number}"), json!([{ "family": format!("Name{number}") }]));
        records.push(json!({ "resourceType": "Patient", "id": id, "name": name }));
        records.push(result(&format!("w{number}"), &id, "29463-7", 60 + number));
        records.push(condition(&format!("c{number}"), &id, "Backache"));
    }
    let rex =
        json!({ "role": { "text": "user" }, "reference": { "reference": "Practitioner/rex" }});
    let system = "http://terminology.hl7.org/CodeSystem/v3-ActReason";
    records.extend([
        refusal("p0", json!({ "actor": [rex] })),
        refusal("p1", json!({ "purpose": [{ "system": system, "code": "HRESCH" }] })),
        labelled(result("load", "p2", "20447-9", 5000), "R"),
        labelled(condition("secret", "p2", "Canary"), "R"),
    ]);
    records
}

async fn store(node: &Node, resources: &[Value]) {
    for resource in resources {
        let text = |name: &str| resource[name].as_str().unwrap();
        let path = format!("/fhir/{}/{}", text("resourceType"), text("id"));
        let (status, answer) = node.send("PUT", &path, "TREAT", resource).await;
        assert!(status < 300, "{answer}");
    }
}

async fn filled() -> Node {
    let node = Node::start(Some(env!("CARGO_BIN_EXE_medulla-warehouse"))).await;
    store(&node, &records()).await;
    node
}

impl Hospital {
    fn secure(mut node: Node) -> Self {
        let account = |(seed, (name, roles, place)): (u64, (&str, &[&str], Option<&str>))| {
            let roles = roles.iter().map(|&role| role.to_owned()).collect();
            let facilities = place.into_iter().map(str::to_owned).collect();
            let rights = Rights { roles, facilities, ..Rights::default() };
            Account::new(name.to_owned(), PASSWORD, rights, &SeededRng::new(seed)).unwrap()
        };
        let accounts: Vec<Account> = (1..).zip(USERS).map(account).collect();
        let (clock, tenant) = (Arc::new(RealClock::new()), node.gateway.tenant.clone());
        let site = Site { session_key: [9; 32], token_address: "here".to_owned(), tenant };
        let directory = Directory { account: accounts.clone(), ..Directory::default() };
        let security = Security::new(directory, site, clock.clone(), Arc::new(SeededRng::new(5)));
        let security = Arc::new(security.unwrap());
        let log_in = |((name, ..), account): ((&'static str, _, _), &Account)| {
            let seconds = u64::try_from(clock.wall_unix_micros() / 1_000_000).unwrap();
            let issued = security.log_in(name, PASSWORD, &account.code_at(seconds).unwrap());
            (name, issued.unwrap().token)
        };
        let tokens = USERS.into_iter().zip(&accounts).map(log_in).collect();
        let policies = Policies::new(&format!("{DEFAULT_POLICIES}{ANALYSTS}")).unwrap();
        node.gateway.runtime.set_policy_evaluator(Arc::new(policies));
        let gateway = Gateway { security: Some(security), ..node.gateway.clone() };
        node.router = node_http::server::router(gateway, node.status.clone());
        Self { node, tokens }
    }

    async fn send(&self, who: &str, purpose: &str, path: &str, body: &Value) -> (u16, Value) {
        let request = Request::builder()
            .method(if body.is_null() { "GET" } else { "POST" })
            .uri(path)
            .header("authorization", format!("Bearer {}", self.tokens[who]))
            .header("x-medulla-purpose", purpose)
            .body(if body.is_null() { Body::empty() } else { Body::from(body.to_string()) });
        let response = self.node.router.clone().oneshot(request.unwrap()).await.unwrap();
        let status = response.status().as_u16();
        let bytes = response.into_body().collect().await.unwrap().to_bytes();
        (status, serde_json::from_slice(&bytes).unwrap_or_default())
    }

    async fn rows(&self, who: &str, purpose: &str, query: &str) -> Value {
        let (status, answer) =
            self.send(who, purpose, "/api/v1/sql", &json!({ "query": query })).await;
        assert_eq!(status, 200, "{query}: {answer}");
        answer["rows"].clone()
    }

    /// The number of queries in the audit trail of each of `p0` to `p7`.
    async fn trails(&self) -> Vec<usize> {
        let (gateway, mut counts) = (&self.node.gateway, Vec::new());
        let snapshot = gateway.runtime.snapshot().await.unwrap();
        for number in 0..8 {
            let patient = gateway.patient(&format!("p{number}"));
            let entries = trail::of_entity(&*snapshot, &patient, 100).await.unwrap();
            counts
                .push(entries.iter().filter(|one| one.record.operation.starts_with("sql")).count());
        }
        counts
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_query_returns_a_patient_who_denies_the_caller_access() {
    let node = filled().await;
    let key = json!({ "query": "SELECT patient_key FROM patient WHERE patient_id = 'p0'" });
    let (_, key) = node.send("POST", "/api/v1/sql", "TREAT", &key).await;
    let key = key["rows"][0][0].as_str().unwrap().to_owned();
    let hospital = Hospital::secure(node);
    for purpose in ["TREAT", "HOPERAT"] {
        for query in [
            "SELECT count(*) FROM patient",
            "SELECT count(*) FROM (SELECT family FROM public.patient LIMIT 100)",
            "SELECT (SELECT count(*) FROM omop_person) + (SELECT count(*) * 0 FROM patient)",
            "SELECT count(*) FROM observation WHERE code = '29463-7' AND day = '2026-02-03'",
            "SELECT count(*) FROM person p WHERE EXISTS \
             (SELECT 1 FROM view_condition c WHERE c.patient_key = p.patient_key)",
        ] {
            let all = hospital.rows("dana", purpose, query).await[0][0].as_u64().unwrap();
            let visible = hospital.rows("rex", purpose, query).await;
            assert_eq!(visible, json!([[all.saturating_sub(1)]]), "{query}");
            assert!(all == 8 || query.contains("omop"), "{query}");
        }
    }
    for shape in tables::all().into_iter().filter(|shape| shape.protection.is_per_patient()) {
        let query = format!("SELECT row_key FROM {} WHERE patient_key = '{key}'", shape.name);
        assert_eq!(hospital.rows("rex", "TREAT", &query).await, json!([]), "{query}");
    }
    let failing = "SELECT count(*) FROM observation WHERE 1 / (CAST(value AS INT) - 60) > 5";
    assert_eq!(
        hospital.rows("rex", "TREAT", failing).await,
        json!([[0]]),
        "an error would reveal the value"
    );
    let internal = json!({ "query": "SELECT * FROM patient_access" });
    assert_eq!(hospital.send("rex", "TREAT", "/api/v1/sql", &internal).await.0, 400);
    let quoting = json!({ "query": "SELECT CAST(family AS INT) FROM patient" });
    let (status, error) = hospital.send("rex", "TREAT", "/api/v1/sql", &quoting).await;
    assert!(status == 400 && !error.to_string().contains("Name"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn consent_denial_applies_to_merged_records_and_earlier_versions() {
    let node = filled().await;
    let names = json!({ "query": "SELECT family FROM patient WHERE family <= 'Name4' ORDER BY 1" });
    let (_, before) = node.send("POST", "/api/v1/sql", "TREAT", &names).await;
    let merge = json!({ "retired": "p0" });
    let (status, answer) = node.send("POST", "/api/v1/patients/p3/merge", "TREAT", &merge).await;
    assert_eq!(status, 200, "{answer}");
    let restricted =
        json!({ "resourceType": "Patient", "id": "p4", "name": [{ "family": "Name4" }] });
    store(&node, &[labelled(restricted, "V")]).await;
    let hospital = Hospital::secure(node);
    let earlier = json!({ "query": names["query"], "version": before["version"] });
    for query in [&names, &earlier] {
        let (_, answer) = hospital.send("rex", "TREAT", "/api/v1/sql", query).await;
        assert_eq!(answer["rows"], json!([["Name1"], ["Name2"]]), "{answer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn labelled_rows_need_the_role() {
    let hospital = Hospital::secure(filled().await);
    for (query, unlabelled) in [
        ("SELECT count(*) FROM observation", 8),
        ("SELECT count(*) FROM observation WHERE code = '20447-9'", 0),
        ("SELECT count(*) FROM view_condition", 8),
        ("SELECT count(*) FROM omop_measurement WHERE value_as_number > 1000", 0),
    ] {
        for purpose in ["TREAT", "HOPERAT"] {
            let rows = hospital.rows("dana", purpose, query).await;
            assert_eq!(rows, json!([[unlabelled]]), "{query}");
            let rows = hospital.rows("lena", purpose, query).await;
            assert_eq!(rows, json!([[unlabelled + 1]]), "{query}");
        }
    }
    let messages = "SELECT count(DISTINCT patient_key) FROM raw_message";
    assert_eq!(hospital.rows("dana", "TREAT", messages).await, json!([[7]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn research_omits_opt_outs_and_labels() {
    let hospital = Hospital::secure(filled().await);
    let query = "SELECT count(*), sum(value) FROM observation";
    assert_eq!(hospital.rows("rita", "HRESCH", query).await, json!([[7, 447.0]]));
    let coverage = json!({ "query": "SELECT count(*) FROM view_coverage" });
    assert_eq!(hospital.send("rita", "HRESCH", "/api/v1/sql", &coverage).await.0, 403);
    assert_eq!(hospital.trails().await, [0; 8]);
    let (_, listed) = hospital.send("rita", "HRESCH", "/api/v1/sql/tables", &Value::Null).await;
    for table in listed["tables"].as_array().unwrap() {
        let query = format!("SELECT count(*) FROM {}", table["name"].as_str().unwrap());
        hospital.rows("rita", "HRESCH", &query).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_with_a_facility_reads_only_its_patients() {
    let node = filled().await;
    for (number, place) in [(1, "NORTH"), (2, "SOUTH")] {
        let admission = format!(
            "MSH|^~\\&|APP|{place}|MED|{place}|20260601090000||ADT^A01|{number}|P|2.5.1\r\
             EVN|A01|20260601083000\r\
             PID|1||{number}^^^{place}^MR||Of{place}^Ada||1961050{number}|F\r\
             PV1|1|I|W2^R4^B1^{place}||||||||||||||||V{number}^^^{place}^VN\r"
        );
        let caller = Caller::unproven("mllp:t", "TREAT");
        let received =
            Box::pin(message::receive(&node.gateway, &caller, admission.as_bytes(), "mllp"));
        assert_eq!(received.await.disposition, message::Disposition::Accepted);
    }
    let hospital = Hospital::secure(node);
    let query = "SELECT family FROM patient WHERE family LIKE 'Of%' OR family = 'Name2' ORDER BY 1";
    for purpose in ["TREAT", "HOPERAT"] {
        assert_eq!(hospital.rows("sam", purpose, query).await, json!([["Name2"], ["OfSOUTH"]]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn returned_rows_are_in_the_trails_of_their_patients_aud_1() {
    let hospital = Hospital::secure(filled().await);
    let cases: [(&str, &[usize]); 17] = [
        ("SELECT family FROM patient WHERE family = 'Name3'", &[3]),
        ("SELECT upper(family) FROM patient ORDER BY family DESC LIMIT 2", &[6, 7]),
        (
            "SELECT p.family, o.value FROM patient p JOIN observation o USING (patient_key) \
             WHERE o.value = 64",
            &[4],
        ),
        ("SELECT count(*) FROM patient WHERE family < 'Name2'", &[]),
        ("SELECT code, count(*), avg(value), max(value) FROM observation GROUP BY code", &[]),
        ("SELECT family, count(*) FROM patient GROUP BY 1 HAVING family = 'Name5'", &[5]),
        ("SELECT DISTINCT family FROM patient WHERE family > 'Name5'", &[6, 7]),
        ("SELECT DISTINCT ON (sex) family FROM patient ORDER BY sex, family", &[0]),
        ("SELECT avg(value) FROM observation WHERE value < 62", &[0, 1]),
        ("SELECT string_agg(family, ',') FROM patient WHERE family > 'Name1'", &[2, 3, 4, 5, 6, 7]),
        ("SELECT (SELECT family FROM patient WHERE patient_id = 'p1')", &[1]),
        ("SELECT family FROM patient WHERE family = 'Name2' UNION ALL SELECT 'none'", &[2]),
        (
            "SELECT family FROM patient WHERE patient_key IN \
             (SELECT patient_key FROM observation WHERE value = 67)",
            &[7],
        ),
        (
            "SELECT family, (SELECT max(value) FROM observation o \
             WHERE o.patient_key = p.patient_key) FROM patient p WHERE family = 'Name6'",
            &[6],
        ),
        (
            "SELECT other FROM (SELECT family, lag(family) OVER (ORDER BY family) AS other \
             FROM patient) WHERE family = 'Name4'",
            &[3, 4],
        ),
        (
            "WITH RECURSIVE r AS (SELECT family, 1 AS n FROM patient WHERE family = 'Name1' \
             UNION ALL SELECT family, n + 1 FROM r WHERE n < 2) SELECT family FROM r",
            &[1],
        ),
        ("SELECT sex, count(*) FROM registry_diabetes('2026') GROUP BY sex", &[]),
    ];
    for (query, expected) in cases {
        let before = hospital.trails().await;
        hospital.rows("dana", "TREAT", query).await;
        let after = hospital.trails().await;
        let recorded: Vec<usize> = (0..8).filter(|at| after[*at] > before[*at]).collect();
        if query.contains("RECURSIVE") {
            assert!(recorded.contains(&1), "{query}");
        } else {
            assert_eq!(recorded, expected, "{query}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cohort_returns_only_what_its_query_would() {
    let node = filled().await;
    let cohort = |id: &str, members: &[&str]| {
        let members: Vec<Value> =
            members.iter().map(|id| json!({ "entity": subject(id) })).collect();
        json!({ "resourceType": "Group", "id": id, "type": "person", "actual": true, "name": id,
            "extension": [{ "url": "urn:medulla:question", "valueString": "select 4711" }],
            "member": members })
    };
    store(&node, &[cohort("load", &["p2"]), cohort("mixed", &["p0", "p2", "p3"])]).await;
    let hospital = Hospital::secure(node);
    for (who, purpose, expected) in [
        ("lena", "HOPERAT", &["load", "Patient/p0", "Patient/p2", "Patient/p3", "4711"][..]),
        ("dana", "TREAT", &["Patient/p0", "Patient/p3", "4711"]),
        ("rex", "TREAT", &["Patient/p3"]),
        ("nick", "TREAT", &[]),
    ] {
        let (_, found) = hospital.send(who, purpose, "/fhir/Group", &Value::Null).await;
        let text = found["entry"].to_string();
        let words = ["load", "Patient/p0", "Patient/p2", "Patient/p3", "select 4711"];
        let visible = words.into_iter().filter(|word| text.contains(word));
        let visible: Vec<&str> = visible.map(|word| word.trim_start_matches("select ")).collect();
        assert_eq!(visible, expected, "{who}: {found}");
    }
    let members = "SELECT patient_id FROM view_group_member ORDER BY 1";
    assert_eq!(hospital.rows("rex", "TREAT", members).await, json!([["p3"]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_members_of_a_labelled_group_need_the_role() {
    let node = filled().await;
    let group = |id: &str| {
        json!({ "resourceType": "Group", "id": id, "type": "person", "actual": true,
            "member": [{ "entity": subject("p3") }, { "entity": subject("p4") }] })
    };
    store(&node, &[group("open"), labelled(group("closed"), "R"), labelled(group("gone"), "R")])
        .await;
    let query = "SELECT id, count(*) FROM view_group_member GROUP BY 1 ORDER BY 1";
    let (_, before) = node.sql("TREAT", query).await;
    assert!(node.send("DELETE", "/fhir/Group/gone", "TREAT", &Value::Null).await.0 < 300);
    let hospital = Hospital::secure(node);
    for purpose in ["TREAT", "HOPERAT"] {
        assert_eq!(hospital.rows("dana", purpose, query).await, json!([["open", 2]]));
        let all = json!([["closed", 2], ["open", 2]]);
        assert_eq!(hospital.rows("lena", purpose, query).await, all);
    }
    let earlier = json!({ "query": query, "version": before["version"] });
    let (_, answer) = hospital.send("dana", "TREAT", "/api/v1/sql", &earlier).await;
    assert_eq!(answer["rows"], json!([["open", 2]]), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_labelled_encounter_is_withheld_consistently_in_every_table() {
    let node = filled().await;
    let stay = json!({ "resourceType": "Encounter", "id": "e", "status": "finished",
        "class": { "code": "IMP" }, "subject": subject("p3"),
        "location": [{ "location": { "reference": "Location/ward" } }],
        "serviceProvider": { "reference": "Organization/NORTH" },
        "period": { "start": "2026-03-01T00:00:00Z", "end": "2026-03-05T00:00:00Z" } });
    let [mut named, mut during, mut merged] = [("named", "p3"), ("during", "p3"), ("merged", "p4")]
        .map(|(id, of)| result(id, of, "4548-4", 31));
    let reference = json!({ "reference": "Encounter/e" });
    (named["encounter"], merged["encounter"]) = (reference.clone(), reference.clone());
    during["effectiveDateTime"] = json!("2026-03-02T00:00:00Z");
    let found = json!({ "resourceType": "Condition", "id": "found", "subject": subject("p3"),
        "code": { "coding": [{ "system": "http://snomed.info/sct", "code": "75544000" }] },
        "encounter": reference });
    store(&node, &[stay.clone(), named, during, merged, found]).await;
    let merge = json!({ "retired": "p3" });
    assert_eq!(node.send("POST", "/api/v1/patients/p4/merge", "TREAT", &merge).await.0, 200);
    node.sql("TREAT", "SELECT 1").await;
    store(&node, &[labelled(stay, "R")]).await;
    let hospital = Hospital::secure(node);
    for (rows, count) in [
        ("encounter", 1),
        ("stay", 1),
        ("omop_visit_occurrence", 1),
        ("observation WHERE value = 31", 3),
        ("omop_measurement WHERE value_as_number = 31", 3),
        ("view_condition WHERE id = 'found'", 1),
        ("omop_condition_occurrence WHERE condition_source_value LIKE '%75544000%'", 1),
    ] {
        let query = format!("SELECT count(*) FROM {rows}");
        assert_eq!(hospital.rows("lena", "TREAT", &query).await, json!([[count]]), "{query}");
        assert_eq!(hospital.rows("dana", "TREAT", &query).await, json!([[0]]), "{query}");
    }
    let weights = "SELECT count(*) FROM observation WHERE code = '29463-7'";
    assert_eq!(hospital.rows("dana", "TREAT", weights).await, json!([[8]]));
}
