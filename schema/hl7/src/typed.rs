//! The meaning of a message: from segments and fields to the words of `schema-types`.
//!
//! Every ADT event, ORU R01, R30, R31, R32 and the types in [`OTHERS`] are taken. What one field
//! says that cannot be read is left out with a warning and hides nothing else; an error is what
//! leaves nobody to tell about. Whether the facts make sense together with what is known of the
//! patient is not decided here.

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

/// What the decoder must know beside the message; everything here is data (TIME-1).
#[derive(Debug, Clone)]
pub struct DecodeContext {
    /// Whose message this is.
    pub tenant: TenantId,
    /// The digest of the archived raw bytes, for provenance.
    pub digest: MessageDigest,
    /// When the message arrived: nothing that it tells of happened later.
    pub received_at: Timestamp,
    /// Where times without an offset are local.
    pub zone: SourceZone,
    /// What is known of the sender.
    pub profile: Arc<SourceProfile>,
}

/// A decoded message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DecodedMessage {
    /// The header.
    pub header: Header,
    /// What it reports.
    pub payload: MessageContent,
    /// What could not be read, or not as it stands, at most [`crate::limits::WARNINGS_MAX`].
    pub warnings: Vec<Hl7Error>,
    /// Assigning authorities that the message names twice: `NORTH&1.2.276.0.76&ISO`.
    pub authorities: Vec<AuthorityNames>,
    /// Where the times of the message without an offset are local.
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

/// What a message reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MessageContent {
    /// ADT, per person: a movement, new data, or both. Two people for a swap of beds.
    Adt(Vec<Adt>),
    /// Records of one person are joined.
    Merge {
        /// When (EVN-6, else EVN-2, else MSH-7).
        event_at: Timestamp,
        /// One per pair of records, in message order; at least one.
        merges: Vec<RecordMerge>,
    },
    /// A37: two records that were joined are separated again.
    Unlink {
        /// When (EVN-6, else EVN-2, else MSH-7).
        event_at: Timestamp,
        /// The first PID.
        first: Box<PatientIdentity>,
        /// The second PID.
        second: Box<PatientIdentity>,
    },
    /// What was observed, per person in message order; at least one. ORU and OUL, and every other
    /// message that names a person.
    Observations(Vec<Results>),
    /// About no person: an order for the laboratory itself, a master file. The message is worth
    /// keeping.
    Archived,
    /// Nothing that is kept here.
    Nothing,
}

/// ADT about one person.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adt {
    /// The person.
    pub patient: PatientIdentity,
    /// When it happened (EVN-6, else EVN-2, else MSH-7).
    pub event_at: Timestamp,
    /// The stay and its movement; `None` when nobody moves.
    pub movement: Option<(EncounterId, Movement)>,
    /// How the message names the stay.
    pub visit: VisitName,
    /// What the stay was called before (MRG-5), when the event gives it another number.
    pub former_visit: Option<(EncounterId, VisitName)>,
    /// What was measured and comes in the same message.
    pub observations: Vec<Observation>,
    /// Security labels of the stay, else of the person (ARV-3): sorted, each once.
    pub labels: Vec<String>,
}

/// What was observed on one person.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Results {
    /// The person.
    pub patient: PatientIdentity,
    /// The observations in message order; may be empty.
    pub observations: Vec<Observation>,
    /// How the message names the stay.
    pub visit: VisitName,
    /// Other names that earlier messages may have given to the same results.
    pub other_names: BTreeMap<ObservationId, Vec<ObservationId>>,
    /// What distinguishes results from those of other collections under the same order number.
    pub collections: BTreeMap<ObservationId, Collection>,
    /// Results that are confirmed without being sent again (status `U`): the value is the one
    /// known.
    pub confirmed: Vec<ObservationId>,
    /// Security labels of all of them (ARV-3), as FHIR has them: sorted, each once.
    pub labels: Vec<String>,
    /// The stay that the message names.
    pub encounter: Option<EncounterId>,
    /// Which PID segments are about the person, from 1.
    pub pids: Vec<usize>,
}

/// One join of two records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordMerge {
    /// The record that stays in use (PID-3).
    pub survivor: PatientIdentity,
    /// The record that is retired into it (MRG-1, MRG-4).
    pub retired: PatientIdentity,
    /// Whether it is one record with another number from now on, not two.
    pub is_renumbering: bool,
}

/// Who the message is about and what it says about the person.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PatientIdentity {
    /// The name of a record made for this person, from the number that comes first in `numbers`.
    pub key: Phi<String>,
    /// The person's own numbers, those first that lead to the record with most certainty: record
    /// numbers of the sender's facility, other record numbers, the others in message order.
    pub numbers: Vec<Identifier>,
    /// What is said about the person, with every number stated: empty fields keep, `""` clears.
    pub patch: DemographicsPatch,
    /// When the source said it (EVN-2, else MSH-7, else the event's time).
    pub stated_at: Timestamp,
}

/// The versions of the standard.
pub const VERSIONS: [&str; 14] = [
    "2.1", "2.2", "2.3", "2.3.1", "2.4", "2.5", "2.5.1", "2.6", "2.7", "2.7.1", "2.8", "2.8.1",
    "2.8.2", "2.9",
];

/// Types of messages about patients beside movements and results: orders and the answers to them,
/// dispensing, vaccinations, appointments, documents, billing, referrals, problems and goals; and
/// master files. What is measured in them counts as in ORU; what else they say is not decoded here.
pub const OTHERS: [&str; 39] = [
    "BAR", "DFT", "MDM", "MFN", "OMB", "OMD", "OMG", "OMI", "OML", "OMN", "OMP", "OMS", "OPL",
    "ORB", "ORD", "ORG", "ORI", "ORL", "ORM", "ORN", "ORP", "ORR", "ORS", "PGL", "PPP", "PPR",
    "PPV", "RAS", "RDE", "RDS", "REF", "RGV", "RRA", "RRD", "RRE", "RRG", "RRI", "SIU", "VXU",
];

/// Whether an OBX segment is a result of the person.
pub type IsResult<'a> = dyn Fn(&Segment<'_>) -> bool + 'a;

/// Decodes a message.
///
/// # Errors
/// `MED-HL7-006` to `009` and `014`; see [`Hl7Error::refusal`] for the answer.
pub fn decode(message: &Message, context: &DecodeContext) -> Result<DecodedMessage, Hl7Error> {
    decode_where(message, context, &|_| true)
}

/// [`decode`] of a message in which some OBX segments are no results, such as the text of a
/// document.
///
/// # Errors
/// As [`decode`].
pub fn decode_where(
    message: &Message,
    context: &DecodeContext,
    is_result: &IsResult<'_>,
) -> Result<DecodedMessage, Hl7Error> {
    decode_under(Header::of(message, &context.zone), message, context, is_result)
}

/// [`decode_where`] of a message whose header was read already, in the zone of the context.
///
/// # Errors
/// As [`decode`].
pub fn decode_under(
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
        // Without a person there is nobody whose record could change.
        (other, _) if OTHERS.contains(&other) && message.segment("PID").is_none() => {
            MessageContent::Archived
        }
        _ => decoder.results()?,
    };
    let Decoder { warnings, authorities, zone, .. } = decoder;
    let (warnings, authorities) = (warnings.into_inner(), authorities.into_inner());
    Ok(DecodedMessage { header, payload, warnings, authorities, zone })
}

/// Whether messages of this type and trigger are taken.
#[must_use]
pub fn is_supported(message_type: &str, trigger: &str) -> bool {
    match message_type {
        "ADT" => event::meaning(trigger).is_some(),
        "ORU" => matches!(trigger, "R01" | "R30" | "R31" | "R32"),
        "OUL" => matches!(trigger, "R21" | "R22" | "R23" | "R24"),
        other => OTHERS.contains(&other),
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
        decoder.note_authority(&msh.field(4).repetition(1), [1, 2]);
        let text = msh.field(7).repetition(1).component(1).value();
        if let Some(at) = decoder.time(&msh, 7) {
            decoder.sent_at = Some(at);
            decoder.zone = zone_of(&text, at, zone);
        }
        decoder
    }

    /// Notes what could not be read. The message is taken without it.
    fn warn(&self, warning: Hl7Error) {
        warning.add_to(&mut self.warnings.borrow_mut());
    }

    fn check_version(&self) {
        let version = self.header.version.as_str();
        if !version.is_empty() && !VERSIONS.contains(&version) {
            let position = MessagePosition::segment("MSH", 1).with_field(12);
            let reason = "the version is not one of the standard";
            self.warn(Hl7Error::new(ErrorCode::Hl7Version, position, reason));
        }
    }

    /// Notes that the components `parts` of an HD are names of one authority.
    fn note_authority(&self, named: &FieldPart<'_>, [namespace, universal]: [usize; 2]) {
        let (namespace, universal) =
            (named.component(namespace).value(), named.component(universal).value());
        self.note_names(namespace, universal);
    }

    fn note_names(&self, namespace: String, universal: String) {
        if namespace.is_empty() || universal.is_empty() {
            return;
        }
        let names = AuthorityNames { namespace, universal };
        let mut known = self.authorities.borrow_mut();
        if !known.contains(&names) {
            known.push(names);
        }
    }

    /// A field as a time; `None` when nobody knows it. What is no time is left out with a warning.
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

    /// A field as the time of an event. None lies in the future: such a clock or zone is wrong.
    fn past(&self, segment: &Segment<'_>, field: usize) -> Option<Timestamp> {
        let at = self.time(segment, field)?;
        Some(self.not_ahead(at, segment.position().with_field(field)))
    }

    fn not_ahead(&self, at: Timestamp, position: MessagePosition) -> Timestamp {
        let received_at = self.context.received_at;
        if at.micros_since(received_at) <= crate::limits::CLOCK_AHEAD_MICROS_MAX {
            return at;
        }
        let reason = "the time lies in the future; the time of arrival stands for it";
        self.warn(Hl7Error::new(ErrorCode::ClinicalFuture, position, reason));
        received_at
    }

    /// EVN-6, else EVN-2, else MSH-7, else the time of arrival.
    fn event_at(&self) -> Timestamp {
        let evn = self.message.segment("EVN");
        let stated =
            evn.and_then(|evn| [6, 2].into_iter().find_map(|field| self.past(&evn, field)));
        stated.unwrap_or_else(|| self.sent_past())
    }

    /// MSH-7 where it has to stand in for the time of an event.
    fn sent_past(&self) -> Timestamp {
        let position = MessagePosition::segment("MSH", 1).with_field(7);
        let sent = self.sent_at.map(|at| self.not_ahead(at, position));
        sent.unwrap_or(self.context.received_at)
    }

    /// EVN-2, else MSH-7, else `event_at`: when the source stated what PID says.
    fn stated_at(&self, event_at: Timestamp) -> Timestamp {
        let recorded = self.message.segment("EVN").and_then(|evn| self.past(&evn, 2));
        recorded.or(self.sent_at).unwrap_or(event_at)
    }

    /// A segment as `PV1` or, where there can be many, with its number: `OBX-3`.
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

/// The zone of the other times of a message: the offset that MSH-7 states holds for all of it,
/// unless it is the one that the source's own zone has at that time.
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
