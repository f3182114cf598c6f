//! The protection class of a table, which decides how its rows are filtered.

/// The property of a Delta table that contains its [`Protection`].
pub(crate) const PROPERTY: &str = "medulla.protection";

/// How the rows of a table are protected. Every table declares one, and a table without one cannot
/// be queried through a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protection {
    /// No row is about a patient.
    Public,
    /// A row is visible if its patient is visible and its resource, observation or encounter is not
    /// withheld.
    Row,
    /// Like [`Protection::Row`], but unavailable for purposes that need no identities.
    Identifying,
    /// A row may depend on any part of the record, so it is visible only if nothing is withheld.
    Record,
    /// The audit log, which auditors see in full.
    AuditLog,
    /// Only the node reads the table.
    Internal,
}

impl Protection {
    pub(crate) const ALL: [Self; 6] =
        [Self::Public, Self::Row, Self::Identifying, Self::Record, Self::AuditLog, Self::Internal];

    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::Public => "public",
            Self::Row => "row",
            Self::Identifying => "identifying",
            Self::Record => "record",
            Self::AuditLog => "audit-log",
            Self::Internal => "internal",
        }
    }

    /// Whether rows are filtered by patient, and recorded as disclosures when they are returned.
    #[must_use]
    pub const fn is_per_patient(self) -> bool {
        matches!(self, Self::Row | Self::Identifying | Self::Record)
    }

    /// Whether the table can be queried at all.
    #[must_use]
    pub const fn is_available(self, hides_identity: bool) -> bool {
        match self {
            Self::Public | Self::Row | Self::Record | Self::AuditLog => true,
            Self::Identifying => !hides_identity,
            Self::Internal => false,
        }
    }
}
