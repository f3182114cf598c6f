//! UPG-1: while an earlier release is running, nothing is written or sent that it would
//! misinterpret.

use actors_core::{Entity, RecordFormat};
use actors_patient::command::{ResourceFacts, WriteMode};
use actors_patient::resource_write::ResourceWrite;
use actors_patient::{Command, Event, Patient};
use schema_types::clinical::{Bound, ObservationValue};
use schema_types::error_code::ErrorCode;
use schema_types::measure::Measure;
use schema_types::patient::{LimitSign, PersonalLimit};
use schema_types::phi::Phi;
use schema_types::quantity::Quantity;

use crate::support::{World, adt, key, minute, patient, provenance, report, value};

fn in_form(mut command: Command, form: RecordFormat) -> Result<Command, ErrorCode> {
    Patient::convert_to_format(&mut command, form).map_err(|refused| refused.code)?;
    Ok(command)
}

#[test]
fn upg_1_bounded_value_becomes_text_for_the_first_release() {
    let mut bounded = value("o1", Measure::Glucose, "20", 1);
    let quantity = Quantity { value: 20.into(), unit: "mg/dL".to_owned() };
    bounded.value = ObservationValue::Quantity(quantity);
    bounded.details.bound = Bound::Below;
    let command = report(vec![bounded.clone()]);
    assert_eq!(in_form(command.clone(), RecordFormat::Second), Ok(command.clone()));
    let Ok(Command::RecordObservations(told)) = in_form(command, RecordFormat::First) else {
        panic!("another command")
    };
    let text = ObservationValue::Text(Phi::new("<20 mg/dL".to_owned()));
    assert_eq!((&told.observations[0].value, told.observations[0].measured), (&text, None));
}

#[test]
fn upg_1_commands_an_older_format_cannot_express_are_rejected() {
    let refused = Err(ErrorCode::ClusterRefused);
    let leave = Command::ReportWithResources { report: adt("leave@5", "m").into(), writes: vec![] };
    assert_eq!(in_form(leave.clone(), RecordFormat::First), refused);
    assert!(in_form(leave, RecordFormat::Second).is_ok());
    assert!(in_form(adt("discharge@5", "m"), RecordFormat::First).is_ok());

    let (body, facts) = (b"{}".to_vec(), ResourceFacts::default());
    let mut write = ResourceWrite::new(key("Goal", "g"), WriteMode::Update, body, facts);
    let stored = |write| Command::StoreResources { operation: String::new(), writes: vec![write] };
    assert!(in_form(stored(write.clone()), RecordFormat::First).is_ok());
    let (measure, sign) = (Measure::SystolicPressure, LimitSign::Above);
    write.plan.limits.push(PersonalLimit { measure, sign, value: 160.into(), times: 1 });
    assert_eq!(in_form(stored(write.clone()), RecordFormat::Second), refused);
    assert!(in_form(stored(write), RecordFormat::Third).is_ok());
}

#[test]
fn upg_1_flags_and_merged_encounters_emit_no_newer_events() {
    for (form, is_made) in [(RecordFormat::First, false), (RecordFormat::Second, true)] {
        let (mut world, ada, other) = (World::new(), patient("ada"), patient("other"));
        world.form = form;
        let mut flagged = value("o1", Measure::Glucose, "90", 0);
        (flagged.measured, flagged.details.flags) = (None, vec!["HH".to_owned()]);
        world.run(&ada, report(vec![flagged]));
        assert_eq!(!world.state(&ada).alerts.is_empty(), is_made);

        world.run(&other, adt("admit@0>ICU", "m1"));
        let (at, provenance) = (minute(1), provenance("adt-a40"));
        world.run(&ada, Command::Merge { retired: other.clone(), at, provenance });
        let has_parts = |event: &Event| matches!(event, Event::PartsReceived { .. });
        assert_eq!(world.records[&ada].journal.iter().any(has_parts), is_made);
        assert!(world.state(&ada).links.contains_key(&other));
    }
}
