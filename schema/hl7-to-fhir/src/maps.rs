//! The set of maps: the built-in maps and a site's overrides.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use schema_hl7::SegmentName;
use schema_hl7::message::{Message, Segment};

use crate::element::Node;
use crate::rule::{Condition, Kind, Rule, Source};

/// The built-in maps. If two files define the same entry, the later file wins.
const EMBEDDED: [&str; 9] = [
    include_str!("../maps/messages.toml"),
    include_str!("../maps/codes.toml"),
    include_str!("../maps/orders.toml"),
    include_str!("../maps/medication.toml"),
    include_str!("../maps/immunization.toml"),
    include_str!("../maps/appointments.toml"),
    include_str!("../maps/documents.toml"),
    include_str!("../maps/billing.toml"),
    include_str!("../maps/directory.toml"),
];

static STANDARD: LazyLock<Arc<Maps>> = LazyLock::new(|| {
    // A test parses the built-in maps, so this cannot fail at run time.
    Arc::new(Maps::embedded().unwrap_or_default())
});

/// The maps that define how HL7 v2 messages convert to FHIR resources.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Maps {
    pub(crate) resources: Vec<ResourceMap>,
    pub(crate) codes: BTreeMap<String, Codes>,
    pub(crate) messages: BTreeMap<String, MessageRules>,
}

/// An error in a map file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct MapError {
    /// The line number, starting at 1.
    pub line: usize,
    /// A description of the fault.
    pub reason: String,
}

/// The map for one kind of resource.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ResourceMap {
    pub(crate) name: String,
    pub(crate) resource_type: String,
    /// The message types and trigger events to which the map applies. An empty trigger matches any.
    pub(crate) messages: Vec<(String, String)>,
    /// The segments that start a resource's group, in order.
    pub(crate) begins: Vec<SegmentName>,
    /// Alternative sets of conditions. The resource is generated if all conditions of any one set
    /// are met.
    pub(crate) when: Vec<Vec<Condition>>,
    /// The identifiers that match the resource in later messages, each with its kind.
    pub(crate) names: Vec<(String, Vec<Rule>)>,
    /// The name of the map whose segment group encloses this map's group. A segment that is missing
    /// from the inner group is looked up in the enclosing one.
    pub(crate) within: String,
    /// Rules that distinguish two resources with the same identifier in one message.
    pub(crate) apart: Vec<Rule>,
    /// Rules that yield a reference to the corresponding entry in the site's directory of shared
    /// resources, such as practitioners and locations.
    pub(crate) is: Vec<Rule>,
    /// Whether the map only updates existing resources.
    pub(crate) is_change: bool,
    /// An alternative map that may apply if only the first segment of the group is sent.
    pub(crate) or: String,
    pub(crate) elements: Vec<(String, Vec<Rule>)>,
    /// The contents of `elements`, as a tree.
    pub(crate) root: Node,
    /// The line number in the map file.
    pub(crate) line: usize,
}

/// A code translation table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Codes {
    /// The code system of the target codes.
    pub(crate) system: String,
    /// The target code and optional display text, keyed by upper-case source code.
    pub(crate) rows: BTreeMap<String, (String, String)>,
}

/// The rules for one message type.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct MessageRules {
    /// The OBX-3 codes of segments that are not patient results. `*` matches every code.
    pub(crate) no_results: Vec<String>,
    /// The segments that are also processed as in ADT messages. `None` means all of them.
    pub(crate) also: Option<Vec<SegmentName>>,
    /// The segment that starts the section of the message that applies to all of its patients.
    pub(crate) of_all: Option<SegmentName>,
}

impl Maps {
    /// Returns the built-in maps.
    #[must_use]
    pub fn standard() -> Arc<Self> {
        Arc::clone(&STANDARD)
    }

    pub(crate) fn embedded() -> Result<Self, MapError> {
        let mut maps = Self::default();
        for text in EMBEDDED {
            maps.add(text)?;
        }
        maps.finish()?;
        Ok(maps)
    }

    /// Returns these maps overlaid with a site's file, whose entries replace those of the same
    /// name.
    ///
    /// # Errors
    /// Returns the first error in the file.
    pub fn with(&self, text: &str) -> Result<Self, MapError> {
        let mut maps = self.clone();
        maps.add(text)?;
        maps.finish()?;
        Ok(maps)
    }

    /// Builds the element trees and validates cross-references.
    fn finish(&mut self) -> Result<(), MapError> {
        for map in &mut self.resources {
            let at = |line, reason: &str| MapError { line, reason: reason.to_owned() };
            if map.resource_type.is_empty() || map.begins.is_empty() || map.messages.is_empty() {
                let reason = "a new resource needs type, messages and begins";
                return Err(at(map.line, reason));
            }
            map.root = Node::default();
            for (key, rules) in &map.elements {
                let line = rules.first().map_or(map.line, |rule| rule.line);
                map.root.put(key, rules).map_err(|reason| at(line, &reason))?;
            }
        }
        let mut wrong = None;
        for map in &self.resources {
            let is_there = |name: &String| self.resources.iter().any(|map| map.name == *name);
            for name in [&map.or, &map.within] {
                if !name.is_empty() && !is_there(name) {
                    let reason = format!("there is no resource `{name}`");
                    return Err(MapError { line: map.line, reason });
                }
            }
            let mut check = |rule: &Rule| {
                let codes = rule.codes.as_ref().filter(|codes| !self.codes.contains_key(*codes));
                let generated =
                    if let Source::Generated(map) = &rule.source { Some(map) } else { None };
                let linked =
                    if let Kind::Link { map, .. } = &rule.kind { Some(map) } else { generated };
                let linked = linked.filter(|name| !is_there(name));
                let reason = codes
                    .map(|codes| format!("there is no table of codes `{codes}`"))
                    .or_else(|| linked.map(|map| format!("there is no resource `{map}`")));
                if let Some(reason) = reason {
                    wrong.get_or_insert(MapError { line: rule.line, reason });
                }
            };
            map.root.each_rule(&mut check);
            map.names.iter().flat_map(|(_, rules)| rules).for_each(&mut check);
        }
        wrong.map_or(Ok(()), Err)
    }

    /// Returns whether there is a map for this message type and trigger event.
    #[must_use]
    pub fn has_map_for(&self, message_type: &str, trigger: &str) -> bool {
        self.maps_for(message_type, trigger).next().is_some()
    }

    /// Returns whether a message has segments from which a map generates resources.
    #[must_use]
    pub fn has_mappable_segments(
        &self,
        message_type: &str,
        trigger: &str,
        message: &Message,
    ) -> bool {
        let begins: Vec<SegmentName> =
            self.maps_for(message_type, trigger).flat_map(|map| &map.begins).copied().collect();
        !begins.is_empty() && message.segments().any(|one| begins.contains(&one.name()))
    }

    pub(crate) fn maps_for<'m>(
        &'m self,
        message_type: &'m str,
        trigger: &'m str,
    ) -> impl Iterator<Item = &'m ResourceMap> {
        self.resources.iter().filter(move |map| {
            let fits = |(kind, event): &(String, String)| {
                kind == message_type && (event.is_empty() || event == trigger)
            };
            map.messages.iter().any(fits)
        })
    }

    /// Returns whether an OBX segment contains something other than a patient result, such as
    /// document text.
    #[must_use]
    pub fn is_no_result(&self, message_type: &str, obx: &Segment<'_>) -> bool {
        let Some(rules) = self.messages.get(message_type) else { return false };
        let code = obx.field(3).repetition(1).component(1).value();
        rules.no_results.iter().any(|one| one == "*" || *one == code)
    }

    /// Returns whether a segment is also processed as in ADT messages: a diagnosis, allergy, next
    /// of kin or coverage.
    #[must_use]
    pub fn is_processed_as_adt(&self, message_type: &str, segment: SegmentName) -> bool {
        let only = self.messages.get(message_type).and_then(|rules| rules.also.as_ref());
        matches!(segment.as_str(), "AL1" | "DG1" | "GT1" | "IAM" | "IN1" | "NK1")
            && only.is_none_or(|only| only.contains(&segment))
    }
}

impl Maps {
    /// Returns the segments that concern the patient of the given PID segments (numbered from 1):
    /// those before the first PID, those after each given PID, and those that apply to all
    /// patients.
    #[must_use]
    pub fn segments_of<'m>(
        &self,
        message_type: &str,
        message: &'m Message,
        pids: &[usize],
    ) -> Vec<Segment<'m>> {
        let of_all = self.messages.get(message_type).and_then(|rules| rules.of_all);
        let mut is_theirs = true;
        let theirs = message.segments().filter(|segment| {
            if segment.is("PID") {
                is_theirs = pids.contains(&segment.sequence());
            } else if Some(segment.name()) == of_all {
                is_theirs = true;
            }
            is_theirs
        });
        theirs.collect()
    }
}

impl Codes {
    /// Translates a code. Returns `None` if it is not in the table.
    pub(crate) fn get(&self, code: &str) -> Option<&(String, String)> {
        self.rows.get(&code.trim().to_uppercase())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn embedded_maps_are_valid() {
        for text in EMBEDDED {
            Maps::default().add(text).unwrap();
        }
        assert!(Maps::embedded().unwrap().has_map_for("ORM", "O01"));
        assert!(!Maps::standard().has_map_for("QBP", "Q22"));
    }
}
