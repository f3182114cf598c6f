//! Adapts a record to `actors-matching`: builds the person used for the identity decision and
//! duplicate detection, and the index rows that find possible duplicates.

use std::collections::BTreeSet;

use actors_core::{Effect, IndexEntry};
use actors_matching::identity::demographics::{self, Traits};
use actors_matching::{Person, blocking_keys};
use schema_types::patient::{Demographics, DemographicsPatch};
use schema_types::time::Timestamp;

use crate::command::AdtReport;
use crate::evolve::apply_patch;

pub use actors_matching::KEYS_VERSION;
pub use actors_matching::identity::{Contradiction, Intent};

/// Converts a record's demographics to the matching engine's person type.
#[must_use]
pub fn person(demographics: &Demographics) -> Person {
    let name = demographics.name.value.as_ref().map(|name| name.expose().clone());
    let name = name.unwrap_or_default();
    Person {
        family: name.family.into(),
        given: name.given.into_iter().map(Into::into).collect(),
        birth_date: demographics.birth_date.value.clone().unwrap_or_default(),
        sex: demographics.sex.value,
        address: demographics.address.value.clone().unwrap_or_default(),
        phones: demographics.phone.value.iter().cloned().collect(),
        identifiers: demographics.identifiers.clone(),
        suffix: name.suffix.into(),
        other_names: demographics.details.other_names.clone(),
        other_birth_dates: demographics.details.other_birth_dates.clone(),
        birth_order: demographics.details.birth_order,
        is_unidentified: demographics.details.is_unidentified == Some(true),
    }
}

/// Returns the reason, if any, that a result, document or other input that refers to a person
/// cannot be about a record (ID-1).
#[must_use]
pub fn contradiction(record: &Demographics, input: &Person) -> Option<Contradiction> {
    contradiction_for(record, input, Intent::Reference)
}

/// Returns the reason, if any, that an input with the given intent cannot be about a record.
#[must_use]
pub fn contradiction_for(
    record: &Demographics,
    input: &Person,
    intent: Intent,
) -> Option<Contradiction> {
    let (record, input) = (Traits::from(&person(record)), Traits::from(input));
    let is_strict = matches!(intent, Intent::Reference | Intent::Registration);
    if is_strict && demographics::overrides_record_number(&record, &input) {
        return Some(Contradiction::RecordNumber);
    }
    demographics::contradiction(&record, &input, intent)
}

/// Returns whether a retired record has too few demographics to check an input by itself. In that
/// case the gateway compares the input with all merged records and forwards no demographics.
#[must_use]
pub fn needs_survivor(retired: &Demographics, input: &Person) -> bool {
    let is_complete = retired.name.value.is_some() && retired.birth_date.value.is_some();
    Traits::from(input).describes_person()
        && (!is_complete || Traits::from(&person(retired)).is_unidentified())
}

impl AdtReport {
    /// Returns the intent of a report with this `operation`. Admissions, transfers and similar ADT
    /// events may not change the patient's identity; update events may correct it.
    #[must_use]
    pub fn intent_of(operation: &str) -> Intent {
        const UPDATES: [&str; 11] =
            ["a08", "a18", "a28", "a30", "a31", "a34", "a36", "a39", "a40", "a46", "a47"];
        match operation.strip_prefix("adt-") {
            Some(event) if UPDATES.contains(&event) => Intent::Update,
            Some(_) | None => Intent::Registration,
        }
    }
}

/// Returns the intent of an input for a specific record. A registration older than the record's
/// current name may contain data that has since been corrected.
#[must_use]
pub fn intent_at(record: &Demographics, intent: Intent, stated_at: Timestamp) -> Intent {
    match intent {
        Intent::Registration | Intent::Update if stated_at < record.name.stated_at => {
            Intent::Superseded
        }
        Intent::Reference | Intent::Registration | Intent::Update | Intent::Superseded => intent,
    }
}

/// Returns the person as described by a message alone.
#[must_use]
pub fn person_of(patch: &DemographicsPatch) -> Person {
    let mut demographics = Demographics::default();
    apply_patch(&mut demographics, patch, Timestamp::default());
    person(&demographics)
}

/// Returns the person's blocking keys, sorted.
#[must_use]
pub fn keys(demographics: &Demographics) -> Vec<String> {
    blocking_keys(&person(demographics))
}

/// Returns the blocking key rows to write and clear when a person's demographics change.
pub(crate) fn changed_rows(before: &Demographics, now: &Demographics) -> Vec<Effect> {
    let is_same = before.identifiers == now.identifiers
        && before.name.value == now.name.value
        && before.birth_date.value == now.birth_date.value
        && before.address.value == now.address.value
        && before.phone.value == now.phone.value;
    if is_same {
        return Vec::new();
    }
    let (old, new) = (keys(before), keys(now));
    let (old, new): (BTreeSet<_>, BTreeSet<_>) = (old.iter().collect(), new.iter().collect());
    let entry = |key: &&String| IndexEntry::Alike { key: (*key).clone() };
    let cleared = old.difference(&new).map(|key| Effect::ClearIndex(entry(key)));
    cleared.chain(new.difference(&old).map(|key| Effect::PutIndex(entry(key)))).collect()
}
