//! Keys of the time index, which locates an entity's journal records by effective time. The runtime
//! defines the values.

use bytes::Bytes;

use super::{EntityRef, of_entity, open, read_entity};
use crate::keys::Family;
use crate::mutation::KeyRange;
use crate::tuple::{TupleError, TupleWriter};

/// The kind of a time index entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeIndexEntryKind {
    /// A single journal row that contains data effective at the entry's time.
    Row,
    /// A run of journal rows that starts at the entry's sequence number. Their data is effective
    /// after the entry's time, except for out-of-order data, which has its own `Row` entries.
    Block,
}

impl TimeIndexEntryKind {
    const fn number(self) -> u64 {
        match self {
            Self::Row => 0,
            Self::Block => 1,
        }
    }
}

fn part_of(entity: EntityRef<'_>, part: TimeIndexEntryKind) -> TupleWriter {
    of_entity(Family::Moment, entity).unsigned(part.number())
}

/// Returns the key of a time index entry. `sequence` identifies a journal row.
#[must_use]
pub fn moment(
    entity: EntityRef<'_>,
    part: TimeIndexEntryKind,
    (at, sequence): (i64, u64),
) -> Bytes {
    part_of(entity, part).signed(at).unsigned(sequence).finish()
}

/// Returns the range of an entity's time index entries of one kind.
#[must_use]
pub fn moments(entity: EntityRef<'_>, part: TimeIndexEntryKind) -> KeyRange {
    KeyRange::prefix(&part_of(entity, part).finish())
}

/// Parses the time (microseconds since the Unix epoch) and the sequence number from a time index
/// key.
///
/// # Errors
/// Returns [`TupleError`] if the key is malformed or belongs to another family.
pub fn parse_time_index_key(key: &[u8]) -> Result<(i64, u64), TupleError> {
    let mut reader = open(Family::Moment, key)?;
    read_entity(&mut reader)?;
    reader.unsigned()?;
    let parsed = (reader.signed()?, reader.unsigned()?);
    reader.finish().map(|()| parsed)
}
