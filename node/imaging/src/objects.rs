//! Object storage for image files. Each object is written once under a name, and is durable before
//! the write is acknowledged. Objects are passed in already encrypted, each with its own key, which
//! is stored in the index and encrypted with the patient's key (KEY-1).

mod bucket;
mod cipher;
mod folder;

use std::ops::Range;

use bytes::Bytes;
use futures::future::BoxFuture;
use schema_types::error_code::ErrorCode;

pub use bucket::BucketObjects;
pub(crate) use cipher::{ChunkRanges, ObjectKey};
pub use folder::Folder;

/// The name of an object: a hash of its content digest and its key, which reveals neither.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectName(pub [u8; 32]);

impl ObjectName {
    /// Parses a file name. Returns `None` if it is not an object name, as with temporary files.
    fn parse(text: &str) -> Option<Self> {
        let mut name = [0; 32];
        hex::decode_to_slice(text, &mut name).ok().map(|()| Self(name))
    }
}

impl std::fmt::Debug for ObjectName {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&hex::encode(self.0))
    }
}

/// An error in storing or reading an object.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ObjectError {
    /// There is no such object.
    #[error("the image file is missing")]
    Missing,
    /// No space is left.
    #[error("there is no space left for images")]
    NoSpace,
    /// The content differs from what was written.
    #[error("the image file is corrupt")]
    Damaged,
    /// The storage location is currently unavailable.
    #[error("image storage is unavailable: {0}")]
    Failed(String),
}

impl ObjectError {
    /// Returns the stable error code.
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::NoSpace => ErrorCode::DiskFull,
            Self::Missing | Self::Damaged => ErrorCode::DataDamaged,
            Self::Failed(_) => ErrorCode::NotAvailable,
        }
    }
}

/// The future returned by a storage operation.
pub type ObjectFuture<'a, T> = BoxFuture<'a, Result<T, ObjectError>>;

/// A storage backend for objects.
pub trait Objects: Send + Sync + 'static {
    /// Stores an object, which is durable when the future completes. Replaces any object with the
    /// same name, which can differ only if it is corrupt.
    fn put(&self, name: ObjectName, bytes: Bytes) -> ObjectFuture<'_, ()>;

    /// Reads a byte range of an object. Returns fewer bytes if the object ends before the range
    /// does.
    fn get(&self, name: ObjectName, range: Range<u64>) -> ObjectFuture<'_, Bytes>;

    /// Removes an object. Succeeds if the object does not exist.
    fn delete(&self, name: ObjectName) -> ObjectFuture<'_, ()>;

    /// Lists the names of all completely written objects.
    fn list(&self) -> ObjectFuture<'_, Vec<ObjectName>> {
        Box::pin(async { Err(ObjectError::Failed("this location cannot be listed".to_owned())) })
    }
}
