//! Cluster formation by the first member, on a new store or on a store whose control plane was
//! lost.

use actors_runtime::SubmitError;
use consensus_control::command::{ExistingShardLayout, Formation};
use consensus_control::{Command, NodeSpec};
use consensus_raft::{MembershipError, ReadError};
use schema_types::cluster::Epoch;

use super::super::config::ClusterConfig;
use super::super::control::ControlMachine;
use super::super::identity::Identity;
use super::{MemberShared, pause, propose_until_decided};
use crate::error::ClusterError;

/// Builds the formation proposal from the store's existing shards, starting above every stored
/// epoch.
pub(super) async fn formation(
    shared: &MemberShared,
    config: &ClusterConfig,
    identity: &Identity,
    spec: &NodeSpec,
) -> Result<Formation, ClusterError> {
    let in_use = |reason: String| ClusterError::StoreInUse { reason };
    // Use the Raft log to determine whether the cluster is new. The state may show no cluster on a
    // restarted node, which may not yet know how much of its log is committed.
    let status = shared.control.plane.status().await.map_err(|error| in_use(error.to_string()))?;
    let runtime = &shared.runtime;
    let count = runtime.shards();
    let (join_key, first, timeouts) = (identity.join_key, spec.clone(), config.timeouts);
    let formation = Formation {
        join_key,
        first,
        shards: count.0,
        epoch_floor: Epoch(0),
        timeouts,
        taken_over: ExistingShardLayout::default(),
    };
    let layout = match status.last_log_index {
        None => runtime.take_over().await,
        Some(_) => runtime.layout().await,
    };
    match layout {
        Ok(layout) => {
            let taken_over =
                ExistingShardLayout::from_ranges(&layout.ranges, count, layout.next_id);
            Ok(Formation { epoch_floor: layout.epoch, taken_over, ..formation })
        }
        // The shard layout cannot be read, but it is not needed if the cluster is already formed.
        // Use zero shards as a placeholder: if the cluster is not formed after all, the control
        // plane rejects the proposal.
        Err(_) if status.last_log_index.is_some() => Ok(Formation { shards: 0, ..formation }),
        Err(SubmitError::Damaged { place }) => Err(in_use(format!("cannot read {place} from it"))),
        Err(error) => Err(in_use(error.to_string())),
    }
}

/// Forms the cluster, unless it is formed already.
pub(super) async fn form(shared: &MemberShared, formation: Formation) -> Result<(), String> {
    loop {
        match shared.control.plane.initialize().await {
            Ok(()) | Err(MembershipError::AlreadyInitialized) => break,
            Err(MembershipError::Stopped { reason }) => return Err(reason),
            Err(_) => pause().await,
        }
    }
    // Use a linearizable read: the local state may be stale, and a restarted node has applied
    // nothing yet.
    loop {
        let is_formed = |machine: &ControlMachine| machine.state.cluster().is_some();
        match shared.control.plane.read_linearizable(is_formed).await {
            Ok(true) => return Ok(()),
            Ok(false) => break,
            Err(ReadError::Stopped { reason }) => return Err(reason.to_string()),
            Err(ReadError::NotConfirmed | ReadError::Overloaded { .. }) => pause().await,
        }
    }
    propose_until_decided(shared, Command::FormCluster(formation)).await
}
