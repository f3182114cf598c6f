//! XML as a tree, with limits. Document types and entities are refused. Names stand without their
//! prefixes: every sender has other ones, and the words of CDA and its extensions do not clash.

use quick_xml::events::{BytesRef, BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use schema_budget::Budget;
use schema_drafts::Refusal;
use schema_types::error_code::ErrorCode;

use crate::limits::{ATTRIBUTES_MAX, DEPTH_MAX, ELEMENTS_MAX};

/// The rules by which line ends and spaces of attributes are read.
const VERSION: XmlVersion = XmlVersion::Implicit1_0;
/// Elements that do not part words.
const WITHIN_WORDS: [&str; 4] = ["content", "sub", "sup", "linkHtml"];

/// Estimated bytes of an element of the narrative in the tree.
const NARRATIVE_ELEMENT_BYTES: usize = 256;
/// Estimated bytes of another element, in the tree and as part of a resource.
const ELEMENT_BYTES: usize = 448;
/// Children of one element from which each further one counts as [`LISTED_ELEMENT_BYTES`], unless
/// it starts an entry: entries have a limit of their own.
const CHILDREN_USUAL: usize = 1_000;
/// Estimated bytes of such a name, address or identifier in all copies of its resource.
const LISTED_ELEMENT_BYTES: usize = 8_192;
/// Estimated bytes of an attribute.
const ATTRIBUTE_BYTES: usize = 48;

/// An element. There is no `Debug`: it holds patient data.
pub(crate) struct Element {
    pub(crate) name: Box<str>,
    /// Its number in the document: the order in which elements begin.
    pub(crate) serial: u32,
    pub(crate) content: Vec<Node>,
    attributes: Vec<(Box<str>, Box<str>)>,
}

/// What stands within an element.
pub(crate) enum Node {
    Element(Element),
    Text(String),
}

impl Element {
    /// Most elements have one child, for which `Vec::push` would allocate four.
    fn push(&mut self, node: Node) {
        if self.content.len() == self.content.capacity() {
            self.content.reserve_exact(self.content.len().div_ceil(2).max(1));
        }
        self.content.push(node);
    }

    /// An attribute that says something.
    pub(crate) fn attribute(&self, name: &str) -> Option<&str> {
        let found = self.attributes.iter().find(|(known, _)| **known == *name)?;
        Some(found.1.trim()).filter(|value| !value.is_empty())
    }

    pub(crate) fn attributes(&self) -> impl Iterator<Item = (&str, &str)> {
        self.attributes.iter().map(|(name, value)| (&**name, &**value))
    }

    /// Every element directly within.
    pub(crate) fn elements(&self) -> impl Iterator<Item = &Self> {
        self.content.iter().filter_map(|node| match node {
            Node::Element(element) => Some(element),
            Node::Text(_) => None,
        })
    }

    /// The elements of a name directly within.
    pub(crate) fn children<'a>(&'a self, name: &'static str) -> impl Iterator<Item = &'a Self> {
        self.elements().filter(move |element| *element.name == *name)
    }

    /// The first element of a name directly within.
    pub(crate) fn child(&self, name: &'static str) -> Option<&Self> {
        self.children(name).next()
    }

    /// The first element that a path such as `a/b` leads to, by the first of each name.
    pub(crate) fn at(&self, path: &'static str) -> Option<&Self> {
        path.split('/').try_fold(self, |element, name| element.child(name))
    }

    /// Whether it meets a template of HL7's United States realm: what follows
    /// `2.16.840.1.113883.10.20.`.
    pub(crate) fn is_a(&self, template: &str) -> bool {
        self.templates().any(|known| known == template)
    }

    /// The templates that it says it meets, as [`Element::is_a`] has them.
    pub(crate) fn templates(&self) -> impl Iterator<Item = &str> {
        let roots = self.children("templateId").filter_map(|id| id.attribute("root"));
        roots.filter_map(|root| root.strip_prefix("2.16.840.1.113883.10.20."))
    }

    /// The code of its `code`, or nothing.
    pub(crate) fn code(&self) -> &str {
        self.child("code").and_then(|code| code.attribute("code")).unwrap_or_default()
    }

    /// All text within, with one space in each gap.
    pub(crate) fn words(&self) -> String {
        let mut text = String::new();
        self.gather(&mut text);
        text.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    fn gather(&self, text: &mut String) {
        let parts = !WITHIN_WORDS.contains(&&*self.name);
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

/// The root element of a document, with everything in it.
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
                let letter = letter(&entity).ok_or_else(|| {
                    refusal("entities are not read, except those that every XML has")
                })?;
                tree.text(letter.encode_utf8(&mut [0; 4]));
            }
            Event::DocType(_) => return Err(refusal("document types are not read")),
            Event::Decl(_) | Event::Comment(_) | Event::PI(_) | Event::Empty(_) => {}
            Event::Eof if tree.open.is_empty() => return Err(refusal("there is no XML in it")),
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
    refusal("it breaks the rules of XML")
}

fn cut() -> Refusal {
    Refusal::new(ErrorCode::FileCut, "", "the document ends before its elements do")
}

fn too_large(reason: &str) -> Refusal {
    Refusal::new(ErrorCode::FileTooLarge, "", reason)
}

/// What a reference to a letter, or to an entity that every XML has, stands for.
fn letter(entity: &BytesRef<'_>) -> Option<char> {
    match &*entity.decode().ok()? {
        "lt" => Some('<'),
        "gt" => Some('>'),
        "amp" => Some('&'),
        "quot" => Some('"'),
        "apos" => Some('\''),
        _ => entity.resolve_char_ref().ok().flatten(),
    }
}

/// The elements that are open.
struct Tree {
    open: Vec<Element>,
    elements: usize,
    /// Elements of the narrative that are open: there, spaces between elements count.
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
            return Err(too_large("too many elements within each other"));
        }
        if self.elements >= ELEMENTS_MAX {
            return Err(too_large("too many elements"));
        }
        let mut attributes = Vec::new();
        // Whether a name comes twice is not looked at: that would take the square of their number.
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
            let value = attribute
                .normalized_value(VERSION)
                .map_err(|_| refusal("an attribute holds an entity, or breaks the rules of XML"))?;
            attributes.push((name, visible(&value).into()));
        }
        let name: Box<str> = String::from_utf8_lossy(start.local_name().as_ref()).into();
        self.narratives += usize::from(self.narratives > 0 || *name == *"text");
        let is_listed =
            self.open.last().is_some_and(|parent| parent.content.len() > CHILDREN_USUAL)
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

    /// Closes an element; the last one is the document.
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
            Some(before) => before.push_str(&visible(text)),
            None if is_space && self.narratives == 0 => {}
            None if is_space => element.push(Node::Text(" ".to_owned())),
            None => element.push(Node::Text(visible(text))),
        }
    }
}

/// Without letters that nobody can see and that FHIR does not allow.
fn visible(text: &str) -> String {
    text.chars().filter(|letter| !letter.is_control() || letter.is_whitespace()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stand_without_prefixes_and_text_whole() {
        let text = "<!-- a --><h:a xmlns:h='x' xsi:type=' CD '>\
                    <h:b>1 &lt; <![CDATA[2]]>&#x33;</h:b>\
                    <text><td>a</td> <content>b</content><sub>2</sub></text></h:a>\n<!-- b -->\0";
        let root = parse(text).ok().unwrap();
        assert_eq!((&*root.name, root.attribute("type")), ("a", Some("CD")));
        assert_eq!(root.child("b").unwrap().words(), "1 < 23");
        assert_eq!(root.at("text").unwrap().words(), "a b2");
    }

    #[test]
    fn what_costs_too_much_is_refused() {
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
