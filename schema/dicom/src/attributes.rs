//! Data set values as text, independent of their encoding. They are used to index objects and to
//! build query responses.

use std::collections::BTreeMap;

use dicom_core::{Tag, VR};
use dicom_dictionary_std::tags;
use serde::{Deserialize, Serialize};

use crate::charset::Charsets;
use crate::elements::{Element, Elements, Encoding};
use crate::limits::{ATTRIBUTES_BYTES_MAX, INDEXED_ITEMS_MAX, KEPT_DEPTH_MAX, VALUE_BYTES_MAX};

/// The value of an attribute.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AttributeValue {
    /// One or more values separated by backslashes. Numbers are in decimal.
    Text(String),
    /// The items of a sequence.
    Items(Vec<Attributes>),
}

impl std::fmt::Debug for AttributeValue {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Text(_) => formatter.write_str("<phi>"),
            Self::Items(items) => formatter.debug_list().entries(items).finish(),
        }
    }
}

/// Attributes by tag. `Debug` prints the tags but not the values.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attributes(BTreeMap<(u16, u16), AttributeValue>);

impl std::fmt::Debug for Attributes {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let entries = self.0.iter().map(|((group, element), value)| (Tag(*group, *element), value));
        formatter.debug_map().entries(entries).finish()
    }
}

impl Attributes {
    /// Reads the selected attributes of a data set. Content that exceeds the
    /// [`limits`](crate::limits) is skipped.
    #[must_use]
    pub fn read(elements: Elements<'_>, is_selected: impl Fn(Tag) -> bool) -> Self {
        let mut reading = Reading {
            charsets: Charsets::default(),
            bytes_left: ATTRIBUTES_BYTES_MAX,
            value_bytes_max: VALUE_BYTES_MAX,
            items_max: INDEXED_ITEMS_MAX,
        };
        reading.attributes(elements, &is_selected, 0)
    }

    /// Reads a complete query identifier or object list, without size limits. The caller must limit
    /// its length.
    #[must_use]
    pub fn read_unlimited(elements: Elements<'_>) -> Self {
        let mut reading = Reading {
            charsets: Charsets::default(),
            bytes_left: usize::MAX,
            value_bytes_max: usize::MAX,
            items_max: usize::MAX,
        };
        reading.attributes(elements, &|tag| tag.1 != 0, 0)
    }

    /// Returns the value of an attribute.
    #[must_use]
    pub fn get(&self, tag: Tag) -> Option<&AttributeValue> {
        self.0.get(&(tag.0, tag.1))
    }

    /// Returns the text of an attribute, or an empty string if it has none.
    #[must_use]
    pub fn text(&self, tag: Tag) -> &str {
        match self.get(tag) {
            Some(AttributeValue::Text(text)) => text,
            Some(AttributeValue::Items(_)) | None => "",
        }
    }

    /// Returns the first value of a multi-valued attribute, or an empty string if it has none.
    #[must_use]
    pub fn first(&self, tag: Tag) -> &str {
        self.text(tag).split('\\').next().unwrap_or_default()
    }

    /// Returns the items of a sequence.
    #[must_use]
    pub fn items(&self, tag: Tag) -> &[Self] {
        match self.get(tag) {
            Some(AttributeValue::Items(items)) => items,
            Some(AttributeValue::Text(_)) | None => &[],
        }
    }

    /// Sets the text of an attribute.
    pub fn set(&mut self, tag: Tag, text: impl Into<String>) {
        self.put(tag, AttributeValue::Text(text.into()));
    }

    /// Sets the value of an attribute.
    pub fn put(&mut self, tag: Tag, value: AttributeValue) {
        self.0.insert((tag.0, tag.1), value);
    }

    /// Removes an attribute and returns its value.
    pub fn remove(&mut self, tag: Tag) -> Option<AttributeValue> {
        self.0.remove(&(tag.0, tag.1))
    }

    /// Iterates over the attributes in tag order.
    pub fn iter(&self) -> impl Iterator<Item = (Tag, &AttributeValue)> {
        self.0.iter().map(|((group, element), value)| (Tag(*group, *element), value))
    }

    /// Returns a copy with only the selected attributes.
    #[must_use]
    pub fn only(&self, is_selected: impl Fn(Tag) -> bool) -> Self {
        let requested = self.iter().filter(|(tag, _)| is_selected(*tag));
        Self(requested.map(|(tag, value)| ((tag.0, tag.1), value.clone())).collect())
    }

    /// Copies the attributes from `other` that are missing here.
    pub fn add(&mut self, other: &Self) {
        for (tag, value) in &other.0 {
            self.0.entry(*tag).or_insert_with(|| value.clone());
        }
    }

    /// Returns whether there are no attributes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The bytes charged to the budget for each element or item, in addition to its text.
const OVERHEAD_BYTES: usize = 8;

/// Returns whether an attribute identifies the patient or the instance, or is the title of a
/// rejection note.
fn is_identifying(tag: Tag) -> bool {
    (tags::PATIENT_NAME..=tags::PATIENT_SEX).contains(&tag)
        || [
            tags::OTHER_PATIENT_I_DS_SEQUENCE,
            tags::SOP_CLASS_UID,
            tags::SOP_INSTANCE_UID,
            tags::STUDY_INSTANCE_UID,
            tags::SERIES_INSTANCE_UID,
            tags::CONCEPT_NAME_CODE_SEQUENCE,
        ]
        .contains(&tag)
}

struct Reading {
    charsets: Charsets,
    bytes_left: usize,
    value_bytes_max: usize,
    items_max: usize,
}

impl Reading {
    fn attributes(
        &mut self,
        elements: Elements<'_>,
        is_selected: &dyn Fn(Tag) -> bool,
        depth: usize,
    ) -> Attributes {
        let (mut read, before) = (Attributes::default(), self.charsets);
        for element in elements {
            if element.tag == tags::SPECIFIC_CHARACTER_SET {
                self.charsets = Charsets::of(&text_of(&element, before));
            }
            // Pixel data and the elements after it are not used for searching.
            if element.tag >= tags::PIXEL_DATA {
                break;
            }
            if !is_selected(element.tag) {
                continue;
            }
            let value = if depth == 0 && is_identifying(element.tag) {
                self.with_own_budget(&element)
            } else {
                self.value(&element, depth)
            };
            read.0.extend(value.map(|value| ((element.tag.0, element.tag.1), value)));
        }
        self.charsets = before;
        read
    }

    /// Reads a value with a separate budget, so that large earlier attributes cannot cause it to be
    /// skipped.
    fn with_own_budget(&mut self, element: &Element<'_>) -> Option<AttributeValue> {
        let own = self.value_bytes_max.saturating_mul(2);
        let shared = std::mem::replace(&mut self.bytes_left, own);
        let value = self.value(element, 0);
        self.bytes_left = shared;
        value
    }

    fn value(&mut self, element: &Element<'_>, depth: usize) -> Option<AttributeValue> {
        self.bytes_left = self.bytes_left.checked_sub(OVERHEAD_BYTES)?;
        let is_known_sequence = element.vr == VR::UN && crate::vr_of(element.tag) == VR::SQ;
        if element.vr == VR::SQ || is_known_sequence {
            if depth >= KEPT_DEPTH_MAX {
                return None;
            }
            let items = element.items().take(self.items_max);
            let items = items.map_while(|item| {
                self.bytes_left = self.bytes_left.checked_sub(OVERHEAD_BYTES)?;
                Some(self.attributes(item, &|tag| tag.1 != 0, depth + 1))
            });
            return Some(AttributeValue::Items(items.collect()));
        }
        if element.value.len() > self.value_bytes_max {
            return None;
        }
        let text = text_of(element, self.charsets);
        self.bytes_left = self.bytes_left.checked_sub(text.len())?;
        Some(AttributeValue::Text(text))
    }
}

/// Converts a value to text.
fn text_of(element: &Element<'_>, charsets: Charsets) -> String {
    let vr = if element.vr == VR::UN { crate::vr_of(element.tag) } else { element.vr };
    let (bytes, encoding) = (element.value, element.encoding());
    if let Some(text) = number_text(vr, bytes, encoding) {
        return text;
    }
    let is_plain = matches!(
        vr,
        VR::AE | VR::AS | VR::CS | VR::DA | VR::DS | VR::DT | VR::IS | VR::TM | VR::UI | VR::UR
    );
    let charsets = if is_plain { Charsets::default() } else { charsets };
    let text = charsets.decode(vr, bytes);
    let text = text.trim_end_matches(['\0', ' ']);
    if matches!(vr, VR::LT | VR::ST | VR::UT) {
        return text.to_owned();
    }
    let values: Vec<&str> = text.split('\\').map(|value| value.trim_matches(['\0', ' '])).collect();
    values.join("\\")
}

/// Formats binary numbers in decimal. Returns `None` if the value is text.
fn number_text(vr: VR, bytes: &[u8], encoding: Encoding) -> Option<String> {
    fn all<const N: usize, T: ToString>(
        bytes: &[u8],
        is_big: bool,
        number: impl Fn([u8; N]) -> T,
    ) -> String {
        let (chunks, _) = bytes.as_chunks::<N>();
        let numbers = chunks.iter().map(|chunk| {
            let mut chunk = *chunk;
            if is_big {
                chunk.reverse();
            }
            number(chunk).to_string()
        });
        numbers.collect::<Vec<_>>().join("\\")
    }
    let is_big = encoding.is_big_endian;
    let text = if vr == VR::US {
        all(bytes, is_big, u16::from_le_bytes)
    } else if vr == VR::SS {
        all(bytes, is_big, i16::from_le_bytes)
    } else if vr == VR::UL {
        all(bytes, is_big, u32::from_le_bytes)
    } else if vr == VR::SL {
        all(bytes, is_big, i32::from_le_bytes)
    } else if vr == VR::UV {
        all(bytes, is_big, u64::from_le_bytes)
    } else if vr == VR::SV {
        all(bytes, is_big, i64::from_le_bytes)
    } else if vr == VR::FL {
        all(bytes, is_big, f32::from_le_bytes)
    } else if vr == VR::FD {
        all(bytes, is_big, f64::from_le_bytes)
    } else if vr == VR::AT {
        let tags = bytes.as_chunks::<4>().0.iter().filter_map(|tag| {
            Some(format!("{:04X}{:04X}", encoding.short(tag)?, encoding.short(tag.get(2..)?)?))
        });
        tags.collect::<Vec<_>>().join("\\")
    } else if matches!(vr, VR::OB | VR::OD | VR::OF | VR::OL | VR::OV | VR::OW) {
        String::new()
    } else {
        return None;
    };
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_converted_to_text() {
        let bytes = b"\x08\0\x05\0CS\x0A\0ISO_IR 100\x08\0\x08\0CS\x10\0ORIGINAL\\PRIMARY\
            \x10\0\x10\0PN\x0A\0Buc^J\xE9r\xF4me\x28\0\x10\0US\x02\0\0\x02\
            \xE0\x7F\x10\0OB\0\0\0\0\0\0";
        let all = Attributes::read(Elements::new(bytes, Encoding::EXPLICIT), |_| true);
        assert_eq!(all.text(tags::PATIENT_NAME), "Buc^Jérôme");
        assert_eq!(all.text(tags::IMAGE_TYPE), "ORIGINAL\\PRIMARY");
        assert_eq!(all.first(tags::IMAGE_TYPE), "ORIGINAL");
        assert_eq!(all.text(tags::ROWS), "512");
        assert!(all.get(tags::PIXEL_DATA).is_none());
        assert!(!format!("{all:?}").contains("Buc"));
        let one =
            Attributes::read(Elements::new(bytes, Encoding::EXPLICIT), |tag| tag == tags::ROWS);
        assert_eq!(one.iter().count(), 1);
    }
}
