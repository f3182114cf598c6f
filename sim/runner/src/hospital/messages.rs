//! Generates random HL7 v2 messages together with their expected meaning.

use std::sync::Arc;

use schema_env::Rng;
use schema_hl7::time::SourceZone;
use schema_hl7::typed::{Adt, Results};
use schema_hl7::{DecodeContext, Message, MessageContent, decode};
use schema_types::Decimal;
use schema_types::clinical::{MovementKind, ObservationStatus};
use schema_types::ids::{EntityId, EntityKind, MessageDigest, TenantId};
use schema_types::measure::Measure;
use schema_types::time::Timestamp;
use sim_checks::{OperationKind, ReportedValue};
use sim_world::fake::SeededRng;
use sim_world::time::WORLD_BEGINS_UNIX_MICROS;

use super::{CANARY, GARBLED};

/// The kind of message to generate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MessageKind {
    /// Vital signs of a patient.
    Vitals,
    /// Vital signs of a critically ill patient.
    Critical,
    /// A temperature in Fahrenheit.
    Fahrenheit,
    /// An admission (A01).
    Admit,
    /// A transfer to another bed (A02).
    Transfer,
    /// A discharge (A03).
    Discharge,
    /// An update of patient information (A08).
    Update,
    /// A merge of two records of the same patient (A40).
    Merge {
        /// The record that is retired.
        retired: u64,
    },
    /// An unmerge (A37).
    Unmerge {
        /// The record that becomes active again.
        retired: u64,
    },
}

/// A message with its expected meaning.
#[derive(Debug, Clone)]
pub(crate) struct SentMessage {
    pub(crate) control_id: String,
    pub(crate) bytes: Vec<u8>,
    pub(crate) patient: EntityId,
    pub(crate) kind: OperationKind,
    /// Further commands that result from the same message, by entity and command id.
    pub(crate) further: Vec<(EntityId, String)>,
}

/// The sender and patient of a message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MessageSubject<'a> {
    pub(crate) system: &'a str,
    pub(crate) number: u64,
    pub(crate) patient: u64,
    pub(crate) now_micros: u64,
}

const SECOND_MICROS: i64 = 1_000_000;

const DAY_SECONDS: i64 = 86_400;
/// The per mille of vital sign reports that are several days old.
const OLD_PERMILLE: u64 = 60;
/// Maximum age of such reports, in days.
const OLD_DAYS_MAX: u64 = 4;

/// The senders' time zones, in hours east of UTC.
const ZONES: [i64; 3] = [0, 2, -5];
/// The per mille of vital sign reports that contain an already withdrawn result.
const WITHDRAWN_PERMILLE: u64 = 60;

/// Formats a wall-clock time as `yyyymmddhhmmss`.
fn stamp(wall_micros: i64) -> String {
    let since = (wall_micros - WORLD_BEGINS_UNIX_MICROS).div_euclid(SECOND_MICROS);
    let (days, rest) = (since.div_euclid(DAY_SECONDS), since.rem_euclid(DAY_SECONDS));
    // Runs last less than a day and refer only to 1 January 2026 and the days just before it.
    let day = if days < 0 { 20_251_232 + days } else { 20_260_101 + days };
    format!("{day}{:02}{:02}{:02}", rest / 3_600, rest / 60 % 60, rest % 60)
}

/// A result: its LOINC or local code, measure, value and unit.
type ResultCode = (&'static str, Measure, String, &'static str);

fn critical_results(rng: &SeededRng) -> Vec<ResultCode> {
    let whole = |from: u64, spread: u64| (from + rng.below(spread)).to_string();
    vec![
        ("9279-1", Measure::RespiratoryRate, whole(26, 10), "/min"),
        ("59408-5", Measure::OxygenSaturation, whole(80, 10), "%"),
        ("8480-6", Measure::SystolicPressure, whole(75, 14), "mm[Hg]"),
        ("8867-4", Measure::HeartRate, whole(132, 20), "/min"),
        ("8310-5", Measure::BodyTemperature, "34".to_owned(), "Cel"),
        ("8462-4", Measure::DiastolicPressure, whole(45, 5), "mm[Hg]"),
    ]
}

fn results(rng: &SeededRng) -> Vec<ResultCode> {
    let whole = |from: u64, spread: u64| (from + rng.below(spread)).to_string();
    let tenths = |from: u64, spread: u64| {
        let tenths = from + rng.below(spread);
        format!("{}.{}", tenths / 10, tenths % 10)
    };
    vec![
        ("9279-1", Measure::RespiratoryRate, whole(8, 18), "/min"),
        ("59408-5", Measure::OxygenSaturation, whole(90, 11), "%"),
        ("8480-6", Measure::SystolicPressure, whole(88, 60), "mm[Hg]"),
        ("8867-4", Measure::HeartRate, whole(40, 92), "/min"),
        ("8310-5", Measure::BodyTemperature, whole(35, 5), "Cel"),
        ("8462-4", Measure::DiastolicPressure, whole(50, 40), "mm[Hg]"),
        ("3151-8", Measure::OxygenFlow, (rng.below(2) * rng.below(6)).to_string(), "L/min"),
        (OXYGEN_SCALE, Measure::OxygenScale, whole(1, 2), ""),
        ("9269-2", Measure::GlasgowComaScale, whole(8, 8), "{score}"),
        ("6690-2", Measure::WhiteCells, whole(2, 14), "10*9/L"),
        ("2160-0", Measure::Creatinine, tenths(6, 16), "mg/dL"),
    ]
}

/// A measured value, in the unit of its measure.
type Measured = (Measure, Decimal);

/// The local code of a setting chosen by clinicians. It is not a LOINC measurement.
const OXYGEN_SCALE: &str = "oxygen-scale";

/// Returns OBR and OBX segments for vital signs, and the values that they contain.
fn vitals(rng: &SeededRng, at: &str, is_critical: bool) -> (String, Vec<Measured>) {
    let values = if is_critical { critical_results(rng) } else { results(rng) };
    let kinds = values.len() as u64;
    let (first, count) =
        if is_critical { (0, kinds) } else { (rng.below(kinds), 1 + rng.below(6)) };
    let mut lines = format!("OBR|1|||85353-1^Vital signs^LN|||{at}\r");
    let mut measured = Vec::new();
    for index in 0..count {
        let at_value = usize::try_from((first + index) % kinds).unwrap_or(0);
        let (code, measure, value, unit) = &values[at_value];
        measured.extend(value.parse().ok().map(|value| (*measure, value)));
        let system = if *code == OXYGEN_SCALE { "MEDULLA" } else { "LN" };
        lines.push_str(&format!(
            "OBX|{}|NM|{code}^{}^{system}||{value}|{unit}^^UCUM|||||F|||{at}\r",
            index + 1,
            measure.label()
        ));
    }
    if rng.chance_permille(WITHDRAWN_PERMILLE) {
        lines.push_str(&format!(
            "OBX|{}|NM|2823-3^Potassium^LN||7.9|mmol/L^^UCUM|||||D|||{at}\r",
            count + 1
        ));
    }
    (lines, measured)
}

/// Returns segments for a temperature in Fahrenheit, and its value in Celsius.
fn fahrenheit(rng: &SeededRng, at: &str) -> (String, Vec<Measured>) {
    let celsius = Decimal::from(35 + rng.below(5));
    let value = celsius * Decimal::new(18, 1) + Decimal::from(32);
    let lines = format!(
        "OBR|1|||8310-5^Body temperature^LN|||{at}\r\
         OBX|1|NM|8310-5^Body temperature^LN||{value}|Fahrenheit|||||F|||{at}\r"
    );
    (lines, vec![(Measure::BodyTemperature, celsius)])
}

/// Returns the message type, trigger event and structure (MSH-9).
const fn event(kind: MessageKind) -> &'static str {
    match kind {
        MessageKind::Vitals | MessageKind::Critical | MessageKind::Fahrenheit => "ORU^R01^ORU_R01",
        MessageKind::Admit => "ADT^A01^ADT_A01",
        MessageKind::Transfer => "ADT^A02^ADT_A02",
        MessageKind::Discharge => "ADT^A03^ADT_A03",
        MessageKind::Update => "ADT^A08^ADT_A01",
        MessageKind::Merge { .. } => "ADT^A40^ADT_A39",
        MessageKind::Unmerge { .. } => "ADT^A37^ADT_A37",
    }
}

fn person(patient: u64) -> String {
    // For every third patient, an insurance number is the first identifier.
    let insurance =
        if patient.is_multiple_of(3) { format!("I{patient}^^^PAYER^MA~") } else { String::new() };
    format!("PID|1||{insurance}{patient}^^^H^MR||{CANARY}{patient}^Pat||19600101|F\r")
}

/// Generates a message.
pub(crate) fn generate_message(
    rng: &SeededRng,
    about: MessageSubject<'_>,
    kind: MessageKind,
) -> Option<SentMessage> {
    let MessageSubject { system, number, patient, now_micros } = about;
    // Date the message one second ago. Some messages are up to 30 minutes older, and some vital
    // signs are several days older.
    let now = WORLD_BEGINS_UNIX_MICROS + i64::try_from(now_micros).unwrap_or(0);
    let late = i64::try_from(rng.below(1_800)).unwrap_or(0) * SECOND_MICROS;
    let late = if rng.chance_permille(200) { late } else { 0 };
    let is_old = kind == MessageKind::Vitals && rng.chance_permille(OLD_PERMILLE);
    let days = if is_old { 1 + rng.below(OLD_DAYS_MAX) } else { 0 };
    let old = i64::try_from(days).unwrap_or(0) * DAY_SECONDS * SECOND_MICROS;
    let at_micros = now - SECOND_MICROS - late - old;
    // Only the header specifies the time zone, which applies to all times in the message.
    let zone = ZONES[usize::try_from(rng.below(3)).unwrap_or(0)];
    let stamp = |micros: i64| stamp(micros + zone * 3_600 * SECOND_MICROS);
    let at = stamp(at_micros);
    let mut measured = Vec::new();
    // Other systems use the same control ids, so an id is unique only together with its source.
    let control_id = format!("M{number}");
    let (bed, ward) = (rng.below(6), rng.below(3));
    let body = match kind {
        MessageKind::Vitals | MessageKind::Critical | MessageKind::Fahrenheit => {
            let (lines, reported) = if kind == MessageKind::Fahrenheit {
                fahrenheit(rng, &at)
            } else {
                vitals(rng, &at, kind == MessageKind::Critical)
            };
            measured = reported;
            lines
        }
        MessageKind::Admit
        | MessageKind::Transfer
        | MessageKind::Discharge
        | MessageKind::Update => {
            let left = if kind == MessageKind::Transfer { "W9^R1^B1^H" } else { "" };
            format!(
                "PV1|1|I|W{ward}^R1^B{bed}^H|||{left}|||||||||||||V{patient}\
                 |||||||||||||||||||||||||{at}\r"
            )
        }
        MessageKind::Merge { retired } => format!("MRG|{retired}^^^H^MR\r"),
        MessageKind::Unmerge { retired } => person(retired),
    };
    let event = event(kind);
    let event_segment = if event.starts_with("ADT") {
        let trigger = event.get(4..7)?;
        // Send the event time either in EVN-6, with the current time in EVN-2, or in EVN-2 alone.
        match rng.chance_permille(500) {
            true => format!("EVN|{trigger}|{}||||{at}\r", stamp(now - SECOND_MICROS)),
            false => format!("EVN|{trigger}|{at}\r"),
        }
    } else {
        String::new()
    };
    let text = format!(
        "MSH|^~\\&|{system}|H|MEDULLA|H|{at}{zone:+03}00||{event}|{control_id}|P|2.5.1\r\
         {event_segment}\
         {}{body}",
        person(patient)
    );
    let sent_message = decode_sent_message(text.into_bytes(), control_id, now)?;
    assert_eq!(
        sent_message.patient.key(),
        format!("H.{patient}"),
        "the message was decoded with a different patient"
    );
    let at = at_micros.div_euclid(SECOND_MICROS) * SECOND_MICROS;
    let ward = format!("W{ward}");
    assert_decoded_as_intended(
        &sent_message.kind,
        kind,
        Timestamp::from_unix_micros(at),
        &ward,
        &measured,
    );
    Some(sent_message)
}

/// Asserts that a message decodes to what it was generated from, because the checkers rely on the
/// decoded form.
fn assert_decoded_as_intended(
    read: &OperationKind,
    kind: MessageKind,
    at: Timestamp,
    ward: &str,
    measured: &[Measured],
) {
    match read {
        OperationKind::Observe(observed) => {
            let values = observed.iter().map(|one| (one.measure, one.value));
            assert!(
                values.eq(measured.iter().copied()),
                "the results were decoded with different values"
            );
            let is_then = observed.iter().all(|one| one.effective_at == at);
            assert!(is_then, "the results were decoded with a different time");
        }
        OperationKind::Move { movement, .. } => {
            let meant = match kind {
                MessageKind::Admit => MovementKind::Admit,
                MessageKind::Transfer => MovementKind::Transfer,
                MessageKind::Discharge => MovementKind::Discharge,
                MessageKind::Update
                | MessageKind::Vitals
                | MessageKind::Critical
                | MessageKind::Fahrenheit
                | MessageKind::Merge { .. }
                | MessageKind::Unmerge { .. } => MovementKind::Update,
            };
            assert_eq!(movement.kind, meant, "the ADT event was decoded with a different kind");
            assert_eq!(movement.at, at, "the ADT event was decoded with a different time");
            let place = movement.location.as_ref().map(|place| place.ward.as_str());
            assert_eq!(place, Some(ward), "the ADT event was decoded with a different ward");
        }
        OperationKind::Change | OperationKind::Part { .. } | OperationKind::Read => {}
    }
}

/// Generates bytes that are not an acceptable message.
pub(crate) fn garbled_message(rng: &SeededRng) -> Vec<u8> {
    let head = format!("MSH|^~\\&|{GARBLED}|H|MEDULLA|H|");
    match rng.below(4) {
        // No patient and no control id.
        0 => format!("{head}20260101||ORU^R01^ORU_R01||P|2.5.1\rPID|1\r").into_bytes(),
        1 => format!("{head}20260101||ZZZ^Z99|{}|P|2.5.1\r", rng.below(1_000)).into_bytes(),
        2 => format!("{head}yesterday||ADT^A01^ADT_A01|G|P|9.9\rPID|1||1^^^H^MR\r").into_bytes(),
        // Not HL7, and without any byte that would end an MLLP frame.
        _ => (0..1 + rng.below(200)).map(|_| b' ' + rng.next_u64().to_le_bytes()[0] % 95).collect(),
    }
}

/// Decodes a message on the client side to determine its expected meaning.
fn decode_sent_message(bytes: Vec<u8>, control_id: String, now: i64) -> Option<SentMessage> {
    let message = Message::parse(&bytes).ok()?;
    let tenant = TenantId::new("default");
    let context = DecodeContext {
        tenant: tenant.clone(),
        digest: MessageDigest::of(&bytes),
        received_at: Timestamp::from_unix_micros(now),
        zone: SourceZone::UTC,
        profile: Arc::default(),
    };
    let incoming = decode(&message, &context).ok()?;
    let entity = |key: &str| EntityId::new(tenant.clone(), EntityKind::Patient, key);
    let mut further = Vec::new();
    let (patient, kind) = match incoming.payload {
        MessageContent::Observations(people) => {
            let Results { patient, observations, .. } = people.into_iter().next()?;
            let valid =
                observations.into_iter().filter(|one| one.status != ObservationStatus::Withdrawn);
            let observed = valid.filter_map(|observation| {
                let (measure, value) = observation.measured?;
                let (observation, effective_at) = (observation.id, observation.effective_at);
                Some(ReportedValue { observation, measure, value, effective_at })
            });
            (entity(patient.key.expose()), OperationKind::Observe(observed.collect()))
        }
        MessageContent::Adt(people) => {
            let Adt { patient, movement, .. } = people.into_iter().next()?;
            let kind = match movement {
                Some((encounter, movement)) => {
                    OperationKind::Move { encounter, movement: Box::new(movement) }
                }
                None => OperationKind::Change,
            };
            (entity(patient.key.expose()), kind)
        }
        MessageContent::Merge { merges, .. } => {
            let merge = merges.first()?;
            let survivor = entity(merge.survivor.key.expose());
            // Both records first receive the demographics, then one is merged into the other.
            further.push((entity(merge.retired.key.expose()), format!("{control_id}.1")));
            further.push((survivor.clone(), format!("{control_id}.2")));
            (survivor, OperationKind::Change)
        }
        MessageContent::Unlink { first, second, .. } => {
            let other = entity(second.key.expose());
            (entity(first.key.expose()), OperationKind::Part { other })
        }
        MessageContent::Archived | MessageContent::Nothing => return None,
    };
    Some(SentMessage { control_id, bytes, patient, kind, further })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_before_the_simulation_start_are_formatted() {
        let day = DAY_SECONDS * SECOND_MICROS;
        let cases = [(0, "20260101000000"), (-1, "20251231235959"), (-day, "20251231000000")];
        for (micros, formatted) in cases {
            assert_eq!(stamp(WORLD_BEGINS_UNIX_MICROS + micros), formatted);
        }
        let days = stamp(WORLD_BEGINS_UNIX_MICROS - 4 * day + SECOND_MICROS);
        assert_eq!(days, "20251228000001");
    }

    #[test]
    fn every_message_kind_can_be_decoded() {
        let kinds = [
            MessageKind::Vitals,
            MessageKind::Critical,
            MessageKind::Fahrenheit,
            MessageKind::Admit,
            MessageKind::Transfer,
            MessageKind::Discharge,
            MessageKind::Update,
            MessageKind::Merge { retired: 8 },
            MessageKind::Unmerge { retired: 8 },
        ];
        let rng = SeededRng::new(1);
        for kind in kinds {
            let about =
                MessageSubject { system: "LAB", number: 1, patient: 7, now_micros: 5_000_000 };
            let sent_message = generate_message(&rng, about, kind).unwrap();
            match sent_message.kind {
                OperationKind::Observe(observed) => assert!(!observed.is_empty()),
                OperationKind::Move { .. } => assert_ne!(kind, MessageKind::Vitals),
                OperationKind::Part { .. } => assert!(matches!(kind, MessageKind::Unmerge { .. })),
                OperationKind::Change => {
                    assert!(!matches!(kind, MessageKind::Vitals | MessageKind::Admit))
                }
                OperationKind::Read => panic!("no message is a read"),
            }
            let is_merge = matches!(kind, MessageKind::Merge { .. });
            assert_eq!(sent_message.further.len(), if is_merge { 2 } else { 0 });
        }
    }
}
