//! All maps: the embedded ones, and what a site lays over them.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use schema_hl7::SegmentName;
use schema_hl7::message::{Message, Segment};

use crate::element::Node;
use crate::rule::{Condition, Kind, Rule, Source};

/// The embedded maps: where they say the same, the later one counts.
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
    // A test reads them, so that they are never wrong here.
    Arc::new(Maps::embedded().unwrap_or_default())
});

/// What messages amount to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Maps {
    pub(crate) resources: Vec<ResourceMap>,
    pub(crate) codes: BTreeMap<String, Codes>,
    pub(crate) messages: BTreeMap<String, MessageRules>,
}

/// Why a file of maps is not taken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct MapError {
    /// Where it stands, from 1.
    pub line: usize,
    /// What is wrong.
    pub reason: String,
}

/// How one kind of resource is made.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ResourceMap {
    pub(crate) name: String,
    pub(crate) resource_type: String,
    /// Types of messages with a trigger, or without: any.
    pub(crate) messages: Vec<(String, String)>,
    /// The segments that open one, in their order.
    pub(crate) begins: Vec<SegmentName>,
    /// Whether it is made: when all conditions of one of these hold.
    pub(crate) when: Vec<Vec<Condition>>,
    /// The numbers by which it is found again, with the kind of each.
    pub(crate) names: Vec<(String, Vec<Rule>)>,
    /// The map in whose groups it stands: what it does not say itself, that group says.
    pub(crate) within: String,
    /// What tells two of one number in a message apart.
    pub(crate) apart: Vec<Rule>,
    /// The reference to a resource of the directory that this is.
    pub(crate) is: Vec<Rule>,
    /// Whether it only changes what is there.
    pub(crate) is_change: bool,
    /// The map of what it may have been, where only its first segment is sent.
    pub(crate) or: String,
    pub(crate) elements: Vec<(String, Vec<Rule>)>,
    /// The same as a tree.
    pub(crate) root: Node,
    /// Where it stands in its file.
    pub(crate) line: usize,
}

/// What codes stand for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Codes {
    /// The code system of what they become.
    pub(crate) system: String,
    /// By code in capitals: a code, and perhaps what people read.
    pub(crate) rows: BTreeMap<String, (String, String)>,
}

/// What holds for messages of a type.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct MessageRules {
    /// Codes in OBX-3 whose segments are no results of the person; `*`: none is.
    pub(crate) no_results: Vec<String>,
    /// Segments that are read as in messages about movements; `None`: all.
    pub(crate) also: Option<Vec<SegmentName>>,
    /// From which segment on a message speaks of everybody in it.
    pub(crate) of_all: Option<SegmentName>,
}

impl Maps {
    /// The maps that every site begins with.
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

    /// The same with a file of a site over them: what it says replaces what it names.
    ///
    /// # Errors
    /// The first thing that is wrong with the file.
    pub fn with(&self, text: &str) -> Result<Self, MapError> {
        let mut maps = self.clone();
        maps.add(text)?;
        maps.finish()?;
        Ok(maps)
    }

    /// Builds the trees, and checks what depends on several places.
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
                let made = if let Source::Made(map) = &rule.source { Some(map) } else { None };
                let linked = if let Kind::Link { map, .. } = &rule.kind { Some(map) } else { made };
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

    /// Whether there is a map for messages of this type and trigger.
    #[must_use]
    pub fn knows(&self, message_type: &str, trigger: &str) -> bool {
        self.of(message_type, trigger).next().is_some()
    }

    /// Whether a message has segments of which a map makes something.
    #[must_use]
    pub fn has_work(&self, message_type: &str, trigger: &str, message: &Message) -> bool {
        let begins: Vec<SegmentName> =
            self.of(message_type, trigger).flat_map(|map| &map.begins).copied().collect();
        !begins.is_empty() && message.segments().any(|one| begins.contains(&one.name()))
    }

    pub(crate) fn of<'m>(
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

    /// Whether an OBX segment of a message is something else than a result of the person, such as
    /// the text of a document.
    #[must_use]
    pub fn is_no_result(&self, message_type: &str, obx: &Segment<'_>) -> bool {
        let Some(rules) = self.messages.get(message_type) else { return false };
        let code = obx.field(3).repetition(1).component(1).value();
        rules.no_results.iter().any(|one| one == "*" || *one == code)
    }

    /// Whether a segment of a message is read as in messages about movements: a diagnosis, an
    /// allergy, a relative, an insurance.
    #[must_use]
    pub fn reads_also(&self, message_type: &str, segment: SegmentName) -> bool {
        let only = self.messages.get(message_type).and_then(|rules| rules.also.as_ref());
        matches!(segment.as_str(), "AL1" | "DG1" | "GT1" | "IAM" | "IN1" | "NK1")
            && only.is_none_or(|only| only.contains(&segment))
    }
}

impl Maps {
    /// The segments of a message that are about the person of some PID segments, counted from 1:
    /// what stands before all of them, behind each of these, and what holds for everybody.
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
    /// What a code stands for; `None`: the table leaves it out.
    pub(crate) fn get(&self, code: &str) -> Option<&(String, String)> {
        self.rows.get(&code.trim().to_uppercase())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_embedded_maps_are_sound() {
        for text in EMBEDDED {
            Maps::default().add(text).unwrap();
        }
        assert!(Maps::embedded().unwrap().knows("ORM", "O01"));
        assert!(!Maps::standard().knows("QBP", "Q22"));
    }
}
