//! Integration tests of buckets over HTTP, against a minimal mock S3 server.

#![expect(clippy::unwrap_used, reason = "helpers of tests fail like tests")]

mod bucket;
mod stand_in;
