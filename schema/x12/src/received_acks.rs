//! Inbound TA1, 997 and 999 acknowledgements of files sent from this site. Acceptances need no
//! action; rejections must be reported.

use schema_conversion::{Part, SkippedItem};
use schema_types::error_code::ErrorCode;

use crate::envelope::Set;
use crate::segment::Segment;
use crate::segment_values::skipped_set_part;

/// Returns a conversion result (`Part`) that reports a TA1 rejection, or `None` if the interchange
/// was accepted.
pub(crate) fn interchange(ta1: &Segment<'_>) -> Option<Part> {
    if ta1.at(4) == "A" {
        return None;
    }
    let code = ta1.at(5);
    let reason = format!("the receiver rejected our interchange {}, code {code}", ta1.at(1));
    let place = "TA1".to_owned();
    let left = vec![SkippedItem::new(ErrorCode::FileKind, place.clone(), reason)];
    Some(Part { place, left, ..Part::default() })
}

/// Returns a conversion result (`Part`) that reports each transaction rejected by a 997 or 999, or
/// `None` if there is none.
pub(crate) fn group(set: &Set<'_>) -> Option<Part> {
    let (mut left, mut subject) = (Vec::new(), String::new());
    for segment in set.segments {
        let refused = |what: &str| {
            let codes: Vec<&str> =
                (2..=6).map(|at| segment.at(at)).filter(|one| !one.is_empty()).collect();
            let reason =
                format!("the receiver rejected {what} that we sent, codes {}", codes.join(", "));
            SkippedItem::new(ErrorCode::FileKind, set.segment_path(segment), reason)
        };
        match segment.name() {
            "AK1" => subject = format!("group {}", segment.at(2)),
            "AK2" => subject = format!("transaction {} ({})", segment.at(2), segment.at(1)),
            "IK5" | "AK5" if !matches!(segment.at(1), "A" | "E") => left.push(refused(&subject)),
            "AK9" if segment.at(1) == "R" && left.is_empty() => left.push(refused("a group")),
            _ => {}
        }
    }
    let first = left.first().cloned()?;
    Some(Part { left, ..skipped_set_part(set, first) })
}
