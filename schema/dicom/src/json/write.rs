//! Converts a data set to DICOM JSON.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use dicom_core::{Tag, VR};
use dicom_dictionary_std::tags;
use serde_json::{Map, Number, Value, json};

use super::tag_text;
use crate::charset::Charsets;
use crate::elements::{Element, Elements};
use crate::explicit_vr::{little_endian, resolve_vr, width};
use crate::limits::DEPTH_MAX;

/// The location from which long values, which are omitted from the JSON, can be retrieved.
#[derive(Debug, Clone, Copy)]
pub struct BulkDataLocation<'a> {
    /// The URL prefix for element paths, for example
    /// `https://host/dicom-web/studies/1/series/2/instances/3/bulkdata`.
    pub url: &'a str,
    /// The maximum size of an inline value, in bytes.
    pub inline_bytes_max: usize,
}

/// The largest integer that a floating-point JSON parser is guaranteed to preserve.
const EXACT_MAX: u64 = 1 << 53;

/// The state that items inherit from their enclosing data set.
#[derive(Clone, Copy)]
struct Context<'a> {
    bulk: Option<BulkDataLocation<'a>>,
    charsets: Charsets,
    /// Whether pixel samples are signed, which determines the VR of some attributes (PS3.5 A.1).
    is_signed: bool,
    depth: usize,
}

impl Context<'_> {
    /// Records Specific Character Set and Pixel Representation, which determine how later elements
    /// are decoded.
    fn note(&mut self, element: &Element<'_>) {
        match element.tag {
            tags::SPECIFIC_CHARACTER_SET => {
                self.charsets = Charsets::of(&String::from_utf8_lossy(element.value));
            }
            tags::PIXEL_REPRESENTATION => self.is_signed = element.value.contains(&1),
            _ => {}
        }
    }
}

/// Like [`to_json`], but returns text without building a tree, which would take sixty times the
/// size of a data set with many small elements. Returns `None` if sequences are nested too deeply.
#[must_use]
pub fn to_json_text(elements: Elements<'_>, bulk: BulkDataLocation<'_>) -> Option<String> {
    let (bulk, charsets) = (Some(bulk), Charsets::default());
    attributes_text(elements, Context { bulk, charsets, is_signed: false, depth: 0 }, "")
}

fn attributes_text(elements: Elements<'_>, mut context: Context<'_>, path: &str) -> Option<String> {
    if context.depth > DEPTH_MAX {
        return None;
    }
    let mut members = BTreeMap::new();
    for mut element in elements {
        if element.tag.1 == 0 || element.tag == tags::DATA_SET_TRAILING_PADDING {
            continue;
        }
        context.note(&element);
        element.vr = resolve_vr(&element, context.is_signed);
        let place = format!("{path}{}", tag_text(element.tag));
        let mut text = format!("\"{}\":{{\"vr\":\"{}\"", tag_text(element.tag), element.vr);
        if element.vr == VR::SQ {
            let inner = Context { depth: context.depth + 1, ..context };
            for (at, item) in element.items().enumerate() {
                text.push_str(if at == 0 { ",\"Value\":[" } else { "," });
                text.push_str(&attributes_text(item, inner, &format!("{place}/{at}/"))?);
            }
            text.extend(element.items().next().map(|_| ']'));
        } else if let Some((name, value)) = content(&element, context, &place) {
            text = format!("{text},\"{name}\":{value}");
        }
        text.push('}');
        members.insert(element.tag, text.into_boxed_str());
    }
    Some(format!("{{{}}}", members.into_values().collect::<Vec<_>>().join(",")))
}

/// Converts a data set to JSON. Without a bulk data location, long values are inlined and pixel
/// data is omitted.
#[must_use]
pub fn to_json(elements: Elements<'_>, bulk: Option<BulkDataLocation<'_>>) -> Value {
    let charsets = Charsets::default();
    attributes(elements, Context { bulk, charsets, is_signed: false, depth: 0 }, "")
}

fn attributes(elements: Elements<'_>, mut context: Context<'_>, path: &str) -> Value {
    let mut attributes = Map::new();
    let mut last = Tag(0, 0);
    let mut is_sorted = true;
    for mut element in elements {
        let tag = element.tag;
        // Group lengths and padding only concern the binary encoding.
        if tag.1 == 0 || tag == tags::DATA_SET_TRAILING_PADDING {
            continue;
        }
        context.note(&element);
        is_sorted &= last < tag;
        last = tag;
        let vr = resolve_vr(&element, context.is_signed);
        element.vr = vr;
        let mut attribute = Map::new();
        attribute.insert("vr".to_owned(), Value::from(vr.to_string()));
        let place = format!("{path}{}", tag_text(tag));
        if let Some((name, value)) = content(&element, context, &place) {
            attribute.insert(name.to_owned(), value);
        }
        attributes.insert(tag_text(tag), Value::Object(attribute));
    }
    if !is_sorted {
        attributes.sort_keys();
    }
    Value::Object(attributes)
}

/// Returns the `Value`, `InlineBinary` or `BulkDataURI` field, or `None` for an empty element.
fn content(
    element: &Element<'_>,
    context: Context<'_>,
    place: &str,
) -> Option<(&'static str, Value)> {
    let (vr, bytes) = (element.vr, element.value);
    if vr == VR::SQ {
        let inner = Context { depth: context.depth + 1, ..context };
        let items = element.items().enumerate().filter(|_| inner.depth <= DEPTH_MAX);
        let items = items.map(|(at, item)| attributes(item, inner, &format!("{place}/{at}/")));
        let items: Vec<Value> = items.collect();
        return (!items.is_empty()).then(|| ("Value", Value::from(items)));
    }
    if bytes.is_empty() {
        return None;
    }
    let is_pixels = matches!(
        element.tag,
        tags::PIXEL_DATA | tags::FLOAT_PIXEL_DATA | tags::DOUBLE_FLOAT_PIXEL_DATA
    );
    // VRs that may not be bulk data stay inline up to the maximum 16-bit length. Their values can
    // be longer than that only in Implicit VR.
    let inline_max = |bulk: BulkDataLocation<'_>| match may_be_bulk(vr) {
        true => bulk.inline_bytes_max,
        false => bulk.inline_bytes_max.max(usize::from(u16::MAX)),
    };
    match context.bulk {
        Some(bulk) if is_pixels || bytes.len() > inline_max(bulk) => {
            return Some(("BulkDataURI", Value::from(format!("{}/{place}", bulk.url))));
        }
        None if is_pixels => return None,
        Some(_) | None => {}
    }
    if is_binary(vr) {
        return Some(("InlineBinary", Value::from(STANDARD.encode(little_endian(element)))));
    }
    if element.tag == tags::SPECIFIC_CHARACTER_SET {
        // The JSON is always UTF-8, whichever character set the data set declares.
        return Some(("Value", json!(["ISO_IR 192"])));
    }
    let values = numbers(element).unwrap_or_else(|| texts(vr, bytes, context.charsets));
    (!values.is_empty()).then(|| ("Value", Value::from(values)))
}

/// Decodes binary numbers. Returns `None` for other VRs.
fn numbers(element: &Element<'_>) -> Option<Vec<Value>> {
    fn number<const N: usize>(bytes: &[u8]) -> [u8; N] {
        bytes.first_chunk().copied().unwrap_or([0; N])
    }
    let value: fn(&[u8]) -> Value = match element.vr {
        VR::AT => |bytes| {
            let [first, second, third, fourth] = number(bytes);
            Value::from(format!("{second:02X}{first:02X}{fourth:02X}{third:02X}"))
        },
        VR::US => |bytes| Value::from(u16::from_le_bytes(number(bytes))),
        VR::SS => |bytes| Value::from(i16::from_le_bytes(number(bytes))),
        VR::UL => |bytes| Value::from(u32::from_le_bytes(number(bytes))),
        VR::SL => |bytes| Value::from(i32::from_le_bytes(number(bytes))),
        VR::UV => |bytes| exact(&u64::from_le_bytes(number(bytes)).to_string()),
        VR::SV => |bytes| exact(&i64::from_le_bytes(number(bytes)).to_string()),
        VR::FL => |bytes| floating(&format!("{:?}", f32::from_le_bytes(number(bytes)))),
        VR::FD => |bytes| floating(&format!("{:?}", f64::from_le_bytes(number(bytes)))),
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
    };
    let width = if element.vr == VR::AT { 4 } else { width(element.vr) };
    Some(little_endian(element).chunks_exact(width).map(value).collect())
}

/// Converts an integer, quoting it if a floating-point parser would lose precision.
fn exact(digits: &str) -> Value {
    let is_exact = digits.trim_start_matches('-').parse().is_ok_and(|size: u64| size <= EXACT_MAX);
    let number = digits.parse::<Number>().ok().filter(|_| is_exact);
    number.map_or_else(|| Value::from(digits), Value::Number)
}

/// Converts a floating-point number. Infinity and NaN become strings, because JSON cannot represent
/// them.
fn floating(text: &str) -> Value {
    let words = match text {
        "inf" => "Infinity",
        "-inf" => "-Infinity",
        "NaN" => "NaN",
        _ => return text.parse::<Number>().map_or(Value::Null, Value::Number),
    };
    Value::from(words)
}

fn texts(vr: VR, bytes: &[u8], charsets: Charsets) -> Vec<Value> {
    let is_plain = matches!(
        vr,
        VR::AE | VR::AS | VR::CS | VR::DA | VR::DS | VR::DT | VR::IS | VR::TM | VR::UI | VR::UR
    );
    let charsets = if is_plain { Charsets::default() } else { charsets };
    let text = charsets.decode(vr, bytes);
    let is_padding = |letter: char| letter == ' ' || letter == '\0';
    let text = text.trim_end_matches(is_padding);
    if text.is_empty() {
        return Vec::new();
    }
    // In these VRs, a backslash is not a separator and leading spaces are significant.
    if matches!(vr, VR::LT | VR::ST | VR::UR | VR::UT) {
        return vec![Value::from(text)];
    }
    text.split('\\').map(|value| text_value(vr, value.trim_matches(is_padding))).collect()
}

fn text_value(vr: VR, text: &str) -> Value {
    if text.is_empty() {
        return Value::Null;
    }
    if vr == VR::PN {
        return person(text);
    }
    let number = matches!(vr, VR::DS | VR::IS).then(|| decimal(text)).flatten();
    number.map_or_else(|| Value::from(text), Value::Number)
}

/// Converts a person name to its alphabetic, ideographic and phonetic groups.
fn person(text: &str) -> Value {
    let groups = ["Alphabetic", "Ideographic", "Phonetic"].into_iter().zip(text.split('='));
    let groups = groups.filter(|(_, text)| !text.is_empty());
    Value::Object(groups.map(|(name, text)| (name.to_owned(), Value::from(text))).collect())
}

/// Parses a decimal string, preserving its digits as far as JSON allows.
fn decimal(text: &str) -> Option<Number> {
    let (sign, text) = match text.strip_prefix('-') {
        Some(rest) => ("-", rest),
        None => ("", text.strip_prefix('+').unwrap_or(text)),
    };
    let (mantissa, exponent) = text.split_at(text.find(['e', 'E']).unwrap_or(text.len()));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let whole = match whole.trim_start_matches('0') {
        "" => "0",
        whole => whole,
    };
    let point = if fraction.is_empty() { "" } else { "." };
    format!("{sign}{whole}{point}{fraction}{exponent}").parse().ok()
}

/// Returns whether a VR is represented in JSON as raw bytes rather than as text or numbers.
const fn is_binary(vr: VR) -> bool {
    matches!(vr, VR::OB | VR::OD | VR::OF | VR::OL | VR::OV | VR::OW | VR::UN)
}

/// Returns whether a VR may be retrieved as bulk data.
const fn may_be_bulk(vr: VR) -> bool {
    let is_numbers = matches!(
        vr,
        VR::DS | VR::FD | VR::FL | VR::IS | VR::SL | VR::SS | VR::SV | VR::UL | VR::US | VR::UV
    );
    is_binary(vr) || is_numbers || matches!(vr, VR::LT | VR::ST | VR::UC | VR::UT)
}
