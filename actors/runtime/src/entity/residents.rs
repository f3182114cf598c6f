//! The node's resident entities, grouped by kind, and the trait for hosted entity kinds.

use std::sync::Arc;

use actors_core::Entity;
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::commit::core::Core;
use crate::entity::access::AccessControl;
use crate::entity::context::NodeContext;
use crate::entity::holds::Holds;
use crate::entity::registry::ActorRegistry;
use crate::entity::supervision::Supervision;

/// A node's actors and their shared state.
#[doc(hidden)]
pub struct Entities {
    pub(crate) core: Arc<Core>,
    pub(crate) context: Arc<NodeContext>,
    pub(crate) patients: ActorRegistry<Patient>,
    pub(crate) devices: ActorRegistry<Device>,
    pub(crate) facilities: ActorRegistry<Facility>,
    pub(crate) supervision: Arc<Supervision>,
}

impl Entities {
    pub(crate) fn new(core: Arc<Core>) -> Self {
        let access = AccessControl::new(Arc::clone(&core.clock));
        let context = NodeContext {
            core: Arc::clone(&core),
            access,
            holds: Holds::default(),
            known_states: Arc::default(),
        };
        Self {
            context: Arc::new(context),
            patients: ActorRegistry::new(&core),
            devices: ActorRegistry::new(&core),
            facilities: ActorRegistry::new(&core),
            supervision: Arc::default(),
            core,
        }
    }
}

/// An entity kind that this node hosts. Commands and replies travel between nodes, see
/// [`crate::remote`].
pub trait HostedEntity:
    Entity<Command: Clone + Serialize + DeserializeOwned, Reply: Serialize + DeserializeOwned>
{
    #[doc(hidden)]
    fn registry(entities: &Entities) -> &ActorRegistry<Self>;
}

impl HostedEntity for Patient {
    fn registry(entities: &Entities) -> &ActorRegistry<Self> {
        &entities.patients
    }
}

impl HostedEntity for Device {
    fn registry(entities: &Entities) -> &ActorRegistry<Self> {
        &entities.devices
    }
}

impl HostedEntity for Facility {
    fn registry(entities: &Entities) -> &ActorRegistry<Self> {
        &entities.facilities
    }
}
