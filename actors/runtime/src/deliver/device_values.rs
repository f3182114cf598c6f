//! Reads the values that an entity stores for a device, so that the device can attribute them again
//! (DEV-8). The journal is read backwards from its end, so the cost depends on the length of the
//! corrected period and not on the size of the record.

use std::collections::BTreeMap;

use actors_core::search_index::search_parameter_id;
use actors_device::command::StoredValues;
use actors_device::limits::CLOCK_STEP_MICROS;
use actors_store::{KeyRange, RangeQuery, Snapshot, keys};
use futures::future::try_join_all;
use schema_types::clinical::{Observation, ObservationStatus};
use schema_types::device::Reattribution;
use schema_types::ids::{EntityId, SourceId};
use schema_wire::journal::{JournalRecord, StoredBody, decode_record, decode_resource};
use schema_wire::patient::decode_resource_event;

use crate::error::SubmitError;
use crate::limits::{
    BATCH_READS_AT_ONCE_MAX, PAGE_ITEMS_MAX, REATTRIBUTION_BYTES_MAX, REATTRIBUTION_ROWS_MAX,
    REATTRIBUTION_VALUES_MAX,
};
use crate::rows::index::resource_index_key;
use crate::rows::load::unframe;
use crate::rows::resource_index::{IndexLookup, SearchIndexCursor, StoredAs};
use crate::rows::time_index::Direction;
use crate::rows::{blob, entity_ref};

const OBSERVATION: &str = "Observation";

/// Returns the source id under which receivers record the `Notice` messages that an entity sends.
pub(super) fn source_of(sender: &EntityId) -> SourceId {
    SourceId::new(format!("outbox:{:016x}", sender.hash()))
}

fn to_corruption_error(error: &schema_wire::WireError) -> SubmitError {
    SubmitError::Damaged { place: error.to_string() }
}

/// Reads the next page of values in `scope`.
pub(super) async fn page(
    snapshot: &dyn Snapshot,
    device: &EntityId,
    scope: Reattribution,
) -> Result<StoredValues, SubmitError> {
    let holder = entity_ref(&scope.holder);
    let (begin, end) = (keys::journal(holder, 0), keys::journal(holder, scope.before_sequence));
    let query = RangeQuery::backward(KeyRange { begin, end }, REATTRIBUTION_ROWS_MAX);
    let rows = snapshot.range(query).await?;
    // Consecutive rows may have been timestamped by different nodes, so read further back to allow
    // for clock skew.
    let horizon = scope.recorded_since.plus_micros(-CLOCK_STEP_MICROS);
    let (source, mut values) = (source_of(device), BTreeMap::new());
    let (mut bytes, mut next) = (0, None);
    for (index, (_, row)) in rows.items.iter().enumerate() {
        let content = blob::unpack(snapshot, row).await?;
        let record = decode_record(&content).map_err(|error| to_corruption_error(&error))?;
        let has_more = rows.more || index + 1 < rows.items.len();
        next = Some(record.sequence).filter(|_| has_more && record.recorded_at >= horizon);
        bytes += content.len();
        let found = if record.recorded_at < scope.recorded_since {
            Vec::new()
        } else if scope.holder == *device {
            of_device(snapshot, device, &record, &mut bytes).await?
        } else if record.source == source {
            of_patient(snapshot, &scope.holder, &record).await?
        } else {
            // These values came from a sender that identified the patient itself. The device
            // association played no part, so they are not reattributed.
            Vec::new()
        };
        let is_in_scope = |one: &Observation| {
            let at = one.effective_at.min(record.recorded_at);
            one.status != ObservationStatus::Withdrawn && (scope.from..scope.to).contains(&at)
        };
        values.extend(found.into_iter().filter(is_in_scope).map(|one| (one.id.clone(), one)));
        let is_full = values.len() >= REATTRIBUTION_VALUES_MAX || bytes >= REATTRIBUTION_BYTES_MAX;
        if next.is_none() || is_full {
            break;
        }
    }
    let mut observations: Vec<Observation> = values.into_values().collect();
    observations.sort_by_key(|one| one.effective_at);
    Ok(StoredValues { scope, observations, next })
}

/// Returns the observations in a patient's journal row that have no later version.
async fn of_patient(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    record: &JournalRecord,
) -> Result<Vec<Observation>, SubmitError> {
    let mut recorded = Vec::new();
    for event in unframe(&record.event)? {
        let decoded = decode_resource_event(event).map_err(|error| to_corruption_error(&error))?;
        recorded.extend(decoded.map(|(observation, _)| observation));
    }
    let mut is_current = Vec::new();
    for some in recorded.chunks(BATCH_READS_AT_ONCE_MAX) {
        let mut checks = Vec::new();
        for one in some {
            checks.push(is_latest(snapshot, patient, one.id.as_str(), record.sequence));
        }
        is_current.extend(try_join_all(checks).await?);
    }
    let checked = recorded.into_iter().zip(is_current);
    Ok(checked.filter_map(|(one, is_current)| is_current.then_some(one)).collect())
}

/// Returns whether the journal row at `sequence` has the latest version of a patient's observation.
/// The device may not reattribute an observation that a user changed or deleted through FHIR.
async fn is_latest(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    id: &str,
    sequence: u64,
) -> Result<bool, SubmitError> {
    let latest = snapshot.get(&resource_index_key(patient, OBSERVATION, id)).await?;
    if latest.as_deref() != Some(&sequence.to_be_bytes()[..]) {
        return Ok(false);
    }
    let edits = keys::resource_versions(entity_ref(patient), OBSERVATION, id);
    Ok(snapshot.range(RangeQuery::backward(edits, 1)).await?.items.is_empty())
}

/// Returns the unattributed observations that the device stored with one of its journal rows,
/// except those with a later version. They are stored as resources, indexed by the time of that
/// row.
async fn of_device(
    snapshot: &dyn Snapshot,
    device: &EntityId,
    record: &JournalRecord,
    bytes: &mut usize,
) -> Result<Vec<Observation>, SubmitError> {
    let at = record.recorded_at.unix_micros();
    let by = search_parameter_id(OBSERVATION, "");
    let mut rows = SearchIndexCursor::new(
        device.tenant(),
        by,
        IndexLookup::Changed,
        (at, at + 1),
        Direction::Forth,
        None,
    );
    let mut ids = Vec::new();
    while rows.peek(snapshot, PAGE_ITEMS_MAX).await?.is_some() {
        let version = Some(StoredAs::Version(record.sequence));
        let row = rows.take().filter(|row| row.owner == *device && row.stored == version);
        ids.extend(row.map(|row| row.id));
    }
    let mut found = Vec::new();
    for some in ids.chunks(BATCH_READS_AT_ONCE_MAX) {
        let mut reads = Vec::new();
        for id in some {
            let versions = keys::resource_versions(entity_ref(device), OBSERVATION, id);
            reads.push(snapshot.range(RangeQuery::backward(versions, 1)));
        }
        for latest in try_join_all(reads).await? {
            let Some((_, value)) = latest.items.first() else { continue };
            let content = blob::unpack(snapshot, value).await?;
            *bytes += content.len();
            let stored = decode_resource(&content).map_err(|error| to_corruption_error(&error))?;
            if let StoredBody::Observation(observation) = stored.body
                && stored.meta.version == record.sequence
            {
                found.push(*observation);
            }
        }
    }
    Ok(found)
}
