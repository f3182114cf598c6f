//! Integration tests of a complete node on a fake or real disk, from an operator's point of view.
#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod alone;
mod backup;
mod census;
mod cluster;
mod cluster_status;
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
mod trouble;
mod world;
