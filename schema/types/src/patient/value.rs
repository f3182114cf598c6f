//! A value of a named measure as stored in a record, with its source timestamp and qualifiers.

use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use crate::clinical::{Abnormality, Bound, FactOrigin, ObservationStatus};
use crate::ids::ObservationId;
use crate::patient::ReferenceStanding;
use crate::time::Timestamp;

/// The source timestamp and qualifiers that the sender gave for a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    /// The message time (MSH-7). The Unix epoch means unknown.
    pub at: Timestamp,
    /// Whether the number is the exact value or a bound on it.
    pub bound: Bound,
    /// The result status.
    pub status: ObservationStatus,
    /// The sender's abnormal flag.
    pub abnormality: Abnormality,
}

impl Default for Statement {
    fn default() -> Self {
        Self {
            at: Timestamp::default(),
            bound: Bound::Exact,
            status: ObservationStatus::Final,
            abnormality: Abnormality::Unstated,
        }
    }
}

/// A value of a known measure, with what is needed to explain its use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
// The field order is fixed so that the fields that scores read are in the first 64 bytes, before
// `provenance`.
#[repr(C)]
pub struct MeasuredValue {
    /// The value in the measure's unit.
    pub value: Decimal,
    /// The clinically effective time.
    pub effective_at: Timestamp,
    /// When Medulla recorded the value.
    pub recorded_at: Timestamp,
    /// The source observation.
    pub observation: ObservationId,
    /// Whether the value was dated after its arrival by more than the tolerance. Future-dated
    /// values are combined only with other future-dated values.
    pub future_dated: bool,
    /// The origin of the value.
    pub provenance: FactOrigin,
    /// The sender's timestamp and qualifiers.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub statement: Statement,
    /// The reference range sent with the value.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub usual: Option<Box<ReferenceStanding>>,
}

impl MeasuredValue {
    /// Returns the source timestamp, capped at the arrival time in case the sender's clock is
    /// ahead.
    #[must_use]
    pub fn stated_at(&self) -> Timestamp {
        self.statement.at.min(self.recorded_at)
    }

    /// Returns a lower bound, in microseconds, on how far the sender's clock was ahead of the local
    /// clock. The sender's times are no more accurate than this.
    #[must_use]
    pub fn clock_ahead_micros(&self) -> i64 {
        self.statement.at.micros_since(self.recorded_at).max(0)
    }
}
