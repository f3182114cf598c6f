//! Converts text and files in OBX segments to attachments.

use base64::Engine as _;
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use schema_hl7::message::{FieldPart, Segment};
use serde_json::{Value, json};

use crate::builder::ResourceMapper;
use crate::datatypes::compact;

/// A Base64 decoder that tolerates senders' missing or excess padding.
const LENIENT: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Returns one attachment per file and one per text. The lines of a text may span several segments.
pub(crate) fn documents<'m>(
    making: &ResourceMapper<'_, 'm>,
    segments: &[Segment<'m>],
) -> Vec<Value> {
    let mut found: Vec<Value> = Vec::new();
    let mut text: Option<(String, String)> = None;
    for obx in segments {
        if obx.is("TXA") {
            found.extend(announced(obx));
            continue;
        }
        let kind = obx.field(2).value().to_ascii_uppercase();
        let title = title_of(obx);
        match kind.as_str() {
            "ED" | "RP" => {
                found.extend(text.take().and_then(text_attachment));
                let values = obx.field(5).repetitions().filter(has_field_value);
                for one in values {
                    let part = |number: usize| one.component(number).value();
                    let attachment = match kind.as_str() {
                        "RP" => Ok(pointer([part(1), part(3), part(4)], &title)),
                        _ => {
                            embedded([part(2), part(3), part(4)], &one.component(5).text(), &title)
                        }
                    };
                    match attachment {
                        Ok(attachment) => found.push(attachment),
                        Err(reason) => making.warn_at(obx, 5, reason),
                    }
                }
            }
            _ => {
                let lines =
                    obx.field(5).repetitions().map(|line| line.text().trim_end().to_owned());
                let lines = lines.collect::<Vec<_>>().join("\n");
                match &mut text {
                    Some((known, before)) if *known == title || title.is_empty() => {
                        before.push('\n');
                        before.push_str(&lines);
                    }
                    _ => {
                        found.extend(text.take().and_then(text_attachment));
                        text = Some((title, lines));
                    }
                }
            }
        }
    }
    found.extend(text.and_then(text_attachment));
    found
}

/// Returns a title-only attachment for a document notification without content.
fn announced(txa: &Segment<'_>) -> Option<Value> {
    let named = txa.field(2).repetition(1);
    let [code, text] = [1, 2].map(|number| named.component(number).value());
    let title = if text.is_empty() { code } else { text };
    let title = if title.is_empty() { "Document".to_owned() } else { title };
    compact(json!({ "attachment": { "title": title } }))
}

fn title_of(obx: &Segment<'_>) -> String {
    let named = obx.field(3).repetition(1);
    let text = named.component(2).value();
    if text.is_empty() { named.component(1).value() } else { text }
}

fn text_attachment((title, text): (String, String)) -> Option<Value> {
    let text = text.trim_matches('\n');
    (!text.trim().is_empty())
        .then(|| attachment("text/plain; charset=utf-8", text.as_bytes(), &title))
}

fn attachment(content_type: &str, bytes: &[u8], title: &str) -> Value {
    json!({ "attachment": schema_conversion::attachment(content_type, bytes, title) })
}

/// Returns an attachment that refers to an external file.
fn pointer([address, kind, subtype]: [String; 3], title: &str) -> Value {
    let content_type = content_type(&kind, &subtype);
    let attachment = json!({ "contentType": content_type, "url": address, "title": title });
    json!({ "attachment": compact(attachment) })
}

/// Returns an attachment for a file embedded in the message.
fn embedded(
    [kind, subtype, encoding]: [String; 3],
    text: &str,
    title: &str,
) -> Result<Value, &'static str> {
    let plain: String = text.chars().filter(|letter| !letter.is_whitespace()).collect();
    let bytes = match encoding.to_ascii_uppercase().as_str() {
        "HEX" => hex::decode(&plain).map_err(|_| "the file is not valid hexadecimal")?,
        "A" | "TEXT" => text.as_bytes().to_vec(),
        _ => LENIENT.decode(&plain).map_err(|_| "the file is not valid base64")?,
    };
    if bytes.is_empty() {
        return Err("the file is empty");
    }
    let stated = content_type(&kind, &subtype);
    let content_type = stated.as_deref().unwrap_or_else(|| known_by(&bytes));
    Ok(attachment(content_type, &bytes, title))
}

/// Converts codes of HL7 tables 0191 and 0291 to a media type.
fn content_type(kind: &str, subtype: &str) -> Option<String> {
    let (kind, subtype) = (kind.trim().to_lowercase(), subtype.trim().to_lowercase());
    if kind.contains('/') {
        return Some(kind);
    }
    if subtype.contains('/') {
        return Some(subtype);
    }
    let either = if subtype.is_empty() { kind.as_str() } else { subtype.as_str() };
    let known = match either {
        "pdf" => "application/pdf",
        "jpeg" | "jpg" => "image/jpeg",
        "png" | "gif" | "bmp" | "tiff" => return Some(format!("image/{either}")),
        "tif" => "image/tiff",
        "dicom" | "dcm" => "application/dicom",
        "rtf" | "richtext" => "text/rtf",
        "html" | "htm" => "text/html",
        "xml" | "x-hl7-cda-level-one" | "x-hl7-cda-level-two" => "text/xml",
        "txt" | "plain" | "text" | "ft" | "tx" => "text/plain",
        "word" | "doc" | "msword" => "application/msword",
        "octet-stream" => "application/octet-stream",
        "basic" => "audio/basic",
        _ => return None,
    };
    Some(known.to_owned())
}

/// Detects the media type from the leading bytes.
fn known_by(bytes: &[u8]) -> &'static str {
    const MARKS: [(&[u8], &str); 6] = [
        (b"%PDF", "application/pdf"),
        (b"\x89PNG", "image/png"),
        (b"\xFF\xD8\xFF", "image/jpeg"),
        (b"{\\rtf", "text/rtf"),
        (b"GIF8", "image/gif"),
        (b"<?xml", "text/xml"),
    ];
    let known = MARKS.iter().find(|(mark, _)| bytes.starts_with(mark));
    known.map_or("application/octet-stream", |(_, kind)| kind)
}

/// Returns whether a field part has a value, so that callers can check before converting.
pub(crate) fn has_field_value(part: &FieldPart<'_>) -> bool {
    !part.is_empty() && !part.is_null()
}

#[cfg(test)]
mod tests {
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    #[test]
    fn files_are_read_in_any_encoding() {
        let file = |encoding: &str, text: &str| {
            let named = ["AP", "", encoding].map(str::to_owned);
            embedded(named, text, "t").map(|built| built["attachment"]["contentType"].clone())
        };
        let pdf = STANDARD.encode(b"%PDF-1.7 x");
        assert_eq!(file("Base64", &pdf), Ok(json!("application/pdf")));
        assert_eq!(file("Base64", pdf.trim_end_matches('=')), Ok(json!("application/pdf")));
        assert_eq!(file("Hex", "25504446"), Ok(json!("application/pdf")));
        assert!(file("Base64", "no base64!").is_err());
        assert!(file("Base64", "").is_err());
        assert_eq!(content_type("IM", "JPEG").as_deref(), Some("image/jpeg"));
        assert_eq!(content_type("application/PDF", "").as_deref(), Some("application/pdf"));
    }
}
