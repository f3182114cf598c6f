//! Background delivery of the effects of commits: messages between entities, and due timers.

mod device_values;
pub(crate) mod outbox;
pub(crate) mod timers;
