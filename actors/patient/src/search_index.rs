//! The search index entries of a Patient, whichever interface the data came through: one entry for
//! every patient, and entries for name, date of birth, address and telephone number.

use std::collections::BTreeSet;

use actors_core::search_index::period_class;
use actors_core::{Effect, IndexEntry, SearchEntryValue, SearchIndexEntry, search_parameter_id};
use schema_types::clinical::Observation;
use schema_types::letters::plain;
use schema_types::patient::{Demographics, Identifier};
use schema_types::phi::Phi;
use schema_types::time::MICROS_PER_DAY;

use crate::names::names;
use crate::person::days_of;

/// The parameter id of the entry that every patient has.
pub const ALL_PATIENTS_PARAMETER: u32 = search_parameter_id("Patient", "");
/// The parameter id for names.
pub const BY_NAME: u32 = search_parameter_id("Patient", "name");
/// The parameter id for dates of birth.
pub const BY_BIRTH: u32 = search_parameter_id("Patient", "birthdate");
/// The parameter id for telephone numbers.
pub const BY_PHONE: u32 = search_parameter_id("Patient", "phone");

/// The parameter id for addresses.
const BY_ADDRESS: u32 = search_parameter_id("Patient", "address");
/// The parameter id for overflow entries; see [`overflow_row`].
pub const BY_OVERFLOW: u32 = search_parameter_id("", "overflow");

/// Maximum number of entries for one search parameter of one resource. Beyond this the resource has
/// an [`overflow_row`] instead.
pub const PARAMETER_ROWS_MAX: usize = 2_000;
/// Maximum length of the text in an entry, in bytes. A search compares any remainder against the
/// resource.
const TEXT_BYTES_MAX: usize = 256;

/// Returns the entry that replaces all entries for parameter `by` of a resource with too many
/// values. Every search by that parameter also reads these entries, so the resource is always a
/// candidate (LOSS-1).
#[must_use]
pub fn overflow_row(by: u32, order: i64, id: String) -> SearchIndexEntry {
    SearchIndexEntry {
        by: BY_OVERFLOW,
        value: SearchEntryValue::Whole(Phi::new(by.to_string())),
        order,
        id,
    }
}

fn clipped(text: &str) -> Phi<String> {
    Phi::new(text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned())
}

/// Returns an entry for every word of a person's names.
fn name_rows(person: &Demographics) -> Vec<SearchIndexEntry> {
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
    let row = |value| SearchIndexEntry { by: BY_NAME, value, order: 0, id: String::new() };
    words.into_iter().map(|word| row(SearchEntryValue::Word(Phi::new(word)))).collect()
}

/// Returns the first day of a birth date, which may be only a year or a month, and the maximum
/// number of days it spans.
fn birth_days(date: &str) -> Option<(i64, i64)> {
    let forms = [("", 1), ("-01", 31), ("-01-01", 366)];
    forms.into_iter().find_map(|(rest, days)| Some((days_of(&format!("{date}{rest}"))?, days)))
}

/// Returns only the digits of a telephone number, so that it is found however it is formatted.
#[must_use]
pub fn digits(phone: &str) -> String {
    phone.chars().filter(char::is_ascii_digit).collect()
}

/// Returns the search index entries of a person. There are none if the demographics are empty.
#[must_use]
pub fn rows(person: &Demographics) -> Vec<SearchIndexEntry> {
    let row = |by, value, order| SearchIndexEntry { by, value, order, id: String::new() };
    let mut found = name_rows(person);
    let born = person.birth_date.value.as_ref().and_then(|date| birth_days(date.expose()));
    found.extend(born.map(|(first, days)| {
        let class = period_class(0, days * MICROS_PER_DAY);
        row(BY_BIRTH, SearchEntryValue::Period { class }, first.saturating_mul(MICROS_PER_DAY))
    }));
    let address = person.address.value.as_ref().map(|address| plain(address.expose()));
    let address = address.filter(|address| !address.is_empty());
    found.extend(address.map(|text| row(BY_ADDRESS, SearchEntryValue::Word(clipped(&text)), 0)));
    let phone = person.phone.value.as_ref().map(|phone| digits(phone.expose()));
    let phone = phone.filter(|digits| !digits.is_empty());
    found.extend(phone.map(|phone| row(BY_PHONE, SearchEntryValue::Whole(clipped(&phone)), 0)));
    let has_demographics = !found.is_empty()
        || !person.identifiers.is_empty()
        || person.sex.value.is_some()
        || person.address.value.is_some();
    if has_demographics {
        found.push(row(
            ALL_PATIENTS_PARAMETER,
            SearchEntryValue::Whole(Phi::new(String::new())),
            0,
        ));
    }
    found
}

/// Returns the search index entry for an observation's code.
#[must_use]
pub fn by_code(observation: &Observation) -> SearchIndexEntry {
    const BY: u32 = search_parameter_id("Observation", "code");
    SearchIndexEntry {
        by: BY,
        value: SearchEntryValue::Whole(Phi::new(observation.code.code.trim().to_lowercase())),
        order: observation.effective_at.unix_micros(),
        id: observation.id.as_str().to_owned(),
    }
}

/// Returns the index row for an identifier. Visit and account numbers are searchable but do not
/// identify a person, so they are indexed under a separate system.
fn identifier_row(identifier: &Identifier) -> IndexEntry {
    let system = match identifier.is_of_person() {
        true => identifier.system.clone(),
        false => format!("{}#{}", identifier.system, identifier.type_code),
    };
    IndexEntry::Identifier { system, value: identifier.value.clone() }
}

/// Returns the index rows to write and clear when a person's identifiers change.
pub(crate) fn changed_identifier_rows(before: &Demographics, now: &Demographics) -> Vec<Effect> {
    let rows_only_of = |one: &Demographics, other: &Demographics| {
        let is_own =
            |identifier: &&Identifier| other.identifiers.binary_search(identifier).is_err();
        one.identifiers.iter().filter(is_own).map(identifier_row).collect::<Vec<_>>()
    };
    // Identifiers that differ only in their type share a row, so a row is cleared only if no
    // remaining identifier uses it.
    let is_unused =
        |row: &IndexEntry| now.identifiers.iter().all(|one| identifier_row(one) != *row);
    let cleared = rows_only_of(before, now).into_iter().filter(is_unused).map(Effect::ClearIndex);
    cleared.chain(rows_only_of(now, before).into_iter().map(Effect::PutIndex)).collect()
}

/// Returns the search index entries to write and clear when a person's demographics change.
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
    fn every_part_of_a_name_is_indexed() {
        let found = rows(&person("Ana María", "1980-05-03"));
        let words: Vec<&str> = found
            .iter()
            .filter_map(|row| match &row.value {
                SearchEntryValue::Word(word) => Some(word.expose().as_str()),
                SearchEntryValue::Whole(_)
                | SearchEntryValue::Period { .. }
                | SearchEntryValue::Number => None,
            })
            .collect();
        assert_eq!(words, ["ana maria", "carreno quinones", "maria", "quinones"]);
        assert!(found.iter().any(|row| row.by == BY_BIRTH && row.order == 3_775 * MICROS_PER_DAY));
        let phone = SearchEntryValue::Whole(Phi::new("34915550102".to_owned()));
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
