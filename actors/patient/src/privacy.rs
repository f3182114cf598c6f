//! What a record says about access. All records of a merge belong to one person, so the consents of
//! each hold for all of them, and so does a label that restricts the patient.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_core::Facts;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use schema_types::patient::Severity;
use schema_types::privacy::{ConsentDecision, MergeMarks, Provision};

use crate::state::State;

/// Whether a label on a resource restricts the whole record: `R` or `V` on the Patient.
pub(crate) fn restricts_record(key: &ResourceKey, label: &str) -> bool {
    key.resource_type == "Patient" && matches!(label, "R" | "V")
}

/// The labels of the record itself, each with its resource.
pub(crate) fn own_labels(state: &State) -> impl Iterator<Item = (&ResourceKey, &String)> {
    state.marks.iter().flat_map(|(key, marks)| marks.labels.iter().map(move |label| (key, label)))
}

/// The labels that apply to a record: its own, those that restrict the patient, and for a survivor
/// all labels of the merge, because it shows values, stays and plans of the other records.
pub(crate) fn all_labels(state: &State) -> impl Iterator<Item = (&ResourceKey, &String)> {
    let others = state.merge_marks.0.iter().flat_map(|merge| &merge.labelled);
    let others = others.flat_map(|(key, labels)| labels.iter().map(move |label| (key, label)));
    let is_survivor = !state.links.is_empty();
    own_labels(state)
        .chain(others.filter(move |(key, label)| is_survivor || restricts_record(key, label)))
}

/// Whether a record is part of a merge.
pub(crate) fn is_merged(state: &State) -> bool {
    state.merged_into.is_some() || !state.links.is_empty()
}

fn consents(state: &State) -> impl Iterator<Item = Provision> {
    state.marks.values().filter_map(|marks| marks.consent.clone())
}

/// What the access decision needs to know about a record.
pub(crate) fn facts(state: &State) -> Facts {
    let moves = state.encounters.values().flat_map(|stay| &stay.movements);
    let places = moves.filter_map(|movement| movement.location.as_ref());
    let mut facilities: Vec<&String> = places.map(|place| &place.facility).collect();
    facilities.sort_unstable();
    facilities.dedup();
    let restricting = all_labels(state).filter(|(key, label)| restricts_record(key, label));
    let labels: BTreeSet<&String> = restricting.map(|(_, label)| label).collect();
    let merge = || state.merge_marks.0.iter();
    Facts {
        facilities: facilities.into_iter().cloned().collect(),
        labels: labels.into_iter().cloned().collect(),
        consents: consents(state).chain(merge().flat_map(|one| one.consents.clone())).collect(),
        merged: merge().flat_map(|one| one.records.iter().cloned()).collect(),
        has_critical_alert: state.alerts.values().any(|one| one.severity == Severity::Critical),
    }
}

/// The records that this one names as retired into it or as its survivor.
pub(crate) fn merged_with(state: &State) -> Vec<EntityId> {
    state.links.keys().chain(state.merged_into.iter().map(|(into, _)| into)).cloned().collect()
}

/// Attaches the marks of the other records. If they could not all be read, everybody is refused.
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

/// The survivor decides a merge and an unmerge, and the retired record is told afterwards, so two
/// records count as merged exactly while the survivor has the link.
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
            marks.consents.extend(consents(found));
            let labelled = found.marks.iter().filter(|(_, one)| !one.labels.is_empty());
            marks.labelled.extend(labelled.map(|(key, one)| (key.clone(), one.labels.clone())));
            waiting.push((*other, *found));
        }
    }
    marks
}
