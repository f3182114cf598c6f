//! Integration tests of buckets over HTTP, against a minimal mock S3 server.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod bucket;
mod stand_in;
