//! Converts a client's observation to the command that records it, and builds the RPC `Receipt`
//! that reports the outcome. A digest of the observation's canonical bytes distinguishes a
//! duplicate from a reused command ID (ONCE-1).

use actors_patient::Patient;
use actors_patient::command::{Changes, Command, ObservationReport, Reply};
use actors_runtime::{Attachments, Outcome, Urgency};
use capnp::message::{Builder, HeapAllocator};
use node_gateway::context::Origin;
use node_gateway::traffic;
use schema_types::Decimal;
use schema_types::audit::AuditAction;
use schema_types::clinical::{
    Code, Observation, ObservationStatus, ObservationValue, Provenance, VisitName,
};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EncounterId, EntityId, MessageDigest, ObservationId};
use schema_types::measure::{Acvpu, LOINC_SYSTEM, Measure, MeasureError, UnitClues};
use schema_types::phi::Phi;
use schema_types::quantity::Quantity;
use schema_wire::rpc_capnp as wire;

use crate::access::AccessRights;
use crate::failure::Failure;
use crate::limits::{TEXT_BYTES_MAX, VALUE_TEXT_BYTES_MAX};
use crate::patient_ref::PatientRef;
use crate::service::Service;
use crate::timestamps::time;
use crate::to_wire;

/// The audit operation name of recording an observation.
const OPERATION: &str = "rpc-observe";
/// The maximum length of an observation ID. FHIR IDs have at most 64 characters.
const ID_BYTES_MAX: usize = 64;
/// The typical size of one observation, in 8-byte Cap'n Proto words.
const FIRST_SEGMENT_WORDS: u32 = 64;

/// A validated observation that has not been submitted yet.
#[derive(Clone)]
pub(crate) struct PendingObservation {
    origin: Origin,
    /// The single observation, in the list form that the command needs.
    observations: Vec<Observation>,
    /// Whether the command ID is stored for deduplication.
    once: bool,
}

/// The outcome of recording an observation.
pub(crate) struct RecordedObservation {
    sequence: u64,
    repeated: bool,
    changes: Changes,
    issues: Vec<ErrorCode>,
}

/// Parses and validates an observation without recording it.
pub(crate) fn parse_observation(
    service: &Service,
    access: &AccessRights,
    input: wire::new_observation::Reader<'_>,
    command_id: &str,
) -> Result<PendingObservation, Failure> {
    let content = digest(input)?;
    let once = !command_id.is_empty();
    let origin = Origin {
        source: access.source.clone(),
        command_id: if once {
            CommandId::new(command_id)
        } else {
            service.query_origin().command_id
        },
        content,
        message: None,
    };
    let observations = vec![observation(service, &origin, input)?];
    Ok(PendingObservation { origin, observations, once })
}

fn digest(input: wire::new_observation::Reader<'_>) -> Result<MessageDigest, Failure> {
    let allocator = HeapAllocator::new().first_segment_words(FIRST_SEGMENT_WORDS);
    let mut canonical = Builder::new(allocator);
    canonical.set_root_canonical(input)?;
    match &canonical.get_segments_for_output()[..] {
        [segment] => Ok(MessageDigest::of(segment)),
        _ => Err(Failure::bad_request("the observation is too large")),
    }
}

fn bounded_text<'a>(
    text: capnp::Result<capnp::text::Reader<'a>>,
    bytes_max: usize,
) -> Result<&'a str, Failure> {
    let text = text?.to_str()?;
    if text.len() > bytes_max {
        return Err(Failure::bad_request("a text is too long"));
    }
    Ok(text)
}

fn code(coded: wire::coded::Reader<'_>) -> Result<Code, Failure> {
    let system = bounded_text(coded.get_system(), TEXT_BYTES_MAX)?;
    Ok(Code {
        code: bounded_text(coded.get_code(), TEXT_BYTES_MAX)?.to_owned(),
        system: if system.is_empty() { LOINC_SYSTEM } else { system }.to_owned(),
        display: bounded_text(coded.get_display(), TEXT_BYTES_MAX)?.to_owned(),
    })
}

fn observation(
    service: &Service,
    origin: &Origin,
    input: wire::new_observation::Reader<'_>,
) -> Result<Observation, Failure> {
    let code = code(input.get_code()?)?;
    if code.code.is_empty() {
        return Err(Failure::bad_request("the code of the observation is missing"));
    }
    let measure = Measure::from_code(&code.system, &code.code);
    let mut issues = Vec::new();
    let (value, measured) = value(input, measure, &code, &mut issues)?;
    let device = bounded_text(input.get_device(), TEXT_BYTES_MAX)?;
    let encounter = bounded_text(input.get_encounter(), TEXT_BYTES_MAX)?;
    Ok(Observation {
        id: id(bounded_text(input.get_id(), TEXT_BYTES_MAX)?, origin)?,
        code,
        category: bounded_text(input.get_category(), TEXT_BYTES_MAX)?.to_owned(),
        value,
        measured,
        effective_at: time("effectiveAtUnixMicros", input.get_effective_at_unix_micros())?,
        status: ObservationStatus::Final,
        device: (!device.is_empty()).then(|| service.gateway.device(device)),
        encounter: (!encounter.is_empty()).then(|| EncounterId::new(encounter)),
        provenance: Provenance {
            source: origin.source.clone(),
            message: origin.content,
            position: String::new(),
        },
        issues,
        details: Default::default(),
    })
}

/// Returns the specified ID, or derives one from the source and command ID so that a retry gets the
/// same ID.
fn id(input: &str, origin: &Origin) -> Result<ObservationId, Failure> {
    if input.is_empty() {
        let name = format!("{}\n{}", origin.source, origin.command_id);
        let digest = MessageDigest::of(name.as_bytes()).to_hex();
        return Ok(ObservationId::new(&digest[..20]));
    }
    let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'.' || byte == b'-';
    if input.len() > ID_BYTES_MAX || !input.bytes().all(is_safe) {
        return Err(Failure::bad_request(
            "id must have at most 64 letters, digits, dots and hyphens",
        ));
    }
    Ok(ObservationId::new(input))
}

type ObservedValue = (ObservationValue, Option<(Measure, Decimal)>);

fn value(
    input: wire::new_observation::Reader<'_>,
    measure: Option<Measure>,
    code_of: &Code,
    issues: &mut Vec<ErrorCode>,
) -> Result<ObservedValue, Failure> {
    use wire::new_observation::value::Which;
    let level = |text: &str| {
        let is_level = measure == Some(Measure::Consciousness);
        let level = is_level.then(|| Acvpu::from_text(text)).flatten()?;
        Some((Measure::Consciousness, Decimal::from(level.number())))
    };
    match input.get_value().which()? {
        Which::Unset(()) => Err(Failure::bad_request("the value of the observation is missing")),
        Which::Quantity(quantity) => {
            let quantity = quantity?;
            // Require the field explicitly, because an unset field reads as 0, which is also a
            // possible heart rate.
            if !quantity.has_value() {
                return Err(Failure::bad_request("quantity.value is missing"));
            }
            let number = decimal(quantity.get_value()?)?;
            let unit = bounded_text(quantity.get_unit(), TEXT_BYTES_MAX)?.to_owned();
            let measured = normalise_measurement(measure, code_of, number, &unit, issues)?;
            Ok((ObservationValue::Quantity(Quantity { value: number, unit }), measured))
        }
        Which::Coded(coded) => {
            let coded = code(coded?)?;
            if coded.code.is_empty() {
                return Err(Failure::bad_request("the code of the coded value is missing"));
            }
            let measured = level(&coded.code);
            Ok((ObservationValue::Coded(coded), measured))
        }
        Which::Text(text) => {
            let text = bounded_text(text, VALUE_TEXT_BYTES_MAX)?;
            if text.is_empty() {
                return Err(Failure::bad_request("the text of the value is missing"));
            }
            Ok((ObservationValue::Text(Phi::new(text.to_owned())), level(text)))
        }
    }
}

/// Converts a value to the unit of its measure. An unconvertible unit is rejected. A missing unit
/// is rejected if several units are in common use for the code. A physiologically implausible value
/// is stored and flagged, but never scored.
fn normalise_measurement(
    measure: Option<Measure>,
    code: &Code,
    value: Decimal,
    unit: &str,
    issues: &mut Vec<ErrorCode>,
) -> Result<Option<(Measure, Decimal)>, Failure> {
    let Some(measure) = measure else { return Ok(None) };
    let clues =
        UnitClues { units: &[unit], code: (&code.system, &code.code), ..UnitClues::default() };
    match measure.read(value, &clues) {
        Ok(reading) => Ok(Some((measure, reading.value))),
        Err(MeasureError::Unit(_)) => {
            let reason = "the unit cannot be converted to that of the code";
            Err(Failure::new(ErrorCode::ClinicalUnit, reason))
        }
        Err(MeasureError::Unstated) => {
            let reason =
                "quantity.unit is missing, and several units are in common use for the code";
            Err(Failure::new(ErrorCode::ClinicalUnit, reason))
        }
        Err(MeasureError::Implausible) => {
            issues.push(ErrorCode::ClinicalImplausible);
            Ok(None)
        }
    }
}

/// Decodes a decimal number.
pub(crate) fn decimal(reader: wire::decimal::Reader<'_>) -> Result<Decimal, Failure> {
    let out_of_range = || Failure::bad_request("a number must have at most 96 bits and 28 digits");
    let magnitude = i128::from(reader.get_low()) | (i128::from(reader.get_high()) << 64);
    let scale = u32::from(reader.get_scale());
    let mut number =
        Decimal::try_from_i128_with_scale(magnitude, scale).map_err(|_| out_of_range())?;
    if !number.is_zero() {
        number.set_sign_negative(reader.get_is_negative());
    }
    Ok(number)
}

/// Records an observation and waits until it is durable (ACK-1).
pub(crate) async fn submit(
    service: &Service,
    access: &AccessRights,
    patient: EntityId,
    taken: PendingObservation,
) -> Result<RecordedObservation, Failure> {
    let PendingObservation { origin, observations, once } = taken;
    let issues = observations.iter().flat_map(|one| one.issues.iter().copied()).collect();
    let visit = observations
        .iter()
        .find_map(|one| one.encounter.as_ref())
        .map(|stay| VisitName { number: stay.as_str().to_owned(), ..VisitName::default() });
    let report = ObservationReport {
        operation: OPERATION.to_owned(),
        patch: None,
        observations,
        provisional: true,
        labels: Vec::new(),
        visit,
        other_names: Default::default(),
    };
    let command = Command::RecordObservations(Box::new(report));
    let envelope = service.gateway.envelope(&access.caller, &origin, patient, command);
    let attachments = Attachments { once, urgency: Urgency::Bulk, ..Attachments::default() };
    let outcome = service.gateway.runtime.submit::<Patient>(envelope, attachments).await?;
    traffic::record_accepted_arrival(
        &service.gateway,
        &access.caller,
        access.source.as_str(),
        "Observation",
    );
    match outcome {
        Outcome::Done { reply: Reply::Done(changes), sequence } => {
            Ok(RecordedObservation { sequence, repeated: false, changes, issues })
        }
        Outcome::Done { .. } => Err(Failure::unexpected()),
        Outcome::Repeated { reply: Some(Reply::Done(changes)), sequence, .. } => {
            Ok(RecordedObservation { sequence, repeated: true, changes, issues })
        }
        Outcome::Repeated { .. } => Ok(RecordedObservation {
            sequence: 0,
            repeated: true,
            changes: Changes::default(),
            issues,
        }),
    }
}

/// Submits a parsed observation. If parsing failed, the rejection is audited (AUD-1).
pub(crate) async fn observe(
    service: &Service,
    access: &AccessRights,
    patient_ref: &PatientRef,
    taken: Result<PendingObservation, Failure>,
) -> Result<RecordedObservation, Failure> {
    let work = async |patient| match taken {
        Ok(taken) => submit(service, access, patient, taken).await,
        Err(failure) => Err(service
            .audit_rejection(&access.caller, patient, AuditAction::Create, OPERATION, failure)
            .await),
    };
    patient_ref.with_patient(service, &access.caller, AuditAction::Create, work).await
}

impl RecordedObservation {
    /// Returns whether the command was a duplicate of an earlier command.
    pub(crate) const fn is_repeat(&self) -> bool {
        self.repeated
    }

    /// Writes the outcome to the receipt.
    pub(crate) fn write(&self, mut receipt: wire::receipt::Builder<'_>) {
        receipt.set_sequence(self.sequence);
        receipt.set_repeated(self.repeated);
        receipt.set_recorded(self.changes.observations_recorded > 0);
        if !self.changes.scores.is_empty() {
            let mut scores =
                receipt.reborrow().init_scores(to_wire::count(self.changes.scores.len()));
            for (place, score) in (0..).zip(&self.changes.scores) {
                to_wire::score(scores.reborrow().get(place), score);
            }
        }
        if !self.changes.alerts.is_empty() {
            let mut alerts =
                receipt.reborrow().init_alerts(to_wire::count(self.changes.alerts.len()));
            for (place, alert) in (0..).zip(&self.changes.alerts) {
                to_wire::alert(alerts.reborrow().get(place), alert);
            }
        }
        if !self.issues.is_empty() {
            let mut issues = receipt.init_issues(to_wire::count(self.issues.len()));
            for (place, issue) in (0..).zip(&self.issues) {
                issues.set(place, issue.as_str());
            }
        }
    }
}
