//! Corrections of misfiled data.

use schema_types::clinical::ResourceKey;
use schema_types::ids::{EncounterId, MessageDigest, PrincipalId};
use schema_types::patient::{
    CorrectedItem, Correction, CorrectionKind, ItemChange, PatientEvent, PatientState,
    RecordIdentity, Registration,
};
use schema_types::phi::Phi;

use super::common::{Named, at, patient};

fn correction() -> Correction {
    let item = |id: &str, change| CorrectedItem {
        key: ResourceKey { resource_type: "Observation".to_owned(), id: id.to_owned() },
        change,
        previous_version: 3,
        fingerprint: 0x0123_4567_89AB_CDEF,
    };
    Correction {
        id: "5d41402abc4b2a76".to_owned(),
        kind: CorrectionKind::Split,
        is_source: true,
        other: Some(patient("NGH.700002")),
        reason: Phi::new("Two people".to_owned()),
        by: PrincipalId::new("ada"),
        at: at(5),
        sequence: 17,
        items: vec![
            item("a", ItemChange::Written),
            item("b", ItemChange::Removed),
            item("c", ItemChange::Released),
        ],
        messages: vec![MessageDigest::of(b"message")],
        encounters: vec![EncounterId::new("NGH.V1")],
    }
}

pub(super) fn correction_events() -> Vec<Named<PatientEvent>> {
    let identity = RecordIdentity { registration: Registration::Registered, ..Default::default() };
    let (correction, identity) = (Box::new(correction()), Some(Box::new(identity)));
    let event = PatientEvent::CorrectionRecorded { correction, identity };
    vec![("patient-event-correction-recorded", event)]
}

pub(super) fn state_with_corrections() -> PatientState {
    PatientState { corrections: vec![correction()], ..PatientState::default() }
}
