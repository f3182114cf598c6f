//! The generated patients of a run and the commands for them, as gateways would build them.

use std::time::Duration;

use actors_patient::Patient;
use actors_patient::command::{AdtReport, Command, ObservationReport};
use actors_runtime::{Attachments, SubmitError, Urgency};
use node_gateway::context::{Caller, Gateway, Origin};
use schema_types::clinical::{
    Code, EncounterClass, Location, Movement, MovementKind, Observation, ObservationStatus,
    ObservationValue, Provenance,
};
use schema_types::ids::{CommandId, EncounterId, EntityId, MessageDigest, ObservationId, SourceId};
use schema_types::measure::LOINC_SYSTEM;
use schema_types::patient::{
    AdministrativeSex, DemographicsPatch, FieldUpdate, Identifier, PersonName,
};
use schema_types::phi::Phi;
use schema_types::quantity::Quantity;
use schema_types::time::Timestamp;

use crate::limits::QUIET_MS;
use crate::vitals::vital;

/// The principal recorded in the audit log.
pub const PRINCIPAL: &str = "bench";
/// The source system of the commands.
pub const SOURCE: &str = "bench";

/// Returns the record key of the patient with this number.
#[must_use]
pub fn patient_key(number: u64) -> String {
    format!("{SOURCE}.{}", record_number(number))
}

/// Returns the medical record number of a patient. It starts with 1, because all zeros would be
/// treated as a placeholder.
#[must_use]
pub fn record_number(number: u64) -> String {
    format!("1{number:07}")
}

/// Returns the caller used for every command on a node.
#[must_use]
pub fn caller(gateway: &Gateway) -> Caller {
    let known =
        gateway.security.as_ref().map(|security| security.authenticate_certificate(PRINCIPAL));
    match known {
        Some(Ok(identity)) => Caller::authenticated(&identity, "TREAT"),
        Some(Err(_)) | None => Caller::unproven(PRINCIPAL, "TREAT"),
    }
}

/// The number of patients per hospital. A facility is designed for a census of a few hundred beds.
const HOSPITAL_PATIENTS: u64 = 400;

/// Builds the admission of a patient to one of ten wards in one of many hospitals.
#[must_use]
pub fn admission(number: u64, now: Timestamp) -> Command {
    let location = Location {
        facility: format!("H{:04}", number / HOSPITAL_PATIENTS),
        ward: format!("W{:02}", number % 10),
        room: format!("R{}", number % HOSPITAL_PATIENTS / 20),
        bed: format!("B{}", number % HOSPITAL_PATIENTS),
    };
    let movement = Movement {
        kind: MovementKind::Admit,
        at: now,
        message_id: String::new(),
        class: EncounterClass::Inpatient,
        location: Some(location),
        prior_location: None,
        stated_at: Timestamp::default(),
        arrival: 0,
        provenance: Provenance { source: SourceId::new(SOURCE), ..Provenance::default() },
    };
    let name = PersonName {
        family: format!("Bench{number}"),
        given: vec!["Ada".to_owned()],
        prefix: String::new(),
        suffix: String::new(),
    };
    let sex =
        if number.is_multiple_of(2) { AdministrativeSex::Female } else { AdministrativeSex::Male };
    let patch = DemographicsPatch {
        identifiers: vec![Identifier {
            system: SOURCE.to_owned(),
            value: Phi::new(record_number(number)),
            type_code: "MR".to_owned(),
        }],
        name: FieldUpdate::Set(Phi::new(name)),
        birth_date: FieldUpdate::Set(Phi::new(format!("{}-04-01", 1930 + number % 80))),
        sex: FieldUpdate::Set(sex),
        ..DemographicsPatch::default()
    };
    Command::ApplyAdt(Box::new(AdtReport {
        operation: "adt-a01".to_owned(),
        patch,
        stated_at: now,
        movement: Some((EncounterId::new("V1"), movement)),
        registers: true,
        labels: Vec::new(),
        visit: None,
        former_visit: None,
        observations: Vec::new(),
    }))
}

/// Builds one vital sign observation for a patient.
#[must_use]
pub fn observation(patient: u64, turn: u64, id: &str, now: Timestamp) -> Observation {
    let (measure, value) = vital(patient, turn);
    let code = measure.loinc().unwrap_or_default().to_owned();
    let unit = measure.unit().to_owned();
    Observation {
        id: ObservationId::new(id),
        code: Code { system: LOINC_SYSTEM.to_owned(), code, display: String::new() },
        category: "vital-signs".to_owned(),
        value: ObservationValue::Quantity(Quantity { value, unit }),
        measured: Some((measure, value)),
        effective_at: now,
        status: ObservationStatus::Final,
        device: None,
        encounter: None,
        provenance: Provenance {
            source: SourceId::new(SOURCE),
            message: MessageDigest::default(),
            position: String::new(),
        },
        issues: Vec::new(),
        details: Default::default(),
    }
}

/// Builds one command that records the observations.
#[must_use]
pub fn report(observations: Vec<Observation>) -> Command {
    Command::RecordObservations(Box::new(ObservationReport {
        operation: "observe".to_owned(),
        patch: None,
        observations,
        provisional: false,
        labels: Vec::new(),
        visit: None,
        other_names: Default::default(),
    }))
}

/// Submits a command that is applied at most once for its id.
///
/// # Errors
/// Returns a [`SubmitError`] if the command is not accepted.
pub async fn submit(
    gateway: &Gateway,
    caller: &Caller,
    entity: EntityId,
    command_id: String,
    command: Command,
) -> Result<(), SubmitError> {
    let origin = Origin {
        source: SourceId::new(SOURCE),
        content: MessageDigest::of(command_id.as_bytes()),
        command_id: CommandId::new(command_id),
        message: None,
    };
    let urgency = match &command {
        Command::RecordObservations(_) => Urgency::Bulk,
        Command::ReportWithResources { .. } => Urgency::Routine,
        Command::ApplyAdt(_)
        | Command::Merge { .. }
        | Command::Unmerge { .. }
        | Command::StoreResources { .. }
        | Command::AcknowledgeAlert { .. }
        | Command::ResolveAlert { .. }
        | Command::MuteAlert { .. }
        | Command::UnmuteAlert { .. }
        | Command::CallTeam { .. }
        | Command::ListCalls { .. }
        | Command::NoteCall { .. }
        | Command::Erase
        | Command::Correct(_)
        | Command::TellApart { .. }
        | Command::Notice(_)
        | Command::Timer(_)
        | Command::Read(_) => Urgency::Routine,
    };
    let envelope = gateway.envelope(caller, &origin, entity, command);
    let attachments = Attachments { once: true, urgency, ..Attachments::default() };
    gateway.runtime.submit::<Patient>(envelope, attachments).await.map(|_| ())
}

/// Waits until the node stops committing, which means that all pending messages between actors have
/// been delivered.
pub async fn wait_until_idle(gateway: &Gateway) {
    let committed = || gateway.runtime.metrics().units_committed.get();
    let mut before = committed();
    loop {
        tokio::time::sleep(Duration::from_millis(QUIET_MS)).await;
        let now = committed();
        if now == before {
            return;
        }
        before = now;
    }
}
