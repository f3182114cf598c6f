//! FHIR subscriptions: to topics, after the backport of R5 to R4, and to searches, as R4 has them;
//! by REST hook, message and websocket.
//!
//! A Subscription takes effect in the commit that stores it (`register`). One node reads the audit
//! logs of all shards and numbers what happened for each subscription (`follow`). Events are
//! delivered by these numbers, in order, until they arrive (`deliver`, `socket`). All of it is in
//! the store (`rows`), so that another node goes on at the same place.

mod access;
pub(crate) mod change;
pub(crate) mod creator;
mod deliver;
mod filter;
mod follow;
pub(crate) mod limits;
mod notice;
mod operations;
pub(crate) mod owner;
mod post;
pub(crate) mod register;
pub(crate) mod rows;
mod serve;
mod socket;
mod status;
mod target;
mod terms;
mod told;
mod topic;

pub use post::Dial;
pub use serve::run;
pub use target::{HookRules, HookTarget};

pub(crate) use limits::SOCKETS_MAX;
pub(crate) use operations::{announce, routes};
