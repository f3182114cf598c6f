//! The expression evaluator.

use std::borrow::Cow;
use std::rc::Rc;

use super::functions::Invocation;
use super::limits::{ITEMS_MAX, Work};
use super::model::{self, System};
use super::navigate;
use super::syntax::{Expression, Operator, Step, StepKind, Term, TypeName};
use super::{Environment, Item, PathError, PathFault};

/// A collection of items, borrowed where possible.
pub(super) type Items<'s, 'a> = Cow<'s, [Item<'a>]>;

/// One evaluation of an expression.
pub(super) struct Evaluation<'e, 'a> {
    pub(super) environment: &'e Environment<'a>,
    pub(super) work: Work,
}

/// The values of `$this`, `$index`, `$total` and variables at one point in the expression.
#[derive(Clone)]
pub(super) struct Scope<'s, 'a> {
    pub(super) this: &'s [Item<'a>],
    pub(super) index: usize,
    pub(super) total: Option<&'s [Item<'a>]>,
    pub(super) binding: Option<Rc<Binding<'a>>>,
}

/// A variable that the expression defined.
pub(super) struct Binding<'a> {
    pub(super) name: String,
    pub(super) value: Vec<Item<'a>>,
    pub(super) next: Option<Rc<Binding<'a>>>,
}

static TRUE: [Item<'static>; 1] = [Item::Boolean(true)];
static FALSE: [Item<'static>; 1] = [Item::Boolean(false)];

/// Returns a collection containing one boolean.
pub(super) fn boolean<'s, 'a>(value: bool) -> Items<'s, 'a> {
    Cow::Borrowed(if value { &TRUE } else { &FALSE })
}

/// Returns a collection containing the boolean, or an empty collection for `None`.
pub(super) fn maybe<'s, 'a>(value: Option<bool>) -> Items<'s, 'a> {
    value.map_or(Cow::Borrowed(&[]), boolean)
}

/// Returns a collection of zero or one items.
pub(super) fn one<'s, 'a>(item: impl Into<Option<Item<'a>>>) -> Items<'s, 'a> {
    item.into().map_or(Cow::Borrowed(&[]), |item| Cow::Owned(vec![item]))
}

/// Returns the only item, if any. Fails if there are several.
pub(super) fn single<'i, 'a>(
    items: &'i [Item<'a>],
    at: u32,
) -> Result<Option<&'i Item<'a>>, PathError> {
    match items {
        [] => Ok(None),
        [item] => Ok(Some(item)),
        _ => Err(PathFault::Several.at(at)),
    }
}

/// Evaluates a collection as a condition. A single non-boolean item is true.
pub(super) fn truth(items: &[Item<'_>], at: u32) -> Result<Option<bool>, PathError> {
    Ok(single(items, at)?.map(|item| match item {
        Item::Boolean(value) => *value,
        Item::Node(node) if node.model.is_some_and(|model| model.system == System::Boolean) => {
            node.value.as_bool().unwrap_or(true)
        }
        _ => true,
    }))
}

impl<'e, 'a> Evaluation<'e, 'a> {
    pub(super) fn new(environment: &'e Environment<'a>) -> Self {
        Self { environment, work: Work::default() }
    }

    /// Charges `steps` to the work budget. Fails if a limit is exceeded.
    pub(super) fn spend(&self, steps: usize, at: u32) -> Result<(), PathError> {
        self.work.add(steps.saturating_add(1));
        if self.work.is_over() {
            return Err(PathFault::TooCostly("it takes too many steps").at(at));
        }
        if steps > ITEMS_MAX {
            return Err(PathFault::TooCostly("a collection is too large").at(at));
        }
        Ok(())
    }

    pub(super) fn expression<'s>(
        &self,
        expression: &'s Expression,
        scope: &Scope<'s, 'a>,
    ) -> Result<Items<'s, 'a>, PathError> {
        let mut items = self.term(&expression.first, scope)?;
        // A variable from `defineVariable()` is visible to the following steps, up to the next
        // operator.
        let mut own: Option<Scope<'s, 'a>> = None;
        for step in &expression.steps {
            if matches!(step.kind, StepKind::Operate(..)) {
                own = None;
            }
            let known = own.as_ref().unwrap_or(scope);
            if let StepKind::Call(call) = &step.kind
                && call.function.name == "defineVariable"
            {
                let invocation = Invocation { evaluation: self, call, at: step.at, scope: known };
                let binding = invocation.define(&items)?;
                own = Some(Scope { binding: Some(Rc::new(binding)), ..known.clone() });
                continue;
            }
            items = self.step(step, items, known)?;
            self.spend(items.len(), step.at)?;
        }
        Ok(items)
    }

    fn term<'s>(&self, term: &'s Term, scope: &Scope<'s, 'a>) -> Result<Items<'s, 'a>, PathError> {
        Ok(match term {
            Term::This => Cow::Borrowed(scope.this),
            Term::Index => one(Item::Integer(i64::try_from(scope.index).unwrap_or(i64::MAX))),
            Term::Total => Cow::Borrowed(scope.total.unwrap_or_default()),
            Term::Empty => Cow::Borrowed(&[]),
            Term::Literal(item) => Cow::Borrowed(item),
            Term::Variable(name, at) => self.variable(name, *at, scope)?,
            Term::Nested(inner) => self.expression(inner, scope)?,
        })
    }

    fn variable<'s>(
        &self,
        name: &str,
        at: u32,
        scope: &Scope<'s, 'a>,
    ) -> Result<Items<'s, 'a>, PathError> {
        let mut binding = scope.binding.as_ref();
        while let Some(known) = binding {
            if known.name == name {
                return Ok(Cow::Owned(known.value.clone()));
            }
            binding = known.next.as_ref();
        }
        let environment = self.environment;
        if let Some((_, value)) = environment.variables.iter().find(|(known, _)| *known == name) {
            return Ok(Cow::Owned(value.clone()));
        }
        let text = |text: String| one(Item::String(Cow::Owned(text)));
        Ok(match name {
            "resource" => one(Item::Node(environment.resource.clone())),
            "rootResource" => one(Item::Node(environment.root.clone())),
            "context" => one(environment.start()),
            "ucum" => one(Item::String("http://unitsofmeasure.org".into())),
            "sct" => one(Item::String("http://snomed.info/sct".into())),
            "loinc" => one(Item::String("http://loinc.org".into())),
            _ => {
                if let Some(set) = name.strip_prefix("vs-") {
                    text(format!("http://hl7.org/fhir/ValueSet/{set}"))
                } else if let Some(extension) = name.strip_prefix("ext-") {
                    text(format!("http://hl7.org/fhir/StructureDefinition/{extension}"))
                } else {
                    return Err(PathFault::UnknownVariable.at(at));
                }
            }
        })
    }

    fn step<'s>(
        &self,
        step: &'s Step,
        items: Items<'s, 'a>,
        scope: &Scope<'s, 'a>,
    ) -> Result<Items<'s, 'a>, PathError> {
        let at = step.at;
        match &step.kind {
            StepKind::Root(name, of) => {
                // A leading type name that matches the input leaves the input unchanged.
                let is_type = |of: &TypeName| items.iter().any(|item| is_of(item, of));
                if of.as_ref().is_some_and(is_type) { Ok(items) } else { Ok(members(&items, name)) }
            }
            StepKind::Member(name) => Ok(members(&items, name)),
            StepKind::Call(call) => {
                (call.function.run)(&Invocation { evaluation: self, call, at, scope }, items)
            }
            StepKind::At(index) => {
                let index = self.expression(index, scope)?;
                let index = self.whole_number(&index, at)?;
                let item = index.and_then(|index| items.get(usize::try_from(index).ok()?));
                Ok(one(item.cloned()))
            }
            StepKind::Negate => self.negate(&items, at),
            StepKind::Keep => {
                self.negate(&items, at)?;
                Ok(items)
            }
            StepKind::Is(of) => Ok(maybe(single(&items, at)?.map(|item| is_of(item, of)))),
            StepKind::As(of) => self.cast(items, of, at),
            StepKind::Operate(operator, right) => {
                let is_logical =
                    matches!(operator, Operator::And | Operator::Or | Operator::Implies);
                if is_logical {
                    let left = truth(&items, at)?;
                    return self.evaluate_logical(*operator, left, || {
                        truth(&self.expression(right, scope)?, at)
                    });
                }
                let right = self.expression(right, scope)?;
                self.combine(*operator, items, right, at)
            }
        }
    }

    /// Evaluates a logical operator. The right operand is evaluated only if it affects the result.
    fn evaluate_logical<'s>(
        &self,
        operator: Operator,
        left: Option<bool>,
        right: impl Fn() -> Result<Option<bool>, PathError>,
    ) -> Result<Items<'s, 'a>, PathError> {
        // The left value that short-circuits the operator, and the result in that case.
        let (alone, decided) = match operator {
            Operator::And => (false, false),
            Operator::Or => (true, true),
            _ => (false, true),
        };
        if left == Some(alone) {
            return Ok(boolean(decided));
        }
        let right = right()?;
        Ok(maybe(if right == Some(decided) { right } else { left.and(right) }))
    }

    /// Returns the items of the given type. Strict mode allows at most one input item, as the
    /// specification requires. Otherwise several are allowed, because the official search
    /// parameters and invariants apply `as` to several items.
    pub(super) fn cast<'s>(
        &self,
        items: Items<'s, 'a>,
        of: &TypeName,
        at: u32,
    ) -> Result<Items<'s, 'a>, PathError> {
        if self.environment.is_strict {
            single(&items, at)?;
            return Ok(filter(items, |item| is_exactly(item, of)));
        }
        // `DateTime` is an old spelling of `dateTime`.
        let is_spelled_otherwise =
            |item: &Item<'a>| of.fhir.is_none() && of.system == Some(navigate::system(item));
        Ok(filter(items, |item| is_exactly(item, of) || is_spelled_otherwise(item)))
    }

    /// Extracts an integer from a collection of zero or one items.
    pub(super) fn whole_number(
        &self,
        items: &[Item<'a>],
        at: u32,
    ) -> Result<Option<i64>, PathError> {
        let Some(item) = single(items, at)? else { return Ok(None) };
        match item.plain() {
            Some(super::plain::Plain::Integer(value)) => Ok(Some(value)),
            _ => Err(PathFault::WrongType("a whole number").at(at)),
        }
    }
}

fn members<'s, 'a>(items: &[Item<'a>], name: &str) -> Items<'s, 'a> {
    let mut found = Vec::new();
    for item in items {
        navigate::member(item, name, &mut found);
    }
    Cow::Owned(found)
}

/// Returns the items that satisfy the predicate, reusing the collection if all of them do.
pub(super) fn filter<'s, 'a>(
    items: Items<'s, 'a>,
    mut holds: impl FnMut(&Item<'a>) -> bool,
) -> Items<'s, 'a> {
    if items.iter().all(&mut holds) {
        return items;
    }
    Cow::Owned(items.iter().filter(|item| holds(item)).cloned().collect())
}

/// Returns whether an item has the given type or a subtype of it.
pub(super) fn is_of(item: &Item<'_>, of: &TypeName) -> bool {
    match item {
        Item::Node(node) => {
            node.model.zip(of.fhir).is_some_and(|(model, requested)| model.is_a(requested))
        }
        _ => of.system == Some(navigate::system(item)),
    }
}

/// Like [`is_of`], but primitive types must match exactly, so a `code` is not a `string`. The
/// official tests require this.
pub(super) fn is_exactly(item: &Item<'_>, of: &TypeName) -> bool {
    match item {
        Item::Node(node) if node.model.is_some_and(model::Model::is_primitive) => {
            node.model.zip(of.fhir).is_some_and(|(model, requested)| {
                std::ptr::eq(model, requested) || !requested.is_primitive() && model.is_a(requested)
            })
        }
        _ => is_of(item, of),
    }
}
