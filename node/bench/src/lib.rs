//! Node benchmarks: closed-loop and open-loop load generation, latency histograms, resource use of
//! the node and the process, and reference implementations measured in the same run. The command
//! line and output are in the `medulla-bench` program. This library prints nothing.

pub mod child;
pub mod cluster;
pub mod cold;
pub mod comparison;
pub mod console;
pub mod counters;
pub mod disk;
pub mod error;
pub mod failover;
pub mod goals;
pub mod guard;
pub mod histogram;
pub mod http;
pub mod instructions;
pub mod lake;
pub mod limits;
pub mod load;
pub mod local;
pub mod node;
pub mod overload;
pub mod patient_commands;
pub mod plan;
pub mod prepare;
pub mod process;
pub mod queries;
pub mod report;
pub mod rpc;
pub mod security;
pub mod vitals;
pub mod wire;

pub use error::BenchError;
pub use plan::{Durability, Plan, World};
pub use report::Report;
