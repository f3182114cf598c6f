//! PAT-11: a record is erased only if it is no longer needed.

use actors_core::Effect;
use actors_patient::Command;
use actors_patient::command::{ResourceFacts, WriteMode};
use actors_patient::resource_write::{EncounterFact, ResourceWrite};
use schema_types::audit::AuditAction;
use schema_types::clinical::{Code, EncounterClass};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EncounterId, MessageDigest};
use schema_types::measure::Measure;
use schema_types::patient::{EncounterStatus, PatientNotice};

use crate::support::{World, device, key, minute, patient, provenance, value};

fn flag(status: &str, code: &str) -> Command {
    let code = Code { system: "urn:any".into(), code: code.into(), display: String::new() };
    let facts = ResourceFacts {
        digest: MessageDigest::of(status.as_bytes()),
        codes: vec![code],
        status: status.into(),
        ..ResourceFacts::default()
    };
    let write =
        ResourceWrite::new(key("Flag", "f1"), WriteMode::Update, status.as_bytes().to_vec(), facts);
    Command::StoreResources { operation: "fhir-update Flag".into(), writes: vec![write] }
}

fn stay(status: EncounterStatus) -> Command {
    let facts = ResourceFacts {
        digest: MessageDigest::of(format!("{status:?}").as_bytes()),
        ..ResourceFacts::default()
    };
    let mut write = ResourceWrite::new(key("Encounter", "e1"), WriteMode::Update, vec![1], facts);
    write.encounter = Some(EncounterFact {
        encounter: EncounterId::new("e1"),
        status,
        class: EncounterClass::Inpatient,
        started_at: Some(minute(0)),
        ended_at: (status == EncounterStatus::Discharged).then(|| minute(60)),
        location: None,
        provenance: provenance("e1"),
    });
    Command::StoreResources { operation: "fhir-update Encounter".into(), writes: vec![write] }
}

fn refusal(world: &mut World) -> Option<(ErrorCode, String)> {
    match world.step(&patient("p1"), Command::Erase) {
        Ok(outcome) => {
            assert!(outcome.events.is_empty(), "nothing is written for an erased patient");
            assert!(outcome.effects.contains(&Effect::Erase));
            assert_eq!(outcome.audit.action, AuditAction::Delete);
            None
        }
        Err(rejection) => Some((rejection.code, rejection.reason)),
    }
}

#[test]
fn pat_11_record_under_legal_hold_or_in_use_is_not_erased() {
    let mut world = World::new();
    let id = patient("p1");
    assert_eq!(refusal(&mut world).map(|(code, _)| code), Some(ErrorCode::PatientUnknown));
    world.observe(&id, vec![value("o1", Measure::HeartRate, "140", 0)]);
    assert_eq!(refusal(&mut world), None);

    let associate = |associated| {
        let notice =
            PatientNotice::DeviceAssociation { device: device("d1"), associated, at: minute(1) };
        Command::Notice(notice)
    };
    let steps = [
        (flag("active", "legal-hold"), Some("legal hold")),
        (flag("inactive", "legal-hold"), None),
        (flag("active", "fall-risk"), None),
        (stay(EncounterStatus::Open), Some("encounter")),
        (stay(EncounterStatus::Discharged), None),
        (associate(true), Some("device")),
        (associate(false), None),
        (
            Command::Merge { retired: patient("p2"), at: minute(2), provenance: provenance("m") },
            Some("merged"),
        ),
        (Command::Unmerge { retired: patient("p2"), at: minute(3) }, None),
    ];
    for (command, obstacle) in steps {
        world.run(&id, command.clone());
        let found = refusal(&mut world);
        match (obstacle, found) {
            (None, None) => {}
            (Some(word), Some((ErrorCode::ErasureRefused, reason))) if reason.contains(word) => {}
            (expected, found) => panic!("{command:?}: {expected:?} {found:?}"),
        }
    }
}
