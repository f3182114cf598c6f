//! FHIR subscriptions: topic-based as in the R5 Backport to R4, and criteria-based as in R4. The
//! supported channels are REST hook (webhook), message and WebSocket.
//!
//! A Subscription takes effect in the commit that stores it (`register`). One node reads the audit
//! logs of all shards and numbers the events of each subscription (`follow`). Events are delivered
//! in that order and retried until they are received (`deliver`, `socket`). All state is in the
//! store (`rows`), so that another node can resume at the same position.

pub mod access;
pub mod deliver;
pub mod follow;
pub mod notification;
pub mod payload;
pub mod serve;
mod status;

pub use crate::post::Dial;
pub use serve::run;
