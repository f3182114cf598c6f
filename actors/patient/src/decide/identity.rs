//! The identity check at commit time (ID-1, PAT-13). The gateway has already made the same decision
//! on a snapshot; this check uses the current record and applies to every caller.

use actors_core::RecordFormat;
use actors_matching::identity::demographics::Traits;
use actors_matching::identity::{Contradiction, Intent};
use schema_types::error_code::ErrorCode;
use schema_types::patient::{
    Demographics, DemographicsPatch, FieldUpdate, IdentityDetails, Stated,
};
use schema_types::time::Timestamp;

use super::pending_decision::PendingDecision;
use super::{CommandError, DecideResult};
use crate::matching::{contradiction_for, intent_at, needs_survivor, person, person_of};

/// Rejects demographics that describe a different person from the record.
pub(super) fn check(
    draft: &PendingDecision<'_>,
    patch: &DemographicsPatch,
    intent: Intent,
    stated_at: Timestamp,
) -> DecideResult {
    let record = draft.demographics();
    if adds_nothing_conflicting(record, patch) {
        return Ok(());
    }
    let stated = person_of(patch);
    let is_retired = draft.merged_into().is_some();
    if is_retired && intent == Intent::Reference && needs_survivor(record, &stated) {
        return Err(CommandError::invalid(
            ErrorCode::PatientMismatch,
            Contradiction::Unconfirmed.reason(),
        ));
    }
    match contradiction_for(record, &stated, intent_at(record, intent, stated_at)) {
        Some(found) => Err(CommandError::invalid(ErrorCode::PatientMismatch, found.reason())),
        None => Ok(()),
    }
}

/// Returns whether a patch contains nothing that could contradict the record, as is true of most
/// results.
fn adds_nothing_conflicting(record: &Demographics, patch: &DemographicsPatch) -> bool {
    !differs(&record.name, &patch.name)
        && !differs(&record.birth_date, &patch.birth_date)
        && !differs(&record.sex, &patch.sex)
        && patch.details.birth_order.is_none_or(|one| record.details.birth_order == Some(one))
        && patch.identifiers.iter().all(|one| record.identifiers.binary_search(one).is_ok())
}

fn differs<T: PartialEq>(field: &Stated<T>, update: &FieldUpdate<T>) -> bool {
    matches!(update, FieldUpdate::Set(value) if field.value.as_ref() != Some(value))
}

/// Adds the names and birth dates that a patch replaces to the patch's list of former values, so
/// that later inputs that still use them will match. The former values are stored in the event, so
/// journals from earlier releases fold unchanged (DET-1).
pub(super) fn retain_former_values(
    draft: &PendingDecision<'_>,
    patch: &mut DemographicsPatch,
    stated_at: Timestamp,
) {
    if draft.form < RecordFormat::Fourth {
        patch.details = IdentityDetails::default();
        return;
    }
    let record = draft.demographics();
    let is_alias = differs(&record.name, &patch.name)
        && record.name.value.is_some()
        && Traits::from(&person_of(patch)).is_unidentified()
        && !Traits::from(&person(record)).is_unidentified();
    let details = &mut patch.details;
    if is_alias {
        // Once an unidentified patient has a real name, a system that still sends the temporary
        // alias must not overwrite that name.
        if let FieldUpdate::Set(name) = std::mem::take(&mut patch.name) {
            details.other_names.push(name);
        }
        if let FieldUpdate::Set(date) = std::mem::take(&mut patch.birth_date) {
            details.other_birth_dates.push(date);
        }
        (patch.sex, details.is_unidentified) = (FieldUpdate::Keep, None);
        return;
    }
    details.other_names.extend(displaced(&record.name, &patch.name, stated_at));
    details.other_birth_dates.extend(displaced(&record.birth_date, &patch.birth_date, stated_at));
}

/// Returns the value that is no longer current after an update: the record's value, or the update's
/// value if the update is late.
fn displaced<T: Clone + PartialEq>(
    field: &Stated<T>,
    update: &FieldUpdate<T>,
    stated_at: Timestamp,
) -> Option<T> {
    let stated = match update {
        FieldUpdate::Keep => return None,
        FieldUpdate::Clear => None,
        FieldUpdate::Set(value) => Some(value),
    };
    let loser = if stated_at >= field.stated_at { field.value.as_ref() } else { stated };
    loser.filter(|_| stated != field.value.as_ref()).cloned()
}
