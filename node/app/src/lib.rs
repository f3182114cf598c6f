//! `assemble(environment, config)`: the one place where a node is put together. Production, tests
//! and simulation call the same function and differ only in the environment that they hand in.

pub mod assemble;
mod atna;
pub mod audit_anchor;
pub mod audit_feed;
pub mod backup;
mod chores;
pub mod cluster;
pub mod config;
mod console;
pub mod environment;
pub mod error;
pub mod folder;
mod foundation;
mod hooks;
pub mod imaging;
pub mod lake;
pub mod layout;
mod listeners;
mod object_store;
pub mod offline;
pub mod paging;
pub mod reconcile;
pub mod sealing;
mod security;
pub mod signing_key;
mod store;
pub mod telemetry;

pub use assemble::{Node, assemble};
pub use config::{GivenStore, NodeConfig, StoreConfig, UnknownStore};
pub use environment::Environment;
pub use error::NodeError;
pub use foundation::enrol;
pub use lake::LakeConfig;
pub use layout::DirectoryKind;
pub use node_ingest::error::status_of;
pub use node_ingest::feed_health;
pub use node_ingest::http::ProcessingRegister;
pub use node_ingest::http::proxies::Network;
pub use node_ingest::outbound::{RECEIVERS_MAX, Receiver, Wanted};
pub use node_ingest::subscriptions::HookRules;
pub use node_rpc::peer::may_be_logged;
pub use security::{SecurityConfig, SecurityFiles, SecuritySource};
pub use store::stop_store_client;
