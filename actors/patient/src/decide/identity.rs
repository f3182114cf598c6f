//! The identity check in the commit (ID-1, PAT-13). A gateway has made the same decision on a
//! snapshot; this one sees the record as it is now, and applies to every caller.

use actors_core::RecordForm;
use actors_matching::identity::{Contradiction, Intent, Traits};
use schema_types::error_code::ErrorCode;
use schema_types::patient::{
    Demographics, DemographicsPatch, FieldUpdate, IdentityDetails, Stated,
};
use schema_types::time::Timestamp;

use super::draft::Draft;
use super::{Decided, Refusal};
use crate::matching::{contradiction_for, intent_at, needs_survivor, person, person_of};

/// Rejects a statement that describes another person than the record does.
pub(super) fn check(
    draft: &Draft<'_>,
    patch: &DemographicsPatch,
    (intent, stated_at): (Intent, Timestamp),
) -> Decided {
    let record = draft.demographics();
    if repeats(record, patch) {
        return Ok(());
    }
    let stated = person_of(patch);
    let is_retired = draft.merged_into().is_some();
    if is_retired && intent == Intent::Reference && needs_survivor(record, &stated) {
        return Err(Refusal::wrong(
            ErrorCode::PatientMismatch,
            Contradiction::Unconfirmed.reason(),
        ));
    }
    match contradiction_for(record, &stated, intent_at(record, intent, stated_at)) {
        Some(found) => Err(Refusal::wrong(ErrorCode::PatientMismatch, found.reason())),
        None => Ok(()),
    }
}

/// Whether a statement has nothing that could contradict the record, as most results do.
fn repeats(record: &Demographics, patch: &DemographicsPatch) -> bool {
    !differs(&record.name, &patch.name)
        && !differs(&record.birth_date, &patch.birth_date)
        && !differs(&record.sex, &patch.sex)
        && patch.details.birth_order.is_none_or(|one| record.details.birth_order == Some(one))
        && patch.identifiers.iter().all(|one| record.identifiers.binary_search(one).is_ok())
}

fn differs<T: PartialEq>(field: &Stated<T>, update: &FieldUpdate<T>) -> bool {
    matches!(update, FieldUpdate::Set(value) if field.value.as_ref() != Some(value))
}

/// Adds to a statement the names and birth dates that it replaces, so that later inputs which still
/// use them match. They are part of the event: journals of earlier releases fold as before (DET-1).
pub(super) fn keep_former(draft: &Draft<'_>, patch: &mut DemographicsPatch, stated_at: Timestamp) {
    if draft.form < RecordForm::Fourth {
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
        // A system that missed the identification must not undo it.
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

/// The value that is not current after a statement: the record's, or that of a late statement.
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
