//! The shell around the pure entities: the only user of ractor. It hosts one supervised actor per
//! entity, admits and routes commands, commits many actors' units at once, keeps the audit logs,
//! delivers outbox messages and timers, and puts idle entities to sleep.
//!
//! Nothing here knows a protocol or a clinical rule.
//!
//! The crate has rooms, one above the other. A room uses what is below it and never what is above;
//! `deploy/xtask` checks that. From the ground up:
//!
//! | room | what happens there |
//! |---|---|
//! | `error` `limits` `config` `metrics` | the words of all rooms |
//! | `rows` | what is stored, and how it is read and written |
//! | `commit` | units of many actors become durable in one transaction |
//! | `entity` | an actor takes commands, decides, and sleeps when it is idle |
//! | `cluster` | commands find their owner, shards come and go, groups take effect together |
//! | `deliver` | messages between entities and timers |
//! | `read` | searches, the audit trail, what a node has in hand |
//! | `runtime` | all of it put together, and what applications may ask |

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
pub use commit::form_barrier::CommonForm;
pub use commit::unit::Precondition;
pub use config::RuntimeConfig;
pub use entity::access::AccessRequest;
pub use entity::command::{Attachments, Outcome};
pub use entity::residents::HostedEntity;
pub use error::SubmitError;
pub use read::page_view::{Glance, PageView};
pub use read::usage::Usage;
pub use read::{habits, older, older_writers, pace, query, reindex, scan, trail};
pub use rows::owners::{StoredShard, stored_shards};
pub use rows::{
    Host, alike, blob, calls, entity_ref, found, found_people, live, load, moments, stays,
    ward_load,
};
pub use runtime::{Runtime, RuntimeParts, noted_audit_keys, notes, secrets};
