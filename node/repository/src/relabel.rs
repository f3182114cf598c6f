//! Recomputes the security labels and consents of stored resources, because earlier releases
//! interpreted them differently. Also refreshes the live query rows of merged or restricted
//! patients.

use actors_core::Authority;
use actors_core::resource::{ResourceFacts, WriteMode};
use actors_patient::command::Command;
use actors_patient::resource_write::ResourceWrite;
use actors_patient::{Patient, State};
use actors_runtime::{Attachments, SubmitError, load, notes, query, scan};
use node_gateway::context::{Caller, Gateway};
use schema_fhir::extract::{access_marks, security_labels};
use schema_types::clinical::{ResourceKey, ResourceMeta};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::privacy::{AccessMarks, ConsentDecision, Provision, is_handling_code};
use serde_json::Value;

use crate::read::read_origin;
use crate::stored;

/// The principal in the audit log.
const PRINCIPAL: &str = "node:labels";
/// The kind and name of the store metadata row that records the completion of the migration.
const DONE: (&str, &str) = ("migrations", "access-marks");
/// The longest chain of addenda that is followed to its first document (LIM-1).
const PARENTS_MAX: usize = 64;
/// The maximum number of attempts for a patient whose record changes concurrently.
const ATTEMPTS_MAX: usize = 3;

/// Migrates all patients of all tenants once. It can run concurrently with commands and on several
/// nodes, and restarts if it was interrupted.
///
/// # Errors
/// Returns the [`SubmitError`] of a patient that could not be migrated, after all other patients
/// have been processed.
pub async fn run(site: &Gateway) -> Result<(), SubmitError> {
    let runtime = &site.runtime;
    let (note_kind, note_name) = DONE;
    if notes::read_note(&*runtime.snapshot().await?, note_kind, note_name).await?.is_some() {
        return Ok(());
    }
    let (mut journals, mut failure) = (scan::Journals::default(), None);
    loop {
        let snapshot = runtime.snapshot().await?;
        let Some((entity, _)) = journals.next(&*snapshot).await? else { break };
        drop(snapshot);
        if entity.kind() != EntityKind::Patient {
            continue;
        }
        let gateway = site.of_tenant(entity.tenant());
        let mut result = Box::pin(migrate(&gateway, &entity)).await;
        for _ in 1..ATTEMPTS_MAX {
            if result.is_err() {
                result = Box::pin(migrate(&gateway, &entity)).await;
            }
        }
        failure = failure.or(result.err());
        tokio::task::yield_now().await;
    }
    match failure {
        Some(error) => Err(error),
        None => runtime.change_note(note_kind, note_name, &|_| Ok(Some(Vec::new()))).await,
    }
}

async fn migrate(gateway: &Gateway, patient: &EntityId) -> Result<(), SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let state = load::load::<Patient>(&*snapshot, patient).await?.state;
    drop(snapshot);
    if !state.marks.is_empty() || !state.links.is_empty() || state.merged_into.is_some() {
        gateway.runtime.renew_live_row(patient).await?;
    }
    for meta in state.resources.values().filter(|meta| !meta.deleted) {
        let Some(write) = relabel_write(gateway, patient, &state, meta).await? else { continue };
        let caller =
            Caller { authority: Authority::Internal, ..Caller::unproven(PRINCIPAL, "HOPERAT") };
        let command =
            Command::StoreResources { operation: "relabel".to_owned(), writes: vec![write] };
        let envelope = gateway.envelope(&caller, &read_origin(gateway), patient.clone(), command);
        gateway.runtime.submit::<Patient>(envelope, Attachments::default()).await?;
    }
    Ok(())
}

/// Returns a write that repeats the current version of a resource if its stored `AccessMarks`
/// (security labels and consent) are out of date. The write has the digest of that version, so it
/// creates no new version.
async fn relabel_write(
    gateway: &Gateway,
    patient: &EntityId,
    state: &State,
    meta: &ResourceMeta,
) -> Result<Option<ResourceWrite>, SubmitError> {
    let key = &meta.key;
    let Some(body) = current(gateway, patient, key).await? else { return Ok(None) };
    let known = state.marks.get(key).cloned().unwrap_or_default();
    let mut marks = access_marks(&body).unwrap_or_else(|| oversized_consent_marks(&body, &known));
    marks.labels.extend(inherited_labels(gateway, patient, &body).await?);
    marks.labels.extend(known.labels.iter().filter(|label| !is_handling_code(label)).cloned());
    marks.labels.sort_unstable();
    marks.labels.dedup();
    if marks == known {
        return Ok(None);
    }
    let facts = ResourceFacts { digest: meta.digest, ..ResourceFacts::default() };
    let body = body.to_string().into_bytes();
    let write = ResourceWrite::new(key.clone(), WriteMode::Update, body, facts);
    Ok(Some(ResourceWrite { marks, if_match: Some(meta.version), ..write }))
}

async fn current(
    gateway: &Gateway,
    patient: &EntityId,
    key: &ResourceKey,
) -> Result<Option<Value>, SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let found = query::resource(&*snapshot, patient, &key.resource_type, &key.id, None).await?;
    Ok(found.as_ref().and_then(stored::json))
}

/// Returns the `AccessMarks` for a Consent that is too large to enforce. Earlier releases stored
/// such a Consent only with the scope `research`, so it is treated as an opt-out.
fn oversized_consent_marks(body: &Value, known: &AccessMarks) -> AccessMarks {
    let purposes = vec!["HRESCH".to_owned()];
    let opt_out = Provision { stance: ConsentDecision::Deny, purposes, ..Provision::default() };
    AccessMarks { labels: security_labels(body), consent: known.consent.clone().or(Some(opt_out)) }
}

/// Returns the labels that a document without a `securityLabel` inherits from the documents it
/// amends or replaces.
async fn inherited_labels(
    gateway: &Gateway,
    patient: &EntityId,
    body: &Value,
) -> Result<Vec<String>, SubmitError> {
    let (mut labels, mut next) = (Vec::new(), parent(body));
    for _ in 0..PARENTS_MAX {
        let Some(key) = next else { break };
        let Some(document) = current(gateway, patient, &key).await? else { break };
        labels.extend(security_labels(&document));
        next = parent(&document);
    }
    Ok(labels)
}

fn parent(document: &Value) -> Option<ResourceKey> {
    let relations = document["relatesTo"].as_array()?;
    let is_parent = |one: &&Value| one["code"] == "appends" || one["code"] == "replaces";
    let target = relations.iter().find(is_parent)?["target"]["reference"].as_str()?;
    let id = target.strip_prefix("DocumentReference/")?.to_owned();
    let key = ResourceKey { resource_type: "DocumentReference".to_owned(), id };
    document.get("securityLabel").is_none().then_some(key)
}
