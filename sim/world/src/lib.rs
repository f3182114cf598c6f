//! The simulated world: hosts on executors with paused clocks, a seed-driven network, disks and
//! clocks, and a list of faults. It is independent of Medulla's logic, and its hosts run the
//! production code.

pub mod fault;
pub mod host;
pub mod net;
pub mod seed;
pub mod time;
pub mod trace;
mod world;

pub use host::{HostContext, Program};
pub use schema_env::fake;
pub use seed::Seed;
pub use world::World;
