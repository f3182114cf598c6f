//! The node services available to an entity's actor.

use std::sync::Arc;

use crate::commit::core::Core;
use crate::entity::access::AccessControl;
use crate::entity::holds::Holds;
use crate::rows::state_cache::StateCache;

/// The node state shared by all entity actors.
pub(crate) struct NodeContext {
    pub(crate) core: Arc<Core>,
    /// Access control.
    pub(crate) access: AccessControl,
    /// The local entities that are locked for atomic groups coordinated by other nodes.
    pub(crate) holds: Holds,
    /// A cache of the states of other entities.
    pub(crate) known_states: Arc<StateCache>,
}
