//! Tests of the risk models: table thresholds, test vectors, missing and stale inputs, and
//! properties that hold for any input.

#![expect(clippy::unwrap_used, reason = "a helper of a test may fail the test")]
#![expect(clippy::print_stdout, reason = "tests say how many vectors agreed, or were skipped")]

mod alerts;
mod bedside;
mod chart;
mod corpus;
mod edges;
mod kdigo;
mod missing;
mod properties;
mod trees;
