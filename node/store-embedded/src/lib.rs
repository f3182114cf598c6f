//! The embedded implementation of the store interface. It consists of a write-ahead log with group
//! commit, a conflict resolver, an in-memory overlay (memtable) of recent versions, and an index of
//! sorted runs (SSTables) that is written at checkpoints. All file access goes through
//! `schema_env::Disk`, and threads are created through `Spawner`. Without threads, a `Driver` steps
//! the stages.

mod batch;
mod codec;
mod copy;
mod core;
mod entry;
mod error;
mod index;
mod inspect;
pub mod limits;
mod log;
mod manifest;
mod overlay;
mod part;
mod queue;
mod record;
mod recovery;
mod resolver;
mod row;
mod run;
mod segment;
mod signal;
mod sort;
mod stage;
mod stages;
mod stats;
mod store;
mod view;
mod wal_archive;
mod writer;

pub use copy::copy;
pub use error::{OpenError, Problem};
pub use inspect::{Inspection, inspect};
pub use stage::{Stage, Wake};
pub use stages::{Driver, Stages};
pub use stats::Stats;
pub use store::{EmbeddedStore, Environment, Execution, Options};
pub use wal_archive::{Follower, ReplaySummary, replay};
