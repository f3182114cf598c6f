//! This node's shard map, and forwarding of calls to shard owners. The map is derived from the
//! applied control plane state and needs no separate cache. It is replaced when the state's map
//! revision increases. A call that reaches a former owner is sent again using the newer map.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use actors_runtime::{Forward, ForwardError, Runtime};
use arc_swap::ArcSwapOption;
use bytes::Bytes;
use consensus_control::{ControlState, NodeLifecycle};
use futures::future::BoxFuture;
use node_rpc::peer::{CallOutcome, HandlerFuture, PeerError, PeerHandler, PeerId, PeerNetwork};
use schema_env::trace::{self, Label, LabelValue, Operation, Outcome, SpanContext};
use schema_types::cluster::{NodeId, ShardMap};
use schema_types::ids::ShardId;

use super::control::Control;

/// Counters of calls forwarded to other nodes.
#[derive(Debug, Default)]
pub(crate) struct RouterCounters {
    pub(crate) calls: AtomicU64,
    pub(crate) unreached: AtomicU64,
    pub(crate) lost: AtomicU64,
}

/// Routes calls to other nodes.
pub(crate) struct Router {
    node: NodeId,
    map: ArcSwapOption<ShardMap>,
    network: OnceLock<PeerNetwork>,
    peers: Mutex<BTreeMap<PeerId, String>>,
    pub(crate) counters: RouterCounters,
}

impl Router {
    pub(crate) fn new(node: NodeId) -> Arc<Self> {
        Arc::new(Self {
            node,
            map: ArcSwapOption::empty(),
            network: OnceLock::new(),
            peers: Mutex::default(),
            counters: RouterCounters::default(),
        })
    }

    /// Sets the network used for calls. Must be called only once.
    pub(crate) fn set_network(&self, network: PeerNetwork) {
        // A second call is a programming error. The first network is retained.
        drop(self.network.set(network));
    }

    pub(crate) fn network(&self) -> Option<&PeerNetwork> {
        self.network.get()
    }

    /// Updates the shard map and the peer addresses from the control plane.
    pub(crate) fn follow(&self, control: &Control) {
        let known = self.map.load().as_ref().map_or(0, |map| map.revision());
        let (map, peers) = control.read(|state| {
            let is_newer = state.map_revision() > known;
            (is_newer.then(|| state.shard_map()).flatten(), peers_of(state))
        });
        if let Some(map) = map {
            self.map.store(Some(Arc::new(map)));
        }
        let mut known = self.peers.lock().unwrap_or_else(PoisonError::into_inner);
        if *known != peers
            && let Some(network) = self.network.get()
        {
            network.set_peers(&peers);
            *known = peers;
        }
    }

    fn owner_of(&self, hash: u64) -> Option<NodeId> {
        self.map.load().as_ref().and_then(|map| map.place_of(hash).owner)
    }
}

/// Returns the addresses of all nodes that have not left.
fn peers_of(state: &ControlState) -> BTreeMap<PeerId, String> {
    let staying = state.nodes().iter().filter(|(_, node)| node.life != NodeLifecycle::Left);
    let peers = staying.map(|(id, node)| (PeerId::new(id.0), node.spec.internal_address.clone()));
    peers.collect()
}

impl Forward for Router {
    fn call(
        &self,
        hash: u64,
        call: Bytes,
        deadline_ms: u64,
    ) -> BoxFuture<'_, Result<Vec<u8>, ForwardError>> {
        let owner = self.owner_of(hash).filter(|owner| *owner != self.node);
        let peer = owner.map(|owner| PeerId::new(owner.0));
        Box::pin(async move {
            let (Some(peer), Some(network)) = (peer, self.network.get()) else {
                return Err(ForwardError::Unreached);
            };
            self.counters.calls.fetch_add(1, Ordering::Relaxed);
            let deadline = Duration::from_millis(deadline_ms);
            let Some(mut span) = trace::child(Operation::Forward) else {
                let answer = network.call(peer, &call, deadline).await;
                return answer.map_err(|error| self.classify_error(&error));
            };
            span.label(Label::Peer, LabelValue::Number(peer.number()));
            let traced = [&span.context().header(), &call[..]].concat();
            let answer = network.call(peer, &traced, deadline).await;
            let answer = answer.map_err(|error| self.classify_error(&error));
            span.end(forward_outcome(&answer));
            answer
        })
    }

    fn shard_at(&self, hash: u64) -> Option<ShardId> {
        self.map.load().as_ref().map(|map| map.place_of(hash).shard)
    }
}

impl Router {
    fn classify_error(&self, error: &PeerError) -> ForwardError {
        if let PeerError::Overloaded { retry_after_ms } = error {
            return ForwardError::Overloaded { retry_after_ms: u64::from(*retry_after_ms) };
        }
        if let PeerError::TooLarge { bytes, .. } = error {
            return ForwardError::TooLarge { bytes: *bytes };
        }
        match error.outcome() {
            CallOutcome::NotExecuted => {
                self.counters.unreached.fetch_add(1, Ordering::Relaxed);
                ForwardError::Unreached
            }
            CallOutcome::Unknown => {
                self.counters.lost.fetch_add(1, Ordering::Relaxed);
                ForwardError::Lost
            }
        }
    }
}

/// Returns the trace outcome of a forwarded call. The remote node records its work in its own span.
fn forward_outcome(answer: &Result<Vec<u8>, ForwardError>) -> Outcome {
    match answer {
        Ok(_) => Outcome::Done("answered"),
        Err(ForwardError::Unreached) => Outcome::Failed("unreached"),
        Err(ForwardError::Overloaded { .. }) => Outcome::Failed("overloaded"),
        Err(ForwardError::TooLarge { .. }) => Outcome::Failed("too-large"),
        Err(ForwardError::Lost) => Outcome::Failed("lost"),
    }
}

/// Serves calls to patient, device and facility actors from other nodes, which are authenticated
/// cluster members. A call that is part of the sender's trace is traced here as well.
pub(crate) struct EntityCalls(pub(crate) Runtime);

impl PeerHandler for EntityCalls {
    fn call(&self, _from: PeerId, request: Vec<u8>) -> HandlerFuture {
        let runtime = self.0.clone();
        Box::pin(async move {
            let (context, call) = SpanContext::split_header(&request);
            let tracer = runtime.tracer();
            let span = context.and_then(|context| tracer.continued(Operation::Serve, context));
            let Some(span) = span else { return Ok(runtime.serve_call(call).await) };
            let answer = span.around(Box::pin(runtime.serve_call(call))).await;
            span.end(Outcome::Done("answered"));
            Ok(answer)
        })
    }
}

#[cfg(test)]
#[path = "router_test.rs"]
mod tests;
