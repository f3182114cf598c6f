//! Backfills Encounter resources for encounters that earlier releases ingested without creating
//! one. A patient's Encounters are created on demand when they are requested, and all others in the
//! background.

use std::collections::BTreeMap;
use std::sync::Mutex;

use actors_core::Authority;
use actors_patient::Patient;
use actors_patient::command::Command;
use actors_patient::decide::ReportPreview;
use actors_runtime::{Attachments, SubmitError, encounter_backfill, load, query};
use node_gateway::context::{Caller, Gateway, Origin};
use node_gateway::identity;
use node_repository::backfill;
use node_repository::write::derived::DerivedWriter;
use schema_fhir::render::encounter_id;
use schema_hl7::time::SourceZone;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{
    CommandId, EncounterId, EntityId, EntityKind, MessageDigest, PrincipalId, SourceId,
};
use schema_types::patient::PatientState;
use schema_types::source::SourceProfile;

use super::ResourceBuilder;
use super::datatypes::Mapping;
use super::resource_set::Drafts;
use super::visit::VisitDetails;

/// The principal recorded in the audit log.
const PRINCIPAL: &str = "node:stays";
/// Number of patients listed per snapshot. This takes far less than the snapshot's five-second
/// lifetime.
const BATCH_PATIENTS: usize = 64;
/// Maximum number of Encounters created in one commit.
const ENCOUNTERS_PER_COMMIT_MAX: usize = 50;

/// Returns the encounters that have no Encounter resource.
fn encounters_without_resource(patient: &EntityId, state: &PatientState) -> Vec<EncounterId> {
    let has_one = |id: &EncounterId| {
        let id = encounter_id(patient.key(), id.as_str());
        let key = ResourceKey { resource_type: "Encounter".to_owned(), id };
        state.resources.contains_key(&key)
    };
    state.encounters.keys().filter(|id| !has_one(id)).cloned().collect()
}

/// Creates a patient's missing Encounter resources, unless the tenant's backfill is already
/// complete.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read or written.
pub async fn backfill_patient_encounters(
    gateway: &Gateway,
    patient: &EntityId,
) -> Result<(), SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    if encounter_backfill::is_complete(&*snapshot, &gateway.tenant).await? {
        return Ok(());
    }
    drop(snapshot);
    complete(gateway, patient).await
}

async fn complete(gateway: &Gateway, patient: &EntityId) -> Result<(), SubmitError> {
    loop {
        let snapshot = gateway.runtime.snapshot().await?;
        let state = load::load::<Patient>(&*snapshot, patient).await?.state;
        let mut missing = encounters_without_resource(patient, &state);
        drop(snapshot);
        let is_last = missing.len() <= ENCOUNTERS_PER_COMMIT_MAX;
        missing.truncate(ENCOUNTERS_PER_COMMIT_MAX);
        if missing.is_empty() {
            return Ok(());
        }
        let state = ReportPreview::unchanged(state);
        let is_created = create_encounters(gateway, patient, &state, &missing).await?;
        if is_last || !is_created {
            return Ok(());
        }
    }
}

/// Creates Encounter resources for the given encounters. Returns whether there was anything to
/// write.
async fn create_encounters(
    gateway: &Gateway,
    patient: &EntityId,
    state: &ReportPreview,
    missing: &[EncounterId],
) -> Result<bool, SubmitError> {
    let caller = &Caller::new(PrincipalId::new(PRINCIPAL), "HOPERAT", Authority::Internal);
    let source = SourceId::new(PRINCIPAL);
    let knowledge = identity::knowledge(gateway).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let (received_at, message) = (gateway.runtime.now(), MessageDigest::default());
    let builder = ResourceBuilder {
        gateway,
        caller,
        source: &source,
        received_at,
        snapshot: &*snapshot,
        mapping: Mapping {
            authorities: &knowledge.authorities,
            profile: &SourceProfile::default(),
            facility: "",
            zone: SourceZone::UTC,
            directory: Mutex::new(BTreeMap::new()),
        },
        writer: DerivedWriter::new(gateway, caller, source.clone(), message, received_at),
        has_reports: false,
        left: Mutex::default(),
        read: Mutex::default(),
        is_dry_run: false,
    };
    let mut drafts = Drafts::new(patient, &[], false);
    for id in missing {
        builder.stay(&mut drafts, patient, id, state, VisitDetails::default()).await?;
    }
    let mut attachments = Attachments::default();
    let mut writes = Vec::new();
    for converted in builder.writes(patient, drafts).await? {
        writes.push(converted.write);
        attachments.rows.extend(converted.rows);
        attachments.preconditions.extend(converted.preconditions);
    }
    if writes.is_empty() {
        return Ok(false);
    }
    let origin = Origin {
        source: source.clone(),
        command_id: CommandId::new(gateway.fresh_id()),
        content: message,
        message: None,
    };
    let command = Command::StoreResources { operation: "stays of HL7 v2".to_owned(), writes };
    let envelope = gateway.envelope(caller, &origin, patient.clone(), command);
    match gateway.runtime.submit::<Patient>(envelope, attachments).await {
        // A concurrent write got there first, or the record rejects writes.
        Ok(_) | Err(SubmitError::Precondition | SubmitError::Rejected(_)) => Ok(true),
        Err(error) => Err(error),
    }
}

/// Creates all missing Encounter resources and records that the backfill is complete. It is safe to
/// run concurrently with commands, to run more than once, and to cancel; the next run starts from
/// the beginning.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read or written.
pub async fn backfill_all_encounters(gateway: &Gateway) -> Result<(), SubmitError> {
    let tenant = &gateway.tenant;
    let mut after = None;
    loop {
        let snapshot = gateway.runtime.snapshot().await?;
        if encounter_backfill::is_complete(&*snapshot, tenant).await? {
            return Ok(());
        }
        let kind = EntityKind::Patient;
        let page = query::entities_of_kind(&*snapshot, tenant, kind, after, BATCH_PATIENTS).await?;
        drop(snapshot);
        for patient in &page.entities {
            complete(gateway, patient).await?;
        }
        after = page.next;
        if after.is_none() {
            return gateway
                .runtime
                .write_counts(vec![encounter_backfill::tenant_complete_mark(tenant)])
                .await;
        }
        tokio::task::yield_now().await;
    }
}

/// Makes reads of a patient first create the Encounter resources that earlier releases omitted.
pub fn register_backfill(gateway: &Gateway) {
    backfill::register(gateway, |gateway, patient| {
        Box::pin(backfill_patient_encounters(gateway, patient))
    });
}
