//! Feature barriers: a capability can be used only once all nodes support it, so that a cluster of
//! mixed versions never applies one command in two ways.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

/// A capability of the software by its stable number. A command, or a field of a command that
/// changes what it does, that came after the first release belongs to one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Default)]
pub struct Feature(pub u16);

impl Feature {
    /// What every node can do; always active.
    pub const BASE: Self = Self(0);
    /// Shards split and merge online.
    pub const SPLIT_AND_MERGE: Self = Self(1);

    /// A cluster is formed over a store whose shards another one split or merged.
    pub const SHARDS_TAKEN_OVER: Self = Self(2);
    /// Records of patients say that alerts were muted and who was called: the stored form of that
    /// cannot be read without it.
    pub const ALERTS_HANDLED: Self = Self(3);
    /// Records of patients hold plans for monitoring at home, and whoever stores a resource writes
    /// the rows that find it.
    pub const RECORDS_FOUND: Self = Self(4);
    /// Patient and device records hold former names, corrections and association periods.
    pub const IDENTITY_CHECKED: Self = Self(5);
    /// Audit records list the disclosed patients, and linked resources belong to their patients.
    pub const DISCLOSURES_LISTED: Self = Self(6);

    /// What this software can do beyond the base.
    pub const SUPPORTED: [Self; 6] = [
        Self::SPLIT_AND_MERGE,
        Self::SHARDS_TAKEN_OVER,
        Self::ALERTS_HANDLED,
        Self::RECORDS_FOUND,
        Self::IDENTITY_CHECKED,
        Self::DISCLOSURES_LISTED,
    ];

    /// What this software can do, as a node says it when it joins.
    #[must_use]
    pub fn supported() -> BTreeSet<Self> {
        Self::SUPPORTED.into_iter().collect()
    }

    /// Whether this software can do it.
    #[must_use]
    pub fn is_supported(self) -> bool {
        self == Self::BASE || Self::SUPPORTED.contains(&self)
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "feature {}", self.0)
    }
}
