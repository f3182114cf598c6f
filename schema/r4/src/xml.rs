//! Resources as XML: the same content as their JSON, by the definitions of the types. Elements
//! stand in the order of the standard, and decimals keep their digits.

mod narrative;
mod read;
mod write;

use quick_xml::XmlVersion;
use serde_json::Value;
use thiserror::Error;

use crate::definitions::{TypeDefinition, TypeKind};

/// Elements within each other.
pub const DEPTH_MAX: usize = 100;
/// The rules by which line ends and spaces are read.
const VERSION: XmlVersion = XmlVersion::Implicit1_0;
/// The namespace of resources.
const FHIR: &str = "http://hl7.org/fhir";
/// The namespace of narratives.
const XHTML: &str = "http://www.w3.org/1999/xhtml";

/// Why something has no other form. Says where, and nothing of the content.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}{path}: {fault}", if path.is_empty() { "the document" } else { "" })]
pub struct XmlError {
    /// The elements that lead to the place.
    pub path: String,
    /// What is wrong there.
    pub fault: XmlFault,
}

/// What is wrong with a document or a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum XmlFault {
    /// It breaks the rules of XML.
    #[error("it is not well-formed XML in UTF-8")]
    Malformed,
    /// It defines or uses entities of its own.
    #[error("document types and entities are not read")]
    Entity,
    /// An element, attribute or text that the standard does not have there.
    #[error("FHIR has nothing of this name or form here")]
    Unknown,
    /// The element can be there only once.
    #[error("the element can be there only once")]
    Repeated,
    /// An element in another namespace.
    #[error("the element is not in the namespace of FHIR")]
    Namespace,
    /// Too many elements within each other.
    #[error("too many elements within each other")]
    TooDeep,
    /// The value would need more memory than the caller allows.
    #[error("too many elements for the size of the document")]
    TooLarge,
    /// A character that XML does not have.
    #[error("XML cannot hold one of the characters")]
    Character,
}

impl XmlError {
    const fn here(fault: XmlFault) -> Self {
        Self { path: String::new(), fault }
    }

    /// The same, seen from the element around it.
    fn within(mut self, name: &str) -> Self {
        let dot = if self.path.is_empty() { "" } else { "." };
        self.path = format!("{name}{dot}{}", self.path);
        self
    }
}

/// Whether a member of a type is an attribute, and not an element.
fn is_attribute(definition: &TypeDefinition, name: &str) -> bool {
    match name {
        "id" => definition.kind != TypeKind::Resource,
        "url" => definition.name == "Extension",
        _ => false,
    }
}

/// What a path may say of a name that the standard does not know.
fn plain_name(name: &str) -> &str {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    if !name.is_empty() && name.len() <= 64 && name.chars().all(is_plain) { name } else { "?" }
}

/// A resource as an XML document; `is_pretty`: for people, with a line for each element.
///
/// # Errors
/// When it has members that the standard does not know: it would lose them.
pub fn to_xml(resource: &Value, is_pretty: bool) -> Result<String, XmlError> {
    write::document(resource, is_pretty)
}

/// The JSON of a resource that came as an XML document. Whether its values are sound is not judged:
/// what is no number stays a text.
///
/// # Errors
/// When it is not well-formed, or not built like a resource.
pub fn from_xml(document: &[u8]) -> Result<Value, XmlError> {
    read::document(document, usize::MAX)
}

/// [`from_xml`] for untrusted input: the value may use about `memory_bytes_max`.
///
/// # Errors
/// As [`from_xml`], and [`XmlFault::TooLarge`].
pub fn from_xml_within(document: &[u8], memory_bytes_max: usize) -> Result<Value, XmlError> {
    read::document(document, memory_bytes_max)
}
