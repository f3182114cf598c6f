//! `medulla serve` and the commands that operate a node. The node itself is assembled by
//! `node/app`, and the client commands are in `node/cli`.
//!
//! | module | purpose |
//! |---|---|
//! | `serve` | loads the configuration and runs a node |
//! | `backup` | backup and restore |
//! | `doctor` | diagnoses a data directory |
//! | `cluster`, `upgrade` | shards, nodes and rolling upgrades |
//! | `store` | serves the embedded store to a development cluster |

pub mod backup;
pub mod cluster;
pub mod doctor;
pub mod serve;
pub mod store;
pub mod upgrade;
