//! The client for the actor RPC API. It exposes patients, devices and facilities as Cap'n Proto
//! objects behind a handle that is `Send` and `Clone`. The client reconnects automatically, retries
//! with the same command ID (ONCE-1), enforces deadlines and uses only bounded queues (LIM-1).
//!
//! This crate contains no clinical logic. The semantics of each call are documented in `rpc.capnp`.

mod calls;
mod client;
pub mod config;
pub mod error;
pub mod limits;
pub mod model;
pub mod observation;
mod read;
mod stream;
mod subscriber;
pub mod tls;
pub mod transport;
mod worker;

pub use client::Client;
pub use config::{ClientConfig, Credentials, Execution, RetryPolicy, TokenSource};
pub use error::ClientError;
pub use model::{
    AlertChange, AlertItem, AlertSummary, CensusView, Explained, LiveState, NodeStatus, Position,
    QueryRow, Receipt, ScoreView, TimelinePage, VitalView,
};
pub use observation::NewObservation;
pub use stream::AlertStream;
