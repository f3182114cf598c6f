//! The remote implementation of the store interface: a server that exposes any open store, and a
//! client that implements `Store`. It is meant for development clusters without FoundationDB. The
//! server is a single process and is not highly available. A plain connection is neither encrypted
//! nor authenticated; use `node_rpc::secured` as the transport for that. The README lists the
//! guarantees of both sides.

mod client;
mod codec;
pub mod config;
pub mod error;
mod frame;
mod gather;
mod incarnation;
pub mod limits;
mod message;
mod server;
mod silence;
pub mod stream;

pub use client::RemoteStore;
pub use config::{ClientConfig, ClientId, ClientIdentity, Liveness, ServerConfig};
pub use error::{CloseReason, ConnectError, ProtocolError};
pub use incarnation::{IncarnationError, next_incarnation};
pub use message::PROTOCOL_VERSION;
pub use server::{RemoteServer, ServedStore, ServerStats};
pub use stream::{Acceptor, Connector, PlainAcceptor, PlainConnector};
