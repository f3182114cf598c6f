//! Clients for connecting to a node: MLLP for HL7 v2, and HTTP for everything else.

pub mod delivery;
pub mod events;
pub(crate) mod feed_health;
pub mod http;
pub mod mllp;
pub mod remote;
pub(crate) mod retry;
pub mod trust;
pub(crate) mod vault;
