//! What somebody has to look at: emergencies that were claimed, people who saw many patients, their
//! colleagues or those under special care, or who looked at night.
//!
//! Everything is found in the audit log itself, and a review is one more record there.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_patient::Patient;
use actors_runtime::habits::emergencies::{CLAIMED, DESK, JUDGED as REVIEWED};
use actors_runtime::load;
use actors_runtime::trail::{self, Stretch, TrailEntry};
use actors_store::Snapshot;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use schema_api::Time;
use schema_api::review::{Review, ReviewFinding, Reviewed};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_SECOND, Timestamp};

use super::access::{admit, audit_as, page_of, posted};
use crate::error::ApiError;
use crate::http::answer::{ApiResult, finish};
use crate::http::app::App;
use crate::http::limits::REVIEW_RECORDS_MAX;
use crate::http::request::RequestHead;
use crate::http::request::time_parameter;
use crate::json::instant;

/// How long a claimed emergency lasts, microseconds (`node_auth::security`).
const EMERGENCY_MICROS: i64 = 3_600 * MICROS_PER_SECOND;
/// Patients that are named in one finding.
const NAMED_MAX: usize = 100;
/// Characters of a finding; it is stored in full in an audit record.
const FINDING_CHARACTERS_MAX: usize = 400;
/// Patients in a day from which on somebody saw many.
const MANY_PATIENTS: u64 = 50;
/// The usual hours, local time.
const HOURS: [i64; 2] = [7, 19];
/// The label of what is under special care (HL7 v3 Confidentiality).
const SPECIAL: &str = "V";

/// What was done in a stretch of time.
pub(super) struct TrailExcerpt {
    pub(super) entries: Vec<TrailEntry>,
    /// Whether there were more than can be looked at.
    pub(super) is_cut: bool,
}

impl TrailExcerpt {
    pub(super) async fn between(
        app: &App,
        snapshot: &dyn Snapshot,
        (from, to): (Timestamp, Timestamp),
    ) -> Result<Self, ApiError> {
        let mut entries = Vec::new();
        let stretch = Stretch { entity: None, from, to };
        let is_whole = trail::visit(snapshot, stretch, REVIEW_RECORDS_MAX, |entry| {
            if *entry.record.entity.tenant() == app.gateway.tenant {
                entries.push(TrailEntry { patients: None, ..entry });
            }
        });
        let is_cut = !is_whole.await?;
        Ok(Self { entries, is_cut })
    }

    /// Looks at patients that were not refused.
    fn looks(&self) -> impl Iterator<Item = &TrailEntry> {
        self.entries.iter().filter(|entry| {
            let record = &entry.record;
            record.entity.kind() == EntityKind::Patient
                && record.action == AuditAction::Read
                && record.outcome == AuditOutcome::Done
        })
    }
}

type PatientsByUser<'a> = BTreeMap<&'a str, BTreeSet<&'a EntityId>>;

/// Who saw whom, of the looks that count.
fn seen<'a>(records: &'a TrailExcerpt, counts: impl Fn(&TrailEntry) -> bool) -> PatientsByUser<'a> {
    let mut seen = PatientsByUser::new();
    for entry in records.looks().filter(|entry| counts(entry)) {
        let who = entry.record.principal.as_str();
        seen.entry(who).or_default().insert(&entry.record.entity);
    }
    seen
}

fn findings(kind: &str, seen: &PatientsByUser<'_>, least: u64) -> Vec<ReviewFinding> {
    let shown = seen.iter().filter(|(_, patients)| patients.len() as u64 >= least);
    let shown = shown.map(|(who, patients)| ReviewFinding {
        kind: kind.to_owned(),
        id: None,
        principal: (*who).to_owned(),
        at: None,
        reason: None,
        patients: patients.len(),
        named: patients.iter().map(|one| one.key().to_owned()).take(NAMED_MAX).collect(),
    });
    shown.collect()
}

/// `GET /api/v1/audit/review?from=&to=&patients=50&begin=7&end=19&offset=60`.
pub(crate) async fn get_review(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    finish(Box::pin(review(&app, &asked)).await)
}

async fn review(app: &App, asked: &RequestHead) -> ApiResult<Review> {
    asked.only(&["from", "to", "patients", "begin", "end", "offset", "after", "limit"])?;
    let now = app.gateway.runtime.now();
    let to = time_parameter(asked, "to")?.unwrap_or(now);
    let from = time_parameter(asked, "from")?.unwrap_or(to.plus_micros(-MICROS_PER_DAY));
    let many = asked.number("patients")?.unwrap_or(MANY_PATIENTS);
    let hours = WorkingHours::of(asked)?;
    admit(app, asked, app.gateway.facility("audit"), "audit-review").await?;
    let snapshot = app.gateway.runtime.snapshot().await?;
    let records = TrailExcerpt::between(app, &*snapshot, (from, to)).await?;
    let mut found = emergencies(app, &*snapshot, &records, (from, to)).await?;
    found.extend(findings("many-patients", &seen(&records, |_| true), many));
    let is_late = |entry: &TrailEntry| !hours.has(entry.record.at);
    found.extend(findings("after-hours", &seen(&records, is_late), 1));
    let staff = app.gateway.security.as_ref().map(|security| security.records_of_staff());
    let staff = staff.unwrap_or_default();
    let is_colleague = |entry: &TrailEntry| {
        let owner = staff.get(entry.record.entity.key());
        owner.is_some_and(|owner| owner != entry.record.principal.as_str())
    };
    found.extend(findings("colleague", &seen(&records, is_colleague), 1));
    let special = under_special_care(&*snapshot, &records).await?;
    let is_special = |entry: &TrailEntry| special.contains(&entry.record.entity);
    found.extend(findings("special-care", &seen(&records, is_special), 1));
    let (findings, next) = page_of(app, asked, found, place).await?;
    Ok(Review {
        from: instant(from),
        to: instant(to),
        findings,
        next,
        records: records.entries.len(),
        complete: !records.is_cut,
    })
}

/// The kinds in the order in which they are told.
const KINDS: [&str; 5] = ["emergency", "many-patients", "after-hours", "colleague", "special-care"];

/// Where a finding stands among the others.
fn place(one: &ReviewFinding) -> String {
    let kind = KINDS.iter().position(|kind| *kind == one.kind).unwrap_or(KINDS.len());
    let at = one.at.as_ref().map(Time::as_str).unwrap_or_default();
    format!("{kind} {at} {} {}", one.principal, one.id.as_deref().unwrap_or_default())
}

/// Working hours of a place.
struct WorkingHours {
    begin: i64,
    end: i64,
    /// Minutes east of UTC.
    offset: i64,
}

impl WorkingHours {
    fn of(asked: &RequestHead) -> Result<Self, ApiError> {
        let number = |name: &str, usual: i64| match asked.parameter(name) {
            None => Ok(usual),
            Some(text) => text.parse().map_err(|_| {
                ApiError::bad_request(format!("query parameter {name} is not a whole number"))
            }),
        };
        let [begin, end] = HOURS;
        Ok(Self {
            begin: number("begin", begin)?,
            end: number("end", end)?,
            offset: number("offset", 0)?.clamp(-24 * 60, 24 * 60),
        })
    }

    fn has(&self, at: Timestamp) -> bool {
        let local = at.unix_micros() / MICROS_PER_SECOND + 60 * self.offset;
        let hour = local.rem_euclid(24 * 3_600) / 3_600;
        if self.begin <= self.end {
            (self.begin..self.end).contains(&hour)
        } else {
            hour >= self.begin || hour < self.end
        }
    }
}

/// Claimed emergencies with whom they opened, until somebody reviewed them.
async fn emergencies(
    app: &App,
    snapshot: &dyn Snapshot,
    records: &TrailExcerpt,
    (from, to): (Timestamp, Timestamp),
) -> Result<Vec<ReviewFinding>, ApiError> {
    let desk = app.gateway.facility(DESK);
    let events = trail::of_entity(snapshot, &desk, REVIEW_RECORDS_MAX).await?;
    let reviewed: BTreeSet<&str> = events
        .iter()
        .filter_map(|entry| entry.record.operation.strip_prefix(REVIEWED))
        .filter_map(|rest| rest.split(' ').next())
        .collect();
    let mut found = Vec::new();
    for event in &events {
        let record = &event.record;
        let Some(reason) = record.operation.strip_prefix(CLAIMED) else { continue };
        let place = format!("{}.{}", event.shard, event.index);
        let is_asked = from <= record.at && record.at < to && record.outcome == AuditOutcome::Done;
        if !is_asked || reviewed.contains(place.as_str()) {
            continue;
        }
        let end = record.at.plus_micros(EMERGENCY_MICROS);
        let is_meant = |entry: &TrailEntry| {
            let look = &entry.record;
            look.principal == record.principal && record.at <= look.at && look.at < end
        };
        let seen = seen(records, is_meant);
        let patients: Vec<String> =
            seen.values().flatten().map(|one| one.key().to_owned()).collect();
        found.push(ReviewFinding {
            kind: "emergency".to_owned(),
            id: Some(place),
            principal: record.principal.as_str().to_owned(),
            at: Some(instant(record.at)),
            reason: Some(reason.to_owned()),
            patients: patients.len(),
            named: patients.into_iter().take(NAMED_MAX).collect(),
        });
    }
    Ok(found)
}

async fn under_special_care(
    snapshot: &dyn Snapshot,
    records: &TrailExcerpt,
) -> Result<BTreeSet<EntityId>, ApiError> {
    let patients: BTreeSet<&EntityId> = records.looks().map(|entry| &entry.record.entity).collect();
    let mut special = BTreeSet::new();
    for patient in patients {
        let state = load::load::<Patient>(snapshot, patient).await?.state;
        if actors_patient::withheld::labels(&state).contains(SPECIAL) {
            special.insert(patient.clone());
        }
    }
    Ok(special)
}

/// `POST /api/v1/audit/review/{id}`; `{"finding": "justified"}`: an emergency was looked at.
pub(crate) async fn post_review(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(reviewed(&app, &asked, &id, body)).await)
}

async fn reviewed(
    app: &Arc<App>,
    asked: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<Reviewed> {
    let posted = posted(app, asked, body).await?;
    let finding = posted.text("finding")?.trim().to_owned();
    if finding.is_empty() || finding.chars().count() > FINDING_CHARACTERS_MAX {
        let reason = format!("finding has 1 to {FINDING_CHARACTERS_MAX} characters");
        return Err(ApiError::bad_request(reason));
    }
    let missing = || ApiError::bad_request("there is no such emergency").with_status(404);
    let (shard, index) = id.split_once('.').ok_or_else(missing)?;
    let (Ok(shard), Ok(index)) = (shard.parse(), index.parse()) else { return Err(missing()) };
    let desk = app.gateway.facility(DESK);
    let snapshot = app.gateway.runtime.snapshot().await?;
    let entry = trail::record_at(&*snapshot, shard, index).await?;
    let is_claim = |entry: &TrailEntry| {
        entry.record.entity == desk && entry.record.operation.starts_with(CLAIMED)
    };
    let claim = entry.filter(is_claim).ok_or_else(missing)?;
    if claim.record.principal == asked.caller.principal {
        return Err(ApiError::bad_request("nobody reviews an emergency of his own"));
    }
    let operation = format!("{REVIEWED}{shard}.{index} {finding}");
    audit_as(app, asked, desk, (AuditAction::Execute, &operation)).await?;
    Ok(Reviewed { id: id.to_owned(), finding })
}
