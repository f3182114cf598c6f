//! Binary encoding for network messages, log entries and snapshots: one version byte followed by
//! postcard. Trailing bytes are rejected, so that garbage is never partially decoded.

use std::fmt;

use serde::de::{DeserializeOwned, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The format version of every encoding in this crate. Readers reject any other version.
pub(crate) const FORMAT_VERSION: u8 = 1;

/// An error from encoding or decoding a value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CodecError {
    #[error("unknown format version {found:?}, expected {FORMAT_VERSION}")]
    Version { found: Option<u8> },
    #[error("invalid encoding: {0}")]
    Format(postcard::Error),
    #[error("{0} unexpected trailing bytes")]
    LeftOver(usize),
}

pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
    postcard::to_extend(value, vec![FORMAT_VERSION]).map_err(CodecError::Format)
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    let (&version, rest) = bytes.split_first().ok_or(CodecError::Version { found: None })?;
    if version != FORMAT_VERSION {
        return Err(CodecError::Version { found: Some(version) });
    }
    let (value, rest) = postcard::take_from_bytes(rest).map_err(CodecError::Format)?;
    if rest.is_empty() { Ok(value) } else { Err(CodecError::LeftOver(rest.len())) }
}

/// Bytes that are serialised as one block instead of as a sequence of elements.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Blob(pub(crate) Vec<u8>);

impl Serialize for Blob {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Blob {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_byte_buf(BlobVisitor)
    }
}

struct BlobVisitor;

impl Visitor<'_> for BlobVisitor {
    type Value = Blob;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("bytes")
    }

    fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Blob, E> {
        Ok(Blob(bytes.to_vec()))
    }

    fn visit_byte_buf<E>(self, bytes: Vec<u8>) -> Result<Blob, E> {
        Ok(Blob(bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_round_trip() {
        let value = (7_u64, Blob(vec![1, 2, 3]), Some("name".to_owned()));
        let bytes = encode(&value).unwrap();
        assert_eq!(bytes[0], FORMAT_VERSION);
        assert_eq!(decode::<(u64, Blob, Option<String>)>(&bytes).unwrap(), value);
    }

    #[test]
    fn wrong_version_trailing_and_truncated_bytes_are_rejected() {
        let mut bytes = encode(&300_u64).unwrap();
        for length in 0..bytes.len() {
            assert!(decode::<u64>(&bytes[..length]).is_err(), "{length}");
        }
        bytes.push(0);
        assert_eq!(decode::<u64>(&bytes), Err(CodecError::LeftOver(1)));
        bytes[0] = 9;
        assert_eq!(decode::<u64>(&bytes), Err(CodecError::Version { found: Some(9) }));
    }
}
