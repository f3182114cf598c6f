//! What a message amounts to.

use std::collections::BTreeSet;

use schema_drafts::DraftName;
use schema_hl7::{Hl7Error, MessagePosition, SegmentName};
use schema_types::phi::Phi;
use serde_json::{Map, Value};

/// What a message amounts to for one person.
#[derive(Debug, Default)]
pub struct Mapped {
    /// The resources, in the order of the maps.
    pub resources: Vec<MappedResource>,
    /// What could not be read.
    pub warnings: Vec<Hl7Error>,
    /// The segments that a map has read or reported, by name and sequence number.
    pub read: BTreeSet<(SegmentName, usize)>,
}

/// The effect that a message requests for an item, from its order control or action code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// The item is new.
    Create,
    /// An existing item is changed, possibly including its code.
    Change,
    /// Anything else, such as a cancellation or a status report.
    Other,
}

impl Action {
    /// From a segment action code (HL7 tables 0206 and 0287); `default` applies if it is empty.
    #[must_use]
    pub fn from_code(code: &str, default: Self) -> Self {
        match code.to_ascii_uppercase().as_str() {
            "" => default,
            "A" | "AD" => Self::Create,
            "U" | "UP" | "CO" => Self::Change,
            _ => Self::Other,
        }
    }
}

/// A resource as a message tells of it: perhaps only a part of what is known.
#[derive(Clone)]
pub struct MappedResource {
    /// For example `ServiceRequest`.
    pub resource_type: String,
    /// The names by which it is known when it comes again, the best first.
    pub names: Vec<DraftName>,
    /// The same without the suffix that distinguishes items with one number in a message.
    pub numbers: Vec<DraftName>,
    /// The values of the map's `apart` rules.
    pub apart: Vec<String>,
    /// The requested effect.
    pub action: Action,
    /// Whether it repeats a request that was refused. Only its status applies to a stored item.
    pub is_refusal: bool,
    /// The segment that opens it.
    pub position: MessagePosition,
    /// The elements that the message states. References to others are made by
    /// [`schema_drafts::link`]; those to the person (`Patient`) and the stay (`Encounter`) have no
    /// name.
    pub stated: Phi<Map<String, Value>>,
    /// Elements that only fill gaps.
    pub defaults: Phi<Map<String, Value>>,
    /// Elements that hold no longer.
    pub ended: Vec<String>,
    /// Whether it changes what is there and makes nothing.
    pub is_change: bool,
    /// The reference to what it is in the directory of the site.
    pub is: Option<String>,
    /// What it is instead, where that is known under one of these names.
    pub otherwise: Option<Box<Self>>,
}

impl std::fmt::Debug for MappedResource {
    /// Shows no names: they may be codes of diseases (PHI-1).
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} of {}", self.resource_type, self.position)
    }
}

impl MappedResource {
    /// The resource as if nothing were known of it.
    #[must_use]
    pub fn whole(&self) -> Value {
        let mut whole = Map::new();
        whole.insert("resourceType".to_owned(), Value::from(self.resource_type.as_str()));
        whole.extend(self.stated.expose().clone());
        for (name, value) in self.defaults.expose() {
            whole.entry(name).or_insert_with(|| value.clone());
        }
        Value::Object(whole)
    }
}
