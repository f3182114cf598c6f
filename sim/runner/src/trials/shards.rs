//! Nodes without gateways or a control plane, sharing one store with injected faults. Shards move
//! between nodes and are split and merged, whether or not the previous owner knows (OWN-1). Clients
//! inside each node write, retry and read as fast as they can. The trial produces the same evidence
//! as a full run and has the same checks.

mod client;
mod link;
mod moves;
mod node;

use std::rc::Rc;

use sim_world::{Seed, World};

use self::client::{RequestQueue, SharedQueue};
use self::moves::ShardMoves;
use self::node::NodeProgram;
use crate::hospital::SharedLedger;
use crate::plan::RunPlan;
use crate::setup::{STORE_HOST, SharedSamples};
use crate::stores::{Stores, fdb_program};

pub(super) fn begin(
    world: &mut World,
    plan: &RunPlan,
    seen: &SharedSamples,
    ledger: &SharedLedger,
    stores: &Stores,
) {
    if let Some(cluster) = &stores.cluster {
        world.add(STORE_HOST, 0, fdb_program(cluster.clone()));
    }
    let nodes = plan.topology.nodes();
    let moves = std::sync::Arc::new(ShardMoves::draw(Seed(plan.seed), &nodes, plan.times));
    let queue: SharedQueue = Rc::new(std::cell::RefCell::new(RequestQueue::new(plan)));
    for node in nodes {
        let fellow = NodeProgram {
            settings: plan.settings(),
            times: plan.times,
            moves: std::sync::Arc::clone(&moves),
            stores: stores.clone(),
            seen: Rc::clone(seen),
            ledger: Rc::clone(ledger),
            queue: Rc::clone(&queue),
        };
        world.add(node, 1_000, fellow.program());
    }
}
