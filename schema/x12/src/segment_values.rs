//! Helpers for entire transaction sets: the path of a transaction, and the `Part` for one that is
//! skipped.

use schema_conversion::{Part, SkippedItem};
use schema_types::phi::Phi;

use crate::envelope::Set;

/// Builds a conversion result (`Part`) that retains only the raw bytes of a skipped transaction.
pub(crate) fn skipped_set_part(set: &Set<'_>, left: SkippedItem) -> Part {
    let own = set.segments.get(1..).unwrap_or_default();
    let unit = crate::envelope::Unit { set, above: vec![], own };
    Part {
        place: set_path(set),
        left: vec![left],
        bytes: Phi::new(unit.bytes()),
        ..Part::default()
    }
}

pub(crate) fn set_path(set: &Set<'_>) -> String {
    format!("ST[{}]", set.index)
}
