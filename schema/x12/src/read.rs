//! A whole file: every transaction to the reader of its kind.

use schema_drafts::{LeftOut, Part, PartList, Parts, Reading, Refusal};
use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;

use crate::answered;
use crate::context::Context;
use crate::envelope::{Set, interchanges};
use crate::segment::segments;
use crate::text::decode;
use crate::{claim, eligibility, enrolment, premium, remittance, review, status};

/// Reads a file: each claim, member or payment is a part of its own. What cannot be read is left
/// out with the number of its segment, and the rest counts.
///
/// A part refers to claims, questions and payments that come in other files by the same draft names
/// that these have, and by their identifiers.
///
/// # Errors
/// When the file is no X12, is too large, or has no transaction.
pub fn read(bytes: &[u8], reading: &Reading<'_>) -> Result<Vec<Part>, Refusal> {
    read_parts(bytes, reading)?.collect()
}

/// [`read`] without holding all drafts in memory at once.
///
/// # Errors
/// As [`read`].
pub fn read_parts(bytes: &[u8], reading: &Reading<'_>) -> Result<Parts, Refusal> {
    let text = decode(bytes)?;
    let segments = segments(&text)?;
    let interchanges = interchanges(&segments);
    let (mut parts, mut count) = (PartList::for_input(bytes.len()), 0);
    for interchange in &interchanges {
        for ta1 in &interchange.answers {
            count += 1;
            parts.extend(answered::interchange(ta1));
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
        let left = vec![LeftOut::new(ErrorCode::FileMissing, &place, reason)];
        parts.extend([Part { place, left, ..Part::default() }]);
    }
    parts.finish()
}

/// For each interchange of a file, whether its usage indicator (ISA15) is `T`, test data.
///
/// # Errors
/// As [`read`].
pub fn test_interchanges(bytes: &[u8]) -> Result<Vec<bool>, Refusal> {
    let text = decode(bytes)?;
    let segments = segments(&text)?;
    let headers = segments.iter().filter(|segment| segment.name() == "ISA");
    Ok(headers.map(|isa| isa.at(15).trim().eq_ignore_ascii_case("T")).collect())
}

/// Reads one transaction.
pub(crate) fn read_set(reading: &Reading<'_>, set: &Set<'_>, parts: &mut PartList) {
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
            parts.extend(answered::group(set));
            return;
        }
        _ => {
            let reason = "a transaction of this kind has no place here";
            parts.push(whole(set, LeftOut::new(ErrorCode::FileKind, place(set), reason)));
            return;
        }
    }
    if parts.len() == begin {
        let reason = "the transaction names no claim, member or payment";
        parts.push(whole(set, LeftOut::new(ErrorCode::FileMissing, place(set), reason)));
    } else if set.is_cut {
        leave_last(set, parts);
    }
}

/// The file ends within the transaction: what it ends with may lack anything.
fn leave_last(set: &Set<'_>, parts: &mut PartList) {
    // The payment as a whole comes last, and is as incomplete.
    let count = if matches!(set.kind(), "835" | "820") { 2 } else { 1 };
    for part in parts.last_mut(count) {
        part.drafts.clear();
        let reason = "the file ends here, before the end of the transaction";
        part.left = vec![LeftOut::new(ErrorCode::FileCut, part.place.clone(), reason)];
    }
}

fn place(set: &Set<'_>) -> String {
    format!("ST[{}]", set.index)
}

/// A transaction of which nothing is kept but its bytes.
pub(crate) fn whole(set: &Set<'_>, left: LeftOut) -> Part {
    let own = set.segments.get(1..).unwrap_or_default();
    let unit = crate::envelope::Unit { set, above: vec![], own };
    Part { place: place(set), left: vec![left], bytes: Phi::new(unit.bytes()), ..Part::default() }
}
