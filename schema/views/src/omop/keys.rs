//! Row ids derived from resource ids.
//!
//! Uses SipHash-2-4 (Aumasson, Bernstein: "`SipHash`: a fast short-input PRF", 2012) with a site
//! key, so that a row cannot be linked to its resource without the key.

/// The key from which a site derives its ids. A different key produces different ids.
#[derive(Clone)]
pub struct Keys([u64; 2]);

impl Keys {
    /// Creates a key from 16 secret bytes, which must not change between exports.
    #[must_use]
    pub fn new(secret: [u8; 16]) -> Self {
        let (low, high) = secret.split_at(8);
        Self([word(low), word(high)])
    }

    /// Returns the positive 63-bit id for a name.
    pub(super) fn id(&self, name: &str) -> i64 {
        let id = self.hash(name.as_bytes()) >> 1;
        i64::try_from(id).unwrap_or(i64::MAX).max(1)
    }

    fn hash(&self, bytes: &[u8]) -> u64 {
        let [low, high] = self.0;
        let mut state = [
            low ^ 0x736f_6d65_7073_6575,
            high ^ 0x646f_7261_6e64_6f6d,
            low ^ 0x6c79_6765_6e65_7261,
            high ^ 0x7465_6462_7974_6573,
        ];
        let chunks = bytes.chunks_exact(8);
        let last = word(chunks.remainder()) | ((bytes.len() as u64) << 56);
        for word in chunks.map(word).chain([last]) {
            state[3] ^= word;
            round(&mut state);
            round(&mut state);
            state[0] ^= word;
        }
        state[2] ^= 0xff;
        (0..4).for_each(|_| round(&mut state));
        state.iter().fold(0, |sum, part| sum ^ part)
    }
}

/// Reads up to eight bytes as a little-endian integer.
fn word(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |word, byte| (word << 8) | u64::from(*byte))
}

fn round([a, b, c, d]: &mut [u64; 4]) {
    *a = a.wrapping_add(*b);
    *b = b.rotate_left(13) ^ *a;
    *a = a.rotate_left(32);
    *c = c.wrapping_add(*d);
    *d = d.rotate_left(16) ^ *c;
    *a = a.wrapping_add(*d);
    *d = d.rotate_left(21) ^ *a;
    *c = c.wrapping_add(*b);
    *b = b.rotate_left(17) ^ *c;
    *c = c.rotate_left(32);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Test vectors from the paper's appendix and its reference implementation.
    #[test]
    fn hashes_as_published() {
        let secret: [u8; 16] = std::array::from_fn(|place| u8::try_from(place).unwrap());
        let bytes: Vec<u8> = (0..15).collect();
        assert_eq!(Keys::new(secret).hash(&bytes), 0xa129_ca61_49be_45e5);
        assert_eq!(Keys::new(secret).hash(b""), 0x726f_db47_dd0e_0e31);
    }
}
