//! Black-box tests of the planner: its rules, its reasons, the lint and convergence.
#![expect(clippy::unwrap_used, reason = "helpers of tests fail by panic")]

mod converge;
mod lints;
mod reasons;
mod rules;
mod world;
