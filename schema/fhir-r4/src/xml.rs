//! Conversion between the JSON and XML formats of resources (<https://hl7.org/fhir/R4/xml.html>),
//! driven by the type definitions. Elements are written in the standard's order, and decimals keep
//! their precision.

mod narrative;
mod read;
mod write;

use quick_xml::XmlVersion;
use serde_json::Value;
use thiserror::Error;

use crate::definitions::{TypeDefinition, TypeKind};

/// Maximum nesting depth of elements.
pub const DEPTH_MAX: usize = 100;
/// The XML version whose rules apply to line ending and whitespace normalisation.
const VERSION: XmlVersion = XmlVersion::Implicit1_0;
/// The namespace of resources.
const FHIR: &str = "http://hl7.org/fhir";
/// The namespace of narratives.
const XHTML: &str = "http://www.w3.org/1999/xhtml";

/// An XML conversion error. It contains a path but no content.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}{path}: {fault}", if path.is_empty() { "the document" } else { "" })]
pub struct XmlError {
    /// The path of the element at which the error occurred.
    pub path: String,
    /// The kind of error.
    pub fault: XmlFault,
}

/// The kind of error in an XML document or a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum XmlFault {
    /// The document is not well-formed XML.
    #[error("not well-formed XML in UTF-8")]
    Malformed,
    /// The document declares or uses custom entities.
    #[error("document type declarations and custom entities are not supported")]
    Entity,
    /// An element, attribute or text that the standard does not allow at this position.
    #[error("FHIR does not allow this element, attribute or text here")]
    Unknown,
    /// A non-repeating element occurs more than once.
    #[error("the element may occur only once")]
    Repeated,
    /// An element in another namespace.
    #[error("the element is not in the FHIR namespace")]
    Namespace,
    /// Elements are nested too deeply.
    #[error("elements are nested too deeply")]
    TooDeep,
    /// The value would need more memory than the caller allows.
    #[error("too many elements for the size of the document")]
    TooLarge,
    /// A character that XML does not allow.
    #[error("a character is not allowed in XML")]
    Character,
}

impl XmlError {
    const fn here(fault: XmlFault) -> Self {
        Self { path: String::new(), fault }
    }

    /// Prepends the enclosing element's name to the path.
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

/// Returns an unknown name if it is safe to include in an error path, and otherwise `?`.
fn plain_name(name: &str) -> &str {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    if !name.is_empty() && name.len() <= 64 && name.chars().all(is_plain) { name } else { "?" }
}

/// Serialises a resource as an XML document. With `is_pretty`, each element is on its own line.
///
/// # Errors
/// Fails if the resource has properties that the standard does not define, because they would be
/// lost.
pub fn to_xml(resource: &Value, is_pretty: bool) -> Result<String, XmlError> {
    write::document(resource, is_pretty)
}

/// Parses an XML document into the JSON form of a resource. Values are not validated: an invalid
/// number remains a string.
///
/// # Errors
/// Fails if the document is not well-formed or does not have the structure of a resource.
pub fn from_xml(document: &[u8]) -> Result<Value, XmlError> {
    read::document(document, usize::MAX)
}

/// Like [`from_xml`], but for untrusted input: the parsed value may use at most about
/// `memory_bytes_max` bytes.
///
/// # Errors
/// As [`from_xml`], and [`XmlFault::TooLarge`].
pub fn from_xml_within(document: &[u8], memory_bytes_max: usize) -> Result<Value, XmlError> {
    read::document(document, memory_bytes_max)
}
