//! Live rows: one stored summary of each entity's current state, which queries scan without
//! activating entities. This module builds their keys and the update that a decision must write.
//! The entity defines a row's content (`Entity::live_row`); queries over the rows are in
//! `node/query`.

mod fill;

use std::hash::{DefaultHasher, Hasher};
use std::sync::LazyLock;

use actors_core::Entity;
use actors_store::tuple::{TupleError, TupleReader, TupleWriter};
use actors_store::{KeyRange, Mutation, keys};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::live::ROW_VERSION;

use crate::rows::entity_ref;

pub(crate) use fill::{complete_mark, renew};
pub use fill::{fill, is_complete};

/// The tuple type code of an integer with zero bytes.
const ZERO_CODE: u8 = 0x14;

/// The index name. It includes the layout version, so rows of different versions never mix.
static INDEX_NAME: LazyLock<String> = LazyLock::new(|| format!("live{ROW_VERSION}"));

fn of_kind(tenant: &TenantId, kind: EntityKind) -> TupleWriter {
    keys::index(&INDEX_NAME, tenant.as_str()).unsigned(u64::from(kind.number()))
}

/// Returns the key of an entity's live row. Keys are ordered by tenant, kind and hash.
#[must_use]
pub fn row_key(entity: &EntityId) -> Bytes {
    let reference = entity_ref(entity);
    of_kind(entity.tenant(), entity.kind()).unsigned(reference.hash).text(reference.key).finish()
}

/// Splits the rows of one kind into at most `parts` disjoint ranges that cover equal shares of the
/// hash space, in key order.
#[must_use]
pub fn ranges(tenant: &TenantId, kind: EntityKind, parts: usize) -> Vec<KeyRange> {
    let all = KeyRange::prefix(&of_kind(tenant, kind).finish());
    let parts = u64::try_from(parts).unwrap_or(u64::MAX).clamp(1, 1 << 16);
    let share = u64::MAX / parts;
    let begin = |part: u64| match part {
        0 => all.begin.clone(),
        part => of_kind(tenant, kind).unsigned(part * share).finish(),
    };
    (0..parts)
        .map(|part| {
            let end = if part + 1 == parts { all.end.clone() } else { begin(part + 1) };
            KeyRange { begin: begin(part), end }
        })
        .collect()
}

/// Reads entity keys from the keys of live rows of one kind.
#[derive(Debug, Clone)]
pub struct RowKeys {
    prefix_bytes: usize,
}

impl RowKeys {
    /// Creates a reader for the rows of one tenant and kind.
    #[must_use]
    pub fn new(tenant: &TenantId, kind: EntityKind) -> Self {
        Self { prefix_bytes: of_kind(tenant, kind).finish().len() }
    }

    /// Returns the entity key as a slice of the row key. Entity keys contain no characters that
    /// need escaping.
    #[inline]
    #[must_use]
    pub fn key_bytes<'a>(&self, row_key: &'a [u8]) -> Option<&'a [u8]> {
        let (code, rest) = row_key.get(self.prefix_bytes..)?.split_first()?;
        let hash_bytes = usize::from(code.checked_sub(ZERO_CODE)?);
        rest.get(hash_bytes + 1..rest.len().checked_sub(1)?)
    }

    /// Returns the key of the entity to which the row belongs.
    ///
    /// # Errors
    /// Returns [`TupleError`] if `row_key` is not the key of a live row.
    pub fn entity_key(&self, row_key: &[u8]) -> Result<String, TupleError> {
        let rest = row_key.get(self.prefix_bytes..).ok_or(TupleError::Truncated)?;
        let mut reader = TupleReader::new(rest);
        reader.unsigned()?;
        let key = reader.text()?;
        reader.finish().map(|()| key)
    }
}

/// The live row that an actor last wrote, tracked to avoid rewriting an unchanged row. Reset it
/// whenever the actor discards uncommitted state, because the row may not have been written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LastRow {
    /// The stored row is unknown, so the next row is always written.
    #[default]
    Unknown,
    /// No row is stored.
    Absent,
    /// A row with this digest is stored.
    Written(u64),
}

/// Returns the mutation that brings the live row up to date with the state, or `None` if it is
/// already current.
pub fn changed_row<E: Entity>(
    entity: &EntityId,
    state: &E::State,
    last: &mut LastRow,
) -> Option<Mutation> {
    let row = E::live_row(entity, state);
    let now = row.as_deref().map_or(LastRow::Absent, |row| LastRow::Written(digest(row)));
    if *last == now {
        return None;
    }
    *last = now;
    let key = row_key(entity);
    Some(match row {
        Some(row) => Mutation::set(key, row),
        None => Mutation::clear(key),
    })
}

/// Hashes a row. The digest is only compared within one process.
fn digest(row: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(row);
    hasher.finish()
}

#[cfg(test)]
#[path = "live_test.rs"]
mod tests;
