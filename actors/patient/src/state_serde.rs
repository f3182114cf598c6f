//! Serialises a patient state between nodes, for use with `#[serde(with = ..)]`. It uses the
//! storage encoding, which is much cheaper than writing a name for every field of every value.

use actors_core::Entity;
use schema_types::phi::{Phi, raw};
use serde::de::Error as _;
use serde::{Deserializer, Serializer};

use crate::{Patient, State};

pub(crate) fn serialize<S: Serializer>(state: &State, serializer: S) -> Result<S::Ok, S::Error> {
    raw::serialize(&Phi::new(Patient::encode_state(state)), serializer)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Box<State>, D::Error> {
    let bytes = raw::deserialize(deserializer)?;
    Patient::decode_state(bytes.expose()).map(Box::new).map_err(D::Error::custom)
}
