//! Converts DICOM JSON to a data set in explicit VR little endian. The result is always UTF-8,
//! whichever character set the JSON declares.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use dicom_core::dictionary::{DataDictionary as _, DataDictionaryEntry as _};
use dicom_core::{Tag, VR};
use dicom_dictionary_std::{StandardDataDictionary, tags};
use serde_json::{Map, Value};

use super::{tag_of, tag_text};
use crate::explicit_vr::{append, append_item};
use crate::limits::DEPTH_MAX;

/// Bulk data that was sent separately from the JSON.
#[derive(Debug, Clone)]
pub enum BulkData<'a> {
    /// An uncompressed value, in little endian.
    Plain(&'a [u8]),
    /// Compressed pixel data, one slice per frame.
    Packed(Vec<&'a [u8]>),
}

/// The reason why JSON is not a valid data set.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {reason}")]
pub struct JsonProblem {
    /// The path of the attribute.
    pub place: String,
    /// A description of the fault, without the attribute's value.
    pub reason: &'static str,
}

type Written<T = Vec<u8>> = Result<T, JsonProblem>;

/// Converts JSON to an encoded data set. `bulk` resolves bulk data URLs.
///
/// # Errors
/// Returns [`JsonProblem`] if the JSON is not a valid data set.
pub fn from_json<'a>(
    json: &Value,
    bulk: &dyn Fn(&str) -> Option<BulkData<'a>>,
) -> Result<Vec<u8>, JsonProblem> {
    data_set(json, bulk, String::new(), 0)
}

fn problem(place: &str, reason: &'static str) -> JsonProblem {
    JsonProblem { place: place.to_owned(), reason }
}

fn data_set<'a>(
    json: &Value,
    bulk: &dyn Fn(&str) -> Option<BulkData<'a>>,
    path: String,
    depth: usize,
) -> Written {
    let Some(attributes) = json.as_object() else {
        return Err(problem(&path, "a data set must be a JSON object"));
    };
    if depth > DEPTH_MAX {
        return Err(problem(&path, "sequences are nested too deeply"));
    }
    let mut elements = Vec::new();
    for (name, attribute) in attributes {
        let tag =
            tag_of(name).or_else(|| StandardDataDictionary.by_name(name).map(|one| one.tag()));
        let Some(tag) = tag else {
            return Err(problem(&path, "an attribute name is not a tag or a known keyword"));
        };
        // Skip the file meta information, which is regenerated.
        if tag.1 != 0 && tag.0 > 2 && tag != tags::SPECIFIC_CHARACTER_SET {
            elements.push((tag, attribute));
        }
    }
    elements.sort_by_key(|(tag, _)| *tag);
    let mut written = Vec::new();
    if depth == 0 {
        append(&mut written, tags::SPECIFIC_CHARACTER_SET, VR::CS, b"ISO_IR 192");
    }
    let mut early = Vec::new();
    for (tag, attribute) in elements {
        let place = format!("{path}{}", tag_text(tag));
        let Some(attribute) = attribute.as_object() else {
            return Err(problem(&place, "an attribute must be a JSON object"));
        };
        let into = if tag < tags::SPECIFIC_CHARACTER_SET { &mut early } else { &mut written };
        element(into, tag, attribute, bulk, place, depth)?;
    }
    early.append(&mut written);
    Ok(early)
}

fn element<'a>(
    written: &mut Vec<u8>,
    tag: Tag,
    attribute: &Map<String, Value>,
    bulk: &dyn Fn(&str) -> Option<BulkData<'a>>,
    place: String,
    depth: usize,
) -> Written<()> {
    let stated = attribute.get("vr").and_then(Value::as_str).and_then(|vr| vr.parse::<VR>().ok());
    let known = || StandardDataDictionary.by_tag(tag).map(|one| one.vr().relaxed());
    let Some(vr) = stated.or_else(known) else {
        return Err(problem(&place, "the value representation is missing or unknown"));
    };
    if let Some(url) = attribute.get("BulkDataURI") {
        let found = url.as_str().and_then(bulk);
        match found.ok_or_else(|| problem(&place, "the bulk data is not part of the request"))? {
            BulkData::Plain(bytes) => append(written, tag, vr, bytes),
            BulkData::Packed(frames) => append_frames(written, tag, &frames),
        }
        return Ok(());
    }
    if let Some(text) = attribute.get("InlineBinary") {
        let bytes = text.as_str().and_then(|text| STANDARD.decode(text).ok());
        let bytes = bytes.ok_or_else(|| problem(&place, "InlineBinary is not valid base64"))?;
        append(written, tag, vr, &bytes);
        return Ok(());
    }
    let values = match attribute.get("Value") {
        None | Some(Value::Null) => &[][..],
        Some(Value::Array(values)) => values.as_slice(),
        Some(_) => return Err(problem(&place, "Value must be an array")),
    };
    if vr == VR::SQ {
        let items = values.iter().enumerate();
        let items = items.map(|(at, item)| {
            if item.is_null() {
                return Ok(Vec::new());
            }
            data_set(item, bulk, format!("{place}/{at}/"), depth + 1)
        });
        let mut content = Vec::new();
        for item in items {
            append_item(&mut content, &item?);
        }
        append(written, tag, vr, &content);
        return Ok(());
    }
    let mut bytes = Vec::new();
    for (at, value) in values.iter().enumerate() {
        let added = match binary(vr, value) {
            Some(number) => number.map(|number| bytes.extend_from_slice(&number)),
            None => text(vr, value).map(|text| {
                bytes.extend((at > 0).then_some(b'\\'));
                bytes.extend_from_slice(text.as_bytes());
            }),
        };
        added.ok_or_else(|| problem(&place, "a value does not fit its value representation"))?;
    }
    append(written, tag, vr, &bytes);
    Ok(())
}

fn text(vr: VR, value: &Value) -> Option<String> {
    match value {
        Value::Null => Some(String::new()),
        Value::String(text) => Some(text.clone()),
        Value::Number(number) if matches!(vr, VR::DS | VR::IS) => Some(number.to_string()),
        Value::Object(name) if vr == VR::PN => {
            let group = |group: &str| match name.get(group) {
                None => Some(""),
                Some(text) => text.as_str(),
            };
            let groups = [group("Alphabetic")?, group("Ideographic")?, group("Phonetic")?];
            Some(groups.join("=").trim_end_matches('=').to_owned())
        }
        Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => None,
    }
}

/// Encodes a binary number. Returns `None` for a text VR, and `Some(None)` if the value is not a
/// valid number for its VR.
fn binary(vr: VR, value: &Value) -> Option<Option<Vec<u8>>> {
    // Numbers may be quoted to preserve their digits.
    let digits = match value {
        Value::String(text) => text.clone(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
            value.to_string()
        }
    };
    macro_rules! bytes {
        ($number:ty) => {
            digits.parse::<$number>().ok().map(|number| number.to_le_bytes().to_vec())
        };
    }
    Some(match vr {
        VR::US => bytes!(u16),
        VR::SS => bytes!(i16),
        VR::UL => bytes!(u32),
        VR::SL => bytes!(i32),
        VR::UV => bytes!(u64),
        VR::SV => bytes!(i64),
        VR::FL => bytes!(f32),
        VR::FD => bytes!(f64),
        VR::AT => tag_of(&digits).map(|tag| [tag.0.to_le_bytes(), tag.1.to_le_bytes()].concat()),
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
        | VR::OD
        | VR::OF
        | VR::OL
        | VR::OV
        | VR::OW
        | VR::PN
        | VR::SH
        | VR::SQ
        | VR::ST
        | VR::TM
        | VR::UC
        | VR::UI
        | VR::UN
        | VR::UR
        | VR::UT => return None,
    })
}

/// Appends encapsulated pixel data: an empty offset table and one fragment per frame (PS3.5 A.4).
fn append_frames(written: &mut Vec<u8>, tag: Tag, frames: &[&[u8]]) {
    written.extend_from_slice(&tag.0.to_le_bytes());
    written.extend_from_slice(&tag.1.to_le_bytes());
    written.extend_from_slice(b"OB\0\0\xFF\xFF\xFF\xFF");
    append_item(written, &[]);
    frames.iter().for_each(|frame| append_item(written, frame));
    written.extend_from_slice(b"\xFE\xFF\xDD\xE0\0\0\0\0");
}
