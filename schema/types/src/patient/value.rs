//! A value of a known measure as a record holds it, with how and when its sender stated it.

use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use crate::clinical::{Abnormality, Bound, FactOrigin, ObservationStatus};
use crate::ids::ObservationId;
use crate::patient::ReferenceStanding;
use crate::time::Timestamp;

/// How and when the sender stated a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    /// When the sender said it (MSH-7); the beginning of 1970: not known.
    pub at: Timestamp,
    /// What the number is of the value.
    pub bound: Bound,
    /// How final it is.
    pub status: ObservationStatus,
    /// What the sender thinks of it.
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
// As it stands: what scores read lies together in the first 64 bytes, before the origin.
#[repr(C)]
pub struct MeasuredValue {
    /// The value in the measure's unit.
    pub value: Decimal,
    /// When it was true of the patient.
    pub effective_at: Timestamp,
    /// When it was recorded here.
    pub recorded_at: Timestamp,
    /// Which observation.
    pub observation: ObservationId,
    /// Whether it was dated after its arrival by more than the tolerance; such values are only
    /// ever combined with each other.
    pub future_dated: bool,
    /// Where it came from.
    pub provenance: FactOrigin,
    /// How and when the sender stated it.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub statement: Statement,
    /// What is usual, by the range that came with it.
    #[serde(default, skip_serializing_if = "crate::serial::is_default")]
    pub usual: Option<Box<ReferenceStanding>>,
}

impl MeasuredValue {
    /// When the sender stated it, as far as that can be: by a clock that is ahead, on arrival.
    #[must_use]
    pub fn stated_at(&self) -> Timestamp {
        self.statement.at.min(self.recorded_at)
    }

    /// By how much the sender's clock was ahead of ours at least, microseconds: its times say
    /// nothing more exact than that.
    #[must_use]
    pub fn clock_ahead_micros(&self) -> i64 {
        self.statement.at.micros_since(self.recorded_at).max(0)
    }
}
