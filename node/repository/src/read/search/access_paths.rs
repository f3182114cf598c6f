//! Access path selection for a search. The most selective condition is used to find candidates; if
//! no condition can use an index, the entire type is scanned. Each access path has a number, which
//! the cursor stores so that the next page uses the same path.

use std::collections::BTreeSet;

use actors_core::search_parameter_id;
use actors_patient::search_index::ALL_PATIENTS_PARAMETER;
use actors_runtime::resource_index::{self, IndexLookup, SearchIndexCursor, SortPosition};
use actors_runtime::time_index::Direction;
use node_gateway::error::ApiError;
use schema_fhir_r4::search::{Condition, Criterion, SearchValue, Target};

use super::loader::SearchLoader;
use super::lookup::{ALL_SORT_KEYS, Lookup, combined_time_range, lookups, periods, rank};
use super::stream::{Candidate, CandidateCheck, Merged, Stream, list};
use crate::limits::{CHAIN_MATCHES_MAX, CODES_TOGETHER_MAX};
use crate::search_index::{CONTAINED, main_date};

/// The access path that scans all resources of a type, most recently stored first.
pub(super) const WHOLE_TYPE: u8 = 255;
/// The access path that scans all resources of a type by date.
pub(super) const BY_DATE: u8 = 254;
/// The access path that follows `BY_DATE` and covers the resources without a date.
pub(super) const UNDATED: u8 = 253;
/// The access path that reads only the patient records that the caller's SMART `patient/` scopes
/// allow.
pub(super) const CONFINED: u8 = 252;
/// The highest rank of a condition that identifies individual resources. Conditions with a lower
/// rank are more selective and are tried first.
const RANK_NAMED: u8 = 1;
/// Access paths with this rank or a higher one are compared by sampling their first rows.
const RANK_SAMPLED: u8 = 4;
/// Number of rows sampled from each access path.
const ROWS_SAMPLED: usize = 48;
/// Maximum number of conditions considered as access paths.
const CONDITIONS_MAX: usize = 200;

/// The direction of a scan and the position after which it starts.
pub(super) type ScanStart = (Direction, Option<SortPosition>);

/// Returns the rank by which a condition is tried as an access path, lowest first.
fn ranked(condition: &Condition) -> Option<u8> {
    match condition {
        Condition::Own(criterion) => Some(rank(criterion)),
        Condition::Chain(_) | Condition::Has(_) => Some(3),
        Condition::All(all) => all.iter().filter_map(ranked).min(),
        Condition::Any(any) => any.iter().map(ranked).max().flatten(),
        Condition::Not(_) => None,
    }
}

impl SearchLoader<'_> {
    /// Chooses the best access path, and returns its identifying number and its candidate streams.
    pub(super) async fn best_access_path(
        &self,
        resource_type: &'static str,
        conditions: &[Condition],
        going: ScanStart,
    ) -> Result<Option<(u8, Vec<Stream>)>, ApiError> {
        let mut ranked: Vec<(u8, usize)> = conditions
            .iter()
            .take(CONDITIONS_MAX)
            .enumerate()
            .filter_map(|(index, condition)| Some((ranked(condition)?, index)))
            .collect();
        ranked.sort_unstable();
        if ranked.first().is_none_or(|(rank, _)| *rank > RANK_NAMED)
            && let Some(streams) = self.confined_access_path(resource_type, going).await?
        {
            return Ok(Some((CONFINED, streams)));
        }
        if ranked.first().is_some_and(|(rank, _)| *rank >= RANK_SAMPLED) && ranked.len() > 1 {
            self.sample(resource_type, conditions, &mut ranked, going.0).await?;
        }
        for (_, index) in ranked {
            let found = self.access_path(resource_type, &conditions[index], going).await?;
            if let Some(streams) = found {
                return Ok(Some((u8::try_from(index).unwrap_or(WHOLE_TYPE), streams)));
            }
        }
        Ok(None)
    }

    /// Reorders the access paths so that those with the fewest rows per unit of time come first.
    /// All sampled paths are ordered by date, so the one whose first rows span the longest time has
    /// the fewest rows to scan.
    async fn sample(
        &self,
        resource_type: &'static str,
        conditions: &[Condition],
        ranked: &mut Vec<(u8, usize)>,
        direction: Direction,
    ) -> Result<(), ApiError> {
        let mut reached = Vec::new();
        for (rank, index) in ranked.iter() {
            let way =
                self.access_path(resource_type, &conditions[*index], (direction, None)).await?;
            let Some(streams) = way.filter(|way| way.iter().all(Stream::is_dated)) else {
                continue;
            };
            let mut merged = Merged::new(streams, direction);
            let is_all = merged.has_at_most(&self.snapshot, ROWS_SAMPLED).await?;
            let last = merged.last_taken().filter(|_| !is_all);
            let order = last.map_or(i64::MIN, |place| match direction {
                Direction::Back => place.0,
                Direction::Forth => place.0.saturating_neg(),
            });
            reached.push((order, *rank, *index));
        }
        reached.sort_unstable();
        let sampled: Vec<usize> = reached.iter().map(|(_, _, index)| *index).collect();
        ranked.retain(|(_, index)| !sampled.contains(index));
        let sampled = reached.into_iter().map(|(_, rank, index)| (rank, index));
        ranked.splice(0..0, sampled);
        Ok(())
    }

    /// Returns the streams of the access path for a condition, or `None` if the condition cannot
    /// narrow the scan.
    pub(super) async fn access_path(
        &self,
        resource_type: &'static str,
        condition: &Condition,
        going: ScanStart,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        match condition {
            Condition::Own(criterion) => {
                self.criterion_access_path(resource_type, criterion, going).await
            }
            Condition::Chain(target) => {
                Box::pin(self.chain_access_path(resource_type, target, going)).await
            }
            Condition::Has(target) => {
                Box::pin(self.has_param_access_path(resource_type, target, going)).await
            }
            Condition::All(all) => {
                let best = Box::pin(self.best_access_path(resource_type, all, going)).await?;
                Ok(best.map(|(_, streams)| streams))
            }
            Condition::Any(any) => {
                let mut streams = Vec::new();
                for one in any {
                    match Box::pin(self.access_path(resource_type, one, going)).await? {
                        Some(found) => streams.extend(found),
                        None => return Ok(None),
                    }
                }
                Ok(Some(streams))
            }
            Condition::Not(_) => Ok(None),
        }
    }

    async fn criterion_access_path(
        &self,
        resource_type: &'static str,
        criterion: &Criterion,
        going: ScanStart,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        if let Some(streams) = self.direct_access_path(resource_type, criterion, going).await? {
            return Ok(Some(streams));
        }
        if resource_type == "Observation" && criterion.parameter.code == "date" {
            let Some(within) = combined_time_range(&criterion.values) else { return Ok(None) };
            return self.by_date(resource_type, within, going).await;
        }
        let found = lookups(resource_type, criterion);
        Ok(found.map(|found| self.rows(resource_type, found, going)))
    }

    /// Returns a candidate stream for each lookup. Also adds a stream over each parameter's
    /// overflow rows, which list the resources with too many values to index individually.
    pub(super) fn rows(
        &self,
        resource_type: &'static str,
        mut lookups: Vec<Lookup>,
        (direction, after): ScanStart,
    ) -> Vec<Stream> {
        let tenant = &self.searcher.gateway.tenant;
        let parameters: BTreeSet<u32> = lookups.iter().map(|lookup| lookup.by).collect();
        lookups.extend(parameters.into_iter().map(Lookup::overflow));
        let stream = |lookup: Lookup| {
            let Lookup { by, sought, within, reaches } = lookup;
            let proof = match reaches {
                Some(reaches) => CandidateCheck::First { by, reaches, direction },
                None => CandidateCheck::Nothing,
            };
            let is_dated = resource_type != "Patient"
                && !matches!(sought, IndexLookup::Number | IndexLookup::Changed);
            let rows = SearchIndexCursor::new(tenant, by, sought, within, direction, after);
            Stream::Rows { rows, resource_type, proof, is_dated }
        };
        lookups.into_iter().map(stream).collect()
    }

    /// Returns streams over all resources of a type whose date is within a range, ordered by date.
    /// Observations from HL7 v2 are indexed only by code, so the rows of all codes are merged.
    pub(super) async fn by_date(
        &self,
        resource_type: &'static str,
        within: (i64, i64),
        going: ScanStart,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        let Some(date) = main_date(resource_type) else { return Ok(None) };
        let by = search_parameter_id(resource_type, date);
        let mut found: Vec<Lookup> = periods(by, within).collect();
        if resource_type == "Observation" {
            let by = search_parameter_id(resource_type, "code");
            let tenant = &self.searcher.gateway.tenant;
            let codes =
                resource_index::values(&self.snapshot, tenant, by, CODES_TOGETHER_MAX).await?;
            if codes.len() >= CODES_TOGETHER_MAX {
                return Ok(None);
            }
            // Rows are sorted by start time, so scan from earlier by the maximum length of the
            // shortest periods (class 0 of `period_class`). Observations with longer periods are
            // found through their row in the period index.
            let (from, to) = within;
            let within = (from.saturating_sub(resource_index::class_micros_max(0)), to);
            found.extend(codes.into_iter().map(|code| {
                let sought = IndexLookup::Whole(code);
                Lookup { by, sought, within, reaches: None }
            }));
        }
        Ok(Some(self.rows(resource_type, found, going)))
    }

    /// Returns a stream over all resources of a type, ordered by the time they were stored.
    pub(super) fn whole_type(
        &self,
        resource_type: &'static str,
        is_undated: bool,
        (direction, after): ScanStart,
    ) -> Vec<Stream> {
        let tenant = &self.searcher.gateway.tenant;
        let (by, sought) = match resource_type {
            "Patient" => (ALL_PATIENTS_PARAMETER, IndexLookup::Whole(String::new())),
            _ => (search_parameter_id(resource_type, ""), IndexLookup::Changed),
        };
        let proof = if is_undated { CandidateCheck::Undated(0) } else { CandidateCheck::Nothing };
        let rows = SearchIndexCursor::new(tenant, by, sought, ALL_SORT_KEYS, direction, after);
        vec![Stream::Rows { rows, resource_type, proof, is_dated: false }]
    }

    /// Returns the access path for a chained parameter: the resources that refer to a match of the
    /// inner condition.
    async fn chain_access_path(
        &self,
        resource_type: &'static str,
        target: &Target,
        going: ScanStart,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        // The first entry of a document Bundle is not stored as a separate resource, so a chain
        // from a Bundle cannot use an index.
        if resource_type == "Bundle" {
            return Ok(None);
        }
        let mut values = Vec::new();
        for of in &target.types {
            let Some(found) = self.bounded_matches(of, &target.condition).await? else {
                return Ok(None);
            };
            for one in &found {
                values.extend(self.references_to(one).await?);
            }
        }
        let criterion = Criterion {
            parameter: target.reference,
            modifier: schema_fhir_r4::search::Modifier::None,
            values,
        };
        let code = target.reference.code;
        let mut streams = match criterion.values.is_empty() {
            true => Vec::new(),
            false => match Box::pin(self.criterion_access_path(resource_type, &criterion, going))
                .await?
            {
                Some(streams) => streams,
                None => return Ok(None),
            },
        };
        let contained =
            Lookup::whole(search_parameter_id(resource_type, code), CONTAINED.to_owned());
        streams.extend(self.rows(resource_type, vec![contained], going));
        Ok(Some(streams))
    }

    /// Returns the access path for `_has`: the resources that a match of the inner condition refers
    /// to.
    async fn has_param_access_path(
        &self,
        resource_type: &'static str,
        target: &Target,
        going: ScanStart,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        let mut found = Vec::new();
        for of in &target.types {
            let Some(few) = self.bounded_matches(of, &target.condition).await? else {
                return Ok(None);
            };
            for one in &few {
                for value in one.indexed.of(target.reference.code) {
                    let SearchValue::Reference(to) = value else { continue };
                    if to.resource_type == resource_type && to.url.is_empty() {
                        found.extend(self.referred_to(resource_type, &to.id).await?);
                    }
                }
            }
        }
        let candidates = found.iter().map(|one| Candidate {
            resource_type,
            id: one.indexed.id.clone(),
            owner: one.owner.clone(),
            place: (0, actors_core::search_index::tie_breaker(&one.indexed.id)),
            proof: CandidateCheck::Nothing,
        });
        Ok(Some(vec![list(candidates.collect(), going)]))
    }

    /// Returns all resources of a type that meet a condition, or `None` if there are too many.
    async fn bounded_matches(
        &self,
        of: &'static str,
        condition: &Condition,
    ) -> Result<Option<Vec<std::sync::Arc<super::FoundMatch>>>, ApiError> {
        let going = (Direction::Back, None);
        let Some(streams) = Box::pin(self.access_path(of, condition, going)).await? else {
            return Ok(None);
        };
        let mut merged = Merged::new(streams, going.0);
        let mut found = Vec::new();
        let mut looked_at = 0;
        while let Some(candidate) = merged.next(&self.snapshot).await? {
            looked_at += 1;
            if found.len() >= CHAIN_MATCHES_MAX || looked_at > 10 * CHAIN_MATCHES_MAX {
                return Ok(None);
            }
            let Some(one) = self.verify_candidate(&candidate).await? else { continue };
            if Box::pin(self.holds(condition, &one)).await? {
                found.push(one);
            }
        }
        Ok(Some(found))
    }
}
