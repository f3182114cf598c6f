//! Reads an X12 file and dispatches each transaction to the reader for its type.

use schema_conversion::{ConversionContext, Part, PartList, Parts, Refusal, SkippedItem};
use schema_types::error_code::ErrorCode;

use crate::context::Context;
use crate::envelope::{Set, interchanges};
use crate::segment::segments;
use crate::segment_values::{set_path, skipped_set_part};
use crate::text::decode;
use crate::{claim, eligibility, enrolment, premium, received_acks, remittance, review, status};

/// Reads a file into one `Part` per claim, member or payment. Unreadable content is skipped and
/// reported with its segment number; the rest is still converted.
///
/// A `Part` refers to claims, inquiries and payments from other files by their `DraftName`s and
/// identifiers.
///
/// # Errors
/// Fails if the file is not X12, is too large, or contains no transaction.
pub fn read(bytes: &[u8], reading: &ConversionContext<'_>) -> Result<Vec<Part>, Refusal> {
    read_parts(bytes, reading)?.collect()
}

/// Like [`read`], but does not hold all converted resources in memory at once.
///
/// # Errors
/// Same as [`read`].
pub fn read_parts(bytes: &[u8], reading: &ConversionContext<'_>) -> Result<Parts, Refusal> {
    let text = decode(bytes)?;
    let segments = segments(&text)?;
    let interchanges = interchanges(&segments);
    let (mut parts, mut count) = (PartList::for_input(bytes.len()), 0);
    for interchange in &interchanges {
        for ta1 in &interchange.answers {
            count += 1;
            parts.extend(received_acks::interchange(ta1));
        }
        for set in interchange.groups.iter().flat_map(|group| &group.sets) {
            count += 1;
            read_set(reading, set, &mut parts);
            parts.check()?;
        }
    }
    if count == 0 {
        let reason = "the file has no transaction";
        return Err(Refusal::new(ErrorCode::FileMissing, "ISA", reason));
    }
    let mut groups = interchanges.iter().flat_map(|interchange| &interchange.groups);
    if let Some(stray) = groups.find_map(|group| group.stray) {
        let place = format!("{}[{}]", stray.name(), stray.number);
        let reason = "the segment is outside any transaction set; expected ST before it";
        let left = vec![SkippedItem::new(ErrorCode::FileMissing, &place, reason)];
        parts.extend([Part { place, left, ..Part::default() }]);
    }
    parts.finish()
}

/// Returns, for each interchange of a file, whether its usage indicator (ISA15) is `T` (test data).
///
/// # Errors
/// Same as [`read`].
pub fn test_interchanges(bytes: &[u8]) -> Result<Vec<bool>, Refusal> {
    let text = decode(bytes)?;
    let segments = segments(&text)?;
    let headers = segments.iter().filter(|segment| segment.name() == "ISA");
    Ok(headers.map(|isa| isa.at(15).trim().eq_ignore_ascii_case("T")).collect())
}

/// Reads one transaction.
pub(crate) fn read_set(reading: &ConversionContext<'_>, set: &Set<'_>, parts: &mut PartList) {
    let context = Context::new(reading, set);
    let begin = parts.len();
    match set.kind() {
        "270" | "271" => eligibility::read(&context, parts),
        "276" | "277" => status::read(&context, parts),
        "278" => review::read(&context, parts),
        "820" => premium::read(&context, parts),
        "834" => enrolment::read(&context, parts),
        "835" => remittance::read(&context, parts),
        "837" => claim::read(&context, parts),
        "997" | "999" => {
            parts.extend(received_acks::group(set));
            return;
        }
        _ => {
            let reason = "this transaction set type is not supported";
            parts.push(skipped_set_part(
                set,
                SkippedItem::new(ErrorCode::FileKind, set_path(set), reason),
            ));
            return;
        }
    }
    if parts.len() == begin {
        let reason = "the transaction contains no claim, member or payment";
        parts.push(skipped_set_part(
            set,
            SkippedItem::new(ErrorCode::FileMissing, set_path(set), reason),
        ));
    } else if set.is_cut {
        skip_truncated_parts(set, parts);
    }
}

/// Skips the last `Part` (claim, member or payment) of a truncated transaction, because any of its
/// data may be missing.
fn skip_truncated_parts(set: &Set<'_>, parts: &mut PartList) {
    // In an 835 or 820, the last `Part` is the overall payment. It is incomplete too, so two are
    // skipped.
    let count = if matches!(set.kind(), "835" | "820") { 2 } else { 1 };
    for part in parts.last_mut(count) {
        part.drafts.clear();
        let reason = "the file ends here, before the end of the transaction";
        part.left = vec![SkippedItem::new(ErrorCode::FileCut, part.place.clone(), reason)];
    }
}
