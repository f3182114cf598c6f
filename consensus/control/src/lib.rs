//! The control plane as a pure state machine. It tracks cluster membership, which node should own
//! each range of the hash space in which epoch, and shard hand-offs between nodes. It uses no
//! clock, randomness, I/O or patient data. Raft replicates its commands, and nodes act on its
//! state.
//!
//! - [`ControlState::apply_bytes`] applies one proposal from the log. [`ControlState::encode`] and
//!   [`ControlState::decode`] write and read snapshots.
//! - [`ControlState::due_actions`] returns a node's next steps, and [`DueStep::done_by`] builds the
//!   report for a completed step.
//! - [`Watchdog::find_overdue`] finds overdue hand-offs and the commands that unblock them.
//!
//! This state is only the intended assignment. The `own/{shard}` rows in the store decide which
//! node can commit (OWN-1).

pub mod bytes;
pub mod codec;
pub mod command;
mod decide;
pub mod due;
pub mod event;
pub mod feature;
pub mod limits;
pub mod node;
pub mod refusal;
pub mod registry;
pub mod shard;
pub mod state;
mod stored;
mod table;
mod timeouts;
pub mod watchdog;

pub use bytes::{Blob, Digest32, JoinKey, PublicKey};
pub use codec::{DecodeError, EncodeError};
pub use command::{Command, ExistingShardLayout, Proposal};
pub use due::{DueStep, WaitingShard, WaitsFor};
pub use event::{CommandReply, Event, Outcome};
pub use feature::Feature;
pub use node::{Drain, Node, NodeLifecycle, NodeSpec, NodeState};
pub use refusal::{Ignored, Refusal};
pub use shard::{HandOff, HandOffCause, ReleasingOwner, Shard, ShardEpoch, Step};
pub use state::ControlState;
pub use timeouts::Timeouts;
pub use watchdog::{Overdue, Watchdog};
