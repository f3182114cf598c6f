//! Converts FHIR JSON to XML.

use serde_json::{Map, Value};

use super::narrative;
use super::{DEPTH_MAX, FHIR, XmlError, XmlFault};
use crate::definitions::{TypeDefinition, TypeKind, type_definition};

type WriteResult = Result<(), XmlError>;

pub(super) fn document(resource: &Value, is_pretty: bool) -> Result<String, XmlError> {
    let text = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>".to_owned();
    let mut document = Document { text, is_pretty, depth: 0 };
    document.resource(resource, true)?;
    Ok(document.text)
}

struct Document {
    text: String,
    is_pretty: bool,
    depth: usize,
}

/// One element of a resource or data type, which covers both its `name` and `_name` properties.
struct Member<'a> {
    name: &'a str,
    /// The position of the element in the standard's order.
    place: usize,
    of: &'static str,
    is_attribute: bool,
}

impl Document {
    /// Writes a resource as an element named after its type.
    fn resource(&mut self, resource: &Value, is_root: bool) -> WriteResult {
        let unknown = || XmlError::here(XmlFault::Unknown);
        let map = resource.as_object().ok_or_else(unknown)?;
        let name = map.get("resourceType").and_then(Value::as_str).ok_or_else(unknown)?;
        let definition = type_definition(name).filter(|one| one.kind == TypeKind::Resource);
        let definition = definition.ok_or_else(unknown)?;
        self.open(definition.name)?;
        if is_root {
            self.attribute("xmlns", FHIR)?;
        }
        let written = self.members(definition.name, definition, map);
        written.map_err(|error| error.within(definition.name))
    }

    fn open(&mut self, name: &str) -> WriteResult {
        if self.depth > DEPTH_MAX {
            return Err(XmlError::here(XmlFault::TooDeep));
        }
        self.new_line();
        self.depth += 1;
        self.text.push('<');
        self.text.push_str(name);
        Ok(())
    }

    fn new_line(&mut self) {
        if self.is_pretty {
            self.text.push('\n');
            self.text.extend(std::iter::repeat_n("  ", self.depth));
        }
    }

    fn attribute(&mut self, name: &str, value: &str) -> WriteResult {
        self.text.push(' ');
        self.text.push_str(name);
        self.text.push_str("=\"");
        for letter in value.chars() {
            match letter {
                '&' => self.text.push_str("&amp;"),
                '<' => self.text.push_str("&lt;"),
                '"' => self.text.push_str("&quot;"),
                // XML parsers would normalise these characters to spaces if they were not escaped.
                '\n' => self.text.push_str("&#10;"),
                '\r' => self.text.push_str("&#13;"),
                '\t' => self.text.push_str("&#9;"),
                '\0'..='\u{1f}' | '\u{fffe}' | '\u{ffff}' => {
                    return Err(XmlError::here(XmlFault::Character));
                }
                _ => self.text.push(letter),
            }
        }
        self.text.push('"');
        Ok(())
    }

    fn close(&mut self, name: &str, has_content: bool) {
        self.depth -= 1;
        if has_content {
            self.new_line();
            self.text.push_str("</");
            self.text.push_str(name);
            self.text.push('>');
        } else {
            self.text.push_str("/>");
        }
    }

    /// Writes the attributes and children of an open element, then closes it.
    fn members(
        &mut self,
        tag: &str,
        definition: &TypeDefinition,
        map: &Map<String, Value>,
    ) -> WriteResult {
        let mut members = Vec::with_capacity(map.len());
        let is_type = |name: &str| name == "resourceType" && definition.kind == TypeKind::Resource;
        for name in map.keys().filter(|name| !is_type(name)) {
            let member = member(definition, name);
            let unknown = || XmlError::here(XmlFault::Unknown).within(super::plain_name(name));
            members.push(member.ok_or_else(unknown)?);
        }
        // Attributes come before anything else.
        members.sort_by_key(|member| (!member.is_attribute, member.place));
        members.dedup_by(|one, other| one.name == other.name);
        let mut has_content = false;
        for Member { name, of, is_attribute, .. } in members {
            let (value, beside) = (map.get(name), map.get(&format!("_{name}")));
            if is_attribute {
                let text = value.and_then(Value::as_str);
                let text = text.ok_or_else(|| XmlError::here(XmlFault::Unknown).within(name))?;
                self.attribute(name, text)?;
                continue;
            }
            if !has_content {
                self.text.push('>');
                has_content = true;
            }
            self.elements(name, of, value, beside).map_err(|error| error.within(name))?;
        }
        self.close(tag, has_content);
        Ok(())
    }

    /// Writes all occurrences of one element.
    fn elements(
        &mut self,
        name: &str,
        of: &'static str,
        value: Option<&Value>,
        beside: Option<&Value>,
    ) -> WriteResult {
        let (values, beside) = (list(value), list(beside));
        for at in 0..values.len().max(beside.len()) {
            let is_there = |value: &&Value| !value.is_null();
            let value = values.get(at).copied().filter(is_there);
            let beside = beside.get(at).copied().filter(is_there);
            self.element(name, of, value, beside)?;
        }
        Ok(())
    }
    fn element(
        &mut self,
        name: &str,
        of: &'static str,
        value: Option<&Value>,
        beside: Option<&Value>,
    ) -> WriteResult {
        let unknown = || XmlError::here(XmlFault::Unknown);
        if of == "xhtml" {
            let text = value.and_then(Value::as_str).ok_or_else(unknown)?;
            self.new_line();
            self.text.push_str(&narrative::for_xml(text));
            return Ok(());
        }
        let definition = type_definition(of).ok_or_else(unknown)?;
        self.open(name)?;
        match definition.kind {
            TypeKind::Resource => {
                self.text.push('>');
                self.resource(value.ok_or_else(unknown)?, false)?;
                self.close(name, true);
                Ok(())
            }
            TypeKind::Primitive => {
                match value {
                    Some(Value::String(text)) => self.attribute("value", text)?,
                    Some(Value::Bool(_) | Value::Number(_)) => {
                        self.attribute("value", &value.map(Value::to_string).unwrap_or_default())?;
                    }
                    Some(Value::Null | Value::Array(_) | Value::Object(_)) => return Err(unknown()),
                    None => {}
                }
                let nothing = Map::new();
                let beside = match beside {
                    Some(beside) => beside.as_object().ok_or_else(unknown)?,
                    None => &nothing,
                };
                self.members(name, definition, beside)
            }
            TypeKind::Complex | TypeKind::Backbone => {
                let map = value.and_then(Value::as_object).ok_or_else(unknown)?;
                self.members(name, definition, map)
            }
        }
    }
}

fn list(value: Option<&Value>) -> Vec<&Value> {
    match value {
        Some(Value::Array(items)) => items.iter().collect(),
        Some(one) => vec![one],
        None => Vec::new(),
    }
}

/// Returns the element that a JSON property belongs to.
fn member<'a>(definition: &TypeDefinition, name: &'a str) -> Option<Member<'a>> {
    let name = name.strip_prefix('_').unwrap_or(name);
    let (element, of) = definition.member(name)?;
    let place = definition.elements.iter().position(|one| one.name == element.name)?;
    Some(Member { name, place, of: of.name, is_attribute: super::is_attribute(definition, name) })
}
