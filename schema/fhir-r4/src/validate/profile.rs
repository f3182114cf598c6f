//! Validation against profiles: the constraints that a `StructureDefinition` adds to the standard.

use serde_json::{Map, Value};

use super::issue::{IssueCode, Severity};
use super::slicing::Discriminator;
use super::structure::Walk;
use crate::definitions::{STRUCTURE_URL, Strength, invariant, type_definition};
use crate::fhirpath::{Item, Node, Path, Work, is_same};

/// Maximum nesting depth of profiles that reference other profiles.
const NESTED_PROFILES_MAX: usize = 8;

/// An element of a profile, with its child elements.
pub(super) struct Constraint<'a> {
    /// The name of the element, without `[x]`.
    pub(super) name: &'a str,
    /// The slice name, if this element is a slice.
    pub(super) slice: Option<&'a str>,
    /// The element definition, or `None` for an intermediate node that the profile does not
    /// constrain.
    pub(super) definition: Option<&'a Value>,
    pub(super) children: Vec<Constraint<'a>>,
}

impl<'a> Constraint<'a> {
    /// Builds the element tree of a profile. Returns `None` if it has no elements.
    pub(super) fn read(profile: &'a Value) -> Option<Self> {
        let elements = |part: &str| profile.get(part)?.get("element")?.as_array();
        let elements = elements("snapshot").or_else(|| elements("differential"))?;
        let name = profile.get("type")?.as_str()?;
        let mut root = Self { name, slice: None, definition: None, children: Vec::new() };
        for element in elements {
            let text = |member: &str| element.get(member).and_then(Value::as_str);
            // Prefer the id, which includes slice names, to the path, which does not.
            let Some(id) = text("id").or_else(|| text("path")) else { continue };
            let mut at = &mut root;
            for step in id.split('.').skip(1) {
                let (name, slice) = match step.split_once(':') {
                    Some((name, slice)) => (name, Some(slice)),
                    None => (step, None),
                };
                at = at.child(name.trim_end_matches("[x]"), slice);
            }
            at.definition = Some(element);
        }
        Some(root)
    }

    fn child(&mut self, name: &'a str, slice: Option<&'a str>) -> &mut Self {
        let is_it = |child: &Self| child.name == name && child.slice == slice;
        let place = self.children.iter().position(is_it).unwrap_or_else(|| {
            self.children.push(Self { name, slice, definition: None, children: Vec::new() });
            self.children.len() - 1
        });
        #[expect(clippy::indexing_slicing, reason = "the index was found or added above")]
        &mut self.children[place]
    }

    pub(super) fn get(&self, member: &str) -> Option<&'a Value> {
        self.definition?.get(member)
    }

    /// The value of `fixed[x]` or `pattern[x]`.
    pub(super) fn expected(&self, prefix: &str) -> Option<&'a Value> {
        let definition = self.definition?.as_object()?;
        let is_it = |(name, _): &(&String, &Value)| {
            let rest = name.strip_prefix(prefix);
            rest.is_some_and(|rest| rest.starts_with(|one: char| one.is_ascii_uppercase()))
        };
        definition.iter().find(is_it).map(|(_, value)| value)
    }

    /// Returns the allowed types, each with its profiles.
    pub(super) fn types(&self) -> impl Iterator<Item = (&'a str, Vec<&'a str>)> {
        let types = self.get("type").and_then(Value::as_array).into_iter().flatten();
        types.filter_map(|one| {
            let code = one.get("code")?.as_str()?;
            let profiles = one.get("profile").and_then(Value::as_array).into_iter().flatten();
            Some((code, profiles.filter_map(Value::as_str).collect()))
        })
    }

    fn count(&self, member: &str) -> Option<usize> {
        let value = self.get(member)?;
        let number = value.as_u64().or_else(|| value.as_str()?.parse().ok());
        number.and_then(|number| usize::try_from(number).ok())
    }
}

impl<'a> Walk<'a> {
    /// Checks the profiles that the caller requested.
    pub(super) fn check_requested_profiles(&mut self, resource: &'a Value) {
        let item = Item::Node(Node::resource(resource));
        let options = self.options;
        for profile in &options.profiles {
            self.profile(profile, &item, 0);
        }
    }

    /// Checks the profiles that a resource declares in `meta.profile`.
    pub(super) fn check_declared_profiles(&mut self, resource: &'a Value) {
        let Some(definitions) = self.options.definitions else { return };
        let item = Item::Node(Node::resource(resource));
        let stated = resource.get("meta").and_then(|meta| meta.get("profile"));
        for url in stated.and_then(Value::as_array).into_iter().flatten() {
            let Some(url) = url.as_str() else { continue };
            let profile = definitions.structure(url);
            let is_requested = |one: &&Value| one.get("url").and_then(Value::as_str) == Some(url);
            match profile {
                Some(profile) if !self.options.profiles.iter().any(is_requested) => {
                    self.profile(profile, &item, 0);
                }
                None if !url.starts_with(STRUCTURE_URL) => {
                    let words = "a profile in meta.profile is not available";
                    self.add(Severity::Warning, IssueCode::NotFound, words);
                }
                _ => {}
            }
        }
    }

    /// Checks one profile for an item.
    fn profile(&mut self, profile: &'a Value, item: &Item<'a>, depth: usize) {
        let text = |member: &str| profile.get(member).and_then(Value::as_str);
        let Some(root) = Constraint::read(profile).filter(|_| depth < NESTED_PROFILES_MAX) else {
            let words = "a profile was not checked because it has no elements or refers to itself";
            return self.add(Severity::Warning, IssueCode::NotFound, words);
        };
        let is_of_type =
            |of: &Node<'_>| type_definition(of.of).is_some_and(|of| of.is_a(root.name));
        if !matches!(item, Item::Node(node) if is_of_type(node)) {
            let words = format!("the profile is for {}", root.name);
            return self.add_for(item, "", IssueCode::Structure, words);
        }
        // A snapshot includes the constraints of the base profile, but a differential does not.
        if profile.get("snapshot").is_none()
            && let Some(base) = text("baseDefinition").filter(|base| !is_of_standard(base))
            && let Some(base) = self.options.definitions.and_then(|known| known.structure(base))
        {
            self.profile(base, item, depth + 1);
        }
        self.constraint(&root, item, depth);
    }

    pub(super) fn add_for(
        &mut self,
        item: &Item<'a>,
        below: &str,
        code: IssueCode,
        words: impl Into<String>,
    ) {
        self.add_at(format!("{}{below}", self.place(item)), Severity::Error, code, words);
    }

    fn place(&self, item: &Item<'a>) -> String {
        let place = item.path_in_resource(self.environment.root());
        // Replace the leading type name with the path of the resource.
        let below = place.as_ref().map(|place| place.find('.').map_or("", |dot| &place[dot..]));
        below.map_or_else(|| self.path.clone(), |below| format!("{}{below}", self.root))
    }

    /// Checks one value and its descendants against a profile element.
    fn constraint(&mut self, constraint: &Constraint<'a>, item: &Item<'a>, depth: usize) {
        let Item::Node(node) = item else { return };
        if let Some(fixed) = constraint.expected("fixed")
            && !is_same(node.value, fixed, &Work::default())
        {
            self.add_for(
                item,
                "",
                IssueCode::Value,
                "the value differs from the fixed value in the profile",
            );
        }
        if let Some(pattern) = constraint.expected("pattern")
            && !has_pattern(node.value, pattern)
        {
            self.add_for(
                item,
                "",
                IssueCode::Value,
                "the value does not match the pattern in the profile",
            );
        }
        self.check_profile_types(constraint, item, depth);
        self.check_profile_binding(constraint, item);
        self.check_profile_invariants(constraint, item);
        let mut names: Vec<&str> = Vec::new();
        for child in &constraint.children {
            if !names.contains(&child.name) {
                names.push(child.name);
                self.children(constraint, child.name, item, depth);
            }
        }
    }

    /// Checks all values of one child element, including its slices.
    fn children(&mut self, parent: &Constraint<'a>, name: &str, item: &Item<'a>, depth: usize) {
        let values = values(item, name);
        let of_name = || parent.children.iter().filter(|child| child.name == name);
        let whole = of_name().find(|child| child.slice.is_none());
        if let Some(whole) = whole {
            self.cardinality(whole, item, values.len());
            for value in &values {
                self.constraint(whole, value, depth);
            }
        }
        let slices: Vec<&Constraint<'a>> = of_name().filter(|one| one.slice.is_some()).collect();
        let discriminators = Discriminator::all(whole, name);
        let mut counts = vec![0; slices.len()];
        for value in &values {
            let found = slices.iter().position(|slice| {
                discriminators.iter().all(|one| one.is_met(value, slice, self.options))
            });
            if let Some((slice, count)) =
                found.and_then(|at| slices.get(at).zip(counts.get_mut(at)))
            {
                *count += 1;
                self.constraint(slice, value, depth);
            } else if Discriminator::is_closed(whole) && !slices.is_empty() {
                self.add_for(
                    value,
                    "",
                    IssueCode::Structure,
                    "the value matches no slice, and the profile's slicing is closed",
                );
            }
        }
        for (slice, count) in slices.iter().zip(counts) {
            self.cardinality(slice, item, count);
        }
    }

    fn cardinality(&mut self, constraint: &Constraint<'a>, parent: &Item<'a>, count: usize) {
        let Item::Node(node) = parent else { return };
        let standard = type_definition(node.of).and_then(|of| of.element(constraint.name));
        let of_slice = constraint.slice.map_or(String::new(), |slice| format!(" of slice {slice}"));
        let below = format!(".{}", constraint.name);
        let least = constraint.count("min").unwrap_or_default();
        // A missing element that the standard itself requires has already been reported.
        let is_specified =
            count == 0 && constraint.slice.is_none() && standard.is_some_and(|one| one.min > 0);
        if count < least && !is_specified {
            let words = format!("the profile requires at least {least}{of_slice}");
            self.add_for(parent, &below, IssueCode::Required, words);
        }
        if let Some(most) = constraint.count("max").filter(|most| count > *most) {
            let words = format!("the profile allows at most {most}{of_slice}");
            self.add_for(parent, &below, IssueCode::Structure, words);
        }
    }

    /// Checks the type of a value, and the profiles required for that type.
    fn check_profile_types(&mut self, constraint: &Constraint<'a>, item: &Item<'a>, depth: usize) {
        let Item::Node(node) = item else { return };
        let Some(of) = type_definition(node.of) else { return };
        let types: Vec<_> = constraint.types().collect();
        // Elements such as ids are declared with `FHIRPath` system types, so their type is not
        // checked.
        let is_plain = types.iter().any(|(code, _)| code.starts_with("http:"));
        let fitting = types.iter().find(|(code, _)| of.is_a(code));
        if types.is_empty() || is_plain || of.kind == crate::definitions::TypeKind::Backbone {
            return;
        }
        let Some((_, profiles)) = fitting else {
            return self.add_for(
                item,
                "",
                IssueCode::Structure,
                "the profile requires a different type",
            );
        };
        let own = profiles.iter().filter(|url| !is_of_standard(url));
        let known: Vec<_> = own
            .filter_map(|url| self.options.definitions.and_then(|known| known.structure(url)))
            .collect();
        // If several profiles are listed, the value may conform to any one of them. The value is
        // checked only if exactly one profile is available.
        if let [profile] = known[..] {
            self.profile(profile, item, depth + 1);
        }
    }

    fn check_profile_binding(&mut self, constraint: &Constraint<'a>, item: &Item<'a>) {
        let (Item::Node(node), Some(binding)) = (item, constraint.get("binding")) else { return };
        let text = |member: &str| binding.get(member).and_then(Value::as_str);
        let strength = match text("strength") {
            Some("required") => Strength::Required,
            Some("extensible") => Strength::Extensible,
            _ => return,
        };
        let Some(value_set) = text("valueSet") else { return };
        let path = constraint.get("path").and_then(Value::as_str).unwrap_or_default();
        let standard = path.rsplit_once('.').and_then(|(of, name)| {
            type_definition(of)?.element(name.trim_end_matches("[x]"))?.binding
        });
        if standard.is_some_and(|one| one.value_set == value_set && one.strength == strength) {
            return;
        }
        if let Some((severity, code, words)) = self.binding(strength, value_set, node.value) {
            self.add_at(self.place(item), severity, code, words);
        }
    }

    fn check_profile_invariants(&mut self, constraint: &Constraint<'a>, item: &Item<'a>) {
        let rules = constraint.get("constraint").and_then(Value::as_array).into_iter().flatten();
        for rule in rules {
            let text = |member: &str| rule.get(member).and_then(Value::as_str);
            let (Some(key), Some(expression)) = (text("key"), text("expression")) else { continue };
            // Invariants of the standard are checked during base validation.
            if invariant(key, "").is_some_and(|known| known.expression == expression) {
                continue;
            }
            let is_warning = text("severity") == Some("warning");
            let severity = if is_warning { Severity::Warning } else { Severity::Error };
            let read = || Path::parse(expression).ok();
            let path = self.expressions.entry(expression).or_insert_with(read).clone();
            if let Some((severity, words)) =
                self.evaluate_invariant(path.as_ref(), item, key, severity)
            {
                let human = || format!("{key}: {}", text("human").unwrap_or_default());
                let words = words.unwrap_or_else(human);
                self.add_at(self.place(item), severity, IssueCode::Invariant, words);
            }
        }
    }
}

/// Returns the values of an element. For a name such as `valueQuantity`, returns the values of
/// `value` that have that type.
pub(super) fn values<'a>(item: &Item<'a>, name: &str) -> Vec<Item<'a>> {
    let Item::Node(node) = item else { return Vec::new() };
    let definition = type_definition(node.of);
    if definition.is_some_and(|of| of.element(name).is_none())
        && let Some((element, form)) = definition.and_then(|of| of.member(name))
    {
        let mut found = item.elements(element.name);
        found.retain(|item| item.type_name() == form.name);
        return found;
    }
    item.elements(name)
}

fn is_of_standard(url: &str) -> bool {
    let name = url.strip_prefix(STRUCTURE_URL).unwrap_or_default();
    type_definition(name.split('|').next().unwrap_or_default()).is_some()
}

/// Returns whether a value contains everything in the pattern.
pub(super) fn has_pattern(value: &Value, pattern: &Value) -> bool {
    match (value, pattern) {
        (Value::Object(value), Value::Object(pattern)) => has_members(value, pattern),
        (Value::Array(values), Value::Array(patterns)) => {
            patterns.iter().all(|pattern| values.iter().any(|value| has_pattern(value, pattern)))
        }
        _ => is_same(value, pattern, &Work::default()),
    }
}

fn has_members(value: &Map<String, Value>, pattern: &Map<String, Value>) -> bool {
    pattern
        .iter()
        .all(|(name, pattern)| value.get(name).is_some_and(|value| has_pattern(value, pattern)))
}
