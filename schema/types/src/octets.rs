//! Serialises byte strings as bytes instead of sequences of numbers.

use std::fmt;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Bytes that serialise as a byte string instead of a list of numbers.
pub(crate) struct Octets<'a>(pub(crate) &'a [u8]);

impl Serialize for Octets<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0)
    }
}

/// A deserialised byte string. Also accepts a list of numbers, for formats without byte strings.
pub(crate) struct OctetBuffer(pub(crate) Vec<u8>);

impl<'de> Deserialize<'de> for OctetBuffer {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_byte_buf(OctetVisitor).map(Self)
    }
}

pub(crate) struct OctetVisitor;

impl<'de> Visitor<'de> for OctetVisitor {
    type Value = Vec<u8>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("bytes")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Vec<u8>, E> {
        Ok(bytes.to_vec())
    }

    fn visit_byte_buf<E: Error>(self, bytes: Vec<u8>) -> Result<Vec<u8>, E> {
        Ok(bytes)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Vec<u8>, A::Error> {
        let room = list.size_hint().unwrap_or(0).min(LIST_BYTES_RESERVED_MAX);
        let mut bytes = Vec::with_capacity(room);
        while let Some(byte) = list.next_element()? {
            bytes.push(byte);
        }
        Ok(bytes)
    }
}

/// The maximum capacity to preallocate from a list length declared by the sender.
pub(crate) const LIST_BYTES_RESERVED_MAX: usize = 4_096;
