//! A node's current resource usage and its limits (LIM-1), for periodic monitoring.

use crate::commit::core::Core;
use crate::entity::registry::ActorRegistry;
use crate::entity::residents::{Entities, HostedEntity};

/// The usage of one bounded resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    /// The name of the resource.
    pub name: &'static str,
    /// The current value.
    pub value: usize,
    /// The limit.
    pub most: usize,
    /// Whether the value returns to zero when the node is idle.
    pub empties: bool,
}

/// Returns the node's queue depths as metric names and values.
pub(crate) fn queues(core: &Core) -> [(&'static str, u64); 4] {
    let count = |number: usize| u64::try_from(number).unwrap_or(u64::MAX);
    [
        ("medulla_runtime_commands_in_flight", count(core.admission.in_flight())),
        ("medulla_runtime_commands_in_flight_limit", count(core.admission.max_in_flight())),
        ("medulla_runtime_commit_queue_units", count(core.committer.waiting())),
        ("medulla_runtime_outbox_queue_messages", count(core.outbox.waiting())),
    ]
}

/// Returns the usage of all bounded resources. Locks each registry partition in turn.
pub(crate) fn all(entities: &Entities) -> Vec<Usage> {
    let admission = &entities.core.admission;
    let (value, most) = (admission.in_flight(), admission.max_in_flight());
    let mut usage = vec![Usage { name: "commands in flight", value, most, empties: true }];
    usage.extend(resident("resident patients", &entities.patients));
    usage.extend(resident("resident devices", &entities.devices));
    usage.extend(resident("resident facilities", &entities.facilities));
    usage
}

/// Returns two entries for the registry's counter of in-memory entities. The first has the
/// configured limit as its maximum. The second has a fresh count of the entities as its maximum,
/// which reveals a leaking counter.
fn resident<E: HostedEntity>(name: &'static str, registry: &ActorRegistry<E>) -> [Usage; 2] {
    let usage = |most| Usage { name, value: registry.len(), most, empties: false };
    [usage(registry.max_residents()), usage(registry.count_residents())]
}
