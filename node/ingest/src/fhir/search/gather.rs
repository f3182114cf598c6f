//! One page of what a query means. Along rows that are in the order asked for, a page costs what it
//! shows; any other order needs all matches. A page ends at a place in the order, and the next one
//! begins behind it: what is written meanwhile hides nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use actors_runtime::found::Place;
use actors_runtime::moments::Direction;
use schema_fhir::FhirError;
use schema_fhir::limits::{PAGE_COUNT_DEFAULT, PAGE_COUNT_MAX};
use schema_r4::definitions::resource_types;
use schema_r4::search::{Query, Summary, Total};
use schema_types::error_code::ErrorCode;

use super::library::{FoundMatch, Library};
use super::sorted;
use super::stream::{Merged, Stream};
use super::ways::{BY_DATE, CONFINED, Going, UNDATED, WHOLE_TYPE};
use crate::error::ApiError;
use crate::fhir::found::main_date;
use crate::http::limits::{SEARCH_COUNTED_MAX, SEARCH_SORTED_MAX};
use crate::pages::foreign;

/// What was found for a page.
pub(super) struct FoundPage {
    pub(super) matches: Vec<Arc<FoundMatch>>,
    /// Where the next page begins; `None` after the last one.
    pub(super) next: Option<Vec<u8>>,
    /// How many match in all, where that is known.
    pub(super) total: Option<u64>,
}

impl FoundPage {
    /// The page with where the next one begins, which is told the total.
    fn ending(mut self, next: Option<Cursor>, from: Option<Cursor>) -> Self {
        self.total = self.total.or(from.and_then(|from| from.total));
        self.next = next.map(|next| Cursor { total: self.total, ..next }.to_bytes());
        self
    }
}

/// Where a page begins in rows that are in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Cursor {
    /// Which of the types that are searched.
    of: u8,
    way: u8,
    after: Option<Place>,
    /// How many match in all, as far as the first page knew.
    total: Option<u64>,
}

impl Cursor {
    fn to_bytes(self) -> Vec<u8> {
        let (order, tie) = self.after.unwrap_or_default();
        let head = [b'r', self.of, self.way, u8::from(self.after.is_some())];
        let total = self.total.unwrap_or(u64::MAX);
        let numbers = [order.to_be_bytes(), tie.to_be_bytes(), total.to_be_bytes()];
        head.into_iter().chain(numbers.into_iter().flatten()).collect()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (&[b'r', of, way, is_behind], numbers) = bytes.split_first_chunk()? else {
            return None;
        };
        let (&[order, tie, total], []) = numbers.as_chunks::<8>() else { return None };
        let place = (i64::from_be_bytes(order), u64::from_be_bytes(tie));
        let total = Some(u64::from_be_bytes(total)).filter(|total| *total != u64::MAX);
        Some(Self { of, way, after: (is_behind == 1).then_some(place), total })
    }
}

/// How many resources a page has.
pub(super) fn count_of(query: &Query) -> usize {
    let count = query.count.unwrap_or(PAGE_COUNT_DEFAULT).clamp(1, PAGE_COUNT_MAX);
    usize::try_from(count).unwrap_or(usize::MAX)
}

/// How rows are gone through for a query; `None`: they do not have the order that it wants.
fn direction(query: &Query) -> Option<(Direction, bool)> {
    let way = |is_back| if is_back { Direction::Back } else { Direction::Forth };
    match &query.sort[..] {
        [] => Some((Direction::Back, false)),
        [sort] => {
            let [only] = query.types[..] else { return None };
            let is_date = main_date(only) == Some(sort.parameter.code) && only != "Patient";
            is_date.then(|| (way(sort.is_descending), true))
        }
        _ => None,
    }
}

/// What is asked of a page.
struct Wanted {
    count: usize,
    skip: usize,
    /// Matches up to which all are counted.
    counted_max: usize,
}

impl Library<'_> {
    /// The page of a query that begins behind a place.
    pub(super) async fn page(
        &self,
        query: &Query,
        after: Option<Vec<u8>>,
    ) -> Result<FoundPage, ApiError> {
        let types = if query.types.is_empty() { resource_types() } else { &query.types };
        let is_first = after.is_none();
        let wanted = Wanted {
            count: if query.summary == Summary::Count { 0 } else { count_of(query) },
            skip: usize::try_from(query.offset).unwrap_or(usize::MAX),
            counted_max: match query.total {
                Some(Total::Accurate) => SEARCH_SORTED_MAX,
                _ if query.summary == Summary::Count => SEARCH_SORTED_MAX,
                Some(Total::None) => 0,
                // Few are counted; among many a page costs what it shows.
                Some(Total::Estimate) | None if is_first => SEARCH_COUNTED_MAX,
                Some(Total::Estimate) | None => 0,
            },
        };
        if let Some((direction, by_date)) = direction(query) {
            let from = after.as_deref().map(|bytes| Cursor::from_bytes(bytes).ok_or_else(foreign));
            let from = match from.transpose() {
                Ok(from) => from,
                // A place in a sorted list.
                Err(_) if by_date => return self.sorted(types, query, (&wanted, after)).await,
                Err(error) => return Err(error),
            };
            let found = self.streamed(types, query, (&wanted, from), (direction, by_date)).await?;
            if let Some(page) = found {
                return Ok(page);
            }
        }
        self.sorted(types, query, (&wanted, after)).await
    }

    /// The streams of a type and their number; `None` when they are not in the wanted order.
    async fn streams(
        &self,
        of: &'static str,
        query: &Query,
        (way, by_date): (Option<u8>, bool),
        going: Going,
    ) -> Result<Option<(u8, Vec<Stream>)>, ApiError> {
        match way {
            Some(WHOLE_TYPE) => return Ok(Some((WHOLE_TYPE, self.whole_type(of, false, going)))),
            Some(UNDATED) => return Ok(Some((UNDATED, self.whole_type(of, true, going)))),
            Some(BY_DATE) => {}
            Some(CONFINED) => {
                let streams = self.confined_way(of, going).await?.ok_or_else(foreign)?;
                return Ok(Some((CONFINED, streams)));
            }
            Some(index) => {
                let condition = query.conditions.get(usize::from(index)).ok_or_else(foreign)?;
                let streams = self.way(of, condition, going).await?.ok_or_else(foreign)?;
                return Ok(Some((index, streams)));
            }
            None => {
                if let Some(found) = self.best_way(of, &query.conditions, going).await? {
                    let is_ordered = !by_date || found.1.iter().all(Stream::is_by_date);
                    return Ok(is_ordered.then_some(found));
                }
                if !by_date {
                    return Ok(Some((WHOLE_TYPE, self.whole_type(of, false, going))));
                }
            }
        }
        let dated = self.by_date(of, (i64::MIN, i64::MAX), going).await?;
        Ok(dated.map(|streams| (BY_DATE, streams)))
    }

    /// A page along rows; `None` when none have the order that is wanted.
    async fn streamed(
        &self,
        types: &[&'static str],
        query: &Query,
        (wanted, from): (&Wanted, Option<Cursor>),
        (direction, by_date): (Direction, bool),
    ) -> Result<Option<FoundPage>, ApiError> {
        let mut page = FoundPage { matches: Vec::new(), next: None, total: None };
        let (mut total, mut last, mut next) = (0_usize, from, None);
        let mut counted_max = wanted.counted_max;
        let first = from.map_or(0, |cursor| usize::from(cursor.of));
        for (index, of) in types.iter().enumerate().skip(first) {
            let number = u8::try_from(index).unwrap_or(u8::MAX);
            let mut cursor = from.filter(|cursor| cursor.of == number);
            loop {
                let going = (direction, cursor.and_then(|cursor| cursor.after));
                let way = (cursor.map(|cursor| cursor.way), by_date);
                let Some((way, streams)) = self.streams(of, query, way, going).await? else {
                    return Ok(None);
                };
                let mut merged = Merged::new(streams, direction);
                // What matches at one place, for it can be named there more than once.
                let mut told = BTreeSet::new();
                let is_counted = counted_max == SEARCH_COUNTED_MAX;
                if is_counted && !merged.is_few(&self.snapshot, SEARCH_COUNTED_MAX).await? {
                    counted_max = 0;
                }
                while let Some(candidate) = merged.next(&self.snapshot).await? {
                    let after = Some(candidate.place);
                    let here = Cursor { of: number, way, after, total: None };
                    if self.is_tired() {
                        // Without a cursor that has moved on, the page would pass for the last.
                        if wanted.counted_max == SEARCH_SORTED_MAX || last == from {
                            self.check_effort()?;
                        }
                        next = last;
                        return Ok(Some(page.ending(next, from)));
                    }
                    let is_full = page.matches.len() >= wanted.count;
                    told.retain(|(place, _)| *place == candidate.place);
                    if let Some(found) = self.prove(&candidate).await?
                        && self.meets(query, &found).await?
                        && told.insert((candidate.place, found.key()))
                    {
                        total += 1;
                        if total > wanted.skip && !is_full {
                            page.matches.push(found);
                        } else if is_full && wanted.count > 0 {
                            next = next.or(last);
                        }
                    }
                    if next.is_none() {
                        last = Some(here);
                    }
                    if next.is_some() && total > counted_max {
                        return Ok(Some(page.ending(next, from)));
                    }
                }
                // Behind what has a date comes what has none.
                if way != BY_DATE {
                    break;
                }
                cursor = Some(Cursor { of: number, way: UNDATED, after: None, total: None });
            }
        }
        page.total = from.is_none().then(|| u64::try_from(total).unwrap_or(u64::MAX));
        Ok(Some(page.ending(next, from)))
    }

    pub(super) async fn meets(
        &self,
        query: &Query,
        found: &Arc<FoundMatch>,
    ) -> Result<bool, ApiError> {
        for condition in &query.conditions {
            if !self.holds(condition, found).await? {
                return Ok(false);
            }
        }
        self.may_match(found).await
    }

    /// Every match, for orders that only all of them have.
    pub(super) async fn all(
        &self,
        types: &[&'static str],
        query: &Query,
        matches_max: usize,
    ) -> Result<Vec<Arc<FoundMatch>>, ApiError> {
        let going = (Direction::Back, None);
        let mut all = Vec::new();
        for of in types {
            let way = self.best_way(of, &query.conditions, going).await?;
            let streams = way.map_or_else(|| self.whole_type(of, false, going), |(_, found)| found);
            let mut merged = Merged::new(streams, going.0);
            while let Some(candidate) = merged.next(&self.snapshot).await? {
                self.check_effort()?;
                let Some(found) = self.prove(&candidate).await? else { continue };
                if self.meets(query, &found).await? {
                    all.push(found);
                }
                if all.len() > matches_max {
                    let reason = "too many resources match; narrow the search";
                    let problem = FhirError::new(ErrorCode::EntityLimit, "", reason);
                    return Err(problem.with_issue_type("too-costly").into());
                }
            }
        }
        let name = |one: &Arc<FoundMatch>| one.key();
        all.sort_by_key(name);
        all.dedup_by_key(|one| name(one));
        Ok(all)
    }

    async fn sorted(
        &self,
        types: &[&'static str],
        query: &Query,
        (wanted, after): (&Wanted, Option<Vec<u8>>),
    ) -> Result<FoundPage, ApiError> {
        let mut all = self.all(types, query, SEARCH_SORTED_MAX).await?;
        all.sort_by(|one, other| {
            schema_r4::search::compare(&query.sort, &one.indexed, &other.indexed)
        });
        let total = u64::try_from(all.len()).ok();
        let begin = match after {
            Some(bytes) => {
                let place = sorted::Place::from_bytes(&bytes).ok_or_else(foreign)?;
                all.partition_point(|one| place.is_not_before(&query.sort, &one.indexed))
            }
            None => wanted.skip.min(all.len()),
        };
        let rest = all.len() - begin;
        let matches: Vec<_> = all.into_iter().skip(begin).take(wanted.count).collect();
        let is_more = rest > matches.len() && wanted.count > 0;
        let last = matches.last().filter(|_| is_more);
        let next = last.map(|one| sorted::Place::of(&query.sort, &one.indexed).to_bytes());
        Ok(FoundPage { matches, next, total })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_is_read_as_it_was_written() {
        for after in [None, Some((-5, 7)), Some((i64::MAX, u64::MAX))] {
            let cursor = Cursor { of: 3, way: WHOLE_TYPE, after, total: Some(9) };
            assert_eq!(Cursor::from_bytes(&cursor.to_bytes()), Some(cursor));
        }
        for wrong in [&b""[..], b"r", b"x2345678901234567890", &[b'r'; 21]] {
            assert_eq!(Cursor::from_bytes(wrong), None);
        }
    }
}
