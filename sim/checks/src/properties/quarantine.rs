//! Messages are quarantined only for faults in their content (ACK-1). A message that fails because
//! of overload, a missing owner or an unavailable store is resent by its sender. A message from a
//! source that sends only valid messages is quarantined only if it conflicts with a patient's
//! record.

use schema_types::error_code::ErrorCode;

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};

/// The property's name.
pub const NAME: &str = "kept-for-a-reason";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "ACK-1";

/// The prefixes of error codes for invalid message content. The next constant covers conflicts with
/// a patient's record.
const CONTENT_ERROR_PREFIXES: [&str; 2] = ["MED-HL7", "MED-FHIR"];
const RECORD_ERROR_PREFIXES: [&str; 2] = ["MED-CLIN", "MED-PAT"];

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    for (source, code) in &evidence.durable.quarantined {
        let is = |kinds: [&str; 2]| kinds.iter().any(|kind| code.as_str().starts_with(kind));
        let is_misnamed = *code == ErrorCode::CommandIdReused;
        let may_be_wrong = !evidence.sound_sources.contains(source);
        if !is(RECORD_ERROR_PREFIXES)
            && !((is(CONTENT_ERROR_PREFIXES) || is_misnamed) && may_be_wrong)
        {
            let detail =
                format!("a message from {} is quarantined with {}", source.as_str(), code.as_str());
            judge.violate(INVARIANT, None, detail);
        }
    }
    judge.done()
}

#[cfg(test)]
mod tests {
    use schema_types::ids::SourceId;

    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn valid_messages_are_not_quarantined() {
        let (sound, other) = (SourceId::new("LAB|H"), SourceId::new("DESK|H"));
        let check_item = |source: &SourceId, code| {
            let mut run = valid_run();
            run.sound_sources.insert(sound.clone());
            run.durable.quarantined.push((source.clone(), code));
            check(&run)
        };
        assert_no_violations(check_item(&other, ErrorCode::Hl7Segment));
        assert_no_violations(check_item(&sound, ErrorCode::PatientUnknown));
        expect_violation(
            &check_item(&sound, ErrorCode::Hl7Segment),
            INVARIANT,
            "quarantined with MED-HL7",
        );
        expect_violation(
            &check_item(&other, ErrorCode::Overloaded),
            INVARIANT,
            "quarantined with MED-NODE",
        );
    }
}
