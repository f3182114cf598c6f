//! The in-memory cluster with a manual clock.

use std::ops::Deref;
use std::sync::Arc;

use node_store_fdb::model;
use schema_env::fake::{ManualClock, SeededRng};

pub(crate) use node_store_fdb::model::{Faults, ScriptedOutcome};

#[derive(Clone)]
pub(crate) struct Cluster {
    model: model::Cluster,
    pub(crate) clock: Arc<ManualClock>,
}

impl Cluster {
    pub(crate) fn new(seed: u64) -> Self {
        let clock = Arc::new(ManualClock::new(0));
        let rng = Arc::new(SeededRng::new(seed));
        Self { model: model::Cluster::new(clock.clone(), rng), clock }
    }
}

impl Deref for Cluster {
    type Target = model::Cluster;

    fn deref(&self) -> &model::Cluster {
        &self.model
    }
}
