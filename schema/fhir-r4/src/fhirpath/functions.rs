//! The function table: names, argument counts and implementations.

mod collections;
mod convert;
mod encode;
mod fhir;
mod html;
mod intervals;
mod math;
mod moments;
mod scoped;
mod text;

use std::borrow::Cow;
use std::fmt;
use std::rc::Rc;

use super::evaluate::{Binding, Evaluation, Items, Scope, single};
use super::plain::Plain;
use super::syntax::Call;
use super::{Item, PathError, PathFault};

/// Maximum number of arguments of a variadic function.
const MANY: u8 = 32;

type Run =
    for<'u, 's, 'a> fn(&Invocation<'u, 's, 'a>, Items<'s, 'a>) -> Result<Items<'s, 'a>, PathError>;

/// The definition of a `FHIRPath` function.
pub(super) struct Function {
    pub(super) name: &'static str,
    /// Minimum number of arguments.
    pub(super) least: u8,
    /// Maximum number of arguments.
    pub(super) most: u8,
    pub(super) run: Run,
}

impl fmt::Debug for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// Defines a function. `arguments` is the minimum and maximum argument count.
const fn function(name: &'static str, arguments: (u8, u8), run: Run) -> Function {
    Function { name, least: arguments.0, most: arguments.1, run }
}

impl Function {
    /// Looks up a function by name.
    pub(super) fn of(name: &str) -> Option<&'static Self> {
        const ALL: [&[Function]; 9] = [
            collections::FUNCTIONS,
            scoped::FUNCTIONS,
            fhir::FUNCTIONS,
            convert::FUNCTIONS,
            text::FUNCTIONS,
            encode::FUNCTIONS,
            math::FUNCTIONS,
            moments::FUNCTIONS,
            intervals::FUNCTIONS,
        ];
        ALL.into_iter().flatten().find(|function| function.name == name)
    }

    /// Returns whether the function's argument is a type name.
    pub(super) fn takes_type(&self) -> bool {
        matches!(self.name, "ofType" | "is" | "as" | "getReferenceKey")
    }
}

/// A function call at a position in an expression.
pub(super) struct Invocation<'u, 's, 'a> {
    pub(super) evaluation: &'u Evaluation<'u, 'a>,
    pub(super) call: &'s Call,
    pub(super) at: u32,
    pub(super) scope: &'u Scope<'s, 'a>,
}

impl<'s, 'a> Invocation<'_, 's, 'a> {
    fn fault(&self, fault: PathFault) -> PathError {
        fault.at(self.at)
    }

    fn wrong(&self, expected: &'static str) -> PathError {
        self.fault(PathFault::WrongType(expected))
    }

    fn has(&self, argument: usize) -> bool {
        self.call.arguments.len() > argument
    }

    /// Evaluates an argument in the scope of the call. The result is empty if the argument is
    /// omitted.
    fn argument(&self, argument: usize) -> Result<Items<'s, 'a>, PathError> {
        match self.call.arguments.get(argument) {
            Some(expression) => self.evaluation.expression(expression, self.scope),
            None => Ok(Cow::Borrowed(&[])),
        }
    }

    /// Evaluates an argument with the given `$this` and `$index`.
    fn argument_for<'t>(
        &self,
        argument: usize,
        this: &'t [Item<'a>],
        index: usize,
    ) -> Result<Items<'t, 'a>, PathError>
    where
        's: 't,
    {
        let Some(expression) = self.call.arguments.get(argument) else {
            return Ok(Cow::Borrowed(&[]));
        };
        let scope: Scope<'t, 'a> = Scope { this, index, ..self.scope.clone() };
        self.evaluation.expression(expression, &scope)
    }

    fn text_argument(&self, argument: usize) -> Result<Option<String>, PathError> {
        let items = self.argument(argument)?;
        let Some(item) = single(&items, self.at)? else { return Ok(None) };
        match item.plain() {
            Some(Plain::String(text)) => Ok(Some(text.to_owned())),
            _ => Err(self.wrong("text")),
        }
    }

    fn number_argument(&self, argument: usize) -> Result<Option<i64>, PathError> {
        self.evaluation.whole_number(&self.argument(argument)?, self.at)
    }

    /// Returns the function's input as a string.
    fn text<'i>(&self, items: &'i [Item<'a>]) -> Result<Option<&'i str>, PathError> {
        let Some(item) = single(items, self.at)? else { return Ok(None) };
        match item.plain() {
            Some(Plain::String(text)) => Ok(Some(text)),
            // An element with only extensions has no value.
            None if matches!(item, Item::Node(node) if node.value.is_null()) => Ok(None),
            _ => Err(self.wrong("text")),
        }
    }

    /// Returns the function's single input value.
    fn value<'i>(&self, items: &'i [Item<'a>]) -> Result<Option<Plain<'i>>, PathError> {
        Ok(single(items, self.at)?.and_then(|item| item.plain()))
    }

    /// Evaluates `defineVariable()` and returns the new binding.
    pub(super) fn define(&self, items: &[Item<'a>]) -> Result<Binding<'a>, PathError> {
        let name = self.text_argument(0)?.ok_or_else(|| self.wrong("a name"))?;
        let mut known = self.scope.binding.as_ref();
        let is_fixed = ["context", "resource", "rootResource", "ucum", "sct", "loinc"]
            .contains(&name.as_str());
        let variables = &self.evaluation.environment.variables;
        let mut is_known = is_fixed || variables.iter().any(|(known, _)| *known == name);
        while let Some(binding) = known {
            is_known |= binding.name == name;
            known = binding.next.as_ref();
        }
        if is_known {
            return Err(self.fault(PathFault::VariableExists));
        }
        let value = if self.has(1) {
            self.argument_for(1, items, self.scope.index)?.into_owned()
        } else {
            items.to_vec()
        };
        Ok(Binding { name, value, next: self.scope.binding.as_ref().map(Rc::clone) })
    }
}
