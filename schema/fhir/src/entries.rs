//! Counts and locates the entries of a Bundle without parsing it, so that a Bundle over the limit
//! is rejected cheaply. Invalid JSON is left to the parser.

use schema_types::error_code::ErrorCode;

use crate::error::FhirError;
use crate::limits::FhirLimits;

/// The state of the scan.
#[derive(Default)]
struct EntryScan {
    depth: usize,
    entries: usize,
    /// Whether the current array is `Bundle.entry`.
    is_inside: bool,
}

/// Rejects a Bundle with more entries than the limit.
///
/// # Errors
/// Fails with `MED-FHIR-011`. The message includes the limit.
pub fn check_entries(bytes: &[u8], limits: &FhirLimits) -> Result<(), FhirError> {
    let most = limits.bundle_entries_max;
    let mut scan = EntryScan::default();
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        at += 1;
        match byte {
            b'"' => {
                let end = string_end(bytes, at);
                if scan.depth == 1 && bytes.get(at..end) == Some(b"entry") {
                    scan.is_inside = is_list(bytes, end + 1);
                }
                at = end + 1;
            }
            b'{' | b'[' => {
                scan.depth += 1;
                scan.entries += usize::from(scan.is_inside && scan.depth == 3);
            }
            b'}' | b']' => {
                scan.depth = scan.depth.saturating_sub(1);
                scan.is_inside &= scan.depth > 1;
            }
            _ => {}
        }
        if scan.entries > most {
            let reason = format!("a Bundle may have at most {most} entries; send it in parts");
            return Err(FhirError::new(ErrorCode::FhirTooLarge, "Bundle.entry", reason));
        }
    }
    Ok(())
}

/// Returns the text of each entry of a Bundle. The Bundle must be valid JSON.
#[must_use]
pub fn entry_texts(bytes: &[u8]) -> Vec<&[u8]> {
    let (mut texts, mut depth, mut is_inside) = (Vec::new(), 0_usize, false);
    let (mut at, mut start) = (0, 0);
    while let Some(byte) = bytes.get(at) {
        at += 1;
        match byte {
            b'"' => {
                let end = string_end(bytes, at);
                if depth == 1 && is_list(bytes, end + 1) {
                    let literal = bytes.get(at - 1..=end).unwrap_or_default();
                    let name = serde_json::from_slice::<String>(literal);
                    is_inside = name.is_ok_and(|name| name == "entry");
                }
                at = end + 1;
            }
            b',' | b']' if is_inside && depth == 2 => {
                texts.push(bytes[start..at - 1].trim_ascii());
                start = at;
                if *byte == b']' {
                    break;
                }
            }
            b'{' | b'[' => {
                depth += 1;
                start = if depth == 2 { at } else { start };
            }
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    texts.retain(|text| !text.is_empty());
    texts
}

/// Returns the offset of the quote that closes a string.
fn string_end(bytes: &[u8], mut at: usize) -> usize {
    while let Some(byte) = bytes.get(at) {
        match byte {
            b'"' => return at,
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
    bytes.len()
}

/// Returns whether a colon and the start of an array follow.
fn is_list(bytes: &[u8], from: usize) -> bool {
    let rest = bytes.get(from..).unwrap_or_default();
    let mut rest = rest.iter().filter(|byte| !byte.is_ascii_whitespace());
    rest.next() == Some(&b':') && rest.next() == Some(&b'[')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_located() {
        let text = br#"{"link":[{},1],"\u0065ntry":[ {"a":["],"]} ,7,[2,3]],"b":[4]}"#;
        assert_eq!(entry_texts(text), [&br#"{"a":["],"]}"#[..], b"7", b"[2,3]"]);
        assert!(entry_texts(br#"{"entry":[ ]}"#).is_empty());
    }

    #[test]
    fn only_top_level_entries_are_counted() {
        let limits = FhirLimits { bundle_entries_max: 2, ..FhirLimits::default() };
        let sound = [
            r#"{"entry":[{"a":[{},{},{}]},{"resource":{"entry":[{},{},{}]}}]}"#,
            r#"{"a":"entry","b":[{},{},{}],"entry":[{}]}"#,
            r#"{"a":"\"entry\":[{},{},{}]","entry" : [ {} , {} ],"link":[{},{},{}]}"#,
            r#"{"entry":{"a":[{},{},{}]}}"#,
            r#"{"entry":"#,
            r#""entry"#,
            "",
        ];
        for text in sound {
            assert_eq!(check_entries(text.as_bytes(), &limits), Ok(()), "{text}");
        }
        let cut = r#"{"x":{"y":1},"entry" : [{"a":"}]\\"},{}, {"#;
        let error = check_entries(cut.as_bytes(), &limits).unwrap_err();
        assert_eq!((error.code, error.http_status), (ErrorCode::FhirTooLarge, 413));
        assert!(error.reason.contains("at most 2 entries"), "{}", error.reason);
    }
}
