//! The MLLP gateway over real sockets, on the in-memory store.

mod acknowledgements;
mod bytes;
mod collections;
mod corpus;
mod errors;
mod expected;
mod items;
mod messages;
mod orders;
mod other_message_types;
mod oversize;
mod quarantine;
mod queries;
mod segments;
mod stream;
mod world;
