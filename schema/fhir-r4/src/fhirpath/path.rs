//! Parsed `FHIRPath` expressions.

use std::sync::Arc;

use super::evaluate::{Evaluation, Scope, truth};
use super::syntax::{Expression, StepKind};
use super::{Environment, Item, PathError, PathFault, check, model, parser};

/// A parsed expression. It is cheap to store, share and evaluate repeatedly.
#[derive(Debug, Clone)]
pub struct Path {
    text: Arc<str>,
    expression: Arc<Expression>,
}

impl Path {
    /// Parses an expression.
    ///
    /// # Errors
    /// Fails if the syntax is invalid, or if the expression uses an unknown function or type.
    pub fn parse(text: &str) -> Result<Self, PathError> {
        Ok(Self { text: text.into(), expression: Arc::new(parser::parse(text)?) })
    }

    /// Returns the source text of the expression.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Checks that the expression's elements exist, starting from a type such as `Patient` or
    /// `HumanName`.
    ///
    /// # Errors
    /// Fails if an element does not exist on any type possible at its position.
    pub fn check(&self, of: &str) -> Result<(), PathError> {
        let of = model::of(of).ok_or_else(|| PathFault::UnknownType.at(0))?;
        check::check_for(&self.expression, of)
    }

    /// Evaluates the expression, starting at `%context`.
    ///
    /// # Errors
    /// Fails if the values are invalid for the expression, or if a resource limit is exceeded.
    pub fn evaluate<'a>(&self, environment: &Environment<'a>) -> Result<Vec<Item<'a>>, PathError> {
        self.evaluate_from(environment, &[environment.start()])
    }

    /// Evaluates the expression, starting at the `focus` items.
    ///
    /// # Errors
    /// As [`Path::evaluate`].
    pub fn evaluate_from<'a>(
        &self,
        environment: &Environment<'a>,
        focus: &[Item<'a>],
    ) -> Result<Vec<Item<'a>>, PathError> {
        if environment.is_strict {
            check::check(&self.expression, focus)?;
        }
        let evaluation = Evaluation::new(environment);
        let scope = Scope { this: focus, index: 0, total: None, binding: None };
        Ok(evaluation.expression(&self.expression, &scope)?.into_owned())
    }

    /// Splits the path into its parent and last element. For example, `Patient.name` gives
    /// `Patient` and `name`.
    pub(crate) fn split_member(&self) -> Option<(Self, &str)> {
        let (last, before) = self.expression.steps.split_last()?;
        let (StepKind::Member(name) | StepKind::Root(name, _)) = &last.kind else { return None };
        let first = self.expression.first.clone();
        let parent = Expression { first, steps: before.into() };
        Some((Self { text: self.text.clone(), expression: Arc::new(parent) }, name))
    }

    /// Evaluates the expression as a constraint. An empty result counts as true, because
    /// constraints apply only to data that is present.
    ///
    /// # Errors
    /// As [`Path::evaluate`].
    pub fn is_true(&self, environment: &Environment<'_>) -> Result<bool, PathError> {
        let items = self.evaluate(environment)?;
        Ok(truth(&items, 0)?.unwrap_or(true))
    }
}
