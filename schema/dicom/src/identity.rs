//! Updates the patient attributes of a data set to match the current patient record (IHE PIR).
//!
//! This module does not perform patient matching. Given the record that a study is filed under, it
//! computes which attributes a merge, correction or move has made outdated.

use std::sync::Arc;

use dicom_core::Tag;
use dicom_dictionary_std::tags;
use schema_types::patient::{AdministrativeSex, Demographics, Identifier, PersonName};

use crate::attributes::{AttributeValue, Attributes};
use crate::person::issuer_and_patient_id;

/// Attributes that belong to the former Patient ID and are removed when it is replaced. The numeric
/// tag is the retired Other Patient IDs.
const FORMER_ID_TAGS: [Tag; 9] = [
    Tag(0x0010, 0x1000),
    tags::PATIENT_BIRTH_TIME,
    tags::OTHER_PATIENT_NAMES,
    tags::OTHER_PATIENT_I_DS_SEQUENCE,
    tags::PATIENT_BIRTH_NAME,
    tags::PATIENT_ADDRESS,
    tags::PATIENT_MOTHER_BIRTH_NAME,
    tags::PATIENT_TELEPHONE_NUMBERS,
    tags::PATIENT_COMMENTS,
];
const ISSUER: [Tag; 2] =
    [tags::ISSUER_OF_PATIENT_ID, tags::ISSUER_OF_PATIENT_ID_QUALIFIERS_SEQUENCE];

/// Tests whether two names refer to the same assigning authority.
pub type SameAuthority = Arc<dyn Fn(&str, &str) -> bool + Send + Sync>;

/// The patient record that a study is filed under, after all merges.
#[derive(Clone)]
pub struct PatientRecord {
    /// The record's id, which is used as the Patient ID of a patient without identifiers.
    pub key: String,
    /// Current identifiers and demographics.
    pub demographics: Demographics,
    /// Identifiers of the records that were merged into this one.
    pub retired: Vec<Identifier>,
    /// Resolves aliases of assigning authorities.
    pub same_authority: SameAuthority,
}

impl std::fmt::Debug for PatientRecord {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("PatientRecord").finish_non_exhaustive()
    }
}

/// Changes to the top-level attributes of a data set.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Coercion {
    /// New values.
    pub set: Attributes,
    /// Attributes to remove, unless they are also set.
    pub remove: Vec<Tag>,
}

impl Coercion {
    /// Applies the changes to indexed attributes.
    pub fn update(&self, attributes: &mut Attributes) {
        for tag in &self.remove {
            attributes.remove(*tag);
        }
        for (tag, value) in self.set.iter() {
            attributes.put(tag, value.clone());
        }
    }
}

impl PatientRecord {
    /// Returns the changes that bring a header up to date, or `None` if it matches the record.
    /// `issuer` is the default for a Patient ID without an issuer.
    #[must_use]
    pub fn coercion(&self, header: &Attributes, issuer: &str) -> Option<Coercion> {
        let mut coercion = Coercion::default();
        let (system, number) = issuer_and_patient_id(header, issuer);
        let has_new_id = !self.is_current(&system, &number);
        if has_new_id {
            self.replace_id(&system, &mut coercion);
        }
        let Demographics { name, birth_date, sex, .. } = &self.demographics;
        let name = name.value.as_ref().map(|name| name.expose());
        let born = birth_date.value.as_ref().map(|date| date.expose().replace('-', ""));
        let sex = sex.value.and_then(sex_code);
        let stated_birth = header.first(tags::PATIENT_BIRTH_DATE).replace('.', "");
        let stated_sex = header.first(tags::PATIENT_SEX);
        let fields = [
            (
                tags::PATIENT_NAME,
                name.map(person_name),
                name.is_some_and(|name| is_name(header.first(tags::PATIENT_NAME), name)),
            ),
            (
                tags::PATIENT_BIRTH_DATE,
                // DICOM has no partial dates, so a partial birth date becomes empty.
                born.as_ref()
                    .map(|born| if born.len() == 8 { born.clone() } else { String::new() }),
                born.as_ref().is_some_and(|born| stated_birth.starts_with(born.as_str())),
            ),
            (
                tags::PATIENT_SEX,
                sex.map(str::to_owned),
                sex.is_some_and(|sex| sex.eq_ignore_ascii_case(stated_sex)),
            ),
        ];
        // A value that is missing from the header does not, on its own, make the file outdated.
        let is_outdated = fields.iter().any(|(tag, value, agrees)| {
            value.is_some() && !agrees && !header.first(*tag).is_empty()
        });
        if !has_new_id && !is_outdated {
            return None;
        }
        for (tag, value, agrees) in fields {
            if !agrees && (value.is_some() || has_new_id) {
                coercion.set.set(tag, value.unwrap_or_default());
            }
        }
        if coercion.set.get(tags::PATIENT_BIRTH_DATE).is_some() {
            coercion.remove.push(tags::PATIENT_AGE);
        }
        Some(coercion)
    }

    /// Returns the attributes of a study for a query response. They are up to date and include the
    /// issuer of the Patient ID if the record has one, so that equal IDs of different patients can
    /// be distinguished.
    ///
    /// A patient with several IDs is listed under the ID requested in `keys`. That ID must have the
    /// issuer specified in `keys` or, if `keys` specifies none, the same issuer as the study's ID
    /// (a renumbering).
    #[must_use]
    pub fn present(&self, stored: &Attributes, issuer: &str, keys: &Attributes) -> Attributes {
        let mut attributes = stored.clone();
        if let Some(coercion) = self.coercion(stored, issuer) {
            coercion.update(&mut attributes);
        }
        let (system, number) = issuer_and_patient_id(&attributes, issuer);
        let own = self.identifier(&system, &number);
        let system = own.map_or(system.as_str(), |own| own.system.as_str());
        let (requested_system, requested_number) = issuer_and_patient_id(keys, "");
        let has_issuer = !requested_system.is_empty() && !requested_system.contains(['*', '?']);
        let expected_system = if has_issuer { requested_system.as_str() } else { system };
        let requested = self.demographics.identifiers.iter().find(|one| {
            *one.value.expose() == requested_number
                && is_record_number(one)
                && (self.same_authority)(&one.system, expected_system)
                && (requested_number == number || !self.is_retired(one))
        });
        if requested.is_some() {
            attributes.set(tags::PATIENT_ID, requested_number.as_str());
        }
        if requested.is_some() && has_issuer {
            if !(self.same_authority)(system, expected_system) {
                Coercion { remove: ISSUER.to_vec(), ..Coercion::default() }.update(&mut attributes);
            }
            // The response identifies the issuer in the same way as the query.
            let mut named = Attributes::default();
            set_issuer(&mut named, expected_system);
            let local = keys.first(tags::ISSUER_OF_PATIENT_ID);
            if !local.is_empty() {
                named.set(tags::ISSUER_OF_PATIENT_ID, local);
            }
            Coercion { set: named, remove: Vec::new() }.update(&mut attributes);
        } else if issuer_and_patient_id(&attributes, "").0.is_empty() {
            set_issuer(&mut attributes, system);
        }
        attributes
    }

    fn identifier(&self, system: &str, number: &str) -> Option<&Identifier> {
        let numbered =
            || self.demographics.identifiers.iter().filter(move |one| one.value.expose() == number);
        let issued = |one: &&Identifier| {
            !one.system.is_empty()
                && (system.is_empty() || (self.same_authority)(&one.system, system))
        };
        numbered().find(issued).or_else(|| numbered().find(|one| one.system.is_empty()))
    }

    fn is_retired(&self, identifier: &Identifier) -> bool {
        self.retired.iter().any(|one| {
            one.value == identifier.value && (self.same_authority)(&one.system, &identifier.system)
        })
    }

    /// Returns whether a Patient ID can be kept. The record must have the ID. An ID that came from
    /// a merged record is kept only if the record has no medical record number of its own.
    fn is_current(&self, system: &str, number: &str) -> bool {
        let Some(own) = self.identifier(system, number) else {
            return self.demographics.identifiers.is_empty() && number == self.key;
        };
        let is_better = |one: &Identifier| is_record_number(one) && !self.is_retired(one);
        !self.is_retired(own) || !self.demographics.identifiers.iter().any(is_better)
    }

    fn replace_id(&self, former_system: &str, coercion: &mut Coercion) {
        let is_same_issuer = |one: &Identifier| (self.same_authority)(&one.system, former_system);
        let rank = |one: &&Identifier| {
            (
                is_record_number(one),
                !self.is_retired(one),
                !one.system.is_empty(),
                is_same_issuer(one),
                one.type_code == "MR",
            )
        };
        let identifiers = self.demographics.identifiers.iter().rev();
        let best = identifiers.filter(|one| one.is_of_person()).max_by_key(rank);
        let number = best.map_or(self.key.as_str(), |best| best.value.expose().as_str());
        coercion.set.set(tags::PATIENT_ID, number.replace('\\', " "));
        coercion.remove.extend(FORMER_ID_TAGS);
        if !best.is_some_and(is_same_issuer) {
            coercion.remove.extend(ISSUER);
            set_issuer(&mut coercion.set, best.map_or("", |best| best.system.as_str()));
        }
    }
}

/// Whether an identifier is a medical record number, or may be one.
fn is_record_number(identifier: &Identifier) -> bool {
    const SSN: [&str; 2] = ["/us-ssn", "2.16.840.1.113883.4.1"];
    matches!(identifier.type_code.as_str(), "" | "MR" | "MRT" | "PI" | "PT")
        && !SSN.iter().any(|system| identifier.system.ends_with(system))
}

fn set_issuer(attributes: &mut Attributes, system: &str) {
    let system = system.strip_prefix("urn:medulla:authority:").unwrap_or(system);
    let (id, kind) = match system.strip_prefix("urn:oid:") {
        Some(oid) => (oid, "ISO"),
        None if system.contains(':') => (system, "URI"),
        None => (system, ""),
    };
    // Issuer of Patient ID has the VR LO, which allows at most 64 characters.
    if (1..=64).contains(&id.len()) {
        attributes.set(tags::ISSUER_OF_PATIENT_ID, id);
    }
    if !kind.is_empty() {
        let mut item = Attributes::default();
        item.set(tags::UNIVERSAL_ENTITY_ID, id);
        item.set(tags::UNIVERSAL_ENTITY_ID_TYPE, kind);
        let items = AttributeValue::Items(vec![item]);
        attributes.put(tags::ISSUER_OF_PATIENT_ID_QUALIFIERS_SEQUENCE, items);
    }
}

const fn sex_code(sex: AdministrativeSex) -> Option<&'static str> {
    match sex {
        AdministrativeSex::Female => Some("F"),
        AdministrativeSex::Male => Some("M"),
        AdministrativeSex::Other => Some("O"),
        AdministrativeSex::Unknown => None,
    }
}

/// Formats a name as a PN value (PS3.5 6.2).
fn person_name(name: &PersonName) -> String {
    let first = name.given.first().cloned().unwrap_or_default();
    let middle = name.given.get(1..).unwrap_or_default().join(" ");
    let parts = [&name.family, &first, &middle, &name.prefix, &name.suffix];
    let parts = parts.map(|part| part.replace(['^', '=', '\\'], " "));
    parts.join("^").trim_end_matches('^').to_owned()
}

/// Returns whether any component group of a PN value matches a name, ignoring case.
fn is_name(stated: &str, name: &PersonName) -> bool {
    let words =
        |text: &str| -> Vec<String> { text.split_whitespace().map(str::to_lowercase).collect() };
    stated.split('=').any(|group| {
        let parts: Vec<&str> = group.split('^').collect();
        let part = |at: usize| parts.get(at).copied().unwrap_or_default();
        let has_suffixes = !part(4).is_empty() && !name.suffix.is_empty();
        words(part(0)) == words(&name.family)
            && words(&format!("{} {}", part(1), part(2))) == words(&name.given.join(" "))
            && (!has_suffixes || words(part(4)) == words(&name.suffix))
    })
}
