//! An entity's state is the fold of its journal (DET-1). Journals have no gaps, and replaying one
//! from the start yields the state in its snapshot and the states that reads returned.

use std::collections::BTreeMap;

use actors_core::Entity;
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use schema_types::device::DeviceEvent;
use schema_types::facility::FacilityEvent;
use schema_types::ids::{EntityId, EntityKind, MessageDigest};
use schema_types::patient::{PatientEvent, PatientState};

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::history::OperationKind;
use crate::lookup::Lookup;
use crate::stored_rows::{Events, JournalRow, StoredSnapshot};

/// The property's name.
pub const NAME: &str = "state-is-the-fold";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "DET-1";

/// The expected state hashes, by sequence number.
type ExpectedHashes = BTreeMap<u64, Vec<[u8; 32]>>;

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let mut wanted: BTreeMap<&EntityId, ExpectedHashes> = BTreeMap::new();
    for (entity, snapshot) in &evidence.durable.snapshots {
        let StoredSnapshot { sequence, state_hash, found_hash } = snapshot;
        if state_hash != found_hash {
            let detail = format!("{entity:?}: the snapshot does not have its own digest");
            judge.violate(INVARIANT, None, detail);
        }
        wanted.entry(entity).or_default().entry(*sequence).or_default().push(*found_hash);
    }
    for operation in evidence.history.iter().filter(|one| one.kind == OperationKind::Read) {
        let Some(reply) = operation.reply() else { continue };
        let hash = reply.seen.as_ref().and_then(|seen| seen.state_hash);
        if let (Some(version), Some(hash)) = (reply.version, hash) {
            let of_entity = wanted.entry(&operation.entity).or_default();
            of_entity.entry(version).or_default().push(hash);
        }
    }
    let lookup = evidence.durable.lookup.as_ref();
    for (entity, rows) in &evidence.durable.journals {
        check_sequence(&mut judge, entity, rows);
        let wanted = wanted.remove(entity).unwrap_or_default();
        check_entity(&mut judge, entity, rows, wanted, lookup);
    }
    for (entity, wanted) in wanted {
        check_entity(&mut judge, entity, &[], wanted, None);
    }
    judge.done()
}

fn check_sequence(judge: &mut PropertyFindings, entity: &EntityId, rows: &[JournalRow]) {
    let mut next = 1;
    for row in rows {
        if row.first_sequence != next {
            let found = row.first_sequence;
            let detail = format!("{entity:?}: journal row {found} found, expected {next}");
            judge.violate(INVARIANT, None, detail);
        }
        next = row.last_sequence() + 1;
    }
}

fn check_entity(
    judge: &mut PropertyFindings,
    entity: &EntityId,
    rows: &[JournalRow],
    wanted: ExpectedHashes,
    lookup: Option<&Lookup>,
) {
    match entity.kind() {
        EntityKind::Patient => fold::<Patient>(judge, entity, rows, wanted, lookup),
        EntityKind::Device => fold::<Device>(judge, entity, rows, wanted, lookup),
        EntityKind::Facility => fold::<Facility>(judge, entity, rows, wanted, lookup),
    }
}

/// An entity type whose events can be extracted from `Events`.
trait JournaledEntity: Entity {
    fn events(events: &Events) -> Option<&[Self::Event]>;

    /// Returns whether the entity must be in the open-alerts index.
    fn has_open_alerts(_state: &Self::State) -> bool {
        false
    }
}

impl JournaledEntity for Patient {
    fn events(events: &Events) -> Option<&[PatientEvent]> {
        match events {
            Events::Patient(events) => Some(events),
            Events::Device(_) | Events::Facility(_) => None,
        }
    }

    fn has_open_alerts(state: &PatientState) -> bool {
        state.merged_into.is_none() && !state.alerts.is_empty()
    }
}

impl JournaledEntity for Device {
    fn events(events: &Events) -> Option<&[DeviceEvent]> {
        match events {
            Events::Device(events) => Some(events),
            Events::Patient(_) | Events::Facility(_) => None,
        }
    }
}

impl JournaledEntity for Facility {
    fn events(events: &Events) -> Option<&[FacilityEvent]> {
        match events {
            Events::Facility(events) => Some(events),
            Events::Patient(_) | Events::Device(_) => None,
        }
    }
}

fn fold<E: JournaledEntity>(
    judge: &mut PropertyFindings,
    entity: &EntityId,
    rows: &[JournalRow],
    mut wanted: ExpectedHashes,
    lookup: Option<&Lookup>,
) {
    let mut state = E::State::default();
    compare::<E>(judge, entity, 0, &state, &mut wanted);
    for row in rows {
        let Some(events) = E::events(&row.events) else {
            let detail = format!("{entity:?}: its journal holds events of another kind");
            judge.violate(INVARIANT, None, detail);
            return;
        };
        for event in events {
            E::evolve(&mut state, event);
        }
        compare::<E>(judge, entity, row.last_sequence(), &state, &mut wanted);
    }
    for sequence in wanted.keys() {
        let detail =
            format!("{entity:?}: no journal row ends at {sequence}, where a state was seen");
        judge.violate(INVARIANT, None, detail);
    }
    if let Some(lookup) = lookup {
        check_lists::<E>(judge, entity, &state, lookup);
    }
}

/// Checks that the live query row and the indexes match the entity's state.
fn check_lists<E: JournaledEntity>(
    judge: &mut PropertyFindings,
    entity: &EntityId,
    state: &E::State,
    lookup: &Lookup,
) {
    if E::live_row(entity, state).as_deref() != lookup.live.get(entity).map(|row| &row[..]) {
        let detail = format!("{entity:?}: queries do not see its state");
        judge.violate(INVARIANT, None, detail);
    }
    if E::has_open_alerts(state) != lookup.with_open_alerts.contains(entity) {
        let detail = format!("{entity:?}: the list of open alerts is wrong about it");
        judge.violate(INVARIANT, None, detail);
    }
}

fn compare<E: Entity>(
    judge: &mut PropertyFindings,
    entity: &EntityId,
    sequence: u64,
    state: &E::State,
    wanted: &mut ExpectedHashes,
) {
    let Some(hashes) = wanted.remove(&sequence) else { return };
    let folded = MessageDigest::of(&E::encode_state(state)).0;
    if hashes.iter().any(|hash| *hash != folded) {
        let detail = format!("{entity:?} at {sequence}: the fold is not the state that was seen");
        judge.violate(INVARIANT, None, detail);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, corrupt_values, expect_violation, valid_run};

    #[test]
    fn diverging_state_is_found_det_1() {
        let mut run = valid_run();
        assert!(!run.durable.snapshots.is_empty());
        assert_no_violations(check(&run));
        corrupt_values(&mut run, |value| *value += schema_types::Decimal::ONE);
        expect_violation(&check(&run), INVARIANT, "the fold is not the state");
    }

    #[test]
    fn incorrect_index_entry_is_found() {
        let spoiled = |spoil: fn(&mut Lookup)| {
            let mut run = valid_run();
            spoil(run.durable.lookup.as_mut().unwrap());
            check(&run)
        };
        let old = spoiled(|lookup| *lookup.live.values_mut().next().unwrap() = vec![0].into());
        expect_violation(&old, INVARIANT, "queries do not see");
        let short = spoiled(|lookup| drop(lookup.with_open_alerts.pop_first().unwrap()));
        expect_violation(&short, INVARIANT, "list of open alerts");
    }

    #[test]
    fn a_gap_is_found() {
        let mut run = valid_run();
        let rows = run.durable.journals.values_mut().find(|rows| rows.len() > 2).unwrap();
        rows.remove(1);
        expect_violation(&check(&run), INVARIANT, "found, expected");
    }

    #[test]
    fn snapshot_that_does_not_match_the_journal_is_found() {
        let mut run = valid_run();
        let snapshot = run.durable.snapshots.values_mut().next().unwrap();
        snapshot.sequence += 1_000;
        snapshot.found_hash = [0; 32];
        expect_violation(&check(&run), INVARIANT, "where a state was seen");
        expect_violation(&check(&run), INVARIANT, "its own digest");
    }
}
