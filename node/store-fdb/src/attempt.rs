//! One commit attempt: the request as a FoundationDB transaction, plus a ticket that allows its
//! outcome to be determined later.
//!
//! The ticket is a single-use number. Each commit in flight has exclusive use of a numbered slot,
//! and each slot has a marker key. The transaction writes the ticket and the versionstamp to that
//! marker key. The ticket also has a key of its own, which is both a read and a write conflict
//! range, so a later write to that key prevents the transaction from committing. This makes the
//! transaction self-conflicting, so the client library need not add such a range itself
//! (`causal_write_risky`).

use actors_store::limits::{KEY_BYTES_MAX, VALUE_BYTES_MAX};
use actors_store::mutation::VERSIONSTAMP_BYTES;
use actors_store::{CommitError, CommitRequest, KeyRange, Mutation, Versionstamp};
use bytes::Bytes;

use crate::client::{Atomic, ClientTransaction, CommittedAt, ConflictSide, TransactionPurpose};
use crate::code::Code;
use crate::core::{Core, with_client_timeout};
use crate::layout::{Layout, offset_bytes};
use crate::limits::STAMP_OFFSET_BYTES;

const NUMBER_BYTES: usize = 8;

/// Identifies one commit attempt so that its outcome can be determined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Ticket {
    number: u64,
    pub(crate) marker: Bytes,
    pub(crate) own_range: KeyRange,
    /// The read version of the transaction.
    pub(crate) read_version: i64,
}

impl Ticket {
    pub(crate) fn new(core: &Core, slot: u32, read_version: i64) -> Self {
        let number = core.next_ticket();
        Self {
            number,
            marker: core.layout.marker(&core.instance, slot),
            own_range: KeyRange::single(&core.layout.ticket(&core.instance, number)),
            read_version,
        }
    }

    /// Returns the value written to the marker key: the ticket number, a versionstamp placeholder,
    /// and the placeholder's offset.
    fn operand(&self) -> Vec<u8> {
        let mut operand = self.number.to_be_bytes().to_vec();
        operand.extend_from_slice(&[0; VERSIONSTAMP_BYTES]);
        operand.extend_from_slice(&offset_bytes(NUMBER_BYTES));
        operand
    }

    /// Returns the versionstamp if the stored marker value belongs to this ticket.
    pub(crate) fn committed_stamp(&self, stored: Option<&[u8]>) -> Option<Versionstamp> {
        let (number, stamp) = stored?.split_at_checked(NUMBER_BYTES)?;
        if number != self.number.to_be_bytes() {
            return None;
        }
        stamp.try_into().ok()
    }
}

/// Returns the versionstamp in a marker value, regardless of the ticket.
pub(crate) fn marker_stamp(stored: &[u8]) -> Option<Versionstamp> {
    stored.get(NUMBER_BYTES..)?.try_into().ok()
}

/// The version in a versionstamp.
pub(crate) fn stamp_version(stamp: &Versionstamp) -> i64 {
    let mut version = [0; 8];
    version.copy_from_slice(&stamp[..8]);
    i64::from_be_bytes(version)
}

/// Rejects mutations that the store interface allows but FoundationDB does not: a versionstamped
/// key or value is sent with four extra bytes, which count towards its size limit.
pub(crate) fn check_stamped(request: &CommitRequest) -> Result<(), CommitError> {
    for mutation in &request.mutations {
        match mutation {
            Mutation::SetVersionstampedKey { key, .. } => {
                let (bytes, bytes_max) = (key.len(), KEY_BYTES_MAX - STAMP_OFFSET_BYTES);
                if bytes > bytes_max {
                    return Err(CommitError::KeyTooLarge { bytes, bytes_max });
                }
            }
            Mutation::SetVersionstampedValue { value, .. } => {
                let (bytes, bytes_max) = (value.len(), VALUE_BYTES_MAX - STAMP_OFFSET_BYTES);
                if bytes > bytes_max {
                    return Err(CommitError::ValueTooLarge { bytes, bytes_max });
                }
            }
            Mutation::Set { .. }
            | Mutation::Clear { .. }
            | Mutation::ClearRange { .. }
            | Mutation::Add { .. } => {}
        }
    }
    Ok(())
}

/// Sends the request and waits for the result.
pub(crate) async fn attempt(
    core: &Core,
    request: &CommitRequest,
    ticket: &Ticket,
) -> Result<CommittedAt, Code> {
    let transaction = core.transaction(TransactionPurpose::Commit)?;
    transaction.set_read_version(ticket.read_version);
    fill(&*transaction, &core.layout, request)?;
    transaction.atomic(Atomic::VersionstampedValue, &ticket.marker, &ticket.operand());
    for side in [ConflictSide::Read, ConflictSide::Write] {
        transaction.add_conflict(side, &ticket.own_range.begin, &ticket.own_range.end)?;
    }
    with_client_timeout(core.config.commit_try_ms_max, transaction.commit()).await
}

fn fill(
    transaction: &dyn ClientTransaction,
    layout: &Layout,
    request: &CommitRequest,
) -> Result<(), Code> {
    let reads = request.read_conflicts.iter().map(|range| (ConflictSide::Read, range));
    let writes = request.write_conflicts.iter().map(|range| (ConflictSide::Write, range));
    for (side, range) in reads.chain(writes).filter(|(_, range)| !range.is_empty()) {
        let range = layout.range(range);
        transaction.add_conflict(side, &range.begin, &range.end)?;
    }
    for mutation in by_key(&request.mutations) {
        apply(transaction, layout, mutation);
    }
    Ok(())
}

/// Sorts mutations by key where that is safe, which improves cache locality on the storage servers.
/// Mutations of the same key keep their order, and none moves past a mutation that may affect other
/// keys.
fn by_key(mutations: &[Mutation]) -> Vec<&Mutation> {
    let mut sorted: Vec<&Mutation> = mutations.iter().collect();
    for run in sorted.split_mut(|mutation| only_key(mutation).is_none()) {
        run.sort_by_key(|mutation| only_key(mutation));
    }
    sorted
}

const fn only_key(mutation: &Mutation) -> Option<&Bytes> {
    match mutation {
        Mutation::Set { key, .. }
        | Mutation::Clear { key }
        | Mutation::Add { key, .. }
        | Mutation::SetVersionstampedValue { key, .. } => Some(key),
        Mutation::ClearRange { .. } | Mutation::SetVersionstampedKey { .. } => None,
    }
}

fn apply(transaction: &dyn ClientTransaction, layout: &Layout, mutation: &Mutation) {
    match mutation {
        Mutation::Set { key, value } => transaction.set(&layout.data(key), value),
        Mutation::Clear { key } => {
            let range = KeyRange::single(&layout.data(key));
            transaction.clear_range(&range.begin, &range.end);
        }
        Mutation::ClearRange { range } if range.is_empty() => {}
        Mutation::ClearRange { range } => {
            let range = layout.range(range);
            transaction.clear_range(&range.begin, &range.end);
        }
        Mutation::Add { key, delta } => {
            transaction.atomic(Atomic::Add, &layout.data(key), &delta.to_le_bytes());
        }
        Mutation::SetVersionstampedKey { key, offset, value } => {
            let key = layout.stamped(key, *offset);
            transaction.atomic(Atomic::VersionstampedKey, &key, value);
        }
        Mutation::SetVersionstampedValue { key, value, offset } => {
            let operand = [value, &offset_bytes(*offset)[..]].concat();
            transaction.atomic(Atomic::VersionstampedValue, &layout.data(key), &operand);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mutations_are_sorted_only_where_order_does_not_matter() {
        let all = Mutation::ClearRange { range: KeyRange::prefix(b"") };
        let (set, clear) = (Mutation::set, Mutation::clear);
        let given = [set("c", "1"), set("b", "2"), clear("b"), all, set("d", "3"), set("a", "4")];
        assert_eq!(by_key(&given), [1, 2, 0, 3, 5, 4].map(|place| &given[place]));
    }
}
