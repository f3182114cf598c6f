//! Cluster status queries and commands for operators.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actors_audit::SignedTreeHead;
use actors_store::Store;
use consensus_control::command::{PolicyChange, TenantChange};
use consensus_control::registry::TenantServiceStatus;
use consensus_control::{
    Blob, Command, CommandReply, Digest32, Drain, Feature, NodeLifecycle, ShardEpoch,
};
use futures::future::BoxFuture;
use node_gateway::cluster_operations::{
    ClusterOperation, ClusterOperations, NodeReport, StoredPolicy,
};
use node_gateway::error::ApiError;
use schema_types::cluster::NodeId;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{ShardId, TenantId};
use serde_json::{Value, json};

use super::api_view::{self, ClusterView};
use super::control::{Control, ControlMachine, ProposalRefused};
use super::identity::{Identity, JoinRequest, JoinResponse};
use super::leader::Leader;
use super::lease::LeaseObserver;
use super::peer_status::{PeerReports, SelfReport};
use super::{anchors, upgrade};

/// The timeout for reading from the store whether an operator has put the upgrade on hold.
const HOLD_READ_TIMEOUT: Duration = Duration::from_millis(500);

/// The API names of the organisation statuses.
const STANDINGS: [(&str, TenantServiceStatus); 3] = [
    ("active", TenantServiceStatus::Active),
    ("suspended", TenantServiceStatus::Suspended),
    ("closed", TenantServiceStatus::Closed),
];

/// Returns the policies stored in the control plane.
pub(super) fn stored_policies(control: &Control) -> Vec<StoredPolicy> {
    control.read(|state| {
        let kept = state.policies().iter().map(|(name, policy)| StoredPolicy {
            name: name.clone(),
            version: policy.version,
            text: String::from_utf8_lossy(&policy.content.0).into_owned(),
        });
        kept.collect()
    })
}

/// The implementation of the operators' cluster API.
pub(crate) struct Operations {
    pub(crate) control: Control,
    pub(crate) leader: Arc<Leader>,
    pub(crate) identity: Identity,
    pub(crate) observer: Arc<LeaseObserver>,
    pub(crate) neighbours: Arc<PeerReports>,
    pub(crate) store: Arc<dyn Store>,
}

impl From<ProposalRefused> for ApiError {
    fn from(refused: ProposalRefused) -> Self {
        let ProposalRefused { code, word, message } = refused;
        let message = if word.is_empty() { message } else { format!("{word}: {message}") };
        Self::new(code, message)
    }
}

impl Operations {
    fn node(&self, named: &str) -> Result<NodeId, ApiError> {
        let found = self.control.read(|state| {
            let staying = state.nodes().iter().filter(|(_, node)| node.life != NodeLifecycle::Left);
            let by_name = staying.into_iter().find(|(_, node)| node.spec.name == named);
            let by_id =
                || named.parse().ok().map(NodeId).filter(|id| state.nodes().contains_key(id));
            by_name.map(|(id, _)| *id).or_else(by_id)
        });
        found.ok_or_else(|| ApiError::bad_request("there is no such node").with_status(404))
    }

    fn holding(&self, shard: u16) -> Result<ShardEpoch, ApiError> {
        let shard = ShardId(shard);
        let found = self.control.read(|state| {
            state.shards().get(&shard).map(|record| ShardEpoch { shard, epoch: record.epoch })
        });
        found.ok_or_else(|| ApiError::bad_request("there is no such shard").with_status(404))
    }

    async fn join(&self, request: Value) -> Result<Value, ApiError> {
        let request: JoinRequest = serde_json::from_value(request)
            .map_err(|_| ApiError::bad_request("the body is not a valid join request"))?;
        let JoinRequest { join_key, spec } = request;
        if self.control.read(|state| state.cluster().is_none()) {
            // This node is still joining the cluster itself, so the caller should retry.
            return Err(ApiError::new(ErrorCode::ClusterNoQuorum, "no cluster is formed yet"));
        }
        let answer = self.control.propose(Command::JoinNode { join_key, spec }).await?;
        let CommandReply::Node(node) = answer else {
            return Err(ApiError::new(ErrorCode::ClusterRefused, "no node id was assigned"));
        };
        serde_json::to_value(JoinResponse::new(&self.identity, node))
            .map_err(|_| ApiError::new(ErrorCode::ClusterRefused, "no node id was assigned"))
    }

    /// Activates the pending features. Fails if any node still runs an earlier release.
    async fn finish_upgrade(&self) -> Result<Value, ApiError> {
        let (waiting, lagging) =
            self.control.read(|state| (upgrade::waiting(state), upgrade::lagging(state)));
        if !lagging.is_empty() {
            let reason = format!("an earlier release still runs on {}", lagging.join(", "));
            return Err(ApiError::new(ErrorCode::ClusterRefused, reason));
        }
        upgrade::set_held(&*self.store, false).await?;
        for feature in waiting {
            self.control.propose(Command::ActivateFeature(feature)).await?;
        }
        Ok(result_to_json(CommandReply::Done))
    }

    fn split_point(&self, shard: u16, at: Option<u64>) -> Result<u64, ApiError> {
        let middle = || {
            let range = self
                .control
                .read(|state| state.shards().get(&ShardId(shard)).map(|record| record.range));
            range.and_then(schema_types::cluster::HashRange::middle)
        };
        at.or_else(middle).ok_or_else(|| ApiError::bad_request("the shard cannot be split"))
    }

    /// Builds the command that stores the next version of a policy. The control plane detects
    /// concurrent changes.
    fn policy(&self, name: String, text: String) -> Command {
        let known = self.control.read(|state| state.policies().get(&name).map(|one| one.version));
        let content = Blob(text.into_bytes());
        let (version, digest) = (known.unwrap_or(0) + 1, Digest32::of(&content.0));
        Command::PutPolicy(PolicyChange { name, version, digest, content })
    }

    fn tenant(&self, name: &str, standing: &str) -> Result<Command, ApiError> {
        let standing = STANDINGS.iter().find(|(word, _)| *word == standing);
        let reason = "standing must be active, suspended or closed";
        let (_, standing) = *standing.ok_or_else(|| ApiError::bad_request(reason))?;
        let tenant = TenantId::new(name);
        let known = self.control.read(|state| state.tenants().get(&tenant).cloned());
        let (revision, settings) =
            known.map_or_else(|| (0, Blob::default()), |known| (known.revision, known.settings));
        let revision = revision + 1;
        Ok(Command::PutTenant(TenantChange { tenant, revision, standing, settings }))
    }

    async fn command(&self, operation: ClusterOperation) -> Result<Command, ApiError> {
        Ok(match operation {
            ClusterOperation::Join(_)
            | ClusterOperation::HoldUpgrade
            | ClusterOperation::FinishUpgrade => {
                return Err(ApiError::bad_request("this operation is not a control plane command"));
            }
            ClusterOperation::Drain { node, is_for_good } => {
                let drain = if is_for_good { Drain::ForGood } else { Drain::ForRestart };
                Command::DrainNode { node: self.node(&node)?, drain, incarnation: None }
            }
            ClusterOperation::Resume { node } => Command::ResumeNode { node: self.node(&node)? },
            ClusterOperation::Leave { node } => Command::RemoveNode { node: self.node(&node)? },
            ClusterOperation::Move { shard, to } => {
                Command::MoveShard { holding: self.holding(shard)?, to: self.node(&to)? }
            }
            ClusterOperation::Cancel { shard } => Command::CancelMove(self.holding(shard)?),
            ClusterOperation::Split { shard, at } => {
                let holding = self.holding(shard)?;
                Command::SplitShard { holding, at: self.split_point(shard, at)? }
            }
            ClusterOperation::Merge { lower, upper } => {
                let (lower, upper) = (self.holding(lower)?, self.holding(upper)?);
                Command::MergeShards { lower, upper }
            }
            ClusterOperation::PutPolicy { name, text } => self.policy(name, text),
            ClusterOperation::PutTenant { name, standing } => self.tenant(&name, &standing)?,
        })
    }
}

fn result_to_json(answer: CommandReply) -> Value {
    match answer {
        CommandReply::Done => json!({ "done": true }),
        CommandReply::Node(node) => json!({ "done": true, "node": node.0 }),
        CommandReply::Shard(ShardEpoch { shard, epoch }) => {
            json!({ "done": true, "shard": shard.0, "epoch": epoch.0 })
        }
    }
}

impl ClusterOperations for Operations {
    fn nodes(&self) -> Vec<Value> {
        let now_ms = (self.control.monotonic_ms(), self.control.now().unix_micros() / 1_000);
        let seen = ClusterView { leader: &self.leader, observer: &self.observer, now_ms };
        self.control.read(|state| api_view::nodes(state, &seen))
    }

    fn shards(&self) -> Vec<Value> {
        self.control.plane.read(|machine| api_view::shards(&machine.state, &machine.story))
    }

    fn happened(&self) -> u64 {
        self.control.plane.read(|machine| machine.story.happened)
    }

    fn recent_shard_events(&self, shard: u16) -> Vec<Value> {
        let story = |machine: &ControlMachine| {
            api_view::recent_shard_events(&machine.state, &machine.story, shard)
        };
        self.control.plane.read(story)
    }

    fn node_reports(&self) -> BoxFuture<'_, BTreeMap<u64, NodeReport>> {
        Box::pin(async move {
            let reports = self.neighbours.current_reports().await;
            let leader = reports.values().find(|report| !report.matched.is_empty());
            let newest = reports.values().filter_map(|report| report.last_index).max();
            let nodes: Vec<NodeId> =
                self.control.read(|state| state.nodes().keys().copied().collect());
            let report_of = |node: NodeId| {
                let own = reports.get(&node);
                let matched = || leader.and_then(|leader| leader.matched.get(&node.0)).copied();
                let applied = own.and_then(|own| own.applied_index).or_else(matched);
                let behind = newest.zip(applied).map(|(newest, at)| newest.saturating_sub(at));
                let role = own.map(|own| own.role.clone()).filter(|role| !role.is_empty());
                NodeReport { pace: own.map(|own| own.pace.clone()), role, behind }
            };
            nodes.into_iter().map(|node| (node.0, report_of(node))).collect()
        })
    }

    fn audit_anchors(&self) -> Vec<SignedTreeHead> {
        anchors::anchored_heads(&self.control)
    }

    fn handles_alerts(&self) -> bool {
        self.control.read(|state| state.is_active(Feature::ALERTS_HANDLED))
    }

    fn policies(&self) -> Vec<StoredPolicy> {
        stored_policies(&self.control)
    }

    fn tenants(&self) -> Vec<Value> {
        self.control.read(|state| {
            let views = state.tenants().iter().map(|(name, tenant)| {
                let standing = STANDINGS.iter().find(|(_, known)| *known == tenant.standing);
                json!({
                    "tenant": name.as_str(),
                    "standing": standing.map(|(word, _)| word),
                    "revision": tenant.revision,
                })
            });
            views.collect()
        })
    }

    fn control(&self) -> BoxFuture<'_, Value> {
        Box::pin(async move {
            let reports = self.neighbours.current_reports().await;
            let reasons: Vec<&String> = reports
                .values()
                .find_map(|report: &SelfReport| report.reasons.as_ref())
                .into_iter()
                .flatten()
                .collect();
            let raft = match self.control.plane.status().await {
                Err(error) => json!({ "error": error.to_string(), "decides": false }),
                Ok(status) => self.control.read(|state| {
                    api_view::raft(&status, |node| self.leader.is_alive(state, node))
                }),
            };
            // Read the hold with a timeout, because operators also need this status while the store
            // is unavailable.
            let is_held = tokio::time::timeout(HOLD_READ_TIMEOUT, upgrade::is_held(&*self.store));
            let is_held = is_held.await.ok().and_then(Result::ok);
            self.control.plane.read(|ControlMachine { state, story, .. }| {
                let waiting: Vec<_> =
                    upgrade::waiting(state).iter().map(Feature::to_string).collect();
                let features = state.features().iter().map(ToString::to_string);
                json!({
                    "raft": raft,
                    "map_revision": state.map_revision(),
                    "features": features.collect::<Vec<String>>(),
                    "upgrade": {
                        "waiting": waiting,
                        "lagging": upgrade::lagging(state),
                        "held": is_held,
                    },
                    "leads_here": self.leader.plan().is_some(),
                    "reasons": reasons,
                    "moves_at_once_max": self.leader.moves_at_once_max(),
                    "events": api_view::events(state, story),
                })
            })
        })
    }

    fn operate(&self, operation: ClusterOperation) -> BoxFuture<'_, Result<Value, ApiError>> {
        Box::pin(async move {
            if let ClusterOperation::Join(request) = operation {
                return self.join(request).await;
            }
            if operation == ClusterOperation::FinishUpgrade {
                return self.finish_upgrade().await;
            }
            if operation == ClusterOperation::HoldUpgrade {
                upgrade::set_held(&*self.store, true).await?;
                return Ok(result_to_json(CommandReply::Done));
            }
            let command = self.command(operation).await?;
            Ok(result_to_json(self.control.propose(command).await?))
        })
    }
}
