//! Abstractions of the environment: traits for the clock, randomness, threads, files and the
//! network. The crate also provides request tracing, adjustable limits, and the assertion macros
//! (`always!`, `sometimes!`) shared by production, simulation and chaos tests. It is the lowest
//! layer of the workspace: any crate may depend on it, and it depends on no other workspace crate.
//! The `real` feature provides the real implementations, `fake` provides the fakes and `squeeze`
//! enables reduced limits.

pub mod clock;
pub mod disk;
#[cfg(feature = "fake")]
pub mod fake;
pub mod knobs;
pub mod marks;
#[cfg(feature = "net")]
pub mod net;
pub mod process;
#[cfg(feature = "real")]
pub mod real;
pub mod rng;
pub mod spawn;
pub mod trace;

pub use clock::Clock;
pub use disk::{
    DirectoryLock, Disk, DiskError, DiskFile, DiskOperation, OpenMode, read_file, replace_file,
};
pub use knobs::squeezed;
#[cfg(feature = "net")]
pub use net::{BoxedDuplex, BoxedStream, Duplex, Listener, Network, Stream};
pub use rng::Rng;
#[cfg(feature = "net")]
pub use spawn::Offload;
pub use spawn::{JoinThread, SpawnError, Spawner, ThreadPanicked};
