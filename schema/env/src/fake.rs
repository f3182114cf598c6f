//! Deterministic fakes for tests and simulation: a manual clock, seeded randomness, and an
//! in-memory disk that can lose power, fill up and fail on demand.

mod clock;
mod disk;
mod rng;
mod world;

pub use clock::ManualClock;
pub use disk::FakeDisk;
pub use rng::SeededRng;
pub use world::Fault;
