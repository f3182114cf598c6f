//! Cluster membership. The node learns from the control plane which shards it should own, claims
//! them in the store, and forwards requests for other shards to their owners.
//!
//! | module | responsibility |
//! |---|---|
//! | `governance` | policies and organisations, used by the node's access control |
//! | `identity` | the cluster and node ids of a data directory; forming and joining a cluster |
//! | `control` | proposals to the control plane, and its state machine inside Raft |
//! | `lease` | this node's liveness lease in the store, and monitoring of other nodes' leases |
//! | `agent` | performs this node's steps in shard hand-offs (OWN-1, LIVE-1) |
//! | `anchors` | anchors audit heads in the Raft state (AUD-2) |
//! | `leader` | leader-only duties: members, voters, expired leases, placement, watchdog |
//! | `router` | the shard map, and calls to the owners of shards |
//! | `peer_status` | status reported by the other nodes, fetched on demand |
//! | `history` | the history of recent cluster events, identical on every node |
//! | `upgrade` | pending features, and the record format version that all nodes can read (UPG-1) |
//! | `api_view`, `operations` | cluster status and commands for operators |
//! | `member` | starts and stops these components |
//!
//! Every component reconciles against the currently applied control plane state. A crash or a lost
//! message therefore leaves nothing half done: the next iteration finds the same work. Raft holds
//! only the desired assignment. The owner row in the store alone decides whether a node may commit
//! (OWN-1).

mod agent;
mod anchors;
mod api_view;
mod config;
mod control;
mod governance;
mod history;
mod identity;
mod leader;
mod lease;
mod loads;
mod member;
mod operations;
mod peer_status;
mod router;
mod upgrade;

pub use crate::error::ClusterError;
pub use config::{ClusterConfig, Drill, InProcessJoin, Join, JoinError, Membership, StepPhase};
pub use consensus_control::{Step, Timeouts};
pub(crate) use governance::Governance;
pub(crate) use identity::{Identity, load_or_create};
pub(crate) use member::{Member, MemberParts, RAFT_FOLDER};
pub use node_rpc::peer::{PeerSecurity, TlsFiles};
