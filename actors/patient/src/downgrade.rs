//! Rewrites commands for a cluster in which an earlier release is still running (UPG-1). Nodes of
//! that release ignore unknown fields, so a command's meaning must not depend on them.

use actors_core::RecordFormat;
use schema_types::clinical::{Bound, MovementKind, Observation, ObservationValue};
use schema_types::phi::Phi;

use crate::command::Command;
use crate::resource_write::ResourceWrite;

/// Rewrites a command for the given record format version.
///
/// # Errors
/// Returns a description of the feature that the version cannot express.
pub(crate) fn convert_to_format(
    command: &mut Command,
    form: RecordFormat,
) -> Result<(), &'static str> {
    if let Command::ReportWithResources { report, .. } = command {
        convert_to_format(report, form)?;
    }
    if let Command::StoreResources { writes, .. } | Command::ReportWithResources { writes, .. } =
        command
    {
        writes.iter_mut().try_for_each(|write| put_write_in_form(write, form))?;
    }
    if form >= RecordFormat::Second {
        return Ok(());
    }
    if let Command::RecordObservations(report) = command {
        report.observations.iter_mut().for_each(bound_to_text);
    }
    if let Command::ApplyAdt(report) = command {
        report.observations.iter_mut().for_each(bound_to_text);
        let kind = report.movement.as_ref().map(|(_, movement)| movement.kind);
        if kind.is_some_and(|kind| kind.number() > MovementKind::Discharge.number()) {
            return Err("leaves of absence and cancelled pre-admissions");
        }
    }
    Ok(())
}

fn put_write_in_form(write: &mut ResourceWrite, form: RecordFormat) -> Result<(), &'static str> {
    if form < RecordFormat::Third && !write.plan.is_empty() {
        return Err("home monitoring plans");
    }
    if form < RecordFormat::Second {
        if write.follows.is_some() {
            return Err("FHIR updates to data received as HL7 v2");
        }
        write.observations.iter_mut().for_each(bound_to_text);
    }
    Ok(())
}

/// Converts a value with a comparator, such as `<5`, to text. The first format version has no
/// comparators and would read it as 5.
fn bound_to_text(observation: &mut Observation) {
    let bound = std::mem::replace(&mut observation.details.bound, Bound::Exact);
    if bound == Bound::Exact {
        return;
    }
    observation.measured = None;
    if let ObservationValue::Quantity(quantity) = &observation.value {
        let text = format!("{}{} {}", bound.sign(), quantity.value, quantity.unit);
        observation.value = ObservationValue::Text(Phi::new(text.trim_end().to_owned()));
    }
}
