//! Score components, their possible points, and the total with its range. These types borrow their
//! input values; an [`Evaluation`] is converted to owned data only when it is stored.

use rust_decimal::Decimal;
use schema_types::score::{Band, Missing, Score, ScoreInput, ScoreModel, ScorePart, ScoreResult};
use schema_types::time::Timestamp;
use smallvec::SmallVec;

use crate::input::Input;

/// The inputs of a component. There are usually only a few.
pub(crate) type Inputs<'a> = SmallVec<[Input<'a>; 3]>;

/// The contribution of one parameter to a score.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Part<'a> {
    pub(crate) parameter: &'static str,
    pub(crate) points: Result<i32, Missing>,
    pub(crate) inputs: Inputs<'a>,
}

/// A score component with its range of possible points. The bounds are equal if the points are
/// known.
#[derive(Debug, Clone)]
pub(crate) struct RangedPart<'a> {
    pub(crate) part: Part<'a>,
    pub(crate) lowest: i32,
    pub(crate) highest: i32,
}

impl<'a> RangedPart<'a> {
    pub(crate) fn known(parameter: &'static str, points: i32, inputs: Inputs<'a>) -> Self {
        let part = Part { parameter, points: Ok(points), inputs };
        Self { part, lowest: points, highest: points }
    }

    pub(crate) fn missing(
        parameter: &'static str,
        missing: Missing,
        (lowest, highest): (i32, i32),
        inputs: Inputs<'a>,
    ) -> Self {
        Self { part: Part { parameter, points: Err(missing), inputs }, lowest, highest }
    }
}

/// The components of a result, in table order. The longest table has seven.
pub(crate) type Parts<'a> = SmallVec<[Part<'a>; 7]>;

/// The result of a model, with references to its input values.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Evaluation<'a> {
    pub(crate) label: Label,
    pub(crate) as_of: Timestamp,
    pub(crate) minimum: Decimal,
    pub(crate) maximum: Decimal,
    pub(crate) band: Band,
    pub(crate) parts: Parts<'a>,
}

impl<'a> Evaluation<'a> {
    /// Returns the summary of the result that is stored. `future_dated` indicates that it was
    /// computed from future-dated values.
    #[must_use]
    pub fn result(&self, future_dated: bool) -> ScoreResult {
        ScoreResult {
            model: self.label.model,
            model_version: self.label.version,
            as_of: self.as_of,
            minimum: self.minimum,
            maximum: self.maximum,
            band: self.band,
            complete: self.parts.iter().all(|part| part.points.is_ok()),
            future_dated,
        }
    }

    /// Returns the result with its components and copies of its inputs.
    #[must_use]
    pub fn to_score(&self) -> Score {
        let input = |input: &Input<'_>| ScoreInput {
            measure: input.measure,
            value: input.value.value,
            observed_at: input.value.effective_at,
            observation: input.value.observation.clone(),
        };
        let part = |part: &Part<'_>| ScorePart {
            parameter: part.parameter,
            points: part.points,
            inputs: part.inputs.iter().map(input).collect(),
        };
        Score {
            model: self.label.model,
            model_version: self.label.version,
            as_of: self.as_of,
            minimum: self.minimum,
            maximum: self.maximum,
            band: self.band,
            parts: self.parts.iter().map(part).collect(),
        }
    }

    /// Returns the inputs of all components, in component order.
    pub fn inputs(&self) -> impl Iterator<Item = Input<'a>> {
        self.parts.iter().flat_map(|part| part.inputs.iter().copied())
    }

    /// Returns the most recently observed input. Ties go to the last input in order.
    #[must_use]
    pub fn newest_input(&self) -> Option<Input<'a>> {
        self.inputs().max_by_key(|input| input.value.effective_at)
    }
}

/// The method of combining a model's components into a total.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Combination {
    /// The sum of all points.
    Sum,
    /// The points of the most severe component.
    Highest,
}

/// The model and version recorded in a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Label {
    pub(crate) model: ScoreModel,
    pub(crate) version: u16,
}
