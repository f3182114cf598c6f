//! Test fixture: a node on the in-memory store with an archive in a folder. All patients are
//! fictitious.

use std::sync::Arc;

use actors_audit::HeadSigner;
use actors_runtime::trail::{self, TrailEntry};
use actors_runtime::{Runtime, RuntimeConfig, RuntimeParts};
use actors_store::MemoryStore;
use axum::Router;
use axum::body::Body;
use axum::http::Request;
use dicom_dictionary_std::{tags, uids};
use http_body_util::BodyExt;
use node_auth::security::Site;
use node_auth::{DEFAULT_POLICIES, Directory, Policies, Security};
use node_gateway::config::IngestLimits;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::quarantine;
use node_http::server::router;
use node_imaging::objects::Folder;
use node_imaging::verify::{Difference, DifferenceKind};
use node_imaging::{Archive, SentInstance, StoredInstance};
use node_rest::NodeStatus;
use schema_dicom::{Attributes, encode_data_set, encode_file_head, syntaxes};
use schema_env::fake::{ManualClock, SeededRng};
use schema_env::real::RealDisk;
use schema_env::{Clock, Offload, Rng};
use schema_types::ids::{EntityId, SourceId, TenantId};
use schema_wire::journal::QuarantineRecord;
use serde_json::Value;
use tempfile::TempDir;
use tower::ServiceExt;

/// 2026-11-23T00:00:00Z.
pub(crate) const NOW_MICROS: i64 = 1_795_392_000_000_000;

pub(crate) struct World {
    pub(crate) archive: Archive,
    pub(crate) gateway: Gateway,
    pub(crate) router: Router,
    pub(crate) folder: TempDir,
}

pub(crate) fn doctor() -> Caller {
    Caller::unproven("doctor", "TREAT")
}

/// Builds a small image file, with `changes` applied to the default attributes.
pub(crate) fn image(uid: &str, changes: &[(dicom_core::Tag, &str)]) -> Vec<u8> {
    let mut attributes = Attributes::default();
    let usual = [
        (tags::SOP_CLASS_UID, uids::CT_IMAGE_STORAGE),
        (tags::SOP_INSTANCE_UID, uid),
        (tags::STUDY_INSTANCE_UID, "1.2.3"),
        (tags::SERIES_INSTANCE_UID, "1.2.3.1"),
        (tags::STUDY_DATE, "20261120"),
        (tags::STUDY_TIME, "0815"),
        (tags::MODALITY, "CT"),
        (tags::PATIENT_ID, "4711"),
        (tags::PATIENT_NAME, "Canary^Ada"),
        (tags::PATIENT_BIRTH_DATE, "19610504"),
        (tags::PATIENT_SEX, "F"),
        (tags::ACCESSION_NUMBER, "A77"),
    ];
    for (tag, text) in usual.iter().chain(changes) {
        attributes.set(*tag, *text);
    }
    let uid = attributes.first(tags::SOP_INSTANCE_UID).to_owned();
    let mut file = encode_file_head(uids::CT_IMAGE_STORAGE, &uid, syntaxes::EXPLICIT_LITTLE);
    file.append(&mut encode_data_set(&attributes, true));
    file.extend_from_slice(b"\xE0\x7F\x10\0OW\0\0\x04\0\0\0\x01\x02\x03\x04");
    file
}

impl World {
    pub(crate) async fn new() -> Self {
        Self::with(None).await
    }

    /// Creates a node. If a user `Directory` is given, the node requires authentication.
    pub(crate) async fn with(directory: Option<Directory>) -> Self {
        let clock = Arc::new(ManualClock::new(NOW_MICROS));
        let parts = RuntimeParts {
            store: Arc::new(MemoryStore::new(clock.clone())),
            clock: clock.clone(),
            signer: Arc::new(HeadSigner::new(&[7; 32])),
            config: RuntimeConfig { shards: 2, ..RuntimeConfig::default() },
        };
        let security = directory.map(|directory| {
            let tenant = TenantId::new("test");
            let site = Site { session_key: [9; 32], token_address: "here".to_owned(), tenant };
            Arc::new(
                Security::new(
                    directory,
                    site,
                    clock as Arc<dyn Clock>,
                    Arc::new(SeededRng::new(5)) as Arc<dyn Rng>,
                )
                .unwrap(),
            )
        });
        let gateway = Gateway {
            runtime: Runtime::start(parts).await.unwrap(),
            tenant: TenantId::new("test"),
            limits: IngestLimits::default(),
            rng: Arc::new(SeededRng::new(1)),
            offload: Offload::Pool,
            security,
            shared: Arc::default(),
        };
        if gateway.security.is_some() {
            let policies = Policies::new(DEFAULT_POLICIES).unwrap();
            gateway.runtime.set_policy_evaluator(Arc::new(policies));
        }
        let folder = tempfile::tempdir().unwrap();
        let objects = Folder::new(Arc::new(RealDisk), folder.path(), Offload::Pool);
        let archive = Archive::new(gateway.clone(), Arc::new(objects));
        let status = NodeStatus::new("test".to_owned(), gateway.runtime.now());
        let router = router(gateway.clone(), status);
        Self { archive, gateway, router, folder }
    }

    pub(crate) async fn try_to_store(&self, file: Vec<u8>) -> Result<StoredInstance, ApiError> {
        let (source, issuer) = (SourceId::new("ct"), String::new());
        self.archive.store(&doctor(), SentInstance { source, issuer, file }).await
    }

    pub(crate) async fn store(&self, file: Vec<u8>) -> StoredInstance {
        self.try_to_store(file).await.unwrap()
    }

    pub(crate) async fn trail(&self, entity: &EntityId) -> Vec<TrailEntry> {
        let snapshot = self.gateway.runtime.snapshot().await.unwrap();
        trail::of_entity(&*snapshot, entity, 1_000).await.unwrap()
    }

    pub(crate) async fn quarantined(&self) -> Vec<QuarantineRecord> {
        let snapshot = self.gateway.runtime.snapshot().await.unwrap();
        quarantine::list(&*snapshot, None, 1_000).await.unwrap().0
    }

    /// Runs reconciliation and returns each difference and whether it was repaired.
    pub(crate) async fn differences(&self, repair: bool) -> Vec<(DifferenceKind, bool)> {
        let mut found = Vec::new();
        let mut report = |one: Difference| found.push((one.kind, one.is_repaired));
        self.archive.verify(repair, &mut report).await.unwrap();
        found
    }

    /// Stores a resource and returns the HTTP status.
    pub(crate) async fn put(&self, path: &str, resource: &Value) -> u16 {
        let request = Request::put(format!("/fhir/{path}"))
            .header("x-medulla-principal", "doctor")
            .header("x-medulla-purpose", "TREAT")
            .body(Body::from(resource.to_string()))
            .unwrap();
        self.router.clone().oneshot(request).await.unwrap().status().as_u16()
    }

    /// Returns the resources that a FHIR search matches.
    pub(crate) async fn fhir(&self, path: &str) -> Vec<Value> {
        let request = Request::get(format!("/fhir/{path}"))
            .header("x-medulla-principal", "doctor")
            .header("x-medulla-purpose", "TREAT")
            .body(Body::empty())
            .unwrap();
        let response = self.router.clone().oneshot(request).await.unwrap();
        let body = response.into_body().collect().await.unwrap().to_bytes();
        let bundle: Value = serde_json::from_slice(&body).unwrap();
        let entries = bundle["entry"].as_array().cloned().unwrap_or_default();
        entries.into_iter().map(|entry| entry["resource"].clone()).collect()
    }
}
