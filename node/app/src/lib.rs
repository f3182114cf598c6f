//! Assembles a node. Production, tests and simulation all call `assemble(environment, config)` and
//! differ only in the environment that they pass in.

pub mod assemble;
mod atna;
pub mod audit_anchor;
pub mod audit_feed;
mod background_tasks;
pub mod backup;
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
pub use config::lake::LakeConfig;
pub use config::{GivenStore, NodeConfig, StoreConfig, UnknownStore};
pub use environment::Environment;
pub use error::NodeError;
pub use foundation::enrol;
pub use layout::DirectoryKind;
pub use node_gateway::error::status_of;
pub use node_gateway::feed_health;
pub use node_gateway::receiver::{Receiver, ReceiverFilter};
pub use node_gateway::webhook_target::WebhookAllowlist;
pub use node_outbound::hl7::RECEIVERS_MAX;
pub use node_rest::ProcessingRegister;
pub use node_rest::proxies::Network;
pub use node_rpc::peer::may_be_logged;
pub use security::{SecurityConfig, SecurityFiles, SecuritySource};
pub use store::stop_store_client;
