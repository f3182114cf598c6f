//! Plans the revert of a correction, which restores each record to exactly its previous content. A
//! revert that would discard a later change is rejected.

use std::collections::BTreeSet;

use actors_patient::Event;
use actors_patient::evolve::evolve;
use actors_runtime::load::JournalRow;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use schema_types::ids::{EncounterId, EntityId};
use schema_types::patient::{Correction, CorrectionKind, ItemChange, PatientState, RecordIdentity};

use super::changes::{Changes, Plan};
use super::record::Record;
use super::selection::shortened_reports;
use super::{correction_error, reference};

/// The parts of a record's journal that matter for undoing one correction.
#[derive(Default)]
struct Past {
    /// The demographics and the encounters just before the correction.
    before: PatientState,
    correction: Option<Correction>,
    /// The demographics and registration status that the correction set.
    identity: Option<RecordIdentity>,
    /// The encounters that gained ADT events through the correction.
    gained: BTreeSet<EncounterId>,
}

impl Past {
    fn read(&mut self, id: &str, row: &JournalRow<Event>) {
        if self.correction.is_some() {
            return;
        }
        for event in &row.events {
            if let Event::CorrectionRecorded { correction, identity } = event {
                if correction.id == id {
                    self.correction = Some((**correction).clone());
                    self.identity = identity.as_deref().cloned();
                } else {
                    evolve(&mut self.before, event);
                }
            } else if let (Event::MovementRecorded { encounter, .. }, Some(_)) =
                (event, &self.correction)
            {
                self.gained.insert(encounter.clone());
            } else if self.correction.is_none()
                && matches!(
                    event,
                    Event::DemographicsStated { .. } | Event::MovementRecorded { .. }
                )
            {
                evolve(&mut self.before, event);
            }
        }
    }
}

/// Plans the revert of the correction `id`, whose source record is `patient`.
pub(super) async fn plan(
    gateway: &Gateway,
    patient: &EntityId,
    id: &str,
) -> Result<Plan, ApiError> {
    let (correction, source) = undo(gateway, patient, id).await?;
    let mut parts = vec![source];
    if let Some(other) = &correction.other {
        parts.push(undo(gateway, other, id).await?.1);
    }
    Ok(Plan { parts, messages: correction.messages.into_iter().collect() })
}

async fn undo(
    gateway: &Gateway,
    patient: &EntityId,
    id: &str,
) -> Result<(Correction, (Record, Changes)), ApiError> {
    let mut past = Past::default();
    let record =
        Record::read(gateway, patient, &BTreeSet::new(), &mut |row| past.read(id, row)).await?;
    let Past { before, correction, identity, gained } = past;
    let correction =
        correction.ok_or_else(|| correction_error("one of the records has been erased"))?;
    let is_revert = |one: &Correction| one.id == id && one.kind == CorrectionKind::Revert;
    if record.state.corrections.iter().any(is_revert) {
        return Err(correction_error("the correction has already been reverted"));
    }
    let mut changes = restore_items(gateway, &record, &correction).await?;
    if let Some(identity) = identity {
        if identity.demographics != record.state.demographics {
            return Err(correction_error(
                "a record has been updated since the split: merge the records",
            ));
        }
        let (registration, demographics) = (before.registration, before.demographics);
        changes.identity = Some(RecordIdentity { registration, demographics });
    }
    if !correction.is_source {
        changes.encounters = gained.into_iter().collect();
    }
    for (id, encounter) in before.encounters {
        if correction.encounters.contains(&id) {
            changes.movements.extend(encounter.movements.into_iter().map(|one| (id.clone(), one)));
        }
    }
    Ok((correction, (record, changes)))
}

async fn restore_items(
    gateway: &Gateway,
    record: &Record,
    correction: &Correction,
) -> Result<Changes, ApiError> {
    let mut changes = Changes::default();
    for entry in &correction.items {
        let current = record.item(gateway, &entry.key, None).await?;
        let expected = (entry.change == ItemChange::Written).then_some(entry.fingerprint);
        if current.as_ref().map(|item| item.fingerprint()) != expected {
            let name = reference(&entry.key);
            return Err(correction_error(format!(
                "{name} has been changed or sent again since the correction, and a revert would \
                 discard that: revert later corrections first, or move the item back"
            )));
        }
        let previous = match entry.previous_version {
            0 => None,
            version => record.item(gateway, &entry.key, Some(version)).await?,
        };
        match previous {
            Some(item) => changes.written.push((item, record.labels(&entry.key))),
            None if entry.previous_version > 0 => {
                let place = "the version before a correction".to_owned();
                return Err(actors_runtime::SubmitError::Damaged { place }.into());
            }
            None => changes.removed.extend(current.map(|item| (item, ItemChange::Released))),
        }
    }
    // Reject the revert if a moved result has since been resent for this record. Resending creates
    // a new version only of the DiagnosticReport, not of the result, so look for a remaining report
    // that lists a result which the revert would remove.
    let removed = changes.removed.iter().map(|(item, _)| (item.key.clone(), item.clone()));
    if let Some(report) = shortened_reports(gateway, record, &removed.collect()).await?.first() {
        let name = reference(&report.key);
        return Err(correction_error(format!(
            "{name} has been sent with a moved result since the correction, and a revert would \
             discard that result: move it back if it is misfiled"
        )));
    }
    Ok(changes)
}
