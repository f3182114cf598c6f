//! HL7 v2 that this node sends: the ADT messages that it took, results, scores and alerts, to the
//! receivers that the operator names.
//!
//! What there is to tell is found in the audit logs together with the events of subscriptions, and
//! numbered for each receiver (`choose`, [`crate::subscriptions`]). Messages are made when they are
//! sent (`compose`), one after the other until each is acknowledged (`deliver`, `link`). What a
//! receiver refuses is set aside after some tries, for a person (`rows`).

mod choose;
mod compose;
mod deliver;
mod limits;
mod link;
mod receiver;
mod rows;
mod scores;
mod serve;
mod status;

pub use limits::RECEIVERS_MAX;
pub use receiver::{Receiver, Wanted};
pub use serve::begin;

pub(crate) use choose::hear;
pub(crate) use limits::WAITING_MAX;
pub(crate) use rows::{Enrolled, MessageKind, Outgoing};
pub(crate) use serve::{deliveries, enrol, has_receivers};
pub(crate) use status::{AsideAction, ReceiverStatus, SetAsideMessage, act, aside, remove, states};
