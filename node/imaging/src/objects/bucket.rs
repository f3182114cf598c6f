//! Stores objects in a bucket, with the same names as in a folder. All nodes of a cluster see the
//! same objects.

use std::ops::Range;

use bytes::Bytes;
use node_bucket::{Bucket, BucketError};

use super::{ObjectError, ObjectFuture, ObjectName, Objects};

/// Object storage in a bucket.
#[derive(Debug, Clone)]
pub struct BucketObjects(Bucket);

impl BucketObjects {
    /// Creates a backend that stores objects under the bucket's prefix.
    #[must_use]
    pub const fn new(bucket: Bucket) -> Self {
        Self(bucket)
    }
}

fn object_path(name: ObjectName) -> String {
    let text = hex::encode(name.0);
    let (folder, _) = text.split_at(2);
    format!("{folder}/{text}")
}

impl Objects for BucketObjects {
    fn put(&self, name: ObjectName, bytes: Bytes) -> ObjectFuture<'_, ()> {
        Box::pin(async move {
            self.0.put(&object_path(name), bytes).await?;
            Ok(())
        })
    }

    fn get(&self, name: ObjectName, range: Range<u64>) -> ObjectFuture<'_, Bytes> {
        Box::pin(async move {
            let (name, start) = (object_path(name), range.start);
            match self.0.get_range(&name, range).await {
                Ok(bytes) => Ok(bytes),
                Err(BucketError::Missing) => Err(ObjectError::Missing),
                // An object store rejects a range that starts past the end of a truncated object.
                Err(error) => match self.0.head_object(&name).await {
                    Ok(entry) if entry.bytes <= start => Ok(Bytes::new()),
                    Ok(_) | Err(_) => Err(error.into()),
                },
            }
        })
    }

    fn delete(&self, name: ObjectName) -> ObjectFuture<'_, ()> {
        Box::pin(async move { Ok(self.0.delete(&object_path(name)).await?) })
    }

    fn list(&self) -> ObjectFuture<'_, Vec<ObjectName>> {
        Box::pin(async move {
            let entries = self.0.list_all().await?.into_iter();
            Ok(entries.filter_map(|entry| ObjectName::parse(entry.name.get(3..)?)).collect())
        })
    }
}

impl From<BucketError> for ObjectError {
    fn from(error: BucketError) -> Self {
        match error {
            BucketError::Missing => Self::Missing,
            BucketError::NoBucket
            | BucketError::Exists
            | BucketError::Refused(_)
            | BucketError::Away(_)
            | BucketError::Name
            | BucketError::Config(_) => Self::Failed(error.to_string()),
        }
    }
}
