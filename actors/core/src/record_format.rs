//! Record format versions. While nodes of several releases share a store, no node may write or send
//! anything that another would fail to read or would misinterpret (UPG-1).

/// The record format version that every node sharing a store can read. Each version includes all
/// features of the earlier versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordFormat {
    /// The format of the first release.
    First,
    /// Adds leaves of absence, results with a comparator (such as `<5`), alerts for flagged
    /// results, encounters of merged records, and encounters evicted from a facility's state.
    Second,
    /// Adds home monitoring plans.
    Third,
    /// Adds identity checks in commands, former names, corrections and device association periods.
    Fourth,
    /// Adds the indexing of audit records by patient hash bucket, and the encryption of resources
    /// linked to a patient with that patient's key.
    Fifth,
}

impl RecordFormat {
    /// The version that this release writes unless it is restricted to an earlier one.
    pub const NEWEST: Self = Self::Fifth;
}
