//! Normalises individual elements to explicit VR little endian, whatever their original encoding.

use dicom_core::dictionary::{DataDictionary as _, DataDictionaryEntry as _, VirtualVr};
use dicom_core::{Tag, VR};
use dicom_dictionary_std::StandardDataDictionary;

use crate::elements::{Element, Encoding, is_long};
use crate::encode::put;
use crate::vr_of;

/// Appends an element in explicit VR little endian, padded to an even length.
pub(crate) fn append(written: &mut Vec<u8>, tag: Tag, vr: VR, value: &[u8]) {
    // A value that is too long for its VR is written as UN (PS3.5 section 6.2.2).
    let is_too_long = !is_long(vr) && value.len() >= usize::from(u16::MAX);
    let vr = if is_too_long { VR::UN } else { vr };
    let mut even = std::borrow::Cow::Borrowed(value);
    if value.len() % 2 == 1 {
        let is_text = !matches!(vr, VR::OB | VR::UI | VR::UN);
        even.to_mut().push(if is_text { b' ' } else { 0 });
    }
    put(written, tag, vr, &even, Encoding::EXPLICIT);
}

/// Appends an item of a sequence, or a fragment.
pub(crate) fn append_item(written: &mut Vec<u8>, content: &[u8]) {
    let is_odd = content.len() % 2 == 1;
    let length = u32::try_from(content.len() + usize::from(is_odd)).unwrap_or(u32::MAX - 1);
    written.extend_from_slice(&[0xFE, 0xFF, 0x00, 0xE0]);
    written.extend_from_slice(&length.to_le_bytes());
    written.extend_from_slice(content);
    written.extend(is_odd.then_some(0));
}

/// Resolves the VR of an element where the data set leaves it ambiguous. For some attributes, it
/// depends on whether pixels are signed (PS3.5 A.1).
pub(crate) fn resolve_vr(element: &Element<'_>, is_signed: bool) -> VR {
    let (tag, vr) = (element.tag, element.vr);
    if tag.0 % 2 == 1 {
        let is_owner = (0x10..=0xFF).contains(&tag.1);
        return match (vr == VR::UN, is_owner) {
            (true, true) => VR::LO,
            (true, false) if element.items().next().is_some() => VR::SQ,
            (true | false, _) => vr,
        };
    }
    let vr = if vr == VR::UN { vr_of(tag) } else { vr };
    if vr == VR::US && is_signed && !element.encoding().is_explicit {
        let entry = StandardDataDictionary.by_tag(tag);
        return if entry.is_some_and(|entry| entry.vr() == VirtualVr::Xs) { VR::SS } else { vr };
    }
    vr
}

/// Returns the bytes of a value in little-endian order.
#[must_use]
pub fn little_endian(element: &Element<'_>) -> Vec<u8> {
    let (mut bytes, width) = (element.value.to_vec(), width(element.vr));
    if element.encoding().is_big_endian && width > 1 {
        bytes.chunks_exact_mut(width).for_each(<[u8]>::reverse);
    }
    bytes
}

/// Returns the size of one number of a VR in bytes, or 1 if the VR has no byte order.
pub(crate) const fn width(vr: VR) -> usize {
    match vr {
        VR::AT | VR::OW | VR::SS | VR::US => 2,
        VR::FL | VR::OF | VR::OL | VR::SL | VR::UL => 4,
        VR::FD | VR::OD | VR::OV | VR::SV | VR::UV => 8,
        VR::AE
        | VR::AS
        | VR::CS
        | VR::DA
        | VR::DS
        | VR::DT
        | VR::IS
        | VR::LO
        | VR::LT
        | VR::OB
        | VR::PN
        | VR::SH
        | VR::SQ
        | VR::ST
        | VR::TM
        | VR::UC
        | VR::UI
        | VR::UN
        | VR::UR
        | VR::UT => 1,
    }
}
