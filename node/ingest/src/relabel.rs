//! Migrates what earlier releases stored without its access restrictions: documents that are
//! labelled only in their own elements, and the live rows of merged or restricted patients.

use actors_core::Authority;
use actors_core::resource::{ResourceFacts, WriteMode};
use actors_patient::command::{Command, ResourceWrite};
use actors_patient::{Patient, State};
use actors_runtime::{Attachments, SubmitError, load, notes, query, scan};
use schema_fhir::extract::{ExtractContext, extract};
use schema_fhir::resource::Resource;
use schema_types::clinical::ResourceMeta;
use schema_types::ids::{EntityId, EntityKind, MessageDigest, SourceId};

use crate::fhir::read::question;
use crate::fhir::stored;
use crate::gateway::{Caller, Gateway};

/// The principal in the audit log.
const PRINCIPAL: &str = "node:labels";
/// The note that records the end of the migration.
const DONE: (&str, &str) = ("migrations", "document-labels");
/// The resource types whose labels earlier releases read only from `meta.security`, and Consent,
/// which they ignored with the scope `research`.
const DOCUMENT_TYPES: [&str; 3] = ["Composition", "Consent", "DocumentReference"];
/// How often a patient is tried who changes meanwhile.
const ATTEMPTS_MAX: usize = 3;

/// Migrates all patients of all organisations once. It can run beside commands and on several
/// nodes, and begins again if it was interrupted.
///
/// # Errors
/// [`SubmitError`] of a patient who could not be migrated, after all others were.
pub async fn run(site: &Gateway) -> Result<(), SubmitError> {
    let runtime = &site.runtime;
    if notes::one(&*runtime.snapshot().await?, DONE).await?.is_some() {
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
        None => runtime.change_note(DONE, &|_| Ok(Some(Vec::new()))).await,
    }
}

async fn migrate(gateway: &Gateway, patient: &EntityId) -> Result<(), SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let state = load::load::<Patient>(&*snapshot, patient).await?.state;
    drop(snapshot);
    if !state.marks.is_empty() || !state.links.is_empty() || state.merged_into.is_some() {
        gateway.runtime.renew_live_row(patient).await?;
    }
    let is_document = |meta: &&ResourceMeta| {
        !meta.deleted && DOCUMENT_TYPES.contains(&meta.key.resource_type.as_str())
    };
    for meta in state.resources.values().filter(is_document) {
        let Some(write) = relabelled(gateway, (patient, &state), meta).await? else { continue };
        let caller =
            Caller { authority: Authority::Internal, ..Caller::unproven(PRINCIPAL, "HOPERAT") };
        let command =
            Command::StoreResources { operation: "relabel".to_owned(), writes: vec![write] };
        let envelope = gateway.envelope(&caller, &question(gateway), patient.clone(), command);
        gateway.runtime.submit::<Patient>(envelope, Attachments::default()).await?;
    }
    Ok(())
}

/// A write that repeats the current version of a document with its labels, if the record lacks one
/// of them. It has the digest of that version, so it creates no new one.
async fn relabelled(
    gateway: &Gateway,
    (patient, state): (&EntityId, &State),
    meta: &ResourceMeta,
) -> Result<Option<ResourceWrite>, SubmitError> {
    let (key, snapshot) = (&meta.key, gateway.runtime.snapshot().await?);
    let found = query::resource(&*snapshot, patient, &key.resource_type, &key.id, None).await?;
    let Some(body) = found.as_ref().and_then(stored::json) else { return Ok(None) };
    let damaged = |_| SubmitError::Damaged { place: "resource body".to_owned() };
    let resource = Resource::from_value(body).map_err(damaged)?;
    let context = ExtractContext {
        tenant: gateway.tenant.clone(),
        source: SourceId::new(PRINCIPAL),
        message: MessageDigest::default(),
        received_at: meta.updated_at,
    };
    let marks = extract(&resource, &context).marks.unwrap_or_default();
    let known = state.marks.get(key).map_or(&[][..], |marks| &marks.labels);
    let has_consent = state.marks.get(key).is_some_and(|marks| marks.consent.is_some());
    let lacks_consent = marks.consent.is_some() && !has_consent;
    if !lacks_consent && marks.labels.iter().all(|label| known.contains(label)) {
        return Ok(None);
    }
    let facts = ResourceFacts { digest: meta.digest, ..ResourceFacts::default() };
    let body = resource.value().to_string().into_bytes();
    let write = ResourceWrite::new(key.clone(), WriteMode::Update, body, facts);
    Ok(Some(ResourceWrite { marks, if_match: Some(meta.version), ..write }))
}
