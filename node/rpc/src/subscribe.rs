//! Subscriptions: durable events are pushed once and in order, from a cursor that remains valid
//! across connections and nodes. Nothing is queued for a slow subscriber; undelivered events remain
//! in the store.

mod alerts;
mod patient;
mod position;
mod push;

use schema_wire::rpc_capnp as wire;

use crate::failure::Failure;

pub(crate) use alerts::{AlertFilter, AlertSource};
pub(crate) use patient::PatientSource;
pub(crate) use position::{AlertPosition, PatientPosition};
pub(crate) use push::start;

/// The start position of a subscription.
#[derive(Debug, Clone)]
pub(crate) enum StartPosition {
    Now,
    Beginning,
    After(Vec<u8>),
}

impl StartPosition {
    pub(crate) fn read(reader: wire::start_at::Reader<'_>) -> Result<Self, Failure> {
        use wire::start_at::Which;
        Ok(match reader.which()? {
            Which::Now(()) => Self::Now,
            Which::Beginning(()) => Self::Beginning,
            Which::After(position) => Self::After(position?.to_vec()),
        })
    }
}
