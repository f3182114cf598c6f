//! Parsing of a complete search query: its conditions and result parameters.

use std::fmt;

use super::condition::Condition;
use super::filter;
use super::limits::{
    ELEMENTS_MAX, INCLUDES_MAX, NAME_BYTES_MAX, PARAMETERS_MAX, SORT_KEYS_MAX, VALUE_BYTES_MAX,
};
use super::order::Sort;
use super::problem::{ProblemKind, SearchProblem};
use super::reader::{Read, Reader};
use super::reference::resource_type;
use crate::definitions::{SearchKind, SearchParameter, type_definition};

/// The handling of unknown parameters (`Prefer: handling=...`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Handling {
    /// The query is rejected.
    #[default]
    Strict,
    /// The parameters are ignored and listed in [`Query::ignored`].
    Lenient,
}

/// The part of each resource to return (`_summary`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Summary {
    /// The entire resource.
    #[default]
    False,
    /// The elements that the standard marks as summary elements.
    True,
    /// The narrative and the mandatory elements.
    Text,
    /// Everything except the narrative.
    Data,
    /// No resources, only the number of matches. `_count=0` is equivalent.
    Count,
}

/// The requested accuracy of the match count (`_total`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Total {
    /// No total is needed.
    None,
    /// An estimate is sufficient.
    Estimate,
    /// An exact total is required.
    Accurate,
}

/// A request to include related resources (`_include`, `_revinclude`).
#[derive(Debug, Clone)]
pub struct Include {
    /// Whether to include the resources that reference a match, instead of those that it
    /// references.
    pub is_reverse: bool,
    /// Whether the include also applies to included resources (`:iterate`).
    pub is_iterative: bool,
    /// The referencing resource type, or `None` for any.
    pub source: Option<&'static str>,
    /// The reference parameter, or `None` for any.
    pub parameter: Option<&'static SearchParameter>,
    /// The referenced resource type, or `None` for any.
    pub target: Option<&'static str>,
}

/// A parsed search query. `Debug` omits the values, which may be patient data.
#[derive(Clone)]
pub struct Query {
    /// The resource types to search. Empty means all types.
    pub types: Vec<&'static str>,
    /// The conditions, all of which must match.
    pub conditions: Vec<Condition>,
    /// The sort keys. Empty means the server's default order.
    pub sort: Vec<Sort>,
    /// The maximum number of matches per page.
    pub count: Option<u64>,
    /// The number of matches to skip.
    pub offset: u64,
    /// The cursor from a paging link, at which the page starts.
    pub after: Option<String>,
    /// The requested accuracy of the total.
    pub total: Option<Total>,
    /// The part of each resource to return.
    pub summary: Summary,
    /// The elements to return. Empty means all elements.
    pub elements: Vec<String>,
    /// The related resources to include.
    pub includes: Vec<Include>,
    /// The errors of the parameters that were ignored.
    pub ignored: Vec<SearchProblem>,
    /// The parameters that were applied, as written, for building the self link.
    pub applied: Vec<(String, String)>,
}

impl fmt::Debug for Query {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&String> = self.applied.iter().map(|(name, _)| name).collect();
        formatter.debug_struct("Query").field("types", &self.types).field("names", &names).finish()
    }
}

impl Query {
    /// Parses decoded name-value pairs into a query on one resource type, or on all types.
    ///
    /// # Errors
    /// Fails if a parameter, modifier or value is invalid, or if a limit is exceeded.
    pub fn parse(
        searched: Option<&str>,
        pairs: &[(String, String)],
        handling: Handling,
    ) -> Result<Self, SearchProblem> {
        if pairs.len() > PARAMETERS_MAX {
            let reason = format!("at most {PARAMETERS_MAX} parameters are allowed");
            return Err(SearchProblem::too_costly("", reason));
        }
        let mut query = Self::for_searched_types(searched, pairs)?;
        for (name, value) in pairs {
            match query.take(name, value) {
                Ok(()) => query.applied.push((name.clone(), value.clone())),
                Err(problem) if handling == Handling::Lenient && problem.can_be_ignored(value) => {
                    query.ignored.push(problem);
                }
                Err(problem) => return Err(problem),
            }
        }
        if query.summary == Summary::Text && !query.includes.is_empty() {
            let reason = "text cannot be combined with _include or _revinclude";
            return Err(SearchProblem::value("_summary", reason));
        }
        Ok(query)
    }

    /// Creates an empty query for the searched resource types.
    fn for_searched_types(searched: Option<&str>, pairs: &[(String, String)]) -> Read<Self> {
        let named = |name: &str, of: &str| {
            let reason = "not a FHIR R4 resource type";
            resource_type(of).ok_or_else(|| SearchProblem::value(name, reason))
        };
        let mut types = match searched {
            Some(of) => vec![named("", of)?],
            None => Vec::new(),
        };
        for (_, value) in pairs.iter().filter(|(name, _)| name == "_type") {
            let listed: Read<Vec<_>> = value.split(',').map(|of| named("_type", of)).collect();
            let listed = listed?;
            if types.is_empty() {
                types = listed;
            } else {
                types.retain(|of| listed.contains(of));
            }
            if types.is_empty() {
                return Err(SearchProblem::value(
                    "_type",
                    "none of the listed types is among the types being searched",
                ));
            }
        }
        Ok(Self {
            types,
            conditions: Vec::new(),
            sort: Vec::new(),
            count: None,
            offset: 0,
            after: None,
            total: None,
            summary: Summary::False,
            elements: Vec::new(),
            includes: Vec::new(),
            ignored: Vec::new(),
            applied: Vec::new(),
        })
    }

    fn take(&mut self, name: &str, value: &str) -> Read<()> {
        if name.len() > NAME_BYTES_MAX || value.len() > VALUE_BYTES_MAX {
            return Err(SearchProblem::too_costly(name, "the name or value is too long"));
        }
        if value.is_empty() {
            return Err(SearchProblem::value(name, "the parameter has no value"));
        }
        let allowed = |allowed: &str| SearchProblem::value(name, format!("expected {allowed}"));
        match name {
            "_type" | "_format" | "_pretty" => {}
            "_sort" => return self.parse_sort_parameter(value),
            "_count" => {
                let count = number(name, value)?;
                if count == 0 {
                    self.summary = Summary::Count;
                } else {
                    self.count = Some(count);
                }
            }
            "_offset" => self.offset = number(name, value)?,
            "_after" => self.after = Some(value.to_owned()),
            "_total" => {
                self.total = Some(match value {
                    "none" => Total::None,
                    "estimate" => Total::Estimate,
                    "accurate" => Total::Accurate,
                    _ => return Err(allowed("none, estimate or accurate")),
                });
            }
            // Older clients use `_totalMethod=count`.
            "_totalMethod" if value == "count" => self.total = Some(Total::Accurate),
            "_summary" => {
                self.summary = match value {
                    "false" => Summary::False,
                    "true" => Summary::True,
                    "text" => Summary::Text,
                    "data" => Summary::Data,
                    "count" => Summary::Count,
                    _ => return Err(allowed("true, false, text, data or count")),
                };
            }
            "_elements" => return self.parse_elements_parameter(value),
            "_contained" if value == "false" => {}
            "_contained" | "_containedType" => {
                let reason = "contained resources are only returned within their container";
                return Err(SearchProblem::new(ProblemKind::NotSupported, name, reason));
            }
            "_filter" => {
                let condition = filter::read(&mut Reader::of(name), &self.types, value)?;
                self.conditions.push(condition);
            }
            _ if name.starts_with("_include") || name.starts_with("_revinclude") => {
                return self.parse_include_parameter(name, value);
            }
            _ => {
                let condition = Reader::of(name).condition(&self.types, name, value)?;
                self.conditions.push(condition);
            }
        }
        Ok(())
    }

    fn parse_sort_parameter(&mut self, value: &str) -> Read<()> {
        for key in value.split(',') {
            let (is_descending, name) =
                key.strip_prefix('-').map_or((false, key), |name| (true, name));
            let parameter =
                Reader::of("_sort").parameter(&self.types, name).map_err(|problem| {
                    SearchProblem::value("_sort", format!("a sort key is {}", problem.reason))
                })?;
            let has_order = !matches!(parameter.kind, SearchKind::Composite | SearchKind::Special)
                && !parameter.expression.is_empty();
            if !has_order {
                return Err(SearchProblem::value(
                    "_sort",
                    format!("{} cannot be used for sorting", parameter.code),
                ));
            }
            self.sort.push(Sort { parameter, is_descending });
        }
        if self.sort.len() > SORT_KEYS_MAX {
            let reason = format!("at most {SORT_KEYS_MAX} keys are allowed");
            return Err(SearchProblem::too_costly("_sort", reason));
        }
        Ok(())
    }

    fn parse_elements_parameter(&mut self, value: &str) -> Read<()> {
        let has = |of: &str, name: &str| {
            type_definition(of)
                .is_some_and(|of| of.element(name).is_some() || of.member(name).is_some())
        };
        for name in value.split(',') {
            let (of, element) =
                name.split_once('.').map_or((None, name), |(of, name)| (Some(of), name));
            let is_known = match of {
                Some(of) => has(of, element),
                None if self.types.is_empty() => has("DomainResource", element),
                None => self.types.iter().any(|of| has(of, element)),
            };
            if !is_known && element != "resourceType" {
                let reason = "expected names of top-level elements";
                return Err(SearchProblem::value("_elements", reason));
            }
            self.elements.push(name.to_owned());
        }
        if self.elements.len() > ELEMENTS_MAX {
            let reason = format!("at most {ELEMENTS_MAX} elements are allowed");
            return Err(SearchProblem::too_costly("_elements", reason));
        }
        Ok(())
    }

    /// Parses `Type:parameter:Target`, `Type:*` or `*`.
    fn parse_include_parameter(&mut self, name: &str, value: &str) -> Read<()> {
        let (direction, modifier) =
            name.split_once(':').map_or((name, ""), |(name, of)| (name, of));
        let is_reverse = match direction {
            "_include" => false,
            "_revinclude" => true,
            _ => return Err(SearchProblem::new(ProblemKind::Unknown, name, "not a parameter")),
        };
        // Older clients use `:recurse` for `:iterate`.
        let is_iterative = matches!(modifier, "iterate" | "recurse");
        if !is_iterative && !modifier.is_empty() {
            let reason = "the only modifier is iterate";
            return Err(SearchProblem::new(ProblemKind::Modifier, name, reason));
        }
        if self.includes.len() >= INCLUDES_MAX {
            let reason =
                format!("at most {INCLUDES_MAX} _include and _revinclude parameters are allowed");
            return Err(SearchProblem::too_costly(name, reason));
        }
        let wrong = |reason: &str| SearchProblem::value(name, reason);
        let mut include =
            Include { is_reverse, is_iterative, source: None, parameter: None, target: None };
        if value != "*" {
            let mut parts = value.split(':');
            let of = parts.next().and_then(resource_type);
            let of =
                of.ok_or_else(|| wrong("expected Type:parameter, Type:parameter:Target or *"))?;
            include.source = Some(of);
            let code = parts.next().ok_or_else(|| wrong("write Type:parameter"))?;
            if code != "*" {
                let parameter = super::parameters::parameter(of, code);
                let parameter = parameter.filter(|one| one.kind == SearchKind::Reference);
                let reason = format!("{of} has no reference parameter with this name");
                include.parameter = Some(parameter.ok_or_else(|| wrong(&reason))?);
            }
            if let Some(target) = parts.next() {
                let target = resource_type(target);
                include.target =
                    Some(target.ok_or_else(|| wrong("the target is not a resource type"))?);
            }
            if parts.next().is_some() {
                return Err(wrong("write Type:parameter:Target"));
            }
        }
        self.includes.push(include);
        Ok(())
    }
}

impl SearchProblem {
    /// Returns whether lenient handling ignores the parameter because it is unknown, unsupported or
    /// empty. The standard does not allow a named query (`_query`) to be ignored.
    fn can_be_ignored(&self, value: &str) -> bool {
        let is_foreign = matches!(self.kind, ProblemKind::Unknown | ProblemKind::NotSupported);
        value.is_empty() || is_foreign && self.parameter != "_query"
    }
}

fn number(name: &str, value: &str) -> Read<u64> {
    let is_number = value.bytes().all(|byte| byte.is_ascii_digit());
    let number = if is_number { value.parse().ok() } else { None };
    number.ok_or_else(|| SearchProblem::value(name, "expected a non-negative integer"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(query: &str) -> Vec<(String, String)> {
        let pair = |text: &str| {
            let (name, value) = text.split_once('=').unwrap();
            (name.to_owned(), value.to_owned())
        };
        query.split('&').map(pair).collect()
    }

    fn read(of: &str, query: &str) -> Result<Query, SearchProblem> {
        Query::parse(Some(of), &pairs(query), Handling::Strict)
    }

    #[test]
    fn errors_name_the_parameter_and_the_allowed_values() {
        let cases = [
            ("Patient", "nothing=1", ProblemKind::Unknown, "not a search parameter of Patient"),
            (
                "Patient",
                "name:below=x",
                ProblemKind::Modifier,
                "allowed missing, exact, contains, text",
            ),
            ("Patient", "name=", ProblemKind::Value, "no value"),
            ("Patient", "name=a,", ProblemKind::Value, "empty"),
            ("Patient", "birthdate=03.05.1980", ProblemKind::Value, "2026-12"),
            ("Patient", "birthdate=xx1980", ProblemKind::Value, "eq, ne"),
            ("Patient", "birthdate:exact=1980", ProblemKind::Modifier, "allowed missing"),
            ("Patient", "identifier=a|b|c", ProblemKind::Value, "system|code"),
            ("Patient", "phone=phone|1", ProblemKind::Value, "without |"),
            ("Patient", "identifier:of-type=MR|7", ProblemKind::Value, "system|code|value"),
            ("Patient", "name:missing=maybe", ProblemKind::Value, "true or false"),
            ("Patient", "gender.name=x", ProblemKind::Modifier, "not a reference"),
            (
                "Patient",
                "_has:Observation:code=x",
                ProblemKind::Modifier,
                "_has:Type:reference:parameter",
            ),
            ("Patient", "_has:Practitioner:name:x=x", ProblemKind::Modifier, "not a reference"),
            ("Patient", "_sort=nothing", ProblemKind::Value, "not a search parameter"),
            ("Patient", "_count=many", ProblemKind::Value, "integer"),
            ("Patient", "_contained=both", ProblemKind::NotSupported, "container"),
            ("Patient", "_include=Patient:name", ProblemKind::Value, "reference parameter"),
            ("Patient", "_elements=nothing", ProblemKind::Value, "top-level elements"),
            ("Patient", "_query=x", ProblemKind::NotSupported, ""),
            ("Patient", "_summary=text&_include=*", ProblemKind::Value, "combined"),
            ("Patient", "_list=$current-problems", ProblemKind::NotSupported, "id of a List"),
            ("Patient", r"name=a\b", ProblemKind::Value, "backslash"),
            ("Patient", "_filter=name pet", ProblemKind::Value, "operator"),
            ("Patient", "_filter=gender gt male", ProblemKind::Modifier, "this operator"),
            ("Observation", "subject=some one", ProblemKind::Value, "an id"),
            ("Observation", "subject:Practitioner=1", ProblemKind::Modifier, "not a modifier"),
            ("Observation", "value-quantity=5|mg", ProblemKind::Value, "number||unit"),
            ("Observation", "code-value-quantity=a", ProblemKind::Value, "separated by $"),
            (
                "Observation",
                "patient.nothing=1",
                ProblemKind::Unknown,
                "not a search parameter of Patient",
            ),
        ];
        for (of, text, kind, words) in cases {
            let Err(problem) = read(of, text) else { panic!("{text} was accepted") };
            assert_eq!(problem.kind, kind, "{text}: {problem}");
            assert!(problem.reason.contains(words), "{text}: {problem}");
        }
        let deep = format!("{}name=x", "general-practitioner:Practitioner.".repeat(9));
        assert!(read("Patient", &deep).is_err());
        let deep = format!("_filter={}name eq x{}", "(".repeat(99), ")".repeat(99));
        assert_eq!(read("Patient", &deep).unwrap_err().kind, ProblemKind::TooCostly);
    }

    #[test]
    fn a_lenient_query_reports_ignored_parameters() {
        let query = pairs("name=ana&nothing=1&family=&_contained=both");
        let query = Query::parse(Some("Patient"), &query, Handling::Lenient).unwrap();
        assert_eq!((query.conditions.len(), query.ignored.len()), (1, 3));
        assert_eq!(query.applied, pairs("name=ana"));
        for wrong in ["birthdate=yesterday", "name:below=x", "_query=x"] {
            assert!(Query::parse(Some("Patient"), &pairs(wrong), Handling::Lenient).is_err());
        }
    }

    #[test]
    fn result_parameters_are_parsed() {
        let text = "_sort=status,-date&_count=10&_total=accurate&_summary=data\
            &_elements=status,code\
        &_include=Observation:subject:Patient&_include:iterate=Patient:*&_revinclude=*&_after=x\
        &_contained=false&_format=json&_offset=3";
        let query = read("Observation", text).unwrap();
        let sort: Vec<_> =
            query.sort.iter().map(|key| (key.parameter.code, key.is_descending)).collect();
        assert_eq!(sort, [("status", false), ("date", true)]);
        assert_eq!((query.count, query.offset, query.after.as_deref()), (Some(10), 3, Some("x")));
        assert_eq!((query.total, query.summary), (Some(Total::Accurate), Summary::Data));
        assert_eq!(query.elements, ["status", "code"]);
        let includes: Vec<_> =
            query.includes.iter().map(|one| (one.is_reverse, one.source)).collect();
        let expected = [(false, Some("Observation")), (false, Some("Patient")), (true, None)];
        assert_eq!(includes, expected);
        assert_eq!(query.includes[0].target, Some("Patient"));
        assert!(query.includes[1].is_iterative);
        assert_eq!(read("Patient", "_count=0").unwrap().summary, Summary::Count);
    }

    #[test]
    fn multi_type_searches_allow_only_shared_parameters() {
        let parse_strict = |query: &str| Query::parse(None, &pairs(query), Handling::Strict);
        assert_eq!(
            parse_strict("_type=Observation,Condition&code=x").unwrap().types,
            ["Observation", "Condition"]
        );
        assert!(parse_strict("_lastUpdated=gt2026&_text=bone").unwrap().types.is_empty());
        assert_eq!(parse_strict("code=x").unwrap_err().kind, ProblemKind::Unknown);
        assert_eq!(
            parse_strict("_type=Observation,Patient&code=x").unwrap_err().kind,
            ProblemKind::Unknown
        );
        // On Encounter, `code` is an alias for `type`, which Observation does not have.
        assert_eq!(
            parse_strict("_type=Encounter,Observation&code=x").unwrap_err().kind,
            ProblemKind::Unknown
        );
        assert_eq!(parse_strict("_type=Nothing").unwrap_err().kind, ProblemKind::Value);
    }
}
