//! Patient matching: finds records that may belong to the same person, using the index of blocking
//! keys and without activating any entity. This module merges nothing, and callers must audit the
//! patients that they return (AUD-1).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use actors_core::purpose::WithheldData;
use actors_matching::limits::GROUP_RECORDS_MAX;
use actors_matching::{Comparison, Features, Link, Thresholds, Verdict, compare, groups, keys_of};
use actors_patient::state::has_person;
use actors_patient::{Patient, matching};
use actors_runtime::{Runtime, SubmitError, demographics_index, load, match_index, query};
use actors_store::{Snapshot, keys};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind};

use crate::context::{Caller, Gateway};
use crate::identity::suspects;
use crate::limits::{
    BLOCKING_CANDIDATES_MAX, DUPLICATES_SCANNED_MAX, FILL_WAIT_MS, MATCH_RECORDS_CACHED_MAX,
};

/// The data that is cached for a record while others are compared with it.
struct ComparedRecord {
    features: Features,
    /// The record into which this one was merged.
    into: Option<EntityId>,
    /// The records that were merged into this one.
    retired: Vec<EntityId>,
}

/// A patient who may be the same person.
#[derive(Debug, Clone)]
pub struct PossibleDuplicate {
    /// The other patient's record.
    pub patient: EntityId,
    /// The result of comparing the two records.
    pub comparison: Comparison,
    /// The verdict for the pair. Records that resemble a third record more than each other need
    /// review.
    pub verdict: Verdict,
}

/// Pairs of a patient and a possible duplicate.
pub type DuplicatePairs = Vec<(EntityId, PossibleDuplicate)>;

/// Number of patients that are read from the index at a time.
const STRIDE: usize = 64;

/// Whether the backfill of index rows for legacy records is running.
static FILLING: AtomicBool = AtomicBool::new(false);

/// Clears the flag, even if the task is dropped midway because the node stops.
struct BackfillGuard;

impl Drop for BackfillGuard {
    fn drop(&mut self) {
        FILLING.store(false, Ordering::SeqCst);
    }
}

/// Returns whether all records are indexed. If not, starts a background backfill unless one is
/// running, and waits briefly, which is enough if there are few legacy records.
///
/// # Errors
///
/// Fails if the state of the indexes cannot be read; a failed backfill is only logged.
pub async fn is_complete(gateway: &Gateway) -> Result<bool, SubmitError> {
    let runtime = &gateway.runtime;
    if has_all_rows(runtime).await? {
        return Ok(true);
    }
    if !FILLING.swap(true, Ordering::SeqCst) {
        let (over, runtime) = (BackfillGuard, runtime.clone());
        let filling = tokio::spawn(async move {
            let filled = async {
                match_index::fill(&runtime).await?;
                demographics_index::fill(&runtime).await
            };
            if let Err(error) = filled.await {
                tracing::warn!(error = %error, "the backfill of blocking keys and names for \
                    legacy records did not complete");
            }
            drop(over);
        });
        let _goes_on = tokio::time::timeout(Duration::from_millis(FILL_WAIT_MS), filling).await;
    }
    has_all_rows(runtime).await
}

/// Returns whether all records are in both the blocking key index and the Patient search index.
async fn has_all_rows(runtime: &Runtime) -> Result<bool, SubmitError> {
    let snapshot = runtime.snapshot().await?;
    Ok(match_index::is_complete(&*snapshot).await?
        && demographics_index::is_complete(&*snapshot).await?)
}

/// Finds duplicates on behalf of a caller, and caches the records that it has read.
pub struct DuplicateFinder<'a> {
    gateway: &'a Gateway,
    caller: &'a Caller,
    snapshot: Arc<dyn Snapshot>,
    thresholds: Thresholds,
    records: BTreeMap<EntityId, Option<Arc<ComparedRecord>>>,
}

impl<'a> DuplicateFinder<'a> {
    /// Creates a finder. Its snapshot expires within seconds.
    ///
    /// # Errors
    ///
    /// Fails if the store cannot provide a snapshot.
    pub async fn new(
        gateway: &'a Gateway,
        caller: &'a Caller,
        thresholds: Thresholds,
    ) -> Result<Self, SubmitError> {
        let snapshot = gateway.runtime.snapshot().await?;
        Ok(Self { gateway, caller, snapshot, thresholds, records: BTreeMap::new() })
    }

    /// Takes a new snapshot, for longer searches.
    ///
    /// # Errors
    ///
    /// Fails if the store cannot provide a snapshot.
    pub async fn refresh(&mut self) -> Result<(), SubmitError> {
        self.snapshot = self.gateway.runtime.snapshot().await?;
        Ok(())
    }

    /// Returns the record, unless it has no demographics or the caller may not search for it.
    async fn record(
        &mut self,
        patient: &EntityId,
    ) -> Result<Option<Arc<ComparedRecord>>, SubmitError> {
        if let Some(known) = self.records.get(patient) {
            return Ok(known.clone());
        }
        let state = load::load::<Patient>(&*self.snapshot, patient).await?.state;
        // If the purpose of use withholds identities, the record is not matched, because a match by
        // name would reveal the name.
        let is_nameless = WithheldData::of(&self.caller.purpose) == Some(WithheldData::Identity);
        let is_found = has_person(&state)
            && !is_nameless
            && self.gateway.runtime.may_find::<Patient>(
                self.caller.access_request(),
                patient,
                &state,
            );
        let record = is_found.then(|| {
            Arc::new(ComparedRecord {
                features: Features::from(&matching::person(&state.demographics)),
                into: state.merged_into.map(|(into, _)| into),
                retired: state.links.into_keys().collect(),
            })
        });
        if self.records.len() >= MATCH_RECORDS_CACHED_MAX {
            self.records.pop_first();
        }
        self.records.insert(patient.clone(), record.clone());
        Ok(record)
    }

    /// Returns the surviving record into which a record was merged, directly or indirectly.
    async fn surviving_record(
        &mut self,
        patient: EntityId,
    ) -> Result<Option<EntityId>, SubmitError> {
        let mut patient = patient;
        // Merged records never form a cycle (PAT-10).
        for _ in 0..GROUP_RECORDS_MAX {
            let Some(record) = self.record(&patient).await? else { return Ok(None) };
            match &record.into {
                None => return Ok(Some(patient)),
                Some(into) => patient = into.clone(),
            }
        }
        Ok(None)
    }

    /// Returns the surviving (not retired) records that may match the given demographic features,
    /// each with its best comparison.
    ///
    /// # Errors
    ///
    /// Fails if the match index or a patient record cannot be read.
    pub async fn like(
        &mut self,
        features: &Features,
    ) -> Result<BTreeMap<EntityId, Comparison>, SubmitError> {
        let mut candidates = BTreeSet::new();
        for key in keys_of(features) {
            let tenant = &self.gateway.tenant;
            let found =
                match_index::with_key(&*self.snapshot, tenant, &key, BLOCKING_CANDIDATES_MAX);
            candidates.extend(found.await?);
        }
        let mut alike: BTreeMap<EntityId, Comparison> = BTreeMap::new();
        for candidate in candidates {
            let Some(record) = self.record(&candidate).await? else { continue };
            let comparison = compare(features, &record.features);
            if comparison.verdict(self.thresholds) == Verdict::Different {
                continue;
            }
            let Some(patient) = self.surviving_record(candidate).await? else { continue };
            let is_best = alike.get(&patient).is_none_or(|best| best.score < comparison.score);
            if is_best {
                alike.insert(patient, comparison);
            }
        }
        Ok(alike)
    }

    /// Returns the possible duplicates of a surviving record, by its own data and that of the
    /// records merged into it. Excludes those that a user has marked as different people.
    async fn like_patient(
        &mut self,
        patient: &EntityId,
    ) -> Result<BTreeMap<EntityId, Comparison>, SubmitError> {
        let mut alike: BTreeMap<EntityId, Comparison> = BTreeMap::new();
        let mut waiting = VecDeque::from([patient.clone()]);
        for _ in 0..GROUP_RECORDS_MAX {
            let Some(one) = waiting.pop_front() else { break };
            let Some(record) = self.record(&one).await? else { continue };
            waiting.extend(record.retired.iter().cloned());
            for (other, comparison) in self.like(&record.features).await? {
                let is_best = alike.get(&other).is_none_or(|best| best.score < comparison.score);
                if is_best && other != *patient {
                    alike.insert(other, comparison);
                }
            }
        }
        // Records that one message declared to be the same person always need review, regardless of
        // their similarity.
        for other in suspects(&*self.snapshot, patient).await? {
            let Some(other) = self.surviving_record(other).await? else { continue };
            let (own, record) = (self.record(patient).await?, self.record(&other).await?);
            if let (Some(own), Some(record)) = (own, record)
                && other != *patient
                && !alike.contains_key(&other)
            {
                alike.insert(other, compare(&own.features, &record.features));
            }
        }
        let mut together = BTreeMap::new();
        for (other, comparison) in alike {
            if !match_index::are_marked_distinct(&*self.snapshot, patient, &other).await? {
                together.insert(other, comparison);
            }
        }
        Ok(together)
    }

    /// Returns the pairs within the group of records that resemble a patient, directly or
    /// transitively. The result is empty unless the patient has the lowest ID in the group, so a
    /// scan of all patients returns each pair once.
    async fn pairs_at(&mut self, patient: &EntityId) -> Result<DuplicatePairs, SubmitError> {
        if self.record(patient).await?.is_none_or(|record| record.into.is_some()) {
            return Ok(DuplicatePairs::new());
        }
        let mut members = vec![patient.clone()];
        let mut links: BTreeMap<(usize, usize), Comparison> = BTreeMap::new();
        let mut at = 0;
        while let Some(member) = members.get(at).cloned() {
            for (other, comparison) in self.like_patient(&member).await? {
                if other < *patient {
                    return Ok(DuplicatePairs::new());
                }
                let known = members.iter().position(|one| *one == other);
                let place = known.unwrap_or(members.len());
                if known.is_none() {
                    if members.len() == GROUP_RECORDS_MAX {
                        continue;
                    }
                    members.push(other);
                }
                links.insert((at.min(place), at.max(place)), comparison);
            }
            at += 1;
        }
        self.transitive_pairs(&members, &links).await
    }

    /// Clusters `members` into groups that may each be one person. Returns the directly similar
    /// pairs (`links`), plus the other pairs whose records fall into the same group.
    async fn transitive_pairs(
        &mut self,
        members: &[EntityId],
        links: &BTreeMap<(usize, usize), Comparison>,
    ) -> Result<DuplicatePairs, SubmitError> {
        let mut others = BTreeMap::new();
        let mut apart = BTreeSet::new();
        for (a, one) in members.iter().enumerate() {
            for (b, other) in members.iter().enumerate().skip(a + 1) {
                if links.contains_key(&(a, b)) {
                    continue;
                }
                let (first, second) = (self.record(one).await?, self.record(other).await?);
                let (Some(first), Some(second)) = (first, second) else { continue };
                let comparison = compare(&first.features, &second.features);
                let is_apart =
                    match_index::are_marked_distinct(&*self.snapshot, one, other).await?;
                if is_apart || comparison.is_definite_non_match() {
                    apart.insert((a, b));
                }
                others.insert((a, b), comparison);
            }
        }
        let found = links.iter().map(|(&(a, b), one)| Link { a, b, score: one.score });
        let found: Vec<Link> = found.collect();
        let forbids = |a: usize, b: usize| apart.contains(&(a.min(b), a.max(b)));
        let groups = groups(members.len(), &found, forbids);
        let are_one = |a: &usize, b: &usize| {
            groups.iter().any(|group| group.contains(a) && group.contains(b))
        };
        let through = others.iter().filter(|((a, b), _)| are_one(a, b));
        let pairs = links.iter().chain(through).map(|((a, b), comparison)| {
            // A pair whose records were not grouped together, because of a conflict with a third
            // record, needs review.
            let verdict = match are_one(a, b) {
                true => comparison.verdict(self.thresholds).max(Verdict::Review),
                false => Verdict::Review,
            };
            let (patient, other) = (&members[*a], &members[*b]);
            let (patient, other) = (patient.min(other).clone(), patient.max(other).clone());
            (patient, PossibleDuplicate { patient: other, comparison: comparison.clone(), verdict })
        });
        Ok(pairs.collect())
    }

    /// Returns the possible duplicate pairs after a position in the list of all patients, and the
    /// position at which to continue. A page ends with the patient whose pairs fill it, or after
    /// [`DUPLICATES_SCANNED_MAX`] patients.
    ///
    /// # Errors
    ///
    /// Fails if the match index or a patient record cannot be read.
    pub async fn page(
        &mut self,
        mut after: Option<Bytes>,
        limit: usize,
        least: Verdict,
    ) -> Result<(DuplicatePairs, Option<Bytes>), SubmitError> {
        let (mut pairs, mut looked_at) = (DuplicatePairs::new(), 0);
        loop {
            self.refresh().await?;
            let (tenant, kind) = (&self.gateway.tenant, EntityKind::Patient);
            let known =
                query::entities_of_kind(&*self.snapshot, tenant, kind, after, STRIDE).await?;
            for patient in known.entities {
                let found = self.pairs_at(&patient).await?;
                pairs.extend(found.into_iter().filter(|(_, other)| other.verdict >= least));
                looked_at += 1;
                if pairs.len() >= limit || looked_at >= DUPLICATES_SCANNED_MAX {
                    return Ok((pairs, Some(place(&patient))));
                }
            }
            after = known.next;
            if after.is_none() {
                return Ok((pairs, None));
            }
        }
    }
}

/// Returns the position of a patient in the index of existing patients.
fn place(patient: &EntityId) -> Bytes {
    let kind = u64::from(patient.kind().number());
    keys::index("known", patient.tenant().as_str()).unsigned(kind).text(patient.key()).finish()
}
