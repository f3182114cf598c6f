//! Data sets in another plain encoding: for peers that do not take the one in which an object came.
//! Pixels stay as they are.

use std::borrow::Cow;

use dicom_core::VR;

use crate::elements::{Elements, Encoding};
use crate::encode::put;
use crate::file::{DicomFile, syntaxes};
use crate::limits::DEPTH_MAX;

/// Whether an encoding is one of those in which pixels are plain numbers.
#[must_use]
pub fn is_plain(syntax: &str) -> bool {
    [syntaxes::IMPLICIT_LITTLE, syntaxes::EXPLICIT_LITTLE, syntaxes::EXPLICIT_BIG].contains(&syntax)
}

/// The data set of a file in Implicit or Explicit VR Little Endian; `None` when it cannot be
/// written so: it is compressed, cut, or nested too deeply.
#[must_use]
pub fn recode(file: &DicomFile<'_>, syntax: &str) -> Option<Vec<u8>> {
    let to = match syntax {
        syntaxes::IMPLICIT_LITTLE => Encoding::IMPLICIT,
        syntaxes::EXPLICIT_LITTLE => Encoding::EXPLICIT,
        _ => return None,
    };
    let is_inflated = file.syntax == syntaxes::DEFLATED && file.is_complete();
    if !is_plain(&file.syntax) && !is_inflated {
        return None;
    }
    let mut bytes = Vec::new();
    items(&mut bytes, file.elements(), (to, 0))?;
    Some(bytes)
}

/// Whether two files have the same data set: byte for byte, or value for value where both are
/// uncompressed. Compressed pixel data are never taken to equal others.
#[must_use]
pub fn is_same_content<'a>(one: &DicomFile<'a>, other: &DicomFile<'a>) -> bool {
    if !one.is_complete() || !other.is_complete() {
        return false;
    }
    if one.syntax == other.syntax {
        return one.elements().rest() == other.elements().rest();
    }
    let implicit = |file| recode(file, syntaxes::IMPLICIT_LITTLE);
    implicit(one).is_some_and(|one| Some(one) == implicit(other))
}

pub(crate) fn items(
    bytes: &mut Vec<u8>,
    mut elements: Elements<'_>,
    (to, depth): (Encoding, usize),
) -> Option<()> {
    // Half of the depth that is followed: this calls itself.
    if depth > DEPTH_MAX / 2 {
        return None;
    }
    for element in elements.by_ref() {
        if element.is_cut {
            return None;
        }
        // Lengths of groups are not the same in another encoding.
        if element.tag.1 == 0 {
            continue;
        }
        if element.vr == VR::SQ {
            let mut content = Vec::new();
            for item in element.items() {
                let mut inner = Vec::new();
                items(&mut inner, item, (to, depth + 1))?;
                content.extend_from_slice(&[0xFE, 0xFF, 0x00, 0xE0]);
                content.extend_from_slice(&u32::try_from(inner.len()).ok()?.to_le_bytes());
                content.append(&mut inner);
            }
            put(bytes, (element.tag, VR::SQ), &content, to);
            continue;
        }
        let mut value = Cow::Borrowed(element.value);
        if element.encoding().is_big_endian && width(element.vr) > 1 {
            let numbers = value.to_mut().chunks_exact_mut(width(element.vr));
            numbers.for_each(<[u8]>::reverse);
        }
        put(bytes, (element.tag, element.vr), &value, to);
    }
    // Bytes that are neither elements nor padding would be lost.
    elements.rest().iter().all(|byte| *byte == 0).then_some(())
}

/// Bytes of one number of a value; 1: it is none.
fn width(vr: VR) -> usize {
    const WIDTHS: [(usize, &[VR]); 3] = [
        (2, &[VR::US, VR::SS, VR::OW, VR::AT]),
        (4, &[VR::UL, VR::SL, VR::FL, VR::OF, VR::OL]),
        (8, &[VR::FD, VR::OD, VR::UV, VR::SV, VR::OV]),
    ];
    WIDTHS.iter().find(|(_, kinds)| kinds.contains(&vr)).map_or(1, |(width, _)| *width)
}

#[cfg(test)]
mod tests {
    use dicom_dictionary_std::tags;

    use super::*;
    use crate::Attributes;

    #[test]
    fn an_object_says_the_same_in_every_plain_encoding() {
        let big = b"\0\x08\0\x60CS\0\x02CT\0\x08\x10\x32SQ\0\0\0\0\0\x12\xFF\xFE\xE0\0\0\0\0\x0A\
            \0\x08\x01\0SH\0\x02AB\0\x28\0\x10US\0\x02\x02\0\
            \x7F\xE0\0\x10OW\0\0\0\0\0\x04\x01\x02\x03\x04";
        let file = DicomFile::of_data_set(big, syntaxes::EXPLICIT_BIG);
        let read = |file: &DicomFile<'_>| Attributes::read(file.elements(), |_| true);
        assert_eq!(read(&file).text(tags::ROWS), "512");
        for syntax in [syntaxes::EXPLICIT_LITTLE, syntaxes::IMPLICIT_LITTLE] {
            let bytes = recode(&file, syntax).unwrap();
            let recoded = DicomFile::of_data_set(&bytes, syntax);
            assert_eq!(recoded.syntax, syntax);
            assert_eq!(read(&recoded), read(&file));
            assert_eq!(recoded.elements().last().unwrap().value, b"\x02\x01\x04\x03");
        }
        let cut = DicomFile::of_data_set(&big[..big.len() - 1], syntaxes::EXPLICIT_BIG);
        assert_eq!(recode(&cut, syntaxes::IMPLICIT_LITTLE), None);
    }
}
