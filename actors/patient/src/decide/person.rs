//! Demographic updates, which are recorded only if they change something (PAT-6).

use schema_types::patient::{
    Demographics, DemographicsPatch, FieldUpdate, IdentityDetails, Registration, Stated,
};
use schema_types::time::Timestamp;

use super::pending_decision::PendingDecision;
use super::{CommandError, DecideResult, identity};
use crate::event::Event;
use crate::evolve::apply_patch;
use crate::limits::{FUTURE_TOLERANCE_MICROS, IDENTIFIERS_MAX, OTHER_NAMES_MAX};
use crate::matching::Intent;

/// Records a demographic update. A source timestamp beyond the future tolerance is clamped to that
/// tolerance, so that one wrong clock cannot block updates to a field for years.
///
/// Returns whether the birth date changed, and with it the age that models see.
pub(super) fn record_demographics(
    draft: &mut PendingDecision<'_>,
    registration: Registration,
    mut patch: DemographicsPatch,
    stated_at: Timestamp,
) -> DecideResult<bool> {
    let stated_at = stated_at.min(draft.context.now.plus_micros(FUTURE_TOLERANCE_MICROS));
    // Truncating loses no data: these names are used only for matching, and the resource or message
    // retains all names.
    patch.details.other_names.truncate(OTHER_NAMES_MAX);
    identity::retain_former_values(draft, &mut patch, stated_at);
    let before = draft.demographics();
    let mut after = before.clone();
    apply_patch(&mut after, &patch, stated_at);
    if after.identifiers.len() > IDENTIFIERS_MAX {
        return Err(CommandError::limit("too many identifiers"));
    }
    let changes_age = after.birth_date.value != before.birth_date.value;
    if after != *before || registration > draft.registration() {
        draft.emit(Event::DemographicsStated { registration, patch, stated_at });
    }
    Ok(changes_age)
}

/// Keeps only the patch's identifiers and the fields that the record lacks, so that a report never
/// overwrites demographics.
pub(super) fn additions(known: &Demographics, patch: DemographicsPatch) -> DemographicsPatch {
    fn unless<T, K>(known: &Stated<K>, update: FieldUpdate<T>) -> FieldUpdate<T> {
        if known.value.is_none() { update } else { FieldUpdate::Keep }
    }
    let birth_order = known.details.birth_order.filter(|order| *order > 0);
    let birth_order = patch.details.birth_order.filter(|_| birth_order.is_none());
    let details = match known.name.value {
        Some(_) => IdentityDetails { birth_order, ..IdentityDetails::default() },
        None => patch.details,
    };
    DemographicsPatch {
        identifiers: patch.identifiers,
        name: unless(&known.name, patch.name),
        birth_date: unless(&known.birth_date, patch.birth_date),
        sex: unless(&known.sex, patch.sex),
        address: unless(&known.address, patch.address),
        phone: unless(&known.phone, patch.phone),
        deceased_at: unless(&known.deceased_at, patch.deceased_at),
        details,
    }
}

/// Checks a document's patient demographics against the record. If the record lacks a name or birth
/// date, it adopts the document's, so that the next document can be compared with them.
///
/// Returns whether the birth date changed.
pub(super) fn apply_document_subject(
    draft: &mut PendingDecision<'_>,
    subject: DemographicsPatch,
) -> DecideResult<bool> {
    identity::check(draft, &subject, Intent::Reference, Timestamp::MIN)?;
    let known = draft.demographics();
    if known.name.value.is_some() && known.birth_date.value.is_some() {
        return Ok(false);
    }
    let DemographicsPatch { name, birth_date, sex, details, .. } = additions(known, subject);
    let patch =
        DemographicsPatch { name, birth_date, sex, details, ..DemographicsPatch::default() };
    record_demographics(draft, Registration::Provisional, patch, Timestamp::MIN)
}

/// Marks an unknown patient as provisional.
pub(super) fn make_provisional(draft: &mut PendingDecision<'_>) {
    if draft.registration() == Registration::Unknown {
        draft.emit(Event::DemographicsStated {
            registration: Registration::Provisional,
            patch: DemographicsPatch::default(),
            stated_at: Timestamp::MIN,
        });
    }
}
