//! The access control attributes of a record. All merged records belong to one person, so a consent
//! denial in any of them applies to all, as does a label that restricts the patient. A consent
//! permit unlocks only the labelled data in the record that contains the consent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_core::Facts;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use schema_types::patient::Severity;
use schema_types::privacy::{ConsentDecision, LabelledRecord, MergeMarks, Provision};

use crate::state::State;

/// The prefix that distinguishes a security label in another merged record from the same label in
/// this record, so that access to each is authorised separately. It starts with a space, so it
/// cannot collide with a security label.
pub(crate) const MERGED_PART: &str = " merged ";

/// Returns whether a label on a resource restricts the entire record: `R` or `V` on the Patient.
pub(crate) fn restricts_record(key: &ResourceKey, label: &str) -> bool {
    key.resource_type == "Patient" && matches!(label, "R" | "V")
}

/// Returns the record's own labels, each with its resource.
pub(crate) fn own_labels(state: &State) -> impl Iterator<Item = (&ResourceKey, &String)> {
    state.marks.iter().flat_map(|(key, marks)| marks.labels.iter().map(move |label| (key, label)))
}

/// Returns the labels of other merged records that apply to this one. These are the labels that
/// restrict the patient or, for a survivor, all labels, because it shows the other records' values,
/// encounters and plans.
pub(crate) fn merged_labels(
    state: &State,
) -> impl Iterator<Item = (&LabelledRecord, &ResourceKey, &String)> {
    let is_survivor = !state.links.is_empty();
    let records = state.merge_marks.0.iter().flat_map(|merge| &merge.labelled);
    records
        .flat_map(|record| record.resources.iter().map(move |resource| (record, resource)))
        .flat_map(|(record, (key, labels))| labels.iter().map(move |label| (record, key, label)))
        .filter(move |(_, key, label)| is_survivor || restricts_record(key, label))
}

/// Returns all labels that apply to a record.
pub(crate) fn all_labels(state: &State) -> impl Iterator<Item = (&ResourceKey, &String)> {
    own_labels(state).chain(merged_labels(state).map(|(_, key, label)| (key, label)))
}

/// Returns whether a record is part of a merge.
pub(crate) fn is_merged(state: &State) -> bool {
    state.merged_into.is_some() || !state.links.is_empty()
}

fn consents(state: &State) -> impl Iterator<Item = Provision> {
    state.marks.values().filter_map(|marks| marks.consent.clone())
}

/// Returns the facility of each movement in the record's own encounters.
fn own_facilities(state: &State) -> impl Iterator<Item = &str> {
    let moves = state.encounters.values().flat_map(|stay| &stay.movements);
    let places = moves.filter_map(|movement| movement.location.as_ref());
    places.map(|place| place.facility.as_str())
}

/// Returns the attributes of a record that the access decision uses. The facilities are those of
/// all merged records.
pub(crate) fn facts(state: &State) -> Facts {
    let merge = || state.merge_marks.0.iter();
    let mut facilities: Vec<&str> = own_facilities(state).collect();
    facilities.extend(merge().flat_map(|one| &one.facilities).map(String::as_str));
    facilities.sort_unstable();
    facilities.dedup();
    let restricting = all_labels(state).filter(|(key, label)| restricts_record(key, label));
    let labels: BTreeSet<&String> = restricting.map(|(_, label)| label).collect();
    Facts {
        facilities: facilities.into_iter().map(str::to_owned).collect(),
        labels: labels.into_iter().cloned().collect(),
        consents: consents(state).chain(merge().flat_map(|one| one.consents.clone())).collect(),
        holders: holders(state),
        merged: merge().flat_map(|one| one.records.iter().cloned()).collect(),
        has_critical_alert: state.alerts.values().any(|one| one.severity == Severity::Critical),
    }
}

/// Returns the consents of each record that must permit access to a merged patient: every record
/// whose Patient is labelled `R` or `V` or, if there is none, this record. Empty if the record is
/// not merged.
fn holders(state: &State) -> Vec<Vec<Provision>> {
    if state.merge_marks.0.is_none() {
        return Vec::new();
    }
    let restricting = merged_labels(state).filter(|(_, key, label)| restricts_record(key, label));
    let mut holders: Vec<Vec<Provision>> =
        restricting.map(|(record, _, _)| record.consents.clone()).collect();
    if holders.is_empty() || own_labels(state).any(|(key, label)| restricts_record(key, label)) {
        holders.push(consents(state).collect());
    }
    holders
}

/// Returns each security label with the attributes used to authorise access to the data that
/// carries it. Labels from other merged records are listed separately, prefixed with `MERGED_PART`.
pub(crate) fn labelled_parts(state: &State) -> Vec<(String, Facts)> {
    let own: BTreeSet<&String> = own_labels(state).map(|(_, label)| label).collect();
    let mut merged: BTreeMap<&String, BTreeSet<&Vec<Provision>>> = BTreeMap::new();
    for (record, _, label) in merged_labels(state) {
        merged.entry(label).or_default().insert(&record.consents);
    }
    if own.is_empty() && merged.is_empty() {
        return Vec::new();
    }
    let whole = facts(state);
    let part = |label: &String, holders: Vec<Vec<Provision>>| Facts {
        labels: vec![label.clone()],
        holders,
        ..whole.clone()
    };
    let mut parts = Vec::new();
    for label in own {
        parts.push((label.clone(), part(label, vec![consents(state).collect()])));
    }
    for (label, holders) in merged {
        let holders = holders.into_iter().cloned().collect();
        parts.push((format!("{MERGED_PART}{label}"), part(label, holders)));
    }
    parts
}

/// Returns the records merged into this one, and its survivor if it has one.
pub(crate) fn merged_with(state: &State) -> Vec<EntityId> {
    state.links.keys().chain(state.merged_into.iter().map(|(into, _)| into)).cloned().collect()
}

/// Attaches the security labels and consents of the other merged records to the state. If those
/// records could not all be read, all access is denied.
pub(crate) fn attach(
    entity: &EntityId,
    state: &mut State,
    others: Option<&BTreeMap<&EntityId, &State>>,
) {
    let marks = match others {
        Some(others) if others.is_empty() => None,
        Some(others) => Some(marks_of_merge((entity, state), others)),
        None => {
            let refusal = Provision { stance: ConsentDecision::Deny, ..Provision::default() };
            Some(MergeMarks { consents: vec![refusal], ..MergeMarks::default() })
        }
    };
    state.merge_marks.0 = marks.map(Arc::new);
}

/// Collects the labels, consents and facilities of the other records. The survivor decides a
/// merge or unmerge and notifies the retired record afterwards, so two records count as merged
/// exactly while the survivor lists the retired record in its `links`.
fn marks_of_merge(this: (&EntityId, &State), others: &BTreeMap<&EntityId, &State>) -> MergeMarks {
    let mut marks = MergeMarks::default();
    let mut waiting = vec![this];
    while let Some((id, state)) = waiting.pop() {
        for other in merged_with(state) {
            let Some((other, found)) = others.get_key_value(&other) else { continue };
            let is_linked = state.links.contains_key(*other) || found.links.contains_key(id);
            if !is_linked || !marks.records.insert(other.key().to_owned()) {
                continue;
            }
            marks.facilities.extend(own_facilities(found).map(str::to_owned));
            marks.consents.extend(consents(found));
            let labelled = found.marks.iter().filter(|(_, one)| !one.labels.is_empty());
            let resources: Vec<(ResourceKey, Vec<String>)> =
                labelled.map(|(key, one)| (key.clone(), one.labels.clone())).collect();
            if !resources.is_empty() {
                let consents = consents(found).collect();
                marks.labelled.push(LabelledRecord { resources, consents });
            }
            waiting.push((*other, *found));
        }
    }
    marks
}
