//! Tests that the benchmarks produce complete and consistent results. They do not check speed,
//! which a test cannot do reliably.

#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

mod program;
mod smoke;
