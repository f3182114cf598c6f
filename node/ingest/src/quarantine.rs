//! Quarantine: input that could not be accepted, with its raw bytes, the reason, and a way to
//! process it again. Nothing that reached a write path is dropped.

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

use crate::gateway::{Caller, Gateway, Origin};
use crate::limits::PAGE_ITEMS_MAX;

/// The newest id given out: ids are arrival times in microseconds, made unique.
static LAST_ID: AtomicU64 = AtomicU64::new(0);

/// What could not be taken.
#[derive(Debug, Clone)]
pub struct RefusedInput {
    /// The sending system, as far as it is known.
    pub source: SourceId,
    /// `mllp`, `fhir`, `api` or `file`.
    pub channel: &'static str,
    /// The stable code.
    pub code: ErrorCode,
    /// What is wrong, without patient data.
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

/// The row that finds a waiting item by its bytes, so that a sender that repeats itself does not
/// fill quarantine.
fn repeat_key(gateway: &Gateway, digest: MessageDigest) -> bytes::Bytes {
    keys::index("quarantine-waiting", gateway.tenant.as_str()).bytes(&digest.0).finish()
}

/// The same for an item whose bytes are also waiting with another request.
fn request_key(gateway: &Gateway, digest: MessageDigest, content_type: &str) -> bytes::Bytes {
    repeat_key(gateway, MessageDigest::of(&[&digest.0[..], content_type.as_bytes()].concat()))
}

/// Keeps refused input and audits the refusal; gives the item's id. The same bytes that wait
/// already are counted, not kept twice.
///
/// # Errors
/// [`SubmitError`] when the store refuses; the caller must not answer as if it were kept.
pub async fn keep(
    gateway: &Gateway,
    caller: &Caller,
    refused: RefusedInput,
) -> Result<u64, SubmitError> {
    keep_or_refile(gateway, caller, refused, false).await
}

/// Like [`keep`]. With `refiles`, an item that has the same bytes gets the new code and reason.
pub(crate) async fn keep_or_refile(
    gateway: &Gateway,
    caller: &Caller,
    refused: RefusedInput,
    refiles: bool,
) -> Result<u64, SubmitError> {
    let raw = refused.raw.into_exposed();
    let digest = MessageDigest::of(&raw);
    let snapshot = gateway.runtime.snapshot().await?;
    let now = gateway.runtime.now();
    let mut rows = Vec::new();
    // The same bytes for another patient or address are another input.
    let mut key = repeat_key(gateway, digest);
    let mut earlier = waiting(&*snapshot, &key).await?;
    if earlier.as_ref().is_some_and(|(_, record)| record.content_type != refused.content_type) {
        key = request_key(gateway, digest, &refused.content_type);
        earlier = waiting(&*snapshot, &key).await?;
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
    let what = (AuditAction::Create, operation.as_str(), AuditOutcome::Rejected(refused.code));
    let draft = gateway.draft(caller, &origin, gateway.facility("quarantine"), what);
    gateway.runtime.record(draft, rows).await?;
    Ok(id)
}

async fn waiting(
    snapshot: &dyn Snapshot,
    key: &[u8],
) -> Result<Option<(u64, QuarantineRecord)>, SubmitError> {
    let Some(value) = snapshot.get(key).await? else { return Ok(None) };
    let Ok(id) = <[u8; 8]>::try_from(&value[..]).map(u64::from_be_bytes) else { return Ok(None) };
    Ok(read(snapshot, id).await?.map(|record| (id, record)))
}

/// The organisation of items from before there were several.
const FIRST_TENANT: &str = "default";

/// Whether an item is of the gateway's organisation.
#[must_use]
pub fn is_of(gateway: &Gateway, record: &QuarantineRecord) -> bool {
    let tenant = record.tenant.as_str();
    gateway.tenant.as_str() == if tenant.is_empty() { FIRST_TENANT } else { tenant }
}

/// One item.
///
/// # Errors
/// [`SubmitError::Damaged`] when it does not decode.
pub async fn read(
    snapshot: &dyn Snapshot,
    id: u64,
) -> Result<Option<QuarantineRecord>, SubmitError> {
    let Some(value) = snapshot.get(&keys::quarantine(id)).await? else { return Ok(None) };
    let record = decode_quarantine(&value)
        .map_err(|error| SubmitError::Damaged { place: error.to_string() })?;
    Ok(Some(record))
}

/// Items in order of arrival after `after`, and whether there are more.
///
/// # Errors
/// [`SubmitError::Damaged`] when one does not decode.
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

/// The raw bytes of an item.
///
/// # Errors
/// [`SubmitError::Damaged`] when the archive does not have them.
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

/// Notes the end of an item's wait, or a further attempt that failed.
///
/// # Errors
/// [`SubmitError`] when the store refuses.
pub async fn settle(
    gateway: &Gateway,
    caller: &Caller,
    record: QuarantineRecord,
    resolution: Result<String, (ErrorCode, String)>,
) -> Result<(), SubmitError> {
    note_end(gateway, caller, (record, "replay"), resolution).await
}

/// Notes that an item is not to be taken, and why: it is kept.
///
/// # Errors
/// [`SubmitError`] when the store refuses.
pub async fn discard(
    gateway: &Gateway,
    caller: &Caller,
    record: QuarantineRecord,
    resolution: String,
) -> Result<(), SubmitError> {
    note_end(gateway, caller, (record, "discard"), Ok(resolution)).await
}

async fn note_end(
    gateway: &Gateway,
    caller: &Caller,
    (mut record, step): (QuarantineRecord, &str),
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
                for key in [repeat_key(gateway, *digest), own] {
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
    let what = (AuditAction::Execute, operation.as_str(), outcome);
    let draft = gateway.draft(caller, &origin, gateway.facility("quarantine"), what);
    gateway.runtime.record(draft, rows).await
}

/// Removes the content of an item that is about an erased patient (KEY-1). The item remains as a
/// settled one, because the audit log refers to it.
pub(crate) async fn erase(
    gateway: &Gateway,
    id: u64,
    keeps_bytes: bool,
) -> Result<(), SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let Some(mut record) = read(&*snapshot, id).await? else { return Ok(()) };
    let mut rows = Vec::new();
    if let RawMessage::Archived { digest, length_bytes } = record.raw {
        let own = request_key(gateway, digest, &record.content_type);
        for key in [repeat_key(gateway, digest), own] {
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

/// Items of which [`count_waiting`] counts at most so many.
pub const COUNTED_MAX: usize = 100_000;

/// How many items of the gateway's organisation wait.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub async fn count_waiting(
    snapshot: &dyn Snapshot,
    gateway: &Gateway,
) -> Result<usize, SubmitError> {
    let waiting = keys::index("quarantine-waiting", gateway.tenant.as_str()).finish();
    let rows = RangeQuery::forward(KeyRange::prefix(&waiting), COUNTED_MAX);
    Ok(rows.read(snapshot).await?.len())
}
