//! Selects the record format version that this node may write (UPG-1). This is the latest version,
//! unless the cluster reports that an earlier release may still be running. Once the cluster has
//! reported the latest version, the restriction (the barrier) is lifted permanently.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use actors_core::RecordFormat;

/// A callback that returns the format version that all nodes can read.
pub type CommonFormatFn = Box<dyn Fn() -> RecordFormat + Send + Sync>;

/// Restricts the format version that a node writes during a rolling upgrade.
#[derive(Default)]
pub(crate) struct FormatBarrier {
    common: OnceLock<CommonFormatFn>,
    /// Whether the barrier has been lifted, which avoids querying the cluster in the common case.
    is_open: AtomicBool,
}

impl FormatBarrier {
    /// Installs the callback. Only the first call has an effect.
    pub(crate) fn set_common_version(&self, common: CommonFormatFn) {
        drop(self.common.set(common));
    }

    pub(crate) fn form(&self) -> RecordFormat {
        let asked = self.common.get().filter(|_| !self.is_open.load(Ordering::Relaxed));
        let Some(common) = asked else { return RecordFormat::NEWEST };
        let form = common();
        self.is_open.fetch_or(form == RecordFormat::NEWEST, Ordering::Relaxed);
        form
    }
}
