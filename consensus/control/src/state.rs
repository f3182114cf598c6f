//! The control plane state, built by applying events in order (DET-1). It uses only ordered
//! collections, so the same commands produce the same bytes on every node.

use std::collections::{BTreeMap, BTreeSet};

use schema_types::cluster::{NodeId, ShardMap};
use schema_types::ids::{ShardId, TenantId};
use serde::{Deserialize, Serialize};

use crate::bytes::JoinKey;
use crate::event::{Event, ShardChange};
use crate::feature::Feature;
use crate::limits::{NODES_LEFT_MAX, NODES_MAX, SHARD_IDS_MAX, SHARDS_MAX};
use crate::node::{Node, NodeLifecycle, NodeSpec};
use crate::registry::{AuditHead, Policy, Tenant};
use crate::shard::Shard;
use crate::stored;
use crate::table::ShardTable;
use crate::timeouts::Timeouts;

/// The formation parameters and cluster-wide settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cluster {
    /// The idempotency key of the formation request.
    pub join_key: JoinKey,
    /// The initial number of equal-sized shards.
    pub shards_at_first: u16,
    /// The cluster's timeouts.
    pub timeouts: Timeouts,
    /// The revision of the shard map, incremented by each change.
    pub map_revision: u64,
    /// The id of the next node.
    pub(crate) node_next: u64,
    /// The id of the next shard. It exceeds the largest valid id once all ids are used.
    pub(crate) shard_next: u32,
}

/// The replicated state machine of the control plane.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ControlState {
    pub(crate) cluster: Option<Cluster>,
    pub(crate) features: BTreeSet<Feature>,
    pub(crate) nodes: BTreeMap<NodeId, Node>,
    pub(crate) shards: ShardTable,
    pub(crate) tenants: BTreeMap<TenantId, Tenant>,
    pub(crate) policies: BTreeMap<String, Policy>,
    pub(crate) audit_heads: BTreeMap<ShardId, AuditHead>,
}

/// The serialised state, which omits the indexes.
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredState {
    cluster: Option<Cluster>,
    features: BTreeSet<Feature>,
    #[serde(with = "stored::rows")]
    nodes: BTreeMap<NodeId, Node>,
    #[serde(with = "stored::rows")]
    shards: BTreeMap<ShardId, Shard>,
    #[serde(with = "stored::rows")]
    tenants: BTreeMap<TenantId, Tenant>,
    policies: BTreeMap<String, Policy>,
    #[serde(with = "stored::rows")]
    audit_heads: BTreeMap<ShardId, AuditHead>,
}

impl StoredState {
    pub(crate) fn from_state(state: &ControlState) -> Self {
        Self {
            cluster: state.cluster.clone(),
            features: state.features.clone(),
            nodes: state.nodes.clone(),
            shards: state.shards.records().clone(),
            tenants: state.tenants.clone(),
            policies: state.policies.clone(),
            audit_heads: state.audit_heads.clone(),
        }
    }

    pub(crate) fn into_state(self) -> ControlState {
        ControlState {
            cluster: self.cluster,
            features: self.features,
            nodes: self.nodes,
            shards: ShardTable::new(self.shards),
            tenants: self.tenants,
            policies: self.policies,
            audit_heads: self.audit_heads,
        }
    }
}

impl ControlState {
    /// Creates the state of a cluster that has not been formed yet.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Applies one event.
    pub(crate) fn evolve(&mut self, event: &Event) {
        match event {
            Event::ClusterFormed { join_key, shards, timeouts, shard_next } => {
                self.cluster = Some(Cluster {
                    join_key: *join_key,
                    shards_at_first: *shards,
                    timeouts: *timeouts,
                    map_revision: 0,
                    node_next: 1,
                    shard_next: *shard_next,
                });
            }
            Event::FeatureActivated(feature) => {
                self.features.insert(*feature);
            }
            Event::NodeForgotten { node } => {
                self.nodes.remove(node);
            }
            Event::TenantChanged { tenant, record } => {
                self.tenants.insert(tenant.clone(), record.clone());
            }
            Event::PolicyChanged { name, record } => {
                self.policies.insert(name.clone(), record.clone());
            }
            Event::AuditHeadAnchored { shard, head } => {
                self.audit_heads.insert(*shard, head.clone());
            }
            Event::TimeoutsSet(timeouts) => self.evolve_cluster(|it| it.timeouts = *timeouts),
            Event::NodeChanged { node, record, .. } => {
                self.nodes.insert(*node, (**record).clone());
                let next = node.0.saturating_add(1);
                self.evolve_cluster(|cluster| cluster.node_next = cluster.node_next.max(next));
            }
            Event::ShardChanged { shard, record, .. } => self.evolve_shard(*shard, record),
            Event::ShardRetired { shard, .. } => {
                self.shards.remove(*shard);
                self.evolve_cluster(|cluster| cluster.map_revision += 1);
            }
        }
    }

    fn evolve_cluster(&mut self, change: impl FnOnce(&mut Cluster)) {
        if let Some(cluster) = &mut self.cluster {
            change(cluster);
        }
    }

    fn evolve_shard(&mut self, shard: ShardId, record: &Shard) {
        debug_assert!(record.invariant_violation().is_none(), "{:?}", record.invariant_violation());
        let before = self.shards.get(shard);
        debug_assert!(
            before.is_none_or(|before| before.epoch < record.epoch
                || (before.epoch == record.epoch
                    && (before.owner == record.owner || record.owner.is_none()))),
            "each epoch has one owner, and epochs increase (OWN-1)"
        );
        let next = u32::from(shard.0) + 1;
        self.shards.put(shard, record.clone());
        self.evolve_cluster(|cluster| {
            cluster.map_revision += 1;
            cluster.shard_next = cluster.shard_next.max(next);
        });
    }

    /// Returns the cluster-wide settings, or `None` before the cluster is formed.
    #[must_use]
    pub fn cluster(&self) -> Option<&Cluster> {
        self.cluster.as_ref()
    }

    /// Returns the cluster's timeouts.
    #[must_use]
    pub fn timeouts(&self) -> Timeouts {
        self.cluster.as_ref().map_or_else(Timeouts::default, |cluster| cluster.timeouts)
    }

    /// Returns whether the feature is active, so that its commands are accepted.
    #[must_use]
    pub fn is_active(&self, feature: Feature) -> bool {
        feature == Feature::BASE || self.features.contains(&feature)
    }

    /// Returns the active features, excluding `Feature::BASE`.
    #[must_use]
    pub fn features(&self) -> &BTreeSet<Feature> {
        &self.features
    }

    /// Returns an active feature that the node does not support, if any. Such a node cannot take
    /// part in the cluster.
    #[must_use]
    pub fn first_missing_feature(&self, spec: &NodeSpec) -> Option<Feature> {
        self.features.iter().find(|feature| !spec.features.contains(feature)).copied()
    }

    /// Returns all listed nodes, including those that have left.
    #[must_use]
    pub fn nodes(&self) -> &BTreeMap<NodeId, Node> {
        &self.nodes
    }

    /// Returns all shards by id.
    #[must_use]
    pub fn shards(&self) -> &BTreeMap<ShardId, Shard> {
        self.shards.records()
    }

    /// Returns all shards in hash order.
    pub fn shards_in_order(&self) -> impl Iterator<Item = (ShardId, &Shard)> {
        self.shards.in_order()
    }

    /// Returns the shard that contains the hash, or `None` before the cluster is formed.
    #[must_use]
    pub fn shard_at(&self, hash: u64) -> Option<ShardId> {
        self.shards.at(hash)
    }

    /// Returns the shards that a node owns, open or not, without scanning other shards.
    pub fn owned_by(&self, node: NodeId) -> impl Iterator<Item = ShardId> {
        self.shards.owned_by(node)
    }

    /// Returns the shards that are not open.
    #[must_use]
    pub fn not_open(&self) -> &BTreeSet<ShardId> {
        self.shards.not_open()
    }

    /// Builds the shard map for routing, or returns `None` before the cluster is formed. This scans
    /// all shards, so only call it when [`Self::map_revision`] has changed.
    #[must_use]
    pub fn shard_map(&self) -> Option<ShardMap> {
        self.shards.to_map(self.map_revision())
    }

    /// Returns the revision of the shard map, which increases with each change.
    #[must_use]
    pub fn map_revision(&self) -> u64 {
        self.cluster.as_ref().map_or(0, |cluster| cluster.map_revision)
    }

    /// Returns the tenants.
    #[must_use]
    pub fn tenants(&self) -> &BTreeMap<TenantId, Tenant> {
        &self.tenants
    }

    /// Returns the policies by name, including withdrawn ones.
    #[must_use]
    pub fn policies(&self) -> &BTreeMap<String, Policy> {
        &self.policies
    }

    /// Returns the latest recorded tree head of each audit log, including those of shards retired
    /// by a merge.
    #[must_use]
    pub fn audit_heads(&self) -> &BTreeMap<ShardId, AuditHead> {
        &self.audit_heads
    }

    /// Checks all invariants by scanning the entire state. Used by tests, when loading a snapshot
    /// and by the planner's checks.
    ///
    /// # Errors
    /// Returns a description of the first violation found.
    pub fn validate(&self) -> Result<(), String> {
        if self.cluster.is_none() && (!self.nodes.is_empty() || self.shards.len() > 0) {
            return Err("there are nodes or shards, but no cluster was formed".to_owned());
        }
        if let Some(fault) = self.shards.invariant_violation() {
            return Err(fault);
        }
        for (shard, record) in self.shards.records() {
            let source = record.source().map(|source| source.node);
            let is_alive = |node: &NodeId| self.nodes.get(node).is_some_and(Node::is_alive);
            if record.owner.iter().chain(&source).any(|node| !is_alive(node)) {
                return Err(format!("shard {} depends on a node that is not up", shard.0));
            }
        }
        self.validate_limits()
    }

    fn validate_limits(&self) -> Result<(), String> {
        let left = self.nodes.values().filter(|node| node.life == NodeLifecycle::Left).count();
        let (staying, shards) = (self.nodes.len() - left, self.shards.len());
        if staying > NODES_MAX || left > NODES_LEFT_MAX || shards > SHARDS_MAX {
            return Err("more nodes or shards than the limits allow".to_owned());
        }
        let Some(cluster) = &self.cluster else { return Ok(()) };
        let last_node = self.nodes.keys().next_back().map_or(0, |node| node.0);
        let last_shard = self.shards.records().keys().next_back().map_or(0, |shard| shard.0);
        let is_past = cluster.node_next > last_node && cluster.shard_next > u32::from(last_shard);
        if shards == 0 || !is_past || cluster.shard_next > SHARD_IDS_MAX {
            return Err("an id could be assigned twice".to_owned());
        }
        Ok(())
    }
}

pub(crate) fn changes_ranges(events: &[Event]) -> bool {
    use ShardChange::{Merged, Split};
    events.iter().any(|event| {
        matches!(
            event,
            Event::ClusterFormed { .. } | Event::ShardChanged { change: Split | Merged, .. }
        )
    })
}
