//! Audit log reports for a period (45 CFR 170.315(d)(3)), sorted by patient, user, action or
//! purpose. Only one page is held in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::trail::{self, TrailEntry, TrailRange};
use axum::extract::State;
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_gateway::page_token::invalid_page_token;
use node_repository::limits::REPORT_RECORDS_MAX;
use node_repository::read::balp::outcome;
use node_repository::read::trail::{HiddenEntries, Trail};
use node_rest::access::{admit, decode_page_token, encode_page_token};
use node_rest::app::App;
use node_rest::request::{RequestHead, time_parameter};
use node_rest::response::{ApiResult, finish};
use schema_api::audit::AuditReport;
use schema_types::audit::AuditDraft;
use schema_types::time::{MICROS_PER_DAY, Timestamp};

use super::audit::{
    audit_record_to_api, decode_record_position, encode_record_position, resolve_trail_patient,
};
use super::unusual::RecordFilter;

/// Default reporting period, in days.
const DAYS: i64 = 1;
const OPERATION: &str = "audit-report";

/// A field of an audit record by which a report is sorted or filtered.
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
            ApiError::bad_request(format!("sort must be one of {names}"))
        })
    }

    /// Returns the field's value for sorting. It is empty for `Time`, because time is always the
    /// secondary sort key.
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

/// The position of a record in a sorted report.
type SortPosition = (String, Timestamp, u16, u64);

/// Collects the records of one page during a scan of all records.
struct ReportPage {
    sort: ReportField,
    is_descending: bool,
    limit: usize,
    /// The position of the last record of the previous page.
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
        // Retain one extra record to determine whether there is another page.
        if self.kept.len() > self.limit + 1 {
            if self.is_descending {
                self.kept.pop_first()
            } else {
                self.kept.pop_last()
            };
        }
    }

    /// Returns the records in order and, if there is another page, the log position of the last
    /// one.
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
pub(crate) async fn get_report(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(Box::pin(report(&app, &head)).await)
}

async fn report(app: &App, head: &RequestHead) -> ApiResult<AuditReport> {
    let chosen = ["user", "action", "operation", "purpose", "outcome"];
    let others = ["from", "to", "patient", "counted", "outside", "sort", "order", "limit", "after"];
    head.only(&[chosen.as_slice(), &others].concat())?;
    let question = without_times(head);
    let begun = decode_page_token(app, &question)
        .await?
        .map(|place| ReportToken::read(&place))
        .transpose()?;
    let (from, to) = match &begun {
        Some(begun) => (begun.from, begun.to),
        None => {
            let to = time_parameter(head, "to")?.unwrap_or_else(|| app.gateway.runtime.now());
            let usual = to.plus_micros(-DAYS * MICROS_PER_DAY);
            (time_parameter(head, "from")?.unwrap_or(usual), to)
        }
    };
    let mut page = page(head)?;
    let mut wanted = Vec::new();
    for name in chosen {
        if let Some(value) = head.parameter(name) {
            wanted.push((ReportField::named(name)?, value));
        }
    }
    let counting = RecordFilter::of(app, head, from).await?;
    let (of_patient, hidden) = authorise_report(app, head).await?;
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
        let stretch = TrailRange { entity: None, from, to };
        trail::visit(&*snapshot, stretch, REPORT_RECORDS_MAX, take).await?
    };
    let total = page.total;
    let (records, last) = page.finish();
    let next = match last {
        Some(last) => Some(
            encode_page_token(app, &question, &ReportToken { last, from, to }.encode_token())
                .await?,
        ),
        None => None,
    };
    let records = records.iter().map(audit_record_to_api).collect();
    let (from, to) = (instant(from), instant(to));
    Ok(AuditReport { from, to, records, total, next, complete: is_whole })
}

/// Checks and audits the access. Returns the trail of the requested patient, if there is one.
async fn authorise_report(
    app: &App,
    head: &RequestHead,
) -> Result<(Option<Trail>, Option<HiddenEntries>), ApiError> {
    let gateway = &app.gateway;
    let Some(id) = head.parameter("patient") else {
        admit(app, head, gateway.facility("audit"), OPERATION).await?;
        return Ok((None, None));
    };
    let patient = resolve_trail_patient(app, head, id, OPERATION).await?;
    let hidden = HiddenEntries::of_own(gateway, &head.caller, &patient, OPERATION).await?;
    Ok((Some(Trail::of(gateway, &patient).await?), hidden))
}

/// Returns the request to which a page token is bound. `from` and `to` are removed, because the
/// token contains the period and overrides them.
fn without_times(head: &RequestHead) -> RequestHead {
    let mut question = head.clone();
    question.pairs.retain(|(name, _)| !["from", "to"].contains(&name.as_str()));
    question
}

/// The content of a report's page token, which ensures that all pages cover the same period.
struct ReportToken {
    last: (u16, u64),
    from: Timestamp,
    to: Timestamp,
}

impl ReportToken {
    fn encode_token(&self) -> Vec<u8> {
        let times = [self.from, self.to].map(|at| at.unix_micros().to_be_bytes());
        [&times.concat()[..], &encode_record_position(self.last)].concat()
    }

    fn read(written: &[u8]) -> Result<Self, ApiError> {
        let (from, rest) = written.split_first_chunk().ok_or_else(invalid_page_token)?;
        let (to, last) = rest.split_first_chunk().ok_or_else(invalid_page_token)?;
        let [from, to] = [from, to].map(|at| Timestamp::from_unix_micros(i64::from_be_bytes(*at)));
        Ok(Self { last: decode_record_position(last)?, from, to })
    }
}

fn page(head: &RequestHead) -> Result<ReportPage, ApiError> {
    let is_descending = match head.parameter("order") {
        None | Some("ascending") => false,
        Some("descending") => true,
        Some(_) => return Err(ApiError::bad_request("order must be ascending or descending")),
    };
    Ok(ReportPage {
        sort: ReportField::named(head.parameter("sort").unwrap_or("time"))?,
        is_descending,
        limit: head.limit(100, PAGE_ITEMS_MAX)?,
        after: None,
        kept: BTreeMap::new(),
        total: 0,
    })
}

#[cfg(test)]
mod tests {
    use schema_env::Rng;
    use schema_env::fake::SeededRng;
    use schema_types::audit::{AuditAction, AuditOutcome};
    use schema_types::ids::{CommandId, EntityId, EntityKind, PrincipalId, SourceId, TenantId};

    use super::*;

    /// Generates records with few distinct values, so that there are many ties in every field.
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
    fn report_pages_cover_the_log_in_order_for_every_sort_field() {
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
                    assert!(page.kept.len() <= 38, "only one page is in memory");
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
