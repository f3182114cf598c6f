//! Removes the patient's identity from data sets, for purposes of use that do not require it.
//!
//! Names, birth dates, identifiers, addresses, free text, private elements and overlays are removed
//! at any depth, and the Patient ID becomes the key of the record. The result is not de-identified
//! in the sense of PS3.15: dates, UIDs, short descriptions and pixels remain.

use std::io::Write as _;

use dicom_core::{Tag, VR};
use dicom_dictionary_std::tags;
use flate2::Compression;
use flate2::write::DeflateEncoder;

use crate::attributes::{AttributeValue, Attributes};
use crate::coerce::{Writer, next_raw};
use crate::elements::Elements;
use crate::encode::encode_value;
use crate::file::{DicomFile, uid};
use crate::limits::DEPTH_MAX;
use crate::vr_of;

const PATIENT_GROUP: u16 = 0x0010;
const PIXEL_GROUP: u16 = 0x7FE0;
/// The attributes of the patient group that are retained.
const CLINICAL: [Tag; 7] = [
    tags::PATIENT_SEX,
    tags::PATIENT_AGE,
    tags::PATIENT_SIZE,
    tags::PATIENT_WEIGHT,
    tags::PATIENT_SPECIES_DESCRIPTION,
    tags::SMOKING_STATUS,
    tags::PREGNANCY_STATUS,
];
/// Identifying attributes that are not in one of the groups or value representations that are
/// removed entirely.
const IDENTIFYING: [Tag; 9] = [
    tags::ACCESSION_NUMBER,
    tags::STUDY_ID,
    tags::PERSON_IDENTIFICATION_CODE_SEQUENCE,
    tags::PERSON_TELEPHONE_NUMBERS,
    tags::PLACER_ORDER_NUMBER_IMAGING_SERVICE_REQUEST,
    tags::FILLER_ORDER_NUMBER_IMAGING_SERVICE_REQUEST,
    tags::ENCAPSULATED_DOCUMENT,
    tags::ICON_IMAGE_SEQUENCE,
    tags::DATA_SET_TRAILING_PADDING,
];

fn is_private(tag: Tag) -> bool {
    tag.0 % 2 == 1
}

/// Whether the value of an attribute may identify a person.
fn is_identifying(tag: Tag, vr: VR) -> bool {
    let is_personal = |vr| matches!(vr, VR::PN | VR::LT | VR::ST | VR::UT);
    match tag.0 {
        PATIENT_GROUP => !CLINICAL.contains(&tag),
        // Visit attributes, original and encrypted attributes, curves and overlays.
        0x0038 | 0x0400 | 0x5000..=0x50FF | 0x6000..=0x60FF => true,
        _ => {
            is_private(tag)
                || is_personal(vr)
                || is_personal(vr_of(tag))
                || IDENTIFYING.contains(&tag)
        }
    }
}

impl Attributes {
    /// Returns a copy without the identifying attributes. A Patient ID is replaced with `key`.
    #[must_use]
    pub fn without_identity(&self, key: &str) -> Self {
        let mut kept = Self::default();
        for (tag, value) in self.iter() {
            match value {
                _ if tag == tags::PATIENT_ID => kept.set(tag, key),
                _ if is_identifying(tag, vr_of(tag)) => {}
                AttributeValue::Text(_) => kept.put(tag, value.clone()),
                AttributeValue::Items(items) => {
                    let items = items.iter().map(|item| item.without_identity(key)).collect();
                    kept.put(tag, AttributeValue::Items(items));
                }
            }
        }
        kept
    }
}

/// Returns a copy of a file without its identifying attributes, with the same header and transfer
/// syntax. A Patient ID is replaced with `key`. Pixel data is removed if the file declares a
/// burned-in annotation.
///
/// Returns `None` if the file cannot be read completely or is nested too deeply.
#[must_use]
pub fn file_without_identity(bytes: &[u8], key: &str) -> Option<Vec<u8>> {
    let file = DicomFile::open(bytes).ok().filter(DicomFile::is_complete)?;
    let has_annotation = file.elements().any(|one| {
        one.tag == tags::BURNED_IN_ANNOTATION && uid(one.value).eq_ignore_ascii_case("YES")
    });
    let filter = Filter { writer: Writer::verbatim(file.encoding), key, has_annotation };
    let mut written = bytes.get(..file.data_set_at)?.to_vec();
    if !file.is_inflated() {
        filter.copy(&mut written, file.elements(), 0)?;
        return Some(written);
    }
    let mut data_set = Vec::new();
    filter.copy(&mut data_set, file.elements(), 0)?;
    let mut encoder = DeflateEncoder::new(written, Compression::fast());
    encoder.write_all(&data_set).ok()?;
    let mut written = encoder.finish().ok()?;
    written.extend((written.len() % 2 == 1).then_some(0));
    Some(written)
}

struct Filter<'a> {
    writer: Writer,
    key: &'a str,
    has_annotation: bool,
}

impl Filter<'_> {
    fn copy(&self, written: &mut Vec<u8>, mut elements: Elements<'_>, depth: usize) -> Option<()> {
        if depth >= DEPTH_MAX / 2 {
            return None;
        }
        while let Some((element, raw)) = next_raw(&mut elements) {
            let (tag, vr) = (element.tag, element.vr);
            // The content of elements with an unknown VR cannot be inspected, so they are dropped.
            let is_opaque = vr == VR::UN && matches!(vr_of(tag), VR::UN | VR::SQ);
            let is_dropped = match tag.0 {
                PIXEL_GROUP => self.has_annotation,
                _ => is_opaque || is_private(tag),
            };
            // Drop group lengths, because they would no longer be correct.
            if is_dropped || tag.1 == 0 {
                continue;
            }
            if tag == tags::PATIENT_ID {
                self.writer.element(written, tag, VR::LO, &encode_value(VR::LO, self.key));
            } else if is_identifying(tag, vr) {
                // DICOM requires many attributes in these groups to be present but allows them to
                // be empty, so they are emptied instead of removed.
                if matches!(tag.0, 0x0008 | PATIENT_GROUP | 0x0020 | 0x0040) {
                    self.writer.element(written, tag, vr, &[]);
                }
            } else if vr == VR::SQ {
                let mut items = Vec::new();
                for item in element.items() {
                    let mut content = Vec::new();
                    self.copy(&mut content, item, depth + 1)?;
                    self.writer.item(&mut items, &content);
                }
                self.writer.element(written, tag, vr, &items);
            } else {
                written.extend_from_slice(raw);
            }
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{encode_data_set, encode_file_head, syntaxes};

    const PIXELS: &[u8] = b"\xE0\x7F\x10\0OB\0\0\x04\0\0\0\x01\x02\x03\x04";

    fn attributes(annotation: &str) -> Attributes {
        let mut nested = Attributes::default();
        nested.set(tags::PERSON_NAME, "Canary^Ada");
        nested.set(tags::VALUE_TYPE, "PNAME");
        let mut all = Attributes::default();
        all.put(tags::CONTENT_SEQUENCE, AttributeValue::Items(vec![nested.clone()]));
        all.put(tags::ORIGINAL_ATTRIBUTES_SEQUENCE, AttributeValue::Items(vec![nested]));
        for (tag, text) in [
            (tags::MODALITY, "CT"),
            (tags::PATIENT_NAME, "Canary^Ada"),
            (tags::PATIENT_ID, "Canary-1"),
            (tags::PATIENT_BIRTH_DATE, "19610504"),
            (tags::PATIENT_SEX, "F"),
            (tags::IMAGE_COMMENTS, "of Mrs Canary"),
            (Tag(0x0029, 0x0010), "Canary"),
            (tags::BURNED_IN_ANNOTATION, annotation),
        ] {
            all.set(tag, text);
        }
        all
    }

    #[test]
    fn identity_is_removed_at_any_depth_and_the_rest_remains() {
        for (annotation, has_pixels) in [("NO", true), ("YES", false)] {
            let head = encode_file_head("1.2", "1.2.3", syntaxes::EXPLICIT_LITTLE);
            let data_set = encode_data_set(&attributes(annotation), true);
            let file = file_without_identity(&[&head, &data_set, PIXELS].concat(), "p1").unwrap();
            let text = String::from_utf8_lossy(&file);
            assert!(!text.contains("Canary") && !text.contains("1961"), "{text}");
            assert_eq!(file.ends_with(PIXELS), has_pixels);
            let of_file = Attributes::read(DicomFile::open(&file).unwrap().elements(), |_| true);
            for kept in [of_file, attributes(annotation).without_identity("p1")] {
                let texts = [tags::PATIENT_ID, tags::PATIENT_SEX, tags::PATIENT_NAME];
                assert_eq!(texts.map(|tag| kept.text(tag)), ["p1", "F", ""]);
                let item = &kept.items(tags::CONTENT_SEQUENCE)[0];
                let texts = [tags::VALUE_TYPE, tags::PERSON_NAME].map(|tag| item.text(tag));
                assert_eq!(texts, ["PNAME", ""]);
            }
        }
    }
}
