//! Fuzz target: parses arbitrary bytes as a resource, a Bundle and a query, none of which may
//! panic.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    schema_fhir::fuzz_entry(bytes);
});
