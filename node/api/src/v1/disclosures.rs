//! Accounting of disclosures (45 CFR 164.528): when a patient's data was disclosed, to whom, what
//! and why, over six years. Disclosures by this node are derived from the audit log. Disclosures on
//! paper or by telephone are entered into the log by the person who made them. As the rule allows,
//! multiple accesses by one recipient for one purpose are reported as one row with the first and
//! last date.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::trail::TrailEntry;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use node_gateway::error::ApiError;
use node_gateway::json::{instant, parse_time};
use node_repository::limits::REPORT_RECORDS_MAX;
use node_repository::read::accounting::{
    DAYS, DISCLOSED, Disclosed, DisclosureAccounting, SUSPENDED,
};
use node_repository::read::trail::Trail;
use node_rest::access::{audit_as, page_of, read_write_body};
use node_rest::app::App;
use node_rest::request::{RequestHead, time_parameter};
use node_rest::response::{ApiResult, finish};
use schema_api::audit as api;
use schema_api::audit::{Disclosure, DisclosureNoted};
use schema_types::audit::AuditAction;
use schema_types::time::{MICROS_PER_DAY, Timestamp};
use serde_json::json;

use super::audit::resolve_trail_patient;

/// Maximum length of one field of a manually entered record, in characters.
const PART_LENGTH_MAX: usize = 200;

/// `GET /api/v1/audit/patients/{id}/disclosures?from=&to=`.
pub(crate) async fn get_disclosures(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(disclosures(&app, &head, &id)).await)
}

async fn disclosures(app: &App, head: &RequestHead, id: &str) -> ApiResult<api::Accounting> {
    head.only(&["from", "to", "after", "limit"])?;
    let now = app.gateway.runtime.now();
    let usual = now.plus_micros(-DAYS * MICROS_PER_DAY);
    let from = time_parameter(head, "from")?.unwrap_or(usual);
    let to = time_parameter(head, "to")?.unwrap_or(now.plus_micros(1));
    let patient = resolve_trail_patient(app, head, id, "audit-disclosures").await?;
    let (rows, suspended) = (BTreeMap::new(), BTreeMap::new());
    let mut accounting = DisclosureAccounting { from, to, rows, suspended, is_cut: false };
    let trail = Trail::of(&app.gateway, &patient).await?;
    let snapshot = app.gateway.runtime.snapshot().await?;
    // Widen the period: manual entries are recorded after the disclosure that they describe, and a
    // suspension may predate the requested period.
    let period = (from.min(usual), Timestamp::MAX);
    let take = |entry: TrailEntry| accounting.add_trail_entry(&entry);
    let is_whole = trail.visit(&*snapshot, period, REPORT_RECORDS_MAX, take).await?;
    accounting.is_cut |= !is_whole;
    let DisclosureAccounting { rows, suspended, is_cut, .. } = accounting;
    let is_reported = |who: &str| suspended.get(who).is_none_or(|until| *until <= now);
    let reported = rows.iter().filter(|((who, _), _)| is_reported(who));
    let reported = reported.map(|(key, row)| disclosure_to_api(app, key, row)).collect();
    let name = |one: &Disclosure| format!("{}\n{}", one.principal, one.why);
    let (disclosures, next) = page_of(app, head, reported, name).await?;
    Ok(api::Accounting {
        patient: patient.key().to_owned(),
        from: instant(from),
        to: instant(to),
        disclosures,
        next,
        complete: !is_cut,
    })
}

fn disclosure_to_api(app: &App, (who, why): &(String, String), row: &Disclosed) -> Disclosure {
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

/// `POST /api/v1/audit/patients/{id}/disclosures`. `{"recipient", "address", "what", "why", "at"}`
/// records a disclosure made outside this node. `{"recipient", "why", "suspended_until"}` omits
/// disclosures to a law enforcement or oversight agency from the accounting for the period that the
/// agency requested.
pub(crate) async fn post_disclosure(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(record_disclosure(&app, &head, &id, body)).await)
}

async fn record_disclosure(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    body: Body,
) -> ApiResult<DisclosureNoted> {
    let posted = read_write_body(app, head, body).await?;
    let text = |name: &str| -> Result<String, ApiError> {
        let text = posted.text(name)?.trim();
        if text.is_empty() || text.chars().count() > PART_LENGTH_MAX {
            let reason = format!("{name} must have 1 to {PART_LENGTH_MAX} characters");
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
    let patient = resolve_trail_patient(app, head, id, "audit-disclosures").await?;
    audit_as(app, head, patient.clone(), AuditAction::Execute, &operation).await?;
    Ok(DisclosureNoted { patient: patient.key().to_owned(), recipient })
}
