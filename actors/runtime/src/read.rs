//! Reads that do not activate entities: searches, the audit trail and node resource usage.

pub mod access_anomalies;
pub mod index_backfill;
pub mod legacy_writers;
pub mod pace;
pub(crate) mod page_view;
pub mod query;
pub mod reindex;
pub mod scan;
pub mod trail;
pub(crate) mod usage;
