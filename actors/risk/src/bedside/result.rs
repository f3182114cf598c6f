//! The result of a score as returned by the API: the range of points, the components (`parts`), the
//! risk bands and the missing inputs.

use serde::Serialize;

/// A range of points. It is a single number if no input is missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Points {
    /// The minimum possible, given the available inputs.
    pub low: i32,
    /// The maximum possible, given the available inputs.
    pub high: i32,
}

impl Points {
    pub(super) const NONE: Self = Self::exactly(0);

    pub(super) const fn exactly(points: i32) -> Self {
        Self { low: points, high: points }
    }

    pub(super) const fn up_to(points: i32) -> Self {
        Self { low: 0, high: points }
    }

    /// Returns whether the range is a single number.
    #[must_use]
    pub const fn is_exact(self) -> bool {
        self.low == self.high
    }

    /// Adds two ranges.
    pub(super) const fn plus(self, other: Self) -> Self {
        Self { low: self.low + other.low, high: self.high + other.high }
    }

    /// Returns the range of the higher of two scores.
    pub(super) fn worst(self, other: Self) -> Self {
        Self { low: self.low.max(other.low), high: self.high.max(other.high) }
    }

    /// Returns the smallest range that contains both.
    pub(super) fn or(self, other: Self) -> Self {
        Self { low: self.low.min(other.low), high: self.high.max(other.high) }
    }
}

/// The identity of a score and the source of its rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct ScoreName {
    /// The stable, lower-case, hyphenated name.
    pub id: &'static str,
    /// The display name.
    pub title: &'static str,
    /// The version of the built-in tables and rules. Changing any threshold requires a new version.
    pub version: u16,
    /// The target population and what the score measures.
    pub purpose: &'static str,
    /// The publication that defines the tables.
    pub source: &'static str,
}

/// The interpretation of a range of totals.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct BedsideBand {
    /// The lowest total of the band.
    pub from: i32,
    /// A short label.
    pub word: &'static str,
    /// The outcomes observed in patients with this total. Empty if none are published.
    pub meaning: &'static str,
    /// The publication that reports the outcomes. Empty if there is none.
    pub source: &'static str,
}

/// The reason an input could not be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum WhyMissing {
    /// No value is available.
    Absent,
    /// The value is older than the score allows.
    Stale,
    /// The value is physiologically implausible.
    Implausible,
}

/// A missing input that could still change the result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct MissingInput {
    /// The input's name. A measured value has the name of its measure.
    pub input: &'static str,
    /// The reason the input was not used.
    pub why: WhyMissing,
}

/// The result of one component of a score.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BedsidePart {
    /// The lower-case, hyphenated name.
    pub name: &'static str,
    /// The part's points. `None` if the value is a term in a formula and has no points of its own.
    pub points: Option<Points>,
    /// The values used, with units. Empty if there are none.
    pub shown: String,
    /// Whether a missing input could change this part.
    pub is_missing: bool,
}

/// The result of a score for a patient.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BedsideResult {
    /// The score.
    pub score: ScoreName,
    /// The total, or `None` if the score does not apply to this patient.
    pub points: Option<Points>,
    /// The parts, in the order of the publication.
    pub parts: Vec<BedsidePart>,
    /// The band of the lower end of the total.
    pub band: Option<BedsideBand>,
    /// The band of the upper end of the total, if it differs.
    pub band_at_most: Option<BedsideBand>,
    /// Every missing input that could still change the total, without duplicates.
    pub missing: Vec<MissingInput>,
    /// The reason the score does not apply to this patient.
    pub not_applicable: Option<&'static str>,
}

impl BedsideResult {
    /// Returns whether the total is a single number.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.points.is_some_and(Points::is_exact)
    }

    /// Returns whether any input was available. Lists shown to users omit scores with no input.
    #[must_use]
    pub fn has_input(&self) -> bool {
        self.parts.iter().any(|part| !part.shown.is_empty())
    }
}
