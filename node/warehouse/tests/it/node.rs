//! SQL queries through a node: results include all acknowledged writes, and every query is audited.

use std::path::PathBuf;
use std::sync::Arc;

use actors_audit::HeadSigner;
use actors_runtime::{Runtime, RuntimeConfig, RuntimeParts, trail};
use actors_store::MemoryStore;
use axum::Router;
use axum::body::Body;
use axum::http::Request;
use http_body_util::BodyExt;
use node_gateway::config::IngestLimits;
use node_gateway::context::Gateway;
use node_http::server::router;
use node_lake::cdc::{LakeLayout, LakeWriter, refresh_channel};
use node_lake::files::Files;
use node_lake::sql::program::{InstalledProgram, StartWarehouse};
use node_lake::sql::warehouse::Warehouse;
use node_lake::sql::web::paths;
use node_rest::NodeStatus;
use schema_env::Offload;
use schema_env::fake::SeededRng;
use schema_env::real::{RealClock, RealDisk};
use schema_types::audit::AuditOutcome;
use schema_types::error_code::ErrorCode;
use schema_types::ids::TenantId;
use serde_json::{Value, json};
use tempfile::TempDir;
use tower::ServiceExt;

pub(crate) struct Node {
    pub(crate) gateway: Gateway,
    pub(crate) router: Router,
    pub(crate) status: NodeStatus,
    _folder: TempDir,
}

impl Node {
    pub(crate) async fn start(program: Option<&str>) -> Self {
        let clock = Arc::new(RealClock::new());
        let parts = RuntimeParts {
            store: Arc::new(MemoryStore::new(clock.clone())),
            clock,
            signer: Arc::new(HeadSigner::new(&[7; 32])),
            config: RuntimeConfig { shards: 2, ..RuntimeConfig::default() },
        };
        let gateway = Gateway {
            runtime: Runtime::start(parts).await.unwrap(),
            tenant: TenantId::new("test"),
            limits: IngestLimits::default(),
            rng: Arc::new(SeededRng::new(1)),
            offload: Offload::Pool,
            security: None,
            shared: Arc::default(),
        };
        let folder = TempDir::new().unwrap();
        let files = Files::new(Arc::new(RealDisk), folder.path());
        let places = LakeLayout { lake: files, views: None, models: None, has_omop: true };
        let harvester = LakeWriter::open(gateway.clone(), places.clone(), 24).await.unwrap();
        let (fresh, mut requests) = refresh_channel();
        tokio::spawn(async move { harvester.run(&mut requests, std::future::pending()).await });
        let program = program.map(|program| {
            let (program, lake) = (PathBuf::from(program), folder.path().to_path_buf());
            Arc::new(InstalledProgram { program, lake, memory_mb: 64, threads: 2 }) as _
        });
        let program: Option<Arc<dyn StartWarehouse>> = program;
        let warehouse = Arc::new(Warehouse::new(program, fresh));
        let mut status = NodeStatus::new("test".to_owned(), gateway.runtime.now());
        status.more_paths.push(paths(warehouse, places, gateway.tenant.clone()));
        let router = router(gateway.clone(), status.clone());
        Self { gateway, router, status, _folder: folder }
    }

    pub(crate) async fn send(
        &self,
        method: &str,
        path: &str,
        purpose: &str,
        body: &Value,
    ) -> (u16, Value) {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("x-medulla-principal", "ada")
            .header("x-medulla-purpose", purpose)
            .body(Body::from(body.to_string()))
            .unwrap();
        let response = self.router.clone().oneshot(request).await.unwrap();
        let status = response.status().as_u16();
        let bytes = response.into_body().collect().await.unwrap().to_bytes();
        (status, serde_json::from_slice(&bytes).unwrap_or_default())
    }

    pub(crate) async fn sql(&self, purpose: &str, query: &str) -> (u16, Value) {
        self.send("POST", "/api/v1/sql", purpose, &json!({ "query": query })).await
    }

    /// Returns the operation and outcome of each query in the audit log.
    pub(crate) async fn questions(&self) -> Vec<(String, AuditOutcome)> {
        let snapshot = self.gateway.runtime.snapshot().await.unwrap();
        let query_entity = self.gateway.facility("query");
        let entries = trail::of_entity(&*snapshot, &query_entity, 100).await.unwrap();
        entries.into_iter().map(|entry| (entry.record.operation, entry.record.outcome)).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn omop_tables_reflect_stored_resources() {
    let node = Node::start(Some(env!("CARGO_BIN_EXE_medulla-warehouse"))).await;
    let subject = json!({ "reference": "Patient/p1" });
    let code = |system: &str, code: &str| json!({ "coding": [{ "system": system, "code": code }] });
    let resources = [
        json!({ "resourceType": "Patient", "id": "p1", "birthDate": "1961-05-04" }),
        json!({ "resourceType": "Encounter", "id": "e1", "status": "finished", "subject": subject,
            "class": { "code": "IMP" },
            "period": { "start": "2026-02-03T04:00:00Z", "end": "2026-02-05T04:00:00Z" } }),
        // This condition has no date. Only its encounter has one.
        json!({ "resourceType": "Condition", "id": "c1", "subject": subject,
            "encounter": { "reference": "Encounter/e1" },
            "code": code("http://hl7.org/fhir/sid/icd-10", "I10") }),
        json!({ "resourceType": "Observation", "id": "o1", "status": "final", "subject": subject,
            "code": code("http://loinc.org", "8867-4"),
            "effectiveDateTime": "2026-02-03T05:00:00Z",
            "valueQuantity": { "value": 72, "unit": "/min" } }),
    ];
    for resource in &resources {
        let text = |name: &str| resource[name].as_str().unwrap().to_owned();
        let path = format!("/fhir/{}/{}", text("resourceType"), text("id"));
        let (status, answer) = node.send("PUT", &path, "TREAT", resource).await;
        assert_eq!(status, 201, "{answer}");
    }
    let statement = "SELECT year_of_birth, condition_source_value, condition_start_date, \
                value_as_number \
                FROM omop_person p JOIN omop_condition_occurrence c ON c.person_id = p.person_id \
                LEFT JOIN omop_measurement m ON m.person_id = p.person_id";
    let (status, answer) = node.sql("HOPERAT", statement).await;
    assert_eq!((status, &answer["rows"]), (200, &json!([[1961, "I10", "2026-02-03", 72.0]])));
    let (status, answer) = node.send("DELETE", "/fhir/Observation/o1", "TREAT", &json!({})).await;
    assert!(status < 300, "{answer}");
    let (_, answer) = node.sql("HOPERAT", "SELECT count(*) FROM omop_measurement").await;
    assert_eq!(answer["rows"], json!([[0]]), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_node_has_empty_tables() {
    let node = Node::start(Some(env!("CARGO_BIN_EXE_medulla-warehouse"))).await;
    let (status, answer) = node.sql("HOPERAT", "SELECT count(*) FROM patient").await;
    assert_eq!((status, &answer["rows"]), (200, &json!([[0]])), "{answer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn queries_include_acknowledged_writes_and_are_audited() {
    let node = Node::start(Some(env!("CARGO_BIN_EXE_medulla-warehouse"))).await;
    for number in 0..2 {
        let identifier = json!([{ "system": "urn:test", "value": format!("N{number}") }]);
        let name = json!([{ "family": "Canary" }]);
        let patient = json!({ "resourceType": "Patient", "identifier": identifier, "name": name });
        let (status, answer) = node.send("POST", "/fhir/Patient", "TREAT", &patient).await;
        assert_eq!(status, 201, "{answer}");
        let query = "SELECT count(*) AS people FROM patient WHERE family = 'Canary'";
        let (status, answer) = node.sql("HOPERAT", query).await;
        assert_eq!((status, &answer["rows"]), (200, &json!([[number + 1]])), "{answer}");
        assert_eq!(answer["columns"], json!([{ "name": "people", "holds": "whole" }]));
    }
    let (status, answer) = node.sql("HRESCH", "SELECT patient_key FROM encounter").await;
    assert_eq!(status, 403, "{answer}");
    let (status, _) = node.sql("HPAYMT", "SELECT 1").await;
    assert_eq!(status, 403);
    let (status, answer) = node.sql("HOPERAT", "SELECT famly FROM patient").await;
    assert_eq!(status, 400, "{answer}");
    let mut questions = node.questions().await;
    questions.sort_by(|a, b| a.0.cmp(&b.0));
    let statement = "sql select count(*) as ? from patient where family = ? [returned 1]";
    let expected = [
        ("sql select ?", AuditOutcome::Denied(ErrorCode::PurposeRefused)),
        ("sql select ? from patient", AuditOutcome::Rejected(ErrorCode::QueryText)),
        (statement, AuditOutcome::Done),
        (statement, AuditOutcome::Done),
        ("sql select patient_key from encounter", AuditOutcome::Denied(ErrorCode::AccessDenied)),
    ];
    assert_eq!(questions, expected.map(|(text, outcome)| (text.to_owned(), outcome)));
}

#[tokio::test(flavor = "multi_thread")]
async fn past_data_can_be_queried_by_version_or_time() {
    let node = Node::start(Some(env!("CARGO_BIN_EXE_medulla-warehouse"))).await;
    let patient = json!({ "resourceType": "Patient", "name": [{ "family": "Canary" }] });
    node.send("POST", "/fhir/Patient", "TREAT", &patient).await;
    let ask = async |more: Value| {
        let mut question = json!({ "query": "SELECT count(*) FROM patient", "limit": 5 });
        question.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        node.send("POST", "/api/v1/sql", "HOPERAT", &question).await
    };
    let (_, newest) = ask(json!({})).await;
    assert_eq!(newest["rows"], json!([[1]]), "{newest}");
    let (_, then) = ask(json!({ "as_of": "2999-01-01T00:00:00Z" })).await;
    assert_eq!((&then["version"], &then["rows"]), (&newest["version"], &newest["rows"]));
    let (status, refused) = ask(json!({ "as_of": "2001-01-01" })).await;
    assert_eq!((status, &refused["error"]["code"]), (400, &json!("MED-QRY-001")));
    let (status, _) = ask(json!({ "as_of": "2001-01-01", "version": 1 })).await;
    assert_eq!(status, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn purpose_hiding_identities_sees_no_patient_table_or_day_view() {
    let node = Node::start(None).await;
    for (purpose, has_people, status) in [("HOPERAT", true, 200), ("HRESCH", false, 403)] {
        let (_, known) = node.send("GET", "/api/v1/sql/tables", purpose, &json!({})).await;
        let tables = known["tables"].as_array().unwrap();
        assert!(tables.iter().any(|table| table["name"] == "stay"), "{known}");
        assert_eq!(tables.iter().any(|table| table["name"] == "patient"), has_people);
        let (statement, day) = node.send("GET", "/api/v1/day", purpose, &json!({})).await;
        assert_eq!(statement, status, "{day}");
    }
    let expected = [AuditOutcome::Done, AuditOutcome::Denied(ErrorCode::PurposeRefused)];
    let requests = node.questions().await;
    assert!(requests.iter().all(|(operation, _)| operation == "hospital-day"), "{requests:?}");
    assert!(expected.iter().all(|outcome| requests.iter().any(|(_, one)| one == outcome)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_reports_a_missing_warehouse_program() {
    for program in [None, Some("/nowhere/missing-warehouse")] {
        let node = Node::start(program).await;
        let (status, answer) = node.sql("HOPERAT", "SELECT 1").await;
        assert_eq!(status, 501);
        assert!(answer.to_string().contains("is not installed"), "{answer}");
        for remedy in ["cargo install --locked --path node/warehouse", "Debian package"] {
            assert!(answer.to_string().contains(remedy), "{answer}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn installing_the_warehouse_program_needs_no_restart() {
    let folder = TempDir::new().unwrap();
    // A different name prevents a match with an installation on `PATH`.
    let program = folder.path().join("late-warehouse");
    let node = Node::start(program.to_str()).await;
    assert_eq!(node.sql("HOPERAT", "SELECT 1").await.0, 501);
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_medulla-warehouse"), &program).unwrap();
    let (status, result) = node.sql("HOPERAT", "SELECT 1").await;
    assert_eq!((status, &result["rows"]), (200, &json!([[1]])), "{result}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merged_record_counts_towards_the_surviving_patient() {
    let node = Node::start(Some(env!("CARGO_BIN_EXE_medulla-warehouse"))).await;
    let subject = json!({ "reference": "Patient/second" });
    let code = json!({ "coding": [{ "system": "http://snomed.info/sct", "code": "44054006" }] });
    let written = [
        json!({ "resourceType": "Patient", "id": "first", "birthDate": "1950-01-01",
            "gender": "female", "address": [{ "city": "Ulm", "postalCode": "89073" }] }),
        json!({ "resourceType": "Patient", "id": "second", "birthDate": "1950-01-01" }),
        json!({ "resourceType": "Patient", "id": "third", "gender": "male" }),
        json!({ "resourceType": "Encounter", "id": "e", "status": "finished", "subject": subject,
            "class": { "code": "AMB" }, "period": { "start": "2026-03-01", "end": "2026-03-01" } }),
        json!({ "resourceType": "Condition", "id": "c", "subject": subject, "code": code,
            "onsetDateTime": "2020" }),
        json!({ "resourceType": "Group", "id": "g", "type": "person", "actual": true,
            "code": { "coding": [{ "code": "ours" }] }, "member": [{ "entity": subject }] }),
    ];
    for resource in &written {
        let word = |member: &str| resource[member].as_str().unwrap();
        let path = format!("/fhir/{}/{}", word("resourceType"), word("id"));
        let (status, answer) = node.send("PUT", &path, "TREAT", resource).await;
        assert_eq!(status, 201, "{answer}");
    }
    let query = "SELECT p.patient_id, r.is_numerator, r.sex, r.postal_code \
                 FROM registry_diabetes('2026') r JOIN patient p ON p.patient_key = r.patient_key";
    let (_, answer) = node.sql("HOPERAT", query).await;
    assert_eq!(answer["rows"], json!([["second", true, null, null]]), "{answer}");
    let members = "SELECT p.patient_id FROM view_group_member m \
                   JOIN patient p ON p.patient_key = m.patient_key WHERE m.code = 'ours'";
    let (_, answer) = node.sql("HOPERAT", members).await;
    assert_eq!(answer["rows"], json!([["second"]]), "{answer}");

    for (retired, id, person) in [
        ("second", "first", json!(["first", true, "female", "89073"])),
        ("first", "third", json!(["third", true, "male", null])),
    ] {
        let reference = |id: &str| json!({ "reference": format!("Patient/{id}") });
        let merge = json!({ "resourceType": "Parameters", "parameter": [
            { "name": "source-patient", "valueReference": reference(retired) },
            { "name": "target-patient", "valueReference": reference(id) },
        ] });
        let (status, answer) = node.send("POST", "/fhir/Patient/$merge", "HOPERAT", &merge).await;
        assert_eq!(status, 200, "{answer}");
        let (_, answer) = node.sql("HOPERAT", query).await;
        assert_eq!(answer["rows"], json!([person]), "{answer}");
    }
    let named = node.questions().await.into_iter().next().unwrap();
    assert!(named.0.contains("from registry_diabetes(?)"), "{named:?}");
}
