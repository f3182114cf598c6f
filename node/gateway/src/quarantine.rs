//! Quarantine (dead-letter queue): stores input that could not be accepted, with its raw bytes and
//! the reason, so that it can be replayed. No input that reached a write path is dropped.

use std::sync::atomic::{AtomicU64, Ordering};

use actors_runtime::{SubmitError, blob};
use actors_store::keys::{self, Family};
use actors_store::limits::CHUNK_BYTES_MAX;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot};
use schema_types::audit::{AuditAction, AuditOutcome, QUARANTINE_COMMAND};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, MessageDigest, SourceId};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use schema_wire::journal::{QuarantineRecord, RawMessage, decode_quarantine, encode_quarantine};

use crate::context::{Caller, Gateway, Origin};
use crate::limits::PAGE_ITEMS_MAX;

/// The most recently assigned id. Ids are receipt times in microseconds, adjusted to be unique.
static LAST_ID: AtomicU64 = AtomicU64::new(0);

/// Input that was rejected.
#[derive(Debug, Clone)]
pub struct RejectedInput {
    /// The source system, if it could be determined.
    pub source: SourceId,
    /// `mllp`, `fhir`, `api` or `file`.
    pub channel: &'static str,
    /// The stable error code.
    pub code: ErrorCode,
    /// The error text. Contains no patient data.
    pub reason: String,
    /// Segment, field or path; may be empty.
    pub location: String,
    /// The bytes as received; they are stored in full (LOSS-1).
    pub raw: Phi<Vec<u8>>,
    /// Media type.
    pub content_type: String,
}

fn next_id(now: Timestamp) -> u64 {
    let at = u64::try_from(now.unix_micros()).unwrap_or(0);
    let before = LAST_ID.fetch_max(at, Ordering::AcqRel);
    if before < at { at } else { LAST_ID.fetch_add(1, Ordering::AcqRel) + 1 }
}

/// Returns the key of the index row that finds a pending item by its digest, so that resends do not
/// fill the quarantine.
fn duplicate_key(gateway: &Gateway, digest: MessageDigest) -> bytes::Bytes {
    keys::index("quarantine-waiting", gateway.tenant.as_str()).bytes(&digest.0).finish()
}

/// Returns the index key for an item whose bytes are identical to those of a pending item but were
/// sent in a different request.
fn request_key(gateway: &Gateway, digest: MessageDigest, content_type: &str) -> bytes::Bytes {
    duplicate_key(gateway, MessageDigest::of(&[&digest.0[..], content_type.as_bytes()].concat()))
}

/// Quarantines rejected input, audits the rejection and returns the item's id. If identical bytes
/// are already pending, that item's attempt count is incremented instead.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails. The caller must not then respond as if the input had
/// been stored.
pub async fn keep(
    gateway: &Gateway,
    caller: &Caller,
    refused: RejectedInput,
) -> Result<u64, SubmitError> {
    store_or_reclassify(gateway, caller, refused, false).await
}

/// Like [`keep`], but if `refiles` is set, an existing item with the same bytes gets the new code
/// and reason.
///
/// # Errors
///
/// Fails if the quarantine cannot be read, or the input or its item cannot be stored.
pub async fn store_or_reclassify(
    gateway: &Gateway,
    caller: &Caller,
    refused: RejectedInput,
    refiles: bool,
) -> Result<u64, SubmitError> {
    let raw = refused.raw.into_exposed();
    let digest = MessageDigest::of(&raw);
    let snapshot = gateway.runtime.snapshot().await?;
    let now = gateway.runtime.now();
    let mut rows = Vec::new();
    // The same bytes sent for another patient or URL are a separate input.
    let mut key = duplicate_key(gateway, digest);
    let mut earlier = pending_item(&*snapshot, &key).await?;
    if earlier.as_ref().is_some_and(|(_, record)| record.content_type != refused.content_type) {
        key = request_key(gateway, digest, &refused.content_type);
        earlier = pending_item(&*snapshot, &key).await?;
    }
    let (id, record) = match earlier {
        Some((id, mut record)) => {
            record.attempts = record.attempts.saturating_add(1);
            if refiles {
                (record.code, record.reason) = (refused.code, refused.reason);
                record.location = refused.location;
            }
            (id, record)
        }
        None => {
            gateway.runtime.archive(None, &raw).await?;
            let id = next_id(now);
            rows.push(Mutation::set(key, id.to_be_bytes().to_vec()));
            let length = u64::try_from(raw.len()).unwrap_or(u64::MAX);
            let record = QuarantineRecord {
                id: id.to_string(),
                received_at: now,
                source: refused.source.clone(),
                channel: refused.channel.to_owned(),
                code: refused.code,
                reason: refused.reason,
                location: refused.location,
                raw: RawMessage::Archived { digest, length_bytes: length },
                content_type: refused.content_type,
                attempts: 1,
                resolved_at: None,
                resolution: String::new(),
                tenant: gateway.tenant.clone(),
            };
            (id, record)
        }
    };
    rows.push(Mutation::set(keys::quarantine(id), encode_quarantine(&record)));
    let origin = Origin {
        source: refused.source,
        command_id: CommandId::new(format!("{QUARANTINE_COMMAND}{id}-{}", record.attempts)),
        content: digest,
        message: Some(digest),
    };
    let operation = format!("quarantine {}", refused.channel);
    let rejected = AuditOutcome::Rejected(refused.code);
    let draft = gateway.draft(
        caller,
        &origin,
        gateway.facility("quarantine"),
        AuditAction::Create,
        operation.as_str(),
        rejected,
    );
    gateway.runtime.record(draft, rows).await?;
    Ok(id)
}

async fn pending_item(
    snapshot: &dyn Snapshot,
    key: &[u8],
) -> Result<Option<(u64, QuarantineRecord)>, SubmitError> {
    let Some(value) = snapshot.get(key).await? else { return Ok(None) };
    let Ok(id) = <[u8; 8]>::try_from(&value[..]).map(u64::from_be_bytes) else { return Ok(None) };
    Ok(read(snapshot, id).await?.map(|record| (id, record)))
}

/// The tenant of items that were stored before multi-tenancy.
const FIRST_TENANT: &str = "default";

/// Returns whether an item belongs to the gateway's tenant.
#[must_use]
pub fn belongs_to_tenant(gateway: &Gateway, record: &QuarantineRecord) -> bool {
    let tenant = record.tenant.as_str();
    gateway.tenant.as_str() == if tenant.is_empty() { FIRST_TENANT } else { tenant }
}

/// Reads one item.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if the item cannot be decoded.
pub async fn read(
    snapshot: &dyn Snapshot,
    id: u64,
) -> Result<Option<QuarantineRecord>, SubmitError> {
    let Some(value) = snapshot.get(&keys::quarantine(id)).await? else { return Ok(None) };
    let record = decode_quarantine(&value)
        .map_err(|error| SubmitError::Damaged { place: error.to_string() })?;
    Ok(Some(record))
}

/// Returns the items after `after` in order of receipt, and whether there are more.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if an item cannot be decoded.
pub async fn list(
    snapshot: &dyn Snapshot,
    after: Option<u64>,
    limit: usize,
) -> Result<(Vec<QuarantineRecord>, bool), SubmitError> {
    let mut range = keys::family_range(Family::Quarantine);
    if let Some(after) = after {
        range.begin = KeyRange::single(&keys::quarantine(after)).end;
    }
    let limit = limit.clamp(1, PAGE_ITEMS_MAX);
    let page = snapshot.range(RangeQuery::forward(range, limit)).await?;
    let mut items = Vec::with_capacity(page.items.len());
    for (_, value) in &page.items {
        items.push(
            decode_quarantine(value)
                .map_err(|error| SubmitError::Damaged { place: error.to_string() })?,
        );
    }
    Ok((items, page.more))
}

/// Reads the raw bytes of an item.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if the bytes are missing from the archive.
pub async fn raw(
    snapshot: &dyn Snapshot,
    record: &QuarantineRecord,
) -> Result<Vec<u8>, SubmitError> {
    match &record.raw {
        RawMessage::Inline(bytes) => Ok(bytes.expose().clone()),
        RawMessage::Archived { digest, .. } => blob::read_archive(snapshot, *digest)
            .await?
            .ok_or_else(|| SubmitError::Damaged { place: "missing quarantined bytes".to_owned() }),
    }
}

/// Records the outcome of a replay: either the item's resolution or another failed attempt.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails.
pub async fn record_replay(
    gateway: &Gateway,
    caller: &Caller,
    record: QuarantineRecord,
    resolution: Result<String, (ErrorCode, String)>,
) -> Result<(), SubmitError> {
    record_resolution(gateway, caller, record, "replay", resolution).await
}

/// Resolves an item as discarded, with the reason. The item remains stored.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails.
pub async fn discard(
    gateway: &Gateway,
    caller: &Caller,
    record: QuarantineRecord,
    resolution: String,
) -> Result<(), SubmitError> {
    record_resolution(gateway, caller, record, "discard", Ok(resolution)).await
}

async fn record_resolution(
    gateway: &Gateway,
    caller: &Caller,
    mut record: QuarantineRecord,
    step: &str,
    resolution: Result<String, (ErrorCode, String)>,
) -> Result<(), SubmitError> {
    let id = record.id.parse().unwrap_or(0);
    let mut rows = Vec::new();
    let outcome = match resolution {
        Ok(resolution) => {
            record.resolved_at = Some(gateway.runtime.now());
            record.resolution = resolution;
            if let RawMessage::Archived { digest, .. } = &record.raw {
                let snapshot = gateway.runtime.snapshot().await?;
                let own = request_key(gateway, *digest, &record.content_type);
                for key in [duplicate_key(gateway, *digest), own] {
                    if snapshot
                        .get(&key)
                        .await?
                        .is_some_and(|value| value[..] == u64::to_be_bytes(id))
                    {
                        rows.push(Mutation::clear(key));
                    }
                }
            }
            AuditOutcome::Done
        }
        Err((code, reason)) => {
            record.attempts = record.attempts.saturating_add(1);
            record.code = code;
            record.reason = reason;
            AuditOutcome::Rejected(code)
        }
    };
    rows.push(Mutation::set(keys::quarantine(id), encode_quarantine(&record)));
    let origin = Origin {
        source: record.source.clone(),
        command_id: CommandId::new(format!(
            "{QUARANTINE_COMMAND}{id}-{step}-{}",
            gateway.fresh_id()
        )),
        content: MessageDigest::default(),
        message: None,
    };
    let operation = format!("quarantine {step}");
    let draft = gateway.draft(
        caller,
        &origin,
        gateway.facility("quarantine"),
        AuditAction::Execute,
        operation.as_str(),
        outcome,
    );
    gateway.runtime.record(draft, rows).await
}

/// Removes the content of an item that concerns an erased patient (KEY-1). The item remains as a
/// resolved item, because the audit log refers to it.
///
/// # Errors
///
/// Fails if the item cannot be read or rewritten.
pub async fn erase(gateway: &Gateway, id: u64, keeps_bytes: bool) -> Result<(), SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let Some(mut record) = read(&*snapshot, id).await? else { return Ok(()) };
    let mut rows = Vec::new();
    if let RawMessage::Archived { digest, length_bytes } = record.raw {
        let own = request_key(gateway, digest, &record.content_type);
        for key in [duplicate_key(gateway, digest), own] {
            if snapshot.get(&key).await?.is_some_and(|value| value[..] == id.to_be_bytes()) {
                rows.push(Mutation::clear(key));
            }
        }
        if !keeps_bytes {
            let chunks =
                usize::try_from(length_bytes).unwrap_or_default().div_ceil(CHUNK_BYTES_MAX);
            let chunk = |number| Mutation::clear(keys::raw_chunk(&digest.0, None, number));
            rows.extend((0..).take(chunks).map(chunk));
        }
    }
    record.raw = RawMessage::Inline(Phi::new(Vec::new()));
    record.content_type.clear();
    record.resolved_at.get_or_insert(gateway.runtime.now());
    "erased".clone_into(&mut record.resolution);
    rows.push(Mutation::set(keys::quarantine(id), encode_quarantine(&record)));
    gateway.runtime.write_counts(rows).await
}

/// The maximum number of items that [`count_pending`] counts.
pub const COUNTED_MAX: usize = 100_000;

/// Counts the pending items of the gateway's tenant.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn count_pending(
    snapshot: &dyn Snapshot,
    gateway: &Gateway,
) -> Result<usize, SubmitError> {
    let waiting = keys::index("quarantine-waiting", gateway.tenant.as_str()).finish();
    let rows = RangeQuery::forward(KeyRange::prefix(&waiting), COUNTED_MAX);
    Ok(rows.read(snapshot).await?.len())
}
