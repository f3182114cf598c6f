//! The client commands of `medulla`, with terminal output and profiles. The commands that run or
//! operate a node are in `node/server`.
//!
//! | module | purpose |
//! |---|---|
//! | `commands` | commands that query a node or inspect a data directory |
//! | `ingest`, `kafka` | send files and Kafka records to a node, and publish its HL7 v2 |
//! | `client` | HTTP and MLLP clients |
//! | `settings`, `login` | profiles and saved tokens |
//! | `screen`, `progress` | terminal and JSON output |
//! | `failure` | command failures and exit codes |

pub mod client;
pub mod commands;
pub mod credentials;
pub mod directory_file;
pub mod environment;
pub mod failure;
mod files;
pub mod ingest;
#[cfg(feature = "kafka")]
pub mod kafka;
pub mod local_time;
mod login;
pub mod nearest;
pub mod object_store;
pub mod progress;
pub mod screen;
mod secret;
pub mod settings;
