//! The inputs that a score is calculated from.

use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;

/// A value that a component used, or rejected as stale.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Input<'a> {
    /// The measure.
    pub measure: Measure,
    /// The value.
    pub value: &'a MeasuredValue,
}
