//! A node in memory whose lake is in a temporary folder, and whose snapshots can be made to expire.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use actors_audit::HeadSigner;
use actors_runtime::{Runtime, RuntimeConfig, RuntimeParts};
use actors_store::{
    CommitFuture, CommitRequest, MemoryStore, RangePage, RangeQuery, ReadError, ReadFuture,
    Snapshot, Store, Version,
};
use bytes::Bytes;
use node_gateway::config::IngestLimits;
use node_gateway::context::{Caller, Gateway};
use node_hl7::message::{self, Disposition};
use node_lake::cdc::{LakeLayout, LakeWriter};
use node_lake::date::Day;
use node_lake::files::Files;
use node_lake::read::{read_since, text};
use node_lake::shape::Shape;
use node_lake::{tables, views};
use node_repository::resources;
use schema_env::Offload;
use schema_env::fake::SeededRng;
use schema_env::real::{RealClock, RealDisk};
use schema_types::ids::{SourceId, TenantId};
use serde_json::{Value, json};
use tempfile::TempDir;

/// A store whose new snapshots expire after a number of reads.
struct Expiring {
    inner: MemoryStore,
    reads_max: Arc<AtomicUsize>,
}

struct ExpiringSnapshot {
    inner: Arc<dyn Snapshot>,
    reads: AtomicUsize,
    reads_max: usize,
}

impl ExpiringSnapshot {
    fn guard<'a, T: Send + 'a>(&self, read: ReadFuture<'a, T>) -> ReadFuture<'a, T> {
        if self.reads.fetch_add(1, Ordering::Relaxed) < self.reads_max {
            return read;
        }
        Box::pin(async { Err(ReadError::TooOld) })
    }
}

impl Snapshot for ExpiringSnapshot {
    fn version(&self) -> Version {
        self.inner.version()
    }

    fn get<'a>(&'a self, key: &'a [u8]) -> ReadFuture<'a, Option<Bytes>> {
        self.guard(self.inner.get(key))
    }

    fn range(&self, query: RangeQuery) -> ReadFuture<'_, RangePage> {
        self.guard(self.inner.range(query))
    }
}

impl Store for Expiring {
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>> {
        Box::pin(async move {
            let (inner, reads) = (self.inner.begin().await?, AtomicUsize::new(0));
            let reads_max = self.reads_max.load(Ordering::Relaxed);
            Ok(Arc::new(ExpiringSnapshot { inner, reads, reads_max }) as Arc<dyn Snapshot>)
        })
    }

    fn commit(&self, request: CommitRequest) -> CommitFuture {
        self.inner.commit(request)
    }
}

pub(crate) struct World {
    pub(crate) gateway: Gateway,
    reads_max: Arc<AtomicUsize>,
    folder: TempDir,
}

pub(crate) fn caller() -> Caller {
    Caller::unproven("tester", "TREAT")
}

impl World {
    pub(crate) async fn new() -> Self {
        let (clock, reads_max) = (Arc::new(RealClock::new()), Arc::new(usize::MAX.into()));
        let inner = MemoryStore::new(clock.clone());
        let parts = RuntimeParts {
            store: Arc::new(Expiring { inner, reads_max: Arc::clone(&reads_max) }),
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
        Self { gateway, reads_max, folder: TempDir::new().unwrap() }
    }

    pub(crate) fn expire_snapshots_after(&self, reads: usize) {
        self.reads_max.store(reads, Ordering::Relaxed);
    }

    pub(crate) fn path(&self, within: &str) -> PathBuf {
        self.folder.path().join(within)
    }

    pub(crate) fn files(&self, within: &str) -> Files {
        Files::new(Arc::new(RealDisk), self.path(within))
    }

    /// Opens the lake, as a node does when it starts.
    pub(crate) async fn open(&self) -> LakeWriter {
        let (lake, views) = (self.files("lake"), Some(self.files("views")));
        let places = LakeLayout { lake, views, models: None, has_omop: false };
        LakeWriter::open(self.gateway.clone(), places, 24).await.unwrap()
    }

    pub(crate) async fn harvest(&self) {
        Box::pin(self.open().await.catch_up()).await.unwrap();
    }

    async fn transact(&self, entries: Vec<Value>) {
        let bundle = json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries });
        let source = SourceId::new("test");
        let raw = Bytes::from(format!("{} {bundle}", self.gateway.fresh_id()));
        resources::store(&self.gateway, &caller(), &source, raw, &bundle).await.unwrap();
    }

    pub(crate) async fn put(&self, resources: impl IntoIterator<Item = Value>) {
        let entry = |one: Value| {
            let [kind, id] = ["resourceType", "id"].map(|name| one[name].as_str().unwrap());
            let url = format!("{kind}/{id}");
            json!({ "request": { "method": "PUT", "url": url }, "resource": one })
        };
        self.transact(resources.into_iter().map(entry).collect()).await;
    }

    pub(crate) async fn delete(&self, url: &str) {
        self.transact(vec![json!({ "request": { "method": "DELETE", "url": url } })]).await;
    }

    /// Sends a potassium result by HL7 v2.
    pub(crate) async fn result(&self, patient: &str, number: u32) {
        let message = format!(
            "MSH|^~\\&|LIS|H|MEDULLA|H|20260601||ORU^R01|M{number}|P|2.5.1\r\
             PID|1||{patient}^^^H^MR\rOBR|1||F{number}|2823-3^Potassium^LN|||202606011000\r\
             OBX|1|NM|2823-3^Potassium^LN||4.1|mmol/L^^UCUM|||||F\r"
        );
        let received =
            Box::pin(message::receive(&self.gateway, &caller(), message.as_bytes(), "mllp")).await;
        assert_eq!(received.disposition, Disposition::Accepted);
    }

    pub(crate) fn shapes(&self) -> Vec<Shape> {
        let views = views::all(Some(&self.files("views"))).into_iter().map(|view| view.shape);
        tables::all().into_iter().chain(views).collect()
    }

    /// Returns the sorted values of a text column.
    pub(crate) fn column(&self, table: &str, column: &str) -> Vec<String> {
        let shape = self.shapes().into_iter().find(|shape| shape.name == table).unwrap();
        let mut values = Vec::new();
        for rows in read_since(&self.files("lake"), &shape, Day(0), &[column]).unwrap() {
            values.extend((0..rows.num_rows()).map(|at| text(&rows, column, at).to_owned()));
        }
        values.sort();
        values
    }
}

pub(crate) fn patient(id: &str) -> Value {
    json!({ "resourceType": "Patient", "id": id, "name": [{ "family": format!("Fern{id}") }] })
}

pub(crate) fn condition(id: &str, patient: &str, code: &str) -> Value {
    json!({
        "resourceType": "Condition", "id": id,
        "subject": { "reference": format!("Patient/{patient}") },
        "code": { "coding": [{ "system": "http://hl7.org/fhir/sid/icd-10", "code": code }] },
    })
}
