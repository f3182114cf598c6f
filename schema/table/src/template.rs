//! Resource templates with placeholders for cells: `{Column}`, `{Column | filter}`, `{Day + Time |
//! time}`. Doubled braces are literal, as in the unit `{{score}}`.

use std::collections::BTreeMap;

use schema_conversion::strip_empty_json;
use serde_json::{Map, Value};

use crate::cell::{CellError, Filter, Reader};

/// Properties that are not part of a resource's identity, so that changing them is a correction.
const CORRECTABLE_MEMBERS: [&str; 4] = ["value", "status", "interpretation", "note"];

/// A resource of the mapping.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Template {
    pub(crate) resource_type: String,
    /// A condition: the resource is not produced for rows in which this text is empty.
    when: Option<Text>,
    /// The key that distinguishes resources produced by this template.
    name: Option<Text>,
    body: Node,
    /// The types of the other resources of the row that this template references.
    pub(crate) refers_to: Vec<String>,
}

#[derive(Debug, Clone, PartialEq)]
enum Node {
    Fixed(Value),
    Text(Text),
    /// A reference to the row's resource of a type.
    Reference(String),
    List(Vec<Self>),
    Members(Vec<(String, Self)>),
}

/// Text with cell placeholders.
#[derive(Debug, Clone, PartialEq)]
struct Text(Vec<Piece>);

#[derive(Debug, Clone, PartialEq)]
enum Piece {
    Plain(String),
    Cell { columns: Vec<String>, filter: Filter },
}

/// The result of applying a template to a row.
pub(crate) struct Filled {
    pub(crate) resource: Value,
    /// The key that distinguishes the resource from others of its type.
    pub(crate) name: String,
}

impl Template {
    pub(crate) fn parse(
        mut body: Map<String, Value>,
        codes: &BTreeMap<String, BTreeMap<String, String>>,
    ) -> Result<Self, String> {
        let mut text = |name: &str| match body.shift_remove(name) {
            None => Ok(None),
            Some(Value::String(text)) => Text::parse(&text, codes).map(Some),
            Some(_) => Err(format!("{name} must be a string")),
        };
        let (when, name) = (text("when")?, text("name_by")?);
        let resource_type = body.get("resourceType").and_then(Value::as_str);
        let resource_type = resource_type.ok_or("resourceType is missing")?.to_owned();
        let mut refers_to = Vec::new();
        let body = Node::parse(Value::Object(body), codes, &mut refers_to)?;
        Ok(Self { resource_type, when, name, body, refers_to })
    }

    pub(crate) fn columns(&self) -> impl Iterator<Item = &str> {
        let mut columns = Vec::new();
        self.when.iter().chain(&self.name).for_each(|text| text.columns(&mut columns));
        self.body.columns(&mut columns);
        columns.into_iter()
    }

    /// Builds the resource for a row, or returns `None` if the `when` condition is empty. `link`
    /// returns the reference to the row's resource of a given type.
    pub(crate) fn fill(
        &self,
        row: &Reader<'_>,
        link: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Option<Filled>, CellError> {
        if let Some(when) = &self.when
            && is_empty(&when.fill(row)?)
        {
            return Ok(None);
        }
        let resource = strip_empty_json(self.body.fill(row, link)?);
        let name = match &self.name {
            Some(name) => plain(&name.fill(row)?),
            None => identity(&resource),
        };
        Ok(Some(Filled { resource, name }))
    }
}

/// Returns the identity of a resource: its content without the properties that a correction may
/// change.
fn identity(resource: &Value) -> String {
    let numbers = resource.get("identifier").filter(|_| resource["resourceType"] == "Patient");
    if let Some(numbers) = numbers {
        return numbers.to_string();
    }
    let Value::Object(members) = resource else { return String::new() };
    let is_lasting = |name: &str| !CORRECTABLE_MEMBERS.iter().any(|start| name.starts_with(start));
    let lasting = members.iter().filter(|(name, _)| is_lasting(name));
    lasting.map(|(name, value)| format!("{name}={value}\n")).collect()
}

/// Converts a cell value to text.
fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn is_empty(value: &Value) -> bool {
    value.as_str().is_some_and(str::is_empty)
}

impl Node {
    fn parse(
        value: Value,
        codes: &BTreeMap<String, BTreeMap<String, String>>,
        refers_to: &mut Vec<String>,
    ) -> Result<Self, String> {
        Ok(match value {
            Value::String(text) if text.contains('{') => Self::Text(Text::parse(&text, codes)?),
            Value::Array(items) => {
                let items = items.into_iter().map(|item| Self::parse(item, codes, refers_to));
                Self::List(items.collect::<Result<_, _>>()?)
            }
            Value::Object(members) => {
                let mut parsed = Vec::with_capacity(members.len());
                for (name, value) in members {
                    let named = value.as_str().filter(|text| is_type_name(text));
                    let node = match named.filter(|_| name == "reference") {
                        Some(other) => {
                            refers_to.push(other.to_owned());
                            Self::Reference(other.to_owned())
                        }
                        None => Self::parse(value, codes, refers_to)?,
                    };
                    parsed.push((name, node));
                }
                Self::Members(parsed)
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
                Self::Fixed(value)
            }
        })
    }

    fn columns<'a>(&'a self, found: &mut Vec<&'a str>) {
        match self {
            Self::Text(text) => text.columns(found),
            Self::List(items) => items.iter().for_each(|item| item.columns(found)),
            Self::Members(members) => members.iter().for_each(|(_, node)| node.columns(found)),
            Self::Fixed(_) | Self::Reference(_) => {}
        }
    }

    fn fill(
        &self,
        row: &Reader<'_>,
        link: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Value, CellError> {
        Ok(match self {
            Self::Fixed(value) => value.clone(),
            Self::Text(text) => text.fill(row)?,
            Self::Reference(kind) => link(kind).map_or(Value::Null, Value::from),
            Self::List(items) => {
                let items = items.iter().map(|item| item.fill(row, link));
                Value::Array(items.collect::<Result<_, _>>()?)
            }
            Self::Members(members) => {
                let mut filled = Map::new();
                for (name, node) in members {
                    filled.insert(name.clone(), node.fill(row, link)?);
                }
                // Omit the object if its value or code is empty, because a unit or system alone is
                // meaningless.
                let present = ["value", "code"].iter().find(|name| {
                    members.iter().any(|(of, node)| of == *name && matches!(node, Self::Text(_)))
                });
                if present.is_some_and(|name| filled.get(*name).is_some_and(is_empty)) {
                    return Ok(Value::Null);
                }
                Value::Object(filled)
            }
        })
    }
}

/// Returns whether the text looks like a type name such as `Patient`, which denotes a reference to
/// another resource of the row.
fn is_type_name(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_uppercase())
        && text.bytes().all(|byte| byte.is_ascii_alphabetic())
}

impl Text {
    fn parse(
        text: &str,
        codes: &BTreeMap<String, BTreeMap<String, String>>,
    ) -> Result<Self, String> {
        let (mut pieces, mut plain, mut rest) = (Vec::new(), String::new(), text);
        while let Some(at) = rest.find(['{', '}']) {
            let (before, behind) = rest.split_at(at);
            plain.push_str(before);
            if let Some(after) = behind.strip_prefix("{{").or_else(|| behind.strip_prefix("}}")) {
                plain.push_str(behind.get(..1).unwrap_or_default());
                rest = after;
                continue;
            }
            let inside = behind.strip_prefix('{').and_then(|behind| behind.split_once('}'));
            let (inside, after) = inside.ok_or_else(|| format!("unmatched brace in {text}"))?;
            if !plain.is_empty() {
                pieces.push(Piece::Plain(std::mem::take(&mut plain)));
            }
            let (columns, filter) = inside.split_once('|').unwrap_or((inside, ""));
            let columns = columns.split(" + ").map(|column| column.trim().to_lowercase()).collect();
            pieces.push(Piece::Cell { columns, filter: Filter::parse(filter.trim(), codes)? });
            rest = after;
        }
        plain.push_str(rest);
        if !plain.is_empty() {
            pieces.push(Piece::Plain(plain));
        }
        Ok(Self(pieces))
    }

    fn columns<'a>(&'a self, found: &mut Vec<&'a str>) {
        for piece in &self.0 {
            if let Piece::Cell { columns, .. } = piece {
                found.extend(columns.iter().map(String::as_str));
            }
        }
    }

    /// Substitutes the cell values. The result is empty if any cell is empty, because partial text
    /// could be misleading.
    fn fill(&self, row: &Reader<'_>) -> Result<Value, CellError> {
        if let [Piece::Cell { columns, filter }] = &self.0[..] {
            return row.cell(columns, filter);
        }
        let mut text = String::new();
        for piece in &self.0 {
            match piece {
                Piece::Plain(plain) => text.push_str(plain),
                Piece::Cell { columns, filter } => {
                    let cell = row.cell(columns, filter)?;
                    if is_empty(&cell) {
                        return Ok(cell);
                    }
                    text.push_str(&plain(&cell));
                }
            }
        }
        Ok(Value::from(text))
    }
}
