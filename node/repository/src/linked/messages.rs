//! Finds the archived source messages of resource versions that are stored outside the patient
//! records.

use actors_core::Entity;
use actors_device::{Device, Event as DeviceEvent};
use actors_facility::{Event as FacilityEvent, Facility};
use actors_runtime::load::JournalReader;
use actors_runtime::{SubmitError, blob, entity_ref};
use actors_store::keys::{self, Family};
use actors_store::tuple::TupleWriter;
use actors_store::{Mutation, RangeQuery, Snapshot};
use node_gateway::context::Gateway;
use schema_types::clinical::ResourceMeta;
use schema_types::ids::{EntityId, EntityKind, MessageDigest};
use schema_types::time::MICROS_PER_SECOND;
use schema_wire::journal::{JournalRecord, decode_record};
use serde_json::Value;

use super::{BINARY, BUNDLE, patients, rows};

/// An archived message that is not encrypted with the patient's key.
pub(crate) struct Message {
    pub(crate) digest: MessageDigest,
    pub(crate) content: Vec<u8>,
    /// Whether the message is exclusive to the patient: it contained either this version alone, or
    /// no data about any other patient.
    pub(crate) is_exclusive: bool,
    /// The mutations that remove the message.
    pub(crate) removal: Vec<Mutation>,
}

/// Returns the key prefix of a patient's shared-message rows. Each row identifies a message that
/// concerns the patient but is neither referenced by the patient's journal nor encrypted with the
/// patient's key.
pub(crate) fn shared_prefix(patient: &EntityId) -> TupleWriter {
    keys::index("shared-message", patient.tenant().as_str()).text(patient.key())
}

/// Returns the row that lists a shared message for a patient.
pub(crate) fn shared_row(patient: &EntityId, digest: MessageDigest) -> Mutation {
    let row = shared_prefix(patient).bytes(&digest.0).unsigned(u64::from(patient.kind().number()));
    Mutation::set(row.text(patient.key()).finish(), Vec::new())
}

/// Returns the source message of a version that is stored by `home` and concerns `patient`.
pub(crate) async fn of_version(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    home: &EntityId,
    meta: &ResourceMeta,
    patient: &EntityId,
) -> Result<Option<Message>, SubmitError> {
    let Some(digest) = digest_of(snapshot, home, meta).await? else { return Ok(None) };
    for holder in [Some(home), None] {
        if snapshot.get(&keys::raw_chunk(&digest.0, holder.map(entity_ref), 0)).await?.is_none() {
            continue;
        }
        let Some(content) = blob::read_archive(snapshot, digest).await? else { continue };
        let parsed = schema_budget::json::parse_unchecked(&content).unwrap_or(Value::Null);
        let is_exclusive = if is_batch(&parsed, meta) {
            let entries = parsed["entry"].as_array().into_iter().flatten();
            let binaries = entries.filter(|entry| entry["resource"]["resourceType"] == BINARY);
            let binaries = binaries.count();
            binaries <= 1 && patients::of(gateway, snapshot, &parsed).await?.sole() == Some(patient)
        } else {
            holder.is_some() && !is_xml_batch(&content)
        };
        let removal =
            rows::to_clear_mutations(blob::chunk_rows(holder, digest, &content)).collect();
        return Ok(Some(Message { digest, content, is_exclusive, removal }));
    }
    if snapshot.get(&keys::raw_chunk(&digest.0, Some(entity_ref(patient)), 0)).await?.is_some() {
        return Ok(None);
    }
    // The message may be encrypted with the key of another patient whose record it also updated.
    let content = blob::read_archive(snapshot, digest).await?;
    Ok(content.map(|content| Message { digest, content, is_exclusive: false, removal: Vec::new() }))
}

fn is_batch(message: &Value, meta: &ResourceMeta) -> bool {
    let mut entries = message["entry"].as_array().into_iter().flatten();
    message["resourceType"] == BUNDLE
        && (meta.key.resource_type != BUNDLE
            || entries.any(|entry| entry["resource"]["resourceType"] == BUNDLE))
}

fn is_xml_batch(content: &[u8]) -> bool {
    let text = String::from_utf8_lossy(content);
    text.contains("<Bundle") && text.contains("<request")
}

async fn digest_of(
    snapshot: &dyn Snapshot,
    home: &EntityId,
    meta: &ResourceMeta,
) -> Result<Option<MessageDigest>, SubmitError> {
    let is_it = |other: &ResourceMeta| other.key == meta.key && other.version == meta.version;
    let at_device =
        |one: &DeviceEvent| matches!(one, DeviceEvent::ResourceStored { meta } if is_it(meta));
    let at_directory =
        |one: &FacilityEvent| matches!(one, FacilityEvent::ResourceStored { meta } if is_it(meta));
    let at = meta.updated_at.unix_micros();
    // Journal timestamps are almost sorted, so first search within one second of the version's
    // time. Read the entire journal only if that fails, which happens if the clock was stepped.
    for margin in [MICROS_PER_SECOND, i64::MAX] {
        let period = (at.saturating_sub(margin), at.saturating_add(margin));
        let found = if home.kind() == EntityKind::Device {
            search::<Device>(snapshot, home, period, &at_device).await?
        } else {
            search::<Facility>(snapshot, home, period, &at_directory).await?
        };
        if let Some(record) = found {
            return Ok(record.message);
        }
    }
    Ok(None)
}

/// Finds the journal record within a period that contains a matching event.
async fn search<E: Entity>(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    (from, to): (i64, i64),
    is_wanted: &(dyn Fn(&E::Event) -> bool + Sync),
) -> Result<Option<JournalRecord>, SubmitError> {
    let mut reader = JournalReader::new(entity, first_since(snapshot, entity, from).await?);
    while let Some(page) = reader.next_page::<E>(snapshot).await? {
        for row in page {
            if row.events.iter().any(is_wanted) {
                return Ok(Some(row.record));
            }
            if row.record.recorded_at.unix_micros() > to {
                return Ok(None);
            }
        }
    }
    Ok(None)
}

/// Returns the first journal sequence number recorded at or after a time, using binary search.
async fn first_since(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    from: i64,
) -> Result<u64, SubmitError> {
    let damaged = || SubmitError::Damaged { place: "journal row".to_owned() };
    let rest = |sequence| keys::journal_from(entity_ref(entity), sequence);
    let Some((last, _)) = RangeQuery::backward(rest(1), 1).read(snapshot).await?.pop() else {
        return Ok(1);
    };
    let (_, last) = keys::parse_sequenced(Family::Journal, &last).map_err(|_| damaged())?;
    let (mut low, mut high) = (1, last);
    while low < high {
        let middle = u64::midpoint(low, high);
        let row = RangeQuery::forward(rest(middle), 1).read(snapshot).await?.pop();
        let content = blob::unpack(snapshot, &row.ok_or_else(damaged)?.1).await?;
        if decode_record(&content).map_err(|_| damaged())?.recorded_at.unix_micros() < from {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    Ok(low)
}
