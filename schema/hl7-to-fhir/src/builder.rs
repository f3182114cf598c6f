//! Builds FHIR resources from a message. For each resource map, it finds the segment groups (such
//! as an ORC with its OBR), derives the keys that identify their resources in later messages, and
//! evaluates the mapping rules.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use schema_conversion::{DraftName, link};
use schema_hl7::message::Segment;
use schema_hl7::{Hl7Error, MessagePosition, SegmentName};
use schema_types::phi::Phi;
use serde_json::{Map, Value, json};

use crate::element::{Node, Times};
use crate::limits::{ITEMS_MAX, RESOURCES_MAX};
use crate::mapped::{Action, Mapped, MappedResource};
use crate::maps::{Maps, ResourceMap};
use crate::rule::{Kind, Path, Rule, Source};
use crate::scope::{Index, Narrowed, Notes, Scope, groups_of, index_of, notes_of};
use crate::site_context::SiteResolver;

/// The placeholder resource type for maps whose segments produce no resource. A message with such
/// segments is also quarantined.
const NO_RESOURCE_TYPE: &str = "none";

/// Segments that can repeat, but of which a resource holds only the first.
const FIRST_ONLY: [&str; 6] = ["BPO", "ODS", "PR1", "RQD", "RXR", "TQ1"];

/// The order control codes (table 0119) that reject a request. The segments of such a rejection
/// repeat the original request.
const REFUSALS: [&str; 9] = ["DF", "UA", "UC", "UD", "UF", "UH", "UM", "UR", "UX"];

/// The precedence of a value, determined by its origin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    /// A default, used only if there is no other value.
    Default,
    /// A constant from the map.
    Constant,
    /// A value from the message.
    Stated,
}

/// A group of segments that describes one resource.
struct Group<'r, 'm> {
    map: &'r ResourceMap,
    range: Range<usize>,
    index: Index<'m>,
    /// The enclosing group, as an index into [`ResourceMapper::groups`].
    within: Option<usize>,
    /// The segments that precede all groups of this map, as an index into
    /// [`ResourceMapper::around`].
    around: usize,
    opens: Segment<'m>,
    names: Vec<DraftName>,
}

/// Builds the resources for one person in one message.
pub(crate) struct ResourceMapper<'r, 'm> {
    pub(crate) maps: &'r Maps,
    pub(crate) words: &'r dyn SiteResolver,
    trigger: &'r str,
    notes: Notes<'m>,
    around: Vec<Index<'m>>,
    groups: Vec<Group<'r, 'm>>,
    warnings: RefCell<Vec<Hl7Error>>,
    read: BTreeSet<(SegmentName, usize)>,
}

impl Maps {
    /// Maps the segments of a message with the given type and trigger event to resources. The
    /// segments must concern one person: those before the first PID, the person's own, and those
    /// that apply to every person in the message.
    #[must_use]
    pub fn map(
        &self,
        message_type: &str,
        trigger: &str,
        segments: &[Segment<'_>],
        words: &dyn SiteResolver,
    ) -> Mapped {
        let (around, groups, read) = (Vec::new(), Vec::new(), BTreeSet::new());
        let (notes, warnings) = (notes_of(segments), RefCell::default());
        let mut making =
            ResourceMapper { maps: self, words, trigger, notes, around, groups, warnings, read };
        for map in self.maps_for(message_type, trigger) {
            making.collect_groups(map, segments);
        }
        let resources = making.groups.iter().map(|group| making.resource(group, group.map));
        let resources = resources.collect();
        let read = making.read_by_rules(segments);
        making.read.extend(read);
        Mapped { resources, warnings: making.warnings.into_inner(), read: making.read }
    }
}

impl<'r, 'm> ResourceMapper<'r, 'm> {
    /// Finds the segment groups to which a map applies, and derives the keys (`DraftName`s) that
    /// identify each group's resource in later messages.
    fn collect_groups(&mut self, map: &'r ResourceMap, segments: &[Segment<'m>]) {
        let found = groups_of(segments, &map.begins);
        let Some((first, _)) = found.first() else { return };
        let around = self.around.len();
        self.around.push(index_of(&segments[..first.start]));
        let mut used = BTreeSet::new();
        for (range, inherited) in found {
            let Some(opens) = segments.get(range.start).copied() else { continue };
            if self.groups.len() >= RESOURCES_MAX {
                let reason = "the message produces too many resources; the rest are skipped";
                self.warn(Hl7Error::data_type(opens.position(), reason));
                return;
            }
            let mut index = index_of(&segments[range.clone()]);
            for segment in inherited {
                index.entry(segment.name()).or_insert_with(|| vec![segment]);
            }
            let within = self.groups.iter().rposition(|group| {
                group.map.name == map.within && group.range.contains(&range.start)
            });
            let mut group = Group { map, range, index, within, around, opens, names: Vec::new() };
            let scope = self.scope(&group);
            let is_generated = |conditions: &Vec<_>| scope.satisfies(conditions);
            if !map.when.is_empty() && !map.when.iter().any(is_generated) {
                continue;
            }
            let opening = map.begins.iter().filter_map(|name| group.index.get(name)?.first());
            let opening: Vec<_> = opening.map(|one| (one.name(), one.sequence())).collect();
            if map.resource_type == NO_RESOURCE_TYPE {
                self.read.extend(opening);
                let reason = "no map stores this segment; it is skipped";
                self.warn(Hl7Error::data_type(opens.position(), reason));
                continue;
            }
            let names = self.names(map, &scope);
            let is_taken = names.iter().any(|name| used.contains(name));
            let apart = self.first_text(&map.apart, &scope).filter(|_| is_taken);
            let names = names.into_iter().map(|name| match &apart {
                Some(apart) => DraftName::Sender(format!("{}\n{apart}", name_text(&name))),
                None => name,
            });
            group.names = names.collect();
            used.extend(group.names.iter().cloned());
            self.read.extend(opening);
            self.groups.push(group);
        }
    }

    /// Returns the name and sequence number of every segment that a mapping rule reads.
    fn read_by_rules(&self, segments: &[Segment<'m>]) -> BTreeSet<(SegmentName, usize)> {
        let mut read = BTreeSet::new();
        for group in &self.groups {
            let scope = self.scope(group);
            group.map.root.each_rule(&mut |rule| {
                let paths = if let Source::Path(path) = &rule.source {
                    std::slice::from_ref(path)
                } else if let Source::Joined(paths) = &rule.source {
                    paths.as_slice()
                } else {
                    return;
                };
                if scope.satisfies(&rule.conditions) {
                    let found = paths.iter().flat_map(|path| scope.segments(path));
                    read.extend(found.map(|one| (one.name(), one.sequence())));
                }
            });
        }
        for (before, one) in segments.iter().zip(segments.iter().skip(1)) {
            if before.name() == one.name() && FIRST_ONLY.contains(&one.name().as_str()) {
                read.remove(&(one.name(), one.sequence()));
            }
        }
        read
    }

    fn scope<'s>(&'s self, group: &'s Group<'r, 'm>) -> Scope<'s, 'm> {
        let (narrowed, range) = (Vec::new(), group.range.clone());
        let within = group.within.and_then(|at| self.groups.get(at));
        let within = within.map(|group| &group.index);
        let around = within.into_iter().chain(self.around.get(group.around)).collect();
        Scope { group: &group.index, around, notes: &self.notes, narrowed, range }
    }

    fn names(&self, map: &ResourceMap, scope: &Scope<'_, 'm>) -> Vec<DraftName> {
        let name = |(kind, rules): &(String, Vec<Rule>)| {
            let value = self.first_text(rules, scope)?;
            Some(DraftName::Sender(format!("{kind}\n{value}")))
        };
        map.names.iter().filter_map(name).collect()
    }

    fn first_text(&self, rules: &[Rule], scope: &Scope<'_, 'm>) -> Option<String> {
        let first_value = rules.iter().flat_map(|rule| self.values(rule, scope)).next()?;
        match first_value {
            Value::String(text) => Some(text),
            Value::Null | Value::Bool(_) | Value::Number(_) => None,
            Value::Array(_) | Value::Object(_) => {
                first_value.get("reference").and_then(Value::as_str).map(str::to_owned)
            }
        }
    }

    fn resource(&self, group: &Group<'r, 'm>, map: &ResourceMap) -> MappedResource {
        let scope = self.scope(group);
        let (mut stated, mut defaults, mut ended) = (Map::new(), Map::new(), Vec::new());
        for element in &map.root.elements {
            let Some((value, weight)) = self.element(&element.items, &scope) else { continue };
            let name = element.name.clone();
            match (weight, value) {
                (_, Value::Null) => ended.push(name),
                (Weight::Default, value) => drop(defaults.insert(name, value)),
                (Weight::Constant | Weight::Stated, value) => drop(stated.insert(name, value)),
            }
        }
        // A message that only updates an order may not say what was ordered, so the resource type
        // is uncertain. If the group has only its opening segment, such as a lone ORC, also build
        // the resource of the alternative map (`or`).
        let is_only_opened = map.begins.iter().skip(1).all(|name| !group.index.contains_key(name));
        let otherwise = self.maps.resources.iter().find(|other| other.name == map.or);
        let otherwise = otherwise.filter(|_| is_only_opened).map(|other| {
            let names = self.names(other, &scope);
            Box::new(MappedResource { names, ..self.resource(group, other) })
        });
        let control = group.opens.field(1).component(1).value();
        let is_refusal = group.opens.is("ORC") && REFUSALS.contains(&control.as_str());
        MappedResource {
            resource_type: map.resource_type.clone(),
            names: group.names.clone(),
            numbers: self.names(map, &scope),
            apart: map.apart.chunks(1).filter_map(|rule| self.first_text(rule, &scope)).collect(),
            // A rejected change (`UX`) is treated as a change, because it can name a different drug
            // or service from the stored order.
            action: if is_refusal && control == "UX" { Action::Change } else { self.action(group) },
            is_refusal,
            position: group.opens.position(),
            stated: Phi::new(stated),
            defaults: Phi::new(defaults),
            ended,
            is_change: map.is_change,
            is: self.first_text(&map.is, &scope),
            otherwise,
        }
    }

    fn action(&self, group: &Group<'r, 'm>) -> Action {
        let code = |name: &str, field: usize| {
            let found = group.index.values().filter_map(|all| all.first()).find(|one| one.is(name));
            found.map(|one| one.field(field).component(1).value()).unwrap_or_default()
        };
        let by_order_control = || match code("ORC", 1).as_str() {
            "NW" | "SN" | "RO" | "CH" => Action::Create,
            "XO" | "XX" | "XR" => Action::Change,
            _ => Action::Other,
        };
        match group.opens.name().as_str() {
            "TXA" | "SCH" | "RF1" => match self.trigger {
                "T01" | "T02" | "T05" | "T06" | "T09" | "T10" | "S12" | "I12" => Action::Create,
                "I13" => Action::Change,
                _ => Action::Other,
            },
            "FT1" => Action::Create,
            "PR1" => Action::from_code(&code("PR1", 20), Action::Other),
            name @ ("PRB" | "GOL") => Action::from_code(&code(name, 1), Action::Other),
            _ => Action::from_code(&code("RXA", 21), by_order_control()),
        }
    }

    /// Evaluates an element to a single value or a list.
    fn element(
        &self,
        items: &[crate::element::Item],
        scope: &Scope<'_, 'm>,
    ) -> Option<(Value, Weight)> {
        let mut list: Vec<(Value, Weight)> = Vec::new();
        for item in items {
            match &item.times {
                Times::Single => return self.node(&item.node, scope),
                Times::All => {
                    for rule in &item.node.rules {
                        if !rule.is_default || list.is_empty() {
                            let values = self.values(rule, scope).into_iter();
                            list.extend(values.map(|value| (value, weight_of(rule))));
                        }
                    }
                }
                Times::Named(_) => list.extend(self.node(&item.node, scope)),
                Times::EachSegment(_) | Times::EachRepetition(_) | Times::EachValue(..) => {
                    for narrowed in self.item_sources(&item.times, scope) {
                        list.extend(self.node(&item.node, &scope.narrowed_to(narrowed)));
                    }
                }
            }
        }
        let weight = list.iter().map(|(_, weight)| *weight).max()?;
        let mut values: Vec<Value> = Vec::with_capacity(list.len());
        for (value, _) in list {
            // Remove duplicates, except in long lists.
            if values.len() > ITEMS_COMPARED_MAX || !values.contains(&value) {
                values.push(value);
            }
        }
        Some((Value::Array(values), weight))
    }

    /// Returns the segments or repetitions for which list items are generated.
    fn item_sources(&self, times: &Times, scope: &Scope<'_, 'm>) -> Vec<Narrowed<'m>> {
        let mut each: Vec<Narrowed<'m>> = match times {
            Times::EachSegment(path) => {
                let segments = scope.segments(path).into_iter();
                segments.map(|one| Narrowed::Segments(one.name(), vec![one])).collect()
            }
            Times::EachRepetition(path) => {
                let whole = Path { component: 0, subcomponent: 0, ..path.clone() };
                let found = scope.find(&whole).into_iter();
                found.map(|one| Narrowed::Repetition(one.segment, one.field, one.part)).collect()
            }
            Times::EachValue(name, [field, component]) => {
                let path = Path::of(*name);
                let mut groups: BTreeMap<String, Vec<Segment<'m>>> = BTreeMap::new();
                for segment in scope.segments(&path) {
                    let value = segment.field(*field).repetition(1).component(*component).value();
                    groups.entry(value).or_default().push(segment);
                }
                let groups = groups.into_values();
                groups.map(|segments| Narrowed::Segments(*name, segments)).collect()
            }
            Times::Single | Times::All | Times::Named(_) => Vec::new(),
        };
        let next = each.get(ITEMS_MAX).and_then(|next| match next {
            Narrowed::Segments(_, segments) => segments.first(),
            Narrowed::Repetition(segment, ..) => Some(segment),
        });
        if let Some(next) = next {
            let reason = "a list has too many items; the rest are skipped";
            self.warn(Hl7Error::data_type(next.position(), reason));
        }
        each.truncate(ITEMS_MAX);
        each
    }

    /// Evaluates a node's rules, then overlays its child elements on the result.
    fn node(&self, node: &Node, scope: &Scope<'_, 'm>) -> Option<(Value, Weight)> {
        let first_value = node.rules.iter().find_map(|rule| {
            let mut values = self.values(rule, scope).into_iter();
            let mut value = values.next()?;
            if let Value::String(text) = &mut value
                && rule.kind == Kind::Text
            {
                // The lines of a text may span several segments.
                for line in values.filter_map(|line| line.as_str().map(str::to_owned)) {
                    text.push('\n');
                    text.push_str(&line);
                }
            }
            Some((value, weight_of(rule)))
        });
        if node.elements.is_empty() {
            return first_value;
        }
        let (mut members, mut weight) = match first_value {
            Some((Value::Object(members), weight)) => (members, weight),
            Some(_) | None => (Map::new(), Weight::Default),
        };
        for element in &node.elements {
            if let Some((value, how)) = self.element(&element.items, scope) {
                weight = weight.max(how);
                match (members.get_mut(&element.name), value) {
                    (Some(Value::Object(known)), Value::Object(more)) => known.extend(more),
                    (_, value) => drop(members.insert(element.name.clone(), value)),
                }
            }
        }
        // Omit objects that contain only constants and defaults, with no value from the message.
        (weight == Weight::Stated).then_some((Value::Object(members), weight))
    }

    /// Returns all values that a rule yields.
    fn values(&self, rule: &Rule, scope: &Scope<'_, 'm>) -> Vec<Value> {
        if !scope.satisfies(&rule.conditions) {
            return Vec::new();
        }
        match &rule.source {
            Source::Text(text) => self.constant(text, rule).into_iter().collect(),
            Source::Patient => vec![context_reference("Patient")],
            Source::Stay => vec![context_reference("Encounter")],
            Source::Unknown => vec![unknown(&rule.kind)],
            Source::Nothing => vec![Value::Null],
            Source::Generated(map) => self.related_references(map, scope),
            Source::Path(path) => self.convert_all(scope.find(path), rule, scope),
            Source::Joined(paths) => {
                let texts = paths.iter().filter_map(|path| scope.find(path).into_iter().next());
                let texts: Vec<String> = texts.map(|found| found.plain()).collect();
                let text = texts.join(" ");
                (!text.is_empty()).then(|| Value::from(text)).into_iter().collect()
            }
        }
    }

    /// Returns references to the related resources of another map: those within this group, or else
    /// the one that encloses it.
    fn related_references(&self, map: &str, scope: &Scope<'_, 'm>) -> Vec<Value> {
        let others: Vec<&Group<'r, 'm>> =
            self.groups.iter().filter(|group| group.map.name == map).collect();
        let from = others.partition_point(|group| group.range.start < scope.range.start);
        let to = others.partition_point(|group| group.range.start < scope.range.end);
        let within = others.get(from..to).unwrap_or_default();
        let around = from
            .checked_sub(1)
            .and_then(|before| others.get(before))
            .filter(|group| within.is_empty() && group.range.contains(&scope.range.start));
        let reference = |group: &&Group<'r, 'm>| {
            let name = group.names.first()?;
            Some(json!({ "reference": link(&group.map.resource_type, name) }))
        };
        within.iter().chain(around).filter_map(reference).collect()
    }

    /// Records a warning about unreadable input, ignoring duplicates.
    pub(crate) fn warn(&self, warning: Hl7Error) {
        let mut warnings = self.warnings.borrow_mut();
        if !warnings.contains(&warning) {
            warning.add_to(&mut warnings);
        }
    }

    pub(crate) fn warn_at(&self, segment: &Segment<'m>, field: usize, reason: &'static str) {
        let position: MessagePosition = segment.position().with_field(field);
        self.warn(Hl7Error::data_type(position, reason));
    }
}

/// The maximum list length up to which duplicates are removed.
const ITEMS_COMPARED_MAX: usize = 50;

fn name_text(name: &DraftName) -> &str {
    match name {
        DraftName::World(text) | DraftName::Sender(text) => text,
    }
}

fn weight_of(rule: &Rule) -> Weight {
    if rule.is_default {
        Weight::Default
    } else if matches!(rule.source, Source::Text(_) | Source::Unknown | Source::Nothing) {
        Weight::Constant
    } else {
        Weight::Stated
    }
}

/// Returns a reference to the message's patient or encounter.
fn context_reference(resource_type: &str) -> Value {
    json!({ "reference": link(resource_type, &DraftName::Sender(String::new())) })
}

/// Returns the "unknown" placeholder for a required element that the message does not supply.
fn unknown(kind: &Kind) -> Value {
    if !matches!(kind, Kind::Concept { .. }) {
        return Value::from("unknown");
    }
    json!({ "coding": [{
        "system": "http://terminology.hl7.org/CodeSystem/data-absent-reason",
        "code": "unknown",
        "display": "Unknown",
    }] })
}
