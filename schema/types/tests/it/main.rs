//! Tests of the domain types against externally published references.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod error_code;
mod ucum;
