//! Ways to the resources that a query can mean: of its conditions the one that finds the fewest,
//! and without any the whole type. A way is known by its number, so that the next page takes the
//! same.

use std::collections::BTreeSet;

use actors_core::found_by;
use actors_patient::found::EVERYBODY;
use actors_runtime::found::{self, FoundRows, Place, Sought};
use actors_runtime::moments::Direction;
use schema_r4::search::{Condition, Criterion, SearchValue, Target};

use super::library::Library;
use super::lookup::{ANYWHERE, Lookup, all_times, lookups, periods, rank};
use super::stream::{Candidate, Merged, Proof, Stream, list};
use crate::error::ApiError;
use crate::fhir::found::{CONTAINED, main_date};
use crate::http::limits::{CHAIN_MATCHES_MAX, CODES_TOGETHER_MAX};

/// Everything of a type, the last stored first.
pub(super) const WHOLE_TYPE: u8 = 255;
/// Everything of a type by its date.
pub(super) const BY_DATE: u8 = 254;
/// What is left then: everything without such a date.
pub(super) const UNDATED: u8 = 253;
/// The records to which scopes confine the search.
pub(super) const CONFINED: u8 = 252;
/// Up to this rank a condition names single resources.
const RANK_NAMED: u8 = 1;
/// From this rank on ways are compared by their first rows.
const RANK_SAMPLED: u8 = 4;
/// Rows that are read for that.
const ROWS_SAMPLED: usize = 48;
/// Conditions that can be ways.
const CONDITIONS_MAX: usize = 200;

/// From where on and in which direction.
pub(super) type Going = (Direction, Option<Place>);

/// The order in which conditions are tried as ways.
fn ranked(condition: &Condition) -> Option<u8> {
    match condition {
        Condition::Own(criterion) => Some(rank(criterion)),
        Condition::Chain(_) | Condition::Has(_) => Some(3),
        Condition::All(all) => all.iter().filter_map(ranked).min(),
        Condition::Any(any) => any.iter().map(ranked).max().flatten(),
        Condition::Not(_) => None,
    }
}

impl Library<'_> {
    /// The number of the best way, and where it leads.
    pub(super) async fn best_way(
        &self,
        resource_type: &'static str,
        conditions: &[Condition],
        going: Going,
    ) -> Result<Option<(u8, Vec<Stream>)>, ApiError> {
        let mut ranked: Vec<(u8, usize)> = conditions
            .iter()
            .take(CONDITIONS_MAX)
            .enumerate()
            .filter_map(|(index, condition)| Some((ranked(condition)?, index)))
            .collect();
        ranked.sort_unstable();
        if ranked.first().is_none_or(|(rank, _)| *rank > RANK_NAMED)
            && let Some(streams) = self.confined_way(resource_type, going).await?
        {
            return Ok(Some((CONFINED, streams)));
        }
        if ranked.first().is_some_and(|(rank, _)| *rank >= RANK_SAMPLED) && ranked.len() > 1 {
            self.sample(resource_type, conditions, (&mut ranked, going.0)).await?;
        }
        for (_, index) in ranked {
            let found = self.way(resource_type, &conditions[index], going).await?;
            if let Some(streams) = found {
                return Ok(Some((u8::try_from(index).unwrap_or(WHOLE_TYPE), streams)));
            }
        }
        Ok(None)
    }

    /// Puts the ways first that have the fewest resources for a time. All are in the order of their
    /// dates: the one whose first rows reach the furthest has the least to pass by.
    async fn sample(
        &self,
        resource_type: &'static str,
        conditions: &[Condition],
        (ranked, direction): (&mut Vec<(u8, usize)>, Direction),
    ) -> Result<(), ApiError> {
        let mut reached = Vec::new();
        for (rank, index) in ranked.iter() {
            let way = self.way(resource_type, &conditions[*index], (direction, None)).await?;
            let Some(streams) = way.filter(|way| way.iter().all(Stream::is_dated)) else {
                continue;
            };
            let mut merged = Merged::new(streams, direction);
            let is_all = merged.is_few(&self.snapshot, ROWS_SAMPLED).await?;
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

    /// The way that a condition is; `None` when it leads to no fewer than all.
    pub(super) async fn way(
        &self,
        resource_type: &'static str,
        condition: &Condition,
        going: Going,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        match condition {
            Condition::Own(criterion) => self.own_way(resource_type, criterion, going).await,
            Condition::Chain(target) => {
                Box::pin(self.chain_way(resource_type, target, going)).await
            }
            Condition::Has(target) => Box::pin(self.has_way(resource_type, target, going)).await,
            Condition::All(all) => {
                let best = Box::pin(self.best_way(resource_type, all, going)).await?;
                Ok(best.map(|(_, streams)| streams))
            }
            Condition::Any(any) => {
                let mut streams = Vec::new();
                for one in any {
                    match Box::pin(self.way(resource_type, one, going)).await? {
                        Some(found) => streams.extend(found),
                        None => return Ok(None),
                    }
                }
                Ok(Some(streams))
            }
            Condition::Not(_) => Ok(None),
        }
    }

    async fn own_way(
        &self,
        resource_type: &'static str,
        criterion: &Criterion,
        going: Going,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        if let Some(streams) = self.special_way(resource_type, criterion, going).await? {
            return Ok(Some(streams));
        }
        if resource_type == "Observation" && criterion.parameter.code == "date" {
            let Some(within) = all_times(&criterion.values) else { return Ok(None) };
            return self.by_date(resource_type, within, going).await;
        }
        let found = lookups(resource_type, criterion);
        Ok(found.map(|found| self.rows(resource_type, found, going)))
    }

    /// The rows of lookups, and the overflow rows of their parameters.
    pub(super) fn rows(
        &self,
        resource_type: &'static str,
        mut lookups: Vec<Lookup>,
        (direction, after): Going,
    ) -> Vec<Stream> {
        let tenant = &self.searcher.gateway.tenant;
        let parameters: BTreeSet<u32> = lookups.iter().map(|lookup| lookup.by).collect();
        lookups.extend(parameters.into_iter().map(Lookup::overflow));
        let stream = |lookup: Lookup| {
            let Lookup { by, sought, within, reaches } = lookup;
            let proof = match reaches {
                Some(reaches) => Proof::First { by, reaches, direction },
                None => Proof::Nothing,
            };
            let is_dated =
                resource_type != "Patient" && !matches!(sought, Sought::Number | Sought::Changed);
            let rows = FoundRows::new(tenant, (by, sought), within, (direction, after));
            Stream::Rows { rows, resource_type, proof, is_dated }
        };
        lookups.into_iter().map(stream).collect()
    }

    /// Everything of a type that has a date within a time, by date. Observations that came by HL7
    /// v2 have a row of their code: all codes are read side by side.
    pub(super) async fn by_date(
        &self,
        resource_type: &'static str,
        within: (i64, i64),
        going: Going,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        let Some(date) = main_date(resource_type) else { return Ok(None) };
        let by = found_by(resource_type, date);
        let mut found: Vec<Lookup> = periods(by, within).collect();
        if resource_type == "Observation" {
            let by = found_by(resource_type, "code");
            let tenant = &self.searcher.gateway.tenant;
            let codes = found::values(&self.snapshot, tenant, by, CODES_TOGETHER_MAX).await?;
            if codes.len() >= CODES_TOGETHER_MAX {
                return Ok(None);
            }
            // What lasts longer has a row of its period.
            let (from, to) = within;
            let within = (from.saturating_sub(found::class_micros_max(0)), to);
            found.extend(codes.into_iter().map(|code| {
                let sought = Sought::Whole(code);
                Lookup { by, sought, within, reaches: None }
            }));
        }
        Ok(Some(self.rows(resource_type, found, going)))
    }

    /// Everything of a type, by when it was stored.
    pub(super) fn whole_type(
        &self,
        resource_type: &'static str,
        is_undated: bool,
        (direction, after): Going,
    ) -> Vec<Stream> {
        let tenant = &self.searcher.gateway.tenant;
        let (by, sought) = match resource_type {
            "Patient" => (EVERYBODY, Sought::Whole(String::new())),
            _ => (found_by(resource_type, ""), Sought::Changed),
        };
        let proof = if is_undated { Proof::Undated(0) } else { Proof::Nothing };
        let rows = FoundRows::new(tenant, (by, sought), ANYWHERE, (direction, after));
        vec![Stream::Rows { rows, resource_type, proof, is_dated: false }]
    }

    /// Resources that refer to some of those that meet a condition.
    async fn chain_way(
        &self,
        resource_type: &'static str,
        target: &Target,
        going: Going,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        // The first entry of a document is not stored as a resource of its own.
        if resource_type == "Bundle" {
            return Ok(None);
        }
        let mut values = Vec::new();
        for of in &target.types {
            let Some(found) = self.few(of, &target.condition).await? else { return Ok(None) };
            for one in &found {
                values.extend(self.references_to(one).await?);
            }
        }
        let criterion = Criterion {
            parameter: target.reference,
            modifier: schema_r4::search::Modifier::None,
            values,
        };
        let code = target.reference.code;
        let mut streams = match criterion.values.is_empty() {
            true => Vec::new(),
            false => match Box::pin(self.own_way(resource_type, &criterion, going)).await? {
                Some(streams) => streams,
                None => return Ok(None),
            },
        };
        let contained = Lookup::whole(found_by(resource_type, code), CONTAINED.to_owned());
        streams.extend(self.rows(resource_type, vec![contained], going));
        Ok(Some(streams))
    }

    /// Resources to which some refer that meet a condition.
    async fn has_way(
        &self,
        resource_type: &'static str,
        target: &Target,
        going: Going,
    ) -> Result<Option<Vec<Stream>>, ApiError> {
        let mut found = Vec::new();
        for of in &target.types {
            let Some(few) = self.few(of, &target.condition).await? else { return Ok(None) };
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
            place: (0, actors_core::found::tie(&one.indexed.id)),
            proof: Proof::Nothing,
        });
        Ok(Some(vec![list(candidates.collect(), going)]))
    }

    /// All resources of a type that meet a condition, if they are few.
    async fn few(
        &self,
        of: &'static str,
        condition: &Condition,
    ) -> Result<Option<Vec<std::sync::Arc<super::FoundMatch>>>, ApiError> {
        let going = (Direction::Back, None);
        let Some(streams) = Box::pin(self.way(of, condition, going)).await? else {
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
            let Some(one) = self.prove(&candidate).await? else { continue };
            if Box::pin(self.holds(condition, &one)).await? {
                found.push(one);
            }
        }
        Ok(Some(found))
    }
}
