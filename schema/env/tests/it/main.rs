//! Tests of the fake environment, and of the real disk against the same contract.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod disk;
mod faults;
mod trace;
