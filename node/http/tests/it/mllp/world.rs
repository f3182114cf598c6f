//! Test fixture: a node on the in-memory store, an MLLP listener and a client. All personal data is
//! fictitious.

use std::net::SocketAddr;
use std::sync::Arc;

use actors_audit::HeadSigner;
use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use actors_runtime::trail::{self, TrailEntry};
use actors_runtime::{Runtime, RuntimeConfig, RuntimeParts, SubmitError, query};
use actors_store::MemoryStore;
use node_gateway::config::IngestLimits;
use node_gateway::context::{Caller, Gateway};
use node_gateway::quarantine;
use node_hl7::mllp::{self, Counters};
use schema_env::fake::{ManualClock, SeededRng};
use schema_env::real::TcpNetwork;
use schema_env::{Network, Offload};
use schema_hl7::mllp::{FrameDecoder, encode_frame};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, TenantId};
use schema_types::patient::PatientState;
use schema_wire::journal::{QuarantineRecord, StoredBody, StoredResource};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// 2026-11-23T00:00:00Z.
pub(crate) const NOW_MICROS: i64 = 1_795_392_000_000_000;
pub(crate) const PID: &str = "PID|1||4711^^^NORTH^MR||Canary^Ada||19610504|F";
pub(crate) const PV1: &str = "PV1|1|I|W2^R4^B1^NORTH||||||||||||||||V900^^^NORTH^VN";
pub(crate) const OBR: &str = "OBR|1|P77|F88|85353-1^Vital signs panel^LN|||20261120080000";

pub(crate) fn msh(kind: &str, control_id: &str) -> String {
    format!("MSH|^~\\&|APP|NORTH|MED|NORTH|20261120090000||{kind}|{control_id}|P|2.5.1")
}

/// Concatenates segments, terminating each with a carriage return.
pub(crate) fn join(segments: &[&str]) -> Vec<u8> {
    segments.iter().flat_map(|segment| [segment.as_bytes(), b"\r"].concat()).collect()
}

/// An ADT message about patient NORTH.4711.
pub(crate) fn adt(trigger: &str, control_id: &str) -> Vec<u8> {
    let evn = format!("EVN|{trigger}|20261120083000");
    join(&[&msh(&format!("ADT^{trigger}"), control_id), &evn, PID, PV1])
}

/// Returns an ORU message with a heart rate for a patient of facility NORTH.
pub(crate) fn heart_rate(patient: &str, control_id: &str, value: &str) -> Vec<u8> {
    let pid = format!("PID|1||{patient}^^^NORTH^MR");
    let obr = format!("OBR|1||{control_id}|85353-1^Vital signs panel^LN|||20261120080000");
    let obx = format!("OBX|1|NM|8867-4^Heart rate^LN||{value}|/min|||||F|||20261120080100");
    join(&[&msh("ORU^R01", control_id), &pid, &obr, &obx])
}

pub(crate) fn person() -> Caller {
    Caller::unproven("tester", "TREAT")
}

/// A node with an MLLP listener.
pub(crate) struct World {
    pub(crate) store: MemoryStore,
    pub(crate) gateway: Gateway,
    pub(crate) counters: Arc<Counters>,
    pub(crate) clock: Arc<ManualClock>,
    pub(crate) address: SocketAddr,
    pub(crate) signer: Arc<HeadSigner>,
    stop: Option<oneshot::Sender<()>>,
    served: JoinHandle<()>,
}

impl World {
    pub(crate) async fn new() -> Self {
        Self::with(IngestLimits::default()).await
    }

    pub(crate) async fn with(limits: IngestLimits) -> Self {
        let clock = Arc::new(ManualClock::new(NOW_MICROS));
        let store = MemoryStore::new(clock.clone());
        let signer = Arc::new(HeadSigner::new(&[7; 32]));
        let parts = RuntimeParts {
            store: Arc::new(store.clone()),
            clock: clock.clone(),
            signer: signer.clone(),
            config: RuntimeConfig { shards: 2, ..RuntimeConfig::default() },
        };
        let gateway = Gateway {
            runtime: Runtime::start(parts).await.unwrap(),
            tenant: TenantId::new("test"),
            limits,
            rng: Arc::new(SeededRng::new(1)),
            offload: Offload::Pool,
            security: None,
            shared: Arc::default(),
        };
        let listener = TcpNetwork.listen("127.0.0.1:0").await.unwrap();
        let address = listener.local_address().unwrap();
        let counters = Arc::new(Counters::default());
        let (stop, stopped) = oneshot::channel();
        let shutdown = async move { drop(stopped.await) };
        let served =
            tokio::spawn(mllp::serve(listener, gateway.clone(), counters.clone(), shutdown));
        let stop = Some(stop);
        Self { store, gateway, counters, clock, address, signer, stop, served }
    }

    pub(crate) async fn client(&self) -> Client {
        Client::new(TcpStream::connect(self.address).await.unwrap())
    }

    /// Stops serving and waits until every connection is closed.
    pub(crate) async fn stop(mut self) {
        self.stop.take().unwrap().send(()).unwrap();
        self.served.await.unwrap();
    }

    /// Returns the state of a patient, or the default state if the patient is unknown.
    pub(crate) async fn state(&self, key: &str) -> PatientState {
        let question = Command::Read(Read::State);
        let patient = self.gateway.patient(key);
        match self.gateway.ask::<Patient>(&person(), patient, question).await {
            Ok(Reply::State(state)) => *state,
            Err(SubmitError::Rejected(rejection))
                if rejection.code == ErrorCode::PatientUnknown =>
            {
                PatientState::default()
            }
            other => panic!("not a state: {other:?}"),
        }
    }

    /// Waits until the state of a patient satisfies the predicate. Messages between patient
    /// entities are delivered after the ACK.
    pub(crate) async fn settled(
        &self,
        key: &str,
        mut is_settled: impl FnMut(&PatientState) -> bool,
    ) -> PatientState {
        for _ in 0..1_000 {
            let state = self.state(key).await;
            if is_settled(&state) {
                return state;
            }
            tokio::task::yield_now().await;
        }
        panic!("timed out waiting for the state");
    }

    /// Returns a patient's resources of the given type.
    pub(crate) async fn resources(&self, key: &str, resource_type: &str) -> Vec<Value> {
        self.resources_of(&self.gateway.patient(key), resource_type).await
    }

    pub(crate) async fn resources_of(&self, owner: &EntityId, resource_type: &str) -> Vec<Value> {
        let snapshot = self.gateway.runtime.snapshot().await.unwrap();
        let stored = query::resources_of_entity(&*snapshot, owner, resource_type).await.unwrap();
        let body = |one: StoredResource| match one.body {
            StoredBody::Json(body) => Some(serde_json::from_slice(body.expose()).unwrap()),
            StoredBody::Observation(_) | StoredBody::Deleted => None,
        };
        stored.into_iter().filter_map(body).collect()
    }

    pub(crate) async fn trail(&self, entity: &EntityId) -> Vec<TrailEntry> {
        let snapshot = self.gateway.runtime.snapshot().await.unwrap();
        trail::of_entity(&*snapshot, entity, 1_000).await.unwrap()
    }

    pub(crate) async fn quarantined(&self) -> Vec<QuarantineRecord> {
        let snapshot = self.gateway.runtime.snapshot().await.unwrap();
        quarantine::list(&*snapshot, None, 1_000).await.unwrap().0
    }

    pub(crate) async fn raw(&self, record: &QuarantineRecord) -> Vec<u8> {
        let snapshot = self.gateway.runtime.snapshot().await.unwrap();
        quarantine::raw(&*snapshot, record).await.unwrap()
    }

    /// Asserts that the audit log of every shard verifies (AUD-2).
    pub(crate) async fn verify_audit(&self) {
        let snapshot = self.gateway.runtime.snapshot().await.unwrap();
        let key = [self.signer.public()];
        for shard in 0..self.gateway.runtime.shards().0 {
            let report = trail::verify_shard(&*snapshot, shard, &key, &[]).await.unwrap();
            assert!(report.ok, "{report:?}");
        }
    }
}

/// An acknowledgement as the client sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Ack(pub(crate) String);

impl Ack {
    fn fields(&self, segment: &str) -> Vec<&str> {
        let line = self.0.split('\r').find(|line| line.starts_with(segment)).unwrap_or_default();
        line.split('|').collect()
    }

    pub(crate) fn field(&self, segment: &str, number: usize) -> &str {
        self.fields(segment).get(number).copied().unwrap_or_default()
    }

    /// Returns MSA-1 and MSA-2.
    pub(crate) fn msa(&self) -> (&str, &str) {
        (self.field("MSA", 1), self.field("MSA", 2))
    }

    /// Returns the Medulla error code from ERR-5.
    pub(crate) fn code(&self) -> &str {
        self.field("ERR", 5).split('^').next().unwrap_or_default()
    }
}

pub(crate) struct Client {
    pub(crate) stream: TcpStream,
    decoder: FrameDecoder,
}

impl Client {
    fn new(stream: TcpStream) -> Self {
        Self { stream, decoder: FrameDecoder::new(16 * 1024 * 1024) }
    }

    pub(crate) async fn send(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).await.unwrap();
    }

    /// Returns the next ACK, or `None` if the connection is closed.
    pub(crate) async fn answer(&mut self) -> Option<Ack> {
        let mut input = vec![0; 4_096];
        loop {
            if let Some(piece) = self.decoder.next() {
                let bytes = piece.unwrap().bytes.into_exposed();
                return Some(Ack(String::from_utf8(bytes).unwrap()));
            }
            let read = self.stream.read(&mut input).await.unwrap();
            if read == 0 {
                return None;
            }
            self.decoder.push(&input[..read]);
        }
    }

    pub(crate) async fn exchange(&mut self, message: &[u8]) -> Ack {
        self.send(&encode_frame(message)).await;
        self.answer().await.unwrap()
    }
}
