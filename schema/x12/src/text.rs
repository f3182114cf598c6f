//! Character encoding detection. X12 files do not declare their character set.

use std::borrow::Cow;

use schema_conversion::Refusal;
use schema_types::error_code::ErrorCode;

use crate::limits::FILE_BYTES_MAX;

/// Decodes a file as UTF-8, as UTF-16 (as saved by Windows), or otherwise as Windows-1252.
///
/// # Errors
/// Fails if the file is too large.
pub(crate) fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, Refusal> {
    if bytes.len() > FILE_BYTES_MAX {
        let reason = format!("the file has more than {FILE_BYTES_MAX} bytes");
        return Err(Refusal::new(ErrorCode::FileTooLarge, "", reason));
    }
    if let Some((encoding, mark)) = encoding_rs::Encoding::for_bom(bytes) {
        let rest = bytes.get(mark..).unwrap_or_default();
        return Ok(encoding.decode_without_bom_handling(rest).0);
    }
    // Detect UTF-16 without a byte order mark: every other byte of the envelope is zero.
    let encoding = match bytes {
        [_, 0, _, 0, ..] => encoding_rs::UTF_16LE,
        [0, _, 0, _, ..] => encoding_rs::UTF_16BE,
        _ => match std::str::from_utf8(bytes) {
            Ok(text) => return Ok(Cow::Borrowed(text)),
            Err(_) => encoding_rs::WINDOWS_1252,
        },
    };
    Ok(encoding.decode_without_bom_handling(bytes).0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_encodings_are_decoded() {
        let two_bytes =
            |text: &str| -> Vec<u8> { text.encode_utf16().flat_map(u16::to_le_bytes).collect() };
        let cases: [(&[u8], &str); 5] = [
            ("N3*Müller~".as_bytes(), "N3*Müller~"),
            (b"\xEF\xBB\xBFISA*", "ISA*"),
            (b"DUFFER\x92S M\xFCLLER", "DUFFER’S MüLLER"),
            (&two_bytes("\u{FEFF}ISA*"), "ISA*"),
            (&two_bytes("ISA*"), "ISA*"),
        ];
        for (bytes, expected) in cases {
            assert_eq!(decode(bytes).unwrap(), expected);
        }
    }
}
