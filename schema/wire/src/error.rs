//! Decoding errors. Their messages never include a stored value (PHI-1).

use thiserror::Error;

/// An error in decoding stored bytes, which are either corrupt or were written by a newer release.
#[derive(Debug, Clone, Error)]
pub enum WireError {
    /// The input is empty.
    #[error("no bytes")]
    Empty,
    /// The first byte is not a recognised format.
    #[error("format {0} is not known")]
    Format(u8),
    /// The Cap'n Proto structure is corrupt or exceeds a limit.
    #[error("structure: {0}")]
    Structure(#[from] capnp::Error),
    /// The record is followed by more bytes.
    #[error("{0} bytes follow the record")]
    Trailing(usize),
    /// The record has several segments, which this crate never writes.
    #[error("{0} segments instead of one")]
    Segments(usize),
    /// A text is not UTF-8.
    #[error("a text is not utf-8")]
    Text(#[from] std::str::Utf8Error),
    /// A union or an enum that must have a value has none.
    #[error("{0} is not set")]
    Unset(&'static str),
    /// An unrecognised number, possibly written by a newer release.
    #[error("{what} {number} is not known")]
    Unknown {
        /// The kind of number, for example `measure`.
        what: &'static str,
        /// The number.
        number: u32,
    },
    /// An error code that the registry does not have.
    #[error("the error code is not in the registry")]
    ErrorCode,
    /// A digest is not 32 bytes long.
    #[error("a digest has {0} bytes")]
    Digest(usize),
    /// A decimal's scale exceeds the maximum.
    #[error("a decimal has scale {0}")]
    Scale(u8),
    /// An entity key is not in its normalised storage format.
    #[error("an entity key is not in stored form")]
    EntityKey,
    /// A name that must be unique occurs twice.
    #[error("{0} occurs twice")]
    Repeated(&'static str),
}

impl WireError {
    /// Returns a function that builds the error for a number that is not in the schema.
    pub(crate) fn not_in_schema(what: &'static str) -> impl FnOnce(capnp::NotInSchema) -> Self {
        move |error| Self::Unknown { what, number: u32::from(error.0) }
    }
}
