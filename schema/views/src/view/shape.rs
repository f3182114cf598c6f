//! Static type inference for paths, based on the FHIR definitions. If the definitions do not
//! determine a type, it is left open (unknown) rather than guessed.

use schema_fhir_r4::definitions::{TypeKind, type_definition};

use super::kind::{self, ColumnKind};
use super::limits::SHAPE_NESTING_MAX;
use super::tokens::PathToken;

/// The inferred type information for the items of a path.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Shape {
    /// The possible FHIR types, or `None` if unknown.
    pub(super) types: Option<Vec<&'static str>>,
    pub(super) end: End,
}

/// The final function of a path, if it affects the column's value.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum End {
    /// A key of a resource.
    Key,
    /// `join()`, which yields a string even for empty input.
    Join,
    #[default]
    Other,
}

impl Shape {
    pub(super) const OPEN: Self = Self { types: None, end: End::Other };

    /// Returns the shape of a path that matches no element.
    pub(super) fn none() -> Self {
        Self { types: Some(Vec::new()), end: End::Other }
    }

    pub(super) fn of(name: &'static str) -> Self {
        Self { types: Some(vec![name]), end: End::Other }
    }

    /// Returns the shape after a function that only passes through or filters items. Keys remain
    /// keys.
    fn after_filter(&self) -> Self {
        let end = if self.end == End::Key { End::Key } else { End::Other };
        Self { types: self.types.clone(), end }
    }

    /// Returns the union of two shapes.
    pub(super) fn or(self, other: Self) -> Self {
        let types = self.types.zip(other.types).map(|(mut types, more)| {
            let more: Vec<_> = more.into_iter().filter(|one| !types.contains(one)).collect();
            types.extend(more);
            types
        });
        let end = if self.end == other.end { self.end } else { End::Other };
        Self { types, end }.after_filter()
    }

    /// Returns the column kind for these items, if all their types have the same kind.
    pub(super) fn kind(&self) -> Option<ColumnKind> {
        let mut kinds = self.types.iter().flatten().map(|name| ColumnKind::of(name));
        let first = kinds.next()?;
        kinds.all(|kind| kind == first).then_some(first)
    }
}

/// The names available to the expressions of a definition.
pub(super) struct TypeContext<'v> {
    pub(super) resource: &'static str,
    /// The constants with their types.
    pub(super) constants: &'v [(&'v str, &'static str)],
}

/// Operator precedence, lowest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Precedence {
    Logic,
    Union,
    Type,
    Sum,
    Product,
}

fn precedence(word: PathToken<'_>) -> Option<Precedence> {
    let (PathToken::Name(text) | PathToken::Sign(text)) = word else { return None };
    Some(match text {
        "=" | "!=" | "~" | "!~" | "<" | ">" | "<=" | ">=" | "and" | "or" | "xor" | "implies"
        | "in" | "contains" => Precedence::Logic,
        "|" => Precedence::Union,
        "is" | "as" => Precedence::Type,
        "+" | "-" | "&" => Precedence::Sum,
        "*" | "/" | "div" | "mod" => Precedence::Product,
        _ => return None,
    })
}

/// Returns the bracket nesting depth after a token.
fn depth_after(depth: usize, word: PathToken<'_>) -> usize {
    match word {
        PathToken::Sign("(" | "[" | "{") => depth + 1,
        PathToken::Sign(")" | "]" | "}") => depth.saturating_sub(1),
        PathToken::Sign(_)
        | PathToken::Name(_)
        | PathToken::Variable(_)
        | PathToken::Text
        | PathToken::Number(_)
        | PathToken::Moment(_) => depth,
    }
}

/// Splits at the last operator of the lowest precedence outside parentheses.
fn split<'w, 't>(
    words: &'w [PathToken<'t>],
) -> Option<(&'w [PathToken<'t>], PathToken<'t>, &'w [PathToken<'t>])> {
    let (mut depth, mut found) = (0, None);
    // A binary operator must follow a value. A token at the start or after a dot is a name or a
    // sign.
    let mut is_behind_value = false;
    for (place, word) in words.iter().enumerate() {
        let before = depth;
        depth = depth_after(depth, *word);
        if before > 0 || depth > 0 {
            is_behind_value = true;
            continue;
        }
        let strength = precedence(*word).filter(|_| is_behind_value);
        if let Some(strength) = strength
            && found.is_none_or(|(weakest, _)| strength <= weakest)
        {
            found = Some((strength, place));
        }
        is_behind_value = strength.is_none() && !matches!(word, PathToken::Sign(_));
    }
    let (_, place) = found?;
    Some((words.get(..place)?, *words.get(place)?, words.get(place + 1..)?))
}

/// Returns the tokens inside the leading parentheses or brackets, and the tokens after them.
fn split_enclosed<'w, 't>(
    words: &'w [PathToken<'t>],
) -> (&'w [PathToken<'t>], &'w [PathToken<'t>]) {
    let mut depth = 0;
    let end = words.iter().position(|word| {
        depth = depth_after(depth, *word);
        depth == 0
    });
    let end = end.unwrap_or(words.len());
    (words.get(1..end).unwrap_or_default(), words.get(end + 1..).unwrap_or_default())
}

/// The arguments of a function.
fn arguments<'w, 't>(words: &'w [PathToken<'t>]) -> Vec<&'w [PathToken<'t>]> {
    let mut depth = 0;
    let is_comma = |word: &PathToken<'_>| {
        depth = depth_after(depth, *word);
        depth == 0 && *word == PathToken::Sign(",")
    };
    words.split(is_comma).collect()
}

/// The input shape of an expression, and its nesting depth.
#[derive(Clone, Copy)]
struct Scope<'s> {
    this: &'s Shape,
    depth: usize,
}

impl<'s> Scope<'s> {
    fn inner(self, this: &'s Shape) -> Self {
        Self { this, depth: self.depth + 1 }
    }
}

impl TypeContext<'_> {
    /// Infers the shape of an expression whose input items have the shape `this`.
    pub(super) fn shape(&self, words: &[PathToken<'_>], this: &Shape) -> Shape {
        self.expression(words, Scope { this, depth: 0 })
    }

    fn expression(&self, words: &[PathToken<'_>], scope: Scope<'_>) -> Shape {
        if scope.depth > SHAPE_NESTING_MAX {
            return Shape::OPEN;
        }
        let Some((left, operator, right)) = split(words) else {
            return self.path(words, scope);
        };
        let side = |words| self.expression(words, scope.inner(scope.this));
        match (precedence(operator), operator) {
            (Some(Precedence::Logic), _) | (_, PathToken::Name("is")) => Shape::of("boolean"),
            (Some(Precedence::Union), _) => side(left).or(side(right)),
            (_, PathToken::Name("as")) => type_specifier_shape(right),
            (_, PathToken::Sign("&")) => Shape::of("string"),
            _ => arithmetic_result(operator, &side(left), &side(right)),
        }
    }

    /// A path without operators.
    fn path(&self, words: &[PathToken<'_>], scope: Scope<'_>) -> Shape {
        let this = scope.this;
        let signs =
            words.iter().take_while(|word| matches!(word, PathToken::Sign("-" | "+"))).count();
        let words = words.get(signs..).unwrap_or_default();
        let (mut shape, mut rest) = match words {
            [PathToken::Sign("("), ..] => {
                let (inner, rest) = split_enclosed(words);
                (self.expression(inner, scope.inner(this)), rest)
            }
            [PathToken::Number(_), PathToken::Name(_) | PathToken::Text, rest @ ..] => {
                (Shape::of("Quantity"), rest)
            }
            [PathToken::Number(digits), rest @ ..] => {
                (Shape::of(if digits.contains('.') { "decimal" } else { "integer" }), rest)
            }
            [PathToken::Text, rest @ ..] => (Shape::of("string"), rest),
            [PathToken::Moment(text), rest @ ..] => {
                let date = if text.contains('T') { "dateTime" } else { "date" };
                (Shape::of(if text.starts_with('T') { "time" } else { date }), rest)
            }
            [PathToken::Variable(name), rest @ ..] => (self.variable(name), rest),
            [PathToken::Name("$this"), rest @ ..] => (this.clone(), rest),
            [PathToken::Name("$index"), rest @ ..] => (Shape::of("integer"), rest),
            [PathToken::Name("$total") | PathToken::Sign(_), ..] | [] => return Shape::OPEN,
            [PathToken::Name(name), PathToken::Sign("("), ..] => {
                let (inner, rest) = split_enclosed(words.get(1..).unwrap_or_default());
                (self.function_result(name, inner, this, scope), rest)
            }
            [PathToken::Name("true" | "false"), rest @ ..] => (Shape::of("boolean"), rest),
            // A leading type name that matches the input type leaves the shape unchanged.
            [PathToken::Name(name), rest @ ..]
                if this.types.iter().flatten().any(|of| of == name) =>
            {
                (this.clone(), rest)
            }
            [PathToken::Name(name), rest @ ..] => (member(this, name), rest),
        };
        loop {
            (shape, rest) = match rest {
                [PathToken::Sign("["), ..] => (shape.after_filter(), split_enclosed(rest).1),
                [PathToken::Sign("."), PathToken::Name(name), PathToken::Sign("("), ..] => {
                    let (inner, after) = split_enclosed(rest.get(2..).unwrap_or_default());
                    (self.function_result(name, inner, &shape, scope), after)
                }
                [PathToken::Sign("."), PathToken::Name(name), rest @ ..] => {
                    (member(&shape, name), rest)
                }
                _ => return shape,
            };
        }
    }

    fn variable(&self, name: &str) -> Shape {
        let constant = self.constants.iter().find(|(known, _)| *known == name);
        match name {
            "rowIndex" => Shape::of("integer"),
            "resource" | "rootResource" | "context" => Shape::of(self.resource),
            _ => constant.map_or(Shape::OPEN, |(_, of)| Shape::of(of)),
        }
    }

    /// Infers the result of calling a function on items of the given shape.
    fn function_result(
        &self,
        name: &str,
        inner: &[PathToken<'_>],
        found: &Shape,
        scope: Scope<'_>,
    ) -> Shape {
        let argument = |place: usize, this: &Shape| match arguments(inner).get(place) {
            Some(words) => self.expression(words, Scope { this, depth: scope.depth + 1 }),
            None => Shape::OPEN,
        };
        match name {
            "where" | "first" | "last" | "tail" | "skip" | "take" | "single" | "distinct"
            | "trace" | "exclude" | "intersect" | "sort" | "min" | "max" | "sum" | "abs"
            | "getValue" => found.after_filter(),
            // The boundary of an integer is half a unit away, so it is a decimal.
            "lowBoundary" | "highBoundary" => match found.kind() {
                Some(ColumnKind::Integer) => Shape::of("decimal"),
                _ => found.after_filter(),
            },
            "select" => argument(0, found).after_filter(),
            "ofType" | "as" => type_specifier_shape(inner),
            "union" | "combine" => found.after_filter().or(argument(0, scope.this)),
            "iif" => argument(1, found).or(argument(2, found)),
            "extension" => Shape::of("Extension"),
            "exists" | "empty" | "all" | "not" | "is" | "hasValue" | "hasExtension" | "allTrue"
            | "anyTrue" | "allFalse" | "anyFalse" | "startsWith" | "endsWith" | "contains"
            | "matches" | "matchesFull" | "isDistinct" | "subsetOf" | "supersetOf"
            | "conformsTo" | "memberOf" | "subsumes" | "subsumedBy" | "toBoolean"
            | "comparable" => Shape::of("boolean"),
            "count" | "length" | "indexOf" | "lastIndexOf" | "toInteger" | "precision"
            | "yearOf" | "monthOf" | "dayOf" => Shape::of("integer"),
            "toDecimal" | "avg" => Shape::of("decimal"),
            "toDate" | "dateOf" | "today" => Shape::of("date"),
            "toDateTime" | "now" => Shape::of("dateTime"),
            "toTime" | "timeOf" | "timeOfDay" => Shape::of("time"),
            "join" => Shape { end: End::Join, ..Shape::of("string") },
            "toString" | "upper" | "lower" | "substring" | "replace" | "replaceMatches"
            | "trim" | "split" | "encode" | "decode" | "escape" | "unescape" => Shape::of("string"),
            "getResourceKey" | "getReferenceKey" => Shape { end: End::Key, ..Shape::of("string") },
            _ => Shape::OPEN,
        }
    }
}

/// Returns the shape of a type specifier: `Quantity`, `FHIR.Quantity` or `System.String`.
fn type_specifier_shape(words: &[PathToken<'_>]) -> Shape {
    match words {
        [PathToken::Name("System"), PathToken::Sign("."), PathToken::Name(name), ..] => {
            kind::parse_declared_type(&format!("System.{name}")).map_or(Shape::OPEN, Shape::of)
        }
        [PathToken::Name("FHIR"), PathToken::Sign("."), PathToken::Name(name), ..]
        | [PathToken::Name(name), ..] => {
            kind::parse_declared_type(name).map_or(Shape::OPEN, Shape::of)
        }
        _ => Shape::OPEN,
    }
}

/// Returns the shape of the child elements with the given name.
fn member(of: &Shape, name: &str) -> Shape {
    let Some(types) = &of.types else { return Shape::OPEN };
    let mut found = Shape::none();
    for definition in types.iter().map(|name| type_definition(name)) {
        // The children of a primitive, including its value, have an unknown type.
        let Some(definition) = definition.filter(|one| one.kind != TypeKind::Primitive) else {
            return Shape::OPEN;
        };
        let types = definition.element(name).map(|element| element.types.iter());
        let types: Vec<_> = types.into_iter().flatten().map(|one| one.name).collect();
        // The element can contain a resource of any type, so its shape is unknown.
        if types.contains(&"Resource") {
            return Shape::OPEN;
        }
        found = found.or(Shape { types: Some(types), end: End::Other });
    }
    found
}

/// Infers the result of an arithmetic operation.
fn arithmetic_result(operator: PathToken<'_>, left: &Shape, right: &Shape) -> Shape {
    let (Some(left), Some(right)) = (left.kind(), right.kind()) else { return Shape::OPEN };
    match (left, right) {
        (ColumnKind::Integer, ColumnKind::Integer) if operator != PathToken::Sign("/") => {
            Shape::of("integer")
        }
        _ if ColumnKind::Decimal.accepts_kind(left) && ColumnKind::Decimal.accepts_kind(right) => {
            Shape::of("decimal")
        }
        (ColumnKind::Text, ColumnKind::Text) => Shape::of("string"),
        _ => Shape::OPEN,
    }
}
