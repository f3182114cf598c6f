//! Makes decisions durable: admission control, shard ownership, audit logs, and the single
//! committer that batches the writes of many actors into one transaction.

pub(crate) mod admission;
pub(crate) mod audit_log;
pub(crate) mod committer;
pub(crate) mod core;
pub(crate) mod form_barrier;
pub(crate) mod head_keys;
pub(crate) mod held_unit;
pub(crate) mod lifecycle;
pub(crate) mod marks;
pub(crate) mod outbox_queue;
pub(crate) mod ownership;
pub(crate) mod residency;
pub(crate) mod shards;
pub(crate) mod unit;
