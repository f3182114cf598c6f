//! Opens buckets in the configured object store, for use instead of folders.

use std::sync::Arc;

use node_bucket::{Bucket, BucketError, S3Uri};

use crate::config::NodeConfig;
use crate::environment::Environment;

/// Opens a bucket and checks it in the background, logging any failure. The node starts regardless,
/// and operations that need the bucket fail until it is available.
///
/// # Errors
/// Returns [`BucketError::Config`] if no object store is configured or its configuration is
/// invalid.
pub(crate) fn open(
    place: &S3Uri,
    environment: &Environment,
    config: &NodeConfig,
) -> Result<Bucket, BucketError> {
    let missing = BucketError::Config("the [object_store] section is missing");
    let store = config.object_store.as_ref().ok_or(missing)?;
    let bucket = Bucket::open(place, store, Arc::clone(&environment.network))?;
    let looked_at = bucket.clone();
    tokio::spawn(async move {
        if let Err(error) = looked_at.check().await {
            let (code, place) = (error.code(), looked_at.place());
            tracing::warn!(%code, %error, %place, "a bucket cannot be used");
        }
    });
    Ok(bucket)
}
