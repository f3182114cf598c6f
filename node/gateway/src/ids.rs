//! Deterministic and random resource ids in UUID form.

use schema_types::ids::MessageDigest;

/// Returns a deterministic UUID derived from `parts`.
pub fn derived_id(parts: &[&[u8]]) -> String {
    let digest = MessageDigest::of(&parts.join(&b'\n')).0;
    let half = |range: std::ops::Range<usize>| {
        digest[range].iter().fold(0_u64, |number, byte| (number << 8) | u64::from(*byte))
    };
    uuid_text(half(0..8), half(8..16), 8)
}

/// Formats two 64-bit halves as a UUID of the given version (RFC 9562).
pub fn uuid_text(high: u64, low: u64, version: u64) -> String {
    let high = (high & !0xF000) | (version << 12);
    let low = (low & 0x3FFF_FFFF_FFFF_FFFF) | 0x8000_0000_0000_0000;
    format!(
        "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
        high >> 32,
        (high >> 16) & 0xFFFF,
        high & 0xFFFF,
        low >> 48,
        low & 0xFFFF_FFFF_FFFF,
    )
}
