//! Encodes data sets and the file meta information.

use dicom_core::{Tag, VR};
use dicom_dictionary_std::tags;

use crate::attributes::{AttributeValue, Attributes};
use crate::elements::{Encoding, is_long};
use crate::vr_of;

/// Medulla's Implementation Class UID, used in files and associations.
pub const IMPLEMENTATION_UID: &str = "2.25.134178251906437250162403748310946752113";
pub(crate) const IMPLEMENTATION_NAME: &str = "MEDULLA";
pub(crate) const UTF_8: &str = "ISO_IR 192";

/// Encodes a data set in little endian, with explicit or implicit VR. Text is UTF-8, and the
/// character set is declared if any text is not ASCII.
#[must_use]
pub fn encode_data_set(attributes: &Attributes, is_explicit: bool) -> Vec<u8> {
    let encoding = if is_explicit { Encoding::EXPLICIT } else { Encoding::IMPLICIT };
    let mut bytes = Vec::new();
    let mut attributes = attributes.clone();
    attributes.remove(tags::SPECIFIC_CHARACTER_SET);
    if !is_ascii(&attributes) {
        attributes.set(tags::SPECIFIC_CHARACTER_SET, UTF_8);
    }
    put_all(&mut bytes, &attributes, encoding);
    bytes
}

pub(crate) fn is_ascii(attributes: &Attributes) -> bool {
    attributes.iter().all(|(_, value)| match value {
        AttributeValue::Text(text) => text.is_ascii(),
        AttributeValue::Items(items) => items.iter().all(is_ascii),
    })
}

fn put_all(bytes: &mut Vec<u8>, attributes: &Attributes, encoding: Encoding) {
    for (tag, value) in attributes.iter() {
        match value {
            AttributeValue::Text(text) => {
                let vr = vr_of(tag);
                // This also covers a sequence that was requested without items.
                put(bytes, tag, vr, &encode_value(vr, text), encoding);
            }
            AttributeValue::Items(items) => {
                let mut content = Vec::new();
                for item in items {
                    let mut inner = Vec::new();
                    put_all(&mut inner, item, encoding);
                    content.extend_from_slice(&[0xFE, 0xFF, 0x00, 0xE0]);
                    content.extend_from_slice(&length(inner.len()).to_le_bytes());
                    content.append(&mut inner);
                }
                put(bytes, tag, VR::SQ, &content, encoding);
            }
        }
    }
}

fn length(bytes: usize) -> u32 {
    u32::try_from(bytes).unwrap_or(u32::MAX - 1)
}

/// Writes an element in little endian.
pub(crate) fn put(bytes: &mut Vec<u8>, tag: Tag, vr: VR, value: &[u8], to: Encoding) {
    bytes.extend_from_slice(&tag.0.to_le_bytes());
    bytes.extend_from_slice(&tag.1.to_le_bytes());
    let short = u16::try_from(value.len()).ok().filter(|_| !is_long(vr));
    match (to.is_explicit, short) {
        (true, Some(short)) => {
            bytes.extend_from_slice(&vr.to_bytes());
            bytes.extend_from_slice(&short.to_le_bytes());
        }
        (true, None) => {
            // A value that is too long for its VR is written as UN (PS3.5 6.2.2).
            let vr = if is_long(vr) { vr } else { VR::UN };
            bytes.extend_from_slice(&vr.to_bytes());
            bytes.extend_from_slice(&[0, 0]);
            bytes.extend_from_slice(&length(value.len()).to_le_bytes());
        }
        (false, _) => bytes.extend_from_slice(&length(value.len()).to_le_bytes()),
    }
    bytes.extend_from_slice(value);
}

/// Encodes a value, padded to an even length. Invalid numbers are skipped.
#[must_use]
pub fn encode_value(vr: VR, text: &str) -> Vec<u8> {
    fn all<const N: usize>(text: &str, number: impl Fn(&str) -> Option<[u8; N]>) -> Vec<u8> {
        text.split('\\').filter_map(|one| number(one.trim())).flatten().collect()
    }
    let tag = |text: &str| {
        let number = u32::from_str_radix(text, 16).ok().filter(|_| text.len() == 8)?;
        let [first, second, third, fourth] = number.to_be_bytes();
        Some([second, first, fourth, third])
    };
    if vr == VR::US {
        all(text, |one| Some(one.parse::<u16>().ok()?.to_le_bytes()))
    } else if vr == VR::SS {
        all(text, |one| Some(one.parse::<i16>().ok()?.to_le_bytes()))
    } else if vr == VR::UL {
        all(text, |one| Some(one.parse::<u32>().ok()?.to_le_bytes()))
    } else if vr == VR::SL {
        all(text, |one| Some(one.parse::<i32>().ok()?.to_le_bytes()))
    } else if vr == VR::UV {
        all(text, |one| Some(one.parse::<u64>().ok()?.to_le_bytes()))
    } else if vr == VR::SV {
        all(text, |one| Some(one.parse::<i64>().ok()?.to_le_bytes()))
    } else if vr == VR::FL {
        all(text, |one| Some(one.parse::<f32>().ok()?.to_le_bytes()))
    } else if vr == VR::FD {
        all(text, |one| Some(one.parse::<f64>().ok()?.to_le_bytes()))
    } else if vr == VR::AT {
        all(text, tag)
    } else if vr == VR::SQ {
        Vec::new()
    } else {
        let mut bytes = text.as_bytes().to_vec();
        if bytes.len() % 2 == 1 {
            bytes.push(if vr == VR::UI { 0 } else { b' ' });
        }
        bytes
    }
}

/// Encodes the preamble and the file meta information that precede a data set (PS3.10 7.1).
#[must_use]
pub fn encode_file_head(sop_class: &str, sop_instance: &str, syntax: &str) -> Vec<u8> {
    let mut head = Vec::new();
    let encoding = Encoding::EXPLICIT;
    let uids = [
        (tags::MEDIA_STORAGE_SOP_CLASS_UID, sop_class),
        (tags::MEDIA_STORAGE_SOP_INSTANCE_UID, sop_instance),
        (tags::TRANSFER_SYNTAX_UID, syntax),
        (tags::IMPLEMENTATION_CLASS_UID, IMPLEMENTATION_UID),
    ];
    put(&mut head, tags::FILE_META_INFORMATION_VERSION, VR::OB, &[0, 1], encoding);
    for (tag, uid) in uids {
        put(&mut head, tag, VR::UI, &encode_value(VR::UI, uid), encoding);
    }
    let name = encode_value(VR::SH, IMPLEMENTATION_NAME);
    put(&mut head, tags::IMPLEMENTATION_VERSION_NAME, VR::SH, &name, encoding);
    let mut bytes = vec![0; 128];
    bytes.extend_from_slice(b"DICM");
    put(
        &mut bytes,
        tags::FILE_META_INFORMATION_GROUP_LENGTH,
        VR::UL,
        &length(head.len()).to_le_bytes(),
        encoding,
    );
    bytes.append(&mut head);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::elements::Elements;
    use crate::file::{DicomFile, syntaxes};

    #[test]
    fn an_encoded_data_set_round_trips() {
        let mut item = Attributes::default();
        item.set(tags::CODE_VALUE, "24627-2");
        let mut attributes = Attributes::default();
        attributes.set(tags::PATIENT_NAME, "Wang^XiaoDong=王^小東");
        attributes.set(tags::ROWS, "512");
        attributes.set(tags::STUDY_INSTANCE_UID, "1.2.3");
        attributes.put(tags::PROCEDURE_CODE_SEQUENCE, AttributeValue::Items(vec![item]));
        for (is_explicit, encoding) in [(true, Encoding::EXPLICIT), (false, Encoding::IMPLICIT)] {
            let bytes = encode_data_set(&attributes, is_explicit);
            let mut read = Attributes::read(Elements::new(&bytes, encoding), |_| true);
            assert!(read.remove(tags::SPECIFIC_CHARACTER_SET).is_some());
            assert_eq!(read, attributes);
        }
    }

    #[test]
    fn a_file_starts_with_its_meta_information() {
        let mut bytes = encode_file_head("1.2.840.10008.5.1.4.1.1.2", "1.2.3", syntaxes::DEFLATED);
        let head = bytes.len();
        bytes.extend_from_slice(b"\x08\0\x60\0CS\x02\0CT");
        let file = DicomFile::open(&bytes).unwrap();
        assert_eq!((file.data_set_at, file.syntax.as_str()), (head, syntaxes::DEFLATED));
        assert_eq!(file.sop_instance, "1.2.3");
    }
}
