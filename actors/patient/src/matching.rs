//! Adapts a record to `actors-matching`: the person for the identity decision and for duplicate
//! detection, and the index rows by which possible duplicates are found.

use std::collections::BTreeSet;

use actors_core::{Effect, IndexEntry};
use actors_matching::identity::{self, Traits};
use actors_matching::{Person, blocking_keys};
use schema_types::patient::{Demographics, DemographicsPatch};
use schema_types::time::Timestamp;

use crate::command::AdtReport;
use crate::evolve::apply_patch;

pub use actors_matching::KEYS_VERSION;
pub use actors_matching::identity::{Contradiction, Intent};

/// The person of a record.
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

/// Why a result, document or other input that names a person cannot be about a record (ID-1).
#[must_use]
pub fn contradiction(record: &Demographics, input: &Person) -> Option<Contradiction> {
    contradiction_for(record, input, Intent::Reference)
}

/// The same for an input with any intent.
#[must_use]
pub fn contradiction_for(
    record: &Demographics,
    input: &Person,
    intent: Intent,
) -> Option<Contradiction> {
    let (record, input) = (Traits::from(&person(record)), Traits::from(input));
    let is_strict = matches!(intent, Intent::Reference | Intent::Registration);
    if is_strict && identity::overrides_record_number(&record, &input) {
        return Some(Contradiction::RecordNumber);
    }
    identity::contradiction(&record, &input, intent)
}

/// Whether a retired record knows too little of its person to check an input by itself. A gateway
/// then compares the input with all records of the merge, and passes on no demographics.
#[must_use]
pub fn needs_survivor(retired: &Demographics, input: &Person) -> bool {
    let is_complete = retired.name.value.is_some() && retired.birth_date.value.is_some();
    Traits::from(input).describes_person()
        && (!is_complete || Traits::from(&person(retired)).is_unidentified())
}

impl AdtReport {
    /// The intent of a report with this `operation`. Admissions, transfers and
    /// other movements may not change whom the record describes; the update events may correct it.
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

/// The intent of an input towards one record. A registration that was stated before the record's
/// current name may carry what has been corrected since.
#[must_use]
pub fn intent_at(record: &Demographics, intent: Intent, stated_at: Timestamp) -> Intent {
    match intent {
        Intent::Registration | Intent::Update if stated_at < record.name.stated_at => {
            Intent::Superseded
        }
        Intent::Reference | Intent::Registration | Intent::Update | Intent::Superseded => intent,
    }
}

/// The person as a message alone describes them.
#[must_use]
pub fn person_of(patch: &DemographicsPatch) -> Person {
    let mut demographics = Demographics::default();
    apply_patch(&mut demographics, patch, Timestamp::default());
    person(&demographics)
}

/// The blocking keys of the person, sorted.
#[must_use]
pub fn keys(demographics: &Demographics) -> Vec<String> {
    blocking_keys(&person(demographics))
}

/// The rows to write and to clear when what is known of a person changes.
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
