//! Fuzzes the converter with arbitrary bytes. The invariants are checked in `fuzz_entry`.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| schema_ccda::fuzz_entry(bytes));
