//! Integration tests on complete documents.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod corpus;
mod example;
mod fuzz;

use schema_conversion::{ConversionContext, Part, Refusal};
use schema_types::time::Timestamp;

/// Converts a document as if it were received on 2026-12-24 from a site in Central Europe.
fn read(bytes: &[u8]) -> Result<Part, Refusal> {
    let reading = ConversionContext {
        source: "test",
        received_at: Timestamp::from_unix_seconds(1_798_070_400),
        east_seconds: &|_| 3_600,
    };
    schema_ccda::read(bytes, &reading).map(|mut parts| parts.remove(0))
}

/// Returns the FHIR validation errors of the resources in a `Part`.
fn faults(part: &Part) -> Vec<String> {
    let options = schema_fhir_r4::validate::Validation::default();
    let mut all = Vec::new();
    for draft in &part.drafts {
        let issues = schema_fhir_r4::validate::validate(draft.resource.expose(), &options);
        let errors =
            issues.iter().filter(|one| one.severity == schema_fhir_r4::validate::Severity::Error);
        all.extend(errors.map(|issue| format!("{}: {issue}", draft.place)));
    }
    all
}
