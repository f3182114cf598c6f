//! The identity of a node in its cluster. It is generated or requested once, stored in a file and
//! never reused on another disk: a node with an empty disk is a new node.

use std::path::Path;
use std::time::Duration;

use consensus_control::{JoinKey, NodeSpec};
use consensus_raft::ClusterId;
use schema_env::{Disk, Rng, read_file, replace_file};
use schema_types::cluster::NodeId;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::config::{ClusterConfig, Join, Membership};
use crate::error::ClusterError;

const FILE: &str = "cluster.json";
/// The maximum number of join attempts. `JOIN_PAUSE_MS` is the delay between them.
const JOIN_TRIES_MAX: u32 = 60;
const JOIN_PAUSE_MS: u64 = 1_000;

/// The persistent identity of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    /// The 16-byte cluster id, in hexadecimal.
    pub(crate) cluster: String,
    /// The node's id.
    node: u64,
    /// The idempotency key of the request to form or join the cluster.
    pub(crate) join_key: JoinKey,
    /// Whether this node formed the cluster.
    pub(crate) has_formed: bool,
    /// Whether the node has recorded that it left the cluster permanently.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_left: bool,
}

impl Identity {
    /// Reads the identity of a data directory. Returns `None` if it belongs to no cluster.
    ///
    /// # Errors
    /// Returns [`ClusterError::Identity`] if the file is corrupt.
    pub(crate) fn read(disk: &dyn Disk, data: &Path) -> Result<Option<Self>, crate::NodeError> {
        read(disk, data)
    }

    /// Records in the data directory that the node has left.
    pub(crate) fn leave(&self, disk: &dyn Disk, data: &Path) -> Result<(), crate::NodeError> {
        write(disk, data, &Self { has_left: true, ..self.clone() })
    }

    pub(crate) fn node(&self) -> NodeId {
        NodeId(self.node)
    }

    pub(crate) fn cluster(&self) -> Result<ClusterId, ClusterError> {
        let bytes = u128::from_str_radix(&self.cluster, 16).ok().map(u128::to_be_bytes);
        bytes.filter(|_| self.cluster.len() == 32).map(ClusterId).ok_or_else(|| {
            ClusterError::Identity { reason: "the cluster's id is not 32 digits".to_owned() }
        })
    }

    /// Returns the name under which the node claims shards and commits. Unlike a name chosen by an
    /// operator, it is never reused with another disk.
    pub(crate) fn store_name(&self) -> String {
        format!("node-{}", self.node)
    }

    /// Returns the client name of this node at a remote store.
    pub(crate) fn client_name(&self) -> String {
        format!("{}/{}", self.cluster, self.node)
    }
}

/// The body of a join request, in which a new node describes itself.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct JoinRequest {
    pub(crate) join_key: JoinKey,
    pub(crate) spec: NodeSpec,
}

/// The response to a join request.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct JoinResponse {
    pub(crate) cluster: String,
    pub(crate) node: u64,
}

impl JoinResponse {
    pub(crate) fn new(identity: &Identity, node: NodeId) -> Self {
        Self { cluster: identity.cluster.clone(), node: node.0 }
    }
}

/// Loads the identity of a data directory. Forms or joins a cluster if it has none.
pub(crate) async fn load_or_create(
    disk: &dyn Disk,
    rng: &dyn Rng,
    data: &Path,
    config: &ClusterConfig,
    spec: &NodeSpec,
) -> Result<Identity, crate::NodeError> {
    let known = read(disk, data)?;
    if let Some(identity) = known.as_ref().filter(|identity| identity.node != 0) {
        return Ok(identity.clone());
    }
    let draw = || {
        let mut key = [0; 16];
        rng.fill(&mut key);
        JoinKey::new(key)
    };
    let identity = match &config.membership {
        Membership::Form => {
            let cluster = format!("{:032x}", u128::from_be_bytes(draw().0));
            Identity { cluster, node: 1, join_key: draw(), has_formed: true, has_left: false }
        }
        Membership::Join(join) => {
            let join_key = known.map_or_else(draw, |identity| identity.join_key);
            let (cluster, has_formed, has_left) = (String::new(), false, false);
            let asking = Identity { cluster, node: 0, join_key, has_formed, has_left };
            // Persist the join key before using it, so that a node that crashes now retries with
            // the same key.
            write(disk, data, &asking)?;
            let answer =
                request_to_join(&**join, &JoinRequest { join_key, spec: spec.clone() }).await?;
            Identity { cluster: answer.cluster, node: answer.node, ..asking }
        }
    };
    identity.cluster()?;
    write(disk, data, &identity)?;
    Ok(identity)
}

async fn request_to_join(
    join: &dyn Join,
    request: &JoinRequest,
) -> Result<JoinResponse, ClusterError> {
    let not_let_in = |reason: String| ClusterError::NotLetIn { reason };
    let body = serde_json::to_value(request).map_err(|error| not_let_in(error.to_string()))?;
    let mut tries = 0;
    loop {
        tries += 1;
        match join.ask(Value::clone(&body)).await {
            Ok(answer) => {
                let answer = serde_json::from_value(answer);
                return answer.map_err(|_| not_let_in("the join response is malformed".to_owned()));
            }
            Err(error) if !error.may_repeat || tries >= JOIN_TRIES_MAX => {
                return Err(not_let_in(error.reason));
            }
            Err(error) => {
                tracing::info!(reason = %error.reason, "retrying the request to join the cluster");
                tokio::time::sleep(Duration::from_millis(JOIN_PAUSE_MS)).await;
            }
        }
    }
}

fn read(disk: &dyn Disk, data: &Path) -> Result<Option<Identity>, crate::NodeError> {
    let Some(bytes) = read_file(disk, &data.join(FILE))? else { return Ok(None) };
    let identity = serde_json::from_slice(&bytes);
    let damaged = |error: serde_json::Error| ClusterError::Identity { reason: error.to_string() };
    Ok(Some(identity.map_err(damaged)?))
}

fn write(disk: &dyn Disk, data: &Path, identity: &Identity) -> Result<(), crate::NodeError> {
    let damaged = |error: serde_json::Error| ClusterError::Identity { reason: error.to_string() };
    let bytes = serde_json::to_vec_pretty(identity).map_err(damaged)?;
    Ok(replace_file(disk, data, FILE, &bytes)?)
}
