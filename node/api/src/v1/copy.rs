//! `GET /api/v1/patients/{id}/copy`: the copy of their data that a patient is entitled to (45 CFR
//! 164.524, GDPR 15, 20). It contains all stored data as FHIR resources, and the access history as
//! AuditEvents. The audit trail is included only at the patient's request, or for a caller who may
//! read the audit log.

use std::sync::Arc;

use actors_runtime::trail::TrailEntry;
use axum::extract::{Path, State};
use axum::response::Response;
use node_fhir::respond::base_url;
use node_gateway::error::ApiError;
use node_repository::read::everything::{entry, everything};
use node_repository::read::search::{Searcher, too_many};
use node_repository::read::trail::{HiddenEntries, Trail};
use node_repository::read::{balp, other_patients};
use node_rest::app::App;
use node_rest::limits::TRAIL_RECORDS_MAX;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use node_rest::{access, patient_lookup};
use schema_types::audit::AuditAction;
use schema_types::ids::EntityId;
use serde_json::{Value, json};

const OPERATION: &str = "audit-trail";
/// The code system of the tags that indicate what is omitted from a copy.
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

/// Handles the request for a copy.
pub(crate) async fn get_copy(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(copy(&app, &head, &id)).await)
}

async fn copy(app: &Arc<App>, head: &RequestHead, id: &str) -> ApiResult {
    head.only(&[])?;
    let patient = patient_lookup::patient(app, head, id, OPERATION).await?;
    access::audit(app, head, patient.clone(), OPERATION).await?;
    let (trail, tag) = Box::pin(trail(app, head, &patient)).await?;
    let base_url = base_url(app, head);
    let searcher = Searcher::new(&app.gateway, &head.caller, &base_url);
    let mut resources = everything(&searcher, patient.key(), &[]).await?;
    // The patient receives this copy, so the caller's access to other patients does not apply.
    if head.caller.purpose == "PATRQT" {
        Box::pin(other_patients::mask(&app.gateway, &patient, &mut resources)).await?;
    }
    let mut bundled: Vec<Value> =
        resources.into_iter().map(|resource| entry(&base_url, resource)).collect();
    for one in &trail {
        let url = format!("urn:medulla:audit:{}.{}", one.shard, one.index);
        let event = balp::event(one, &app.status.node);
        bundled.push(json!({ "fullUrl": url, "resource": event }));
    }
    for one in &mut bundled {
        // Remove `search`, because the bundle is a collection and not a search result.
        one.as_object_mut().map(|one| one.remove("search"));
    }
    let mut bundle = json!({ "resourceType": "Bundle", "type": "collection" });
    if let Some((code, display)) = tag {
        bundle["meta"] = json!({ "tag": [{ "system": TAGS, "code": code, "display": display }] });
    }
    bundle["entry"] = Value::Array(bundled);
    Ok(bundle)
}

/// Returns the audit trail entries that the caller may see, oldest first, and a tag if some may be
/// omitted.
async fn trail(
    app: &App,
    head: &RequestHead,
    patient: &EntityId,
) -> Result<(Vec<TrailEntry>, Option<Tag>), ApiError> {
    let (gateway, caller) = (&app.gateway, &head.caller);
    let log = gateway.facility("audit");
    let reads_log = gateway.is_allowed(caller, AuditAction::Read, &log, OPERATION);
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
    // The tag is always set for a caller who is neither the patient nor allowed to read the audit
    // log. Otherwise its presence would reveal that data is withheld.
    let is_filtered = !(reads_log || gateway.is_own_record(caller, patient, OPERATION).await?)
        || entries.iter().any(|entry| hidden.reveals_withheld(&entry.record));
    entries.retain(|entry| match is_for_patient {
        true => !hidden.hides(&entry.record),
        false => !hidden.reveals_withheld(&entry.record),
    });
    entries.sort_by_key(|entry| entry.record.at);
    Ok((entries, is_filtered.then_some(FILTERED)))
}
