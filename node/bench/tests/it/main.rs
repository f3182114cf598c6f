//! Tests that the benchmarks produce complete and consistent results. They do not check speed,
//! which a test cannot do reliably.

#![expect(clippy::unwrap_used, reason = "helpers of tests fail like tests")]

mod program;
mod smoke;
