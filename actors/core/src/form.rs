//! Forms of records. While nodes of several releases serve one store, nothing is written that one
//! of them could not read, and nothing is sent that one would misread (UPG-1).

/// What all who serve a store can read. Each form has everything of those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordForm {
    /// That of the first release.
    First,
    /// Leaves of absence, results with a bound, alerts about flagged results, stays of joined
    /// records, and stays that have left a facility's state.
    Second,
    /// Plans for monitoring at home.
    Third,
    /// Identity checks in commands, former names, corrections and device association periods.
    Fourth,
    /// Audit records indexed by buckets of patients, and linked resources under patients' keys.
    Fifth,
}

impl RecordForm {
    /// What this release writes when nobody holds it back.
    pub const NEWEST: Self = Self::Fifth;
}
