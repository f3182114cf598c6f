//! Subscription resources as stored: topics, filters, channels, creators and delivery queues.
//!
//! The crate `node_outbound` delivers the notifications.

pub(crate) mod creator;
pub(crate) mod filter;
pub mod limits;
pub mod rows;
pub mod terms;
pub mod topic;
