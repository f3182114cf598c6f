//! Converts inputs into the components of a score. It selects recent, plausible values, looks up
//! the points of each in a table (a `Finding`), and combines the findings into components (`Part`).

use rust_decimal::Decimal;
use schema_types::measure::Measure;

use crate::table::round;

use super::inputs::Inputs;
use super::result::{
    BedsideBand, BedsidePart, BedsideResult, MissingInput, Points, ScoreName, WhyMissing,
};

/// Reads values for one score.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reader<'a> {
    pub(super) inputs: &'a Inputs,
    /// The maximum age of a value, in microseconds, inclusive.
    pub(super) age_micros_max: i64,
}

impl Reader<'_> {
    /// Returns a measure's value if it is present, recent enough and plausible.
    pub(super) fn value(&self, measure: Measure) -> Result<Decimal, MissingInput> {
        let missing = |why| MissingInput { input: measure.label(), why };
        let measured = self.inputs.values.get(&measure).ok_or(missing(WhyMissing::Absent))?;
        let age = self.inputs.as_of.zip(measured.measured_at);
        let age_micros = age.map_or(0, |(as_of, at)| as_of.micros_since(at));
        // A value measured after the requested instant was not available at that instant.
        if age_micros < 0 {
            return Err(missing(WhyMissing::Absent));
        }
        if age_micros > self.age_micros_max {
            return Err(missing(WhyMissing::Stale));
        }
        if !measure.is_plausible(measured.value) {
            return Err(missing(WhyMissing::Implausible));
        }
        Ok(measured.value)
    }

    /// Returns the measured mean arterial pressure or, failing that, the diastolic pressure plus a
    /// third of the pulse pressure.
    pub(super) fn mean_pressure(&self) -> Result<Decimal, MissingInput> {
        self.value(Measure::MeanPressure).or_else(|missing| {
            let systolic = self.value(Measure::SystolicPressure).map_err(|_| missing)?;
            let diastolic = self.value(Measure::DiastolicPressure).map_err(|_| missing)?;
            Ok((systolic + diastolic * Decimal::TWO) / Decimal::from(3))
        })
    }

    /// Returns an oxygen pressure or saturation divided by the fraction of inspired oxygen.
    pub(super) fn over_inspired_oxygen(&self, measure: Measure) -> Result<Decimal, MissingInput> {
        let value = self.value(measure)?;
        let percent = self.value(Measure::InspiredOxygen)?;
        Ok(value * Decimal::ONE_HUNDRED / percent)
    }

    /// Scores oxygenation by blood gas. Without a blood gas it uses the saturation, provided that
    /// this is low enough to be informative (at most `saturation_max` percent).
    pub(super) fn oxygenation(
        &self,
        by_gas: &Scale,
        by_saturation: &Scale,
        saturation_max: i64,
    ) -> Finding {
        let gas = self.over_inspired_oxygen(Measure::ArterialOxygen);
        let saturation = self.value(Measure::OxygenSaturation);
        let is_usable =
            saturation.is_ok_and(|value| round(value, 0) <= Decimal::from(saturation_max));
        let ratio = self.over_inspired_oxygen(Measure::OxygenSaturation);
        if gas.is_err() && is_usable && ratio.is_ok() {
            by_saturation.finding(ratio, "(saturation over inspired oxygen)")
        } else {
            by_gas.finding(gas, "mmHg")
        }
    }
}

/// The points that one input contributes, whether present or missing, and its display text.
#[derive(Debug, Clone)]
pub(super) struct Finding {
    pub(super) points: Points,
    pub(super) shown: Option<String>,
    pub(super) missing: Option<MissingInput>,
}

impl Finding {
    pub(super) fn known(points: i32, shown: String) -> Self {
        Self { points: Points::exactly(points), shown: Some(shown), missing: None }
    }

    pub(super) fn missing(missing: MissingInput, points: Points) -> Self {
        Self { points, shown: None, missing: Some(missing) }
    }

    pub(super) fn absent(input: &'static str, points_max: i32) -> Self {
        let missing = MissingInput { input, why: WhyMissing::Absent };
        Self::missing(missing, Points::up_to(points_max))
    }

    /// Creates the finding for a yes/no input that scores its points if true.
    pub(super) fn fact(input: &'static str, fact: Option<bool>, points: i32) -> Self {
        let Some(is_true) = fact else {
            return Self::absent(input, points);
        };
        let shown = format!("{}: {}", input.replace('-', " "), if is_true { "yes" } else { "no" });
        Self::known(if is_true { points } else { 0 }, shown)
    }
}

impl Finding {
    /// Creates the finding for a support therapy that scores its points while active. It is
    /// displayed only while active.
    pub(super) fn support(input: &'static str, is_running: Option<bool>, points: i32) -> Self {
        let found = Self::fact(input, is_running, points);
        if is_running == Some(false) { Self { shown: None, ..found } } else { found }
    }

    /// Caps the points at the maximum for the level of respiratory support. `points_max` is a range
    /// if that level is unknown.
    pub(super) fn limited_by_support(self, points_max: Points) -> [Self; 2] {
        let Points { low, high } = self.points;
        let points = Points { low: low.min(points_max.low), high: high.min(points_max.high) };
        let mut support = Self::absent("respiratory-support", 0);
        support.missing = support.missing.filter(|_| !points_max.is_exact());
        [Self { points, ..self }, support]
    }
}

/// The rows of a published scoring table for one value.
#[derive(Debug)]
pub(super) struct Scale {
    /// The table's number of decimal places. Values are rounded to it, half away from zero, before
    /// they are scored.
    pub(super) decimals: u32,
    /// `(inclusive upper bound, points)` pairs in ascending order, in units of the last decimal
    /// place.
    pub(super) rows: &'static [(i64, i32)],
    /// The points for values above the last row.
    pub(super) above: i32,
}

impl Scale {
    pub(super) fn points(&self, value: Decimal) -> i32 {
        let rounded = round(value, self.decimals);
        let row = self.rows.iter().find(|(most, _)| rounded <= Decimal::new(*most, self.decimals));
        row.map_or(self.above, |(_, points)| *points)
    }

    /// Returns the range of points that any value could score.
    pub(super) fn range(&self) -> Points {
        let all = self.rows.iter().map(|(_, points)| Points::exactly(*points));
        all.fold(Points::exactly(self.above), Points::or)
    }

    pub(super) fn finding(&self, value: Result<Decimal, MissingInput>, unit: &str) -> Finding {
        match value {
            Ok(value) => Finding::known(self.points(value), quantity(value, unit)),
            Err(missing) => Finding::missing(missing, self.range()),
        }
    }

    pub(super) fn of(&self, reader: &Reader<'_>, measure: Measure) -> Finding {
        self.finding(reader.value(measure), display_unit(measure))
    }

    /// Scores an input that is not a measure.
    pub(super) fn of_input(
        &self,
        name: &'static str,
        value: Option<Decimal>,
        unit: &str,
    ) -> Finding {
        let missing = |why| MissingInput { input: name, why };
        let value = value.ok_or(missing(WhyMissing::Absent)).and_then(|value| {
            if value < Decimal::ZERO { Err(missing(WhyMissing::Implausible)) } else { Ok(value) }
        });
        self.finding(value, unit)
    }

    pub(super) fn of_count(&self, name: &'static str, count: Option<u32>, unit: &str) -> Finding {
        self.of_input(name, count.map(Decimal::from), unit)
    }
}

/// Formats a value for display, with at most two decimal places because ratios can have more.
pub(super) fn quantity(value: Decimal, unit: &str) -> String {
    let value = round(value, 2).normalize();
    if unit.is_empty() { value.to_string() } else { format!("{value} {unit}") }
}

/// Returns the display unit of a measure. Scores and ratios have none.
pub(super) fn display_unit(measure: Measure) -> &'static str {
    match measure.unit() {
        "mm[Hg]" => "mmHg",
        "10*9/L" => "10\u{2079}/L",
        unit if unit.starts_with('{') => "",
        unit => unit,
    }
}

/// A component of a score, with the missing inputs that could still change it.
#[derive(Debug, Clone)]
pub(super) struct Part {
    name: &'static str,
    points: Option<Points>,
    shown: String,
    missing: Vec<MissingInput>,
}

impl Part {
    fn of(name: &'static str, findings: Vec<Finding>, points: Points) -> Self {
        let shown: Vec<String> = findings.iter().filter_map(|found| found.shown.clone()).collect();
        let missing = findings.iter().filter_map(|found| found.missing);
        let missing = if points.is_exact() { Vec::new() } else { missing.collect() };
        Self { name, points: Some(points), shown: shown.join(", "), missing }
    }

    /// Creates a component with the points of its most severe finding.
    pub(super) fn worst(name: &'static str, findings: impl Into<Vec<Finding>>) -> Self {
        let findings = findings.into();
        let points = findings.iter().map(|found| found.points).fold(Points::NONE, Points::worst);
        Self::of(name, findings, points)
    }

    pub(super) fn one(name: &'static str, finding: Finding) -> Self {
        let points = finding.points;
        Self::of(name, vec![finding], points)
    }

    /// Creates a component with the summed points of its findings, capped at `points_max`.
    pub(super) fn sum(name: &'static str, findings: Vec<Finding>, points_max: i32) -> Self {
        let sum = findings.iter().map(|found| found.points).fold(Points::NONE, Points::plus);
        let points = Points { low: sum.low.min(points_max), high: sum.high.min(points_max) };
        Self::of(name, findings, points)
    }

    /// Creates a component without points of its own, for a value that is a term in a formula.
    pub(super) fn term(name: &'static str, value: Result<String, MissingInput>) -> Self {
        let (shown, missing) = match value {
            Ok(shown) => (shown, Vec::new()),
            Err(missing) => (String::new(), vec![missing]),
        };
        Self { name, points: None, shown, missing }
    }

    pub(super) fn points(&self) -> Points {
        self.points.unwrap_or(Points::NONE)
    }
}

/// A score with its bands.
#[derive(Debug)]
pub(super) struct Score {
    pub(super) name: ScoreName,
    /// The bands, in ascending order.
    pub(super) bands: &'static [BedsideBand],
}

impl Score {
    /// Builds a result whose total is the sum of the parts.
    pub(super) fn sum(&self, parts: Vec<Part>) -> BedsideResult {
        let total = parts.iter().map(Part::points).fold(Points::NONE, Points::plus);
        self.total(parts, total)
    }

    /// Builds a result with a total that was computed separately.
    pub(super) fn total(&self, parts: Vec<Part>, total: Points) -> BedsideResult {
        let mut missing: Vec<MissingInput> = Vec::new();
        for input in parts.iter().flat_map(|part| &part.missing) {
            if !total.is_exact() && !missing.iter().any(|other| other.input == input.input) {
                missing.push(*input);
            }
        }
        let (band, worst) = (self.band(total.low), self.band(total.high));
        let parts = parts.into_iter().map(|part| BedsidePart {
            name: part.name,
            points: part.points,
            shown: part.shown,
            is_missing: !part.missing.is_empty(),
        });
        BedsideResult {
            score: self.name,
            points: Some(total),
            parts: parts.collect(),
            band,
            band_at_most: worst.filter(|_| worst != band),
            missing,
            not_applicable: None,
        }
    }

    /// Builds the result for a patient to whom the score does not apply.
    pub(super) fn inapplicable(&self, why: &'static str) -> BedsideResult {
        BedsideResult {
            score: self.name,
            points: None,
            parts: Vec::new(),
            band: None,
            band_at_most: None,
            missing: Vec::new(),
            not_applicable: Some(why),
        }
    }

    fn band(&self, total: i32) -> Option<BedsideBand> {
        self.bands.iter().rev().find(|band| band.from <= total).copied()
    }
}
