//! Text decoding for files saved with a byte order mark, in UTF-16 or in Windows-1252.

use std::borrow::Cow;

use encoding_rs::{Encoding, WINDOWS_1252};

/// Decodes text and removes its byte order mark. Input that is not valid UTF-8 is assumed to be
/// Windows-1252.
pub(crate) fn decoded(bytes: &[u8]) -> Cow<'_, str> {
    if let Some((encoding, mark)) = Encoding::for_bom(bytes) {
        return encoding.decode_without_bom_handling(bytes.get(mark..).unwrap_or_default()).0;
    }
    match std::str::from_utf8(bytes) {
        Ok(text) => Cow::Borrowed(text),
        Err(error) => {
            // A file truncated within a multi-byte character is still UTF-8 if it has earlier
            // non-ASCII UTF-8 characters.
            let is_cut = error.error_len().is_none();
            let whole = bytes.get(..error.valid_up_to());
            let whole = whole.filter(|whole| is_cut && !whole.is_ascii());
            match whole.and_then(|whole| std::str::from_utf8(whole).ok()) {
                Some(text) => Cow::Borrowed(text),
                None => WINDOWS_1252.decode_without_bom_handling(bytes).0,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_bom_utf16_and_windows_1252() {
        assert_eq!(decoded("\u{feff}Zoë".as_bytes()), "Zoë");
        assert_eq!(decoded(b"Zo\xEB"), "Zoë");
        assert_eq!(decoded(b"\xFF\xFEZ\0o\0"), "Zo");
        assert_eq!(decoded(b"Zo\xC3\xAB Zo\xC3"), "Zoë Zo", "truncated within a character");
    }
}
