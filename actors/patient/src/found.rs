//! The index rows by which a person is found as a Patient, whatever interface they are known by:
//! all people, and those with a name, a date of birth, an address or a telephone number.

use std::collections::BTreeSet;

use actors_core::found::period_class;
use actors_core::{Effect, Found, FoundValue, IndexEntry, found_by};
use schema_types::clinical::Observation;
use schema_types::letters::plain;
use schema_types::patient::{Demographics, Identifier};
use schema_types::phi::Phi;
use schema_types::time::MICROS_PER_DAY;

use crate::names::names;
use crate::person::days_of;

/// Type and parameter of the row that everybody has.
pub const EVERYBODY: u32 = found_by("Patient", "");
/// Those of names.
pub const BY_NAME: u32 = found_by("Patient", "name");
/// Those of dates of birth.
pub const BY_BIRTH: u32 = found_by("Patient", "birthdate");
/// Those of telephone numbers.
pub const BY_PHONE: u32 = found_by("Patient", "phone");

/// Those of addresses.
const BY_ADDRESS: u32 = found_by("Patient", "address");
/// Those of overflow rows, see [`overflow_row`].
pub const BY_OVERFLOW: u32 = found_by("", "overflow");

/// Rows of one search parameter of one resource. With more it has an [`overflow_row`] instead.
pub const PARAMETER_ROWS_MAX: usize = 2_000;
/// Bytes of a text in a row; a search compares the rest with the resource.
const TEXT_BYTES_MAX: usize = 256;

/// The row that replaces all rows of parameter `by` of a resource with too many values. Every
/// search by that parameter reads these rows too, so the resource is always a candidate (LOSS-1).
#[must_use]
pub fn overflow_row(by: u32, order: i64, id: String) -> Found {
    Found { by: BY_OVERFLOW, value: FoundValue::Whole(Phi::new(by.to_string())), order, id }
}

fn clipped(text: &str) -> Phi<String> {
    Phi::new(text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned())
}

/// The rows of every word of a person's names.
fn name_rows(person: &Demographics) -> Vec<Found> {
    let name = person.name.value.iter().map(Phi::expose);
    let titles = name.flat_map(|name| [plain(&name.prefix), plain(&name.suffix)]);
    let names = names(person).into_iter().map(|(_, name)| name).chain(titles);
    let mut words = BTreeSet::new();
    for name in names.filter(|name| !name.is_empty()) {
        for start in name.match_indices(' ').map(|(at, _)| at + 1).chain([0]) {
            words.insert(clipped(&name[start..]).into_exposed());
            if words.len() > PARAMETER_ROWS_MAX {
                return vec![overflow_row(BY_NAME, 0, String::new())];
            }
        }
    }
    let row = |value| Found { by: BY_NAME, value, order: 0, id: String::new() };
    words.into_iter().map(|word| row(FoundValue::Word(Phi::new(word)))).collect()
}

/// The first day of a date of birth, which may be only a year or a month, and its most days.
fn birth_days(date: &str) -> Option<(i64, i64)> {
    let forms = [("", 1), ("-01", 31), ("-01-01", 366)];
    forms.into_iter().find_map(|(rest, days)| Some((days_of(&format!("{date}{rest}"))?, days)))
}

/// The digits of a telephone number, by which it is found however it is written.
#[must_use]
pub fn digits(phone: &str) -> String {
    phone.chars().filter(char::is_ascii_digit).collect()
}

/// The rows of a person; none for somebody of whom nothing is known.
#[must_use]
pub fn rows(person: &Demographics) -> Vec<Found> {
    let row = |by, value, order| Found { by, value, order, id: String::new() };
    let mut found = name_rows(person);
    let born = person.birth_date.value.as_ref().and_then(|date| birth_days(date.expose()));
    found.extend(born.map(|(first, days)| {
        let class = period_class(0, days * MICROS_PER_DAY);
        row(BY_BIRTH, FoundValue::Period { class }, first.saturating_mul(MICROS_PER_DAY))
    }));
    let address = person.address.value.as_ref().map(|address| plain(address.expose()));
    let address = address.filter(|address| !address.is_empty());
    found.extend(address.map(|text| row(BY_ADDRESS, FoundValue::Word(clipped(&text)), 0)));
    let phone = person.phone.value.as_ref().map(|phone| digits(phone.expose()));
    let phone = phone.filter(|digits| !digits.is_empty());
    found.extend(phone.map(|phone| row(BY_PHONE, FoundValue::Whole(clipped(&phone)), 0)));
    let is_somebody = !found.is_empty()
        || !person.identifiers.is_empty()
        || person.sex.value.is_some()
        || person.address.value.is_some();
    if is_somebody {
        found.push(row(EVERYBODY, FoundValue::Whole(Phi::new(String::new())), 0));
    }
    found
}

/// The row that finds an observation by its code.
#[must_use]
pub fn by_code(observation: &Observation) -> Found {
    const BY: u32 = found_by("Observation", "code");
    Found {
        by: BY,
        value: FoundValue::Whole(Phi::new(observation.code.code.trim().to_lowercase())),
        order: observation.effective_at.unix_micros(),
        id: observation.id.as_str().to_owned(),
    }
}

/// The row by which an identifier finds the record. Visit and account numbers find it in searches
/// but do not identify a person, so they are indexed under a system of their own.
fn identifier_row(identifier: &Identifier) -> IndexEntry {
    let system = match identifier.is_of_person() {
        true => identifier.system.clone(),
        false => format!("{}#{}", identifier.system, identifier.type_code),
    };
    IndexEntry::Identifier { system, value: identifier.value.clone() }
}

/// The rows to write and to clear when the identifiers of a person change.
pub(crate) fn changed_identifier_rows(before: &Demographics, now: &Demographics) -> Vec<Effect> {
    let rows_only_of = |one: &Demographics, other: &Demographics| {
        let is_own =
            |identifier: &&Identifier| other.identifiers.binary_search(identifier).is_err();
        one.identifiers.iter().filter(is_own).map(identifier_row).collect::<Vec<_>>()
    };
    // Identifiers that differ only in their type share a row.
    let is_unused =
        |row: &IndexEntry| now.identifiers.iter().all(|one| identifier_row(one) != *row);
    let cleared = rows_only_of(before, now).into_iter().filter(is_unused).map(Effect::ClearIndex);
    cleared.chain(rows_only_of(now, before).into_iter().map(Effect::PutIndex)).collect()
}

/// The rows to write and to clear when what is known of a person changes.
pub(crate) fn changed_rows(before: &Demographics, now: &Demographics) -> Vec<Effect> {
    let (old, new) = (rows(before), rows(now));
    let cleared = old.iter().filter(|row| !new.contains(row)).cloned();
    let cleared = cleared.map(|found| Effect::ClearIndex(IndexEntry::Found(found)));
    let written = new.iter().filter(|row| !old.contains(row)).cloned();
    cleared.chain(written.map(|found| Effect::PutIndex(IndexEntry::Found(found)))).collect()
}

#[cfg(test)]
mod tests {
    use schema_types::patient::{PersonName, Stated};

    use super::*;

    fn person(given: &str, born: &str) -> Demographics {
        let name = PersonName {
            family: "Carreño Quiñones".to_owned(),
            given: vec![given.to_owned()],
            ..PersonName::default()
        };
        let stated =
            |value: &str| Stated { value: Some(Phi::new(value.to_owned())), ..Stated::default() };
        Demographics {
            name: Stated { value: Some(Phi::new(name)), ..Stated::default() },
            birth_date: stated(born),
            phone: stated("+34 91 / 555-01 02"),
            ..Demographics::default()
        }
    }

    #[test]
    fn every_part_of_a_name_finds_its_bearer() {
        let found = rows(&person("Ana María", "1980-05-03"));
        let words: Vec<&str> = found
            .iter()
            .filter_map(|row| match &row.value {
                FoundValue::Word(word) => Some(word.expose().as_str()),
                FoundValue::Whole(_) | FoundValue::Period { .. } | FoundValue::Number => None,
            })
            .collect();
        assert_eq!(words, ["ana maria", "carreno quinones", "maria", "quinones"]);
        assert!(found.iter().any(|row| row.by == BY_BIRTH && row.order == 3_775 * MICROS_PER_DAY));
        let phone = FoundValue::Whole(Phi::new("34915550102".to_owned()));
        assert!(found.iter().any(|row| row.by == BY_PHONE && row.value == phone));
        assert_eq!(rows(&Demographics::default()), Vec::new());
    }

    #[test]
    fn only_what_changed_is_written() {
        let (before, now) = (person("Ana", "1980-05-03"), person("Ana", "1980-05-04"));
        let changed = changed_rows(&before, &now);
        assert_eq!(changed.len(), 2);
        assert!(matches!(changed[0], Effect::ClearIndex(_)));
        assert_eq!(changed_rows(&now, &now), Vec::new());
    }
}
