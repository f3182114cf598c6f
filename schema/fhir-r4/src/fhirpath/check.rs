//! Static checks before evaluation. Detects elements that no possible type has, and positional
//! access to unordered collections.

use super::model::{self, Model, System};
use super::syntax::{Call, Expression, Operator, Step, StepKind, Term, TypeName};
use super::{Item, PathError, PathFault, navigate};

/// The static type information for a collection.
#[derive(Clone)]
struct Shape {
    /// The possible item types, or `None` if they are unknown.
    types: Option<Vec<Type>>,
    has_order: bool,
}

#[derive(Clone, Copy)]
enum Type {
    Fhir(&'static Model),
    System(System),
}

impl Shape {
    const OPEN: Self = Self { types: None, has_order: true };

    fn of(system: System) -> Self {
        Self { types: Some(vec![Type::System(system)]), has_order: true }
    }

    /// Returns the static type of a collection that may contain the items of either operand.
    fn or(self, other: Self) -> Self {
        let types = self.types.zip(other.types).map(|(mut types, more)| {
            types.extend(more);
            types
        });
        Self { types, has_order: self.has_order && other.has_order }
    }
}

/// Checks an expression against the types of the `focus` items.
pub(super) fn check(expression: &Expression, focus: &[Item<'_>]) -> Result<(), PathError> {
    let of = |item: &Item<'_>| match item {
        Item::Node(node) => node.model.map(Type::Fhir),
        _ => Some(Type::System(navigate::system(item))),
    };
    let types = focus.iter().map(of).collect();
    shape(expression, &Shape { types, has_order: true }).map(|_| ())
}

/// Checks an expression whose input is an element of type `of`.
pub(super) fn check_for(expression: &Expression, of: &'static Model) -> Result<(), PathError> {
    let this = Shape { types: Some(vec![Type::Fhir(of)]), has_order: true };
    shape(expression, &this).map(|_| ())
}

fn shape(expression: &Expression, this: &Shape) -> Result<Shape, PathError> {
    let mut found = match &expression.first {
        Term::This => this.clone(),
        Term::Index => Shape::of(System::Integer),
        Term::Total | Term::Variable(..) => Shape::OPEN,
        Term::Empty => Shape { types: Some(Vec::new()), has_order: true },
        Term::Literal(item) => {
            item.first().map_or(Shape::OPEN, |item| Shape::of(navigate::system(item)))
        }
        Term::Nested(inner) => shape(inner, this)?,
    };
    for step in &expression.steps {
        found = shape_after_step(step, found, this)?;
    }
    Ok(found)
}

fn shape_after_step(step: &Step, found: Shape, this: &Shape) -> Result<Shape, PathError> {
    Ok(match &step.kind {
        StepKind::Root(name, of) => {
            let is_type = |one: &Type| match (one, of.and_then(|of| of.fhir)) {
                (Type::Fhir(model), Some(of)) => model.is_a(of),
                _ => false,
            };
            let is_here = found.types.as_ref().is_none_or(|types| types.iter().any(is_type));
            if of.is_some() && is_here { found } else { member(&found, name, step.at)? }
        }
        StepKind::Member(name) => member(&found, name, step.at)?,
        StepKind::Call(call) => shape_after_call(call, step.at, found, this)?,
        StepKind::At(index) => {
            shape(index, this)?;
            require_order(found, step.at)?
        }
        StepKind::Negate | StepKind::Keep => found,
        StepKind::Is(_) => Shape::of(System::Boolean),
        StepKind::As(of) => cast(of),
        StepKind::Operate(operator, right) => {
            let right = shape(right, this)?;
            match operator {
                Operator::Union => found.or(right),
                Operator::Concatenate => Shape::of(System::String),
                Operator::Add
                | Operator::Subtract
                | Operator::Multiply
                | Operator::Divide
                | Operator::DivideWhole
                | Operator::Remainder => Shape::OPEN,
                Operator::Implies
                | Operator::Or
                | Operator::Xor
                | Operator::And
                | Operator::In
                | Operator::Contains
                | Operator::Equal
                | Operator::NotEqual
                | Operator::Equivalent
                | Operator::NotEquivalent
                | Operator::Less
                | Operator::LessOrEqual
                | Operator::Greater
                | Operator::GreaterOrEqual => Shape::of(System::Boolean),
            }
        }
    })
}

fn cast(of: &TypeName) -> Shape {
    let fhir = of.fhir.map(Type::Fhir);
    let types = fhir.into_iter().chain(of.system.map(Type::System)).collect();
    Shape { types: Some(types), has_order: true }
}

fn require_order(found: Shape, at: u32) -> Result<Shape, PathError> {
    if found.has_order {
        Ok(found)
    } else {
        Err(PathFault::Unsupported("the collection is unordered").at(at))
    }
}

fn member(found: &Shape, name: &str, at: u32) -> Result<Shape, PathError> {
    let Some(types) = &found.types else { return Ok(Shape { types: None, ..found.clone() }) };
    let (mut is_known, mut is_open, mut next) = (types.is_empty(), false, Vec::new());
    for one in types {
        let Type::Fhir(model) = one else {
            is_open |= matches!(one, Type::System(System::Quantity));
            continue;
        };
        if model.is_primitive() {
            is_open |= matches!(name, "id" | "extension" | "value");
            continue;
        }
        let Some(member) = model.member(name) else { continue };
        is_known = true;
        let types = member.forms.iter().filter_map(model::Form::model);
        for model in types {
            // The element can contain a resource of any type.
            is_open |= model.is_resource();
            next.push(Type::Fhir(model));
        }
    }
    if !is_known && !is_open {
        return Err(PathFault::UnknownElement.at(at));
    }
    Ok(Shape { types: (!is_open).then_some(next), has_order: found.has_order })
}

fn shape_after_call(call: &Call, at: u32, found: Shape, this: &Shape) -> Result<Shape, PathError> {
    const SCOPED: [&str; 9] =
        ["where", "select", "exists", "all", "sort", "repeat", "repeatAll", "iif", "trace"];
    let name = call.function.name;
    let scope = if SCOPED.contains(&name) { &found } else { this };
    // The arguments of `aggregate()`, `defineVariable()` and the repeat functions are not checked.
    let is_open = matches!(name, "aggregate" | "defineVariable" | "repeat" | "repeatAll");
    let mut arguments = Vec::new();
    for argument in call.arguments.iter().filter(|_| !is_open) {
        arguments.push(shape(argument, scope)?);
    }
    Ok(match name {
        "where" | "single" | "distinct" | "trace" | "defineVariable" | "exclude" | "intersect"
        | "checkModifiers" => found,
        "first" | "last" | "tail" | "skip" | "take" => require_order(found, at)?,
        "sort" => Shape { has_order: true, ..found },
        "select" => arguments.pop().unwrap_or(Shape::OPEN),
        "union" | "combine" => arguments.into_iter().next().unwrap_or(Shape::OPEN).or(found),
        "ofType" | "as" => call.of.as_ref().map_or(Shape::OPEN, cast),
        "children" | "descendants" => Shape { types: None, has_order: false },
        "iif" => {
            let mut arguments = arguments.into_iter();
            let is_text = |one: &Type| matches!(one, Type::System(System::String));
            let condition = arguments.next().and_then(|condition| condition.types);
            if condition.is_some_and(|types| !types.is_empty() && types.iter().all(is_text)) {
                return Err(PathFault::WrongType("true or false").at(at));
            }
            arguments.reduce(Shape::or).unwrap_or(Shape::OPEN)
        }
        "extension" => {
            let extension = model::of("Extension").map(Type::Fhir);
            Shape { types: extension.map(|one| vec![one]), has_order: found.has_order }
        }
        "empty" | "exists" | "all" | "not" | "is" | "hasValue" | "allTrue" | "anyTrue" => {
            Shape::of(System::Boolean)
        }
        "count" | "length" | "indexOf" => Shape::of(System::Integer),
        _ => Shape::OPEN,
    })
}
