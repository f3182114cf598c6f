//! Outbound HL7 v2: sends accepted ADT messages, results, scores and alerts to the receivers that
//! the operator configures.
//!
//! Outbound events are read from the audit logs together with subscription events, and are numbered
//! per receiver (`choose`, [`crate::subscriptions`]). Messages are built at send time (`compose`)
//! and sent one at a time until each is acknowledged (`deliver`, `link`). A message that a receiver
//! repeatedly rejects is set aside for manual review (`rows`).

mod choose;
mod compose;
mod deliver;
mod limits;
mod link;
mod rows;
mod scores;
mod serve;
mod status;

pub(crate) use choose::collect_receiver_events;
pub use limits::RECEIVERS_MAX;
pub(crate) use limits::WAITING_MAX;
pub(crate) use rows::Enrolled;
pub use serve::begin;
pub(crate) use serve::{deliveries, enrol, has_receivers};
pub use status::{AsideAction, ReceiverStatus, SetAsideMessage, act, aside, remove, states};
