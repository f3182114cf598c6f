//! Which form of records this node may write (UPG-1): the newest, unless its cluster says that an
//! earlier release may still run. The barrier only ever opens.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use actors_core::RecordForm;

/// Says which form all nodes can read.
pub type CommonForm = Box<dyn Fn() -> RecordForm + Send + Sync>;

/// What holds a node back.
#[derive(Default)]
pub(crate) struct FormBarrier {
    common: OnceLock<CommonForm>,
    /// Spares the usual way a look at the cluster.
    is_open: AtomicBool,
}

impl FormBarrier {
    /// The first one stays.
    pub(crate) fn hold_by(&self, common: CommonForm) {
        drop(self.common.set(common));
    }

    pub(crate) fn form(&self) -> RecordForm {
        let asked = self.common.get().filter(|_| !self.is_open.load(Ordering::Relaxed));
        let Some(common) = asked else { return RecordForm::NEWEST };
        let form = common();
        self.is_open.fetch_or(form == RecordForm::NEWEST, Ordering::Relaxed);
        form
    }
}
