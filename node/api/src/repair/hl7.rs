//! Repairs of HL7 v2 messages, one field at a time. All other bytes are preserved.

use node_gateway::context::Gateway;
use node_hl7::message::decode_errors;
use schema_hl7::{Hl7Error, MessagePosition, SegmentName};
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use super::text::{hl7_time, number};
use super::{EDITS_MAX, Edit, Fix, Repair, VALUE_BYTES_MAX, combine_fixes};

/// Returns a repair that fixes all errors in a message, or `None`.
pub(super) async fn suggest(gateway: &Gateway, raw: &[u8]) -> Option<Repair> {
    let found = decode_errors(gateway, raw).await;
    if found.is_empty() || found.len() > EDITS_MAX {
        return None;
    }
    let fixes: Option<Vec<Fix>> = found.iter().map(|fault| fix(raw, fault)).collect();
    combine_fixes(fixes?)
}

fn fix(raw: &[u8], fault: &Hl7Error) -> Option<Fix> {
    if fault.code != ErrorCode::Hl7DataType {
        return None;
    }
    let place = fault.position;
    let was = FieldSpan::of(raw, place)?.text(raw)?.to_owned();
    let edit = |place: MessagePosition, was: String, becomes: String| Edit {
        place: place.to_string(),
        was,
        becomes: Value::from(becomes),
    };
    let is_value = place.segment.is_some_and(|name| name.as_str() == "OBX") && place.field == 5;
    if !is_value {
        let becomes = hl7_time(&was)?;
        let description = "HL7 times start with the year and have no separators";
        return Some(("date-order", description, edit(place, was, becomes)));
    }
    if let Some(becomes) = number(&was) {
        let description = "HL7 numbers use a decimal point and no thousands separators";
        return Some(("decimal-point", description, edit(place, was, becomes)));
    }
    let text_of = |field| FieldSpan::of(raw, place.with_field(field))?.text(raw);
    let unit = text_of(6).unwrap_or_default();
    let unit = unit.split('^').next().unwrap_or_default().trim();
    if let Some(becomes) = was.trim().strip_suffix(unit).filter(|_| !unit.is_empty()) {
        let becomes = number(becomes)?;
        let description = "the unit belongs in its own field, which already contains it";
        return Some(("unit-in-value", description, edit(place, was, becomes)));
    }
    let is_word =
        !was.bytes().any(|one| one.is_ascii_digit()) && was.chars().any(char::is_alphabetic);
    let kind = text_of(2).filter(|kind| is_word && *kind == "NM")?;
    let description = "a text result has the type ST, not NM";
    Some(("text-result", description, edit(place.with_field(2), kind.to_owned(), "ST".to_owned())))
}

/// The byte range of a field in a message.
struct FieldSpan {
    begin: usize,
    end: usize,
    separator: u8,
}

impl FieldSpan {
    fn text<'a>(&self, raw: &'a [u8]) -> Option<&'a str> {
        std::str::from_utf8(raw.get(self.begin..self.end)?).ok()
    }

    fn of(raw: &[u8], place: MessagePosition) -> Option<Self> {
        let is_line_end = |byte: &u8| matches!(byte, b'\r' | b'\n');
        let start = raw.windows(3).position(|name| name == b"MSH")?;
        let separator = *raw.get(start + 3)?;
        let (mut line, mut seen) = (start, 0);
        while line < raw.len() {
            let end = raw[line..].iter().position(is_line_end).map_or(raw.len(), |end| line + end);
            if SegmentName::at_start_of(&raw[line..end]) == place.segment {
                seen += 1;
            }
            if seen == place.sequence.max(1) {
                // The separator itself is MSH-1.
                let is_header = raw[line..].starts_with(b"MSH");
                let number = place.field.checked_sub(usize::from(is_header))?;
                return Self::in_line(line, end, raw, separator, number);
            }
            line = end + 1;
        }
        None
    }

    fn in_line(line: usize, end: usize, raw: &[u8], separator: u8, number: usize) -> Option<Self> {
        let mut begin = line;
        for _ in 0..number {
            begin += raw[begin..end].iter().position(|byte| *byte == separator)? + 1;
        }
        let length = raw[begin..end].iter().position(|byte| *byte == separator);
        Some(Self { begin, end: length.map_or(end, |length| begin + length), separator })
    }
}

/// Parses a position such as `OBX[3]-5`.
fn position(place: &str) -> Option<MessagePosition> {
    let (segment, field) = place.split_once('-')?;
    let field = field.split('.').next()?.parse().ok().filter(|field| *field > 0)?;
    let (name, sequence) = match segment.split_once('[') {
        Some((name, rest)) => (name, rest.strip_suffix(']')?.parse().ok()?),
        None => (segment, 1),
    };
    let position = MessagePosition::segment(name, sequence);
    position.segment?;
    Some(position.with_field(field))
}

/// Replaces the value of one field in the message.
///
/// # Errors
/// Returns a message if the edit cannot be applied.
pub(super) fn apply(raw: &[u8], edit: &Edit) -> Result<Vec<u8>, String> {
    let place = position(&edit.place).ok_or("an HL7 v2 position must have the form OBX[2]-5")?;
    let field = FieldSpan::of(raw, place).ok_or("the message has no such field")?;
    let value = match &edit.becomes {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
            edit.becomes.to_string()
        }
    };
    let breaks = |one: u8| one == field.separator || one.is_ascii_control();
    if value.len() > VALUE_BYTES_MAX || value.bytes().any(breaks) {
        return Err(
            "the value is too long, or contains a field separator or control character".to_owned()
        );
    }
    if !value.is_ascii() && std::str::from_utf8(raw).is_err() {
        return Err(
            "the message is not in UTF-8, so non-ASCII characters cannot be inserted".to_owned()
        );
    }
    Ok([&raw[..field.begin], value.as_bytes(), &raw[field.end..]].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    const RAW: &[u8] = b"MSH|^~\\&|LAB|N|M|H|2026||ORU^R01|7|P|2.5.1\rPID|1||4711\r\
        OBX|1|NM|a||1\rOBX|2|NM|b||1.234,5|mg\r";

    fn changed(place: &str, becomes: &str) -> Result<String, String> {
        let edit =
            Edit { place: place.to_owned(), was: String::new(), becomes: Value::from(becomes) };
        apply(RAW, &edit).map(|bytes| String::from_utf8(bytes).unwrap())
    }

    #[test]
    fn edit_changes_one_field_and_preserves_the_rest() {
        let found = changed("OBX[2]-5", "1234.5").unwrap();
        assert_eq!(found, String::from_utf8_lossy(RAW).replace("1.234,5", "1234.5"));
        assert!(changed("MSH-12", "2.4").unwrap().contains("|P|2.4\rPID"));
        assert!(changed("PID-3", "4712").unwrap().contains("PID|1||4712\r"));
        for wrong in ["OBX[3]-5", "OBX[2]-9", "OBX", "OBX-0", "x"] {
            assert!(changed(wrong, "1").is_err(), "{wrong}");
        }
        assert!(changed("OBX[2]-5", "1|2").is_err() && changed("OBX[2]-5", "1\r2").is_err());
    }

    #[test]
    fn unambiguous_errors_are_repaired() {
        let fault = |place: &str, reason| Hl7Error::data_type(position(place).unwrap(), reason);
        let (name, _, edit) = fix(RAW, &fault("OBX[2]-5", "no number")).unwrap();
        assert_eq!((name, edit.becomes), ("decimal-point", Value::from("1234.5")));
        let with = |value: &str| String::from_utf8_lossy(RAW).replace("1.234,5", value);
        let of = |value: &str| {
            let raw = with(value);
            fix(raw.as_bytes(), &fault("OBX[2]-5", "no number")).map(|(name, _, edit)| {
                (name, edit.place, edit.becomes.as_str().unwrap_or_default().to_owned())
            })
        };
        assert_eq!(of("4,9 mg"), Some(("unit-in-value", "OBX[2]-5".into(), "4.9".into())));
        assert_eq!(of("negative"), Some(("text-result", "OBX[2]-2".into(), "ST".into())));
        assert_eq!(of("1,234"), None, "a thousand, or a bit more than one");
        assert_eq!(of("about 5"), None);
    }
}
