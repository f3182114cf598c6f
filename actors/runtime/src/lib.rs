//! The actor runtime that hosts the pure entities, and the only crate that uses ractor. It runs one
//! supervised actor per entity, admits and routes commands, commits the writes of many commands
//! (one "unit" per command) in batches, maintains the audit logs, delivers outbox messages and
//! timers, and passivates idle entities.
//!
//! This crate contains no protocol or clinical logic.
//!
//! The crate is organised in layers. A layer may use only the layers below it, which `deploy/xtask`
//! enforces. From the lowest layer up:
//!
//! | layer | responsibility |
//! |---|---|
//! | `error` `limits` `config` `metrics` | types shared by all layers |
//! | `rows` | the stored rows, and how to read and write them |
//! | `commit` | commits the units of many actors in one transaction |
//! | `entity` | actors that decide commands and are passivated when idle |
//! | `cluster` | command forwarding, the shard lifecycle and atomic groups |
//! | `deliver` | messages between entities and timers |
//! | `read` | searches, the audit trail and node resource usage |
//! | `runtime` | assembles the layers and provides the public API |

mod cluster;
mod commit;
pub mod config;
mod deliver;
mod entity;
pub mod error;
pub mod limits;
pub mod metrics;
mod read;
mod rows;
mod runtime;
#[cfg(test)]
mod runtime_test;

pub use cluster::group::{Group, Member};
pub use cluster::layout::Layout;
pub use cluster::peers::{Forward, ForwardError};
pub use cluster::remote;
pub use cluster::shard_lifecycle::ShardGrant;
pub use commit::admission::Urgency;
pub use commit::audit_log::head_interval_leaves;
pub use commit::form_barrier::CommonFormatFn;
pub use commit::unit::Precondition;
pub use config::RuntimeConfig;
pub use entity::access::AccessRequest;
pub use entity::command::{Attachments, Outcome};
pub use entity::residents::HostedEntity;
pub use error::SubmitError;
pub use read::page_view::{PageAccess, PageView};
pub use read::usage::Usage;
pub use read::{
    access_anomalies, index_backfill, legacy_writers, pace, query, reindex, scan, trail,
};
pub use rows::owners::{StoredShard, stored_shards};
pub use rows::{
    Host, blob, calls, demographics_index, encounter_backfill, entity_ref, live, load, match_index,
    resource_index, time_index, ward_load,
};
pub use runtime::{Runtime, RuntimeParts, notes, registered_audit_keys, secrets};
