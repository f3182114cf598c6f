//! One order number can have results of several collections: a standing order, or a filler number
//! that is reused. They take consecutive ids; this module selects the one that a message is about.

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use schema_hl7::typed::{Collection, Results};
use schema_hl7::{Hl7Error, MessagePosition};
use schema_types::clinical::{Observation, ObservationStatus, ObservationValue};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, ObservationId};
use schema_wire::journal::StoredBody;

use super::as_fhir::conflict;
use super::merged_results::{LOOKUPS_AT_ONCE_MAX, patient_specific_id};
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::gateway::Gateway;
use crate::item_id::{ITEMS_PER_NUMBER_MAX, TOO_MANY};
use crate::merged;

const OBSERVATION: &str = "Observation";
const HOUR_MICROS: u64 = 3_600_000_000;
/// The versions of a stored result that are compared, the latest first.
const VERSIONS_COMPARED_MAX: usize = 8;

/// A result of the patient that has one of the names.
struct Candidate {
    position: usize,
    /// The id of the name at that position.
    name: ObservationId,
    /// That id, or a patient-specific form of it.
    id: ObservationId,
    /// Whether a correction or a FHIR client has removed it.
    is_removed: bool,
    latest: Observation,
    earlier: Vec<Observation>,
}

/// The patient's records, and where their results are looked for.
struct Lookup<'a> {
    snapshot: &'a dyn Snapshot,
    patient: &'a EntityId,
    records: &'a [EntityId],
    /// The records from which a patient-specific id can be derived.
    origins: BTreeSet<&'a EntityId>,
}

/// Gives each result the id of the stored result of the same collection, or a free one. Returns a
/// warning for each correction that fits several; it is stored as a separate result.
///
/// # Errors
/// `MED-PAT-010` when no id is free, or why the store cannot be read.
pub(super) async fn assign_ids(
    gateway: &Gateway,
    patient: &EntityId,
    results: &mut Results,
) -> Result<Vec<Hl7Error>, SubmitError> {
    let snapshot = &RenewedSnapshot::begin(&gateway.runtime).await?;
    let (records, corrected) = merged::records_and_corrections(snapshot, patient).await?;
    let origins = records.iter().chain(corrected.origins()).collect();
    let lookup = Lookup { snapshot, patient, records: &records, origins };
    let Results { observations, collections, other_names, confirmed, .. } = results;
    other_names.retain(|id, _| !collections.contains_key(id));
    let (confirmations, mut assigned) = (std::mem::take(confirmed), BTreeMap::new());
    let mut warnings = Vec::new();
    for chunk in observations.chunks_mut(LOOKUPS_AT_ONCE_MAX) {
        let mut lookups = Vec::with_capacity(chunk.len());
        for one in chunk.iter() {
            lookups.push(lookup.candidates(collections.get(&one.id)));
        }
        let found = futures::future::try_join_all(lookups).await?;
        for (sent, stored) in chunk.iter_mut().zip(found) {
            let is_confirmation = confirmations.contains(&sent.id);
            if let Some(collection) = collections.get(&sent.id) {
                let open = stored.iter().filter(|one| !assigned.contains_key(&one.id)).collect();
                let same = select((sent, collection), is_confirmation, open).unwrap_or_else(|()| {
                    ambiguous(sent).add_to(&mut warnings);
                    None
                });
                let (id, others) = ids(collection, same, &stored, &assigned)?;
                sent.id = id.clone();
                assigned.insert(id, others);
            }
            confirmed.extend(is_confirmation.then(|| sent.id.clone()));
        }
    }
    other_names.extend(assigned);
    Ok(warnings)
}

fn ambiguous(sent: &Observation) -> Hl7Error {
    let sequence = sent.provenance.position.strip_prefix("OBX-");
    let sequence = sequence.and_then(|number| number.parse().ok()).unwrap_or(0);
    let reason = "the correction does not identify one collection of the order; none is changed";
    Hl7Error::data_type(MessagePosition::segment("OBX", sequence), reason)
}

/// The id of a result, and its other ids without those of other stored results.
fn ids(
    collection: &Collection,
    same: Option<&Candidate>,
    stored: &[Candidate],
    assigned: &BTreeMap<ObservationId, Vec<ObservationId>>,
) -> Result<(ObservationId, Vec<ObservationId>), SubmitError> {
    let is_free =
        |id: &ObservationId| !assigned.contains_key(id) && stored.iter().all(|one| one.name != *id);
    let free = |position| {
        let id = collection.ids(position).into_iter().next()?;
        is_free(&id).then_some((position, id))
    };
    let (position, id) = match same {
        Some(same) => (same.position, same.id.clone()),
        None => (0..ITEMS_PER_NUMBER_MAX).find_map(free).ok_or_else(|| conflict(TOO_MANY))?,
    };
    let mut others = collection.ids(position);
    others.retain(|other| *other != id && is_free(other));
    Ok((id, others))
}

/// The stored result that a received one repeats, completes or corrects. `Err`: a correction fits
/// several.
fn select<'c>(
    (sent, collection): (&Observation, &Collection),
    is_confirmation: bool,
    mut stored: Vec<&'c Candidate>,
) -> Result<Option<&'c Candidate>, ()> {
    stored.sort_by_key(|one| one.is_removed);
    let repeats = |old: &Observation| has_same_time(sent, old) && old.value == sent.value;
    let same = stored.iter().find(|one| has_same_time(sent, &one.latest));
    if let Some(same) = same.or_else(|| stored.iter().find(|one| one.earlier.iter().any(repeats))) {
        return Ok(Some(same));
    }
    let only = |fits: &dyn Fn(&Observation) -> bool| {
        let mut fitting = stored.iter().copied().filter(|one| fits(&one.latest));
        fitting.next().filter(|_| fitting.next().is_none())
    };
    let corrects =
        matches!(sent.status, ObservationStatus::Corrected | ObservationStatus::Withdrawn);
    if stored.is_empty() || !corrects && !is_confirmation {
        return Ok(only(&|old| continues((sent, collection), old)));
    }
    let is_near = |old: &Observation| collection.is_time_stated && hours_apart(sent, old) < 12;
    // The deletion of a result that never arrived must not remove another day's.
    let is_standing = collection.is_time_stated && !collection.has_filler_number;
    if is_standing && sent.status != ObservationStatus::Corrected {
        return only(&is_near).map(Some).ok_or(());
    }
    only(&|_| true)
        .or_else(|| only(&|old| is_near(old) && old.value == sent.value))
        .or_else(|| only(&|old| is_near(old) || old.value == sent.value))
        .map(Some)
        .ok_or(())
}

fn hours_apart(one: &Observation, other: &Observation) -> u64 {
    one.effective_at.micros_since(other.effective_at).unsigned_abs() / HOUR_MICROS
}

fn has_same_time(sent: &Observation, stored: &Observation) -> bool {
    // A time in the future is stored as the time of arrival.
    let was_ahead = stored.issues.contains(&ErrorCode::ClinicalFuture)
        && (stored.effective_at..=stored.details.stated_at).contains(&sent.effective_at);
    sent.effective_at == stored.effective_at || was_ahead
}

/// Whether a result that is not a correction is a stored one, although their times differ.
fn continues((sent, collection): (&Observation, &Collection), stored: &Observation) -> bool {
    let is_near = hours_apart(sent, stored) < if collection.has_filler_number { 24 } else { 1 };
    if (collection.is_report_corrected || !collection.is_time_stated) && stored.value == sent.value
    {
        return true;
    }
    if stored.status != ObservationStatus::Preliminary {
        let is_late = sent.status == ObservationStatus::Preliminary
            && sent.details.stated_at < stored.details.stated_at;
        return is_near && (is_late || !collection.is_time_stated);
    }
    // The preliminary result has the time of its analysis, or of its message.
    let is_of_specimen = collection.collected_at.is_some_and(|at| at <= stored.effective_at)
        && (stored.effective_at <= sent.effective_at
            || stored.effective_at == stored.details.stated_at);
    is_near
        || is_of_specimen
        || !collection.is_time_stated
        || matches!(stored.value, ObservationValue::Absent(_))
}

impl Lookup<'_> {
    /// The patient's results with one of the names, up to the first position that nobody uses.
    async fn candidates(
        &self,
        collection: Option<&Collection>,
    ) -> Result<Vec<Candidate>, SubmitError> {
        let mut found = Vec::new();
        let Some(collection) = collection else { return Ok(found) };
        for position in 0..ITEMS_PER_NUMBER_MAX {
            let mut is_used = false;
            for name in collection.ids(position) {
                let (tenant, id) = (self.patient.tenant(), name.as_str());
                if query::resource_owner(self.snapshot, tenant, OBSERVATION, id).await?.is_none() {
                    continue;
                }
                is_used = true;
                let mut ids = vec![name.clone()];
                ids.extend(self.origins.iter().map(|one| patient_specific_id(&name, one)));
                for id in ids {
                    found.extend(self.read((position, &name), id).await?);
                }
            }
            if !is_used {
                break;
            }
        }
        Ok(found)
    }

    /// The result with an id in the first of the records that has it.
    async fn read(
        &self,
        (position, name): (usize, &ObservationId),
        id: ObservationId,
    ) -> Result<Option<Candidate>, SubmitError> {
        for record in self.records {
            let (key, page) = ((OBSERVATION, id.as_str()), (None, VERSIONS_COMPARED_MAX));
            let versions = query::versions(self.snapshot, record, key, page).await?;
            let is_removed = versions.first().is_some_and(|newest| newest.meta.deleted);
            let mut versions = versions.into_iter().filter_map(|one| match one.body {
                StoredBody::Observation(observation) => Some(*observation),
                StoredBody::Json(_) | StoredBody::Deleted => None,
            });
            let Some(latest) = versions.next() else { continue };
            let (name, earlier) = (name.clone(), versions.collect());
            return Ok(Some(Candidate { position, name, id, is_removed, latest, earlier }));
        }
        Ok(None)
    }
}
