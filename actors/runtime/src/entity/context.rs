//! What an entity's actor has of its node.

use std::sync::Arc;

use crate::commit::core::Core;
use crate::entity::access::AccessControl;
use crate::entity::holds::Holds;
use crate::rows::known_states::KnownStates;

/// The node as its actors see it.
pub(crate) struct NodeContext {
    pub(crate) core: Arc<Core>,
    /// Who may do what.
    pub(crate) access: AccessControl,
    /// The entities that are held for groups of other nodes.
    pub(crate) holds: Holds,
    /// States of other entities, as last read.
    pub(crate) known_states: Arc<KnownStates>,
}
