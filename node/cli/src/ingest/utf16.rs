//! Converts UTF-16 JSON, which Windows writes for redirected output, to UTF-8 as RFC 8259 requires.
//! HL7 v2 is sent unchanged, because the node handles its character sets.

use std::io::{self, ErrorKind, Read};

/// Returns whether a file starts like UTF-16 JSON with a byte-order mark.
pub(crate) fn is_json(head: &[u8]) -> bool {
    let begins = |unit: u16| matches!(u8::try_from(unit), Ok(b'{' | b'['));
    let mut units = head.get(2..).unwrap_or_default().chunks_exact(2).map(code_unit_decoder(head));
    has_utf16_bom(head) && units.find(|unit| !is_space(*unit)).is_some_and(begins)
}

fn has_utf16_bom(head: &[u8]) -> bool {
    head.starts_with(&[0xFF, 0xFE]) || head.starts_with(&[0xFE, 0xFF])
}

fn is_space(unit: u16) -> bool {
    u8::try_from(unit).is_ok_and(|byte| byte.is_ascii_whitespace())
}

/// Returns a function that decodes two bytes in the order given by the byte-order mark.
fn code_unit_decoder(head: &[u8]) -> impl Fn(&[u8]) -> u16 {
    let is_little = head.first() == Some(&0xFF);
    move |pair| match pair {
        [low, high] if is_little => u16::from_le_bytes([*low, *high]),
        [high, low] => u16::from_be_bytes([*high, *low]),
        _ => 0,
    }
}

/// Converts the entire input to UTF-8, without the byte-order mark.
///
/// # Errors
/// Fails if the input cannot be read or is not valid UTF-16.
pub(crate) fn utf16_to_utf8(input: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut wide = Vec::new();
    input.read_to_end(&mut wide)?;
    let units = wide.get(2..).unwrap_or_default().chunks_exact(2).map(code_unit_decoder(&wide));
    let text = char::decode_utf16(units).collect::<Result<String, _>>();
    text.map(String::into_bytes).map_err(|_| ErrorKind::InvalidData.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_byte_orders_are_decoded() {
        let text = "\u{feff} [{\"name\":\"Møller 😀\"}]";
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for wide in [little, big] {
            assert!(is_json(&wide));
            let narrow = utf16_to_utf8(&mut wide.as_slice()).unwrap();
            assert_eq!(String::from_utf8(narrow).unwrap(), text.trim_start_matches('\u{feff}'));
        }
        for other in [&b"{}"[..], b"\xFF\xFEM\0S\0H\0", b"\xFF", b""] {
            assert!(!is_json(other));
        }
    }
}
