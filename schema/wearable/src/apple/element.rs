//! Streams the direct children of the root element.

use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use schema_budget::{Budget, OverBudget};
use schema_conversion::Refusal;
use schema_types::error_code::ErrorCode;

use crate::limits::{ELEMENT_MEMORY_BYTES, XML_DEPTH_MAX};
use crate::skipped::Problem;

/// The start of the root tag.
pub(super) const ROOT: &str = "<HealthData";

/// An element with its attributes and children. This format does not use text content.
#[derive(Default)]
pub(crate) struct Element {
    pub(crate) name: String,
    attributes: Vec<(String, String)>,
    pub(crate) children: Vec<Element>,
}

impl Element {
    /// Returns an attribute's value, or an empty string if it is absent.
    pub(crate) fn attribute(&self, name: &str) -> &str {
        let found = self.attributes.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str()).unwrap_or_default()
    }

    /// The value of a `MetadataEntry`.
    pub(crate) fn metadata(&self, key: &str) -> &str {
        let mut entries = self.children.iter().filter(|child| child.name == "MetadataEntry");
        let entry = entries.find(|entry| entry.attribute("key") == key);
        entry.map(|entry| entry.attribute("value")).unwrap_or_default()
    }
}

/// The start of a record.
const RECORD: &[u8] = b"<Record";

/// Reads elements lazily.
pub(super) struct Elements<'a> {
    reader: Reader<&'a [u8]>,
    budget: Budget,
}

impl<'a> Elements<'a> {
    /// Starts reading inside the root element. Everything before it is skipped, because some iOS
    /// versions write a DTD that is not well-formed.
    pub(super) fn new(text: &'a str) -> Result<Self, Refusal> {
        let unreadable = |reason: &str| Refusal::new(ErrorCode::FileUnreadable, "", reason);
        let root = text.find(ROOT).ok_or_else(|| unreadable("there is no element HealthData"))?;
        let mut reader = Reader::from_str(text.get(root..).unwrap_or_default());
        match reader.read_event() {
            Ok(Event::Start(_)) => Ok(Self { reader, budget: Budget::for_input(text.len()) }),
            _ => Err(unreadable("the HealthData element is empty")),
        }
    }

    /// Reads the next element. Returns `None` at the end of the root.
    pub(super) fn next_element(&mut self) -> Result<Option<Element>, Problem> {
        let mut open: Vec<Element> = Vec::new();
        loop {
            let event = match self.reader.read_event() {
                Ok(event) => event,
                // A syntax error means that a construct was opened but never closed, so it is
                // reported as truncation.
                Err(quick_xml::Error::Syntax(_)) => return Err(self.truncated_error()),
                Err(_) => return Err(self.malformed_error()),
            };
            let closed = match event {
                Event::Start(start) => {
                    if open.len() >= XML_DEPTH_MAX {
                        return Err(self.malformed_error());
                    }
                    open.push(self.element(&start)?);
                    continue;
                }
                Event::Empty(start) => self.element(&start)?,
                Event::End(_) => match open.pop() {
                    Some(element) => element,
                    None => return self.end().map(|()| None),
                },
                Event::Eof => return Err(self.truncated_error()),
                Event::Text(_)
                | Event::CData(_)
                | Event::Comment(_)
                | Event::Decl(_)
                | Event::PI(_)
                | Event::DocType(_)
                | Event::GeneralRef(_) => continue,
            };
            match open.last_mut() {
                Some(outer) => outer.children.push(closed),
                None => return Ok(Some(closed)),
            }
        }
    }

    fn element(&mut self, start: &BytesStart<'_>) -> Result<Element, Problem> {
        // Reject a tag that contains the start of another record. This happens when an unclosed
        // quotation mark makes the tag extend into the following records.
        if start.windows(RECORD.len()).any(|bytes| bytes == RECORD) {
            return Err(self.malformed_error());
        }
        let element = element(start);
        match self.budget.charge((2 + element.attributes.len()) * ELEMENT_MEMORY_BYTES) {
            Ok(()) => Ok(element),
            Err(OverBudget) => {
                let reason = OverBudget::REASON.to_owned();
                Err(Problem { code: ErrorCode::FileTooLarge, place: self.place(), reason })
            }
        }
    }

    /// Checks that no element follows the root, as in two exports joined into one file.
    fn end(&mut self) -> Result<(), Problem> {
        loop {
            match self.reader.read_event() {
                Ok(Event::Eof) => return Ok(()),
                Ok(Event::Start(_) | Event::Empty(_)) | Err(_) => {
                    return Err(self.malformed_error());
                }
                Ok(_) => {}
            }
        }
    }

    fn place(&self) -> String {
        format!("byte {} of HealthData", self.reader.buffer_position())
    }

    fn truncated_error(&self) -> Problem {
        let reason = "the export is truncated".to_owned();
        Problem { code: ErrorCode::FileCut, place: self.place(), reason }
    }

    fn malformed_error(&self) -> Problem {
        let reason = "the XML is malformed from here on; the preceding content was read".to_owned();
        Problem { code: ErrorCode::FileUnreadable, place: self.place(), reason }
    }
}

fn element(start: &BytesStart<'_>) -> Element {
    let mut attributes = start.attributes();
    let attributes = attributes.with_checks(false).flatten().map(|attribute| {
        let name = String::from_utf8_lossy(attribute.key.as_ref()).into_owned();
        // An entity that XML does not predefine is left unchanged.
        let value = attribute.normalized_value(XmlVersion::Explicit1_0);
        let value = value.map_or_else(
            |_| String::from_utf8_lossy(&attribute.value).into_owned(),
            std::borrow::Cow::into_owned,
        );
        (name, value)
    });
    let name = String::from_utf8_lossy(start.local_name().as_ref()).into_owned();
    Element { name, attributes: attributes.collect(), children: Vec::new() }
}
