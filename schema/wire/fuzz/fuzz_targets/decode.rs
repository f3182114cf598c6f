//! Fuzzes every decoder with arbitrary bytes: none may panic, and anything that decodes must
//! re-encode to stable bytes.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    schema_wire::fuzz_entry(bytes);
});
