//! The properties that the simulator and chaos tests check after a run. Each file has one property
//! and names the invariant that it enforces. Checkers are pure functions from a run's [`Evidence`]
//! to violations. They use no clock or I/O, except that [`read_durable`] reads through the store
//! port.

mod commits;
mod durable;
mod evidence;
mod findings;
mod history;
pub mod limits;
mod lookup;
pub mod oracle;
pub mod properties;
mod registry;
mod stored_rows;

// The test fixture is shared with the example, which refers to this crate by its external name.
#[cfg(test)]
extern crate self as sim_checks;
#[cfg(test)]
mod testing;

pub use commits::{CommitEntry, CommitLog, CommitWrites, RecordingStore, WorldClock};
pub use durable::{AuditLog, Durable, read_durable};
pub use evidence::{
    AccessDenialReason, AlertSubscription, AliveNode, AuditEvidence, AuditFeedEvidence,
    BarredAccess, Bounds, CensusResponse, ClusterSample, CollectedText, DeliveredAlertChange,
    DeviceReading, Evidence, Gauge, InjectedFault, NodeSample, RaftSample, ReceivedAlert,
    ShardView,
};
pub use findings::{Figure, Findings, Unchecked, Violation};
pub use history::{
    Certainty, ClientId, ClientReply, Micros, Operation, OperationKind, Outcome, ReadState,
    ReportedValue,
};
pub use lookup::Lookup;
pub use registry::{Cost, PROPERTIES, Property, check_all};
pub use stored_rows::{Events, JournalRow, StoredSnapshot};
