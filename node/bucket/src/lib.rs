//! Files in S3-compatible object stores: a bucket with a prefix stands where a folder could.
//!
//! | module | what is in it |
//! |---|---|
//! | `place` | how buckets are named: `s3://bucket/prefix` |
//! | `bucket` | what can be done with the objects of one |
//! | `line` | HTTP to the one store that is configured, and to nobody else |
//! | `error` | why something cannot be done, without what was sent |
//! | `limits` | every limit, by name |

mod bucket;
mod error;
pub mod limits;
mod line;
mod listing;
mod place;

pub use bucket::{Bucket, Entry, Listing, Written};
pub use error::BucketError;
pub use line::{Patience, Secret, StoreConfig};
pub use place::{NotAPlace, Place};
