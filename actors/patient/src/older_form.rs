//! Commands for a cluster in which an earlier release still runs (UPG-1). Its nodes pass over what
//! they do not know, so that must not be what makes a command true.

use actors_core::RecordForm;
use schema_types::clinical::{Bound, MovementKind, Observation, ObservationValue};
use schema_types::phi::Phi;

use crate::command::{Command, ResourceWrite};

/// Words a command for a form.
///
/// # Errors
/// What the form has no words for.
pub(crate) fn put_in_form(command: &mut Command, form: RecordForm) -> Result<(), &'static str> {
    if let Command::ReportWithResources { report, .. } = command {
        put_in_form(report, form)?;
    }
    if let Command::StoreResources { writes, .. } | Command::ReportWithResources { writes, .. } =
        command
    {
        writes.iter_mut().try_for_each(|write| put_write_in_form(write, form))?;
    }
    if form >= RecordForm::Second {
        return Ok(());
    }
    if let Command::RecordObservations(report) = command {
        report.observations.iter_mut().for_each(spell_bound_out);
    }
    if let Command::ApplyAdt(report) = command {
        report.observations.iter_mut().for_each(spell_bound_out);
        let kind = report.movement.as_ref().map(|(_, movement)| movement.kind);
        if kind.is_some_and(|kind| kind.number() > MovementKind::Discharge.number()) {
            return Err("leaves of absence and cancelled pre-admissions");
        }
    }
    Ok(())
}

fn put_write_in_form(write: &mut ResourceWrite, form: RecordForm) -> Result<(), &'static str> {
    if form < RecordForm::Third && !write.plan.is_empty() {
        return Err("plans for monitoring at home");
    }
    if form < RecordForm::Second {
        if write.follows.is_some() {
            return Err("changes by FHIR of what came by HL7 v2");
        }
        write.observations.iter_mut().for_each(spell_bound_out);
    }
    Ok(())
}

/// `<5` is text in the first form: without its bound it would be read as 5.
fn spell_bound_out(observation: &mut Observation) {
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
