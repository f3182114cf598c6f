//! The FoundationDB error codes that the adapter distinguishes, and their meaning for commits and
//! reads. The numbers are from `flow/error_definitions.h` in release 7.3.

use std::fmt;

/// An error code of FoundationDB.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Code(pub i32);

/// The classification of a commit error by its effect and the action required.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CommitErrorKind {
    /// No effect: something that was read has changed.
    Conflict,
    /// No effect: the read version is too old.
    TooOld,
    /// No effect: the transaction exceeds the cluster's size limit.
    TooLarge,
    /// No effect: a retry may succeed.
    Transient,
    /// The commit may have taken effect, or may still do so.
    Unknown,
    /// No effect: the client library rejects it permanently.
    Refused,
}

impl Code {
    /// The cluster no longer has the data for the read version.
    pub const TRANSACTION_TOO_OLD: Self = Self(1_007);
    /// The version is not available yet.
    pub const FUTURE_VERSION: Self = Self(1_009);
    /// Something that was read was written since.
    pub const NOT_COMMITTED: Self = Self(1_020);
    /// The commit may have taken effect.
    pub const COMMIT_UNKNOWN_RESULT: Self = Self(1_021);
    /// The client cancelled the transaction.
    pub const TRANSACTION_CANCELLED: Self = Self(1_025);
    /// The transaction timed out.
    pub const TRANSACTION_TIMED_OUT: Self = Self(1_031);
    /// A storage server lags behind.
    pub const PROCESS_BEHIND: Self = Self(1_037);
    /// An operator has locked the database.
    pub const DATABASE_LOCKED: Self = Self(1_038);
    /// The cluster was upgraded, and a new transaction will reconnect. A commit may have taken
    /// effect.
    pub const CLUSTER_VERSION_CHANGED: Self = Self(1_039);
    /// A commit proxy has reached its memory limit.
    pub const COMMIT_PROXY_MEMORY_LIMIT: Self = Self(1_042);
    /// The ratekeeper is throttling low-priority transactions.
    pub const BATCH_THROTTLED: Self = Self(1_051);
    /// A read-version proxy has reached its memory limit.
    pub const GRV_PROXY_MEMORY_LIMIT: Self = Self(1_078);
    /// The ratekeeper is throttling transactions with this tag.
    pub const TAG_THROTTLED: Self = Self(1_213);
    /// A proxy is throttling transactions with this tag.
    pub const PROXY_TAG_THROTTLED: Self = Self(1_223);
    /// The version is invalid.
    pub const VERSION_INVALID: Self = Self(2_011);
    /// The transaction exceeds the size limit.
    pub const TRANSACTION_TOO_LARGE: Self = Self(2_101);
    /// A key is too long.
    pub const KEY_TOO_LARGE: Self = Self(2_102);
    /// A value is too long.
    pub const VALUE_TOO_LARGE: Self = Self(2_103);

    /// The codes for API misuse and misconfiguration. The client library reports them without
    /// sending anything.
    const CLIENT_ERRORS: std::ops::RangeInclusive<i32> = 2_000..=2_299;

    pub(crate) fn commit_error_kind(self) -> CommitErrorKind {
        match self {
            Self::NOT_COMMITTED => CommitErrorKind::Conflict,
            Self::TRANSACTION_TOO_OLD => CommitErrorKind::TooOld,
            Self::TRANSACTION_TOO_LARGE => CommitErrorKind::TooLarge,
            code if code.is_transient() => CommitErrorKind::Transient,
            code if Self::CLIENT_ERRORS.contains(&code.0) => CommitErrorKind::Refused,
            // Any other error may have had an effect.
            Self(_) => CommitErrorKind::Unknown,
        }
    }

    /// Returns whether the operation had no effect and a retry may succeed. Together with
    /// `NOT_COMMITTED` and `TRANSACTION_TOO_OLD`, these are the client library's "retryable, not
    /// committed" errors.
    pub(crate) fn is_transient(self) -> bool {
        [
            Self::FUTURE_VERSION,
            Self::PROCESS_BEHIND,
            Self::DATABASE_LOCKED,
            Self::COMMIT_PROXY_MEMORY_LIMIT,
            Self::BATCH_THROTTLED,
            Self::GRV_PROXY_MEMORY_LIMIT,
            Self::TAG_THROTTLED,
            Self::PROXY_TAG_THROTTLED,
        ]
        .contains(&self)
    }

    /// Returns whether a read can be retried after this error. Reads have no effects, so only
    /// permanent rejections and a too-old version are excluded.
    pub(crate) fn is_read_retryable(self) -> bool {
        match self.commit_error_kind() {
            CommitErrorKind::Conflict | CommitErrorKind::Transient | CommitErrorKind::Unknown => {
                true
            }
            CommitErrorKind::TooOld | CommitErrorKind::TooLarge | CommitErrorKind::Refused => false,
        }
    }
}

impl fmt::Display for Code {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match *self {
            Self::TRANSACTION_TOO_OLD => "transaction_too_old",
            Self::FUTURE_VERSION => "future_version",
            Self::NOT_COMMITTED => "not_committed",
            Self::COMMIT_UNKNOWN_RESULT => "commit_unknown_result",
            Self::TRANSACTION_CANCELLED => "transaction_cancelled",
            Self::TRANSACTION_TIMED_OUT => "transaction_timed_out",
            Self::PROCESS_BEHIND => "process_behind",
            Self::DATABASE_LOCKED => "database_locked",
            Self::CLUSTER_VERSION_CHANGED => "cluster_version_changed",
            Self::COMMIT_PROXY_MEMORY_LIMIT => "commit_proxy_memory_limit_exceeded",
            Self::BATCH_THROTTLED => "batch_transaction_throttled",
            Self::GRV_PROXY_MEMORY_LIMIT => "grv_proxy_memory_limit_exceeded",
            Self::TAG_THROTTLED => "tag_throttled",
            Self::PROXY_TAG_THROTTLED => "proxy_tag_throttled",
            Self::VERSION_INVALID => "version_invalid",
            Self::TRANSACTION_TOO_LARGE => "transaction_too_large",
            Self::KEY_TOO_LARGE => "key_too_large",
            Self::VALUE_TOO_LARGE => "value_too_large",
            Self(code) => return write!(formatter, "FoundationDB error {code}"),
        };
        write!(formatter, "FoundationDB error {} ({name})", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unrecognised_errors_are_treated_as_unknown_outcomes() {
        for (code, expected) in [
            (Code::NOT_COMMITTED, CommitErrorKind::Conflict),
            (Code::TRANSACTION_TOO_OLD, CommitErrorKind::TooOld),
            (Code::TRANSACTION_TOO_LARGE, CommitErrorKind::TooLarge),
            (Code::PROCESS_BEHIND, CommitErrorKind::Transient),
            (Code::PROXY_TAG_THROTTLED, CommitErrorKind::Transient),
            (Code::COMMIT_UNKNOWN_RESULT, CommitErrorKind::Unknown),
            (Code::CLUSTER_VERSION_CHANGED, CommitErrorKind::Unknown),
            (Code::TRANSACTION_TIMED_OUT, CommitErrorKind::Unknown),
            (Code::TRANSACTION_CANCELLED, CommitErrorKind::Unknown),
            // Broken promise, cancelled operation, disk error, and an unrecognised code.
            (Code(1_100), CommitErrorKind::Unknown),
            (Code(1_101), CommitErrorKind::Unknown),
            (Code(1_510), CommitErrorKind::Unknown),
            (Code(4_999), CommitErrorKind::Unknown),
            (Code::KEY_TOO_LARGE, CommitErrorKind::Refused),
            (Code::VERSION_INVALID, CommitErrorKind::Refused),
        ] {
            assert_eq!(code.commit_error_kind(), expected, "{code}");
        }
    }

    #[test]
    fn a_read_is_retried_unless_the_error_is_permanent() {
        for (code, expected) in [
            (Code::FUTURE_VERSION, true),
            (Code::CLUSTER_VERSION_CHANGED, true),
            (Code::TRANSACTION_TIMED_OUT, true),
            (Code::TRANSACTION_TOO_OLD, false),
            (Code::KEY_TOO_LARGE, false),
        ] {
            assert_eq!(code.is_read_retryable(), expected, "{code}");
        }
    }
}
