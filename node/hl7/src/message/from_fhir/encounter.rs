//! Converts a patient's current encounter to a PV1 segment.

use schema_hl7::write::MessageWriter;
use schema_types::clinical::EncounterClass;
use schema_types::patient::{EncounterStatus, PatientState};

/// The id of an encounter whose messages have no visit number.
const UNNUMBERED: &str = "default";

/// Writes the PV1 of the open encounter, if there is one.
pub fn write_pv1(writer: &mut MessageWriter, state: &PatientState) {
    let open = state.encounters.iter().filter(|(_, stay)| stay.status == EncounterStatus::Open);
    let Some((id, stay)) = open.max_by_key(|(_, stay)| stay.started_at) else { return };
    let class = match stay.class {
        EncounterClass::Inpatient => "I",
        EncounterClass::Outpatient | EncounterClass::Virtual => "O",
        EncounterClass::Emergency => "E",
        EncounterClass::PreAdmission => "P",
        EncounterClass::Unknown => "U",
    };
    let place = stay
        .location
        .as_ref()
        .map(|place| writer.components(&[&place.ward, &place.room, &place.bed, &place.facility]));
    // An encounter id is the assigning authority and the visit number. They are split only if that
    // is unambiguous.
    let number = match id.as_str().split_once('.') {
        None if id.as_str() == UNNUMBERED => String::new(),
        Some((by, number)) if !number.contains('.') => {
            writer.components(&[number, "", "", by, "VN"])
        }
        Some(_) | None => writer.components(&[id.as_str()]),
    };
    let fields =
        [(1, "1".to_owned()), (2, class.to_owned()), (3, place.unwrap_or_default()), (19, number)];
    writer.segment("PV1", &fields);
}
