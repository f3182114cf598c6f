//! `GET /api/v1/patients/{id}/copy`: the copy of their data that a patient is entitled to (45 CFR
//! 164.524, GDPR 15, 20): everything that is stored, as FHIR resources, and who accessed it, as
//! AuditEvents. The audit trail is included only at the patient's request, or for a caller who may
//! read the audit log.

use std::sync::Arc;

use actors_runtime::trail::TrailEntry;
use axum::extract::{Path, State};
use axum::response::Response;
use schema_types::audit::AuditAction;
use schema_types::ids::EntityId;
use serde_json::{Value, json};

use super::trail::{HiddenEntries, Trail};
use super::{access, balp, lookup};
use crate::error::ApiError;
use crate::fhir::everything::{entry, everything};
use crate::fhir::respond::base_url;
use crate::fhir::search::{Searcher, too_many};
use crate::http::answer::{ApiResult, finish};
use crate::http::app::App;
use crate::http::limits::TRAIL_RECORDS_MAX;
use crate::http::request::RequestHead;

const OPERATION: &str = "audit-trail";
/// The system of the tags that say what a copy lacks.
const TAGS: &str = "urn:medulla:copy";
/// The code and the display text of a tag.
type Tag = (&'static str, &'static str);
const OMITTED: Tag = (
    "audit-trail-omitted",
    "The audit trail is not included: it requires the purpose PATRQT or access to the audit log",
);
const FILTERED: Tag = (
    "audit-trail-filtered",
    "If data is withheld from the requester, audit entries that may concern it are not included",
);

/// The handler.
pub(crate) async fn get_copy(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    asked: RequestHead,
) -> Response {
    finish(Box::pin(copy(&app, &asked, &id)).await)
}

async fn copy(app: &Arc<App>, asked: &RequestHead, id: &str) -> ApiResult {
    asked.only(&[])?;
    let patient = lookup::patient(app, asked, id, OPERATION).await?;
    access::audit(app, asked, patient.clone(), OPERATION).await?;
    let (trail, tag) = Box::pin(trail(app, asked, &patient)).await?;
    let base_url = base_url(app, asked);
    let searcher = Searcher::new(&app.gateway, &asked.caller, &base_url);
    let resources = everything(&searcher, patient.key(), &[]).await?;
    let mut bundled: Vec<Value> =
        resources.into_iter().map(|resource| entry(&base_url, resource)).collect();
    for one in &trail {
        let url = format!("urn:medulla:audit:{}.{}", one.shard, one.index);
        let event = balp::event(one, &app.status.node);
        bundled.push(json!({ "fullUrl": url, "resource": event }));
    }
    for one in &mut bundled {
        // A collection, not the result of a search.
        one.as_object_mut().map(|one| one.remove("search"));
    }
    let mut bundle = json!({ "resourceType": "Bundle", "type": "collection" });
    if let Some((code, display)) = tag {
        bundle["meta"] = json!({ "tag": [{ "system": TAGS, "code": code, "display": display }] });
    }
    bundle["entry"] = Value::Array(bundled);
    Ok(bundle)
}

/// The entries of the trail that the caller gets, oldest first, and a tag if they may not be all.
async fn trail(
    app: &App,
    asked: &RequestHead,
    patient: &EntityId,
) -> Result<(Vec<TrailEntry>, Option<Tag>), ApiError> {
    let (gateway, caller) = (&app.gateway, &asked.caller);
    let log = gateway.facility("audit");
    let reads_log = gateway.is_allowed(caller, AuditAction::Read, (&log, OPERATION));
    let is_for_patient = caller.purpose == "PATRQT";
    if !reads_log && !is_for_patient {
        return Ok((Vec::new(), Some(OMITTED)));
    }
    let hidden = HiddenEntries::of(gateway, caller, patient).await?;
    let trail = Trail::of(gateway, patient).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let mut entries = trail.last(&*snapshot, None, TRAIL_RECORDS_MAX).await?;
    if entries.len() >= TRAIL_RECORDS_MAX {
        return Err(too_many());
    }
    // For other callers the tag is always set, or it would reveal that something is withheld.
    let is_filtered = !(reads_log || gateway.is_own_record(caller, (patient, OPERATION)).await?)
        || entries.iter().any(|entry| hidden.reveals_withheld(&entry.record));
    entries.retain(|entry| match is_for_patient {
        true => !hidden.hides(&entry.record),
        false => !hidden.reveals_withheld(&entry.record),
    });
    entries.sort_by_key(|entry| entry.record.at);
    Ok((entries, is_filtered.then_some(FILTERED)))
}
