//! The simulated hospital: HL7 v2 senders that retry until they receive an ACK, and readers. Each
//! client records its requests and responses for the checkers.

mod application;
mod caller;
mod clerk;
mod duty;
mod follower;
mod messages;
mod monitor;
mod officer;
mod operator;
mod reader;
mod repository;
mod sender;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use schema_env::Clock;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId};
use serde_json::{Value, json};
use sim_checks::{
    AlertSubscription, AuditFeedEvidence, BarredAccess, CensusResponse, DeviceReading, Operation,
    Outcome, ReceivedAlert,
};
use sim_world::HostContext;

use crate::hooks::HookNote;
use crate::protocol_clients::{HttpRequest, http};
use crate::setup::http_address;

pub(crate) use application::application_program;
pub(crate) use caller::caller_program;
pub(crate) use clerk::clerk_program;
pub(crate) use duty::{DutyTimes, duty_program};
pub(crate) use follower::follower_program;
pub(crate) use monitor::monitor_program;
pub(crate) use officer::officer_program;
pub(crate) use operator::operator_program;
pub(crate) use reader::reader_program;
pub(crate) use repository::repository_program;
pub(crate) use sender::{is_sender, sender_program};

/// The time after which all clients know that a machine is permanently lost, in microseconds.
const LOSS_KNOWN_MICROS: u64 = 3_000_000;
/// Backoff after an attempt without a conclusive response, in milliseconds.
const BACKOFF_MS: u64 = 250;
/// The prefix of all patient names. It occurs only in patient data and is used to detect leaks.
pub(crate) const CANARY: &str = "Zzcanaryname";

/// The audit principal of the cluster operator.
pub(crate) const OPERATOR: &str = "operator";
/// The audit principal of the on-call clinician.
pub(crate) const DUTY: &str = "duty";
/// The audit principal of the system that subscribes to alerts.
pub(crate) const FOLLOWER: &str = "follower";
/// The audit principal of the clerk who repairs rejected messages.
pub(crate) const CLERK: &str = "clerk";
/// The audit principal of the privacy officer.
pub(crate) const OFFICER: &str = "officer";
/// The audit principal of bedside devices.
pub(crate) const MONITOR: &str = "monitor";
/// The name prefix of principals that attempt unauthorised access.
pub(crate) const SNOOP: &str = "snoop";
/// The MSH-3 name of the system that sends malformed messages.
pub(crate) const GARBLED: &str = "GARBLED";

/// The clients' view of the nodes. Clients learn of a permanent node loss after a short delay.
#[derive(Debug, Clone)]
pub(crate) struct KnownNodes {
    pub(crate) all: Vec<u8>,
    /// The lost nodes, with the time of each loss in simulated microseconds.
    pub(crate) lost: Vec<(u8, u64)>,
}

impl KnownNodes {
    /// Returns the node for an attempt, in round-robin order.
    pub(crate) fn at(&self, turn: usize, now_micros: u64) -> u8 {
        let is_there = |node: &u8| self.left_micros(*node, now_micros) > 0;
        let left: Vec<u8> = self.all.iter().copied().filter(is_there).collect();
        left[turn % left.len()]
    }

    /// Returns the time until clients know that a node is permanently lost, in microseconds.
    pub(crate) fn left_micros(&self, node: u8, now_micros: u64) -> u64 {
        let lost = self.lost.iter().find(|(lost, _)| *lost == node);
        lost.map_or(u64::MAX, |(_, since)| (since + LOSS_KNOWN_MICROS).saturating_sub(now_micros))
    }
}

/// The workload of one client.
#[derive(Debug, Clone)]
pub(crate) struct ClientPlan {
    pub(crate) client: u32,
    pub(crate) nodes: KnownNodes,
    /// The patients that the client works with. The first is used most often.
    pub(crate) patients: Vec<u64>,
    /// Two records that are alternately merged and unmerged.
    pub(crate) twins: Option<[u64; 2]>,
    /// Average interval between calls, in milliseconds.
    pub(crate) pause_ms: u64,
    /// The start time, in simulated microseconds.
    pub(crate) begins_micros: u64,
    /// The time after which no new work is started, in microseconds.
    pub(crate) ends_micros: u64,
}

impl ClientPlan {
    /// Waits until the start time.
    async fn wait_for_start(&self, context: &HostContext) {
        let left = self.begins_micros.saturating_sub(context.time.monotonic_micros());
        tokio::time::sleep(Duration::from_micros(left)).await;
    }

    /// Waits between two calls.
    async fn pause(&self, context: &HostContext) {
        let pause = self.pause_ms / 2 + context.rng.below(self.pause_ms + 1);
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }

    /// Returns the HTTP gateway address of a random node.
    fn random_http_address(&self, context: &HostContext) -> String {
        let turn = usize::try_from(context.rng.below(60)).unwrap_or(0);
        http_address(self.nodes.at(turn, context.time.monotonic_micros()))
    }

    /// Retries a request until it gets a conclusive response. Returns the status and whether it was
    /// the first attempt; if not, an earlier attempt may still be in flight. Returns `None` when
    /// the client's time is up.
    async fn request_with_retry(
        &self,
        context: &HostContext,
        ask: HttpRequest<'_>,
    ) -> Option<(u16, bool)> {
        let mut is_first = true;
        while context.time.monotonic_micros() < self.ends_micros {
            let node = self.random_http_address(context);
            let status = http(&context.network, &node, ask.clone()).await;
            match status.map(|answer| answer.status) {
                Ok(409 | 429 | 500..) | Err(_) => {}
                Ok(status) => return Some((status, is_first)),
            }
            is_first = false;
            tokio::time::sleep(Duration::from_millis(BACKOFF_MS)).await;
        }
        None
    }
}

/// The record of all client requests and responses. It outlives the clients' hosts.
#[derive(Default)]
pub(crate) struct Ledger {
    pub(crate) operations: Vec<Operation>,
    /// The indices of attempts that may never have reached their entity: the second and later
    /// commands of a message that was acknowledged as a duplicate.
    pub(crate) unlooked: BTreeSet<usize>,
    pub(crate) answered: u64,
    pub(crate) reads: Vec<RecordedRead>,
    pub(crate) writes: Vec<RecordedWrite>,
    /// The alerts that the on-call clinician received.
    pub(crate) pages: Vec<ReceivedAlert>,
    /// The alert changes that the subscribing system received.
    pub(crate) followed: Option<AlertSubscription>,
    pub(crate) census: Vec<CensusResponse>,
    /// Attempts to read records that the caller may not access.
    pub(crate) barred: Vec<BarredAccess>,
    /// The readings that devices measured.
    pub(crate) measured: Vec<DeviceReading>,
    /// Record pairs whose merge was acknowledged, with the surviving record first.
    pub(crate) joined: Vec<(EntityId, EntityId)>,
    /// The data that the audit repository received, if there is one.
    pub(crate) fed: Option<AuditFeedEvidence>,
    /// Responses that covered several patients: the command id of the audit record, and the
    /// patients.
    pub(crate) disclosures: Vec<(CommandId, Vec<EntityId>)>,
    /// The notes recorded by hook clients.
    pub(crate) notes: Vec<HookNote>,
}

/// A read whose command id is known only from the audit log, where it is looked up by principal.
#[derive(Debug, Clone)]
pub(crate) struct RecordedRead {
    pub(crate) principal: String,
    pub(crate) patient: String,
    pub(crate) invoked_at: u64,
    pub(crate) completed_at: u64,
    /// The response status, or `None` if no response arrived.
    pub(crate) status: Option<u16>,
    /// The observation id of the latest value of each measure.
    pub(crate) newest: Vec<(String, String)>,
}

/// A write attempt with a client-chosen idempotency key. All attempts of one write use the same
/// principal.
#[derive(Debug, Clone)]
pub(crate) struct RecordedWrite {
    pub(crate) principal: String,
    pub(crate) patient: String,
    pub(crate) invoked_at: u64,
    pub(crate) completed_at: u64,
    /// The response status, or `None` if no response arrived.
    pub(crate) status: Option<u16>,
}

impl Ledger {
    /// Returns the senders' operations for the checkers.
    pub(crate) fn history(&self) -> Vec<Operation> {
        let all = self.operations.iter().enumerate();
        all.filter(|(at, _)| !self.unlooked.contains(at)).map(|(_, one)| one.clone()).collect()
    }
}

/// Classifies an error. A rejection by an entity is final, an overload rejection certainly has no
/// effect, and after any other error the command may have taken effect.
pub(crate) fn outcome_of_error(code: ErrorCode) -> Outcome {
    let is_judged = code.as_str().starts_with("MED-CLIN") || code.as_str().starts_with("MED-PAT");
    let is_certain = is_judged || code == ErrorCode::Overloaded;
    if is_certain { Outcome::Refused { code, is_judged } } else { Outcome::Unknown }
}

/// Builds a FHIR `Patient`.
fn person(id: &str) -> Value {
    json!({
        "resourceType": "Patient",
        "id": id,
        "name": [{ "family": format!("{CANARY}{id}") }],
        "birthDate": "1951-02-03",
    })
}

/// Builds a FHIR heart rate `Observation`.
fn heart_rate(patient: &str, at: &str, value: u64) -> Value {
    json!({
        "resourceType": "Observation",
        "status": "final",
        "subject": { "reference": format!("Patient/{patient}") },
        "code": { "coding": [{ "system": "http://loinc.org", "code": "8867-4" }] },
        "effectiveDateTime": at,
        "valueQuantity": {
            "value": value, "system": "http://unitsofmeasure.org", "code": "/min", "unit": "/min"
        },
    })
}

pub(crate) type SharedLedger = Rc<RefCell<Ledger>>;
