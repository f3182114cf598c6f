//! Traits for the few FoundationDB client calls that the adapter makes. They are implemented by the
//! real client (feature `fdb`) and, for tests, by a fault-injecting in-memory cluster. The rest of
//! the adapter works the same with both.

use actors_store::Versionstamp;
use bytes::Bytes;
use futures::future::BoxFuture;

use crate::code::Code;

/// The future result of a call. Dropping it cancels the call, although a commit in flight may still
/// take effect.
pub type ClientFuture<T> = BoxFuture<'static, Result<T, Code>>;

/// The purpose of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionPurpose {
    /// Read-only; never committed.
    Read,
    /// Writes. Any reads precede the writes.
    Commit,
}

/// An atomic change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Atomic {
    /// Adds little-endian integers of the operand's length.
    Add,
    /// Sets a key whose last four bytes are the little-endian offset of its versionstamp.
    VersionstampedKey,
    /// Sets a value whose last four bytes are the little-endian offset of its versionstamp.
    VersionstampedValue,
}

/// The type of a conflict range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConflictSide {
    /// A read conflict range.
    Read,
    /// A write conflict range.
    Write,
}

/// A request for one page of a key range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RangeRead {
    /// First key, included.
    pub begin: Bytes,
    /// Last key, excluded.
    pub end: Bytes,
    /// The maximum number of rows; at least 1.
    pub limit: usize,
    /// The approximate maximum number of bytes.
    pub target_bytes: usize,
    /// Whether to read in descending order.
    pub reverse: bool,
}

/// Rows of a range, and whether more may follow.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Rows {
    /// Keys and values in the order of the read.
    pub items: Vec<(Bytes, Bytes)>,
    /// `false` means that no more rows follow. A short result alone does not imply that.
    pub more: bool,
}

/// A commit that took effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommittedAt {
    /// Its version.
    pub version: i64,
    /// Its versionstamp.
    pub versionstamp: Versionstamp,
}

/// A handle on a cluster.
pub trait Client: Send + Sync + 'static {
    /// A new transaction. Touches no network.
    ///
    /// # Errors
    /// Returns the FoundationDB error [`Code`].
    fn transaction(&self, purpose: TransactionPurpose) -> Result<Box<dyn ClientTransaction>, Code>;
}

/// A transaction. Reads do not see its own writes and add no conflict ranges. Writes apply in call
/// order and each adds a write conflict; invalid writes are reported by the commit.
pub trait ClientTransaction: Send + Sync + 'static {
    /// Sets the read version. Must be called before the first read.
    fn set_read_version(&self, version: i64);

    /// Returns the read version that was set, or else a new one that includes every commit
    /// acknowledged before this call.
    fn read_version(&self) -> ClientFuture<i64>;

    /// Value of a key.
    fn get(&self, key: &[u8]) -> ClientFuture<Option<Bytes>>;

    /// Returns some rows of a range; at least one unless the range is empty.
    fn get_range(&self, read: &RangeRead) -> ClientFuture<Rows>;

    /// Sets a key.
    fn set(&self, key: &[u8], value: &[u8]);

    /// Removes the keys from `begin` (included) to `end` (excluded).
    fn clear_range(&self, begin: &[u8], end: &[u8]);

    /// Applies an atomic operation to a key.
    fn atomic(&self, kind: Atomic, key: &[u8], operand: &[u8]);

    /// Adds a conflict range.
    ///
    /// # Errors
    /// Returns the FoundationDB error [`Code`].
    fn add_conflict(&self, side: ConflictSide, begin: &[u8], end: &[u8]) -> Result<(), Code>;

    /// Commits. The commit is in flight when this returns, even if the future is dropped.
    fn commit(self: Box<Self>) -> ClientFuture<CommittedAt>;
}
