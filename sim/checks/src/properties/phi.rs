//! Patient data does not leak (PHI-1). Canary strings that occur only in patient data must not
//! appear in any trace, log, error message or metric. The comparison is case-insensitive.
//!
//! Each text is scanned once for all canaries. Every four-byte window is looked up in a small table
//! of canary prefixes, and a full comparison follows only on a hit.

use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};
use crate::limits::CANARY_BYTES_MIN;

/// The property's name.
pub const NAME: &str = "no-patient-data";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "PHI-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let canaries: Vec<(usize, &[u8])> = evidence
        .canaries
        .iter()
        .map(|canary| canary.expose().as_bytes())
        .enumerate()
        .filter(|(_, canary)| canary.len() >= CANARY_BYTES_MIN)
        .collect();
    if canaries.len() < evidence.canaries.len() {
        let short = evidence.canaries.len() - canaries.len();
        judge.skip(format!("{short} canaries are too short to be searched for"));
    }
    let net = CanarySearch::of(&canaries);
    for collected in &evidence.texts {
        for (number, place) in net.find_canaries(collected.text.as_bytes()) {
            let origin = &collected.origin;
            let detail = format!("canary {number} is in {origin} at byte {place}");
            judge.violate(INVARIANT, None, detail);
        }
    }
    judge.done()
}

const PREFIX_BYTES: usize = 4;
const SLOTS: usize = 1 << 12;

struct CanarySearch<'a> {
    canaries: &'a [(usize, &'a [u8])],
    /// Whether any canary has a given prefix, indexed by the prefix hash.
    begins: Vec<bool>,
}

/// Returns the case-insensitive hash of a prefix.
fn slot(begin: [u8; PREFIX_BYTES]) -> usize {
    let word = u32::from_le_bytes(begin) | 0x2020_2020;
    let mixed = word.wrapping_mul(0x9E37_79B1) >> 20;
    usize::try_from(mixed).unwrap_or(0) % SLOTS
}

impl<'a> CanarySearch<'a> {
    fn of(canaries: &'a [(usize, &'a [u8])]) -> Self {
        let mut begins = vec![false; SLOTS];
        for (_, canary) in canaries {
            if let Some(begin) = canary.first_chunk::<PREFIX_BYTES>() {
                begins[slot(*begin)] = true;
            }
        }
        Self { canaries, begins }
    }

    /// Returns the number and byte offset of each canary found in a text.
    fn find_canaries(&self, text: &[u8]) -> Vec<(usize, usize)> {
        let mut caught = Vec::new();
        if self.canaries.is_empty() {
            return caught;
        }
        for (place, window) in text.windows(PREFIX_BYTES).enumerate() {
            let Some(begin) = window.first_chunk::<PREFIX_BYTES>() else { continue };
            if self.begins[slot(*begin)] {
                self.compare(&text[place..], place, &mut caught);
            }
        }
        caught
    }

    fn compare(&self, rest: &[u8], place: usize, caught: &mut Vec<(usize, usize)>) {
        for (number, canary) in self.canaries {
            let begins_so = rest.get(..canary.len());
            if begins_so.is_some_and(|begin| begin.eq_ignore_ascii_case(canary)) {
                caught.push((*number, place));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use schema_types::phi::Phi;

    use super::*;
    use crate::evidence::CollectedText;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    #[test]
    fn canaries_are_found_but_not_printed_phi_1() {
        let mut run = valid_run();
        assert!(!run.canaries.is_empty() && !run.texts.is_empty());
        assert_no_violations(check(&run));
        let secret = run.canaries[0].expose().to_uppercase();
        let text = format!("patient {secret} was admitted");
        run.texts.push(CollectedText { origin: "log of n1".to_owned(), text });
        let findings = check(&run);
        expect_violation(&findings, INVARIANT, "canary 0 is in log of n1 at byte 8");
        assert!(!format!("{findings:?}").contains(&secret));
    }

    #[test]
    fn short_canaries_are_not_searched_for() {
        let run = Evidence { canaries: vec![Phi::new("ab".to_owned())], ..Evidence::default() };
        assert_eq!(check(&run).unchecked.len(), 1);
    }

    proptest! {
        #[test]
        fn search_agrees_with_a_naive_search(
            text in "[abAB]{0,60}", canaries in proptest::collection::vec("[ab]{6,8}", 1..4)
        ) {
            let numbered: Vec<(usize, &[u8])> =
                canaries.iter().map(|canary| canary.as_bytes()).enumerate().collect();
            let caught = CanarySearch::of(&numbered).find_canaries(text.as_bytes());
            let lower = text.to_lowercase();
            for (number, canary) in canaries.iter().enumerate() {
                let is_caught = caught.iter().any(|(which, _)| *which == number);
                prop_assert_eq!(is_caught, lower.contains(canary.as_str()));
            }
        }
    }
}
