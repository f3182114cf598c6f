//! Tests of the domain types against externally published references.

#![expect(clippy::print_stdout, reason = "says what was skipped, and how much was compared")]
#![expect(clippy::unwrap_used, reason = "a helper that cannot go on fails the test")]

mod error_code;
mod ucum;
