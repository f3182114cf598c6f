//! The interface for forwarding calls to other nodes. Connections and shard ownership are handled
//! elsewhere.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures::future::BoxFuture;
use schema_types::ids::ShardId;

use crate::cluster::order::Order;

/// The reason why a forwarded call produced no response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ForwardError {
    /// The call was not sent, because the shard has no owner or the owner is unreachable.
    Unreached,
    /// The owner has no capacity. The call had no effect.
    Overloaded {
        /// The time to wait before retrying.
        retry_after_ms: u64,
    },
    /// The call exceeds the transport's size limit. It had no effect.
    TooLarge {
        /// The size of the call.
        bytes: usize,
    },
    /// The call was sent, but its outcome is unknown.
    Lost,
}

/// The transport for calls to other nodes.
pub trait Forward: Send + Sync + 'static {
    /// Sends a call to the owner of `hash` ([`crate::Runtime::serve_call`]) and returns the
    /// response.
    fn call(
        &self,
        hash: u64,
        call: Bytes,
        deadline_ms: u64,
    ) -> BoxFuture<'_, Result<Vec<u8>, ForwardError>>;

    /// Returns the shard that contains `hash` according to the cluster's shard plan, whichever node
    /// serves it.
    fn shard_at(&self, hash: u64) -> Option<ShardId>;
}

/// The transport to other nodes, and the ordering of commands that may need to be forwarded.
#[derive(Default)]
pub(crate) struct Peers {
    forward: OnceLock<Arc<dyn Forward>>,
    pub(crate) order: Arc<Order>,
}

impl Peers {
    /// Returns the transport, or `None` on a standalone node.
    pub(crate) fn forward(&self) -> Option<&Arc<dyn Forward>> {
        self.forward.get()
    }

    /// Installs the transport. Only the first call has an effect.
    pub(crate) fn set_forwarder(&self, forward: Arc<dyn Forward>) {
        drop(self.forward.set(forward));
    }
}
