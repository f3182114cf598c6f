//! Applies a correction of misfiled data to one patient record, and rejects resends of the data
//! that it removed (PAT-15).

use actors_core::{Effect, IndexEntry, RecordFormat};
use schema_types::clinical::{Observation, ObservationStatus, ObservationValue, ResultDetails};
use schema_types::error_code::ErrorCode;
use schema_types::ids::ObservationId;
use schema_types::patient::{
    Correction, CorrectionKind, DemographicsPatch, MISFILED, PatientNotice, RecordIdentity,
};
use schema_types::time::Timestamp;

use super::observations::{self, Origin};
use super::pending_decision::PendingDecision;
use super::{CommandError, DecideResult, adt, resources, scores};
use crate::command::{Command, WriteMode};
use crate::corrections::{
    CorrectionCommand, content_removed_by, identity_fingerprint, observation_fingerprint,
    removed_by, resend_reason, resource_fingerprint,
};
use crate::event::Event;
use crate::limits::{CORRECTED_ITEMS_MAX, CORRECTIONS_MAX, IDENTIFIERS_MAX};
use crate::resource_write::ResourceWrite;

pub(super) fn decide_correct(
    draft: &mut PendingDecision<'_>,
    command: CorrectionCommand,
) -> DecideResult {
    check(draft, &command)?;
    let withdrawals = command.withdrawn.into_iter().map(withdrawal).collect();
    let batch = observations::record_all(draft, withdrawals, Origin::Fhir)?;
    observations::finish(draft, batch, false);
    // Remove the observation's journal index row, which would otherwise direct FHIR reads to this
    // record.
    for deletion in command.deletions.iter().filter(|deletion| deletion.follows.is_some()) {
        let id = ObservationId::new(deletion.key.id.as_str());
        draft.push_effect(Effect::ClearIndex(IndexEntry::Observation { id }));
    }
    resources::decide_store_resources(draft, command.deletions)?;
    record(draft, command.correction, command.identity);
    for (encounter, movement) in command.movements {
        adt::record_movement(draft, &encounter, movement)?;
    }
    resources::decide_store_resources(draft, command.writes)?;
    for (key, marks) in &command.marks {
        resources::record_access_marks(draft, key, marks);
    }
    let batch = observations::record_all(draft, command.observations, Origin::Correction)?;
    observations::finish(draft, batch, false);
    Ok(())
}

fn check(draft: &PendingDecision<'_>, command: &CorrectionCommand) -> DecideResult {
    let (correction, stored) = (&command.correction, &draft.base.corrections);
    if draft.form < RecordFormat::Fourth {
        let reason = "corrections are unavailable until the cluster upgrade is finished";
        return Err(CommandError::invalid(ErrorCode::ClusterRefused, reason));
    }
    if command.sequence != draft.context.sequence {
        let reason = "the record changed while the correction was being prepared";
        return Err(CommandError::invalid(ErrorCode::FhirVersionConflict, reason));
    }
    // The survivor of a merge has copies of this record's encounters, which the correction would
    // not remove, so this record must be unmerged first.
    let changes_person = command.identity.is_some() || !correction.encounters.is_empty();
    if changes_person && draft.merged_into().is_some() {
        let reason = "the record is merged into another one: unmerge it first";
        return Err(CommandError::invalid(ErrorCode::CorrectionRefused, reason));
    }
    let identifiers = command.identity.as_ref().map(|one| one.demographics.identifiers.len());
    if identifiers.is_some_and(|count| count > IDENTIFIERS_MAX) {
        return Err(CommandError::limit("too many identifiers"));
    }
    // A revert is allowed even when the limits are reached. Reverts can therefore exceed the
    // limits, but by at most a factor of two.
    let size = |one: &Correction| one.items.len() + one.messages.len();
    let items: usize = stored.iter().chain([correction]).map(size).sum();
    let is_full = stored.len() >= CORRECTIONS_MAX || items > CORRECTED_ITEMS_MAX;
    if is_full && correction.kind != CorrectionKind::Revert {
        return Err(CommandError::limit("too many corrections of one record"));
    }
    Ok(())
}

/// Builds the withdrawal of an observation. It retains the code, because the alert for a result
/// that its sender flagged as critical is looked up by code.
fn withdrawal(observation: Observation) -> Observation {
    Observation {
        value: ObservationValue::Absent(MISFILED.to_owned()),
        measured: None,
        status: ObservationStatus::Withdrawn,
        device: None,
        encounter: None,
        issues: Vec::new(),
        details: ResultDetails::default(),
        ..observation
    }
}

/// Stores the correction, replaces the identity and updates the indexes that depend on it.
fn record(
    draft: &mut PendingDecision<'_>,
    mut correction: Correction,
    identity: Option<RecordIdentity>,
) {
    correction.by = draft.context.principal.clone();
    correction.at = draft.context.now;
    correction.sequence = draft.next_sequence();
    if let (Some(other), Some(_)) = (correction.other.clone(), &identity) {
        // Mark the two records that result from a split correction as different people, so that
        // duplicate detection does not propose to merge them again.
        let entry = IndexEntry::Apart { other };
        draft.push_effect(match correction.kind {
            CorrectionKind::Revert => Effect::ClearIndex(entry),
            CorrectionKind::Move | CorrectionKind::Retract | CorrectionKind::Split => {
                Effect::PutIndex(entry)
            }
        });
    }
    let (correction, identity) = (Box::new(correction), identity.map(Box::new));
    let registration = identity.as_ref().map(|identity| identity.registration);
    draft.emit(Event::CorrectionRecorded { correction, identity });
    let Some(registration) = registration else { return };
    // Emit an empty demographics event, because readers of the journal refresh their copy of the
    // demographics when they see one.
    let (patch, stated_at) = (DemographicsPatch::default(), Timestamp::MIN);
    draft.emit(Event::DemographicsStated { registration, patch, stated_at });
    scores::reinterpret(draft);
}

/// Rejects a command that would restore data removed by a correction. A batch forwarded by a device
/// entity has no caller to receive a rejection, so the removed values are filtered out of it
/// instead.
pub(super) fn reject_removed_items(
    draft: &PendingDecision<'_>,
    command: &mut Command,
) -> DecideResult {
    if draft.base.corrections.is_empty() {
        return Ok(());
    }
    let mut found = None;
    if let Command::ApplyAdt(report) = command {
        found = report.observations.iter().find_map(|one| observation_removed_by(draft, one));
    } else if let Command::RecordObservations(report) = command {
        let aliases = report.other_names.iter().filter(|(id, _)| draft.stored_value(id).is_none());
        let mut aliases = aliases.flat_map(|(_, aliases)| aliases);
        let corrections = &draft.base.corrections;
        found = (report.observations.iter().find_map(|one| observation_removed_by(draft, one)))
            .or_else(|| {
                aliases.find_map(|id| removed_by(corrections, ("Observation", id.as_str())))
            });
    } else if let Command::StoreResources { writes, .. }
    | Command::ReportWithResources { writes, .. } = command
    {
        found = writes.iter().find_map(|write| resource_removed_by(draft, write));
    } else if let Command::Notice(PatientNotice::DeviceObservations { observations, .. }) = command
    {
        observations.retain(|one| observation_removed_by(draft, one).is_none());
    }
    let refusal = |one| CommandError::with_detail(ErrorCode::CorrectionRefused, resend_reason(one));
    found.map(refusal).map_or(Ok(()), Err)
}

fn observation_removed_by<'a>(
    draft: &PendingDecision<'a>,
    one: &Observation,
) -> Option<&'a Correction> {
    let corrections = &draft.base.corrections;
    let is_new = || draft.stored_value(&one.id).is_none();
    removed_by(corrections, ("Observation", one.id.as_str())).or_else(|| {
        content_removed_by(corrections, observation_fingerprint(one)).filter(|_| is_new())
    })
}

fn resource_removed_by<'a>(
    draft: &PendingDecision<'a>,
    write: &ResourceWrite,
) -> Option<&'a Correction> {
    if write.mode == WriteMode::Delete {
        return None;
    }
    let (corrections, key) = (&draft.base.corrections, &write.key);
    removed_by(corrections, (&key.resource_type, &key.id)).or_else(|| {
        let found = content_removed_by(corrections, resource_fingerprint(&write.facts.digest))
            .or_else(|| content_removed_by(corrections, identity_fingerprint(write)?));
        found.filter(|_| draft.resource(key).is_none())
    })
}
