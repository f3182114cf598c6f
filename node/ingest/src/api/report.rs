//! Reports of the audit log for a period (45 CFR 170.315(d)(3)), sorted by patient, user, action or
//! purpose. One page is held in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::trail::{self, Stretch, TrailEntry};
use axum::extract::State;
use axum::response::Response;
use schema_api::audit::AuditReport;
use schema_types::audit::AuditDraft;
use schema_types::time::{MICROS_PER_DAY, Timestamp};

use super::access::{admit, open_page, seal_page};
use super::audit::{at, looked_at, outcome, place, shown};
use super::trail::{HiddenEntries, Trail};
use super::unusual::RecordFilter;
use crate::error::ApiError;
use crate::http::answer::{ApiResult, finish};
use crate::http::app::App;
use crate::http::limits::REPORT_RECORDS_MAX;
use crate::http::request::RequestHead;
use crate::http::request::time_parameter;
use crate::json::instant;
use crate::limits::PAGE_ITEMS_MAX;
use crate::pages::foreign;

/// Days that are looked back when nothing is said.
const DAYS: i64 = 1;
const OPERATION: &str = "audit-report";

/// An element of a record by which a report is sorted or chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReportField {
    Time,
    Patient,
    User,
    Action,
    Operation,
    Purpose,
    Outcome,
}

impl ReportField {
    const ALL: [(&'static str, Self); 7] = [
        ("time", Self::Time),
        ("patient", Self::Patient),
        ("user", Self::User),
        ("action", Self::Action),
        ("operation", Self::Operation),
        ("purpose", Self::Purpose),
        ("outcome", Self::Outcome),
    ];

    fn named(name: &str) -> Result<Self, ApiError> {
        let found = Self::ALL.iter().find(|(known, _)| *known == name).map(|(_, element)| *element);
        found.ok_or_else(|| {
            let names = Self::ALL.map(|(name, _)| name).join(", ");
            ApiError::bad_request(format!("sort is one of {names}"))
        })
    }

    /// The text of a record by which it is sorted; times are sorted by anyway.
    fn of(self, record: &AuditDraft) -> String {
        match self {
            Self::Time => String::new(),
            Self::Patient => record.entity.key().to_owned(),
            Self::User => record.principal.as_str().to_owned(),
            Self::Action => record.action.code().to_string(),
            Self::Operation => record.operation.clone(),
            Self::Purpose => record.purpose.clone(),
            Self::Outcome => outcome(record.outcome).0.to_owned(),
        }
    }
}

/// Where a record stands in a sorted report.
type SortPosition = (String, Timestamp, u16, u64);

/// The records of one page, chosen while all go by.
struct ReportPage {
    sort: ReportField,
    is_descending: bool,
    limit: usize,
    /// The last one of the page before.
    after: Option<SortPosition>,
    kept: BTreeMap<SortPosition, TrailEntry>,
    total: u64,
}

impl ReportPage {
    fn rank(&self, entry: &TrailEntry) -> SortPosition {
        (self.sort.of(&entry.record), entry.record.at, entry.shard, entry.index)
    }

    fn take(&mut self, entry: TrailEntry) {
        self.total += 1;
        let rank = self.rank(&entry);
        let is_ahead = match &self.after {
            None => true,
            Some(after) if self.is_descending => rank < *after,
            Some(after) => rank > *after,
        };
        if !is_ahead {
            return;
        }
        self.kept.insert(rank, entry);
        // One more than are shown tells that there is another page.
        if self.kept.len() > self.limit + 1 {
            if self.is_descending {
                self.kept.pop_first()
            } else {
                self.kept.pop_last()
            };
        }
    }

    /// The records in order, and the place of the last one when there is another page.
    fn finish(self) -> (Vec<TrailEntry>, Option<(u16, u64)>) {
        let mut records: Vec<TrailEntry> = self.kept.into_values().collect();
        if self.is_descending {
            records.reverse();
        }
        let has_more = records.len() > self.limit;
        records.truncate(self.limit);
        let last = records.last().filter(|_| has_more);
        let next = last.map(|entry| (entry.shard, entry.index));
        (records, next)
    }
}

/// `GET /api/v1/audit/records?from=&to=&patient=&user=&action=&sort=&order=&limit=&after=`.
pub(crate) async fn get_report(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    finish(Box::pin(report(&app, &asked)).await)
}

async fn report(app: &App, asked: &RequestHead) -> ApiResult<AuditReport> {
    let chosen = ["user", "action", "operation", "purpose", "outcome"];
    let others = ["from", "to", "patient", "counted", "outside", "sort", "order", "limit", "after"];
    asked.only(&[chosen.as_slice(), &others].concat())?;
    let question = without_times(asked);
    let begun =
        open_page(app, &question).await?.map(|place| ReportToken::read(&place)).transpose()?;
    let (from, to) = match &begun {
        Some(begun) => (begun.from, begun.to),
        None => {
            let to = time_parameter(asked, "to")?.unwrap_or_else(|| app.gateway.runtime.now());
            let usual = to.plus_micros(-DAYS * MICROS_PER_DAY);
            (time_parameter(asked, "from")?.unwrap_or(usual), to)
        }
    };
    let mut page = page(asked)?;
    let mut wanted = Vec::new();
    for name in chosen {
        if let Some(value) = asked.parameter(name) {
            wanted.push((ReportField::named(name)?, value));
        }
    }
    let counting = RecordFilter::of(app, asked, from).await?;
    let (of_patient, hidden) = admitted(app, asked).await?;
    let snapshot = app.gateway.runtime.snapshot().await?;
    if let Some(ReportToken { last: (shard, index), .. }) = begun {
        let last = trail::record_at(&*snapshot, shard, index).await?;
        page.after = last.map(|last| page.rank(&last));
    }
    let take = |entry: TrailEntry| {
        let record = &entry.record;
        if *record.entity.tenant() == app.gateway.tenant
            && counting.has(record)
            && hidden.as_ref().is_none_or(|hidden| !hidden.hides(record))
            && wanted.iter().all(|(element, value)| element.of(record) == *value)
        {
            page.take(entry);
        }
    };
    let is_whole = if let Some(of_patient) = &of_patient {
        of_patient.visit(&*snapshot, (from, to), REPORT_RECORDS_MAX, take).await?
    } else {
        let stretch = Stretch { entity: None, from, to };
        trail::visit(&*snapshot, stretch, REPORT_RECORDS_MAX, take).await?
    };
    let total = page.total;
    let (records, last) = page.finish();
    let next = match last {
        Some(last) => {
            Some(seal_page(app, &question, &ReportToken { last, from, to }.written()).await?)
        }
        None => None,
    };
    let records = records.iter().map(shown).collect();
    let (from, to) = (instant(from), instant(to));
    Ok(AuditReport { from, to, records, total, next, complete: is_whole })
}

/// Checks and records the access. Returns the trail of the requested patient, if there is one.
async fn admitted(
    app: &App,
    asked: &RequestHead,
) -> Result<(Option<Trail>, Option<HiddenEntries>), ApiError> {
    let gateway = &app.gateway;
    let Some(id) = asked.parameter("patient") else {
        admit(app, asked, gateway.facility("audit"), OPERATION).await?;
        return Ok((None, None));
    };
    let patient = looked_at(app, asked, id, OPERATION).await?;
    let hidden = HiddenEntries::of_own(gateway, &asked.caller, (&patient, OPERATION)).await?;
    Ok((Some(Trail::of(gateway, &patient).await?), hidden))
}

/// The question that a token is bound to: it has the times itself, whatever is said later.
fn without_times(asked: &RequestHead) -> RequestHead {
    let mut question = asked.clone();
    question.pairs.retain(|(name, _)| !["from", "to"].contains(&name.as_str()));
    question
}

/// What the token of a report holds: all its pages are about the same stretch of time.
struct ReportToken {
    last: (u16, u64),
    from: Timestamp,
    to: Timestamp,
}

impl ReportToken {
    fn written(&self) -> Vec<u8> {
        let times = [self.from, self.to].map(|at| at.unix_micros().to_be_bytes());
        [&times.concat()[..], &place(self.last)].concat()
    }

    fn read(written: &[u8]) -> Result<Self, ApiError> {
        let (from, rest) = written.split_first_chunk().ok_or_else(foreign)?;
        let (to, last) = rest.split_first_chunk().ok_or_else(foreign)?;
        let [from, to] = [from, to].map(|at| Timestamp::from_unix_micros(i64::from_be_bytes(*at)));
        Ok(Self { last: at(last)?, from, to })
    }
}

fn page(asked: &RequestHead) -> Result<ReportPage, ApiError> {
    let is_descending = match asked.parameter("order") {
        None | Some("ascending") => false,
        Some("descending") => true,
        Some(_) => return Err(ApiError::bad_request("order is ascending or descending")),
    };
    Ok(ReportPage {
        sort: ReportField::named(asked.parameter("sort").unwrap_or("time"))?,
        is_descending,
        limit: asked.limit(100, PAGE_ITEMS_MAX)?,
        after: None,
        kept: BTreeMap::new(),
        total: 0,
    })
}

#[cfg(test)]
mod tests {
    use node_env::Rng;
    use node_env::fake::SeededRng;
    use schema_types::audit::{AuditAction, AuditOutcome};
    use schema_types::ids::{CommandId, EntityId, EntityKind, PrincipalId, SourceId, TenantId};

    use super::*;

    /// Records with few different values, so that most are equal in most elements.
    fn entries(count: u64) -> Vec<TrailEntry> {
        let rng = SeededRng::new(7);
        let few = |count: u64| usize::try_from(rng.next_u64() % count).unwrap();
        let entry = |index| {
            let key = format!("p{}", few(5));
            let record = AuditDraft {
                at: Timestamp::from_unix_seconds(i64::try_from(few(9)).unwrap()),
                principal: PrincipalId::new(format!("u{}", few(4))),
                purpose: ["TREAT", "HRESCH"][few(2)].to_owned(),
                action: AuditAction::ALL[few(5)],
                entity: EntityId::new(TenantId::new("t"), EntityKind::Patient, &key),
                operation: ["show", "timeline"][few(2)].to_owned(),
                outcome: AuditOutcome::Done,
                source: SourceId::new("api"),
                command_id: CommandId::new("c"),
                message: None,
                sequence: 0,
                events: 0,
                client: None,
            };
            TrailEntry { shard: u16::from(few(2) == 1), index, record, patients: None }
        };
        (0..count).map(entry).collect()
    }

    #[test]
    fn pages_of_a_report_are_the_whole_log_in_order_whatever_it_is_sorted_by() {
        let entries = entries(500);
        for (name, sort) in ReportField::ALL {
            for is_descending in [false, true] {
                let new = |after| {
                    let kept = BTreeMap::new();
                    ReportPage { sort, is_descending, limit: 37, after, kept, total: 0 }
                };
                let mut oracle: Vec<SortPosition> =
                    entries.iter().map(|one| new(None).rank(one)).collect();
                oracle.sort();
                if is_descending {
                    oracle.reverse();
                }
                let (mut found, mut after) = (Vec::new(), None);
                loop {
                    let mut page = new(after.take());
                    entries.iter().cloned().for_each(|entry| page.take(entry));
                    assert!(page.kept.len() <= 38, "a page is held, not the report");
                    let (records, next) = page.finish();
                    found.extend(records.iter().map(|record| new(None).rank(record)));
                    if next.is_none() {
                        break;
                    }
                    after = found.last().cloned();
                }
                assert_eq!(found, oracle, "{name}");
            }
        }
    }
}
