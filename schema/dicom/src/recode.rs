//! Transcodes data sets between uncompressed transfer syntaxes, for peers that do not accept an
//! object's original one. Pixel values are unchanged.

use std::borrow::Cow;

use dicom_core::VR;

use crate::elements::{Elements, Encoding};
use crate::encode::put;
use crate::file::{DicomFile, syntaxes};
use crate::limits::DEPTH_MAX;

/// Returns whether a transfer syntax is uncompressed.
#[must_use]
pub fn is_plain(syntax: &str) -> bool {
    [syntaxes::IMPLICIT_LITTLE, syntaxes::EXPLICIT_LITTLE, syntaxes::EXPLICIT_BIG].contains(&syntax)
}

/// Returns the data set of a file in Implicit or Explicit VR Little Endian. Returns `None` if the
/// data set is compressed, truncated or nested too deeply.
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
    items(&mut bytes, file.elements(), to, 0)?;
    Some(bytes)
}

/// Returns whether two files have the same data set: byte for byte, or value for value if both are
/// uncompressed. Compressed pixel data is never considered equal to data in another transfer
/// syntax.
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
    to: Encoding,
    depth: usize,
) -> Option<()> {
    // Allow only half of the usual depth, because this function is recursive.
    if depth > DEPTH_MAX / 2 {
        return None;
    }
    for element in elements.by_ref() {
        if element.is_cut {
            return None;
        }
        // Skip group lengths, which differ between encodings.
        if element.tag.1 == 0 {
            continue;
        }
        if element.vr == VR::SQ {
            let mut content = Vec::new();
            for item in element.items() {
                let mut inner = Vec::new();
                items(&mut inner, item, to, depth + 1)?;
                content.extend_from_slice(&[0xFE, 0xFF, 0x00, 0xE0]);
                content.extend_from_slice(&u32::try_from(inner.len()).ok()?.to_le_bytes());
                content.append(&mut inner);
            }
            put(bytes, element.tag, VR::SQ, &content, to);
            continue;
        }
        let mut value = Cow::Borrowed(element.value);
        if element.encoding().is_big_endian && width(element.vr) > 1 {
            let numbers = value.to_mut().chunks_exact_mut(width(element.vr));
            numbers.for_each(<[u8]>::reverse);
        }
        put(bytes, element.tag, element.vr, &value, to);
    }
    // Fail if the remaining bytes are not zero padding, because they would be lost.
    elements.rest().iter().all(|byte| *byte == 0).then_some(())
}

/// Returns the size of one number of a VR in bytes, or 1 if the VR is not a binary number.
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
    fn content_is_equal_in_every_uncompressed_encoding() {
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
