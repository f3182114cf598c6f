//! Stored records other than the audit log: journal records and snapshots, idempotency records
//! (ONCE-1), outbox, timers, resources and quarantine. The store defines the keys; a record
//! duplicates only the parts of its key that readers need.

mod delivery;
mod entry;
mod idempotency;
mod quarantine;
mod resource;

pub use delivery::{
    OutboxRecord, StoredNotice, TimerRecord, decode_outbox, decode_timer, encode_outbox,
    encode_timer,
};
pub use entry::{
    JournalRecord, SnapshotRecord, decode_record, decode_snapshot, encode_record, encode_snapshot,
};
pub use idempotency::{
    DedupeOutcome, DedupeRecord, MessageRecord, decode_dedupe, decode_message, encode_dedupe,
    encode_message,
};
pub use quarantine::{QuarantineRecord, RawMessage, decode_quarantine, encode_quarantine};
pub use resource::{StoredBody, StoredResource, decode_resource, encode_resource};
