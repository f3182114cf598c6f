//! The `_filter` parameter (<https://hl7.org/fhir/R4/search_filter.html>), for example `name co
//! "pet" and (birthdate ge 2014-10-10 or ...)`. `and` and `or` have equal precedence and associate
//! from left to right.

use super::condition::{Condition, Criterion, Modifier, Prefix, QueryValue};
use super::index::elements_of;
use super::limits::{COMPARISONS_MAX, DEPTH_MAX};
use super::problem::{ProblemKind, SearchProblem};
use super::query_value::{QueryValueParser, prefix};
use super::reader::{Read, Reader, Types};
use crate::definitions::{SearchKind, SearchParameter};

/// Elements that can be filtered on two components, as in `characteristic[code eq x].value eq y`.
/// Each entry has the resource type, the element name, the equivalent composite parameter and its
/// components in order.
const PARTS: [(&str, &str, &str, [&str; 2]); 2] = [
    ("Group", "characteristic", "characteristic-value", ["code", "value"]),
    ("DocumentReference", "relatesTo", "relationship", ["code", "target"]),
];

/// A node in the syntax tree of a filter.
#[derive(Debug)]
enum Node<'a> {
    Test(Test<'a>),
    All(Vec<Node<'a>>),
    Any(Vec<Node<'a>>),
    Not(Box<Node<'a>>),
}

/// `path operator value`.
#[derive(Debug)]
struct Test<'a> {
    path: Vec<Step<'a>>,
    operator: &'a str,
    value: String,
}

/// One name in a path, with an optional filter on the resources that it references.
#[derive(Debug)]
struct Step<'a> {
    name: &'a str,
    filter: Option<Node<'a>>,
}

/// Parses a complete filter into a condition.
pub(super) fn read(reader: &mut Reader<'_>, about: Types<'_>, text: &str) -> Read<Condition> {
    let mut written = FilterParser { name: reader.name, rest: text.trim(), count: 0 };
    let node = written.filter(0)?;
    if !written.rest.is_empty() {
        return Err(written.malformed());
    }
    condition(reader, about, &node)
}

struct FilterParser<'a> {
    name: &'a str,
    rest: &'a str,
    count: usize,
}

impl<'a> FilterParser<'a> {
    fn malformed(&self) -> SearchProblem {
        let reason = "expected comparisons of the form parameter operator value, combined with \
            and, or, not (...)";
        SearchProblem::value(self.name, reason)
    }

    fn filter(&mut self, depth: usize) -> Read<Node<'a>> {
        if depth > DEPTH_MAX {
            let reason = format!("parentheses may be nested at most {DEPTH_MAX} levels deep");
            return Err(SearchProblem::too_costly(self.name, reason));
        }
        let mut left = self.one(depth)?;
        loop {
            left = if self.consume_prefix("and ") {
                Node::All(vec![left, self.one(depth)?])
            } else if self.consume_prefix("or ") {
                Node::Any(vec![left, self.one(depth)?])
            } else {
                return Ok(left);
            };
        }
    }

    fn one(&mut self, depth: usize) -> Read<Node<'a>> {
        let is_not = self.consume_prefix("not ")
            || self.rest.starts_with("not(") && self.consume_prefix("not");
        if self.consume_prefix("(") {
            let inner = self.filter(depth + 1)?;
            if !self.consume_prefix(")") {
                return Err(self.malformed());
            }
            return Ok(if is_not { Node::Not(Box::new(inner)) } else { inner });
        }
        if is_not {
            return Err(self.malformed());
        }
        self.count += 1;
        if self.count > COMPARISONS_MAX {
            let reason = format!("at most {COMPARISONS_MAX} comparisons are allowed");
            return Err(SearchProblem::too_costly(self.name, reason));
        }
        let path = self.path(depth)?;
        let operator = self.until(&[' '])?;
        self.rest = self.rest.trim_start();
        let value = self.value()?;
        Ok(Node::Test(Test { path, operator, value }))
    }

    fn path(&mut self, depth: usize) -> Read<Vec<Step<'a>>> {
        let mut path = Vec::new();
        loop {
            let name = self.until(&[' ', '.', '['])?;
            let filter = if self.rest.starts_with('[') {
                self.consume_prefix("[");
                let filter = self.filter(depth + 1)?;
                // A dot must follow, because the filter selects the resources that the next name
                // applies to.
                if !self.rest.starts_with("].") {
                    return Err(self.malformed());
                }
                self.rest = self.rest.get(1..).unwrap_or_default();
                Some(filter)
            } else {
                None
            };
            path.push(Step { name, filter });
            match self.rest.strip_prefix('.') {
                Some(rest) => self.rest = rest,
                None => break,
            }
        }
        self.rest = self.rest.trim_start();
        Ok(path)
    }

    /// Parses a JSON string, or a bare value up to a space, `)` or `]`.
    fn value(&mut self) -> Read<String> {
        if !self.rest.starts_with('"') {
            let value = self.until(&[' ', ')', ']']).map(str::to_owned);
            self.rest = self.rest.trim_start();
            return value;
        }
        let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter::<String>();
        let value = strings.next().and_then(Result::ok).ok_or_else(|| self.malformed())?;
        let end = strings.byte_offset();
        self.rest = self.rest.get(end..).unwrap_or_default().trim_start();
        Ok(value)
    }

    /// Consumes the input up to one of `ends` or the end of the input. Fails if that is empty.
    fn until(&mut self, ends: &[char]) -> Read<&'a str> {
        let (found, rest) = self.rest.split_at(self.rest.find(ends).unwrap_or(self.rest.len()));
        if found.is_empty() {
            return Err(self.malformed());
        }
        self.rest = rest;
        Ok(found)
    }

    fn consume_prefix(&mut self, word: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(word) else { return false };
        self.rest = rest.trim_start();
        true
    }
}

fn condition(reader: &mut Reader<'_>, about: Types<'_>, node: &Node<'_>) -> Read<Condition> {
    let mut all = |nodes: &[Node<'_>]| -> Read<Vec<Condition>> {
        nodes.iter().map(|node| condition(reader, about, node)).collect()
    };
    match node {
        Node::All(nodes) => all(nodes).map(Condition::All),
        Node::Any(nodes) => all(nodes).map(Condition::Any),
        Node::Not(inner) => Ok(Condition::Not(Box::new(condition(reader, about, inner)?))),
        Node::Test(test) => test.condition(reader, about, &test.path),
    }
}

impl Test<'_> {
    fn condition(
        &self,
        reader: &mut Reader<'_>,
        about: Types<'_>,
        path: &[Step<'_>],
    ) -> Read<Condition> {
        let Some((step, rest)) = path.split_first() else {
            return Err(SearchProblem::value(reader.name, "a name is missing"));
        };
        if let Some(inner) = step.name.strip_prefix("_has:") {
            return reader.has(about, inner, &mut |reader, about, name| {
                let first = [Step { name, filter: None }];
                if rest.is_empty() {
                    self.condition(reader, about, &first)
                } else {
                    reader.chain(about, name, &mut |reader, about| {
                        self.condition(reader, about, rest)
                    })
                }
            });
        }
        if rest.is_empty() {
            return self.own(reader, about, step.name);
        }
        if let Some(together) = self.parts(reader, about, path) {
            return together;
        }
        reader.chain(about, step.name, &mut |reader, about| {
            let there = self.condition(reader, about, rest)?;
            match &step.filter {
                Some(filter) => Ok(Condition::All(vec![condition(reader, about, filter)?, there])),
                None => Ok(there),
            }
        })
    }

    /// Maps a filter on two components of one element to the equivalent composite parameter, if
    /// there is one.
    fn parts(
        &self,
        reader: &mut Reader<'_>,
        about: Types<'_>,
        path: &[Step<'_>],
    ) -> Option<Read<Condition>> {
        let [Step { name, filter: Some(Node::Test(first)) }, second] = path else { return None };
        let (_, _, composite, parts) =
            PARTS.iter().find(|(of, element, ..)| about == [*of] && name == element)?;
        let named = [first.path.first()?.name, second.name];
        let values = [&first.value, &self.value];
        let value =
            |part: &str| named.iter().position(|name| *name == part).and_then(|at| values.get(at));
        let both = parts.map(value);
        let [Some(one), Some(other)] = both else { return None };
        Some(reader.condition(about, composite, &format!("{one}${other}")))
    }

    fn own(&self, reader: &mut Reader<'_>, about: Types<'_>, name: &str) -> Read<Condition> {
        let parameter = reader.parameter(about, name)?;
        if self.operator == "pr" {
            let modifier = match &*self.value {
                "true" => Modifier::Missing(false),
                "false" => Modifier::Missing(true),
                _ => {
                    return Err(SearchProblem::value(
                        reader.name,
                        "the operator pr requires true or false",
                    ));
                }
            };
            return Ok(Condition::Own(Criterion { parameter, modifier, values: Vec::new() }));
        }
        let Some((modifier, prefix)) = map_operator(self.operator, parameter) else {
            let reason = format!("{name} does not support this operator");
            return Err(reader.problem(ProblemKind::Modifier, reason));
        };
        let elements = elements_of(about.first().copied().unwrap_or("Basic"), parameter.code);
        let parser = QueryValueParser {
            name: reader.name,
            kind: parameter.kind,
            modifier: &modifier,
            elements: &elements,
            targets: &parameter.targets,
            parts: &parameter.parts,
        };
        // The string is already unescaped, so escape its backslashes before parsing it as a query
        // value.
        let is_text = parameter.kind == SearchKind::String;
        let value = if is_text { self.value.replace('\\', r"\\") } else { self.value.clone() };
        let value = match (parser.value(&value)?, prefix) {
            (QueryValue::Date(_, parser), Some(prefix)) => QueryValue::Date(prefix, parser),
            (QueryValue::Number(_, parser), Some(prefix)) => QueryValue::Number(prefix, parser),
            (QueryValue::Quantity(_, parser), Some(prefix)) => QueryValue::Quantity(prefix, parser),
            (other, _) => other,
        };
        Ok(Condition::Own(Criterion { parameter, modifier, values: vec![value] }))
    }
}

/// Maps a filter operator to a modifier and prefix. Returns `None` if it does not apply to the
/// parameter's type.
fn map_operator(operator: &str, parameter: &SearchParameter) -> Option<(Modifier, Option<Prefix>)> {
    let is_ordered =
        matches!(parameter.kind, SearchKind::Date | SearchKind::Number | SearchKind::Quantity);
    let found = match (operator, parameter.kind) {
        ("po", SearchKind::Date) => (Modifier::None, Some(Prefix::Overlaps)),
        ("co", _) if is_ordered => (Modifier::None, Some(Prefix::Covers)),
        (_, _) if is_ordered => (Modifier::None, Some(prefix(operator)?)),
        ("co", SearchKind::String) => (Modifier::Contains, None),
        ("sw", SearchKind::String) => (Modifier::None, None),
        ("ew", SearchKind::String) => (Modifier::Ends, None),
        ("eq" | "ne" | "gt" | "lt" | "ge" | "le", SearchKind::String) => {
            (Modifier::Ordered(prefix(operator)?), None)
        }
        ("sw" | "sb", SearchKind::Uri) => (Modifier::Below, None),
        ("ss", SearchKind::Token) => (Modifier::Below, None),
        ("sb", SearchKind::Token) => (Modifier::Above, None),
        ("in", SearchKind::Token) => (Modifier::In, None),
        ("ni", SearchKind::Token) => (Modifier::NotIn, None),
        ("re", SearchKind::Reference) | ("eq", _) => (Modifier::None, None),
        ("ne", SearchKind::Token | SearchKind::Reference | SearchKind::Uri) => {
            (Modifier::Other, None)
        }
        _ => return None,
    };
    Some(found)
}
