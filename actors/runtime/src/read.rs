//! What is read without waking anybody: searches, the audit trail, what a node has in hand.

pub mod habits;
pub mod older;
pub mod older_writers;
pub mod pace;
pub(crate) mod page_view;
pub mod query;
pub mod reindex;
pub mod scan;
pub mod trail;
pub(crate) mod usage;
