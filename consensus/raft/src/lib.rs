//! Raft replication for the control plane: a replicated [`Machine`] behind a small handle,
//! [`ControlPlane`]. openraft is an implementation detail; its types appear neither in the public
//! API nor in the disk and network formats. The replicated state machine is defined in
//! `consensus/control`.

mod batcher;
mod codec;
mod config;
#[cfg(test)]
mod conformance_test;
mod control_plane;
mod core;
mod error;
mod files;
mod handler;
pub mod limits;
mod log;
mod log_store;
mod machine;
mod membership;
mod net;
mod network;
mod node;
mod raft_types;
mod records;
mod runtime;
mod snapshot_file;
mod state_machine;
mod status;
mod stop;
mod storage;
mod transport;
mod worker;

pub use config::{ClusterId, Config, Environment, Execution, Incarnation, Options};
pub use control_plane::ControlPlane;
pub use error::{IdReused, MembershipError, ProposeError, ReadError, StartError, StopReason};
pub use machine::{Machine, RestoreError};
pub use status::{MemberStatus, Role, Status};
pub use storage::inspect;
pub use transport::{Connecting, Connection, PlainTransport, Transport};
