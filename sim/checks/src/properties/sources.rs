//! Every source message that a journal references is archived, byte for byte (AUD-1).

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};

/// The property's name.
pub const NAME: &str = "sources-are-kept";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "AUD-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let durable = &evidence.durable;
    for (entity, rows) in &durable.journals {
        let named = rows.iter().filter_map(|row| Some((row, row.message?)));
        for (row, _) in named.filter(|(_, message)| !durable.archived.contains(message)) {
            let (source, command_id) = (row.source.as_str(), row.command_id.as_str());
            let detail =
                format!("{entity:?}: the message of {source}/{command_id} is not archived");
            judge.violate(INVARIANT, None, detail);
        }
    }
    judge.done()
}

#[cfg(test)]
mod tests {
    use schema_types::ids::MessageDigest;

    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn missing_source_message_is_found_aud_1() {
        let mut run = valid_run();
        let digest = MessageDigest::of(b"MSH");
        run.durable.journals.values_mut().next().unwrap()[0].message = Some(digest);
        run.durable.archived.insert(digest);
        assert_no_violations(check(&run));
        run.durable.archived.clear();
        expect_violation(&check(&run), INVARIANT, "is not archived");
    }
}
