//! Parses query parameters into conditions, including modifiers, chains and `_has`.

use super::condition::{Condition, Criterion, Modifier, Target};
use super::escape::split;
use super::index::elements_of;
use super::limits::{CHAIN_TYPES_MAX, STEPS_MAX};
use super::parameters::parameter;
use super::problem::{ProblemKind, SearchProblem};
use super::query_value::QueryValueParser;
use super::reference::resource_type;
use super::{full_text, hierarchy};
use crate::definitions::{SearchKind, SearchParameter};

pub(super) type Read<T> = Result<T, SearchProblem>;
/// The resource types that a condition applies to. Empty means any type.
pub(super) type Types<'a> = &'a [&'static str];

/// Maximum number of parameter lookups for one query parameter, since a chain can lead to many
/// types.
const PARAMETER_LOOKUPS_MAX: usize = 2_000;

/// Parses the conditions of one query parameter.
#[derive(Debug)]
pub(super) struct Reader<'a> {
    /// The parameter name as written, for error messages.
    pub(super) name: &'a str,
    steps: usize,
    trials: usize,
}

impl<'a> Reader<'a> {
    pub(super) const fn of(name: &'a str) -> Self {
        Self { name, steps: 0, trials: 0 }
    }

    pub(super) fn problem(&self, kind: ProblemKind, reason: impl Into<String>) -> SearchProblem {
        SearchProblem::new(kind, self.name, reason)
    }

    /// Parses `name=value`, where `name` may be a chain or start with `_has`.
    pub(super) fn condition(
        &mut self,
        about: Types<'_>,
        name: &str,
        value: &str,
    ) -> Read<Condition> {
        if let Some(path) = name.strip_prefix("_has:") {
            return self
                .has(about, path, &mut |reader, about, rest| reader.condition(about, rest, value));
        }
        match name.split_once('.') {
            Some((head, rest)) => {
                self.chain(about, head, &mut |reader, about| reader.condition(about, rest, value))
            }
            None => self.own(about, name, value),
        }
    }

    /// Parses the `Type:reference:rest` that follows `_has:`.
    pub(super) fn has(
        &mut self,
        about: Types<'_>,
        path: &str,
        rest_of: &mut dyn FnMut(&mut Self, Types<'_>, &str) -> Read<Condition>,
    ) -> Read<Condition> {
        let mut parts = path.splitn(3, ':');
        let (Some(of), Some(name), Some(rest)) = (parts.next(), parts.next(), parts.next()) else {
            let reason = "write _has:Type:reference:parameter";
            return Err(self.problem(ProblemKind::Modifier, reason));
        };
        let Some(of) = resource_type(of) else {
            return Err(
                self.problem(ProblemKind::Modifier, "_has does not name a valid resource type")
            );
        };
        let reference = self.reference(&[of], name)?;
        let leads_here = |of: &&str| reference.targets.is_empty() || reference.targets.contains(of);
        if !about.is_empty() && !about.iter().any(leads_here) {
            let reason = format!("{name} of {of} does not refer to the type that is searched");
            return Err(self.problem(ProblemKind::Modifier, reason));
        }
        self.step()?;
        let condition = Box::new(rest_of(self, &[of], rest)?);
        self.steps -= 1;
        Ok(Condition::Has(Target { reference, types: vec![of], condition }))
    }

    /// Parses one chain link (`subject` or `subject:Patient`) and the condition on its target.
    /// Without a type, the target can be any type that has the chained parameter.
    pub(super) fn chain(
        &mut self,
        about: Types<'_>,
        head: &str,
        inner: &mut dyn FnMut(&mut Self, Types<'_>) -> Read<Condition>,
    ) -> Read<Condition> {
        let (name, stated) =
            head.split_once(':').map_or((head, None), |(name, of)| (name, Some(of)));
        let reference = self.reference(about, name)?;
        let targets = match stated {
            None => reference.targets.clone(),
            Some(of) => match resource_type(of).filter(|of| reference.targets.contains(of)) {
                Some(of) => vec![of],
                None => {
                    let reason = format!("{name} does not refer to a type of this name");
                    return Err(self.problem(ProblemKind::Modifier, reason));
                }
            },
        };
        self.step()?;
        let (mut found, mut refused) = (Vec::new(), None);
        for of in targets {
            match inner(self, &[of]) {
                Ok(condition) => {
                    let condition = Box::new(condition);
                    found.push(Condition::Chain(Target { reference, types: vec![of], condition }));
                }
                Err(problem) if problem.kind == ProblemKind::TooCostly => return Err(problem),
                // If several target types fail, prefer an error about the value to an error that a
                // type lacks the parameter.
                Err(problem) => {
                    let is_better = |before: &SearchProblem| {
                        before.kind == ProblemKind::Unknown && problem.kind != ProblemKind::Unknown
                    };
                    if refused.as_ref().is_none_or(is_better) {
                        refused = Some(problem);
                    }
                }
            }
        }
        self.steps -= 1;
        if found.len() > CHAIN_TYPES_MAX {
            let reason =
                format!("{name} can refer to too many types: specify one, as in {name}:Patient");
            return Err(self.problem(ProblemKind::TooCostly, reason));
        }
        match (found.len(), refused) {
            (0, Some(problem)) => Err(problem),
            (0, None) => {
                Err(self.problem(ProblemKind::Unknown, format!("{name} has no target types")))
            }
            (1, _) => Ok(found.remove(0)),
            _ => Ok(Condition::Any(found)),
        }
    }

    /// Counts one more chain link. Fails if the limit is exceeded.
    fn step(&mut self) -> Read<()> {
        self.steps += 1;
        if self.steps > STEPS_MAX {
            let reason = format!("at most {STEPS_MAX} chain links are allowed");
            return Err(self.problem(ProblemKind::TooCostly, reason));
        }
        Ok(())
    }

    /// Looks up a parameter that all of the given types have, with the same kind and code.
    pub(super) fn parameter(
        &mut self,
        about: Types<'_>,
        name: &str,
    ) -> Read<&'static SearchParameter> {
        self.trials += 1;
        if self.trials > PARAMETER_LOOKUPS_MAX {
            let reason =
                "the chain can lead to too many types: specify them, as in subject:Patient";
            return Err(self.problem(ProblemKind::TooCostly, reason));
        }
        let about = if about.is_empty() { &["DomainResource"][..] } else { about };
        let mut found = about.iter().map(|of| parameter(of, name).ok_or(*of));
        let first = found.next().unwrap_or(Err(""));
        let all = first.and_then(|first| {
            found.try_fold(first, |first, next| match next {
                Ok(next) if (next.kind, next.code) == (first.kind, first.code) => Ok(first),
                Ok(next) => Err(next.of),
                Err(of) => Err(of),
            })
        });
        all.map_err(|of| {
            let reason = if of == "DomainResource" {
                "not a search parameter of all types: name the types with _type".to_owned()
            } else {
                format!("not a search parameter of {of}")
            };
            self.problem(ProblemKind::Unknown, reason)
        })
    }

    /// The parameter `_id`.
    pub(super) fn id_parameter(&self) -> Read<&'static SearchParameter> {
        let missing = || self.problem(ProblemKind::Unknown, "not a search parameter");
        parameter("Resource", "_id").ok_or_else(missing)
    }

    fn reference(&mut self, about: Types<'_>, name: &str) -> Read<&'static SearchParameter> {
        let reference = self.parameter(about, name)?;
        if reference.kind == SearchKind::Reference {
            return Ok(reference);
        }
        let reason = format!("{name} is not a reference parameter");
        Err(self.problem(ProblemKind::Modifier, reason))
    }

    /// Parses a condition on the resource itself.
    fn own(&mut self, about: Types<'_>, name: &str, value: &str) -> Read<Condition> {
        let (code, word) = name.split_once(':').map_or((name, ""), |(code, word)| (code, word));
        if code == "_list" && word.is_empty() {
            return hierarchy::in_list(self, value);
        }
        let parameter = self.parameter(about, code)?;
        if matches!(parameter.code, "_text" | "_content") && word.is_empty() {
            return full_text::read(self, parameter, value);
        }
        if parameter.expression.is_empty() && parameter.code != "age" {
            let reason = "the parameter is not supported here";
            return Err(self.problem(ProblemKind::NotSupported, reason));
        }
        let elements = elements_of(about.first().copied().unwrap_or("Basic"), parameter.code);
        let parser = QueryValueParser {
            name: self.name,
            kind: parameter.kind,
            modifier: &Modifier::None,
            elements: &elements,
            targets: &parameter.targets,
            parts: &parameter.parts,
        };
        if word == "missing" && parameter.kind != SearchKind::Composite {
            let is_missing = match value {
                "true" => true,
                "false" => false,
                _ => return Err(SearchProblem::value(self.name, "expected true or false")),
            };
            let modifier = Modifier::Missing(is_missing);
            return Ok(Condition::Own(Criterion { parameter, modifier, values: Vec::new() }));
        }
        if let Some(of) = parser.target(word).filter(|_| parameter.kind == SearchKind::Reference) {
            let values = QueryValueParser { targets: &[of], ..parser }.values(value)?;
            return Ok(Condition::Own(Criterion { parameter, modifier: Modifier::None, values }));
        }
        let Some(modifier) = modifier(word, parameter.kind, &elements) else {
            let allowed = allowed(parameter.kind, &elements);
            let reason = format!("{word} is not a modifier of {code}: allowed {allowed}");
            return Err(self.problem(ProblemKind::Modifier, reason));
        };
        let values = QueryValueParser { modifier: &modifier, ..parser }.values(value)?;
        let is_address = elements.iter().any(|of| *of == "canonical" || *of == "uri");
        if parameter.kind == SearchKind::Reference && !is_address {
            if modifier == Modifier::Below {
                return hierarchy::below(self, parameter, values);
            }
            if modifier == Modifier::Above {
                return hierarchy::above(self, parameter, values);
            }
        }
        let criterion = Condition::Own(Criterion { parameter, modifier, values });
        if parameter.code == "age" {
            // By the parameter's definition, deceased patients have no age.
            return Ok(Condition::All(vec![criterion, self.own(about, "deceased", "false")?]));
        }
        if parameter.code == "url" && value.contains('|') {
            return self.versions(about, value);
        }
        Ok(criterion)
    }

    /// Parses canonical URLs with versions: `http://a/ValueSet/1|2.0`.
    fn versions(&mut self, about: Types<'_>, value: &str) -> Read<Condition> {
        let one = |text: &str| match text.rsplit_once('|') {
            Some((url, version)) => {
                let of_version = self.own(about, "version", version)?;
                Ok(Condition::All(vec![self.own(about, "url", url)?, of_version]))
            }
            None => self.own(about, "url", text),
        };
        split(value, ',').into_iter().map(one).collect::<Read<Vec<_>>>().map(Condition::Any)
    }
}

const MODIFIERS: [(&str, Modifier, SearchKind); 14] = [
    ("exact", Modifier::Exact, SearchKind::String),
    ("contains", Modifier::Contains, SearchKind::String),
    ("text", Modifier::Text, SearchKind::String),
    ("text", Modifier::Text, SearchKind::Token),
    ("not", Modifier::Not, SearchKind::Token),
    ("above", Modifier::Above, SearchKind::Token),
    ("below", Modifier::Below, SearchKind::Token),
    ("in", Modifier::In, SearchKind::Token),
    ("not-in", Modifier::NotIn, SearchKind::Token),
    ("above", Modifier::Above, SearchKind::Uri),
    ("below", Modifier::Below, SearchKind::Uri),
    ("identifier", Modifier::Identifier, SearchKind::Reference),
    ("above", Modifier::Above, SearchKind::Reference),
    ("below", Modifier::Below, SearchKind::Reference),
];

fn modifier(word: &str, kind: SearchKind, elements: &[&str]) -> Option<Modifier> {
    if word.is_empty() {
        return Some(Modifier::None);
    }
    if word == "of-type" && elements.contains(&"Identifier") {
        return Some(Modifier::OfType);
    }
    let found = MODIFIERS.iter().find(|(name, _, of)| *name == word && *of == kind);
    found.map(|(_, modifier, _)| modifier.clone())
}

/// Lists the modifiers allowed for a parameter type, for error messages.
fn allowed(kind: SearchKind, elements: &[&str]) -> String {
    if kind == SearchKind::Composite {
        return "none".to_owned();
    }
    let of_kind = MODIFIERS.iter().filter(|(_, _, of)| *of == kind).map(|(name, ..)| *name);
    let mut all: Vec<&str> = std::iter::once("missing").chain(of_kind).collect();
    if elements.contains(&"Identifier") {
        all.push("of-type");
    }
    if kind == SearchKind::Reference {
        all.push("a target resource type");
    }
    all.join(", ")
}
