//! Matches received results to specimen collections. One order number can cover several
//! collections, as with a standing order or a reused filler number. A result's "name" is the key
//! built from its order number, code and sub-id. Results with the same name get ids derived from
//! the name and a position (0, 1, 2 and so on), and this module selects the id that a message
//! refers to.

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::corrected_items::CorrectedItems;
use node_gateway::item_id::{ITEMS_PER_NUMBER_MAX, TOO_MANY};
use node_gateway::merged;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_hl7::message::Message;
use schema_hl7::typed::{Collection, Results};
use schema_hl7::{Hl7Error, MessagePosition};
use schema_types::clinical::{Observation, ObservationStatus, ObservationValue};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest, ObservationId};
use schema_wire::journal::StoredBody;

use super::merged_results::{LOOKUPS_AT_ONCE_MAX, patient_specific_id};
use super::result_context::{Context, Contexts, sequence};
use super::to_fhir::conflict;

const OBSERVATION: &str = "Observation";
const HOUR_MICROS: u64 = 3_600_000_000;
/// The maximum number of versions of a stored result that are compared, latest first.
const VERSIONS_COMPARED_MAX: usize = 8;
/// The maximum number of archived messages read for results with the same name, nearest in time
/// first.
const MESSAGES_COMPARED_MAX: usize = 64;
/// If a message has more results with the same name than this, they keep their position-based ids.
const SAME_NAME_RESULTS_MAX: usize = ITEMS_PER_NUMBER_MAX / 2;

/// A stored result of the patient that may match a received result.
struct Candidate {
    position: usize,
    /// The id derived from the result name at this position.
    name: ObservationId,
    /// The stored id: `name`, or an id derived from `name` and the patient if another patient's
    /// result already had that id.
    id: ObservationId,
    /// Whether the result was removed from the record, as misfiled or by a FHIR client.
    is_removed: bool,
    latest: Observation,
    earlier: Vec<Observation>,
    context: Context,
}

/// A result in the received message.
struct ReceivedResult<'a> {
    /// Its position among the results of the message.
    index: usize,
    result: &'a Observation,
    collection: &'a Collection,
    context: Context,
    is_confirmation: bool,
}

/// The stored result that a received result refers to, if any. `Err` means that the received result
/// is a correction that does not identify exactly one stored result.
type Selected<'c> = Result<Option<&'c Candidate>, ()>;

/// The decisions for the results of a message.
#[derive(Default)]
struct Assignment {
    /// The assigned ids, each with its alternative ids.
    ids: BTreeMap<ObservationId, Vec<ObservationId>>,
    /// The id and status of each result, keyed by `ReceivedResult::index`. `None` if the result is
    /// skipped.
    decided: BTreeMap<usize, Option<(ObservationId, ObservationStatus)>>,
    withdrawals: Vec<Observation>,
    warnings: Vec<Hl7Error>,
}

/// The patient's records and the snapshot in which their results are looked up.
struct Lookup<'a> {
    snapshot: &'a dyn Snapshot,
    patient: &'a EntityId,
    records: &'a [EntityId],
    corrected: &'a CorrectedItems,
    /// The records from which a patient-specific id can be derived.
    origins: BTreeSet<&'a EntityId>,
}

/// Assigns each result the id of the stored result it refers to, or an unused id. Returns a warning
/// for each correction that does not identify exactly one stored result; such a correction changes
/// no stored result.
///
/// # Errors
/// Fails with `MED-PAT-010` if no id is free, or if the store cannot be read.
pub(super) async fn assign_ids(
    gateway: &Gateway,
    message: &Message,
    patient: &EntityId,
    results: &mut Results,
) -> Result<Vec<Hl7Error>, SubmitError> {
    let snapshot = &RenewedSnapshot::begin(&gateway.runtime).await?;
    let (records, corrected) = merged::records_and_corrections(snapshot, patient).await?;
    let origins = records.iter().chain(corrected.origins()).collect();
    let lookup = Lookup { snapshot, patient, records: &records, corrected: &corrected, origins };
    let (mut assignment, mut archived) = (Assignment::default(), BTreeMap::new());
    let groups = group_results_by_name(results, &Contexts::of(message));
    for chunk in groups.chunks(LOOKUPS_AT_ONCE_MAX) {
        let mut lookups = Vec::with_capacity(chunk.len());
        for group in chunk {
            lookups.push(lookup.candidates(group.first().map(|one| one.collection)));
        }
        let found = futures::future::try_join_all(lookups).await?;
        for (group, mut stored) in chunk.iter().zip(found) {
            lookup.add_contexts(gateway, &mut archived, group, &mut stored).await?;
            let are_peers = |one: &ReceivedResult<'_>, next: &ReceivedResult<'_>| {
                one.context.subject == next.context.subject
                    && one.result.effective_at == next.result.effective_at
            };
            for peers in group.chunk_by(are_peers) {
                assignment.decide(peers, &stored)?;
            }
        }
    }
    drop(groups);
    Ok(assignment.apply(results))
}

/// Groups the results to look up by name, in message order.
fn group_results_by_name<'a>(
    results: &'a Results,
    contexts: &Contexts,
) -> Vec<Vec<ReceivedResult<'a>>> {
    let mut groups: BTreeMap<Vec<ObservationId>, Vec<ReceivedResult<'a>>> = BTreeMap::new();
    for (index, result) in results.observations.iter().enumerate() {
        let Some(collection) = results.collections.get(&result.id) else { continue };
        let is_confirmation = results.confirmed.contains(&result.id);
        let sent = ReceivedResult {
            index,
            result,
            collection,
            context: contexts.get(result),
            is_confirmation,
        };
        groups.entry(collection.ids(1)).or_default().push(sent);
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.retain(|group| {
        group.len() <= SAME_NAME_RESULTS_MAX || group.iter().any(|one| !one.collection.is_series)
    });
    groups.sort_by_key(|group| group.first().map(|one| one.index));
    groups
}

impl ReceivedResult<'_> {
    /// Returns whether this result confirms, corrects or withdraws an earlier result.
    const fn refers_back(&self) -> bool {
        self.is_confirmation
            || matches!(
                self.result.status,
                ObservationStatus::Corrected | ObservationStatus::Withdrawn
            )
    }
}

impl Assignment {
    /// Assigns ids to results that have the same name, time and `Subject` (test and specimen).
    fn decide(
        &mut self,
        peers: &[ReceivedResult<'_>],
        stored: &[Candidate],
    ) -> Result<(), SubmitError> {
        let Some(first) = peers.first() else { return Ok(()) };
        let subject = &first.context.subject;
        let is_simultaneous = |one: &Candidate| has_same_time(first.result, &one.latest);
        let mut open: Vec<_> =
            stored.iter().filter(|one| !self.ids.contains_key(&one.id)).collect();
        let is_contested = open.iter().any(|one| is_simultaneous(one));
        open.retain(|one| !one.context.subject.contradicts(subject));
        if open.iter().any(|one| is_simultaneous(one) && one.context.subject == *subject) {
            open.retain(|one| one.context.subject == *subject);
        }
        let mut same: Vec<_> = open.iter().copied().filter(|one| is_simultaneous(one)).collect();
        let refers_back = peers.iter().all(ReceivedResult::refers_back);
        let selected = if same.is_empty() && is_contested && refers_back {
            vec![Err(()); peers.len()]
        } else if peers.len() > 1 || same.len() > 1 || first.collection.is_series {
            same.sort_by_key(|one| {
                (one.latest.status == ObservationStatus::Withdrawn, sequence(&one.latest))
            });
            self.pair(peers, same)
        } else {
            vec![select(first.result, first.collection, first.is_confirmation, open)]
        };
        // Process matched results first, so that their ids are not assigned to new results.
        let mut selected: Vec<_> = peers.iter().zip(selected).collect();
        selected.sort_by_key(|(_, same)| !matches!(same, Ok(Some(_))));
        for (sent, same) in selected {
            let mut status = sent.result.status;
            if same.is_err() {
                let position = MessagePosition::segment("OBX", sequence(sent.result));
                let reason = "the correction does not identify exactly one result of the order; \
                    no result was changed";
                Hl7Error::data_type(position, reason).add_to(&mut self.warnings);
            }
            // The result matches no stored result, but one with the same time exists, and the
            // patient actor would apply a correction with a new id to that one. So skip a
            // withdrawal, and store any other such result as final.
            if same.unwrap_or(None).is_none()
                && sent.refers_back()
                && stored.iter().any(is_simultaneous)
            {
                if status == ObservationStatus::Withdrawn {
                    self.decided.insert(sent.index, None);
                    continue;
                }
                status = ObservationStatus::Final;
            }
            let (id, others) = ids(sent.collection, same.unwrap_or(None), stored, &self.ids)?;
            self.decided.insert(sent.index, Some((id.clone(), status)));
            self.ids.insert(id, others);
        }
        Ok(())
    }

    /// Pairs received and stored results that can be distinguished only by value and order.
    fn pair<'c>(
        &mut self,
        peers: &[ReceivedResult<'_>],
        mut open: Vec<&'c Candidate>,
    ) -> Vec<Selected<'c>> {
        let is_preliminary = |one: &Observation| one.status == ObservationStatus::Preliminary;
        let is_withdrawn = |one: &Observation| one.status == ObservationStatus::Withdrawn;
        let completes = open.iter().all(|one| is_preliminary(&one.latest))
            && peers.iter().all(|one| one.context.is_report_final && !is_preliminary(one.result));
        let is_text = peers.iter().all(|one| one.context.is_line && !is_withdrawn(one.result));
        if is_text && open.len() > 1 && (peers.len() > 1 || completes) {
            let mut lines = open.into_iter();
            let selected = peers.iter().map(|_| Ok(lines.next())).collect();
            if let Some(last) = peers.last().filter(|_| completes) {
                lines.for_each(|line| self.withdraw(line, last.result));
            }
            return selected;
        }
        let mut take_equal = |sent: &ReceivedResult<'_>| {
            let is_equal = |old: &Observation| old.value == sent.result.value;
            let at = open.iter().position(|one| is_equal(&one.latest));
            let at = at.or_else(|| open.iter().position(|one| one.earlier.iter().any(is_equal)));
            at.map(|at| open.remove(at))
        };
        let equal: Vec<_> = peers.iter().map(&mut take_equal).collect();
        open.retain(|one| one.is_removed || !is_withdrawn(&one.latest));
        let (unpaired, left) = (equal.iter().filter(|one| one.is_none()).count(), open.len());
        let mut open = open.into_iter().peekable();
        let rest = |(sent, equal): (&ReceivedResult<'_>, Option<&'c Candidate>)| match equal {
            Some(equal) => Ok(Some(equal)),
            None if unpaired < left && sent.refers_back() => Err(()),
            None if unpaired < left => Ok(None),
            None => Ok(open.next_if(|one| {
                unpaired == left || sent.refers_back() || is_preliminary(&one.latest)
            })),
        };
        peers.iter().zip(equal).map(rest).collect()
    }

    /// Withdraws a line of a preliminary text report that is missing from the final report.
    fn withdraw(&mut self, line: &Candidate, by: &Observation) {
        if line.is_removed {
            return;
        }
        self.ids.insert(line.id.clone(), Vec::new());
        let (id, value) = (line.id.clone(), line.latest.value.clone());
        let status = ObservationStatus::Withdrawn;
        self.withdrawals.push(Observation { id, value, status, ..by.clone() });
    }

    fn apply(mut self, results: &mut Results) -> Vec<Hl7Error> {
        let confirmations = std::mem::take(&mut results.confirmed);
        for (index, mut result) in std::mem::take(&mut results.observations).into_iter().enumerate()
        {
            let is_confirmation = confirmations.contains(&result.id);
            if let Some(decided) = self.decided.remove(&index) {
                results.other_names.remove(&result.id);
                let Some(decided) = decided else { continue };
                (result.id, result.status) = decided;
            }
            results.confirmed.extend(is_confirmation.then(|| result.id.clone()));
            results.observations.push(result);
        }
        results.observations.extend(self.withdrawals);
        results.other_names.extend(self.ids);
        self.warnings
    }
}

/// Returns the id of a result and its alternative ids, excluding those used by other stored
/// results.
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

/// Selects the stored result that a received result duplicates, completes or corrects.
fn select<'c>(
    sent: &Observation,
    collection: &Collection,
    is_confirmation: bool,
    mut stored: Vec<&'c Candidate>,
) -> Selected<'c> {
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
        return Ok(only(&|old| continues(sent, collection, old)));
    }
    let is_near = |old: &Observation| collection.is_time_stated && hours_apart(sent, old) < 12;
    // Deleting a result that was never received must not remove a result from another day.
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
    // A time in the future is stored as the time of receipt.
    let was_ahead = stored.issues.contains(&ErrorCode::ClinicalFuture)
        && (stored.effective_at..=stored.details.stated_at).contains(&sent.effective_at);
    sent.effective_at == stored.effective_at || was_ahead
}

/// Returns whether a received result that is not a correction matches a stored result despite a
/// different time.
fn continues(sent: &Observation, collection: &Collection, stored: &Observation) -> bool {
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
    // A preliminary result carries the time of its analysis or of its message.
    let is_of_specimen = collection.collected_at.is_some_and(|at| at <= stored.effective_at)
        && (stored.effective_at <= sent.effective_at
            || stored.effective_at == stored.details.stated_at);
    is_near
        || is_of_specimen
        || !collection.is_time_stated
        || matches!(stored.value, ObservationValue::Absent(_))
}

impl Lookup<'_> {
    /// Loads the test, parent result and specimen (`Context`) of stored results from their archived
    /// messages. `archived` caches the messages already read.
    async fn add_contexts(
        &self,
        gateway: &Gateway,
        archived: &mut BTreeMap<MessageDigest, Contexts>,
        sent: &[ReceivedResult<'_>],
        stored: &mut [Candidate],
    ) -> Result<(), SubmitError> {
        let mut nearest: Vec<&mut Candidate> = stored.iter_mut().collect();
        nearest.sort_by_cached_key(|one| {
            sent.iter().map(|sent| hours_apart(sent.result, &one.latest)).min()
        });
        let limit = archived.len() + MESSAGES_COMPARED_MAX;
        for one in nearest {
            let digest = one.latest.provenance.message;
            if !archived.contains_key(&digest) && archived.len() < limit {
                archived.insert(digest, Contexts::archived(gateway, self.snapshot, digest).await?);
            }
            one.context = archived.get(&digest).map(|all| all.get(&one.latest)).unwrap_or_default();
        }
        Ok(())
    }

    /// Returns the patient's stored results that have the same name as a received result. Tries the
    /// ids of each position in turn, and stops at the first position that is unused.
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
                if self.corrected.latest((OBSERVATION, id)).is_none()
                    && query::resource_owner(self.snapshot, tenant, OBSERVATION, id)
                        .await?
                        .is_none()
                {
                    continue;
                }
                is_used = true;
                let mut ids = vec![name.clone()];
                ids.extend(self.origins.iter().map(|one| patient_specific_id(&name, one)));
                for id in ids {
                    found.extend(self.read(position, &name, id).await?);
                }
            }
            if !is_used {
                break;
            }
        }
        Ok(found)
    }

    /// Reads the result with the given id from the first record that contains it.
    async fn read(
        &self,
        position: usize,
        name: &ObservationId,
        id: ObservationId,
    ) -> Result<Option<Candidate>, SubmitError> {
        for record in self.records {
            let key = (OBSERVATION, id.as_str());
            let versions =
                query::versions(self.snapshot, record, key, None, VERSIONS_COMPARED_MAX).await?;
            let is_removed = versions.first().is_some_and(|newest| newest.meta.deleted);
            let mut versions = versions.into_iter().filter_map(|one| match one.body {
                StoredBody::Observation(observation) => Some(*observation),
                StoredBody::Json(_) | StoredBody::Deleted => None,
            });
            let Some(latest) = versions.next() else { continue };
            let (name, earlier, context) = (name.clone(), versions.collect(), Context::default());
            return Ok(Some(Candidate {
                position,
                name,
                id,
                is_removed,
                latest,
                earlier,
                context,
            }));
        }
        // A result removed by a correction can only be read by version.
        let removed = self.corrected.latest((OBSERVATION, id.as_str()));
        let Some((record, _, entry)) = removed else { return Ok(None) };
        let version = Some(entry.previous_version);
        let old = query::resource(self.snapshot, record, OBSERVATION, id.as_str(), version).await?;
        let Some(StoredBody::Observation(old)) = old.map(|old| old.body) else { return Ok(None) };
        let (name, earlier, context) = (name.clone(), Vec::new(), Context::default());
        Ok(Some(Candidate { position, name, id, is_removed: true, latest: *old, earlier, context }))
    }
}
