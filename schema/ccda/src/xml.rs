//! Parses XML into a tree, with limits. Document type declarations and custom entities are
//! rejected. Namespace prefixes are stripped, because they differ between senders and the names of
//! CDA and its extensions do not clash.

use quick_xml::events::{BytesRef, BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use schema_budget::Budget;
use schema_conversion::Refusal;
use schema_types::error_code::ErrorCode;

use crate::limits::{ATTRIBUTES_MAX, DEPTH_MAX, ELEMENTS_MAX};

/// The XML version whose rules normalise line endings and whitespace in attributes.
const VERSION: XmlVersion = XmlVersion::Implicit1_0;
/// Inline elements, which do not separate words.
const INLINE_ELEMENTS: [&str; 4] = ["content", "sub", "sup", "linkHtml"];

/// The estimated size of a narrative element in the tree, in bytes.
const NARRATIVE_ELEMENT_BYTES: usize = 256;
/// The estimated size of any other element, in the tree and as part of a resource, in bytes.
const ELEMENT_BYTES: usize = 448;
/// The number of children of one element above which each further child is charged
/// [`LISTED_ELEMENT_BYTES`]. Entries are exempt because they have their own limit.
const CHILDREN_TYPICAL: usize = 1_000;
/// The estimated size in bytes of each child beyond `CHILDREN_TYPICAL`, such as a name, address or
/// identifier, across all copies of its resource.
const LISTED_ELEMENT_BYTES: usize = 8_192;
/// Estimated bytes of an attribute.
const ATTRIBUTE_BYTES: usize = 48;

/// An XML element. It does not implement `Debug` because it contains patient data.
pub(crate) struct Element {
    pub(crate) name: Box<str>,
    /// The index of the element in document order.
    pub(crate) serial: u32,
    pub(crate) content: Vec<Node>,
    attributes: Vec<(Box<str>, Box<str>)>,
}

/// A child node of an element.
pub(crate) enum Node {
    Element(Element),
    Text(String),
}

impl Element {
    /// Appends a child, growing the vector slowly. Most elements have one child, for which
    /// `Vec::push` would allocate four slots.
    fn push(&mut self, node: Node) {
        if self.content.len() == self.content.capacity() {
            self.content.reserve_exact(self.content.len().div_ceil(2).max(1));
        }
        self.content.push(node);
    }

    /// Returns the trimmed value of an attribute, unless it is missing or empty.
    pub(crate) fn attribute(&self, name: &str) -> Option<&str> {
        let found = self.attributes.iter().find(|(known, _)| **known == *name)?;
        Some(found.1.trim()).filter(|value| !value.is_empty())
    }

    pub(crate) fn attributes(&self) -> impl Iterator<Item = (&str, &str)> {
        self.attributes.iter().map(|(name, value)| (&**name, &**value))
    }

    /// Returns the child elements.
    pub(crate) fn elements(&self) -> impl Iterator<Item = &Self> {
        self.content.iter().filter_map(|node| match node {
            Node::Element(element) => Some(element),
            Node::Text(_) => None,
        })
    }

    /// Returns the child elements with the given name.
    pub(crate) fn children<'a>(&'a self, name: &'static str) -> impl Iterator<Item = &'a Self> {
        self.elements().filter(move |element| *element.name == *name)
    }

    /// Returns the first child element with the given name.
    pub(crate) fn child(&self, name: &'static str) -> Option<&Self> {
        self.children(name).next()
    }

    /// Follows a path such as `a/b`, taking the first matching child at each step.
    pub(crate) fn at(&self, path: &'static str) -> Option<&Self> {
        path.split('/').try_fold(self, |element, name| element.child(name))
    }

    /// Returns whether the element declares an HL7 US realm template. `template` is the part of the
    /// OID after `2.16.840.1.113883.10.20.`.
    pub(crate) fn has_template(&self, template: &str) -> bool {
        self.templates().any(|known| known == template)
    }

    /// Returns the templates that the element declares, in the format of [`Element::has_template`].
    pub(crate) fn templates(&self) -> impl Iterator<Item = &str> {
        let roots = self.children("templateId").filter_map(|id| id.attribute("root"));
        roots.filter_map(|root| root.strip_prefix("2.16.840.1.113883.10.20."))
    }

    /// Returns the code of the element's `code` child, or an empty string.
    pub(crate) fn code(&self) -> &str {
        self.child("code").and_then(|code| code.attribute("code")).unwrap_or_default()
    }

    /// Returns all text inside the element, with whitespace collapsed.
    pub(crate) fn words(&self) -> String {
        let mut text = String::new();
        self.gather(&mut text);
        text.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    fn gather(&self, text: &mut String) {
        let parts = !INLINE_ELEMENTS.contains(&&*self.name);
        text.extend(parts.then_some(' '));
        for node in &self.content {
            match node {
                Node::Element(element) => element.gather(text),
                Node::Text(words) => text.push_str(words),
            }
        }
        text.extend(parts.then_some(' '));
    }
}

/// Parses a document and returns its root element.
pub(crate) fn parse(text: &str) -> Result<Element, Refusal> {
    let mut reader = Reader::from_str(text);
    reader.config_mut().expand_empty_elements = true;
    let budget = Budget::for_input(text.len());
    let mut tree = Tree { open: Vec::new(), elements: 0, narratives: 0, budget };
    loop {
        let event = reader.read_event().map_err(|error| tree.malformed(&error))?;
        match event {
            Event::Start(start) => tree.begin(&start)?,
            Event::End(_) => {
                if let Some(root) = tree.end() {
                    return check_end(&mut reader).map(|()| root);
                }
            }
            Event::Text(text) => {
                tree.text(&text.decode().map_err(|_| malformed())?);
            }
            Event::CData(text) => {
                tree.text(&text.decode().map_err(|_| malformed())?);
            }
            Event::GeneralRef(entity) => {
                let letter = resolve_entity(&entity)
                    .ok_or_else(|| refusal("only the predefined XML entities are supported"))?;
                tree.text(letter.encode_utf8(&mut [0; 4]));
            }
            Event::DocType(_) => {
                return Err(refusal("document type declarations are not supported"));
            }
            Event::Decl(_) | Event::Comment(_) | Event::PI(_) | Event::Empty(_) => {}
            Event::Eof if tree.open.is_empty() => return Err(refusal("the input contains no XML")),
            Event::Eof => return Err(cut()),
        }
    }
}

/// Rejects anything but comments, processing instructions and padding after the root element.
fn check_end(reader: &mut Reader<&[u8]>) -> Result<(), Refusal> {
    loop {
        match reader.read_event() {
            Ok(Event::Eof) => return Ok(()),
            Ok(Event::Comment(_) | Event::PI(_)) => {}
            Ok(Event::Text(text)) if text.iter().all(|byte| *byte <= b' ') => {}
            Ok(_) | Err(_) => {
                return Err(refusal("content follows the document; send one document per file"));
            }
        }
    }
}

fn refusal(reason: &str) -> Refusal {
    Refusal::new(ErrorCode::FileUnreadable, "", reason)
}

fn malformed() -> Refusal {
    refusal("the XML is not well-formed")
}

fn cut() -> Refusal {
    Refusal::new(ErrorCode::FileCut, "", "the document is truncated: some elements are not closed")
}

fn too_large(reason: &str) -> Refusal {
    Refusal::new(ErrorCode::FileTooLarge, "", reason)
}

/// Resolves a character reference or a predefined XML entity.
fn resolve_entity(entity: &BytesRef<'_>) -> Option<char> {
    match &*entity.decode().ok()? {
        "lt" => Some('<'),
        "gt" => Some('>'),
        "amp" => Some('&'),
        "quot" => Some('"'),
        "apos" => Some('\''),
        _ => entity.resolve_char_ref().ok().flatten(),
    }
}

/// The parser state, including the stack of open elements.
struct Tree {
    open: Vec<Element>,
    elements: usize,
    /// The number of open narrative elements. Inside the narrative, whitespace between elements is
    /// significant.
    narratives: usize,
    budget: Budget,
}

impl Tree {
    fn malformed(&self, error: &quick_xml::Error) -> Refusal {
        let is_cut = matches!(error, quick_xml::Error::Syntax(_)) && !self.open.is_empty();
        if is_cut { cut() } else { malformed() }
    }

    fn begin(&mut self, start: &BytesStart<'_>) -> Result<(), Refusal> {
        if self.open.len() >= DEPTH_MAX {
            return Err(too_large("elements are nested too deeply"));
        }
        if self.elements >= ELEMENTS_MAX {
            return Err(too_large("too many elements"));
        }
        let mut attributes = Vec::new();
        // Skip the check for duplicate attribute names, because it takes quadratic time.
        for attribute in start.attributes().with_checks(false) {
            let attribute = attribute.map_err(|_| malformed())?;
            if attributes.len() >= ATTRIBUTES_MAX {
                return Err(too_large("too many attributes in one element"));
            }
            let name = attribute.key.as_ref();
            if name.starts_with(b"xmlns") {
                continue;
            }
            let name = String::from_utf8_lossy(attribute.key.local_name().as_ref()).into();
            let value = attribute.normalized_value(VERSION).map_err(|_| {
                refusal("an attribute contains an unsupported entity or is not well-formed")
            })?;
            attributes.push((name, strip_control_characters(&value).into()));
        }
        let name: Box<str> = String::from_utf8_lossy(start.local_name().as_ref()).into();
        self.narratives += usize::from(self.narratives > 0 || *name == *"text");
        let is_listed =
            self.open.last().is_some_and(|parent| parent.content.len() > CHILDREN_TYPICAL)
                && !matches!(&*name, "entry" | "component");
        let cost = match (self.narratives > 0, is_listed) {
            (true, _) => NARRATIVE_ELEMENT_BYTES,
            (false, true) => LISTED_ELEMENT_BYTES,
            (false, false) => ELEMENT_BYTES,
        };
        self.budget.charge(cost + attributes.len() * ATTRIBUTE_BYTES)?;
        let serial = u32::try_from(self.elements).unwrap_or(u32::MAX);
        self.elements += 1;
        self.open.push(Element { name, serial, content: Vec::new(), attributes });
        Ok(())
    }

    /// Closes the current element. Returns it if it is the root.
    fn end(&mut self) -> Option<Element> {
        let element = self.open.pop()?;
        self.narratives = self.narratives.saturating_sub(1);
        match self.open.last_mut() {
            Some(parent) => parent.push(Node::Element(element)),
            None => return Some(element),
        }
        None
    }

    fn text(&mut self, text: &str) {
        let is_space = text.chars().all(char::is_whitespace);
        let Some(element) = self.open.last_mut() else { return };
        let follows = match element.content.last_mut() {
            Some(Node::Text(before)) => Some(before),
            Some(Node::Element(_)) | None => None,
        };
        match follows {
            Some(before) => before.push_str(&strip_control_characters(text)),
            None if is_space && self.narratives == 0 => {}
            None if is_space => element.push(Node::Text(" ".to_owned())),
            None => element.push(Node::Text(strip_control_characters(text))),
        }
    }
}

/// Removes the control characters that FHIR does not allow.
fn strip_control_characters(text: &str) -> String {
    text.chars().filter(|letter| !letter.is_control() || letter.is_whitespace()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_are_stripped_and_text_is_joined() {
        let text = "<!-- a --><h:a xmlns:h='x' xsi:type=' CD '>\
                    <h:b>1 &lt; <![CDATA[2]]>&#x33;</h:b>\
                    <text><td>a</td> <content>b</content><sub>2</sub></text></h:a>\n<!-- b -->\0";
        let root = parse(text).ok().unwrap();
        assert_eq!((&*root.name, root.attribute("type")), ("a", Some("CD")));
        assert_eq!(root.child("b").unwrap().words(), "1 < 23");
        assert_eq!(root.at("text").unwrap().words(), "a b2");
    }

    #[test]
    fn input_that_exceeds_the_limits_is_rejected() {
        let deep = "<a>".repeat(10_000);
        let bomb = "<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>";
        let many = format!("<a {}/>", "b='' ".repeat(1_000));
        let dense = format!("<a>{}</a>", "<b/>".repeat(5_000));
        let cases = [
            (dense.as_str(), ErrorCode::FileTooLarge),
            (deep.as_str(), ErrorCode::FileTooLarge),
            (&many, ErrorCode::FileTooLarge),
            (bomb, ErrorCode::FileUnreadable),
            ("<a>&nbsp;</a>", ErrorCode::FileUnreadable),
            ("<a b='&c;'/>", ErrorCode::FileUnreadable),
            ("<a><b></a>", ErrorCode::FileUnreadable),
            ("<a/><a/>", ErrorCode::FileUnreadable),
            ("<a/>\n<?xml version='1.0'?><a/>", ErrorCode::FileUnreadable),
            ("<a/>MSH|", ErrorCode::FileUnreadable),
            ("<a><b>", ErrorCode::FileCut),
            ("<a><b", ErrorCode::FileCut),
            ("", ErrorCode::FileUnreadable),
        ];
        for (text, code) in cases {
            assert_eq!(parse(text).err().unwrap().code, code, "{:.20}", text);
        }
    }
}
