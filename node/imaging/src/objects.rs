//! Where bytes of images are kept: written once under a name, durable before anybody is told so.
//! What is kept is encrypted already, each object with a key of its own, which lies in the index
//! under the key of its patient (KEY-1).

mod bucket;
mod cipher;
mod folder;

use std::ops::Range;

use bytes::Bytes;
use futures::future::BoxFuture;
use schema_types::error_code::ErrorCode;

pub use bucket::InBucket;
pub(crate) use cipher::{ObjectKey, Piece};
pub use folder::Folder;

/// The name of an object: made of its content and its key, so that it tells neither.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectName(pub [u8; 32]);

impl ObjectName {
    /// The name of a file; `None` for any other, such as a temporary one.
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

/// Why bytes cannot be kept or given back.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ObjectError {
    /// There is no such object.
    #[error("the bytes of an image are missing")]
    Missing,
    /// No space is left.
    #[error("there is no space left for images")]
    NoSpace,
    /// It is not what was written.
    #[error("the bytes of an image are damaged")]
    Damaged,
    /// The place cannot be used now.
    #[error("images cannot be kept or read now: {0}")]
    Failed(String),
}

impl ObjectError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::NoSpace => ErrorCode::DiskFull,
            Self::Missing | Self::Damaged => ErrorCode::DataDamaged,
            Self::Failed(_) => ErrorCode::NotAvailable,
        }
    }
}

/// The result of an operation, later.
pub type ObjectFuture<'a, T> = BoxFuture<'a, Result<T, ObjectError>>;

/// A place for objects.
pub trait Objects: Send + Sync + 'static {
    /// Keeps an object; it is durable when this ends. It replaces one with the same name, which
    /// differs only if it is corrupt.
    fn put(&self, name: ObjectName, bytes: Bytes) -> ObjectFuture<'_, ()>;

    /// A range of an object; less where it is shorter.
    fn get(&self, name: ObjectName, range: Range<u64>) -> ObjectFuture<'_, Bytes>;

    /// Removes an object. One that is not there is fine.
    fn delete(&self, name: ObjectName) -> ObjectFuture<'_, ()>;

    /// The names of all objects that are completely written.
    fn list(&self) -> ObjectFuture<'_, Vec<ObjectName>> {
        Box::pin(async { Err(ObjectError::Failed("this location cannot be listed".to_owned())) })
    }
}
