//! The memory budget of a message. Results, repetitions, components and formatting escapes take
//! only a few bytes on the wire but expand into much larger values when the message is mapped.

use schema_budget::{Budget, OverBudget, PARSED_ALLOWANCE_BYTES};

use super::{Message, too_large};
use crate::error::{Hl7Error, MessagePosition};
use crate::limits::ESCAPE_REPEAT_MAX;

/// Estimated memory for a repetition that is mapped to a separate element or result.
const ELEMENT_BYTES: usize = 4_096;
/// Estimated memory for an OBX segment mapped to a result.
const RESULT_BYTES: usize = 1_536;
/// Estimated memory for a repetition that is a line of text or a row of a waveform.
const LINE_BYTES: usize = 64;
/// Estimated memory for a component or subcomponent, such as a waveform sample.
const COMPONENT_BYTES: usize = 8;
/// Number of copies of a text that are in memory while the text is being stored.
const TEXT_COPIES: usize = 10;
/// Value types for which each repetition becomes a separate result.
const SPLIT_TYPES: [&str; 6] = ["NM", "SN", "CE", "CWE", "CNE", "CF"];

/// Counts the characters inserted by formatting escapes such as `\.sp9\`.
fn count_inserted_chars(text: &str, escape: u8) -> usize {
    let counts = text.split(char::from(escape)).filter_map(|piece| {
        let count = piece.strip_prefix(".sp").or_else(|| piece.strip_prefix(".sk"))?;
        count.trim().parse::<usize>().ok()
    });
    counts.map(|count| count.min(ESCAPE_REPEAT_MAX)).sum()
}

/// Rejects a message whose estimated memory use exceeds the budget for its size.
pub(super) fn check(message: &Message) -> Result<(), Hl7Error> {
    if message.text.len() <= PARSED_ALLOWANCE_BYTES / ELEMENT_BYTES {
        return Ok(());
    }
    let delimiters = message.delimiters;
    let mut budget = Budget::for_input(message.text.len());
    for segment in message.segments() {
        let is_result = segment.is("OBX");
        let is_text = segment.is("NTE")
            || is_result
                && !SPLIT_TYPES.contains(&segment.field(2).value().to_uppercase().as_str());
        let repetition = if is_text { LINE_BYTES } else { ELEMENT_BYTES };
        let cost = |byte: u8| match byte {
            _ if byte == delimiters.repetition => repetition,
            _ if byte == delimiters.component || byte == delimiters.subcomponent => COMPONENT_BYTES,
            _ => 0,
        };
        let total = segment.body().bytes().map(cost).sum::<usize>()
            + usize::from(is_result) * RESULT_BYTES
            + count_inserted_chars(segment.body(), delimiters.escape) * TEXT_COPIES;
        if budget.charge(total).is_err() {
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
        assert!(parse(&format!("OBX|1|TX|1||{}", "~".repeat(300_000))).is_err());
        assert!(parse(&format!("OBX|1|CE|1||{}", "code^text^L~".repeat(10_000))).is_err());
        assert!(parse(&format!("OBX|1|FT|1||{}", r"a\.sp99\".repeat(20_000))).is_err());
        assert!(parse(&"OBX|1|NM|1||1\r".repeat(20_000)).is_err());
        assert!(parse(&format!("OBX|1|TX|1||{}", "a line of a report~".repeat(20_000))).is_ok());
        assert!(parse(&format!("OBX|1|NA|1||{}", "512^".repeat(100_000))).is_ok());
    }
}
