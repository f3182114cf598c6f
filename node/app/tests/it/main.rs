//! A whole node over a faked disk or a real one: what an operator meets.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod alone;
mod backup;
mod census;
mod cluster;
mod cluster_world;
mod feed;
mod governance;
mod handoff;
mod lake;
mod mqtt;
mod outbound;
mod recovery;
mod sealed;
mod sealed_fdb;
mod told;
mod trouble;
mod world;
