//! Integration tests of the crate: local fixtures, the public corpus if it is available, and a
//! short fuzz run.

#![expect(clippy::unwrap_used, reason = "test helpers panic on failure")]

mod bundle;
mod corpus;
mod extract;
mod fuzz;
mod monitoring;
mod render;
mod validation;
mod visit;

use schema_fhir::{ExtractContext, FhirLimits, Resource};
use schema_types::ids::{MessageDigest, SourceId, TenantId};
use schema_types::time::Timestamp;

/// Parses a fixture, which must be valid JSON with a known resource type.
fn resource(json: &str) -> Resource {
    Resource::parse(json.as_bytes(), &FhirLimits::default()).unwrap()
}

fn context() -> ExtractContext {
    ExtractContext {
        tenant: TenantId::new("t"),
        source: SourceId::new("test"),
        message: MessageDigest::of(b"message"),
        received_at: Timestamp::from_unix_seconds(1_000),
    }
}
