//! The network protocol between nodes: frames, the handshake, requests and responses, with one
//! connection per pair of nodes and direction. `transport` provides the streams, and the server's
//! handler processes the requests.

pub(crate) mod client;
pub(crate) mod frame;
pub(crate) mod hello;
pub(crate) mod message;
pub(crate) mod server;
