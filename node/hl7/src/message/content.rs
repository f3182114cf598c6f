//! Content digests for duplicate detection, independent of the time a message was sent.

use schema_types::ids::MessageDigest;

/// Returns the digest of a message without MSH-7, so that a copy resent with a new timestamp has
/// the same digest.
pub(super) fn content_digest(raw: &[u8]) -> MessageDigest {
    let Some(separator) = raw.strip_prefix(b"MSH").and_then(<[u8]>::first).copied() else {
        return MessageDigest::of(raw);
    };
    // The separator itself is MSH-1, so MSH-7 follows the sixth separator.
    let header = raw.iter().position(|byte| matches!(byte, b'\r' | b'\n')).unwrap_or(raw.len());
    let separators = raw.iter().take(header).enumerate().filter(|(_, byte)| **byte == separator);
    let mut places = separators.map(|(place, _)| place).skip(5);
    let from = places.next().map_or(header, |place| place + 1);
    let until = places.next().unwrap_or(header).max(from);
    MessageDigest::of(&[&raw[..from], &raw[until..]].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_ignores_only_the_message_timestamp() {
        let message = |sent: &str, value: &str| {
            let text = format!("MSH|^~\\&|A|B|C|D|{sent}||ORU^R01|1|P|2.5\rOBX|1|NM|X||{value}\r");
            content_digest(text.as_bytes())
        };
        assert_eq!(message("20260101", "5"), message("20260102083000+0100", "5"));
        assert_eq!(message("20260101", "5"), message("", "5"));
        assert_ne!(message("20260101", "5"), message("20260101", "6"));
        assert_ne!(content_digest(b"MSH|^~\\&|A"), content_digest(b"MSH|^~\\&|B"));
        assert_ne!(content_digest(b"MSH"), content_digest(b""));
    }
}
