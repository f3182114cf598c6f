//! AuditEvent search for callers who may read the audit log. The result combines the log's records
//! with the AuditEvents that clients stored.
//!
//! The log is read in time slices. The records of a slice are sorted and then rendered one by one
//! until the page is full. A page ends at a rank (sort position), and the next page starts after
//! it.

mod criteria;
mod reader;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use actors_core::search_index::tie_breaker;
use actors_runtime::trail::{self, TrailEntry, TrailRange};
use node_gateway::context::{Caller, Gateway};
use node_gateway::disclosure::Disclosure;
use node_gateway::error::ApiError;
use node_gateway::page_token::{Listing, invalid_page_token};
use schema_fhir::FhirError;
use schema_fhir_r4::search::{Query, ReferenceValue, SearchValue, SortKey, Summary, Total};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::time::{MICROS_PER_MINUTE, MICROS_PER_SECOND, Timestamp};
use serde_json::Value;

use self::criteria::{agent_of, patient_of, required, resolve_patients};
use super::loader::{FoundMatch, SearchLoader};
use super::paging::count_of;
use super::{Scope, authorise_matches, searchset, too_many};
use crate::limits::{REVIEW_RECORDS_MAX, SEARCH_SCANNED_MAX, SEARCH_SORTED_MAX};
use crate::read::{FoundResource, audit_empty_result};

pub(super) use self::reader::Reader;

pub(crate) const AUDIT_EVENT: &str = "AuditEvent";
const DESK: &str = "audit";
const SEARCH: &str = "fhir-search AuditEvent";
const READ: &str = "fhir-read AuditEvent";
/// The length of the first time slice. Each further slice is `SLICE_FACTOR` times longer.
const SLICE_MICROS: i64 = 10 * MICROS_PER_MINUTE;
const SLICE_FACTOR: i64 = 8;

/// The sort position of an event in the result: its time, shard and index. All three are bitwise
/// complemented for descending order.
type Rank = (i64, u16, u64);

/// Audit records by rank, each with the patients from the query whose audit trails contain it.
type Candidates = BTreeMap<Rank, BTreeSet<String>>;

/// Adds a warning to the result of a search for AuditEvents that did not read the audit log.
pub(super) fn warn_if_omitted(bundle: &mut Value, scope: Scope<'_>, query: &Query) {
    let names_type = |(name, types): &(String, String)| {
        name == "_type" && types.split(',').any(|of| of == AUDIT_EVENT)
    };
    if scope.searched() == Some(AUDIT_EVENT) || query.applied.iter().any(names_type) {
        let text = "the result covers only stored AuditEvent resources, not the audit log; \
                    [base]/AuditEvent returns the log to callers who may read it";
        searchset::warn(bundle, text);
    }
}

/// Reads the audit record with the id `SHARD.INDEX`. Returns `None` if it does not exist or the
/// caller may not read it.
pub(crate) async fn read_event(
    gateway: &Gateway,
    caller: &Caller,
    id: &str,
) -> Result<Option<FoundResource>, ApiError> {
    let place = id.split_once('.').and_then(|(s, i)| Some((s.parse().ok()?, i.parse().ok()?)));
    let Some((shard, index)) = place else { return Ok(None) };
    let Some(reader) = Reader::of(gateway, caller, READ).await? else { return Ok(None) };
    reader.check(gateway, caller).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let entry = trail::record_at(&*snapshot, shard, index).await?;
    let Some(entry) = entry.filter(|entry| *entry.record.entity.tenant() == gateway.tenant) else {
        return Ok(None);
    };
    let patients = reader.own_records_in(gateway, &*snapshot, &entry).await?;
    let Some(resource) = reader.render(&entry, &patients)? else { return Ok(None) };
    audit_empty_result(gateway, caller, gateway.facility(DESK), READ).await?;
    Ok(Some(FoundResource { resource, version: 1, updated_at: entry.record.at }))
}

/// Searches the audit log and returns one page as a Bundle. Returns `None` if the caller is a
/// patient and the query refers to another patient.
pub(super) async fn search(
    library: &SearchLoader<'_>,
    scope: Scope<'_>,
    query: &Query,
    reader: &Reader,
) -> Result<Option<Value>, ApiError> {
    let searcher = library.searcher;
    let (gateway, caller) = (searcher.gateway, searcher.caller);
    let mut query = query.clone();
    let mut named = Box::pin(resolve_patients(library, &mut query, reader.own_records())).await?;
    let query = &query;
    if let Some(own) = reader.own_records() {
        if !named.is_subset(own) || required(query, patient_of).is_some_and(|all| all.is_empty()) {
            return Ok(None);
        }
        named.clone_from(own);
    }
    let is_of_page = |name: &str| matches!(name, "_after" | "_count" | "_offset");
    let parameters = query.applied.iter().filter(|(name, _)| !is_of_page(name)).cloned();
    let parameters: Vec<_> = parameters.collect();
    let what = format!("fhir-search audit log {}", scope.path());
    let listing = Listing { gateway, caller, what: &what, pairs: &parameters };
    let after = match &query.after {
        Some(token) => {
            Some(rank_of(&listing.decode_token(token).await?).ok_or_else(invalid_page_token)?)
        }
        None => None,
    };
    let scan = Scan::new(library, query, reader, named, after)?;
    let Page { matches, next, total } = Box::pin(scan.page()).await?;
    let (mut visible, desk) = (Vec::with_capacity(matches.len()), gateway.facility(DESK));
    for one in matches {
        // The owner of a stored event authorises and audits the access itself.
        visible.extend(if one.owner == desk {
            vec![one]
        } else {
            authorise_matches(searcher, vec![one]).await?
        });
    }
    let included = Box::pin(library.included(&query.includes, &visible)).await?;
    let included = authorise_matches(searcher, included).await?;
    // As with `audit trail`, the search is recorded in the audit trail of each patient in the
    // query.
    let mut disclosure = Disclosure::new(gateway, caller, desk, SEARCH).via("fhir");
    scan.named.iter().for_each(|key| disclosure.add_audited(gateway.patient(key)));
    let visible = disclosure.release(visible).await?.into_inner();
    let next = match next {
        Some((at, shard, index)) => {
            let place = [&at.to_be_bytes()[..], &shard.to_be_bytes(), &index.to_be_bytes()];
            Some(listing.encode_token(&place.concat()).await?)
        }
        None => None,
    };
    let links = searchset::Links { path: scope.path(), next };
    Ok(Some(searchset::bundle(searcher, query, total, links, &visible, &included)))
}

fn rank_of(bytes: &[u8]) -> Option<Rank> {
    let (at, rest) = bytes.split_first_chunk()?;
    let (shard, index) = rest.split_first_chunk()?;
    let index = u64::from_be_bytes(index.try_into().ok()?);
    Some((i64::from_be_bytes(*at), u16::from_be_bytes(*shard), index))
}

struct Page {
    matches: Vec<Arc<FoundMatch>>,
    next: Option<Rank>,
    total: Option<u64>,
}

/// The matches in order, and the rank at which the scan stopped if it did not reach the end.
type Matches = (Vec<(Rank, Arc<FoundMatch>)>, Option<Rank>);

struct Scan<'a> {
    library: &'a SearchLoader<'a>,
    query: &'a Query,
    reader: &'a Reader,
    after: Option<Rank>,
    is_descending: bool,
    /// The keys of all patients that the query refers to.
    named: BTreeSet<String>,
    /// Whether every match must be in the audit trail of one of those patients.
    is_of_named: bool,
    /// If the query restricts `agent`, the accepted principals. Every match must have one of them.
    agents: Option<BTreeSet<String>>,
}

impl<'a> Scan<'a> {
    fn new(
        library: &'a SearchLoader<'a>,
        query: &'a Query,
        reader: &'a Reader,
        named: BTreeSet<String>,
        after: Option<Rank>,
    ) -> Result<Self, ApiError> {
        let is_descending = match &query.sort[..] {
            [] => true,
            [sort] if matches!(sort.parameter.code, "date" | "_lastUpdated") => sort.is_descending,
            _ => {
                let reason = "the audit log can be sorted by date or _lastUpdated only";
                let error = FhirError::new(ErrorCode::FhirSearchParameter, "_sort", reason);
                return Err(error.with_status(400).with_issue_type("not-supported").into());
            }
        };
        let is_of_named = reader.own_records().is_some() || required(query, patient_of).is_some();
        let agents = required(query, agent_of);
        Ok(Self { library, query, reader, after, is_descending, named, is_of_named, agents })
    }

    /// Converts a log position to a rank, or a rank back to a log position.
    const fn oriented(&self, (at, shard, index): Rank) -> Rank {
        if self.is_descending { (!at, !shard, !index) } else { (at, shard, index) }
    }

    /// Converts a time range between log order and rank order.
    const fn oriented_range(&self, times: Range<i64>) -> Range<i64> {
        if self.is_descending {
            times.end.saturating_neg()..times.start.saturating_neg()
        } else {
            times
        }
    }

    fn is_after_cursor(&self, rank: Rank) -> bool {
        self.after.is_none_or(|after| rank > after)
    }

    async fn page(&self) -> Result<Page, ApiError> {
        let (query, is_first) = (self.query, self.after.is_none());
        let is_count = query.summary == Summary::Count;
        let is_counted = is_first && (is_count || query.total == Some(Total::Accurate));
        let skip = if is_first { usize::try_from(query.offset).unwrap_or(usize::MAX) } else { 0 };
        let end = if is_count { 0 } else { skip.saturating_add(count_of(query)) };
        let wanted = if is_counted { usize::MAX } else { end.saturating_add(1) };
        let (mut all, reached) = self.logged(wanted).await?;
        let stored = self.stored().await?.into_iter();
        all.extend(stored.filter(|(rank, _)| reached.is_none_or(|reached| *rank <= reached)));
        if reached.is_some() && (is_counted || all.len() < skip) {
            return Err(too_many());
        }
        all.sort_by_key(|(rank, _)| *rank);
        let has_total = is_first && reached.is_none() && query.total != Some(Total::None);
        let total = u64::try_from(all.len()).ok().filter(|_| has_total);
        let has_more = all.len() > end;
        all.truncate(end);
        let next = if has_more { all.last().map(|(rank, _)| *rank) } else { reached };
        Ok(Page { matches: all.into_iter().skip(skip).map(|(_, one)| one).collect(), next, total })
    }

    /// Returns the matching AuditEvents that clients stored. They come first unless a sort order is
    /// requested.
    async fn stored(&self) -> Result<Vec<(Rank, Arc<FoundMatch>)>, ApiError> {
        let (gateway, caller) = (self.library.searcher.gateway, self.library.searcher.caller);
        let directory = gateway.directory(AUDIT_EVENT);
        let is_past = self.query.sort.is_empty() && self.after.is_some_and(|at| at.0 > i64::MIN);
        if is_past || !gateway.is_allowed(caller, AuditAction::Read, &directory, SEARCH) {
            return Ok(Vec::new());
        }
        let all = Box::pin(self.library.all(&[AUDIT_EVENT], self.query, SEARCH_SORTED_MAX)).await?;
        let rank = |one: &FoundMatch| {
            let at = match self.query.sort.first().map(|sort| sort.key(&one.indexed)) {
                Some(Some(SortKey::Time(at))) => self.oriented((at, 0, 0)).0,
                Some(Some(SortKey::Number(_) | SortKey::Text(..)) | None) => i64::MAX,
                None => i64::MIN,
            };
            (at, 0, tie_breaker(&one.indexed.id))
        };
        let ranked = all.into_iter().map(|one| (rank(&one), one));
        Ok(ranked.filter(|(rank, _)| self.is_after_cursor(*rank)).collect())
    }

    /// Returns the first `wanted` matching audit records, or fewer if a scan limit is reached.
    async fn logged(&self, wanted: usize) -> Result<Matches, ApiError> {
        let Range { mut start, end } = self.oriented_range(self.times().await?);
        start = start.max(self.after.map_or(i64::MIN, |after| after.0));
        let mut length = if self.is_of_named { i64::MAX } else { SLICE_MICROS };
        let (mut matches, mut read, mut rendered) = (Vec::new(), 0, 0);
        while start < end {
            let slice = start..start.saturating_add(length).min(end);
            let Some((ranks, count)) = self.slice(slice.clone()).await? else {
                length = slice.end.saturating_sub(slice.start) / SLICE_FACTOR;
                if length < MICROS_PER_SECOND {
                    return Err(too_many());
                }
                read += REVIEW_RECORDS_MAX;
                continue;
            };
            for (rank, patients) in ranks {
                matches.extend(self.matching(rank, &patients).await?.map(|one| (rank, one)));
                rendered += 1;
                if matches.len() >= wanted || rendered >= SEARCH_SCANNED_MAX {
                    return Ok((matches, Some(rank)));
                }
            }
            (start, length, read) = (slice.end, length.saturating_mul(SLICE_FACTOR), read + count);
            if read >= REVIEW_RECORDS_MAX && start < end {
                return Ok((matches, Some((start - 1, u16::MAX, u64::MAX))));
            }
        }
        Ok((matches, None))
    }

    /// Returns the time range in which the log can contain matches. It is widened by one minute,
    /// the maximum difference between node clocks.
    async fn times(&self) -> Result<Range<i64>, ApiError> {
        let (snapshot, (from, to)) = (&self.library.snapshot, self.library.dates);
        let mut oldest = i64::MAX;
        let mut newest = self.library.searcher.gateway.runtime.now().unix_micros();
        for shard in trail::shards(snapshot).await? {
            let Some(first) = trail::record_at(snapshot, shard, 0).await? else { continue };
            oldest = oldest.min(first.record.at.unix_micros());
            let head = trail::newest_head(snapshot, shard).await?;
            newest = newest.max(head.map_or(newest, |head| head.head.at.unix_micros()));
        }
        let oldest = oldest.saturating_sub(MICROS_PER_MINUTE);
        Ok(from.max(oldest)..to.min(newest.saturating_add(MICROS_PER_MINUTE)))
    }

    /// Returns the candidates in a time slice and the number of records read, or `None` if the
    /// slice has too many records.
    async fn slice(&self, slice: Range<i64>) -> Result<Option<(Candidates, usize)>, ApiError> {
        let gateway = self.library.searcher.gateway;
        let Range { start, end } = self.oriented_range(slice);
        let (from, to) = (Timestamp::from_unix_micros(start), Timestamp::from_unix_micros(end));
        // Read the trail of each patient in the query, then the entire log if other records can
        // match.
        let mut trails: Vec<Option<&String>> = self.named.iter().map(Some).collect();
        trails.extend((!self.is_of_named).then_some(None));
        let (mut ranks, mut count) = (Candidates::new(), 0);
        for key in trails {
            let entity = key.map(|key| gateway.patient(key));
            let stretch = TrailRange { entity: entity.as_ref(), from, to };
            let left = REVIEW_RECORDS_MAX.saturating_sub(count);
            let take = |TrailEntry { shard, index, record, .. }| {
                count += 1;
                let rank = self.oriented((record.at.unix_micros(), shard, index));
                let is_agent = |all: &BTreeSet<String>| {
                    all.contains(record.principal.as_str()) || all.contains(record.source.as_str())
                };
                if *record.entity.tenant() == gateway.tenant
                    && self.is_after_cursor(rank)
                    && self.agents.as_ref().is_none_or(is_agent)
                {
                    ranks.entry(rank).or_default().extend(key.cloned());
                }
            };
            if !trail::visit(&self.library.snapshot, stretch, left, take).await? {
                return Ok(None);
            }
        }
        Ok(Some((ranks, count)))
    }

    /// Returns the event at a rank, if it matches the query.
    async fn matching(
        &self,
        rank: Rank,
        patients: &BTreeSet<String>,
    ) -> Result<Option<Arc<FoundMatch>>, ApiError> {
        let (library, (_, shard, index)) = (self.library, self.oriented(rank));
        let Some(entry) = trail::record_at(&library.snapshot, shard, index).await? else {
            return Ok(None);
        };
        let desk = library.searcher.gateway.facility(DESK);
        let Some(event) = self.reader.render(&entry, patients)? else { return Ok(None) };
        let mut found = library.derived(event, desk, entry.record.at);
        // A principal is not a stored resource, but clients search with `agent=NAME`, so index the
        // principal as if it were a reference.
        let (resource_type, id) = ("Practitioner".to_owned(), entry.record.principal.to_string());
        let agent = ReferenceValue { resource_type, id, ..ReferenceValue::default() };
        let as_url = ReferenceValue::read(entry.record.principal.as_str());
        let names = [Some(agent), Some(as_url).filter(|name| !name.url.is_empty())];
        let names = names.into_iter().flatten();
        found.indexed.values.extend(names.map(|name| ("agent", SearchValue::Reference(name))));
        let found = Arc::new(found);
        Ok(library.meets(self.query, &found).await?.then_some(found))
    }
}
