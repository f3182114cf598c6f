//! The result of mapping a message.

use std::collections::BTreeSet;

use schema_conversion::DraftName;
use schema_hl7::{Hl7Error, MessagePosition, SegmentName};
use schema_types::phi::Phi;
use serde_json::{Map, Value};

/// The result of mapping a message for one person.
#[derive(Debug, Default)]
pub struct Mapped {
    /// The resources, in the order of the maps.
    pub resources: Vec<MappedResource>,
    /// Warnings about unreadable input.
    pub warnings: Vec<Hl7Error>,
    /// The segments that a map has read or reported, by name and sequence number.
    pub read: BTreeSet<(SegmentName, usize)>,
}

/// The effect that a message requests for an order or other resource, from its order control or
/// action code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// The resource is new.
    Create,
    /// An existing resource is changed, possibly including its code.
    Change,
    /// Anything else, such as a cancellation or a status report.
    Other,
}

impl Action {
    /// Converts a segment action code (HL7 tables 0206 and 0287). `default` applies if it is empty.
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

/// A resource as described by one message, which may be only part of the stored resource.
#[derive(Clone)]
pub struct MappedResource {
    /// For example `ServiceRequest`.
    pub resource_type: String,
    /// The keys, such as order numbers, that identify the resource in later messages. The preferred
    /// key is first.
    pub names: Vec<DraftName>,
    /// The keys in `names`, without the suffix that is added when several resources in one message
    /// have the same identifier.
    pub numbers: Vec<DraftName>,
    /// The values of the map's `apart` rules, which distinguish two resources with the same
    /// identifier in one message.
    pub apart: Vec<String>,
    /// The requested effect.
    pub action: Action,
    /// Whether the message rejects a request and repeats its content. In that case, only the status
    /// is applied to the stored resource.
    pub is_refusal: bool,
    /// The position of the first segment of the resource's group.
    pub position: MessagePosition,
    /// The elements that the message specifies. References to other resources are built by
    /// [`schema_conversion::link`]; references to the message's `Patient` and `Encounter` have an
    /// empty name.
    pub stated: Phi<Map<String, Value>>,
    /// Default values for elements that are otherwise absent.
    pub defaults: Phi<Map<String, Value>>,
    /// The names of elements that no longer apply.
    pub ended: Vec<String>,
    /// Whether the mapped data only updates an existing resource and never creates one.
    pub is_change: bool,
    /// A reference to the corresponding entry in the site's directory of shared resources, such as
    /// practitioners and locations.
    pub is: Option<String>,
    /// The resource that the alternative map (`or`) produced. It is used instead of this one if a
    /// stored resource matches one of its `names`.
    pub otherwise: Option<Box<Self>>,
}

impl std::fmt::Debug for MappedResource {
    /// Omits the identifying keys, because they may contain diagnosis codes (PHI-1).
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} of {}", self.resource_type, self.position)
    }
}

impl MappedResource {
    /// Returns the complete resource, assuming that no earlier version is stored.
    #[must_use]
    pub fn to_new_resource(&self) -> Value {
        let mut whole = Map::new();
        whole.insert("resourceType".to_owned(), Value::from(self.resource_type.as_str()));
        whole.extend(self.stated.expose().clone());
        for (name, value) in self.defaults.expose() {
            whole.entry(name).or_insert_with(|| value.clone());
        }
        Value::Object(whole)
    }
}
