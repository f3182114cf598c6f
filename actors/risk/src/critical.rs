//! Critical value limits, with the source of each limit.
//!
//! Laboratory limits are based on the mean limits in Kost's survey. The limits that would trigger
//! the most calls are widened to the round numbers that laboratories publish today, so that staff
//! are rarely paged. A row based on another source names that source.

use CriticalBound::{AboveTenths, BelowTenths};
use rust_decimal::Decimal;
use schema_types::clinical::Bound;
use schema_types::measure::Measure;
use schema_types::patient::MeasuredValue;
use schema_types::patient::Severity;

use crate::Person;
use crate::reference::{CRITICAL_LIMITS as KOST, EMERGENCY_TEAM, SURVIVING_SEPSIS};

/// A strict bound in tenths of the measure's unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CriticalBound {
    /// Critical below this many tenths.
    BelowTenths(i64),
    /// Critical above this many tenths.
    AboveTenths(i64),
}

/// A critical value limit. A value beyond the bound requires a notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CriticalLimit {
    /// The measure. The bound is in [`Measure::unit`].
    pub measure: Measure,
    /// The bound beyond which a value is critical.
    pub bound: CriticalBound,
    /// The severity of a value beyond the bound.
    pub severity: Severity,
    /// Whether the limit applies only from the age of [`crate::limits::ADULT_AGE_YEARS_MIN`].
    pub is_for_adults_only: bool,
    /// The citation for the limit.
    pub source: &'static str,
}

impl CriticalLimit {
    fn applies_to(&self, person: &Person, measure: Measure) -> bool {
        self.measure == measure && !(self.is_for_adults_only && person.is_child())
    }
}

const fn laboratory(measure: Measure, bound: CriticalBound, source: &'static str) -> CriticalLimit {
    let severity = Severity::Critical;
    CriticalLimit { measure, bound, severity, is_for_adults_only: false, source }
}

const fn vital_sign(measure: Measure, bound: CriticalBound, source: &'static str) -> CriticalLimit {
    let severity = Severity::Critical;
    CriticalLimit { measure, bound, severity, is_for_adults_only: true, source }
}

const TRANSFUSION: &str = "Carson JL et al. Red blood cell transfusion: 2023 AABB international \
    guidelines (threshold 7 g/dL). JAMA 2023;330:1892-1902";
const ANTICOAGULATION: &str = "Holbrook A et al. Evidence-based management of anticoagulant \
    therapy (ACCP, 9th edition). Chest 2012;141(2 Suppl):e152S-e184S; limit rounded";
const HYPOTHERMIA: &str = "Brown DJA et al. Accidental hypothermia (stage 2 below 32 Cel). N Engl \
    J Med 2012;367:1930-1938";
const HYPERTHERMIA: &str = "Usual definition of hyperpyrexia (above 41 Cel is treated as an \
    emergency); no single primary source";
const SATURATION: &str = "Smith GB et al. Review of single-parameter track and trigger systems \
    (limits 85-90 %). Resuscitation 2008;79:11-21; the lowest is used, as oxygen may be targeted \
    at 88-92 %";
const COMA: &str = "Teasdale G, Jennett B. Lancet 1974;2:81-84; total 8 or less is coma";

/// All critical value limits, grouped by measure.
pub const CRITICAL_LIMITS: &[CriticalLimit] = &[
    laboratory(Measure::Potassium, BelowTenths(25), KOST),
    laboratory(Measure::Potassium, AboveTenths(65), KOST),
    laboratory(Measure::Sodium, BelowTenths(1200), KOST),
    laboratory(Measure::Sodium, AboveTenths(1600), KOST),
    laboratory(Measure::Glucose, BelowTenths(400), KOST),
    laboratory(Measure::Glucose, AboveTenths(5000), KOST),
    laboratory(Measure::Haemoglobin, BelowTenths(70), TRANSFUSION),
    laboratory(Measure::Haemoglobin, AboveTenths(200), KOST),
    laboratory(Measure::Platelets, BelowTenths(200), KOST),
    laboratory(Measure::Platelets, AboveTenths(10_000), KOST),
    laboratory(Measure::WhiteCells, BelowTenths(10), KOST),
    laboratory(Measure::WhiteCells, AboveTenths(500), KOST),
    laboratory(Measure::Inr, AboveTenths(50), ANTICOAGULATION),
    laboratory(Measure::Lactate, AboveTenths(40), SURVIVING_SEPSIS),
    laboratory(Measure::Creatinine, AboveTenths(74), KOST),
    laboratory(Measure::UreaNitrogen, AboveTenths(1040), KOST),
    laboratory(Measure::Bilirubin, AboveTenths(150), KOST),
    laboratory(Measure::ArterialCarbonDioxide, BelowTenths(190), KOST),
    laboratory(Measure::ArterialCarbonDioxide, AboveTenths(670), KOST),
    laboratory(Measure::ArterialOxygen, BelowTenths(430), KOST),
    laboratory(Measure::OxygenSaturation, BelowTenths(850), SATURATION),
    laboratory(Measure::GlasgowComaScale, BelowTenths(90), COMA),
    laboratory(Measure::Consciousness, AboveTenths(30), COMA),
    laboratory(Measure::BodyTemperature, BelowTenths(320), HYPOTHERMIA),
    laboratory(Measure::BodyTemperature, AboveTenths(410), HYPERTHERMIA),
    vital_sign(Measure::RespiratoryRate, BelowTenths(50), EMERGENCY_TEAM),
    vital_sign(Measure::RespiratoryRate, AboveTenths(360), EMERGENCY_TEAM),
    vital_sign(Measure::HeartRate, BelowTenths(400), EMERGENCY_TEAM),
    vital_sign(Measure::HeartRate, AboveTenths(1400), EMERGENCY_TEAM),
    vital_sign(Measure::SystolicPressure, BelowTenths(900), EMERGENCY_TEAM),
];

/// Returns the severity of a value under the adult limits, or `None` if it is not critical. The
/// value is in [`Measure::unit`] and is compared without rounding. All bounds are strict.
#[must_use]
pub fn critical_value(measure: Measure, value: Decimal) -> Option<Severity> {
    critical_value_for(&Person::default(), measure, value)
}

/// Returns the severity of a value as reported. A value with a comparator, such as `<2.0`, is
/// critical only if its entire range is beyond a limit. A value that the sender flags as critical
/// is always critical.
#[must_use]
pub fn critical_statement(
    person: &Person,
    measure: Measure,
    stated: &MeasuredValue,
) -> Option<Severity> {
    let by_sender = stated.statement.abnormality.is_critical().then_some(Severity::Critical);
    let reaches = |limit: &CriticalLimit| {
        matches!(
            (stated.statement.bound, limit.bound),
            (Bound::Exact, _)
                | (Bound::Below | Bound::AtMost, BelowTenths(_))
                | (Bound::Above | Bound::AtLeast, AboveTenths(_))
        )
    };
    // A value such as `<x`, where `x` equals the limit, is critical even though `x` itself is not.
    let is_strict = matches!(stated.statement.bound, Bound::Below | Bound::Above);
    let at_limit = CRITICAL_LIMITS.iter().filter(|limit| {
        let (BelowTenths(bound) | AboveTenths(bound)) = limit.bound;
        is_strict && stated.value == Decimal::new(bound, 1) && limit.applies_to(person, measure)
    });
    let beyond = exceeded_limits(person, measure, stated.value).chain(at_limit);
    beyond.filter(|limit| reaches(limit)).map(|limit| limit.severity).max().max(by_sender)
}

/// Like [`critical_value`], but ignores limits that do not apply to the person. Rates and pressures
/// that are critical in an adult are normal in a small child.
#[must_use]
pub fn critical_value_for(person: &Person, measure: Measure, value: Decimal) -> Option<Severity> {
    exceeded_limits(person, measure, value).map(|limit| limit.severity).max()
}

/// Returns the limits that a value exceeds.
fn exceeded_limits(
    person: &Person,
    measure: Measure,
    value: Decimal,
) -> impl Iterator<Item = &'static CriticalLimit> {
    let person = *person;
    let is_beyond = move |limit: &&CriticalLimit| match limit.bound {
        BelowTenths(bound) => value < Decimal::new(bound, 1),
        AboveTenths(bound) => value > Decimal::new(bound, 1),
    };
    let applying = CRITICAL_LIMITS.iter().filter(move |limit| limit.applies_to(&person, measure));
    applying.filter(is_beyond)
}
