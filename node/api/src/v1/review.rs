//! Access review. Reports break-glass accesses, and users who accessed many patients, their
//! colleagues' records or specially protected patients, or who accessed records outside working
//! hours.
//!
//! All findings are derived from the audit log, and a completed review is stored as another audit
//! record.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_patient::Patient;
use actors_runtime::access_anomalies::break_glass::{
    BREAK_GLASS_PREFIX, REVIEW_PREFIX as REVIEWED, SESSIONS_ENTITY_KEY,
};
use actors_runtime::load;
use actors_runtime::trail::{self, TrailEntry, TrailRange};
use actors_store::Snapshot;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_repository::limits::REVIEW_RECORDS_MAX;
use node_rest::access::{admit, audit_as, page_of, read_write_body};
use node_rest::app::App;
use node_rest::request::{RequestHead, time_parameter};
use node_rest::response::{ApiResult, finish};
use schema_api::Time;
use schema_api::review::{Review, ReviewFinding, Reviewed};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_SECOND, Timestamp};

/// Duration of a break-glass access, in microseconds (`node_auth::security`).
const EMERGENCY_MICROS: i64 = 3_600 * MICROS_PER_SECOND;
/// Maximum number of patients listed in one finding.
const NAMED_MAX: usize = 100;
/// Maximum length of a reviewer's finding, in characters. The finding is stored in full in an audit
/// record.
const FINDING_CHARACTERS_MAX: usize = 400;
/// Default number of patients accessed in a day at which a user is reported.
const MANY_PATIENTS: u64 = 50;
/// Default start and end of working hours, in local time.
const HOURS: [i64; 2] = [7, 19];
/// The security label of specially protected data (HL7 v3 Confidentiality).
const SPECIAL: &str = "V";

/// The audit records of a period.
pub(super) struct TrailExcerpt {
    pub(super) entries: Vec<TrailEntry>,
    /// Whether the period has more records than the limit allows.
    pub(super) is_cut: bool,
}

impl TrailExcerpt {
    pub(super) async fn between(
        app: &App,
        snapshot: &dyn Snapshot,
        from: Timestamp,
        to: Timestamp,
    ) -> Result<Self, ApiError> {
        let mut entries = Vec::new();
        let stretch = TrailRange { entity: None, from, to };
        let is_whole = trail::visit(snapshot, stretch, REVIEW_RECORDS_MAX, |entry| {
            if *entry.record.entity.tenant() == app.gateway.tenant {
                entries.push(TrailEntry { patients: None, ..entry });
            }
        });
        let is_cut = !is_whole.await?;
        Ok(Self { entries, is_cut })
    }

    /// Returns the successful reads of patient data.
    fn patient_reads(&self) -> impl Iterator<Item = &TrailEntry> {
        self.entries.iter().filter(|entry| {
            let record = &entry.record;
            record.entity.kind() == EntityKind::Patient
                && record.action == AuditAction::Read
                && record.outcome == AuditOutcome::Done
        })
    }
}

type PatientsByUser<'a> = BTreeMap<&'a str, BTreeSet<&'a EntityId>>;

/// Groups the accessed patients by user, considering only the reads for which `counts` returns
/// true.
fn patients_by_user<'a>(
    records: &'a TrailExcerpt,
    counts: impl Fn(&TrailEntry) -> bool,
) -> PatientsByUser<'a> {
    let mut seen = PatientsByUser::new();
    for entry in records.patient_reads().filter(|entry| counts(entry)) {
        let who = entry.record.principal.as_str();
        seen.entry(who).or_default().insert(&entry.record.entity);
    }
    seen
}

fn findings(kind: &str, seen: &PatientsByUser<'_>, least: u64) -> Vec<ReviewFinding> {
    let listed = seen.iter().filter(|(_, patients)| patients.len() as u64 >= least);
    let listed = listed.map(|(who, patients)| ReviewFinding {
        kind: kind.to_owned(),
        id: None,
        principal: (*who).to_owned(),
        at: None,
        reason: None,
        patients: patients.len(),
        named: patients.iter().map(|one| one.key().to_owned()).take(NAMED_MAX).collect(),
    });
    listed.collect()
}

/// `GET /api/v1/audit/review?from=&to=&patients=50&begin=7&end=19&offset=60`.
pub(crate) async fn get_review(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(Box::pin(review(&app, &head)).await)
}

async fn review(app: &App, head: &RequestHead) -> ApiResult<Review> {
    head.only(&["from", "to", "patients", "begin", "end", "offset", "after", "limit"])?;
    let now = app.gateway.runtime.now();
    let to = time_parameter(head, "to")?.unwrap_or(now);
    let from = time_parameter(head, "from")?.unwrap_or(to.plus_micros(-MICROS_PER_DAY));
    let many = head.number("patients")?.unwrap_or(MANY_PATIENTS);
    let hours = WorkingHours::of(head)?;
    admit(app, head, app.gateway.facility("audit"), "audit-review").await?;
    let snapshot = app.gateway.runtime.snapshot().await?;
    let records = TrailExcerpt::between(app, &*snapshot, from, to).await?;
    let mut found = emergencies(app, &*snapshot, &records, from, to).await?;
    found.extend(findings("many-patients", &patients_by_user(&records, |_| true), many));
    let is_late = |entry: &TrailEntry| !hours.has(entry.record.at);
    found.extend(findings("after-hours", &patients_by_user(&records, is_late), 1));
    let staff = app.gateway.security.as_ref().map(|security| security.records_of_staff());
    let staff = staff.unwrap_or_default();
    let is_colleague = |entry: &TrailEntry| {
        let owner = staff.get(entry.record.entity.key());
        owner.is_some_and(|owner| owner != entry.record.principal.as_str())
    };
    found.extend(findings("colleague", &patients_by_user(&records, is_colleague), 1));
    let special = specially_protected_patients(&*snapshot, &records).await?;
    let is_special = |entry: &TrailEntry| special.contains(&entry.record.entity);
    found.extend(findings("special-care", &patients_by_user(&records, is_special), 1));
    let (findings, next) = page_of(app, head, found, place).await?;
    Ok(Review {
        from: instant(from),
        to: instant(to),
        findings,
        next,
        records: records.entries.len(),
        complete: !records.is_cut,
    })
}

/// The kinds of finding, in report order.
const KINDS: [&str; 5] = ["emergency", "many-patients", "after-hours", "colleague", "special-care"];

/// Returns the sort key of a finding.
fn place(one: &ReviewFinding) -> String {
    let kind = KINDS.iter().position(|kind| *kind == one.kind).unwrap_or(KINDS.len());
    let at = one.at.as_ref().map(Time::as_str).unwrap_or_default();
    format!("{kind} {at} {} {}", one.principal, one.id.as_deref().unwrap_or_default())
}

/// The working hours of a site.
struct WorkingHours {
    begin: i64,
    end: i64,
    /// Minutes east of UTC.
    offset: i64,
}

impl WorkingHours {
    fn of(head: &RequestHead) -> Result<Self, ApiError> {
        let number = |name: &str, usual: i64| match head.parameter(name) {
            None => Ok(usual),
            Some(text) => text.parse().map_err(|_| {
                ApiError::bad_request(format!("query parameter {name} must be an integer"))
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

/// Returns the break-glass accesses that have not been reviewed yet, with the patients that each
/// one accessed.
async fn emergencies(
    app: &App,
    snapshot: &dyn Snapshot,
    records: &TrailExcerpt,
    from: Timestamp,
    to: Timestamp,
) -> Result<Vec<ReviewFinding>, ApiError> {
    let desk = app.gateway.facility(SESSIONS_ENTITY_KEY);
    let events = trail::of_entity(snapshot, &desk, REVIEW_RECORDS_MAX).await?;
    let reviewed: BTreeSet<&str> = events
        .iter()
        .filter_map(|entry| entry.record.operation.strip_prefix(REVIEWED))
        .filter_map(|rest| rest.split(' ').next())
        .collect();
    let mut found = Vec::new();
    for event in &events {
        let record = &event.record;
        let Some(reason) = record.operation.strip_prefix(BREAK_GLASS_PREFIX) else { continue };
        let place = format!("{}.{}", event.shard, event.index);
        let is_requested =
            from <= record.at && record.at < to && record.outcome == AuditOutcome::Done;
        if !is_requested || reviewed.contains(place.as_str()) {
            continue;
        }
        let end = record.at.plus_micros(EMERGENCY_MICROS);
        let is_meant = |entry: &TrailEntry| {
            let look = &entry.record;
            look.principal == record.principal && record.at <= look.at && look.at < end
        };
        let seen = patients_by_user(records, is_meant);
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

async fn specially_protected_patients(
    snapshot: &dyn Snapshot,
    records: &TrailExcerpt,
) -> Result<BTreeSet<EntityId>, ApiError> {
    let patients: BTreeSet<&EntityId> =
        records.patient_reads().map(|entry| &entry.record.entity).collect();
    let mut special = BTreeSet::new();
    for patient in patients {
        let state = load::load::<Patient>(snapshot, patient).await?.state;
        if actors_patient::withheld::labels(&state).contains(SPECIAL) {
            special.insert(patient.clone());
        }
    }
    Ok(special)
}

/// `POST /api/v1/audit/review/{id}`; `{"finding": "justified"}`: records the review of a
/// break-glass access.
pub(crate) async fn post_review(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(record_review(&app, &head, &id, body)).await)
}

async fn record_review(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<Reviewed> {
    let posted = read_write_body(app, head, body).await?;
    let finding = posted.text("finding")?.trim().to_owned();
    if finding.is_empty() || finding.chars().count() > FINDING_CHARACTERS_MAX {
        let reason = format!("finding must have 1 to {FINDING_CHARACTERS_MAX} characters");
        return Err(ApiError::bad_request(reason));
    }
    let missing = || ApiError::bad_request("there is no such break-glass access").with_status(404);
    let (shard, index) = id.split_once('.').ok_or_else(missing)?;
    let (Ok(shard), Ok(index)) = (shard.parse(), index.parse()) else { return Err(missing()) };
    let desk = app.gateway.facility(SESSIONS_ENTITY_KEY);
    let snapshot = app.gateway.runtime.snapshot().await?;
    let entry = trail::record_at(&*snapshot, shard, index).await?;
    let is_claim = |entry: &TrailEntry| {
        entry.record.entity == desk && entry.record.operation.starts_with(BREAK_GLASS_PREFIX)
    };
    let claim = entry.filter(is_claim).ok_or_else(missing)?;
    if claim.record.principal == head.caller.principal {
        return Err(ApiError::bad_request("you cannot review your own break-glass access"));
    }
    let operation = format!("{REVIEWED}{shard}.{index} {finding}");
    audit_as(app, head, desk, AuditAction::Execute, &operation).await?;
    Ok(Reviewed { id: id.to_owned(), finding })
}
