//! Tests of the risk models: table thresholds, test vectors, missing and stale inputs, and
//! properties that hold for any input.

#![expect(clippy::unwrap_used, reason = "test helpers panic on failure")]

mod alerts;
mod bedside;
mod chart;
mod corpus;
mod edges;
mod kdigo;
mod missing;
mod properties;
mod trees;
