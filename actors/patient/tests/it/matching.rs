//! Tests that the blocking key rows for duplicate detection track the current demographics.

use std::collections::BTreeSet;

use actors_core::{Effect, IndexEntry};
use actors_patient::command::AdtReport;
use actors_patient::{Command, matching};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::{DemographicsPatch, FieldUpdate, PersonName};
use schema_types::phi::Phi;

use crate::support::{World, minute, patient};

fn named(family: &str, at: i64) -> Command {
    let name =
        PersonName { family: family.into(), given: vec!["Eve".into()], ..PersonName::default() };
    let patch = DemographicsPatch {
        name: FieldUpdate::Set(Phi::new(name)),
        birth_date: FieldUpdate::Set(Phi::new("1972-08-12".into())),
        ..DemographicsPatch::default()
    };
    Command::ApplyAdt(Box::new(AdtReport {
        operation: "adt-a08".into(),
        patch,
        stated_at: minute(at),
        movement: None,
        registers: true,
        labels: Vec::new(),
        visit: None,
        former_visit: None,
        observations: Vec::new(),
    }))
}

/// Applies a command's effects to the rows.
fn follow(rows: &mut BTreeSet<String>, effects: &[Effect]) -> usize {
    let mut changes = 0;
    for effect in effects {
        match effect {
            Effect::PutIndex(IndexEntry::Alike { key }) => assert!(rows.insert(key.clone())),
            Effect::ClearIndex(IndexEntry::Alike { key }) => assert!(rows.remove(key)),
            _ => continue,
        }
        changes += 1;
    }
    changes
}

#[test]
fn blocking_key_rows_match_the_current_demographics() {
    let (mut world, a) = (World::new(), patient("a"));
    let mut rows = BTreeSet::new();
    for (family, at, changes) in
        [("Berrington", 1, true), ("Berrington", 2, false), ("Tolmie", 3, true)]
    {
        let done = world.run(&a, named(family, at));
        assert_eq!(follow(&mut rows, &done.effects) > 0, changes, "{family} {at}");
        let keys = matching::keys(&world.state(&a).demographics);
        assert_eq!(rows, keys.into_iter().collect());
    }
    assert!(!rows.is_empty());
}

#[test]
fn only_two_different_records_can_be_marked_as_not_duplicates() {
    let (mut world, a, b) = (World::new(), patient("a"), patient("b"));
    let apart = |other: &EntityId| Command::TellApart { other: other.clone() };
    assert_eq!(world.step(&a, apart(&b)).unwrap_err().code, ErrorCode::PatientUnknown);
    world.run(&a, named("Berrington", 1));
    let done = world.run(&a, apart(&b));
    assert!(done.indexed(&IndexEntry::Apart { other: b }));
    assert!(done.events.is_empty());
    assert_eq!(world.step(&a, apart(&a)).unwrap_err().code, ErrorCode::BadRequest);
}
