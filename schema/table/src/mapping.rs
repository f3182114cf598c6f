//! The user-written mapping, in TOML.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::TEMPLATES_MAX;
use crate::cell::DateOrder;
use crate::template::Template;

/// Defines how the rows of a source's tables are converted to resources.
#[derive(Debug, Clone, PartialEq)]
pub struct Mapping {
    /// The cell separator. If `None`, the most frequent candidate in the header line is used.
    pub(crate) separator: Option<u8>,
    /// Number of lines to skip before the header.
    pub(crate) lines_above: usize,
    pub(crate) order: DateOrder,
    /// Code lists by name. Each maps a lower-case table code to its replacement.
    pub(crate) codes: BTreeMap<String, BTreeMap<String, String>>,
    pub(crate) templates: Vec<Template>,
}

/// An error in a mapping, including its position.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct MappingError(pub(crate) String);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct MappingFile {
    #[serde(default)]
    separator: String,
    #[serde(default)]
    lines_above: usize,
    #[serde(default)]
    dates: DateOrder,
    #[serde(default)]
    codes: BTreeMap<String, BTreeMap<String, String>>,
    resource: Vec<Map<String, Value>>,
}

impl Mapping {
    /// Parses a mapping.
    ///
    /// # Errors
    /// Fails if the mapping is invalid. The error names the line or the resource.
    pub fn parse(text: &str) -> Result<Self, MappingError> {
        let written: MappingFile =
            toml::from_str(text).map_err(|error| MappingError(error.to_string()))?;
        let separator = match written.separator.as_bytes() {
            [] => None,
            [one] => Some(*one),
            _ if written.separator == "tab" => Some(b'\t'),
            _ => {
                return Err(MappingError("separator must be a single character or tab".to_owned()));
            }
        };
        if written.resource.is_empty() || written.resource.len() > TEMPLATES_MAX {
            let reason = format!("a mapping must have 1 to {TEMPLATES_MAX} resources");
            return Err(MappingError(reason));
        }
        let small = |(name, codes): (String, BTreeMap<String, String>)| {
            let codes = codes.into_iter().map(|(code, becomes)| (code.to_lowercase(), becomes));
            (name, codes.collect())
        };
        let codes: BTreeMap<String, BTreeMap<String, String>> =
            written.codes.into_iter().map(small).collect();
        let mut templates = Vec::with_capacity(written.resource.len());
        for (index, body) in written.resource.into_iter().enumerate() {
            let template = Template::parse(body, &codes);
            let placed = |reason| MappingError(format!("resource {}: {reason}", index + 1));
            templates.push(template.map_err(placed)?);
        }
        let (lines_above, order) = (written.lines_above, written.dates);
        let mapping = Self { separator, lines_above, order, codes, templates };
        mapping.check_references()?;
        Ok(mapping)
    }

    /// Rejects references to a resource type that is not defined earlier in the mapping.
    fn check_references(&self) -> Result<(), MappingError> {
        for (index, template) in self.templates.iter().enumerate() {
            let earlier = self.templates.get(..index).unwrap_or_default();
            for requested in &template.refers_to {
                if !earlier.iter().any(|one| one.resource_type == *requested) {
                    let reason =
                        format!("resource {}: no {requested} is defined before it", index + 1);
                    return Err(MappingError(reason));
                }
            }
        }
        Ok(())
    }

    /// Returns the columns that the mapping uses, in lower case.
    pub(crate) fn columns(&self) -> impl Iterator<Item = &str> {
        self.templates.iter().flat_map(Template::columns)
    }
}
