//! Decodes patient identifiers and demographics from PID and MRG segments.

use schema_types::error_code::ErrorCode;
use schema_types::ids::qualified_name;
use schema_types::patient::{
    AdministrativeSex, DECEASED_AT_UNKNOWN, DemographicsPatch, FieldUpdate, Identifier,
    IdentityDetails, PersonName,
};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;

use super::{Decoder, PatientIdentity};
use crate::error::Hl7Error;
use crate::limits::FUTURE_TOLERANCE_MICROS_MAX;
use crate::message::{FieldPart, Presence, Segment};
use crate::time::parse_date;

impl PatientIdentity {
    /// Returns whether a later PID in the message has the same identifier and no conflicting data.
    pub(super) fn is_repeated_by(&self, later: &Self) -> bool {
        fn repeats<T: PartialEq>(first: &FieldUpdate<T>, later: &FieldUpdate<T>) -> bool {
            first == later || *later == FieldUpdate::Keep
        }
        let (first, patch) = (&self.patch, &later.patch);
        self.key == later.key
            && later.numbers.iter().all(|number| self.numbers.contains(number))
            && repeats(&first.name, &patch.name)
            && repeats(&first.birth_date, &patch.birth_date)
            && patch.details.birth_order.is_none_or(|one| first.details.birth_order == Some(one))
    }
}

impl Decoder<'_> {
    /// Decodes the patient in a PID segment. `pv1` supplies the visit number, which is not a
    /// patient identifier even if it is listed among them.
    pub(super) fn identity(
        &self,
        pid: &Segment<'_>,
        pv1: Option<&Segment<'_>>,
        stated_at: Timestamp,
    ) -> Result<PatientIdentity, Hl7Error> {
        let visits: Vec<Identifier> = [pv1.map(|pv1| pv1.field(19)), Some(pid.field(18))]
            .into_iter()
            .flatten()
            .flat_map(|field| self.identifiers_of(&field, "VN"))
            .collect();
        let mut identifiers: Vec<Identifier> = Vec::new();
        for (field, default_type) in [(3, ""), (2, ""), (4, ""), (19, "SS")] {
            for identifier in self.identifiers_of(&pid.field(field), default_type) {
                let is_same = |other: &Identifier| {
                    other.value == identifier.value && other.system == identifier.system
                };
                if !identifiers.iter().any(is_same) {
                    identifiers.push(identifier);
                }
            }
        }
        let missing = pid.position().with_field(3);
        let patch = self.patch(pid, &identifiers);
        self.person(identifiers, &visits, patch, stated_at)
            .ok_or_else(|| Hl7Error::field_missing(missing))
    }

    /// Decodes the record that an MRG segment retires, including the name in MRG-7 if present.
    pub(super) fn retired_identity(
        &self,
        mrg: &Segment<'_>,
        stated_at: Timestamp,
    ) -> Result<PatientIdentity, Hl7Error> {
        let mut identifiers = self.identifiers_of(&mrg.field(1), "");
        identifiers.extend(self.identifiers_of(&mrg.field(4), ""));
        let missing = mrg.position().with_field(1);
        let name = name_of(&mrg.field(7));
        let patch =
            DemographicsPatch { identifiers: identifiers.clone(), name, ..Default::default() };
        self.person(identifiers, &[], patch, stated_at)
            .ok_or_else(|| Hl7Error::field_missing(missing))
    }

    /// Builds the patient identity. Returns `None` if there is no identifier by which the patient
    /// can be found.
    fn person(
        &self,
        identifiers: Vec<Identifier>,
        visits: &[Identifier],
        patch: DemographicsPatch,
        stated_at: Timestamp,
    ) -> Option<PatientIdentity> {
        let is_visit = |one: &Identifier| {
            one.type_code.is_empty()
                && visits.iter().any(|visit| visit.value == one.value && visit.system == one.system)
        };
        let (mut numbers, others): (Vec<Identifier>, Vec<Identifier>) =
            identifiers.into_iter().partition(|one| one.is_of_person() && !is_visit(one));
        if numbers.is_empty() {
            // Small systems use the same number for the patient and the encounter, so fall back to
            // the visit number.
            numbers.extend(others.into_iter().filter(is_visit));
        }
        let facility = &self.header.sending_facility;
        numbers.sort_by_key(|one| {
            let is_record = matches!(one.type_code.as_str(), "MR" | "PI" | "PT");
            let is_own = one.system == *facility || one.system.is_empty();
            (!(one.type_code == "MR" && is_own), one.type_code != "MR", !is_record)
        });
        let best = numbers.first()?;
        let assigner = if best.system.is_empty() { facility } else { &best.system };
        let key = Phi::new(qualified_name(assigner, best.value.expose()));
        Some(PatientIdentity { key, numbers, patch, stated_at })
    }

    /// Parses every repetition of a CX field that has an id, mapping assigning authorities to their
    /// local names.
    fn identifiers_of(&self, field: &FieldPart<'_>, default_type: &str) -> Vec<Identifier> {
        let mut found = Vec::new();
        for repetition in field.repetitions() {
            let value = repetition.component(1).subcomponent(1).value();
            if value.is_empty() {
                continue;
            }
            self.record_assigner(&repetition);
            let system = self.local_authority_name(self.distinct_assigner(&repetition));
            let stated = repetition.component(5).value();
            let by_authority = || self.context.profile.numbers.get(&system).cloned();
            let type_code = match stated.is_empty() {
                true => by_authority().unwrap_or_else(|| default_type.to_owned()),
                false => stated,
            };
            found.push(Identifier { system, value: Phi::new(value), type_code });
        }
        found
    }

    /// Returns the assigning authority in CX.4. Its universal id is used if the message has already
    /// used the same namespace for a different authority.
    fn distinct_assigner(&self, identifier: &FieldPart<'_>) -> String {
        let (name, universal) =
            (assigner_of(identifier), identifier.component(4).subcomponent(2).value());
        let noted = self.authorities.borrow();
        let first = noted.iter().find(|names| names.namespace == name);
        let is_other =
            !universal.is_empty() && first.is_some_and(|first| first.universal != universal);
        if is_other { universal } else { name }
    }

    /// Records the namespace and universal id in CX.4 as names of the same authority.
    pub(super) fn record_assigner(&self, identifier: &FieldPart<'_>) {
        let authority = identifier.component(4);
        let name = |number: usize| authority.subcomponent(number).value();
        self.record_authority_names(name(1), name(2));
    }

    /// Maps an assigning authority to its name in the source's profile.
    pub(super) fn local_authority_name(&self, authority: String) -> String {
        self.context.profile.authorities.get(&authority).cloned().unwrap_or(authority)
    }

    fn patch(&self, pid: &Segment<'_>, identifiers: &[Identifier]) -> DemographicsPatch {
        let name = name_of(&pid.field(5));
        DemographicsPatch {
            identifiers: identifiers.to_vec(),
            details: details_of(pid, &name),
            name,
            birth_date: self.birth_date(pid),
            sex: sex_of(&pid.field(8)),
            address: address_of(&pid.field(11)),
            phone: phone_of(&pid.field(13)),
            deceased_at: self.deceased_at(pid),
        }
    }

    /// Parses the birth date at the precision given. An invalid date leaves the stored value
    /// unchanged.
    fn birth_date(&self, pid: &Segment<'_>) -> FieldUpdate<Phi<String>> {
        let part = pid.field(7).repetition(1).component(1);
        if part.is_null() {
            return FieldUpdate::Clear;
        }
        let position = pid.position().with_field(7);
        let stated = match parse_date(&part.value()) {
            Ok(Some(date)) => date,
            Ok(None) => return FieldUpdate::Keep,
            Err(reason) => {
                self.warn(Hl7Error::data_type(position, reason));
                return FieldUpdate::Keep;
            }
        };
        let is_ahead = self.time(pid, 7).is_some_and(|at| {
            at.micros_since(self.context.received_at) > FUTURE_TOLERANCE_MICROS_MAX
        });
        if is_ahead {
            let reason = "the birth date is in the future";
            self.warn(Hl7Error::new(ErrorCode::ClinicalFuture, position, reason));
            return FieldUpdate::Keep;
        }
        FieldUpdate::Set(Phi::new(stated))
    }

    /// Parses the death from PID-29, or from PID-30 alone. `""` in PID-29 or `N` in PID-30 clears a
    /// recorded death.
    fn deceased_at(&self, pid: &Segment<'_>) -> FieldUpdate<Timestamp> {
        let indicator = pid.field(30).value().to_ascii_uppercase();
        if indicator == "N" || (pid.field(29).is_null() && indicator != "Y") {
            return FieldUpdate::Clear;
        }
        match self.past_time(pid, 29) {
            Some(at) => FieldUpdate::Set(at),
            None if indicator == "Y" => FieldUpdate::Set(DECEASED_AT_UNKNOWN),
            None => FieldUpdate::Keep,
        }
    }
}

/// CX.4: the namespace of the assigning authority, else its universal id.
pub(super) fn assigner_of(identifier: &FieldPart<'_>) -> String {
    let authority = identifier.component(4);
    let namespace = authority.subcomponent(1).value();
    if namespace.is_empty() { authority.subcomponent(2).value() } else { namespace }
}

fn name_of(field: &FieldPart<'_>) -> FieldUpdate<Phi<PersonName>> {
    let has_name =
        |name: &FieldPart<'_>| !(family_of(name).is_empty() && name.component(2).is_empty());
    let is_legal = |name: &FieldPart<'_>| matches!(name.component(7).value().as_str(), "" | "L");
    let legal = field.repetitions().find(|name| has_name(name) && is_legal(name));
    let Some(name) = legal.or_else(|| field.repetitions().find(|name| has_name(name))) else {
        return FieldUpdate::Keep;
    };
    person_name(&name).map_or(FieldUpdate::Clear, FieldUpdate::Set)
}

fn person_name(name: &FieldPart<'_>) -> Option<Phi<PersonName>> {
    let given: Vec<String> = [2, 3]
        .map(|number| name.component(number).value())
        .into_iter()
        .filter(|text| !text.is_empty())
        .collect();
    let family = family_of(name).value();
    if family.is_empty() && given.is_empty() {
        return None;
    }
    let [suffix, prefix] = [4, 5].map(|number| name.component(number).value());
    Some(Phi::new(PersonName { family, given, prefix, suffix }))
}

/// Extracts other names (PID-5, PID-9), multiple birth (PID-24, PID-25) and unknown identity
/// (PID-31).
fn details_of(pid: &Segment<'_>, current: &FieldUpdate<Phi<PersonName>>) -> IdentityDetails {
    let (names, aliases) = (pid.field(5), pid.field(9));
    let mut other_names = Vec::new();
    if names.repetitions().nth(1).is_some() || !aliases.is_empty() {
        // Skip name type `P`, which is the name of the partner.
        let all = names.repetitions().chain(aliases.repetitions());
        let own = all.filter(|name| name.component(7).value() != "P");
        other_names.extend(own.filter_map(|name| person_name(&name)));
        other_names.retain(|name| !matches!(current, FieldUpdate::Set(same) if same == name));
    }
    let flag = |field: usize| match pid.field(field).value().as_str() {
        "Y" | "y" => Some(true),
        "N" | "n" => Some(false),
        _ => None,
    };
    let order = pid.field(25).value().trim().parse::<u8>().ok();
    // Some senders send birth order 1 for single births, so the order is ignored if PID-24 is `N`.
    let birth_order = match flag(24) {
        Some(true) => Some(order.unwrap_or(0)),
        Some(false) => None,
        None => order.filter(|order| *order > 0),
    };
    IdentityDetails { other_names, birth_order, is_unidentified: flag(31), ..Default::default() }
}

fn family_of<'m>(name: &FieldPart<'m>) -> FieldPart<'m> {
    name.component(1).subcomponent(1)
}

fn sex_of(field: &FieldPart<'_>) -> FieldUpdate<AdministrativeSex> {
    if field.is_null() {
        return FieldUpdate::Clear;
    }
    match field.component(1).value().to_ascii_uppercase().as_str() {
        "F" | "FEMALE" => FieldUpdate::Set(AdministrativeSex::Female),
        "M" | "MALE" => FieldUpdate::Set(AdministrativeSex::Male),
        "O" | "A" | "X" | "OTHER" => FieldUpdate::Set(AdministrativeSex::Other),
        "U" | "UNKNOWN" => FieldUpdate::Set(AdministrativeSex::Unknown),
        // Local codes cannot be interpreted and must not overwrite the stored value.
        _ => FieldUpdate::Keep,
    }
}

fn address_of(field: &FieldPart<'_>) -> FieldUpdate<Phi<String>> {
    let address = field.repetitions().find(|address| !address.is_empty());
    let Some(address) = address else { return FieldUpdate::Keep };
    if address.is_null() {
        return FieldUpdate::Clear;
    }
    let street = address.component(1).subcomponent(1).value();
    let others = [2, 3, 4, 5, 6].map(|number| address.component(number).value());
    let parts: Vec<String> =
        std::iter::once(street).chain(others).filter(|text| !text.is_empty()).collect();
    if parts.is_empty() { FieldUpdate::Keep } else { FieldUpdate::Set(Phi::new(parts.join(", "))) }
}

fn phone_of(field: &FieldPart<'_>) -> FieldUpdate<Phi<String>> {
    for number in field.repetitions() {
        if matches!(number.component(3).value().as_str(), "Internet" | "X.400") {
            continue;
        }
        match number.component(1).presence() {
            Presence::Null => return FieldUpdate::Clear,
            Presence::Value => return FieldUpdate::Set(Phi::new(number.component(1).value())),
            Presence::Empty => {}
        }
        let pieces = [5, 6, 7].map(|component| number.component(component).value());
        let pieces: Vec<String> = pieces.into_iter().filter(|text| !text.is_empty()).collect();
        let unformatted = number.component(12).value();
        if !pieces.is_empty() {
            return FieldUpdate::Set(Phi::new(pieces.join(" ")));
        }
        if !unformatted.is_empty() {
            return FieldUpdate::Set(Phi::new(unformatted));
        }
    }
    FieldUpdate::Keep
}
