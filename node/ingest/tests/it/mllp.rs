//! The MLLP gateway over real sockets, on the in-memory store.

mod answers;
mod bytes;
mod collections;
mod corpus;
mod dealings;
mod expected;
mod items;
mod messages;
mod orders;
mod oversize;
mod quarantine;
mod queries;
mod segments;
mod stream;
mod trouble;
mod world;
