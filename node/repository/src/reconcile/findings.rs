//! The differences that the check of one component has found so far.

use std::sync::{Mutex, MutexGuard, PoisonError};

use node_gateway::error::ApiError;
use node_gateway::limits::RECONCILE_GROUPS_MAX;
use schema_api::reconcile::{ComponentCheck, Difference};

/// A kind of difference.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A row derived from the journal is missing from the component.
    Missing,
    /// The component has the row, but with different content.
    Stale,
    /// The component has a row that cannot be derived from the journal.
    Surplus,
    /// The input of a row cannot be converted.
    Rejected,
    /// Data in the store are corrupt or lost.
    Corrupt,
    /// A file does not exist.
    FileMissing,
    /// A file cannot be decoded, or differs from its metadata.
    FileCorrupt,
}

impl Kind {
    /// Returns the name used in reports.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Stale => "stale",
            Self::Surplus => "surplus",
            Self::Rejected => "rejected",
            Self::Corrupt => "corrupt",
            Self::FileMissing => "file-missing",
            Self::FileCorrupt => "file-corrupt",
        }
    }
}

impl AsRef<str> for Kind {
    fn as_ref(&self) -> &str {
        self.as_str()
    }
}

/// Collects the result of a check while it runs.
#[derive(Debug)]
pub struct Findings(Mutex<ComponentCheck>);

impl Findings {
    /// Creates an empty result for a component.
    #[must_use]
    pub fn new(component: &str) -> Self {
        Self(Mutex::new(ComponentCheck { name: component.to_owned(), ..ComponentCheck::default() }))
    }

    fn result(&self) -> MutexGuard<'_, ComponentCheck> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts rows or images that were compared.
    pub fn checked(&self, count: u64) {
        self.result().checked += count;
    }

    /// Records differences of a kind in an object, whose name must not contain patient data.
    pub fn add(&self, kind: impl AsRef<str>, object: &str, count: u64, is_repaired: bool) {
        let (kind, repaired) = (kind.as_ref(), if is_repaired { count } else { 0 });
        let result = &mut *self.result();
        result.found += count;
        result.repaired += repaired;
        let groups = &mut result.differences;
        if let Some(group) = groups.iter_mut().find(|one| one.object == object && one.kind == kind)
        {
            group.count += count;
            group.repaired += repaired;
        } else if groups.len() < RECONCILE_GROUPS_MAX {
            let (object, kind) = (object.to_owned(), kind.to_owned());
            groups.push(Difference { object, kind, count, repaired });
        } else {
            result.truncated = true;
        }
    }

    pub(super) fn fail(&self, error: &ApiError) {
        self.result().error = Some(format!("{}: {}", error.code, error.message));
    }

    /// Returns the result so far.
    #[must_use]
    pub fn report(&self) -> ComponentCheck {
        self.result().clone()
    }
}
