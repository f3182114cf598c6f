//! Fuzz target: runs every decoder of the crate on arbitrary bytes. `fuzz_entry` checks the
//! invariants.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| schema_hl7::fuzz_entry(bytes));
