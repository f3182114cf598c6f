//! The data that a run produces for the checkers. The harness fills it in and leaves empty whatever
//! it cannot observe (for example, chaos tests cannot see Raft state). Checkers that need missing
//! data report that they were skipped.

use std::collections::{BTreeMap, BTreeSet};

use actors_audit::SignedTreeHead;
use schema_types::cluster::{Epoch, NodeId};
use schema_types::ids::{AlertId, EntityId, ShardId, SourceId};
use schema_types::phi::Phi;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};

use crate::commits::CommitEntry;
use crate::durable::Durable;
use crate::history::{Micros, Operation};

/// The data collected from a run.
#[derive(Debug, Clone, Default)]
pub struct Evidence {
    /// The client history, with one entry per attempt, in any order.
    pub history: Vec<Operation>,
    /// Samples of the nodes' state, in time order.
    pub samples: Vec<ClusterSample>,
    /// The commits that the store applied, from a [`crate::CommitLog`].
    pub commits: Vec<CommitEntry>,
    /// Whether `commits` contains every commit that took effect.
    pub commits_complete: bool,
    /// The injected faults and the nodes that they affect.
    pub faults: Vec<InjectedFault>,
    /// The time of healing, when the last temporary fault ended. It is 0 in a run without faults.
    pub healed_at: Micros,
    /// The time at which the run ended. No sample or response is later.
    pub ended_at: Micros,
    /// The wall-clock time at the end of the run, on the nodes that fire timers.
    pub ended_wall: Timestamp,
    /// The nodes that are up after healing, which excludes permanently failed nodes.
    pub counting: BTreeSet<NodeId>,
    /// The store, read after every node lost power and recovered from disk alone.
    pub durable: Durable,
    /// Additional data needed to check the audit logs.
    pub audit: AuditEvidence,
    /// The alerts that the on-call clinician received, or `None` if no clinician was on call.
    pub pages: Option<Vec<ReceivedAlert>>,
    /// The alert changes delivered to each subscriber.
    pub followed: Vec<AlertSubscription>,
    /// The data that the audit repository received, or `None` if there is no repository.
    pub fed: Option<AuditFeedEvidence>,
    /// Source systems that send only well-formed messages.
    pub sound_sources: BTreeSet<SourceId>,
    /// Attempts to read records that the caller may not access.
    pub barred: Vec<BarredAccess>,
    /// The readings that devices measured.
    pub measured: Vec<DeviceReading>,
    /// Record pairs whose merge was acknowledged to a client, with the surviving record first.
    pub joined: Vec<(EntityId, EntityId)>,
    /// Responses to census queries.
    pub census: Vec<CensusResponse>,
    /// All text that the nodes emitted: trace and log lines, error messages and metrics.
    pub texts: Vec<CollectedText>,
    /// Strings that occur only in patient data, used to detect leaks.
    pub canaries: Vec<Phi<String>>,
    /// The numeric bounds that the properties check.
    pub bounds: Bounds,
}

/// Additional data for checking the audit logs.
#[derive(Debug, Clone, Default)]
pub struct AuditEvidence {
    /// The public keys that may sign tree heads, obtained outside the store.
    pub public_keys: Vec<[u8; 32]>,
    /// Anchors: copies of signed tree heads from outside the store (Raft state, files). Each must
    /// match a prefix of its audit log.
    pub anchors: Vec<SignedTreeHead>,
    /// The time up to which every record must be covered by an anchor, by the writing node's clock,
    /// or `None` if that is not guaranteed.
    pub anchored_until: Option<Timestamp>,
    /// The retention interval for stored heads: the last head before each multiple of this many
    /// records is retained. `None` if unspecified.
    pub head_interval: Option<u64>,
    /// Sources whose audit records correspond to no operation in the history, such as the harness's
    /// own queries. The product's internal sources (outbox, timers) need not be listed.
    pub sources_apart: BTreeSet<SourceId>,
    /// Name prefixes of principals whose records also correspond to no operation, such as watchers
    /// and senders of malformed messages.
    pub principals_apart: Vec<String>,
}

/// The cluster at one instant.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClusterSample {
    /// The time of the sample.
    pub at: Micros,
    /// The running nodes. Nodes that are down or paused are omitted.
    pub nodes: Vec<NodeSample>,
}

/// One node at one instant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeSample {
    /// The node id.
    pub node: NodeId,
    /// The node's incarnation, which increases with each start.
    pub incarnation: u64,
    /// The shards that the node believes it owns, whether open or not.
    pub owned: BTreeMap<ShardId, Epoch>,
    /// The node's view of each shard's placement.
    pub view: BTreeMap<ShardId, ShardView>,
    /// The nodes that this node considers alive and participating.
    pub alive: BTreeMap<NodeId, AliveNode>,
    /// The node's Raft state, if it takes part in consensus.
    pub raft: Option<RaftSample>,
    /// Bounded quantities, such as queue lengths, resident entities and bytes.
    pub gauges: Vec<Gauge>,
}

/// A node that is considered alive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AliveNode {
    /// The number of times that the node has started.
    pub starts: u64,
    /// The time at which the node became alive. If it differs between two samples, the node was not
    /// considered alive for the whole time between them.
    pub since: String,
    /// Whether the node is being drained, which also changes `since`.
    pub is_draining: bool,
}

/// The placement of a shard in one node's view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShardView {
    /// The owner's epoch.
    pub epoch: Epoch,
    /// The owner, if there is one.
    pub owner: Option<NodeId>,
    /// Whether the shard accepts commands. If not, it is in hand-off.
    pub is_open: bool,
}

/// The Raft state of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftSample {
    /// Current term.
    pub term: u64,
    /// The node that it voted for in this term.
    pub voted_for: Option<NodeId>,
    /// Whether the node believes it is the leader of this term.
    pub is_leader: bool,
    /// The number of voters according to the node's log, or 0 during a membership change.
    pub voters: usize,
    /// The highest index that the node knows to be committed.
    pub committed_index: u64,
    /// Highest applied index.
    pub applied_index: u64,
    /// The digest of the state machine at the applied index, if available.
    pub applied_digest: Option<[u8; 32]>,
}

/// A quantity with a named limit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gauge {
    /// The name of the limit.
    pub name: &'static str,
    /// The current value.
    pub value: u64,
    /// The maximum allowed value.
    pub limit: u64,
    /// Whether the value returns to zero when there are no requests.
    pub empties: bool,
}

/// A fault injected into the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InjectedFault {
    /// A short name for the kind of fault.
    pub label: &'static str,
    /// The nodes that the fault stops or isolates. An empty set means all nodes.
    pub nodes: BTreeSet<NodeId>,
    /// The start time.
    pub from: Micros,
    /// The end time, or `None` for a permanent fault.
    pub until: Option<Micros>,
    /// Whether the fault erases the node's disk.
    pub wipes_disk: bool,
}

impl InjectedFault {
    /// Returns whether the fault affects a node.
    pub(crate) fn concerns(&self, node: NodeId) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node)
    }

    /// Returns whether the fault was active at any time in an interval.
    pub(crate) fn overlaps(&self, from: Micros, to: Micros) -> bool {
        self.from <= to && self.until.is_none_or(|until| from <= until)
    }
}

/// The reason why no caller may access a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessDenialReason {
    /// The patient has denied access to all callers (FHIR Consent).
    Consent,
    /// The record was erased.
    Erased,
}

/// An attempt to read a record that the principal may not see.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BarredAccess {
    /// The principal. Each principal makes only one attempt.
    pub principal: String,
    /// The reason why access is not allowed.
    pub bar: AccessDenialReason,
    /// The time of the attempt.
    pub at: Micros,
    /// Whether the record was returned despite the restriction.
    pub was_disclosed: bool,
    /// Whether the response reported that the record does not exist.
    pub was_refused: bool,
}

/// A single value that a device measured at one instant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceReading {
    /// The device.
    pub device: EntityId,
    /// The patient who was measured.
    pub patient: EntityId,
    /// The time of the measurement.
    pub effective_at: Timestamp,
    /// Whether the reading was acknowledged to the device.
    pub is_taken: bool,
}

/// An alert as received by the on-call clinician.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReceivedAlert {
    /// The entity that the alert is about.
    pub entity: EntityId,
    /// The alert id.
    pub alert: AlertId,
    /// The time at which the alert was received.
    pub at: Micros,
}

/// The notifications delivered to one subscriber to the alerts of all patients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlertSubscription {
    /// The time of the first subscription.
    pub from: Micros,
    /// The time at which the subscriber stopped listening.
    pub until: Micros,
    /// The changes, in the order received.
    pub delivered: Vec<DeliveredAlertChange>,
}

/// An alert change delivered to a subscriber.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeliveredAlertChange {
    /// The patient that the alert is about.
    pub patient: EntityId,
    /// The sequence number of the change in the patient's journal.
    pub sequence: u64,
    /// The alert delivered with the change.
    pub alert: Option<AlertId>,
}

/// The data sent to an audit repository.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AuditFeedEvidence {
    /// The times at which connections were opened.
    pub opened: Vec<Micros>,
    /// The arrival time, shard and index of each record.
    pub records: Vec<(Micros, (u16, u64))>,
}

/// A facility's response to a query for its current census.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CensusResponse {
    /// The facility.
    pub facility: EntityId,
    /// The time of the query. The response is checked only if no ADT event occurred afterwards.
    pub requested_at: Micros,
    /// Occupied beds per ward. Empty wards may be omitted.
    pub occupied: BTreeMap<String, u32>,
}

/// Text emitted by a node.
#[derive(Clone)]
pub struct CollectedText {
    /// The origin of the text, for example `trace of n1`.
    pub origin: String,
    /// The collected text.
    pub text: String,
}

impl std::fmt::Debug for CollectedText {
    /// Omits the text, which may contain leaked patient data (PHI-1).
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} ({} bytes)", self.origin, self.text.len())
    }
}

/// The numeric bounds that the properties check. Times are in simulated microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bounds {
    /// Maximum time from the acknowledgement of a critical result, or from healing, until the alert
    /// is delivered.
    pub alert_micros: Micros,
    /// Maximum time from healing until every shard has one open owner and all views agree.
    pub placement_micros: Micros,
    /// The period after `placement_micros` during which shards must not move.
    pub rest_micros: Micros,
    /// The number of shards that may still move during `rest_micros` because the client load has
    /// shifted.
    pub moves_max: usize,
    /// Maximum difference in shard count between the most and least loaded nodes after
    /// `rest_micros`.
    pub spread_max: usize,
    /// Maximum time from healing until client commands succeed again.
    pub service_micros: Micros,
    /// Maximum latency of a command once service has resumed.
    pub command_micros: Micros,
    /// Maximum time from healing until outboxes are empty and due timers have fired.
    pub drain_micros: Micros,
    /// Maximum time for which a connected node may believe it owns a shard that another node has
    /// claimed.
    pub stale_owner_micros: Micros,
    /// Maximum number of attempts per command.
    pub attempts_max: usize,
    /// Minimum goodput after healing, as a percentage of the goodput before the first fault.
    pub goodput_percent_min: u64,
}

const SECOND: Micros = MICROS_PER_SECOND.unsigned_abs();

impl Default for Bounds {
    fn default() -> Self {
        Self {
            alert_micros: 10 * SECOND,
            placement_micros: 30 * SECOND,
            rest_micros: 30 * SECOND,
            moves_max: 0,
            spread_max: 1,
            service_micros: 30 * SECOND,
            command_micros: 10 * SECOND,
            drain_micros: 30 * SECOND,
            stale_owner_micros: 10 * SECOND,
            attempts_max: 64,
            goodput_percent_min: 90,
        }
    }
}

impl Evidence {
    /// Returns whether no fault was active during an interval, or recently enough before it to
    /// still have an effect.
    pub(crate) fn is_undisturbed(&self, from: Micros, to: Micros) -> bool {
        let from = from.saturating_sub(self.bounds.rest_micros);
        !self.faults.iter().any(|fault| fault.overlaps(from, to))
    }
}
