//! What follows from commits by itself: messages between entities, and timers that are due.

mod device_values;
pub(crate) mod outbox;
pub(crate) mod timers;
