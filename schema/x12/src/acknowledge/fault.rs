//! Segment and element errors, as reported in a 999 or 997.

use schema_conversion::{Part, SkippedItem};
use schema_types::error_code::ErrorCode;

use crate::envelope::Set;
use crate::limits::FAULTS_MAX;

/// A segment error (IK3, AK3).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Fault {
    pub(super) segment: String,
    pub(super) number: usize,
    /// The error code: `1` unrecognised, `3` missing, `6` not defined in this transaction, `8` has
    /// element errors, `I6` data that the implementation guide requires is missing.
    pub(super) code: &'static str,
    pub(super) elements: Vec<ElementFault>,
}

/// An element error (IK4, AK4).
#[derive(Clone, PartialEq, Eq)]
pub(super) struct ElementFault {
    pub(super) position: usize,
    /// The error code: `1` missing, `3` too many, `4` too short, `5` too long, `6` invalid
    /// characters, `7` invalid code, `8` invalid date, `9` invalid time.
    pub(super) code: &'static str,
    /// The value, which may be patient data.
    pub(super) value: String,
}

impl std::fmt::Debug for ElementFault {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { position, code, .. } = self;
        write!(formatter, "{position}: {code}")
    }
}

/// Adds errors for the segments that were skipped although they break no syntax rule.
pub(super) fn add_skipped_segments(faults: &mut Vec<Fault>, parts: &[Part], set: &Set<'_>) {
    for left in parts.iter().flat_map(|part| &part.left) {
        let Some((segment, number)) = segment_of(left, set) else { continue };
        let is_named = faults.iter().any(|fault| fault.number == number);
        if is_named || faults.len() >= FAULTS_MAX {
            continue;
        }
        let code = if left.code == ErrorCode::FileValue { "8" } else { "I6" };
        faults.push(Fault { segment, number, code, elements: vec![] });
    }
    faults.sort_by_key(|fault| fault.number);
}

/// Parses the segment name and number from a path such as `ST[1].CLM[25]`.
fn segment_of(left: &SkippedItem, set: &Set<'_>) -> Option<(String, usize)> {
    let rest = left.place.strip_prefix(&format!("ST[{}].", set.index))?;
    let (name, number) = rest.strip_suffix(']')?.split_once('[')?;
    Some((name.to_owned(), number.parse().ok()?))
}
