//! Collects one page of search results. If an index has the requested order, the cost of a page is
//! proportional to its size; any other order requires loading all matches. Paging is cursor-based:
//! each page continues after the last position of the previous one, so concurrent writes cause no
//! results to be skipped.

use std::collections::BTreeSet;
use std::sync::Arc;

use actors_runtime::resource_index::SortPosition;
use actors_runtime::time_index::Direction;
use node_gateway::error::ApiError;
use node_gateway::page_token::invalid_page_token;
use schema_fhir::FhirError;
use schema_fhir::limits::{PAGE_COUNT_DEFAULT, PAGE_COUNT_MAX};
use schema_fhir_r4::definitions::resource_types;
use schema_fhir_r4::search::{Query, Summary, Total};
use schema_types::error_code::ErrorCode;

use super::access_paths::{BY_DATE, CONFINED, ScanStart, UNDATED, WHOLE_TYPE};
use super::loader::{FoundMatch, SearchLoader};
use super::sort_cursor;
use super::stream::{Merged, Stream};
use crate::limits::{SEARCH_COUNTED_MAX, SEARCH_SORTED_MAX};
use crate::search_index::main_date;

/// One page of search results.
pub(super) struct MatchPage {
    pub(super) matches: Vec<Arc<FoundMatch>>,
    /// The encoded cursor for the next page, or `None` on the last page.
    pub(super) next: Option<Vec<u8>>,
    /// The total number of matches, if known.
    pub(super) total: Option<u64>,
}

impl MatchPage {
    /// Sets the cursor for the next page and stores the total in it.
    fn with_next_cursor(mut self, next: Option<Cursor>, from: Option<Cursor>) -> Self {
        self.total = self.total.or(from.and_then(|from| from.total));
        self.next = next.map(|next| Cursor { total: self.total, ..next }.to_bytes());
        self
    }
}

/// The position in an ordered index scan at which a page starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Cursor {
    /// The index of the current type among the searched types.
    of: u8,
    way: u8,
    after: Option<SortPosition>,
    /// The total number of matches, if it was known on the first page.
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

/// Returns the page size for a query.
pub(super) fn count_of(query: &Query) -> usize {
    let count = query.count.unwrap_or(PAGE_COUNT_DEFAULT).clamp(1, PAGE_COUNT_MAX);
    usize::try_from(count).unwrap_or(usize::MAX)
}

/// Returns the scan direction for a query and whether it sorts by date. Returns `None` if no index
/// has the requested order.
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

/// The size, offset and counting limit of a page.
struct PageRequest {
    count: usize,
    skip: usize,
    /// Maximum number of matches that are counted to compute the total.
    counted_max: usize,
}

impl SearchLoader<'_> {
    /// Returns the page of results that starts after the cursor `after`.
    pub(super) async fn page(
        &self,
        query: &Query,
        after: Option<Vec<u8>>,
    ) -> Result<MatchPage, ApiError> {
        let types = if query.types.is_empty() { resource_types() } else { &query.types };
        let is_first = after.is_none();
        let wanted = PageRequest {
            count: if query.summary == Summary::Count { 0 } else { count_of(query) },
            skip: usize::try_from(query.offset).unwrap_or(usize::MAX),
            counted_max: match query.total {
                Some(Total::Accurate) => SEARCH_SORTED_MAX,
                _ if query.summary == Summary::Count => SEARCH_SORTED_MAX,
                Some(Total::None) => 0,
                // Count only small results, so that a page of a large result stays cheap.
                Some(Total::Estimate) | None if is_first => SEARCH_COUNTED_MAX,
                Some(Total::Estimate) | None => 0,
            },
        };
        if let Some((direction, by_date)) = direction(query) {
            let from = after
                .as_deref()
                .map(|bytes| Cursor::from_bytes(bytes).ok_or_else(invalid_page_token));
            let from = match from.transpose() {
                Ok(from) => from,
                // The cursor is not an index position, so it must be a position in a list that was
                // sorted in memory.
                Err(_) if by_date => return self.sorted(types, query, &wanted, after).await,
                Err(error) => return Err(error),
            };
            let found =
                self.page_from_index(types, query, &wanted, from, direction, by_date).await?;
            if let Some(page) = found {
                return Ok(page);
            }
        }
        self.sorted(types, query, &wanted, after).await
    }

    /// Returns the index streams for a type and the number of their access path, or `None` if they
    /// do not have the requested order.
    async fn streams(
        &self,
        of: &'static str,
        query: &Query,
        way: Option<u8>,
        by_date: bool,
        going: ScanStart,
    ) -> Result<Option<(u8, Vec<Stream>)>, ApiError> {
        match way {
            Some(WHOLE_TYPE) => return Ok(Some((WHOLE_TYPE, self.whole_type(of, false, going)))),
            Some(UNDATED) => return Ok(Some((UNDATED, self.whole_type(of, true, going)))),
            Some(BY_DATE) => {}
            Some(CONFINED) => {
                let streams =
                    self.confined_access_path(of, going).await?.ok_or_else(invalid_page_token)?;
                return Ok(Some((CONFINED, streams)));
            }
            Some(index) => {
                let condition =
                    query.conditions.get(usize::from(index)).ok_or_else(invalid_page_token)?;
                let streams =
                    self.access_path(of, condition, going).await?.ok_or_else(invalid_page_token)?;
                return Ok(Some((index, streams)));
            }
            None => {
                if let Some(found) = self.best_access_path(of, &query.conditions, going).await? {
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

    /// Collects a page by scanning an index. Returns `None` if no index has the requested order.
    async fn page_from_index(
        &self,
        types: &[&'static str],
        query: &Query,
        wanted: &PageRequest,
        from: Option<Cursor>,
        direction: Direction,
        by_date: bool,
    ) -> Result<Option<MatchPage>, ApiError> {
        let mut page = MatchPage { matches: Vec::new(), next: None, total: None };
        let (mut total, mut last, mut next) = (0_usize, from, None);
        let mut counted_max = wanted.counted_max;
        let first = from.map_or(0, |cursor| usize::from(cursor.of));
        for (index, of) in types.iter().enumerate().skip(first) {
            let number = u8::try_from(index).unwrap_or(u8::MAX);
            let mut cursor = from.filter(|cursor| cursor.of == number);
            loop {
                let going = (direction, cursor.and_then(|cursor| cursor.after));
                let way = cursor.map(|cursor| cursor.way);
                let Some((way, streams)) = self.streams(of, query, way, by_date, going).await?
                else {
                    return Ok(None);
                };
                let mut merged = Merged::new(streams, direction);
                // The matches at the current position, for deduplication: a resource can appear
                // more than once at one position.
                let mut returned = BTreeSet::new();
                let is_counted = counted_max == SEARCH_COUNTED_MAX;
                if is_counted && !merged.has_at_most(&self.snapshot, SEARCH_COUNTED_MAX).await? {
                    counted_max = 0;
                }
                while let Some(candidate) = merged.next(&self.snapshot).await? {
                    let after = Some(candidate.place);
                    let here = Cursor { of: number, way, after, total: None };
                    if self.is_scan_limit_reached() {
                        // Fail if an exact total is required, or if the cursor has not advanced:
                        // this page would then be mistaken for the last one.
                        if wanted.counted_max == SEARCH_SORTED_MAX || last == from {
                            self.check_scan_limit()?;
                        }
                        next = last;
                        return Ok(Some(page.with_next_cursor(next, from)));
                    }
                    let is_full = page.matches.len() >= wanted.count;
                    returned.retain(|(place, _)| *place == candidate.place);
                    if let Some(found) = self.verify_candidate(&candidate).await?
                        && self.meets(query, &found).await?
                        && returned.insert((candidate.place, found.key()))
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
                        return Ok(Some(page.with_next_cursor(next, from)));
                    }
                }
                // Resources without a date come after those with a date.
                if way != BY_DATE {
                    break;
                }
                cursor = Some(Cursor { of: number, way: UNDATED, after: None, total: None });
            }
        }
        page.total = from.is_none().then(|| u64::try_from(total).unwrap_or(u64::MAX));
        Ok(Some(page.with_next_cursor(next, from)))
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

    /// Returns all matches, for sort orders that no index provides.
    pub(super) async fn all(
        &self,
        types: &[&'static str],
        query: &Query,
        matches_max: usize,
    ) -> Result<Vec<Arc<FoundMatch>>, ApiError> {
        let going = (Direction::Back, None);
        let mut all = Vec::new();
        for of in types {
            let way = self.best_access_path(of, &query.conditions, going).await?;
            let streams = way.map_or_else(|| self.whole_type(of, false, going), |(_, found)| found);
            let mut merged = Merged::new(streams, going.0);
            while let Some(candidate) = merged.next(&self.snapshot).await? {
                self.check_scan_limit()?;
                let Some(found) = self.verify_candidate(&candidate).await? else { continue };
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
        wanted: &PageRequest,
        after: Option<Vec<u8>>,
    ) -> Result<MatchPage, ApiError> {
        let mut all = self.all(types, query, SEARCH_SORTED_MAX).await?;
        all.sort_by(|one, other| {
            schema_fhir_r4::search::compare(&query.sort, &one.indexed, &other.indexed)
        });
        let total = u64::try_from(all.len()).ok();
        let begin = match after {
            Some(bytes) => {
                let place =
                    sort_cursor::SortCursor::from_bytes(&bytes).ok_or_else(invalid_page_token)?;
                all.partition_point(|one| place.is_not_before(&query.sort, &one.indexed))
            }
            None => wanted.skip.min(all.len()),
        };
        let rest = all.len() - begin;
        let matches: Vec<_> = all.into_iter().skip(begin).take(wanted.count).collect();
        let is_more = rest > matches.len() && wanted.count > 0;
        let last = matches.last().filter(|_| is_more);
        let next =
            last.map(|one| sort_cursor::SortCursor::of(&query.sort, &one.indexed).to_bytes());
        Ok(MatchPage { matches, next, total })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_round_trips_through_bytes() {
        for after in [None, Some((-5, 7)), Some((i64::MAX, u64::MAX))] {
            let cursor = Cursor { of: 3, way: WHOLE_TYPE, after, total: Some(9) };
            assert_eq!(Cursor::from_bytes(&cursor.to_bytes()), Some(cursor));
        }
        for wrong in [&b""[..], b"r", b"x2345678901234567890", &[b'r'; 21]] {
            assert_eq!(Cursor::from_bytes(wrong), None);
        }
    }
}
