//! Applies one record's part of a correction, and rejects resends of removed items (PAT-15).

use actors_core::{Effect, IndexEntry, RecordForm};
use schema_types::clinical::{Observation, ObservationStatus, ObservationValue, ResultDetails};
use schema_types::error_code::ErrorCode;
use schema_types::ids::ObservationId;
use schema_types::patient::{
    Correction, CorrectionKind, DemographicsPatch, MISFILED, PatientNotice, RecordIdentity,
};
use schema_types::time::Timestamp;

use super::draft::Draft;
use super::observations::{self, Origin};
use super::{Decided, Refusal, adt, resources, scores};
use crate::command::{Command, ResourceWrite, WriteMode};
use crate::corrections::{
    CorrectionCommand, content_removed_by, identity_fingerprint, observation_fingerprint,
    removed_by, resend_reason, resource_fingerprint,
};
use crate::event::Event;
use crate::limits::{CORRECTED_ITEMS_MAX, CORRECTIONS_MAX, IDENTIFIERS_MAX};

pub(super) fn decide_correct(draft: &mut Draft<'_>, command: CorrectionCommand) -> Decided {
    check(draft, &command)?;
    let withdrawals = command.withdrawn.into_iter().map(withdrawal).collect();
    let batch = observations::record_all(draft, withdrawals, Origin::Fhir)?;
    observations::finish(draft, batch, false);
    // The row of an observation in the journal would lead FHIR reads to this record.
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
        resources::mark(draft, key, marks);
    }
    let batch = observations::record_all(draft, command.observations, Origin::Correction)?;
    observations::finish(draft, batch, false);
    Ok(())
}

fn check(draft: &Draft<'_>, command: &CorrectionCommand) -> Decided {
    let (correction, stored) = (&command.correction, &draft.base.corrections);
    if draft.form < RecordForm::Fourth {
        let reason = "corrections wait until the upgrade of the cluster is finished";
        return Err(Refusal::wrong(ErrorCode::ClusterRefused, reason));
    }
    if command.sequence != draft.context.sequence {
        let reason = "the record changed while the correction was being prepared";
        return Err(Refusal::wrong(ErrorCode::FhirVersionConflict, reason));
    }
    // The survivor of a merge has copies of the encounters, which it would keep.
    let changes_person = command.identity.is_some() || !correction.encounters.is_empty();
    if changes_person && draft.merged_into().is_some() {
        let reason = "the record is merged into another one: unmerge it first";
        return Err(Refusal::wrong(ErrorCode::CorrectionRefused, reason));
    }
    let identifiers = command.identity.as_ref().map(|one| one.demographics.identifiers.len());
    if identifiers.is_some_and(|count| count > IDENTIFIERS_MAX) {
        return Err(Refusal::limit("too many identifiers"));
    }
    // A revert is always possible, so the limits are exceeded by a factor of two at most.
    let size = |one: &Correction| one.items.len() + one.messages.len();
    let items: usize = stored.iter().chain([correction]).map(size).sum();
    let is_full = stored.len() >= CORRECTIONS_MAX || items > CORRECTED_ITEMS_MAX;
    if is_full && correction.kind != CorrectionKind::Revert {
        return Err(Refusal::limit("too many corrections of one record"));
    }
    Ok(())
}

/// The withdrawal of an observation. It keeps the code, which identifies a flagged result's alert.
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

/// Stores the entry, replaces the identity and updates the indexes that depend on it.
fn record(draft: &mut Draft<'_>, mut correction: Correction, identity: Option<RecordIdentity>) {
    correction.by = draft.context.principal.clone();
    correction.at = draft.context.now;
    correction.sequence = draft.next_sequence();
    if let (Some(other), Some(_)) = (correction.other.clone(), &identity) {
        // Duplicate detection must not propose to merge the two records of a split.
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
    // Readers of the journal refresh their copy of the person when they see this event.
    let (patch, stated_at) = (DemographicsPatch::default(), Timestamp::MIN);
    draft.emit(Event::DemographicsStated { registration, patch, stated_at });
    scores::reinterpret(draft);
}

/// Rejects a command that would bring a removed item back. From a device's batch, which has no
/// sender to reject it to, the removed values are dropped as duplicates.
pub(super) fn screen(draft: &Draft<'_>, command: &mut Command) -> Decided {
    if draft.base.corrections.is_empty() {
        return Ok(());
    }
    let mut found = None;
    if let Command::ApplyAdt(report) = command {
        found = report.observations.iter().find_map(|one| observation_removed_by(draft, one));
    } else if let Command::RecordObservations(report) = command {
        let aliases = report.other_names.iter().filter(|(id, _)| draft.held(id).is_none());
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
    let refusal = |one| Refusal::told(ErrorCode::CorrectionRefused, resend_reason(one));
    found.map(refusal).map_or(Ok(()), Err)
}

fn observation_removed_by<'a>(draft: &Draft<'a>, one: &Observation) -> Option<&'a Correction> {
    let corrections = &draft.base.corrections;
    let is_new = || draft.held(&one.id).is_none();
    removed_by(corrections, ("Observation", one.id.as_str())).or_else(|| {
        content_removed_by(corrections, observation_fingerprint(one)).filter(|_| is_new())
    })
}

fn resource_removed_by<'a>(draft: &Draft<'a>, write: &ResourceWrite) -> Option<&'a Correction> {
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
