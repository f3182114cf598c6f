//! Encounters of stays that earlier versions took in and made none for: of one patient when
//! somebody asks for them, of all others in the background.

use std::collections::BTreeMap;
use std::sync::Mutex;

use actors_core::Authority;
use actors_patient::Patient;
use actors_patient::command::Command;
use actors_runtime::{Attachments, SubmitError, load, query, stays};
use schema_fhir::render::encounter_id;
use schema_hl7::time::SourceZone;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{
    CommandId, EncounterId, EntityId, EntityKind, MessageDigest, PrincipalId, SourceId,
};
use schema_types::patient::PatientState;
use schema_types::source::SourceProfile;

use super::datatypes::Mapping;
use super::made::Drafts;
use super::visit::VisitWords;
use super::{Maker, ResourceMaker};
use crate::gateway::{Caller, Gateway, Origin};

/// Who makes them, for the audit log.
const PRINCIPAL: &str = "node:stays";
/// Patients looked at with one snapshot: far fewer than fit its five seconds.
const BATCH_PATIENTS: usize = 64;
/// Encounters that are made in one commit.
const STAYS_TOGETHER_MAX: usize = 50;

/// The stays without an Encounter.
fn missing(patient: &EntityId, state: &PatientState) -> Vec<EncounterId> {
    let has_one = |id: &EncounterId| {
        let id = encounter_id(patient.key(), id.as_str());
        let key = ResourceKey { resource_type: "Encounter".to_owned(), id };
        state.resources.contains_key(&key)
    };
    state.encounters.keys().filter(|id| !has_one(id)).cloned().collect()
}

/// Makes the Encounters of a patient that are missing, unless none can be.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read or does not take them.
pub async fn complete_stays(gateway: &Gateway, patient: &EntityId) -> Result<(), SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    if stays::is_complete(&*snapshot, &gateway.tenant).await? {
        return Ok(());
    }
    drop(snapshot);
    complete(gateway, patient).await
}

async fn complete(gateway: &Gateway, patient: &EntityId) -> Result<(), SubmitError> {
    loop {
        let snapshot = gateway.runtime.snapshot().await?;
        let state = load::load::<Patient>(&*snapshot, patient).await?.state;
        let mut missing = missing(patient, &state);
        drop(snapshot);
        let is_last = missing.len() <= STAYS_TOGETHER_MAX;
        missing.truncate(STAYS_TOGETHER_MAX);
        if missing.is_empty() {
            return Ok(());
        }
        let is_made = make(gateway, patient, (&state, &missing)).await?;
        if is_last || !is_made {
            return Ok(());
        }
    }
}

/// Whether anything was made.
async fn make(
    gateway: &Gateway,
    patient: &EntityId,
    (state, missing): (&PatientState, &[EncounterId]),
) -> Result<bool, SubmitError> {
    let caller = &Caller::new(PrincipalId::new(PRINCIPAL), "HOPERAT", Authority::Internal);
    let source = SourceId::new(PRINCIPAL);
    let knowledge = gateway.registry.current(gateway).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let (received_at, message) = (gateway.runtime.now(), MessageDigest::default());
    let maker = ResourceMaker {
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
        maker: Maker::new((gateway, caller), source.clone(), message, received_at),
        has_reports: false,
        left: Mutex::default(),
        read: Mutex::default(),
        is_rehearsal: false,
    };
    let mut drafts = Drafts::new(patient, &[], false);
    for id in missing {
        maker.stay(&mut drafts, (patient, id), state, VisitWords::default()).await?;
    }
    let mut attachments = Attachments::default();
    let mut writes = Vec::new();
    for made in maker.writes(patient, drafts).await? {
        writes.push(made.write);
        attachments.rows.extend(made.rows);
        attachments.preconditions.extend(made.preconditions);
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
        // Somebody else was faster, or keeps the record closed.
        Ok(_) | Err(SubmitError::Precondition | SubmitError::Rejected(_)) => Ok(true),
        Err(error) => Err(error),
    }
}

/// Makes all Encounters that are missing, and notes that none is. Safe to run beside commands, more
/// than once, and to be dropped: it begins again.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read or does not take them.
pub async fn complete_all(gateway: &Gateway) -> Result<(), SubmitError> {
    let tenant = &gateway.tenant;
    let mut after = None;
    loop {
        let snapshot = gateway.runtime.snapshot().await?;
        if stays::is_complete(&*snapshot, tenant).await? {
            return Ok(());
        }
        let kind = EntityKind::Patient;
        let page = query::known(&*snapshot, tenant, kind, after, BATCH_PATIENTS).await?;
        drop(snapshot);
        for patient in &page.entities {
            complete(gateway, patient).await?;
        }
        after = page.next;
        if after.is_none() {
            return gateway.runtime.write_counts(vec![stays::mark_of(tenant)]).await;
        }
        tokio::task::yield_now().await;
    }
}
