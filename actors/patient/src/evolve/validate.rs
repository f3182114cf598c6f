//! The state invariants, checked after events in debug builds and tests. Rules about decisions,
//! such as who is paged and what is sent, are not visible in a state and are tested elsewhere.

use std::collections::BTreeSet;

use actors_core::encounter::fold_encounter;
use schema_types::history::{Series, value_order};
use schema_types::patient::{AlertStatus, Encounter, EncounterStatus};

use crate::evolve::{is_rewritable, position_of};
use crate::limits::{HISTORY_VALUES_MAX, RESOLVED_ALERTS_MAX};
use crate::state::State;

/// A violated state invariant, identified by its id in the README.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{id}: {what}")]
pub struct Violation {
    /// For example `PAT-1`.
    pub id: &'static str,
    /// A description of the violation, without patient data.
    pub what: &'static str,
}

/// Checks every invariant that is visible in a state.
///
/// # Errors
/// Returns the first [`Violation`] found.
pub fn validate(state: &State) -> Result<(), Violation> {
    for encounter in state.encounters.values() {
        check_encounter(encounter)?;
    }
    check_alerts(state)?;
    for values in state.measures.values() {
        check_values(values)?;
        rule(!values.is_empty(), "PAT-3", "a measure without values is listed")?;
    }
    rule(state.measures.is_consistent(), "PAT-3", "the index does not agree with the values")?;
    for link in state.links.values() {
        link.contributions.values().try_for_each(check_values)?;
    }
    let identifiers = &state.demographics.identifiers;
    rule(identifiers.is_sorted(), "PAT-6", "identifiers are not sorted")?;
    rule(
        identifiers.windows(2).all(|pair| pair[0] != pair[1]),
        "PAT-6",
        "an identifier is duplicated",
    )?;
    let is_keyed = state.resources.iter().all(|(key, meta)| *key == meta.key && meta.version > 0);
    rule(is_keyed, "PAT-9", "a resource is stored under the wrong key or has version 0")?;
    let both = state.merged_into.as_ref().is_some_and(|(into, _)| state.links.contains_key(into));
    rule(!both, "PAT-10", "two records are merged into each other")
}

fn rule(holds: bool, id: &'static str, what: &'static str) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(Violation { id, what }) }
}

fn check_encounter(encounter: &Encounter) -> Result<(), Violation> {
    let movements = &encounter.movements;
    let in_place = movements
        .iter()
        .enumerate()
        .all(|(index, movement)| position_of(movements, movement) == Ok(index));
    rule(in_place, "PAT-1", "ADT events are out of order or duplicated")?;
    let rewritable: Vec<&str> = movements
        .iter()
        .filter(|movement| is_rewritable(movement))
        .map(|movement| movement.message_id.as_str())
        .collect();
    let names: BTreeSet<&str> = rewritable.iter().copied().collect();
    rule(
        names.len() == rewritable.len(),
        "PAT-1",
        "an ADT event from a FHIR Encounter was not replaced",
    )?;
    let folded = fold_encounter(movements, None);
    rule(folded.status == encounter.status, "PAT-1", "status does not match the ADT events")?;
    rule(folded.class == encounter.class, "PAT-1", "class does not match the ADT events")?;
    let location = folded.location.filter(|_| folded.status == EncounterStatus::Open);
    rule(location == encounter.location, "PAT-1", "location does not match the ADT events")?;
    let times = (folded.started_at, folded.ended_at);
    rule(
        times == (encounter.started_at, encounter.ended_at),
        "PAT-1",
        "start or end time does not match the ADT events",
    )
}

fn check_alerts(state: &State) -> Result<(), Violation> {
    let mut ids = BTreeSet::new();
    for (condition, alert) in &state.alerts {
        rule(
            *condition == alert.condition,
            "PAT-2",
            "an alert is stored under the wrong condition",
        )?;
        rule(alert.status != AlertStatus::Resolved, "PAT-2", "a resolved alert is listed as open")?;
        rule(ids.insert(&alert.id), "PAT-2", "an alert id is duplicated")?;
    }
    for alert in &state.resolved_alerts {
        rule(
            alert.status == AlertStatus::Resolved,
            "PAT-2",
            "an open alert is listed as resolved",
        )?;
        rule(ids.insert(&alert.id), "PAT-2", "an alert id is duplicated")?;
    }
    let count = state.resolved_alerts.len();
    rule(count <= RESOLVED_ALERTS_MAX, "PAT-2", "too many resolved alerts")
}

fn check_values(values: &Series) -> Result<(), Violation> {
    let in_order = values.iter().is_sorted_by(|one, next| value_order(one) < value_order(next));
    rule(in_order, "PAT-3", "values are out of order")?;
    let ids: BTreeSet<_> = values.iter().map(|value| &value.observation).collect();
    rule(ids.len() == values.len(), "PAT-3", "an observation is duplicated")?;
    // Present, future-dated and withdrawn contributed values are each bounded separately.
    rule(values.len() <= 3 * HISTORY_VALUES_MAX, "PAT-3", "too many values")
}
