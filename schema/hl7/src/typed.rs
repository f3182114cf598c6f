//! Maps the segments and fields of a message to the domain types of `schema-types`.
//!
//! All ADT events, ORU R01, R30, R31 and R32, and the types in [`OTHER_MESSAGE_TYPES`] are
//! accepted. An unparsable field is skipped with a warning and does not affect other fields. A
//! message fails only if it cannot be processed at all, for example because no patient can be
//! identified. Consistency with the patient's stored data is not checked here.

mod adt;
mod code;
mod containment;
mod event;
mod observation;
mod person;
mod result_name;
mod unit;
mod value;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use schema_types::clinical::{Movement, Observation, Provenance, VisitName};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EncounterId, MessageDigest, ObservationId, TenantId};
use schema_types::patient::{DemographicsPatch, Identifier};
use schema_types::phi::Phi;
use schema_types::source::SourceProfile;
use schema_types::time::Timestamp;

use crate::error::{Hl7Error, MessagePosition};
use crate::header::Header;
use crate::limits::CONTROL_ID_BYTES_MAX;
use crate::message::{FieldPart, Message, Segment};
use crate::time::{SourceZone, TimeValue, parse_time_before, parse_time_in};

pub use result_name::Collection;

/// The inputs that the decoder needs in addition to the message, all passed as plain data (TIME-1).
#[derive(Debug, Clone)]
pub struct DecodeContext {
    /// The tenant that owns the message.
    pub tenant: TenantId,
    /// The digest of the archived raw bytes, for provenance.
    pub digest: MessageDigest,
    /// The time the message was received. No event in it can be later.
    pub received_at: Timestamp,
    /// The time zone for values without an offset.
    pub zone: SourceZone,
    /// The sending system's settings, such as its default units and assigning authority names.
    pub profile: Arc<SourceProfile>,
}

/// A decoded message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DecodedMessage {
    /// The header.
    pub header: Header,
    /// The decoded content.
    pub payload: MessageContent,
    /// Warnings about content that was skipped or reinterpreted, at most
    /// [`crate::limits::WARNINGS_MAX`].
    pub warnings: Vec<Hl7Error>,
    /// Assigning authorities for which the message gives both the namespace id and the universal
    /// id, as in `NORTH&1.2.276.0.76&ISO`.
    pub authorities: Vec<AuthorityNames>,
    /// The time zone used for the message's times that have no offset.
    pub zone: SourceZone,
}

/// Two names of one assigning authority.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthorityNames {
    /// HD.1.
    pub namespace: String,
    /// HD.2: an OID, a URI or a domain.
    pub universal: String,
}

/// The content of a decoded message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MessageContent {
    /// One entry per patient, with an ADT event, a demographics update or both. A bed swap has two
    /// entries.
    Adt(Vec<Adt>),
    /// Patient records are merged.
    Merge {
        /// The event time (EVN-6, else EVN-2, else MSH-7).
        event_at: Timestamp,
        /// One entry per pair of records, in message order. Never empty.
        merges: Vec<RecordMerge>,
    },
    /// A37: two linked records are unlinked.
    Unlink {
        /// The event time (EVN-6, else EVN-2, else MSH-7).
        event_at: Timestamp,
        /// The first PID.
        first: Box<PatientIdentity>,
        /// The second PID.
        second: Box<PatientIdentity>,
    },
    /// Observations grouped by patient, in message order. Never empty. Used for ORU, OUL and all
    /// other messages that identify a patient.
    Observations(Vec<Results>),
    /// A message without a patient, such as an internal laboratory order or a master file. It is
    /// only archived.
    Archived,
    /// The message contains nothing that Medulla stores.
    Nothing,
}

/// The ADT content for one patient.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adt {
    /// The person.
    pub patient: PatientIdentity,
    /// The event time (EVN-6, else EVN-2, else MSH-7).
    pub event_at: Timestamp,
    /// The encounter and its ADT event, or `None` if no encounter changes.
    pub movement: Option<(EncounterId, Movement)>,
    /// The encounter's identifier as given in the message.
    pub visit: VisitName,
    /// The previous encounter identifier (MRG-5), if the event changes the visit number.
    pub former_visit: Option<(EncounterId, VisitName)>,
    /// Observations included in the same message.
    pub observations: Vec<Observation>,
    /// Security labels of the encounter, or else of the patient (ARV-3), sorted and deduplicated.
    pub labels: Vec<String>,
}

/// The observations for one patient.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Results {
    /// The person.
    pub patient: PatientIdentity,
    /// The observations in message order; may be empty.
    pub observations: Vec<Observation>,
    /// The encounter's identifier as given in the message.
    pub visit: VisitName,
    /// Alternative ids under which earlier messages may have reported the same results.
    pub other_names: BTreeMap<ObservationId, Vec<ObservationId>>,
    /// Data that distinguishes each result from those of other specimen collections with the same
    /// order number.
    pub collections: BTreeMap<ObservationId, Collection>,
    /// Results that are confirmed without being resent (status `U`). Their stored values are
    /// unchanged.
    pub confirmed: Vec<ObservationId>,
    /// Security labels for all of the results (ARV-3) in FHIR format, sorted and deduplicated.
    pub labels: Vec<String>,
    /// The encounter that the message refers to.
    pub encounter: Option<EncounterId>,
    /// The 1-based sequence numbers of the PID segments for this patient.
    pub pids: Vec<usize>,
}

/// A merge of two patient records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordMerge {
    /// The surviving record (PID-3).
    pub survivor: PatientIdentity,
    /// The record that is merged into the survivor (MRG-1, MRG-4).
    pub retired: PatientIdentity,
    /// Whether this changes the identifier of one record instead of merging two.
    pub is_renumbering: bool,
}

/// The patient's identifiers and demographics as given in a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PatientIdentity {
    /// The key to use if a new record is created, derived from the first entry of `numbers`.
    pub key: Phi<String>,
    /// The patient's own identifiers, most reliable first: medical record numbers of the sending
    /// facility, then other medical record numbers, then the rest in message order.
    pub numbers: Vec<Identifier>,
    /// The demographics update, including all identifiers in the message. Empty fields are left
    /// unchanged and `""` clears a field.
    pub patch: DemographicsPatch,
    /// The source timestamp of the demographics (EVN-2, else MSH-7, else the event time).
    pub stated_at: Timestamp,
}

/// The versions of the standard.
pub const VERSIONS: [&str; 14] = [
    "2.1", "2.2", "2.3", "2.3.1", "2.4", "2.5", "2.5.1", "2.6", "2.7", "2.7.1", "2.8", "2.8.1",
    "2.8.2", "2.9",
];

/// Accepted message types other than ADT and results: orders and order responses, dispensing,
/// vaccinations, appointments, documents, billing, referrals, problems, goals and master files.
/// Their observations are processed as in ORU. Their other content is not decoded here.
pub const OTHER_MESSAGE_TYPES: [&str; 39] = [
    "BAR", "DFT", "MDM", "MFN", "OMB", "OMD", "OMG", "OMI", "OML", "OMN", "OMP", "OMS", "OPL",
    "ORB", "ORD", "ORG", "ORI", "ORL", "ORM", "ORN", "ORP", "ORR", "ORS", "PGL", "PPP", "PPR",
    "PPV", "RAS", "RDE", "RDS", "REF", "RGV", "RRA", "RRD", "RRE", "RRG", "RRI", "SIU", "VXU",
];

/// A predicate that decides whether an OBX segment is a patient result.
pub type IsResult<'a> = dyn Fn(&Segment<'_>) -> bool + 'a;

/// Decodes a message.
///
/// # Errors
/// Returns `MED-HL7-006` to `009` or `014`. [`Hl7Error::refusal`] determines the ACK code.
pub fn decode(message: &Message, context: &DecodeContext) -> Result<DecodedMessage, Hl7Error> {
    decode_where(message, context, &|_| true)
}

/// Like [`decode`], but skips the OBX segments that `is_result` rejects, such as the text of a
/// document.
///
/// # Errors
/// As [`decode`].
pub fn decode_where(
    message: &Message,
    context: &DecodeContext,
    is_result: &IsResult<'_>,
) -> Result<DecodedMessage, Hl7Error> {
    decode_with_header(Header::of(message, &context.zone), message, context, is_result)
}

/// Like [`decode_where`], but uses a header that was already parsed in the context's time zone.
///
/// # Errors
/// As [`decode`].
pub fn decode_with_header(
    header: Header,
    message: &Message,
    context: &DecodeContext,
    is_result: &IsResult<'_>,
) -> Result<DecodedMessage, Hl7Error> {
    check_header(&header, &context.profile)?;
    let decoder = Decoder { is_result, ..Decoder::new(message, context, &header) };
    decoder.check_version();
    let payload = match (header.message_type.as_str(), header.trigger.as_str()) {
        ("ADT", trigger) => decoder.adt(trigger)?,
        // Without a PID there is no patient record to update.
        (other, _) if OTHER_MESSAGE_TYPES.contains(&other) && message.segment("PID").is_none() => {
            MessageContent::Archived
        }
        _ => decoder.results()?,
    };
    let Decoder { warnings, authorities, zone, .. } = decoder;
    let (warnings, authorities) = (warnings.into_inner(), authorities.into_inner());
    Ok(DecodedMessage { header, payload, warnings, authorities, zone })
}

/// Returns whether this message type and trigger event are supported.
#[must_use]
pub fn is_supported(message_type: &str, trigger: &str) -> bool {
    match message_type {
        "ADT" => event::meaning(trigger).is_some(),
        "ORU" => matches!(trigger, "R01" | "R30" | "R31" | "R32"),
        "OUL" => matches!(trigger, "R21" | "R22" | "R23" | "R24"),
        other => OTHER_MESSAGE_TYPES.contains(&other),
    }
}

fn check_header(header: &Header, profile: &SourceProfile) -> Result<(), Hl7Error> {
    let msh = MessagePosition::segment("MSH", 1);
    // HL7 table 0103: training, debugging, non-production testing, validation.
    let is_marked = |id: &&str| header.processing_id.trim().eq_ignore_ascii_case(id);
    if profile.is_test || ["T", "D", "N", "V"].iter().any(is_marked) {
        let reason = "the message is for training or testing and is not recorded";
        return Err(Hl7Error::new(ErrorCode::Hl7NotProduction, msh.with_field(11), reason));
    }
    if header.message_type.is_empty() || header.trigger.is_empty() {
        return Err(Hl7Error::field_missing(msh.with_field(9)));
    }
    if !is_supported(&header.message_type, &header.trigger) {
        let reason = "this message type or trigger event is not supported";
        let position = msh.with_field(9);
        return Err(Hl7Error::new(ErrorCode::Hl7UnsupportedEvent, position, reason));
    }
    if !header.version.is_empty() && !header.version.starts_with("2") {
        let reason = "this version is not supported";
        return Err(Hl7Error::new(ErrorCode::Hl7Version, msh.with_field(12), reason));
    }
    if header.control_id.len() > CONTROL_ID_BYTES_MAX {
        return Err(Hl7Error::data_type(msh.with_field(10), "the control id is too long"));
    }
    Ok(())
}

/// A message being decoded.
struct Decoder<'m> {
    message: &'m Message,
    context: &'m DecodeContext,
    header: &'m Header,
    zone: SourceZone,
    sent_at: Option<Timestamp>,
    warnings: RefCell<Vec<Hl7Error>>,
    authorities: RefCell<Vec<AuthorityNames>>,
    is_result: &'m IsResult<'m>,
}

impl<'m> Decoder<'m> {
    fn new(message: &'m Message, context: &'m DecodeContext, header: &'m Header) -> Self {
        let zone = context.zone;
        let mut decoder = Self {
            message,
            context,
            header,
            zone,
            sent_at: None,
            warnings: RefCell::default(),
            authorities: RefCell::default(),
            is_result: &|_| true,
        };
        let Some(msh) = message.segment("MSH") else { return decoder };
        decoder.record_authority(&msh.field(4).repetition(1), [1, 2]);
        let text = msh.field(7).repetition(1).component(1).value();
        if let Some(at) = decoder.time(&msh, 7) {
            decoder.sent_at = Some(at);
            decoder.zone = zone_of(&text, at, zone);
        }
        decoder
    }

    /// Records a warning about unparsable content. The message is accepted without that content.
    fn warn(&self, warning: Hl7Error) {
        warning.add_to(&mut self.warnings.borrow_mut());
    }

    fn check_version(&self) {
        let version = self.header.version.as_str();
        if !version.is_empty() && !VERSIONS.contains(&version) {
            let position = MessagePosition::segment("MSH", 1).with_field(12);
            let reason = "the version is not a standard HL7 v2 version";
            self.warn(Hl7Error::new(ErrorCode::Hl7Version, position, reason));
        }
    }

    /// Records that two components of an HD value are names of the same assigning authority.
    fn record_authority(&self, named: &FieldPart<'_>, [namespace, universal]: [usize; 2]) {
        let (namespace, universal) =
            (named.component(namespace).value(), named.component(universal).value());
        self.record_authority_names(namespace, universal);
    }

    fn record_authority_names(&self, namespace: String, universal: String) {
        if namespace.is_empty() || universal.is_empty() {
            return;
        }
        let names = AuthorityNames { namespace, universal };
        let mut known = self.authorities.borrow_mut();
        if !known.contains(&names) {
            known.push(names);
        }
    }

    /// Parses a field as a time. Returns `None` if the time is unknown, and also adds a warning if
    /// it is invalid.
    fn time(&self, segment: &Segment<'_>, field: usize) -> Option<Timestamp> {
        let text = segment.field(field).repetition(1).component(1).value();
        let limit = self.sent_at.unwrap_or(self.context.received_at);
        match parse_time_before(&text, &self.zone, limit) {
            TimeValue::Time(time) => Some(time.at),
            TimeValue::Unknown => None,
            TimeValue::Unreadable(reason) => {
                self.warn(Hl7Error::data_type(segment.position().with_field(field), reason));
                None
            }
        }
    }

    /// Parses a field as an event time. A future time indicates a wrong clock or time zone and is
    /// replaced by the time of receipt.
    fn past_time(&self, segment: &Segment<'_>, field: usize) -> Option<Timestamp> {
        let at = self.time(segment, field)?;
        Some(self.clamp_to_received(at, segment.position().with_field(field)))
    }

    fn clamp_to_received(&self, at: Timestamp, position: MessagePosition) -> Timestamp {
        let received_at = self.context.received_at;
        if at.micros_since(received_at) <= crate::limits::CLOCK_AHEAD_MICROS_MAX {
            return at;
        }
        let reason = "the time is in the future; the time of receipt is used instead";
        self.warn(Hl7Error::new(ErrorCode::ClinicalFuture, position, reason));
        received_at
    }

    /// Returns the event time: EVN-6, else EVN-2, else MSH-7, else the time of receipt.
    fn event_at(&self) -> Timestamp {
        let evn = self.message.segment("EVN");
        let stated =
            evn.and_then(|evn| [6, 2].into_iter().find_map(|field| self.past_time(&evn, field)));
        stated.unwrap_or_else(|| self.clamped_sent_at())
    }

    /// Returns MSH-7 as a fallback for the event time, or the time of receipt if MSH-7 is missing
    /// or in the future.
    fn clamped_sent_at(&self) -> Timestamp {
        let position = MessagePosition::segment("MSH", 1).with_field(7);
        let sent = self.sent_at.map(|at| self.clamp_to_received(at, position));
        sent.unwrap_or(self.context.received_at)
    }

    /// Returns the source timestamp of the PID data: EVN-2, else MSH-7, else `event_at`.
    fn stated_at(&self, event_at: Timestamp) -> Timestamp {
        let recorded = self.message.segment("EVN").and_then(|evn| self.past_time(&evn, 2));
        recorded.or(self.sent_at).unwrap_or(event_at)
    }

    /// Returns the provenance of a segment. Its position is written as `PV1`, or with the sequence
    /// number for a repeating segment, as in `OBX-3`.
    fn provenance(&self, position: MessagePosition) -> Provenance {
        let name = position.segment.map(|name| name.to_string()).unwrap_or_default();
        let place = if name == "OBX" || position.sequence > 1 {
            format!("{name}-{}", position.sequence)
        } else {
            name
        };
        let source = self.header.source.clone();
        Provenance { source, message: self.context.digest, position: place }
    }
}

/// Returns the time zone for the other times in a message. An offset in MSH-7 applies to the entire
/// message. If it equals the offset of the source's configured zone at that time, the configured
/// zone is used instead.
fn zone_of(text: &str, at: Timestamp, zone: SourceZone) -> SourceZone {
    let TimeValue::Time(stated) = parse_time_in(text, &zone) else { return zone };
    let Some(minutes) = stated.offset_minutes else { return zone };
    let sign = text.rfind(['+', '-']).unwrap_or(text.len());
    let is_own = matches!(
        parse_time_before(text[..sign].trim_end_matches(['Z', 'z']), &zone, at),
        TimeValue::Time(local) if local.at == at
    );
    if is_own { zone } else { SourceZone::fixed(minutes) }
}
