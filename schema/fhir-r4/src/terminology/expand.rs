//! The `$expand` operation, which lists the codes of a value set.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::Terminology;
use super::arguments::Arguments;
use super::context::{requested_value_set, resolver};
use super::language::Languages;
use super::members::Member;
use super::refusal::TerminologyError;

/// Maximum number of codes in one response.
const CODES_MAX: usize = 10_000;
/// Maximum depth of a nested expansion. JSON parsers reject much deeper nesting.
const LEVELS_MAX: usize = 50;
/// Maximum number of words in the `filter` parameter.
const WORDS_MAX: usize = 32;

/// The names of the parameters.
pub(super) const PARAMETERS: &[&str] = &[
    "url",
    "valueSet",
    "valueSetVersion",
    "context",
    "contextDirection",
    "filter",
    "offset",
    "count",
    "includeDesignations",
    "designation",
    "includeDefinition",
    "activeOnly",
    "excludeNested",
    "excludeNotForUI",
    "excludePostCoordinated",
    "displayLanguage",
    "exclude-system",
    "system-version",
    "check-system-version",
    "force-system-version",
];
/// Parameters that affect the expansion and are therefore echoed in it.
const ECHOED_PARAMETERS: [&str; 13] = [
    "filter",
    "offset",
    "count",
    "includeDesignations",
    "designation",
    "activeOnly",
    "excludeNested",
    "excludeNotForUI",
    "displayLanguage",
    "exclude-system",
    "system-version",
    "check-system-version",
    "force-system-version",
];

/// Returns the value set with its expansion. `timestamp` is the time of the expansion.
///
/// # Errors
/// Fails if a parameter is invalid, a definition is missing, or the expansion is too large.
pub(super) fn expand(
    terms: &dyn Terminology,
    arguments: &Arguments,
    timestamp: &str,
) -> Result<Value, TerminologyError> {
    let resolver = resolver(terms, arguments)?;
    let set = requested_value_set(&resolver, arguments)?;
    let target = ExpansionOptions::new(arguments)?;
    let mut members = set.members()?;
    members.retain(|member| target.has(member));
    let total = members.len();
    let (offset, count) = (arguments.number("offset")?, arguments.number("count")?);
    let is_flat = arguments.flag("excludeNested")? != Some(false) || target.is_selectable;
    if is_flat || count == Some(0) {
        members.drain(..offset.unwrap_or_default().min(total));
        members.truncate(count.unwrap_or(usize::MAX));
    }
    if members.len() > CODES_MAX {
        let details = format!(
            "the expansion has {total} codes, more than the limit of {CODES_MAX} per response: \
             page with `count` and `offset`, or narrow it with `filter`"
        );
        return Err(TerminologyError::too_costly(details));
    }
    let entry = |member: &Member<'_>| target.entry(member);
    let contains =
        if is_flat { members.iter().map(entry).collect() } else { nest(&members, entry)? };
    let mut expansion = json!({"timestamp": timestamp, "total": total});
    if is_flat {
        expansion["offset"] = offset.unwrap_or_default().into();
    }
    expansion["parameter"] = expansion_parameters(arguments, &members).into();
    if !contains.is_empty() {
        expansion["contains"] = contains.into();
    }
    let has_definition = arguments.flag("includeDefinition")? == Some(true);
    Ok(build_expanded_value_set(set.definition, has_definition, expansion))
}

/// The options that select the codes and control their presentation.
struct ExpansionOptions<'a> {
    /// Lower-case word prefixes from the `filter` parameter.
    words: Vec<String>,
    is_active: bool,
    is_selectable: bool,
    excluded_systems: Vec<&'a str>,
    has_designations: bool,
    designations: Vec<&'a str>,
    languages: Languages<'a>,
}

impl<'a> ExpansionOptions<'a> {
    fn new(arguments: &'a Arguments) -> Result<Self, TerminologyError> {
        let words = arguments.text("filter")?.unwrap_or_default().to_lowercase();
        if words.split_whitespace().count() > WORDS_MAX {
            let details = format!("the parameter `filter` has more than {WORDS_MAX} words");
            return Err(TerminologyError::too_costly(details));
        }
        let designations = arguments.texts("designation")?;
        let has_designations = arguments.flag("includeDesignations")?;
        Ok(Self {
            words: words.split_whitespace().map(ToOwned::to_owned).collect(),
            is_active: arguments.flag("activeOnly")? == Some(true),
            is_selectable: arguments.flag("excludeNotForUI")? == Some(true),
            excluded_systems: arguments.texts("exclude-system")?,
            has_designations: has_designations.unwrap_or(!designations.is_empty()),
            designations,
            languages: Languages::new(arguments.text("displayLanguage")?),
        })
    }

    fn has(&self, member: &Member<'_>) -> bool {
        let version = member.concept.as_ref().and_then(|(concepts, _)| concepts.version());
        let is_excluded = self.excluded_systems.iter().any(|excluded| {
            let (system, of) = excluded.split_once('|').unwrap_or((excluded, ""));
            member.system == system && (of.is_empty() || version == Some(of))
        });
        let is_out = is_excluded
            || (self.is_active && member.is_inactive())
            || (self.is_selectable && member.is_abstract());
        !is_out && (self.words.is_empty() || self.matches_text_filter(member))
    }

    /// Returns whether every filter word is a prefix of a word in the code, its display or one of
    /// its designations.
    fn matches_text_filter(&self, member: &Member<'_>) -> bool {
        let mut texts = vec![member.code().to_lowercase()];
        for definition in member.definitions() {
            let names = definition["designation"].as_array().into_iter().flatten();
            let names = names.map(|one| &one["value"]).chain([&definition["display"]]);
            texts.extend(names.filter_map(Value::as_str).map(str::to_lowercase));
        }
        let begins = |text: &String, word: &String| {
            text.starts_with(word)
                || text.match_indices(word.as_str()).any(|(at, _)| {
                    let before = text.get(..at).and_then(|text| text.chars().next_back());
                    before.is_none_or(|before| !before.is_alphanumeric())
                })
        };
        self.words.iter().all(|word| texts.iter().any(|text| begins(text, word)))
    }

    fn entry(&self, member: &Member<'a>) -> Value {
        let mut entry = json!({"system": member.system});
        for (name, is) in [("abstract", member.is_abstract()), ("inactive", member.is_inactive())] {
            if is {
                entry[name] = true.into();
            }
        }
        entry["code"] = member.code().into();
        if let Some(display) = self.languages.display(member) {
            entry["display"] = display.into();
        }
        if self.has_designations {
            let all = member.definitions().flat_map(|one| one["designation"].as_array());
            let all: Vec<&Value> = all.flatten().filter(|one| self.has_designation(one)).collect();
            if !all.is_empty() {
                entry["designation"] = json!(all);
            }
        }
        entry
    }

    /// Returns whether a designation has one of the requested uses or languages.
    fn has_designation(&self, designation: &Value) -> bool {
        let is_requested = |requested: &&str| {
            let (system, code) = requested.split_once('|').unwrap_or(("", requested));
            let of = &designation["use"];
            designation["language"] == code && ["", "urn:ietf:bcp:47"].contains(&system)
                || of["code"] == code && (system.is_empty() || of["system"] == system)
        };
        self.designations.is_empty() || self.designations.iter().any(is_requested)
    }
}

/// Nests each code under its nearest ancestor that is also in the expansion.
fn nest(
    members: &[Member<'_>],
    entry: impl Fn(&Member<'_>) -> Value,
) -> Result<Vec<Value>, TerminologyError> {
    let key = |member: &Member<'_>| Some((member.system.to_owned(), member.concept.as_ref()?.1));
    let places: BTreeMap<_, usize> =
        members.iter().enumerate().filter_map(|(at, one)| Some((key(one)?, at))).collect();
    let above = |member: &Member<'_>| {
        let (concepts, place) = member.concept.as_ref()?;
        let mut place = *place;
        // Explicitly listed codes keep their order and are not nested.
        for _ in 0..if member.listed.is_some() { 0 } else { LEVELS_MAX } {
            place = *concepts.parents(place).first()?;
            if let Some(at) = places.get(&(member.system.to_owned(), place)) {
                return Some(*at);
            }
        }
        None
    };
    let mut children: BTreeMap<Option<usize>, Vec<usize>> = BTreeMap::new();
    for (at, member) in members.iter().enumerate() {
        children.entry(above(member)).or_default().push(at);
    }
    let entries: Vec<Value> = members.iter().map(entry).collect();
    let mut tree = Tree { entries, children, placed: 0 };
    let roots = tree.under(None, 0);
    // Codes that form a cycle or are nested too deeply were not placed in the tree.
    if tree.placed < members.len() {
        let details = "the codes are nested too deeply: use `excludeNested=true`";
        return Err(TerminologyError::too_costly(details));
    }
    Ok(roots)
}

/// The state for building a nested expansion.
struct Tree {
    entries: Vec<Value>,
    children: BTreeMap<Option<usize>, Vec<usize>>,
    placed: usize,
}

impl Tree {
    fn under(&mut self, parent: Option<usize>, level: usize) -> Vec<Value> {
        let places = self.children.remove(&parent).unwrap_or_default();
        let mut nested = Vec::new();
        for at in places.into_iter().filter(|_| level < LEVELS_MAX) {
            let below = self.under(Some(at), level + 1);
            let Some(mut entry) = self.entries.get_mut(at).map(Value::take) else { continue };
            if !below.is_empty() {
                entry["contains"] = below.into();
            }
            self.placed += 1;
            nested.push(entry);
        }
        nested
    }
}

/// Returns the parameters that affected the expansion, and the code systems that it used.
fn expansion_parameters(arguments: &Arguments, members: &[Member<'_>]) -> Vec<Value> {
    let mut parameters = Vec::new();
    for name in ECHOED_PARAMETERS {
        for value in arguments.all(name) {
            let of = match value {
                Value::Bool(_) => "valueBoolean",
                Value::Number(_) => "valueInteger",
                Value::Null | Value::String(_) | Value::Array(_) | Value::Object(_) => {
                    "valueString"
                }
            };
            parameters.push(json!({"name": name, of: value}));
        }
    }
    let concepts = members.iter().filter_map(|member| member.concept.as_ref());
    let used: BTreeSet<String> = concepts
        .map(|(concepts, _)| match concepts.version() {
            Some(version) => format!("{}|{version}", concepts.url()),
            None => concepts.url().to_owned(),
        })
        .collect();
    let used = used.into_iter().map(|url| json!({"name": "used-codesystem", "valueUri": url}));
    parameters.extend(used);
    parameters
}

/// Builds the `ValueSet` with its expansion, and with its full definition if requested.
fn build_expanded_value_set(definition: &Value, has_definition: bool, expansion: Value) -> Value {
    const KEPT: [&str; 9] =
        ["id", "meta", "language", "url", "identifier", "version", "name", "title", "experimental"];
    let mut resource = Map::from_iter([("resourceType".to_owned(), "ValueSet".into())]);
    let members = definition.as_object().into_iter().flatten();
    let members = members.filter(|(name, _)| {
        !["resourceType", "expansion"].contains(&name.as_str())
            && (has_definition || KEPT.contains(&name.as_str()))
    });
    resource.extend(members.map(|(name, value)| (name.clone(), value.clone())));
    let status = definition.get("status").cloned().unwrap_or_else(|| "unknown".into());
    resource.insert("status".to_owned(), status);
    resource.insert("expansion".to_owned(), expansion);
    Value::Object(resource)
}
