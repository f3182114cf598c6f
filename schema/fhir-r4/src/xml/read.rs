//! Converts FHIR XML to JSON.

use quick_xml::NsReader;
use quick_xml::events::{BytesStart, Event};
use quick_xml::name::ResolveResult;
use serde_json::{Map, Number, Value};

use super::narrative;
use super::{DEPTH_MAX, FHIR, VERSION, XHTML, XmlError, XmlFault, plain_name};
use crate::definitions::{ElementType, TypeDefinition, TypeKind, type_definition};

/// Attribute prefixes that carry no resource content and are ignored.
const IGNORED_PREFIXES: [&[u8]; 3] = [b"xmlns", b"xsi", b"xml"];

/// Estimated memory for a primitive element in the resulting JSON value.
const PRIMITIVE_BYTES: usize = 144;
/// Estimated memory for an element with children or attributes.
const COMPLEX_BYTES: usize = 560;

pub(super) fn document(document: &[u8], memory_bytes: usize) -> Result<Value, XmlError> {
    let malformed = || XmlError::here(XmlFault::Malformed);
    let text = std::str::from_utf8(document).map_err(|_| malformed())?;
    let text = text.trim_start_matches('\u{feff}');
    let mut reader = NsReader::from_str(text);
    reader.config_mut().expand_empty_elements = true;
    let mut document = Document { reader, text, depth: 0, memory_bytes };
    let Some(root) = document.next()? else { return Err(malformed()) };
    let resource = document.resource(root)?;
    match document.next() {
        Ok(None) => Ok(resource),
        Ok(Some(_)) | Err(_) => Err(malformed()),
    }
}

struct Document<'a> {
    reader: NsReader<&'a [u8]>,
    text: &'a str,
    depth: usize,
    /// The remaining memory budget, in bytes.
    memory_bytes: usize,
}

/// The start tag of an element.
struct StartElement<'a> {
    name: String,
    start: BytesStart<'a>,
    /// Whether the element is part of a narrative.
    is_xhtml: bool,
    /// The byte offset of the start tag in the document.
    at: usize,
}

impl<'a> Document<'a> {
    fn position(&self) -> usize {
        usize::try_from(self.reader.buffer_position()).unwrap_or(usize::MAX)
    }

    /// Returns the next child of the open element, or `None` at the end of that element or of the
    /// document.
    fn next(&mut self) -> Result<Option<StartElement<'a>>, XmlError> {
        loop {
            let at = self.position();
            let (space, event) = self
                .reader
                .read_resolved_event()
                .map_err(|_| XmlError::here(XmlFault::Malformed))?;
            let is = |known: &str| {
                let ResolveResult::Bound(one) = space else { return false };
                one.as_ref() == known.as_bytes()
            };
            let (is_fhir, is_xhtml) = (is(FHIR), is(XHTML));
            match event {
                Event::Start(start) => {
                    let name = String::from_utf8_lossy(start.local_name().as_ref()).into_owned();
                    if !is_fhir && !is_xhtml {
                        let error = XmlError::here(XmlFault::Namespace);
                        return Err(error.within(plain_name(&name)));
                    }
                    if self.depth > DEPTH_MAX {
                        return Err(XmlError::here(XmlFault::TooDeep));
                    }
                    self.depth += 1;
                    return Ok(Some(StartElement { name, start, is_xhtml, at }));
                }
                Event::End(_) => {
                    self.depth -= 1;
                    return Ok(None);
                }
                Event::Eof if self.depth == 0 => return Ok(None),
                Event::Text(text) if text.iter().all(u8::is_ascii_whitespace) => {}
                Event::Decl(declared) => {
                    let encoding = declared.encoding().and_then(Result::ok);
                    let encoding = encoding.map(|name| name.to_ascii_lowercase());
                    let is_read =
                        encoding.is_none_or(|name| name == b"utf-8" || name == b"us-ascii");
                    if !is_read {
                        return Err(XmlError::here(XmlFault::Malformed));
                    }
                }
                Event::Comment(_) | Event::PI(_) => {}
                Event::DocType(_) | Event::GeneralRef(_) => {
                    return Err(XmlError::here(XmlFault::Entity));
                }
                Event::Text(_) | Event::CData(_) => return Err(XmlError::here(XmlFault::Unknown)),
                Event::Eof | Event::Empty(_) => return Err(XmlError::here(XmlFault::Malformed)),
            }
        }
    }

    /// Reads a resource whose root element is named after its type.
    fn resource(&mut self, root: StartElement<'a>) -> Result<Value, XmlError> {
        let definition = type_definition(&root.name);
        let definition = definition.filter(|one| one.kind == TypeKind::Resource && !root.is_xhtml);
        let unknown = || XmlError::here(XmlFault::Unknown).within(plain_name(&root.name));
        let definition = definition.ok_or_else(unknown)?;
        let mut map = Map::new();
        map.insert("resourceType".to_owned(), Value::from(definition.name));
        let read = attributes(&root.start, definition, &mut map);
        let read = read.and_then(|_| self.members(definition, &mut map));
        read.map_err(|error| error.within(definition.name))?;
        Ok(Value::Object(map))
    }

    /// Reads the child elements up to the end tag.
    fn members(
        &mut self,
        definition: &'static TypeDefinition,
        map: &mut Map<String, Value>,
    ) -> Result<(), XmlError> {
        while let Some(begun) = self.next()? {
            let name = begun.name.clone();
            let within = |error: XmlError| error.within(plain_name(&name));
            let known = definition.member(&name);
            let is_element = !super::is_attribute(definition, &name);
            let Some((element, of)) = known.filter(|_| is_element) else {
                return Err(within(XmlError::here(XmlFault::Unknown)));
            };
            let (value, beside) = self.value(begun, of).map_err(within)?;
            if element.is_many {
                let is_primitive = beside.is_some() || map.contains_key(&format!("_{name}"));
                let list = list(map, &name);
                list.push(value.unwrap_or_default());
                let items = list.len();
                if is_primitive {
                    let list = self::list(map, &format!("_{name}"));
                    list.resize(items - 1, Value::Null);
                    list.push(beside.unwrap_or_default());
                }
                continue;
            }
            if map.contains_key(&name) || map.contains_key(&format!("_{name}")) {
                return Err(within(XmlError::here(XmlFault::Repeated)));
            }
            map.extend(value.map(|value| (name.clone(), value)));
            map.extend(beside.map(|beside| (format!("_{name}"), beside)));
        }
        // Remove arrays in which every entry is null, leaving only their `_name` counterpart.
        map.retain(|_, value| {
            value.as_array().is_none_or(|items| items.iter().any(|item| !item.is_null()))
        });
        Ok(())
    }

    /// Reads an element's value and, for a primitive, its id and extensions.
    fn value(
        &mut self,
        begun: StartElement<'a>,
        of: &'static ElementType,
    ) -> Result<(Option<Value>, Option<Value>), XmlError> {
        let fault = |fault: XmlFault| Err(XmlError::here(fault));
        if begun.is_xhtml != (of.name == "xhtml") {
            return fault(XmlFault::Namespace);
        }
        if begun.is_xhtml {
            return self.narrative(&begun).map(|text| (Some(Value::from(text)), None));
        }
        let Some(definition) = type_definition(of.name) else { return fault(XmlFault::Unknown) };
        let mut map = Map::new();
        let value = attributes(&begun.start, definition, &mut map)?;
        let is_plain = definition.kind == TypeKind::Primitive && map.is_empty();
        let cost = if is_plain { PRIMITIVE_BYTES } else { COMPLEX_BYTES };
        let Some(rest) = self.memory_bytes.checked_sub(cost) else {
            return fault(XmlFault::TooLarge);
        };
        self.memory_bytes = rest;
        match definition.kind {
            TypeKind::Resource => {
                let Some(root) = self.next()? else { return fault(XmlFault::Unknown) };
                let resource = self.resource(root)?;
                match self.next()? {
                    None => Ok((Some(resource), None)),
                    Some(_) => fault(XmlFault::Repeated),
                }
            }
            TypeKind::Primitive => {
                self.members(definition, &mut map)?;
                let beside = (!map.is_empty()).then_some(Value::Object(map));
                // An element with no value and no extensions becomes an empty string, which
                // validation rejects.
                let value = value.or_else(|| beside.is_none().then(String::new));
                Ok((value.map(|text| to_typed_json(text, of.name)), beside))
            }
            TypeKind::Complex | TypeKind::Backbone => {
                self.members(definition, &mut map)?;
                Ok((Some(Value::Object(map)), None))
            }
        }
    }

    /// Returns the XHTML of a narrative as it appears in the document.
    fn narrative(&mut self, begun: &StartElement<'a>) -> Result<String, XmlError> {
        let rest = self.text.get(begun.at..).unwrap_or_default();
        let end = narrative::end(rest).map_err(XmlError::here)?;
        self.reader
            .read_to_end(begun.start.name())
            .map_err(|_| XmlError::here(XmlFault::Malformed))?;
        self.depth -= 1;
        Ok(narrative::with_namespace(rest.get(..end).unwrap_or_default()))
    }
}

/// Returns the array with this name, creating it if necessary.
fn list<'m>(map: &'m mut Map<String, Value>, name: &str) -> &'m mut Vec<Value> {
    let entry = map.entry(name.to_owned()).or_insert_with(|| Value::Array(Vec::with_capacity(1)));
    if !entry.is_array() {
        *entry = Value::Array(Vec::new());
    }
    match entry {
        Value::Array(items) => items,
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_) => {
            unreachable!("the entry was set to an array above")
        }
    }
}

/// Reads attributes into `map`, and returns the `value` attribute of a primitive.
fn attributes(
    start: &BytesStart<'_>,
    definition: &TypeDefinition,
    map: &mut Map<String, Value>,
) -> Result<Option<String>, XmlError> {
    let mut value = None;
    for attribute in start.attributes() {
        let attribute = attribute.map_err(|_| XmlError::here(XmlFault::Malformed))?;
        let (prefix, key) = (attribute.key.prefix(), attribute.key.local_name());
        let first = prefix.map_or(attribute.key.as_ref(), |prefix| prefix.into_inner());
        if IGNORED_PREFIXES.contains(&first) {
            continue;
        }
        let text = attribute.normalized_value(VERSION);
        let text = text.map_err(|_| XmlError::here(XmlFault::Entity))?.into_owned();
        let name = String::from_utf8_lossy(key.as_ref()).into_owned();
        if name == "value" && definition.kind == TypeKind::Primitive && prefix.is_none() {
            value = Some(text);
        } else if super::is_attribute(definition, &name) && prefix.is_none() {
            map.insert(name, Value::from(text));
        } else {
            return Err(XmlError::here(XmlFault::Unknown).within(plain_name(&name)));
        }
    }
    Ok(value)
}

/// Converts text to the JSON representation of its type. Invalid values remain strings.
fn to_typed_json(text: String, of: &str) -> Value {
    match of {
        "boolean" if text == "true" => Value::Bool(true),
        "boolean" if text == "false" => Value::Bool(false),
        "decimal" | "integer" | "positiveInt" | "unsignedInt" => {
            let is_plain = text.bytes().all(|byte| !byte.is_ascii_whitespace());
            let number = serde_json::from_str::<Number>(&text).ok().filter(|_| is_plain);
            number.map_or(Value::String(text), Value::Number)
        }
        _ => Value::String(text),
    }
}
