//! Opaque bytes in commands and state. They are serialised as hexadecimal, and debug output shows
//! only their length or a short prefix.

use std::fmt;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Decodes hexadecimal. Accepts only lower-case digits, as written by this module.
fn from_hex(text: &str) -> Option<Vec<u8>> {
    let is_lower = !text.bytes().any(|byte| byte.is_ascii_uppercase());
    hex::decode(text).ok().filter(|_| is_lower)
}

/// Bytes that the control plane stores without interpreting them.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Blob(pub Vec<u8>);

impl fmt::Debug for Blob {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Blob({} bytes)", self.0.len())
    }
}

impl Serialize for Blob {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&hex::encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Blob {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        from_hex(&text).map(Self).ok_or_else(|| D::Error::custom("not hexadecimal"))
    }
}

/// A fixed-size byte array, such as a digest, a Merkle root or a random key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fixed<const BYTES: usize>(pub [u8; BYTES]);

impl<const BYTES: usize> Fixed<BYTES> {
    /// Wraps a byte array.
    #[must_use]
    pub const fn new(bytes: [u8; BYTES]) -> Self {
        Self(bytes)
    }
}

/// A SHA-256 digest or the root of a Merkle tree.
pub type Digest32 = Fixed<32>;

/// A public key that verifies signatures.
pub type PublicKey = Fixed<32>;

/// A random idempotency key for a join request, so that a retry yields the same node id.
pub type JoinKey = Fixed<16>;

impl<const BYTES: usize> Default for Fixed<BYTES> {
    fn default() -> Self {
        Self([0; BYTES])
    }
}

impl<const BYTES: usize> fmt::Debug for Fixed<BYTES> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}..", hex::encode(&self.0[..BYTES.min(4)]))
    }
}

impl<const BYTES: usize> Serialize for Fixed<BYTES> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&hex::encode(self.0))
    }
}

impl<'de, const BYTES: usize> Deserialize<'de> for Fixed<BYTES> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let bytes = from_hex(&text).and_then(|bytes| <[u8; BYTES]>::try_from(bytes).ok());
        bytes.map(Self).ok_or_else(|| D::Error::custom("not hexadecimal of the expected length"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_round_trip_and_corrupt_input_is_rejected() {
        let blob = Blob((0..=255).collect());
        let text = serde_json::to_string(&blob).unwrap();
        assert_eq!(serde_json::from_str::<Blob>(&text).unwrap(), blob);
        let key = Fixed([7_u8; 16]);
        let text = serde_json::to_string(&key).unwrap();
        assert_eq!(serde_json::from_str::<JoinKey>(&text).unwrap(), key);
        assert!(serde_json::from_str::<Digest32>(&text).is_err());
        for wrong in ["\"0\"", "\"0g\"", "\"AB\"", "7", "\"é\""] {
            assert!(serde_json::from_str::<Blob>(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn debug_shows_no_content() {
        assert_eq!(format!("{:?}", Blob(vec![1; 9])), "Blob(9 bytes)");
        assert_eq!(format!("{:?}", Fixed([0xab_u8; 32])), "abababab..");
    }
}
