//! File storage in S3-compatible object stores. A bucket with a prefix can be used in place of a
//! folder.
//!
//! | module | content |
//! |---|---|
//! | `s3_uri` | S3 URIs: `s3://bucket/prefix` |
//! | `bucket` | operations on the objects of a bucket |
//! | `http_client` | the HTTP client, restricted to the configured store |
//! | `error` | errors, which never include request data |
//! | `limits` | the named limits |

mod bucket;
mod error;
mod http_client;
pub mod limits;
mod listing;
mod s3_uri;

pub use bucket::{Bucket, Entry, Listing, PutOutcome};
pub use error::BucketError;
pub use http_client::{Secret, StoreConfig, StoreTimeouts};
pub use s3_uri::{InvalidS3Uri, S3Uri};
