//! HL7 v2 acknowledgements (ACKs): MSH, MSA and, for errors, ERR in the format of the sender's
//! version.
//!
//! The gateway decides when to send an ACK. `AA` is sent only after the commit (ACK-1).

use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;

use crate::charset::Charset;
use crate::delimiters::Delimiters;
use crate::error::{AckRefusal, Hl7Error, MessagePosition};
use crate::header::Header;
use crate::limits::ACK_TEXT_CHARACTERS_MAX;
use crate::message::escape;
use crate::time::format_utc;
use crate::typed::VERSIONS;

/// The acknowledgement code (MSA-1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AckCode {
    /// The message was accepted.
    Accept,
    /// The content is invalid.
    Error,
    /// The message was rejected regardless of its content, or cannot be processed now.
    Reject,
    /// Enhanced mode: the message is stored durably.
    CommitAccept,
    /// Enhanced mode: the message was not stored because its content is invalid.
    CommitError,
    /// Enhanced mode: the message was rejected regardless of its content, or cannot be processed
    /// now.
    CommitReject,
}

impl AckCode {
    /// Returns `AA`, `AE` or `AR`, or `CA`, `CE` or `CR` for an accept acknowledgement.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Accept => "AA",
            Self::Error => "AE",
            Self::Reject => "AR",
            Self::CommitAccept => "CA",
            Self::CommitError => "CE",
            Self::CommitReject => "CR",
        }
    }

    /// Returns the accept acknowledgement code for the same outcome.
    #[must_use]
    pub const fn commit(self) -> Self {
        match self {
            Self::Accept | Self::CommitAccept => Self::CommitAccept,
            Self::Error | Self::CommitError => Self::CommitError,
            Self::Reject | Self::CommitReject => Self::CommitReject,
        }
    }

    const fn is_success(self) -> bool {
        matches!(self, Self::Accept | Self::CommitAccept)
    }
}

impl From<AckRefusal> for AckCode {
    fn from(refusal: AckRefusal) -> Self {
        match refusal {
            AckRefusal::Error => Self::Error,
            AckRefusal::Reject => Self::Reject,
            AckRefusal::Understood => Self::Accept,
        }
    }
}

/// An error or warning reported in an ACK.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AckProblem<'a> {
    /// The stable code.
    pub code: ErrorCode,
    /// The position in the message, if applicable.
    pub position: MessagePosition,
    /// A description of the problem, without patient data.
    pub reason: &'a str,
    /// Whether the message was accepted despite the problem.
    pub is_warning: bool,
}

impl<'a> From<&'a Hl7Error> for AckProblem<'a> {
    fn from(error: &'a Hl7Error) -> Self {
        let Hl7Error { code, position, reason, refusal: _ } = *error;
        Self { code, position, reason, is_warning: false }
    }
}

/// The content of an ACK to encode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Acknowledgement<'a> {
    /// MSA-1.
    pub code: AckCode,
    /// MSA-3 of an ACK without problems, for example `duplicate`. May be empty.
    pub note: &'a str,
    /// MSH-10 of the ACK, unique among the ACKs that Medulla sends.
    pub control_id: &'a str,
    /// MSH-7 of the ACK.
    pub at: Timestamp,
    /// The problems to report. Empty for a plain `AA`.
    pub problems: &'a [AckProblem<'a>],
}

/// Encodes an ACK, without MLLP framing. If there is no request header, the receiver fields and
/// MSA-2 are empty.
#[must_use]
pub fn acknowledge(request: Option<&Header>, answer: &Acknowledgement<'_>) -> Vec<u8> {
    let delimiters = request.map_or(Delimiters::STANDARD, |header| header.delimiters);
    let version = request.map_or("2.5.1", ack_version);
    let writer = AckWriter { delimiters, text: String::new() };
    let text = writer.write(request, answer, version);
    let charset = request.map_or(Charset::UTF_8, |header| header.charset);
    charset.encode(&text).unwrap_or_else(|| {
        let ascii = |next: char| u8::try_from(next).ok().filter(u8::is_ascii).unwrap_or(b'?');
        text.chars().map(ascii).collect()
    })
}

/// Returns the acknowledgements that the sender requested for `outcome` (`AA`, `AE` or `AR`), in
/// sending order: none, one or two. A rejected message gets only the accept acknowledgement, if one
/// was requested (HL7 2.9.3).
#[must_use]
pub fn requested_acks(header: Option<&Header>, outcome: AckCode) -> Vec<AckCode> {
    let Some(header) = header.filter(|header| is_enhanced(header)) else { return vec![outcome] };
    let success = outcome.is_success();
    let accept = is_ack_requested(&header.accept_acknowledgement, success);
    let application = application_ack_wanted(header, success) && (success || !accept);
    let accept = accept.then_some(outcome.commit());
    accept.into_iter().chain(application.then_some(outcome)).collect()
}

/// Returns whether the sender receives exactly one acknowledgement for every outcome.
#[must_use]
pub fn expects_single_ack(header: &Header) -> bool {
    let outcomes = [AckCode::Accept, AckCode::Error, AckCode::Reject];
    outcomes.iter().all(|outcome| requested_acks(Some(header), *outcome).len() == 1)
}

/// Returns whether MSH-15 or MSH-16 requests enhanced mode.
fn is_enhanced(header: &Header) -> bool {
    !header.accept_acknowledgement.is_empty() || !header.application_acknowledgement.is_empty()
}

/// Returns whether the sender requests an application acknowledgement (MSH-16). This is always true
/// in original mode (MSH-15 and MSH-16 empty).
#[must_use]
pub fn application_ack_wanted(header: &Header, success: bool) -> bool {
    !is_enhanced(header) || is_ack_requested(&header.application_acknowledgement, success)
}

/// Evaluates an acknowledgement condition from HL7 table 0155. An unknown condition gets an ACK,
/// because the sender may be waiting for one.
fn is_ack_requested(condition: &str, success: bool) -> bool {
    match condition.to_ascii_uppercase().as_str() {
        "" | "NE" => false,
        "ER" => !success,
        "SU" => success,
        _ => true,
    }
}

/// Splits a response into its consecutive messages, each of which is sent in its own frame. A
/// response to a batch is not split.
pub fn messages(answer: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = answer;
    std::iter::from_fn(move || {
        let begins_next = |part: &[u8]| part == b"\rMSH";
        let is_single = !rest.starts_with(b"MSH");
        let next = rest.windows(4).position(begins_next).filter(|_| !is_single);
        let (message, others) = rest.split_at(next.map_or(rest.len(), |at| at + 1));
        rest = others;
        (!message.is_empty()).then_some(message)
    })
}

/// Maps the error codes that senders can act on to HL7 table 0357. All other codes are reported as
/// internal errors.
const CONDITIONS: [(ErrorCode, &str, &str); 21] = [
    (ErrorCode::Hl7NotAMessage, "100", "Segment sequence error"),
    (ErrorCode::Hl7Delimiters, "102", "Data type error"),
    (ErrorCode::Hl7Frame, "100", "Segment sequence error"),
    (ErrorCode::Hl7TooLarge, "104", "Value too long"),
    (ErrorCode::Hl7Encoding, "102", "Data type error"),
    (ErrorCode::Hl7UnsupportedEvent, "201", "Unsupported event code"),
    (ErrorCode::Hl7Version, "203", "Unsupported version id"),
    (ErrorCode::Hl7NotProduction, "202", "Unsupported processing id"),
    (ErrorCode::Hl7SegmentMissing, "100", "Segment sequence error"),
    (ErrorCode::Hl7FieldMissing, "101", "Required field missing"),
    (ErrorCode::Hl7DataType, "102", "Data type error"),
    (ErrorCode::Hl7ControlIdReused, "205", "Duplicate key identifier"),
    (ErrorCode::Hl7Batch, "100", "Segment sequence error"),
    (ErrorCode::Hl7Segment, "100", "Segment sequence error"),
    (ErrorCode::ClinicalFuture, "102", "Data type error"),
    (ErrorCode::PatientUnknown, "204", "Unknown key identifier"),
    (ErrorCode::PatientAmbiguous, "204", "Unknown key identifier"),
    (ErrorCode::PatientMerge, "204", "Unknown key identifier"),
    (ErrorCode::CommandIdReused, "205", "Duplicate key identifier"),
    (ErrorCode::PatientLink, "204", "Unknown key identifier"),
    (ErrorCode::PatientMismatch, "204", "Unknown key identifier"),
];

/// Returns the condition code and text from HL7 table 0357.
#[must_use]
pub fn condition(code: ErrorCode) -> (&'static str, &'static str) {
    let known = CONDITIONS.iter().find(|(known, _, _)| *known == code);
    known.map_or(("207", "Application internal error"), |(_, number, text)| (*number, *text))
}

fn ack_version(header: &Header) -> &str {
    if VERSIONS.contains(&header.version.as_str()) { &header.version } else { "2.5.1" }
}

/// Returns MSH-18 for the ACK. It echoes the sender's value, except that UTF-16 and UTF-32 are
/// replaced by UTF-8.
fn ack_charset(header: &Header) -> String {
    let declared = &header.raw_charset;
    let is_wide = ["UTF-16", "UTF-32"].iter().any(|form| declared.contains(form));
    if is_wide { "UNICODE UTF-8".to_owned() } else { declared.clone() }
}

struct AckWriter {
    delimiters: Delimiters,
    text: String,
}

impl AckWriter {
    fn write(
        mut self,
        request: Option<&Header>,
        answer: &Acknowledgement<'_>,
        version: &str,
    ) -> String {
        self.header(request, answer, version);
        let control_id = request.map_or("", |header| header.control_id.as_str());
        let has_error_segment = version_at_least_2_5(version);
        let text = if has_error_segment || answer.problems.is_empty() {
            self.escaped(answer.note)
        } else {
            self.summary(answer.problems)
        };
        let control_id = self.escaped(control_id);
        self.segment("MSA", &[answer.code.as_str().to_owned(), control_id, text]);
        for problem in answer.problems {
            if has_error_segment {
                self.segment("ERR", &self.error(problem));
            } else if !problem.is_warning {
                // Before version 2.5, ERR has no severity field to mark a warning.
                self.segment("ERR", &self.legacy_error_fields(problem));
            }
        }
        self.text
    }

    fn header(&mut self, request: Option<&Header>, answer: &Acknowledgement<'_>, version: &str) {
        let empty = || [String::new(), String::new(), String::new(), String::new()];
        let [application, facility, to_application, to_facility] =
            request.map_or_else(empty, |header| header.raw_parties.clone());
        let trigger = request.map(|header| self.escaped(&header.trigger)).unwrap_or_default();
        let kind = if trigger.is_empty() {
            "ACK".to_owned()
        } else {
            self.components(&["ACK", &trigger, "ACK"])
        };
        let processing = request.map(|header| header.processing_id.as_str());
        let processing = self.escaped(processing.filter(|id| !id.is_empty()).unwrap_or("P"));
        let charset = request.map(ack_charset).unwrap_or_default();
        let mut fields = vec![self.delimiters.encoding_characters()];
        // The sender becomes the receiver.
        fields.extend([to_application, to_facility, application, facility]);
        fields.extend([format_utc(answer.at), String::new(), kind]);
        fields.extend([self.escaped(answer.control_id), processing, version.to_owned()]);
        fields.extend(std::iter::repeat_n(String::new(), 5));
        fields.push(charset);
        self.segment("MSH", &fields);
    }

    /// Builds the ERR fields for version 2.5 and later: location, condition, severity, Medulla
    /// error code and texts.
    fn error(&self, problem: &AckProblem<'_>) -> Vec<String> {
        let (number, text) = condition(problem.code);
        let severity = if problem.is_warning { "W" } else { "E" };
        let code = self.components(&[problem.code.as_str(), &self.escaped(problem.reason), "L"]);
        vec![
            String::new(),
            self.location(&problem.position),
            self.components(&[number, text, "HL70357"]),
            severity.to_owned(),
            code,
            String::new(),
            self.escaped(&problem.position.to_string()),
            self.escaped(problem.reason),
        ]
    }

    /// Builds ERR-1 for versions before 2.5, which combines location and condition.
    fn legacy_error_fields(&self, problem: &AckProblem<'_>) -> Vec<String> {
        let (number, text) = condition(problem.code);
        let separator = char::from(self.delimiters.subcomponent);
        let condition = format!("{number}{separator}{text}{separator}HL70357");
        let MessagePosition { segment, sequence, field, .. } = problem.position;
        let name = segment.map(|name| name.to_string()).unwrap_or_default();
        let format_index =
            |number: usize| if number == 0 { String::new() } else { number.to_string() };
        vec![self.components(&[&name, &format_index(sequence), &format_index(field), &condition])]
    }

    fn location(&self, position: &MessagePosition) -> String {
        let Some(name) = position.segment else { return String::new() };
        let numbers = [position.sequence, position.field, position.repetition, position.component];
        let mut parts = vec![name.to_string()];
        parts.extend(numbers.iter().map(ToString::to_string).take_while(|text| text != "0"));
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        self.components(&parts)
    }

    /// Summarises as many problems as fit in MSA-3, and always the first.
    fn summary(&self, problems: &[AckProblem<'_>]) -> String {
        let mut text = String::new();
        for problem in problems {
            let AckProblem { code, position, reason, .. } = problem;
            let one = format!("{code} at {position}: {reason}");
            let length = text.chars().count() + one.chars().count() + 2;
            if !text.is_empty() && length > ACK_TEXT_CHARACTERS_MAX {
                break;
            }
            text.push_str(if text.is_empty() { "" } else { "; " });
            text.push_str(&one);
        }
        self.escaped(&text)
    }

    fn components(&self, components: &[&str]) -> String {
        components.join(char::from(self.delimiters.component).encode_utf8(&mut [0; 4]))
    }

    fn escaped(&self, text: &str) -> String {
        escape(text, &self.delimiters)
    }

    fn segment(&mut self, name: &str, fields: &[String]) {
        self.text.push_str(name);
        let used = fields.iter().rposition(|field| !field.is_empty()).map_or(0, |last| last + 1);
        for field in &fields[..used] {
            self.text.push(char::from(self.delimiters.field));
            self.text.push_str(field);
        }
        self.text.push('\r');
    }
}

fn version_at_least_2_5(version: &str) -> bool {
    !matches!(version, "2.1" | "2.2" | "2.3" | "2.3.1" | "2.4")
}
