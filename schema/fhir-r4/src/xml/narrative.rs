//! Conversion of narrative XHTML, which is a string in JSON and a tree of elements in XML.

use quick_xml::Reader;
use quick_xml::escape::escape;
use quick_xml::events::Event;

use super::{DEPTH_MAX, XHTML, XmlFault};

/// Returns a narrative for embedding in XML. Invalid XHTML is escaped as plain text, so that the
/// surrounding document remains parsable.
pub(super) fn for_xml(text: &str) -> String {
    // `&nbsp;` is the only common HTML entity that XML does not define.
    let text = text.trim().replace("&nbsp;", "&#160;");
    match end(&text) {
        Ok(end) if end == text.len() => with_namespace(&text),
        Ok(_) | Err(_) => format!("<div xmlns=\"{XHTML}\"><p>{}</p></div>", escape(&*text)),
    }
}

/// Adds the XHTML namespace to the root `div` if it is missing.
pub(super) fn with_namespace(text: &str) -> String {
    let head = text.split('>').next().unwrap_or_default();
    match text.strip_prefix("<div") {
        Some(rest) if !head.contains("xmlns=") => format!("<div xmlns=\"{XHTML}\"{rest}"),
        Some(_) | None => text.to_owned(),
    }
}

/// Returns the end offset of the `div` at the start of `text`.
pub(super) fn end(text: &str) -> Result<usize, XmlFault> {
    if !text.starts_with("<div") {
        return Err(XmlFault::Unknown);
    }
    let mut reader = Reader::from_str(text);
    reader.config_mut().expand_empty_elements = true;
    let mut depth = 0_usize;
    loop {
        match reader.read_event().map_err(|_| XmlFault::Malformed)? {
            Event::Start(start) => {
                depth += 1;
                if depth > DEPTH_MAX {
                    return Err(XmlFault::TooDeep);
                }
                // Reject namespace prefixes, because they would be undeclared once the narrative is
                // converted to JSON.
                if start.name().as_ref().contains(&b':') {
                    return Err(XmlFault::Namespace);
                }
                for attribute in start.attributes() {
                    let value = attribute.map_err(|_| XmlFault::Malformed)?;
                    value.normalized_value(super::VERSION).map_err(|_| XmlFault::Entity)?;
                }
            }
            Event::End(_) => {
                depth -= 1;
                if depth == 0 {
                    return usize::try_from(reader.buffer_position())
                        .map_err(|_| XmlFault::Malformed);
                }
            }
            Event::GeneralRef(entity) => {
                let name = entity.decode().map_err(|_| XmlFault::Malformed)?;
                let is_known = matches!(&*name, "lt" | "gt" | "amp" | "quot" | "apos")
                    || entity.resolve_char_ref().ok().flatten().is_some();
                if !is_known {
                    return Err(XmlFault::Entity);
                }
            }
            Event::DocType(_) | Event::Decl(_) => return Err(XmlFault::Entity),
            Event::Eof => return Err(XmlFault::Malformed),
            Event::Text(_) | Event::CData(_) | Event::Comment(_) | Event::PI(_) => {}
            // Unreachable, because `expand_empty_elements` is set above.
            Event::Empty(_) => return Err(XmlFault::Malformed),
        }
    }
}
