//! Black-box tests of the planner: its rules, its reasons, the lint and convergence.
#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod converge;
mod lints;
mod reasons;
mod rules;
mod world;
