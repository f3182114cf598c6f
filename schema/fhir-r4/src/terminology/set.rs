//! Resolves the code systems and value sets that a value set references, so that codes can be
//! tested against it.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;

use super::Terminology;
use super::concepts::{Concepts, Extent};
use super::effort::Effort;
use super::filter::Filter;
use super::grammars::Grammar;
use super::layered::is_version;
use super::refusal::TerminologyError;

/// Maximum nesting depth of value set imports.
const NESTED_SETS_MAX: usize = 32;
/// Maximum number of value sets consulted for one code. A set that is reached by several paths is
/// counted once per path.
const CONSULTED_SETS_MAX: usize = 10_000;
/// The cost of compiling a filter, in steps of the work budget (`Effort`).
const FILTER_STEPS: usize = 1_000;

/// The requested code system versions, as pairs of system and version.
#[derive(Default)]
pub(super) struct Versions<'a> {
    /// Default versions, used when a value set specifies none.
    pub(super) usual: Vec<(&'a str, &'a str)>,
    /// Required versions. Any other version is an error.
    pub(super) checked: Vec<(&'a str, &'a str)>,
    /// Versions that override those in a value set.
    pub(super) forced: Vec<(&'a str, &'a str)>,
}

/// Resolves value sets and caches the results.
pub(super) struct Resolver<'a> {
    terms: &'a dyn Terminology,
    versions: Versions<'a>,
    read: RefCell<BTreeMap<String, Rc<CodeSet<'a>>>>,
    /// The value sets that are being resolved, for cycle detection.
    open: RefCell<Vec<String>>,
    effort: Rc<Effort>,
}

/// A value set.
pub(super) struct CodeSet<'a> {
    pub(super) definition: &'a Value,
    pub(super) includes: Vec<Part<'a>>,
    pub(super) excludes: Vec<Part<'a>>,
    /// Whether the set includes inactive concepts.
    pub(super) has_inactive: bool,
    /// Number of value sets consulted for one membership test, including this one.
    lookups: usize,
}

/// An `include` or `exclude`: the intersection of codes from a system with any imported value sets.
pub(super) struct Part<'a> {
    pub(super) system: Option<&'a str>,
    pub(super) source: Source<'a>,
    pub(super) codes: Codes<'a>,
    pub(super) sets: Vec<Rc<CodeSet<'a>>>,
    /// The URL of an imported value set that is not available.
    pub(super) missing_set: Option<&'a str>,
    pub(super) effort: Rc<Effort>,
}

/// The source of a system's codes.
pub(super) enum Source<'a> {
    Concepts(Arc<Concepts<'a>>),
    Grammar(Grammar),
    Missing,
}

/// The codes that an `include` or `exclude` selects from its system: all, a list, or those that
/// match filters.
pub(super) enum Codes<'a> {
    All,
    Listed(List<'a>),
    Filtered(Vec<Filter<'a>>),
}

/// Explicitly listed codes.
pub(super) struct List<'a> {
    pub(super) concepts: Vec<&'a Value>,
    /// An index that is built on the second lookup.
    by_code: OnceCell<BTreeMap<&'a str, &'a Value>>,
    was_consulted: Cell<bool>,
}

impl<'a> List<'a> {
    fn new(concepts: Vec<&'a Value>) -> Self {
        Self { concepts, by_code: OnceCell::new(), was_consulted: Cell::new(false) }
    }

    pub(super) fn find(&self, code: &str) -> Option<&'a Value> {
        if !self.was_consulted.replace(true) {
            return self.concepts.iter().find(|one| one["code"] == code).copied();
        }
        let concepts =
            || self.concepts.iter().filter_map(|one| Some((one["code"].as_str()?, *one)));
        self.by_code.get_or_init(|| concepts().collect()).get(code).copied()
    }
}

impl<'a> Resolver<'a> {
    pub(super) fn new(terms: &'a dyn Terminology, versions: Versions<'a>) -> Self {
        Self {
            terms,
            versions,
            read: RefCell::default(),
            open: RefCell::default(),
            effort: Rc::default(),
        }
    }

    /// Resolves the value set with this URL.
    pub(super) fn find(&self, url: &str) -> Result<Rc<CodeSet<'a>>, TerminologyError> {
        self.at(url)?.ok_or_else(|| TerminologyError::not_found("value set", url))
    }

    fn at(&self, url: &str) -> Result<Option<Rc<CodeSet<'a>>>, TerminologyError> {
        if let Some(read) = self.read.borrow().get(url) {
            return Ok(Some(Rc::clone(read)));
        }
        let Some(definition) = self.terms.value_set(url) else { return Ok(None) };
        let is_open = self.open.borrow().iter().any(|open| open == url);
        if is_open || self.open.borrow().len() >= NESTED_SETS_MAX {
            let details = format!(
                "the value set {url} includes itself, or its imports are nested too deeply"
            );
            return Err(TerminologyError::invalid(details));
        }
        self.open.borrow_mut().push(url.to_owned());
        let read = self.read(definition);
        self.open.borrow_mut().pop();
        let read = Rc::new(read?);
        self.read.borrow_mut().insert(url.to_owned(), Rc::clone(&read));
        Ok(Some(read))
    }

    /// Resolves the given value set definition.
    pub(super) fn read(&self, definition: &'a Value) -> Result<CodeSet<'a>, TerminologyError> {
        let compose = &definition["compose"];
        let part = |part: &'a Value| self.part(part, definition);
        let parts = |name: &str| -> Result<Vec<Part<'a>>, TerminologyError> {
            compose[name].as_array().into_iter().flatten().map(part).collect()
        };
        let (mut includes, mut excludes) = (parts("include")?, parts("exclude")?);
        // Fall back to a stored expansion, which was produced with the code systems that are
        // missing here.
        let is_short = includes.iter().chain(&excludes).any(|part| !part.is_resolved());
        if is_short || includes.is_empty() {
            if let Some(expanded) = self.parts_from_expansion(definition) {
                (includes, excludes) = (expanded, Vec::new());
            } else if includes.is_empty() {
                let url = definition["url"].as_str().unwrap_or("without a URL");
                return Err(TerminologyError::invalid(format!(
                    "the value set {url} includes nothing"
                )));
            }
        }
        let sets = includes.iter().chain(&excludes).flat_map(|part| &part.sets);
        let lookups = sets.fold(1_usize, |sum, set| sum.saturating_add(set.lookups));
        if lookups > CONSULTED_SETS_MAX {
            return Err(TerminologyError::too_costly("the value set is made of too many others"));
        }
        let has_inactive = compose["inactive"] != false;
        Ok(CodeSet { definition, includes, excludes, has_inactive, lookups })
    }

    fn part(&self, part: &'a Value, of: &'a Value) -> Result<Part<'a>, TerminologyError> {
        let system = part["system"].as_str();
        let source = match system {
            Some(system) => self.versioned(system, part["version"].as_str())?,
            None => Source::Missing,
        };
        let filters = part["filter"].as_array().map_or(&[][..], Vec::as_slice);
        // Each filter may scan all concepts or compile a pattern.
        let concepts = source.concepts().map_or(0, |concepts| concepts.len());
        self.effort.spend(filters.len().saturating_mul(concepts + FILTER_STEPS))?;
        let codes = if let Some(listed) = part["concept"].as_array() {
            Codes::Listed(List::new(listed.iter().collect()))
        } else if part["filter"].is_array() && !matches!(source, Source::Missing) {
            let system = system.unwrap_or_default();
            let concepts = source.concepts().map(Arc::as_ref);
            let filters = filters.iter().map(|filter| Filter::new(filter, system, concepts));
            Codes::Filtered(filters.collect::<Result<_, _>>()?)
        } else {
            Codes::All
        };
        let mut sets = Vec::new();
        let mut missing_set = None;
        for url in part["valueSet"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            let set = match url.strip_prefix('#') {
                Some(id) => self.contained(of, id).transpose()?,
                None => self.at(url)?,
            };
            match set {
                Some(set) => sets.push(set),
                None => missing_set = Some(url),
            }
        }
        if system.is_none() && sets.is_empty() && missing_set.is_none() {
            let details = "a part of the value set has neither a `system` nor a `valueSet`";
            return Err(TerminologyError::invalid(details));
        }
        let effort = Rc::clone(&self.effort);
        Ok(Part { system, source, codes, sets, missing_set, effort })
    }

    fn contained(
        &self,
        of: &'a Value,
        id: &str,
    ) -> Option<Result<Rc<CodeSet<'a>>, TerminologyError>> {
        let mut contained = of["contained"].as_array().into_iter().flatten();
        let found = contained.find(|one| one["id"] == id && one["resourceType"] == "ValueSet")?;
        if self.open.borrow().len() >= NESTED_SETS_MAX {
            return Some(Err(TerminologyError::invalid("a contained value set includes itself")));
        }
        self.open.borrow_mut().push(format!("#{id}"));
        let read = self.read(found).map(Rc::new);
        self.open.borrow_mut().pop();
        Some(read)
    }

    /// Returns the code system in the version specified by the value set or a parameter.
    fn versioned(
        &self,
        system: &str,
        stated: Option<&'a str>,
    ) -> Result<Source<'a>, TerminologyError> {
        let named = |versions: &[(&str, &'a str)]| {
            versions.iter().find(|(of, _)| *of == system).map(|(_, version)| *version)
        };
        let version = named(&self.versions.forced).or(stated).or(named(&self.versions.usual));
        let source = match version {
            Some(version) => self.source(&format!("{system}|{version}")),
            None => self.source(system),
        };
        let found = source.concepts().map_or(&Value::Null, |all| &all.system()["version"]);
        if named(&self.versions.checked).is_some_and(|checked| !is_version(checked, found)) {
            let details = format!("the value set uses another version of {system}");
            return Err(TerminologyError::invalid(details));
        }
        Ok(source)
    }

    /// Returns the source of a code system's codes. `url` may include a version.
    pub(super) fn source(&self, url: &str) -> Source<'a> {
        let concepts = self.terms.concepts(url);
        match concepts.filter(|concepts| concepts.extent() != Extent::Nothing) {
            Some(concepts) => Source::Concepts(concepts),
            None => Grammar::of(url.split('|').next().unwrap_or(url))
                .map_or(Source::Missing, Source::Grammar),
        }
    }

    /// Converts the expansion stored in a value set to one `Part` per code system. Returns `None`
    /// if the expansion is empty or incomplete.
    fn parts_from_expansion(&self, definition: &'a Value) -> Option<Vec<Part<'a>>> {
        fn collect<'a>(contains: &'a Value, by_system: &mut BTreeMap<&'a str, Vec<&'a Value>>) {
            for one in contains.as_array().into_iter().flatten() {
                if let (Some(system), Some(_)) = (one["system"].as_str(), one["code"].as_str()) {
                    by_system.entry(system).or_default().push(one);
                }
                collect(&one["contains"], by_system);
            }
        }
        let expansion = &definition["expansion"];
        let mut by_system = BTreeMap::new();
        collect(&expansion["contains"], &mut by_system);
        let count: usize = by_system.values().map(Vec::len).sum();
        let total = expansion["total"].as_u64().and_then(|total| usize::try_from(total).ok());
        if count == 0 || total.is_some_and(|total| total > count) {
            return None;
        }
        let part = |(system, concepts)| Part {
            system: Some(system),
            source: self.source(system),
            codes: Codes::Listed(List::new(concepts)),
            sets: Vec::new(),
            missing_set: None,
            effort: Rc::clone(&self.effort),
        };
        Some(by_system.into_iter().map(part).collect())
    }
}

impl<'a> Source<'a> {
    pub(super) fn concepts(&self) -> Option<&Arc<Concepts<'a>>> {
        match self {
            Self::Concepts(concepts) => Some(concepts),
            Self::Grammar(_) | Self::Missing => None,
        }
    }
}

impl Part<'_> {
    /// Returns whether all definitions that this `include` or `exclude` needs are available.
    fn is_resolved(&self) -> bool {
        let is_listed = matches!(self.codes, Codes::Listed(_)) || self.system.is_none();
        self.missing_set.is_none() && (is_listed || !matches!(self.source, Source::Missing))
    }
}
