//! The memory budget of a message. Segments and fields have limits of their own; repetitions and
//! components cost one byte each to send and become values when the message is mapped.

use schema_budget::{Budget, OverBudget, PARSED_ALLOWANCE_BYTES};

use super::{Message, too_large};
use crate::error::{Hl7Error, MessagePosition};

/// Estimated bytes of a repetition that becomes a FHIR element: a name, address or identifier.
const ELEMENT_BYTES: usize = 4_096;
/// Estimated bytes of a repetition in OBX or NTE: a line of text or a channel of a waveform.
const LINE_BYTES: usize = 128;
/// Estimated bytes of a component or subcomponent, such as a sample of a waveform.
const COMPONENT_BYTES: usize = 24;

/// Rejects a message with too many repetitions or components for its size.
pub(super) fn check(message: &Message) -> Result<(), Hl7Error> {
    if message.text.len() <= PARSED_ALLOWANCE_BYTES / ELEMENT_BYTES {
        return Ok(());
    }
    let delimiters = message.delimiters;
    let mut budget = Budget::for_input(message.text.len());
    for segment in message.segments() {
        let is_text = segment.is("OBX") || segment.is("NTE");
        let repetition = if is_text { LINE_BYTES } else { ELEMENT_BYTES };
        let cost = |byte: u8| match byte {
            _ if byte == delimiters.repetition => repetition,
            _ if byte == delimiters.component || byte == delimiters.subcomponent => COMPONENT_BYTES,
            _ => 0,
        };
        if budget.charge(segment.body().bytes().map(cost).sum()).is_err() {
            let (sequence, segment) = (segment.sequence(), Some(segment.name()));
            let position = MessagePosition { segment, sequence, ..MessagePosition::default() };
            return Err(Hl7Error { position, ..too_large(OverBudget::REASON) });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use schema_types::error_code::ErrorCode;

    use super::*;

    fn parse(segment: &str) -> Result<Message, Hl7Error> {
        Message::parse_text(&format!("MSH|^~\\&|A|B|||20260101||ORU^R01|1|P|2.5\r{segment}\r"))
    }

    #[test]
    fn very_many_repetitions_are_rejected_and_long_reports_are_not() {
        let error = parse(&format!("PID|1||1||{}", "a~".repeat(10_000))).unwrap_err();
        assert_eq!(error.code, ErrorCode::Hl7TooLarge);
        assert!(error.to_string().contains("PID"), "{error}");
        assert!(parse(&format!("OBX|1|TX|1||{}", "~".repeat(200_000))).is_err());
        assert!(parse(&format!("OBX|1|TX|1||{}", "a line of a report~".repeat(20_000))).is_ok());
        assert!(parse(&format!("OBX|1|NA|1||{}", "512^".repeat(100_000))).is_ok());
    }
}
