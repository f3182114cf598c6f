//! The `$translate` operation, which maps a code to another code system using concept maps.

use serde_json::{Value, json};

use super::Terminology;
use super::arguments::{Arguments, parameters};
use super::effort::Effort;
use super::refusal::TerminologyError;
use super::standard::current_canonical_url;

/// Maximum length of a chain of concept maps that refer to each other.
const MAP_CHAIN_MAX: usize = 5;
/// Maximum number of codings to translate in one concept.
const CODINGS_MAX: usize = 100;
/// The base cost of searching one group of a concept map, in steps of the work budget (`Effort`).
const GROUP_STEPS: usize = 100;
/// Maximum number of codings in the `dependency` parameters.
const DEPENDENCIES_MAX: usize = 100;
/// Maximum number of matches in one response.
const MATCHES_MAX: usize = 1_000;

/// The names of the parameters.
pub(super) const PARAMETERS: &[&str] = &[
    "url",
    "conceptMap",
    "conceptMapVersion",
    "code",
    "system",
    "version",
    "source",
    "coding",
    "codeableConcept",
    "target",
    "targetsystem",
    "dependency",
    "reverse",
];

/// Translates a code, a coding or the codings of a concept.
///
/// # Errors
/// Fails if a parameter is invalid or the concept map is not found.
pub(super) fn translate(
    terms: &dyn Terminology,
    arguments: &Arguments,
) -> Result<Value, TerminologyError> {
    let requested = TranslationRequest::new(terms, arguments)?;
    let maps = requested.maps(arguments)?;
    let mut matches = Vec::new();
    for coding in codings(arguments)? {
        for map in &maps {
            matches.extend(requested.translate(map, &coding, MAP_CHAIN_MAX)?);
        }
    }
    if matches.len() > MATCHES_MAX {
        let details =
            format!("there are more than {MATCHES_MAX} translations: specify a concept map");
        return Err(TerminologyError::too_costly(details));
    }
    let is_match = |one: &Match| !["unmatched", "disjoint"].contains(&one.equivalence);
    let result = matches.iter().any(is_match);
    let mut answer = vec![json!({"name": "result", "valueBoolean": result})];
    if !result {
        let message = match (maps.is_empty(), matches.is_empty()) {
            (true, _) => "no available concept map matches the source and target",
            (false, true) => "no available concept map has a translation for the code",
            (false, false) => "the code has no counterpart",
        };
        answer.push(json!({"name": "message", "valueString": message}));
    }
    answer.extend(matches.into_iter().map(|one| json!({"name": "match", "part": one.parts})));
    Ok(parameters(answer))
}

/// The codings that are to be translated.
fn codings(arguments: &Arguments) -> Result<Vec<Value>, TerminologyError> {
    let concept = arguments.object("codeableConcept")?;
    let mut codings = match (concept, arguments.coding("coding", "code")?) {
        (Some(concept), None) => concept["coding"].as_array().cloned().unwrap_or_default(),
        (None, Some(coding)) => vec![coding],
        _ => {
            let details = "exactly one of `code`, `coding` and `codeableConcept` is required";
            return Err(TerminologyError::invalid(details));
        }
    };
    if codings.len() > CODINGS_MAX {
        return Err(TerminologyError::too_costly(format!(
            "there are more than {CODINGS_MAX} codings"
        )));
    }
    if let (Some(system), [coding]) = (arguments.text("system")?, &mut codings[..])
        && coding.get("system").is_none()
    {
        coding["system"] = system.into();
    }
    if codings.iter().any(|coding| !coding["system"].is_string()) {
        return Err(TerminologyError::invalid("the code needs a `system`"));
    }
    Ok(codings)
}

/// Returns the element and coding pairs from the `dependency` parameters, which select among
/// translations.
fn dependencies(arguments: &Arguments) -> Result<Vec<(&Value, &Value)>, TerminologyError> {
    let mut found = Vec::new();
    for dependency in arguments.all("dependency") {
        let part = |name: &str, value: &str| {
            let mut parts = dependency.as_array().into_iter().flatten();
            parts.find(|part| part["name"] == name).map_or(&Value::Null, |part| &part[value])
        };
        let codings = part("concept", "valueCodeableConcept")["coding"].as_array();
        let element = part("element", "valueUri");
        found.extend(codings.into_iter().flatten().map(|coding| (element, coding)));
    }
    if found.len() > DEPENDENCIES_MAX {
        let details = format!("`dependency` has more than {DEPENDENCIES_MAX} codings");
        return Err(TerminologyError::too_costly(details));
    }
    Ok(found)
}

struct Match {
    equivalence: &'static str,
    parts: Vec<Value>,
}

/// The options of a translation request.
struct TranslationRequest<'a> {
    terms: &'a dyn Terminology,
    is_reverse: bool,
    source: Option<&'a str>,
    target: Option<&'a str>,
    target_system: Option<&'a str>,
    /// The supplied dependencies, as pairs of element and coding.
    dependencies: Vec<(&'a Value, &'a Value)>,
    effort: Effort,
}

impl<'a> TranslationRequest<'a> {
    fn new(terms: &'a dyn Terminology, arguments: &'a Arguments) -> Result<Self, TerminologyError> {
        Ok(Self {
            terms,
            is_reverse: arguments.flag("reverse")? == Some(true),
            source: arguments.text("source")?,
            target: arguments.text("target")?,
            target_system: arguments.text("targetsystem")?,
            dependencies: dependencies(arguments)?,
            effort: Effort::default(),
        })
    }

    /// Returns the concept maps to search: the one that is named or supplied, or else all that
    /// match the source and target.
    fn maps(&self, arguments: &'a Arguments) -> Result<Vec<&'a Value>, TerminologyError> {
        if let Some(sent) = arguments.resource("conceptMap", "ConceptMap")? {
            return Ok(vec![sent]);
        }
        if let Some(url) = arguments.text("url")? {
            let version = arguments.text("conceptMapVersion")?.filter(|_| !url.contains('|'));
            let url = version.map_or_else(|| url.to_owned(), |version| format!("{url}|{version}"));
            let found = self.terms.concept_map(&url);
            return found
                .map(|map| vec![map])
                .ok_or_else(|| TerminologyError::not_found("concept map", &url));
        }
        let (from, to) = if self.is_reverse { ("target", "source") } else { ("source", "target") };
        let is_of = |map: &Value, side: &str, requested: Option<&str>| {
            let stated =
                ["Uri", "Canonical"].iter().find_map(|of| map[format!("{side}{of}")].as_str());
            requested
                .is_none_or(|requested| stated.is_some_and(|stated| is_same(stated, requested)))
        };
        let mut maps = self.terms.concept_maps();
        maps.retain(|map| is_of(map, from, self.source) && is_of(map, to, self.target));
        Ok(maps)
    }

    fn translate(
        &self,
        map: &'a Value,
        coding: &Value,
        maps_left: usize,
    ) -> Result<Vec<Match>, TerminologyError> {
        let mut matches = Vec::new();
        for group in map["group"].as_array().into_iter().flatten() {
            self.effort.spend(GROUP_STEPS + group["element"].as_array().map_or(0, Vec::len))?;
            let (source, target) = (&group["source"], &group["target"]);
            let (from, to) = if self.is_reverse { (target, source) } else { (source, target) };
            let is_of = |system: &Value, requested: Option<&str>| {
                let stated = system.as_str();
                stated.zip(requested).is_none_or(|(stated, requested)| is_same(stated, requested))
            };
            if !is_of(from, coding["system"].as_str()) || !is_of(to, self.target_system) {
                continue;
            }
            matches.extend(if self.is_reverse {
                backwards(map, group, coding)
            } else if let Some(listed) = self.forwards(map, group, coding) {
                listed
            } else {
                self.unmapped(map, group, coding, maps_left)?
            });
        }
        Ok(matches)
    }

    /// Returns the group's matches for a code, or `None` if the group does not list the code.
    fn forwards(&self, map: &Value, group: &Value, coding: &Value) -> Option<Vec<Match>> {
        let elements = group["element"].as_array()?.iter();
        let mut elements = elements.filter(|element| element["code"] == coding["code"]).peekable();
        elements.peek()?;
        let mut matches = Vec::new();
        for element in elements {
            let targets = element["target"].as_array().map_or(&[][..], Vec::as_slice);
            if targets.is_empty() {
                matches.push(build_match("unmatched", None, map, &[]));
            }
            for target in targets.iter().filter(|target| self.has_dependencies_met(target)) {
                let equivalence = equivalence(target, false);
                let concept = target["code"].as_str().map(|_| concept(&group["target"], target));
                let products = target["product"].as_array().map_or(&[][..], Vec::as_slice);
                matches.push(build_match(equivalence, concept, map, products));
            }
        }
        Some(matches)
    }

    /// Applies the group's `unmapped` rule to a code that it does not list.
    fn unmapped(
        &self,
        map: &Value,
        group: &Value,
        coding: &Value,
        maps_left: usize,
    ) -> Result<Vec<Match>, TerminologyError> {
        let unmapped = &group["unmapped"];
        let one = |equivalence, code: &Value| {
            Ok(vec![build_match(equivalence, Some(concept(&group["target"], code)), map, &[])])
        };
        match unmapped["mode"].as_str() {
            Some("provided") => one("equal", coding),
            Some("fixed") => one("relatedto", unmapped),
            Some("other-map") => {
                let url = unmapped["url"].as_str().unwrap_or_default();
                let other = self.terms.concept_map(url);
                let other = other.ok_or_else(|| TerminologyError::not_found("concept map", url))?;
                if maps_left == 0 {
                    let details = "too many concept maps refer to each other for this code";
                    return Err(TerminologyError::too_costly(details));
                }
                self.translate(other, coding, maps_left - 1)
            }
            _ => Ok(Vec::new()),
        }
    }

    /// Returns whether the request supplies all of a target's `dependsOn` values.
    fn has_dependencies_met(&self, target: &Value) -> bool {
        let mut needed = target["dependsOn"].as_array().into_iter().flatten();
        needed.all(|needed| {
            self.dependencies.iter().any(|(element, coding)| {
                let system = needed.get("system");
                **element == needed["property"]
                    && coding["code"] == needed["value"]
                    && system.is_none_or(|system| coding["system"] == *system)
            })
        })
    }
}

/// Returns the source codes that map to a code (reverse translation).
fn backwards(map: &Value, group: &Value, coding: &Value) -> Vec<Match> {
    let mut matches = Vec::new();
    for element in group["element"].as_array().into_iter().flatten() {
        let targets = element["target"].as_array().into_iter().flatten();
        for target in targets.filter(|target| target["code"] == coding["code"]) {
            let concept = Some(concept(&group["source"], element));
            matches.push(build_match(equivalence(target, true), concept, map, &[]));
        }
    }
    matches
}

fn build_match(
    equivalence: &'static str,
    concept: Option<Value>,
    map: &Value,
    products: &[Value],
) -> Match {
    let mut parts = vec![json!({"name": "equivalence", "valueCode": equivalence})];
    parts.extend(concept.map(|concept| json!({"name": "concept", "valueCoding": concept})));
    for product in products {
        let concept = json!({"system": product["system"], "code": product["value"]});
        let parts_of_product = json!([
            {"name": "element", "valueUri": product["property"]},
            {"name": "concept", "valueCoding": without_null(concept)},
        ]);
        parts.push(json!({"name": "product", "part": parts_of_product}));
    }
    parts.extend(map["url"].as_str().map(|url| json!({"name": "source", "valueUri": url})));
    Match { equivalence, parts }
}

fn concept(system: &Value, of: &Value) -> Value {
    without_null(json!({"system": system, "code": of["code"], "display": of["display"]}))
}

fn without_null(mut coding: Value) -> Value {
    if let Some(members) = coding.as_object_mut() {
        members.retain(|_, value| !value.is_null());
    }
    coding
}

/// Returns the equivalence of a match. In a reverse translation it is inverted, so that `wider`
/// becomes `narrower`.
fn equivalence(target: &Value, is_reverse: bool) -> &'static str {
    const ALL: [(&str, &str); 10] = [
        ("relatedto", "relatedto"),
        ("equivalent", "equivalent"),
        ("equal", "equal"),
        ("wider", "narrower"),
        ("subsumes", "specializes"),
        ("narrower", "wider"),
        ("specializes", "subsumes"),
        ("inexact", "inexact"),
        ("unmatched", "unmatched"),
        ("disjoint", "disjoint"),
    ];
    let found = ALL.iter().find(|(name, _)| target["equivalence"] == *name);
    found.map_or("relatedto", |(name, reverse)| if is_reverse { reverse } else { name })
}

/// Returns whether two URLs identify the same definition, ignoring versions.
fn is_same(one: &str, other: &str) -> bool {
    let plain =
        |url: &str| current_canonical_url(url.split('|').next().unwrap_or(url)).into_owned();
    one == other || plain(one) == plain(other)
}
