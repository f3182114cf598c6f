//! The accounting of disclosures of a patient's data (45 CFR 164.528): when, to whom, what and why,
//! over six years. What this node disclosed is found in the audit log; disclosures on paper or by
//! telephone are entered there by whoever made them. Several accesses of one recipient for one
//! purpose are one row with the first and the last day, as the rule allows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_runtime::trail::TrailEntry;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use schema_api::audit::{self as api, Disclosure, DisclosureNoted};
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::time::{MICROS_PER_DAY, Timestamp};
use serde_json::{Value, json};

use super::access::{audit_as, page_of, posted};
use super::audit::looked_at;
use super::trail::Trail;
use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::http::answer::{ApiResult, finish};
use crate::http::app::App;
use crate::http::limits::{RECIPIENTS_MAX, REPORT_RECORDS_MAX};
use crate::http::request::RequestHead;
use crate::http::request::time_parameter;
use crate::json::instant;
use crate::json::parse_time;

/// How far back a patient may ask, days.
const DAYS: i64 = 6 * 366;
/// Purposes whose reads are not accounted for: treatment, payment and operations, (a)(1)(i), and
/// what patients themselves asked for, (a)(1)(ii).
const NOT_ACCOUNTED: [&str; 6] = ["ETREAT", "HOPERAT", "HPAYMT", "HSYSADMIN", "PATRQT", "TREAT"];
/// How the note of a disclosure begins that did not go through this node; its parts follow as JSON.
const DISCLOSED: &str = "disclosed ";
/// How the note begins that a recipient asked for silence about disclosures to it, (a)(2).
const SUSPENDED: &str = "disclosures-suspended ";
/// Characters of one part of a note.
const PART_LENGTH_MAX: usize = 200;

/// What one recipient was given for one purpose.
struct Disclosed {
    address: String,
    what: BTreeSet<String>,
    first: Timestamp,
    last: Timestamp,
    times: u64,
}

struct DisclosureAccounting {
    from: Timestamp,
    to: Timestamp,
    /// By recipient and purpose.
    rows: BTreeMap<(String, String), Disclosed>,
    /// Until when nothing is said of a recipient.
    suspended: BTreeMap<String, Timestamp>,
    is_cut: bool,
}

impl DisclosureAccounting {
    fn take(&mut self, entry: &TrailEntry) {
        let record = &entry.record;
        if record.outcome != AuditOutcome::Done {
            return;
        }
        let note = |begin| {
            let parts = record.operation.strip_prefix(begin)?;
            serde_json::from_str::<Value>(parts).ok()
        };
        if let Some(parts) = note(SUSPENDED) {
            let until = moment(&parts, "until").unwrap_or(record.at);
            self.suspended.insert(part(&parts, "recipient"), until);
        } else if let Some(parts) = note(DISCLOSED) {
            let at = moment(&parts, "at").unwrap_or(record.at);
            let [who, address, what, why] =
                ["recipient", "address", "what", "why"].map(|name| part(&parts, name));
            self.add(at, (who, why), (address, what));
        } else if is_disclosure(record) {
            let (who, why) = (record.principal.as_str().to_owned(), why(&record.purpose));
            self.add(record.at, (who, why), (String::new(), what(&record.operation)));
        }
    }

    fn add(&mut self, at: Timestamp, key: (String, String), (address, what): (String, String)) {
        if at < self.from || at >= self.to {
            return;
        }
        if self.rows.len() >= RECIPIENTS_MAX && !self.rows.contains_key(&key) {
            self.is_cut = true;
            return;
        }
        let new = || Disclosed { address, what: BTreeSet::new(), first: at, last: at, times: 0 };
        let row = self.rows.entry(key).or_insert_with(new);
        (row.first, row.last, row.times) = (row.first.min(at), row.last.max(at), row.times + 1);
        row.what.insert(what);
    }
}

fn is_disclosure(record: &AuditDraft) -> bool {
    record.action == AuditAction::Read && !NOT_ACCOUNTED.contains(&record.purpose.as_str())
}

fn part(parts: &Value, name: &str) -> String {
    parts.get(name).and_then(Value::as_str).unwrap_or_default().to_owned()
}

fn moment(parts: &Value, name: &str) -> Option<Timestamp> {
    parts.get(name).and_then(Value::as_i64).map(Timestamp::from_unix_micros)
}

/// The purpose in words.
fn why(purpose: &str) -> String {
    match purpose {
        "HRESCH" => "research".to_owned(),
        "PUBHLTH" => "public health".to_owned(),
        other => other.to_owned(),
    }
}

/// What was shown, in words that a patient knows as far as there are some.
fn what(operation: &str) -> String {
    let (word, rest) = operation.split_once(' ').unwrap_or((operation, ""));
    match word {
        "show" | "as-of" => "the record as it was then".to_owned(),
        "timeline" => "the history of the record".to_owned(),
        "explain" => "scores and what they were made of".to_owned(),
        "alerts" => "open alerts".to_owned(),
        "list-patients" => "your number in a list of patients".to_owned(),
        "facility-bed-board" => "the bed that you occupy".to_owned(),
        "query" => "values in a list of patients".to_owned(),
        "fhir-read" | "fhir-vread" | "fhir-search" if !rest.is_empty() => rest.to_owned(),
        "hl7-send" if rest.starts_with("ADT") => "who you are and where you stay".to_owned(),
        "hl7-send" => "results and scores".to_owned(),
        _ => word.to_owned(),
    }
}

/// `GET /api/v1/audit/patients/{id}/disclosures?from=&to=`.
pub(crate) async fn get_disclosures(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
) -> Response {
    finish(Box::pin(disclosures(&app, &asked, &id)).await)
}

async fn disclosures(app: &App, asked: &RequestHead, id: &str) -> ApiResult<api::Accounting> {
    asked.only(&["from", "to", "after", "limit"])?;
    let now = app.gateway.runtime.now();
    let usual = now.plus_micros(-DAYS * MICROS_PER_DAY);
    let from = time_parameter(asked, "from")?.unwrap_or(usual);
    let to = time_parameter(asked, "to")?.unwrap_or(now.plus_micros(1));
    let patient = looked_at(app, asked, id, "audit-disclosures").await?;
    let (rows, suspended) = (BTreeMap::new(), BTreeMap::new());
    let mut accounting = DisclosureAccounting { from, to, rows, suspended, is_cut: false };
    let trail = Trail::of(&app.gateway, &patient).await?;
    let snapshot = app.gateway.runtime.snapshot().await?;
    // Notes are made after what they tell of, and a silence may be older than what is asked.
    let period = (from.min(usual), Timestamp::MAX);
    let take = |entry: TrailEntry| accounting.take(&entry);
    let is_whole = trail.visit(&*snapshot, period, REPORT_RECORDS_MAX, take).await?;
    accounting.is_cut |= !is_whole;
    let DisclosureAccounting { rows, suspended, is_cut, .. } = accounting;
    let is_told = |who: &str| suspended.get(who).is_none_or(|until| *until <= now);
    let told = rows.iter().filter(|((who, _), _)| is_told(who));
    let told = told.map(|(key, row)| shown(app, key, row)).collect();
    let name = |one: &Disclosure| format!("{}\n{}", one.principal, one.why);
    let (disclosures, next) = page_of(app, asked, told, name).await?;
    Ok(api::Accounting {
        patient: patient.key().to_owned(),
        from: instant(from),
        to: instant(to),
        disclosures,
        next,
        complete: !is_cut,
    })
}

/// The recipients of whom a patient is not told at present (45 CFR 164.528(a)(2)).
pub(super) struct Suspensions(BTreeSet<String>);

impl Suspensions {
    /// Reads them from a trail.
    pub(super) async fn of(gateway: &Gateway, trail: &Trail) -> Result<Self, ApiError> {
        let now = gateway.runtime.now();
        let (rows, suspended) = (BTreeMap::new(), BTreeMap::new());
        let mut found = DisclosureAccounting { from: now, to: now, rows, suspended, is_cut: false };
        let snapshot = gateway.runtime.snapshot().await?;
        let period = (now.plus_micros(-DAYS * MICROS_PER_DAY), Timestamp::MAX);
        let take = |entry: TrailEntry| found.take(&entry);
        if !trail.visit(&*snapshot, period, REPORT_RECORDS_MAX, take).await? {
            return Err(crate::fhir::search::too_many());
        }
        let in_force = found.suspended.into_iter().filter(|(_, until)| now < *until);
        Ok(Self(in_force.map(|(recipient, _)| recipient).collect()))
    }

    /// Whether an audit record is kept from the patient. Notes are shown by the accounting only.
    pub(super) fn hide(&self, record: &AuditDraft) -> bool {
        [DISCLOSED, SUSPENDED].iter().any(|note| record.operation.starts_with(note))
            || self.0.contains(record.principal.as_str())
    }
}

fn shown(app: &App, (who, why): &(String, String), row: &Disclosed) -> Disclosure {
    let known = app.gateway.security.as_ref().and_then(|security| security.recipient(who));
    let (recipient, address) = match known {
        Some(known) => (known.name, known.address),
        None => (who.clone(), row.address.clone()),
    };
    Disclosure {
        principal: who.clone(),
        recipient,
        address,
        what: row.what.iter().cloned().collect(),
        why: why.clone(),
        first: instant(row.first),
        last: instant(row.last),
        times: row.times,
    }
}

/// `POST /api/v1/audit/patients/{id}/disclosures`: `{"recipient", "address", "what", "why", "at"}`
/// notes a disclosure that went another way; `{"recipient", "why", "suspended_until"}` keeps those
/// to a law enforcement or oversight agency out of the accounting for as long as it asked.
pub(crate) async fn post_disclosure(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(note(&app, &asked, &id, body)).await)
}

async fn note(
    app: &Arc<App>,
    asked: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<DisclosureNoted> {
    let posted = posted(app, asked, body).await?;
    let text = |name: &str| -> Result<String, ApiError> {
        let text = posted.text(name)?.trim();
        if text.is_empty() || text.chars().count() > PART_LENGTH_MAX {
            let reason = format!("{name} has 1 to {PART_LENGTH_MAX} characters");
            return Err(ApiError::bad_request(reason));
        }
        Ok(text.to_owned())
    };
    let time_of = |name: &str| match posted.optional_text(name) {
        "" => Ok(None),
        text => parse_time(name, text).map(|at| Some(at.unix_micros())),
    };
    let (recipient, why) = (text("recipient")?, text("why")?);
    let operation = if let Some(until) = time_of("suspended_until")? {
        let parts = json!({ "recipient": recipient, "why": why, "until": until });
        format!("{SUSPENDED}{parts}")
    } else {
        let has_address = !posted.optional_text("address").trim().is_empty();
        let address = if has_address { text("address")? } else { String::new() };
        let at = time_of("at")?.unwrap_or_else(|| app.gateway.runtime.now().unix_micros());
        let parts = json!({
            "recipient": recipient, "address": address, "what": text("what")?, "why": why, "at": at,
        });
        format!("{DISCLOSED}{parts}")
    };
    let patient = looked_at(app, asked, id, "audit-disclosures").await?;
    audit_as(app, asked, patient.clone(), (AuditAction::Execute, &operation)).await?;
    Ok(DisclosureNoted { patient: patient.key().to_owned(), recipient })
}
