//! The properties, one per file. Each has a `check` function that reads the evidence and reports
//! violations and skipped checks.

pub mod acknowledged;
pub mod acknowledged_durable;
pub mod alert_rules;
pub mod alert_subscriptions;
pub mod alerts;
pub mod append_only;
pub mod audit_complete;
pub mod audit_feed;
pub mod audit_log;
pub mod bounds;
pub mod census;
pub mod command_order;
pub mod corrections;
pub mod critical_alerts;
pub mod denied_access;
pub mod devices;
pub mod failure_detection;
pub mod fencing;
pub mod fold;
pub mod goodput;
pub mod indexes;
pub mod linearizable;
pub mod liveness;
pub mod merged_records;
pub mod once;
pub mod person;
pub mod phi;
pub mod placement;
pub mod quarantine;
pub mod raft;
pub mod scores;
pub mod sources;
pub mod stale_owner;
pub mod version_order;
pub mod withheld;
