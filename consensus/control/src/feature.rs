//! Feature gates for rolling upgrades. A feature can only be used once all nodes support it, so a
//! mixed-version cluster never applies the same command in two different ways.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

/// A capability of the software, identified by a stable number. Every command or behaviour-changing
/// command field added after the first release belongs to a feature.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Default)]
pub struct Feature(pub u16);

impl Feature {
    /// The functionality that every node supports. Always active.
    pub const BASE: Self = Self(0);
    /// Online splitting and merging of shards.
    pub const SPLIT_AND_MERGE: Self = Self(1);

    /// Forming a cluster on a store whose shards were split or merged by an earlier cluster.
    pub const SHARDS_TAKEN_OVER: Self = Self(2);
    /// Patient records include muted alerts and who was notified. Releases without this feature
    /// cannot read that format.
    pub const ALERTS_HANDLED: Self = Self(3);
    /// Patient records include remote monitoring plans, and search index entries are written when a
    /// resource is stored.
    pub const RECORDS_FOUND: Self = Self(4);
    /// Patient and device records include former names, corrections and the periods in which a
    /// device was associated with a patient.
    pub const IDENTITY_CHECKED: Self = Self(5);
    /// Audit records list the disclosed patients, and linked resources belong to their patients.
    pub const DISCLOSURES_LISTED: Self = Self(6);

    /// The features that this release supports in addition to the base.
    pub const SUPPORTED: [Self; 6] = [
        Self::SPLIT_AND_MERGE,
        Self::SHARDS_TAKEN_OVER,
        Self::ALERTS_HANDLED,
        Self::RECORDS_FOUND,
        Self::IDENTITY_CHECKED,
        Self::DISCLOSURES_LISTED,
    ];

    /// Returns the features of this release, as reported by a node when it joins.
    #[must_use]
    pub fn supported() -> BTreeSet<Self> {
        Self::SUPPORTED.into_iter().collect()
    }

    /// Returns whether this release supports the feature.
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
