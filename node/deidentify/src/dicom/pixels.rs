//! Decides whether pixel or audio data may identify the patient. The data itself is not inspected.
//! The decision uses the file's attributes or, if they are absent, what is typical for the
//! modality.

use dicom_dictionary_std::tags;
use dicom_object::InMemDicomObject;

use super::text;

/// The modalities whose images are assumed to have no burned-in text, unless the file declares that
/// they do. Ultrasound, endoscopy, photographs, screen captures and scanned documents are not
/// included.
const MODALITIES_WITHOUT_TEXT: [&str; 9] =
    ["CR", "CT", "DX", "IO", "MG", "MR", "NM", "PT", "RTDOSE"];
/// The SOP class of secondary captures, such as screenshots and digitised film.
const SECONDARY_CAPTURE: &str = "1.2.840.10008.5.1.4.1.1.7";
/// The SOP class prefix of audio recordings, which may contain voices.
const AUDIO: &str = "1.2.840.10008.5.1.4.1.1.9.4.";
const OVERLAYS: u16 = 0x6000;
const OVERLAY_BIT_POSITION: u16 = 0x0102;

pub(super) fn may_show_patient(object: &InMemDicomObject, kind: &str) -> bool {
    let has_value = |tag, word: &str| text(object, tag).is_some_and(|text| text == word);
    if kind.starts_with(AUDIO) || has_value(tags::RECOGNIZABLE_VISUAL_FEATURES, "YES") {
        return true;
    }
    let pixels = [tags::PIXEL_DATA, tags::FLOAT_PIXEL_DATA, tags::DOUBLE_FLOAT_PIXEL_DATA];
    if !pixels.iter().any(|tag| object.get(*tag).is_some()) {
        return false;
    }
    if has_hidden_overlay(object) || has_value(tags::BURNED_IN_ANNOTATION, "YES") {
        return true;
    }
    let modality = text(object, tags::MODALITY).unwrap_or_default();
    let image_type = text(object, tags::IMAGE_TYPE).unwrap_or_default();
    let is_capture = kind.starts_with(SECONDARY_CAPTURE)
        || object.get(tags::CONVERSION_TYPE).is_some()
        || image_type.contains("SCREEN");
    let is_plain = MODALITIES_WITHOUT_TEXT.contains(&modality.as_str()) && !is_capture;
    !is_plain && !has_value(tags::BURNED_IN_ANNOTATION, "NO")
}

/// Whether the file has an overlay embedded in unused pixel bits, as older files may.
fn has_hidden_overlay(object: &InMemDicomObject) -> bool {
    object.iter().any(|element| {
        let tag = element.header().tag;
        let is_position = tag.group() & 0xFF00 == OVERLAYS && tag.element() == OVERLAY_BIT_POSITION;
        is_position && element.to_int::<i32>().map_or(true, |position| position != 0)
    })
}
