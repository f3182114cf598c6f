//! Customary units of measures that are commonly reported in several units, and the intervals used
//! to infer the unit when a sender omits it.
//!
//! Intervals are in tenths. They only distinguish units and are not used to assess patients. The
//! reference range intervals cover adults, children and newborns, so that the intended unit always
//! fits.

use super::Measure;

/// The LOINC property axis of a laboratory code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CodeProperty {
    Mass,
    Substance,
}

/// A unit in which a measure is reported.
pub(super) struct CustomaryUnit {
    pub(super) unit: &'static str,
    /// The LOINC property (mass or substance concentration) that this unit belongs to. Set only if
    /// the measure has units of both kinds.
    pub(super) property: Option<CodeProperty>,
    /// The interval of values possible in a living person, in tenths of this unit.
    pub(super) living: (i64, i64),
    /// Whether the unit is so rarely used that it is inferred only from a reference range.
    pub(super) is_rare: bool,
}

/// The reporting conventions of a measure. Intervals are in tenths of the canonical unit.
pub(super) struct ReportingConvention {
    measure: Measure,
    pub(super) customs: &'static [CustomaryUnit],
    /// The interval that contains the lower bounds of reference ranges.
    pub(super) low: (i64, i64),
    /// The interval that contains the upper bounds of reference ranges.
    pub(super) high: (i64, i64),
    /// The interval of values commonly seen in a hospital.
    pub(super) typical: (i64, i64),
}

/// Returns the reporting conventions of a measure, or `None` if it is reported in only one unit or
/// in numerically equivalent units.
pub(super) fn reporting_convention(measure: Measure) -> Option<&'static ReportingConvention> {
    REPORTING_CONVENTIONS.iter().find(|convention| convention.measure == measure)
}

/// Returns the property of a LOINC code, or `None` for codes of other terminologies.
pub(super) fn property(code: &str) -> Option<CodeProperty> {
    if SUBSTANCE.contains(&code) {
        return Some(CodeProperty::Substance);
    }
    Measure::from_loinc(code).map(|_| CodeProperty::Mass)
}

/// LOINC codes for substance (molar) concentrations in blood. All other codes of the same measures
/// are mass concentrations.
const SUBSTANCE: [&str; 28] = [
    // creatinine, bilirubin, urea, lactate, haemoglobin, glucose
    "14682-9", "59826-8", "77140-2", "14631-6", "54363-7", "89872-6", "89871-8", "77137-8",
    "22664-7", "14937-7", "59570-2", "2524-7", "32693-4", "2518-9", "2519-7", "32133-1", "19239-3",
    "19240-1", "59260-0", "75928-2", "15074-8", "14749-6", "39481-7", "39480-9", "51596-5",
    "14743-9", "72516-8", "14771-0",
];

const ANY: (i64, i64) = (0, i64::MAX);
const NO_RANGE: (i64, i64) = (0, 0);

const fn custom(unit: &'static str, from: i64, to: i64) -> CustomaryUnit {
    CustomaryUnit { unit, property: None, living: (from, to), is_rare: false }
}

const fn mass(unit: &'static str, from: i64, to: i64) -> CustomaryUnit {
    CustomaryUnit { property: Some(CodeProperty::Mass), ..custom(unit, from, to) }
}

const fn substance(unit: &'static str, from: i64, to: i64) -> CustomaryUnit {
    CustomaryUnit { property: Some(CodeProperty::Substance), ..custom(unit, from, to) }
}

const fn rare(custom: CustomaryUnit) -> CustomaryUnit {
    CustomaryUnit { is_rare: true, ..custom }
}

const REPORTING_CONVENTIONS: &[ReportingConvention] = &[
    ReportingConvention {
        measure: Measure::Glucose,
        customs: &[
            mass("mg/dL", 10, 30_000),
            substance("mmol/L", 1, 1600),
            rare(mass("g/L", 1, 300)),
        ],
        low: (360, 1100),
        high: (590, 2010),
        typical: (300, 9000),
    },
    ReportingConvention {
        measure: Measure::Creatinine,
        customs: &[
            mass("mg/dL", 1, 600),
            substance("umol/L", 50, 53_000),
            rare(substance("mmol/L", 0, 53)),
            rare(mass("mg/L", 5, 6000)),
        ],
        low: (0, 12),
        high: (3, 20),
        typical: (2, 200),
    },
    ReportingConvention {
        measure: Measure::Bilirubin,
        customs: &[mass("mg/dL", 0, 1000), substance("umol/L", 5, 17_100)],
        low: (0, 10),
        high: (6, 130),
        typical: (1, 400),
    },
    ReportingConvention {
        measure: Measure::UreaNitrogen,
        customs: &[mass("mg/dL", 5, 5000), substance("mmol/L", 2, 1780)],
        low: (30, 120),
        high: (120, 310),
        typical: (30, 2000),
    },
    ReportingConvention {
        measure: Measure::Lactate,
        customs: &[substance("mmol/L", 1, 500), mass("mg/dL", 9, 4500)],
        low: (1, 15),
        high: (7, 40),
        typical: (2, 250),
    },
    ReportingConvention {
        measure: Measure::Haemoglobin,
        customs: &[mass("g/dL", 5, 300), mass("g/L", 200, 3000), substance("mmol/L", 5, 190)],
        low: (90, 150),
        high: (125, 240),
        typical: (30, 220),
    },
    ReportingConvention {
        measure: Measure::Albumin,
        customs: &[mass("g/dL", 5, 80), mass("g/L", 81, 800)],
        low: (20, 45),
        high: (35, 65),
        typical: (10, 60),
    },
    ReportingConvention {
        measure: Measure::ArterialCarbonDioxide,
        customs: &[custom("mm[Hg]", 10, 2500), custom("kPa", 10, 330)],
        low: (250, 450),
        high: (380, 600),
        typical: ANY,
    },
    ReportingConvention {
        measure: Measure::ArterialOxygen,
        customs: &[custom("mm[Hg]", 100, 7000), custom("kPa", 15, 900)],
        low: (350, 1000),
        high: (600, 1300),
        typical: ANY,
    },
    ReportingConvention {
        measure: Measure::WhiteCells,
        customs: &[custom("10*9/L", 0, 10_000), custom("/uL", 1000, 10_000_000)],
        low: (15, 120),
        high: (70, 400),
        typical: ANY,
    },
    ReportingConvention {
        measure: Measure::Platelets,
        customs: &[custom("10*9/L", 0, 50_000), custom("/uL", 10_000, 50_000_000)],
        low: (800, 2100),
        high: (2800, 6500),
        typical: ANY,
    },
    ReportingConvention {
        measure: Measure::BodyTemperature,
        customs: &[custom("Cel", 150, 450), custom("[degF]", 590, 1130)],
        low: (300, 380),
        high: (360, 420),
        typical: ANY,
    },
    ReportingConvention {
        measure: Measure::BodyWeight,
        customs: &[custom("kg", 3, 7000), custom("[lb_av]", 7, 15_000), custom("g", 3000, 100_000)],
        low: NO_RANGE,
        high: NO_RANGE,
        typical: ANY,
    },
    ReportingConvention {
        measure: Measure::BodyHeight,
        customs: &[custom("cm", 200, 2800), custom("m", 2, 28), custom("[in_i]", 80, 1100)],
        low: NO_RANGE,
        high: NO_RANGE,
        typical: ANY,
    },
    ReportingConvention {
        measure: Measure::OxygenSaturation,
        customs: &[custom("%", 10, 1000), custom("1", 1, 10)],
        low: (500, 1000),
        high: (900, 1000),
        typical: ANY,
    },
    ReportingConvention {
        measure: Measure::InspiredOxygen,
        customs: &[custom("%", 150, 1000), custom("1", 1, 10)],
        low: (150, 1000),
        high: (200, 1000),
        typical: ANY,
    },
];

#[cfg(test)]
mod tests {
    use rust_decimal::Decimal;

    use super::*;
    use crate::quantity::convert;

    #[test]
    fn units_belong_to_their_measure() {
        for ReportingConvention { measure, customs, .. } in REPORTING_CONVENTIONS {
            assert!(customs.iter().any(|custom| custom.unit == measure.unit()), "{measure:?}");
            for custom in *customs {
                let one = convert(Decimal::ONE, custom.unit, measure.unit(), measure.analyte());
                assert!(one.is_ok(), "{measure:?} {}", custom.unit);
            }
        }
    }

    #[test]
    fn codes_of_substances_belong_to_measures_with_several_units() {
        for code in SUBSTANCE {
            assert!(Measure::from_loinc(code).and_then(reporting_convention).is_some(), "{code}");
            assert_eq!(property(code), Some(CodeProperty::Substance));
        }
        assert_eq!(property("2345-7"), Some(CodeProperty::Mass));
        assert_eq!(property("160020"), None);
    }
}
