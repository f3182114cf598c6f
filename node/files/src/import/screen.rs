//! Keeps test data in files out of patient records.

use node_gateway::test_data::{MARKED, is_labelled, rejection};
use schema_conversion::{Format, Part, SkippedItem};
use schema_fhir::FhirError;
use schema_types::error_code::ErrorCode;

use crate::file::InputFile;

/// Finds the parts of a file that are test data.
pub(crate) struct Screen {
    is_active: bool,
    /// Whether the file is X12 with both test and production interchanges.
    is_mixed: bool,
}

/// Returns, for each X12 interchange, whether it is a test. Invalid X12 is reported later by the
/// parser.
fn interchanges(bytes: &[u8]) -> Vec<bool> {
    schema_x12::test_interchanges(bytes).unwrap_or_default()
}

impl Screen {
    /// # Errors
    /// Fails with `MED-FILE-009` if the entire file is test data. It is then quarantined as one
    /// item.
    pub(crate) fn of(file: &InputFile, accepts_test_data: bool) -> Result<Self, FhirError> {
        let is_active = !accepts_test_data;
        let is_checked = is_active && file.format == Format::X12;
        let tests = if is_checked { interchanges(&file.bytes) } else { Vec::new() };
        if tests.contains(&true) && !tests.contains(&false) {
            return Err(rejection("ISA15", MARKED));
        }
        Ok(Self { is_active, is_mixed: tests.contains(&true) })
    }

    /// Skips a part that is test data, so that it is quarantined.
    pub(crate) fn apply(&self, part: &mut Part) {
        let is_test = self.is_mixed && interchanges(part.bytes.expose()).contains(&true)
            || self.is_active && part.drafts.iter().any(|one| is_labelled(one.resource.expose()));
        if is_test {
            part.drafts.clear();
            part.left = vec![SkippedItem::new(ErrorCode::FileNotProduction, &part.place, MARKED)];
        }
    }
}
