//! From an observation of a client to the command that records it, and the receipt. The digest over
//! its canonical bytes tells a repeat from a reused command id (ONCE-1).

use actors_patient::Patient;
use actors_patient::command::{Changes, Command, ObservationReport, Reply};
use actors_runtime::{Attachments, Outcome, Urgency};
use capnp::message::{Builder, HeapAllocator};
use node_ingest::arrivals;
use node_ingest::gateway::Origin;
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
use crate::show;
use crate::stated::time;

/// The operation for the audit log.
const OPERATION: &str = "rpc-observe";
/// Longest id of an observation (the FHIR id alphabet, at most 64).
const ID_BYTES_MAX: usize = 64;
/// Words that one observation usually takes.
const FIRST_SEGMENT_WORDS: u32 = 64;

/// An observation on its way to its patient.
#[derive(Clone)]
pub(crate) struct PendingObservation {
    origin: Origin,
    /// Alone, as the command will hold it.
    observations: Vec<Observation>,
    /// Whether the command is remembered.
    once: bool,
}

/// The outcome of an observation.
pub(crate) struct RecordedObservation {
    sequence: u64,
    repeated: bool,
    changes: Changes,
    issues: Vec<ErrorCode>,
}

/// Reads an observation. Nothing is recorded yet.
pub(crate) fn take(
    service: &Service,
    access: &AccessRights,
    (stated, command_id): (wire::new_observation::Reader<'_>, &str),
) -> Result<PendingObservation, Failure> {
    let content = digest(stated)?;
    let once = !command_id.is_empty();
    let origin = Origin {
        source: access.source.clone(),
        command_id: if once { CommandId::new(command_id) } else { service.question().command_id },
        content,
        message: None,
    };
    let observations = vec![observation(service, &origin, stated)?];
    Ok(PendingObservation { origin, observations, once })
}

fn digest(stated: wire::new_observation::Reader<'_>) -> Result<MessageDigest, Failure> {
    let allocator = HeapAllocator::new().first_segment_words(FIRST_SEGMENT_WORDS);
    let mut canonical = Builder::new(allocator);
    canonical.set_root_canonical(stated)?;
    match &canonical.get_segments_for_output()[..] {
        [segment] => Ok(MessageDigest::of(segment)),
        _ => Err(Failure::bad_request("the observation is too large")),
    }
}

fn short<'a>(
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
    let system = short(coded.get_system(), TEXT_BYTES_MAX)?;
    Ok(Code {
        code: short(coded.get_code(), TEXT_BYTES_MAX)?.to_owned(),
        system: if system.is_empty() { LOINC_SYSTEM } else { system }.to_owned(),
        display: short(coded.get_display(), TEXT_BYTES_MAX)?.to_owned(),
    })
}

fn observation(
    service: &Service,
    origin: &Origin,
    stated: wire::new_observation::Reader<'_>,
) -> Result<Observation, Failure> {
    let code = code(stated.get_code()?)?;
    if code.code.is_empty() {
        return Err(Failure::bad_request("an observation has a code"));
    }
    let measure = Measure::from_code(&code.system, &code.code);
    let mut issues = Vec::new();
    let (value, measured) = value(stated, (measure, &code), &mut issues)?;
    let device = short(stated.get_device(), TEXT_BYTES_MAX)?;
    let encounter = short(stated.get_encounter(), TEXT_BYTES_MAX)?;
    Ok(Observation {
        id: id(short(stated.get_id(), TEXT_BYTES_MAX)?, origin)?,
        code,
        category: short(stated.get_category(), TEXT_BYTES_MAX)?.to_owned(),
        value,
        measured,
        effective_at: time("effectiveAtUnixMicros", stated.get_effective_at_unix_micros())?,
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

/// The id as stated, or one made from the name of the command, so that a repeat has the same.
fn id(stated: &str, origin: &Origin) -> Result<ObservationId, Failure> {
    if stated.is_empty() {
        let name = format!("{}\n{}", origin.source, origin.command_id);
        let digest = MessageDigest::of(name.as_bytes()).to_hex();
        return Ok(ObservationId::new(&digest[..20]));
    }
    let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'.' || byte == b'-';
    if stated.len() > ID_BYTES_MAX || !stated.bytes().all(is_safe) {
        return Err(Failure::bad_request("an id has up to 64 letters, digits, dots and hyphens"));
    }
    Ok(ObservationId::new(stated))
}

type ObservedValue = (ObservationValue, Option<(Measure, Decimal)>);

fn value(
    stated: wire::new_observation::Reader<'_>,
    (measure, code_of): (Option<Measure>, &Code),
    issues: &mut Vec<ErrorCode>,
) -> Result<ObservedValue, Failure> {
    use wire::new_observation::value::Which;
    let level = |text: &str| {
        let is_level = measure == Some(Measure::Consciousness);
        let level = is_level.then(|| Acvpu::from_text(text)).flatten()?;
        Some((Measure::Consciousness, Decimal::from(level.number())))
    };
    match stated.get_value().which()? {
        Which::Unset(()) => Err(Failure::bad_request("an observation has a value")),
        Which::Quantity(quantity) => {
            let quantity = quantity?;
            // What was never set reads as 0, and that is a heart rate too.
            if !quantity.has_value() {
                return Err(Failure::bad_request("quantity.value is missing"));
            }
            let number = decimal(quantity.get_value()?)?;
            let unit = short(quantity.get_unit(), TEXT_BYTES_MAX)?.to_owned();
            let measured = measured((measure, code_of), number, &unit, issues)?;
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
            let text = short(text, VALUE_TEXT_BYTES_MAX)?;
            if text.is_empty() {
                return Err(Failure::bad_request("the text of the value is missing"));
            }
            Ok((ObservationValue::Text(Phi::new(text.to_owned())), level(text)))
        }
    }
}

/// A unit that does not convert is the caller's mistake and refused, and so is none where several
/// are usual; a value that no living person has is kept, marked, and never scored.
fn measured(
    (measure, code): (Option<Measure>, &Code),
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
            let reason = "quantity.unit is missing, and several units are usual for the code";
            Err(Failure::new(ErrorCode::ClinicalUnit, reason))
        }
        Err(MeasureError::Implausible) => {
            issues.push(ErrorCode::ClinicalImplausible);
            Ok(None)
        }
    }
}

/// Reads a number.
pub(crate) fn decimal(reader: wire::decimal::Reader<'_>) -> Result<Decimal, Failure> {
    let out_of_range = || Failure::bad_request("a number has up to 96 bits and 28 digits");
    let magnitude = i128::from(reader.get_low()) | (i128::from(reader.get_high()) << 64);
    let scale = u32::from(reader.get_scale());
    let mut number =
        Decimal::try_from_i128_with_scale(magnitude, scale).map_err(|_| out_of_range())?;
    if !number.is_zero() {
        number.set_sign_negative(reader.get_is_negative());
    }
    Ok(number)
}

/// Records an observation and waits until that is durable (ACK-1).
pub(crate) async fn submit(
    service: &Service,
    access: &AccessRights,
    (patient, taken): (EntityId, PendingObservation),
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
    let came = (access.source.as_str(), "Observation");
    arrivals::note_taken(&service.gateway, &access.caller, came);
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

/// Takes and submits; what cannot be taken is refused and audited (AUD-1).
pub(crate) async fn observe(
    service: &Service,
    access: &AccessRights,
    (whom, taken): (&PatientRef, Result<PendingObservation, Failure>),
) -> Result<RecordedObservation, Failure> {
    let asked = (&*access.caller, AuditAction::Create);
    let work = async |patient| match taken {
        Ok(taken) => submit(service, access, (patient, taken)).await,
        Err(failure) => {
            let what = (patient, AuditAction::Create, OPERATION);
            Err(service.refuse(&access.caller, what, failure).await)
        }
    };
    whom.about(service, asked, work).await
}

impl RecordedObservation {
    /// Whether an earlier command had the effect.
    pub(crate) const fn is_repeat(&self) -> bool {
        self.repeated
    }

    /// Fills the receipt.
    pub(crate) fn write(&self, mut receipt: wire::receipt::Builder<'_>) {
        receipt.set_sequence(self.sequence);
        receipt.set_repeated(self.repeated);
        receipt.set_recorded(self.changes.observations_recorded > 0);
        if !self.changes.scores.is_empty() {
            let mut scores = receipt.reborrow().init_scores(show::count(self.changes.scores.len()));
            for (place, score) in (0..).zip(&self.changes.scores) {
                show::score(scores.reborrow().get(place), score);
            }
        }
        if !self.changes.alerts.is_empty() {
            let mut alerts = receipt.reborrow().init_alerts(show::count(self.changes.alerts.len()));
            for (place, alert) in (0..).zip(&self.changes.alerts) {
                show::alert(alerts.reborrow().get(place), alert);
            }
        }
        if !self.issues.is_empty() {
            let mut issues = receipt.init_issues(show::count(self.issues.len()));
            for (place, issue) in (0..).zip(&self.issues) {
                issues.set(place, issue.as_str());
            }
        }
    }
}
