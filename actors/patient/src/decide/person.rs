//! What is said about the person: recorded when it changes anything (PAT-6).

use schema_types::patient::{
    Demographics, DemographicsPatch, FieldUpdate, IdentityDetails, Registration, Stated,
};
use schema_types::time::Timestamp;

use super::draft::Draft;
use super::{Decided, Refusal, identity};
use crate::event::Event;
use crate::evolve::apply_patch;
use crate::limits::{FUTURE_TOLERANCE_MICROS, IDENTIFIERS_MAX, OTHER_NAMES_MAX};
use crate::matching::Intent;

/// Records a statement. A time further ahead than the tolerance counts as the tolerance's end, so
/// that one wrong clock does not shut a field for years.
///
/// Returns whether the birth date changed, and with it the age that models see.
pub(super) fn state_person(
    draft: &mut Draft<'_>,
    registration: Registration,
    mut patch: DemographicsPatch,
    stated_at: Timestamp,
) -> Decided<bool> {
    let stated_at = stated_at.min(draft.context.now.plus_micros(FUTURE_TOLERANCE_MICROS));
    // These are only for matching: the resource or message keeps all names.
    patch.details.other_names.truncate(OTHER_NAMES_MAX);
    identity::keep_former(draft, &mut patch, stated_at);
    let before = draft.demographics();
    let mut after = before.clone();
    apply_patch(&mut after, &patch, stated_at);
    if after.identifiers.len() > IDENTIFIERS_MAX {
        return Err(Refusal::limit("too many identifiers"));
    }
    let changes_age = after.birth_date.value != before.birth_date.value;
    if after != *before || registration > draft.registration() {
        draft.emit(Event::DemographicsStated { registration, patch, stated_at });
    }
    Ok(changes_age)
}

/// The part of a statement that a result may add to a registered person: the fields that the record
/// lacks. A result does not rename its patient.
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

/// Checks the patient that a document names. A record without a name or birth date gets those of
/// the document, so that the next document is compared with them.
///
/// Returns whether the birth date changed.
pub(super) fn state_subject(draft: &mut Draft<'_>, subject: DemographicsPatch) -> Decided<bool> {
    identity::check(draft, &subject, (Intent::Reference, Timestamp::MIN))?;
    let known = draft.demographics();
    if known.name.value.is_some() && known.birth_date.value.is_some() {
        return Ok(false);
    }
    let DemographicsPatch { name, birth_date, sex, details, .. } = additions(known, subject);
    let patch =
        DemographicsPatch { name, birth_date, sex, details, ..DemographicsPatch::default() };
    state_person(draft, Registration::Provisional, patch, Timestamp::MIN)
}

/// Makes a patient never heard of a provisional one.
pub(super) fn make_provisional(draft: &mut Draft<'_>) {
    if draft.registration() == Registration::Unknown {
        draft.emit(Event::DemographicsStated {
            registration: Registration::Provisional,
            patch: DemographicsPatch::default(),
            stated_at: Timestamp::MIN,
        });
    }
}
