//! Critical value thresholds, which require immediate notification. This is an independent copy of
//! the project's table. Sources: Kost, JAMA 1990;263:704-707, widened to the values that
//! laboratories publish today; AABB 2023 for haemoglobin; emergency team criteria for vital signs.
//! All bounds are strict.

use schema_types::Decimal;
use schema_types::measure::Measure;

/// A measure with its lower and upper critical thresholds, in tenths of its unit.
type CriticalLimits = (Measure, Option<i64>, Option<i64>);

const LIMITS: &[CriticalLimits] = &[
    (Measure::RespiratoryRate, Some(50), Some(360)),
    (Measure::OxygenSaturation, Some(850), None),
    (Measure::HeartRate, Some(400), Some(1_400)),
    (Measure::SystolicPressure, Some(900), None),
    (Measure::BodyTemperature, Some(320), Some(410)),
    (Measure::Consciousness, None, Some(30)),
    (Measure::GlasgowComaScale, Some(90), None),
    (Measure::Potassium, Some(25), Some(65)),
    (Measure::Sodium, Some(1_200), Some(1_600)),
    (Measure::Glucose, Some(400), Some(5_000)),
    (Measure::Haemoglobin, Some(70), Some(200)),
    (Measure::Platelets, Some(200), Some(10_000)),
    (Measure::WhiteCells, Some(10), Some(500)),
    (Measure::Inr, None, Some(50)),
    (Measure::Lactate, None, Some(40)),
    (Measure::Creatinine, None, Some(74)),
    (Measure::UreaNitrogen, None, Some(1_040)),
    (Measure::Bilirubin, None, Some(150)),
    (Measure::ArterialCarbonDioxide, Some(190), Some(670)),
    (Measure::ArterialOxygen, Some(430), None),
];

/// Measures whose thresholds apply only to adults, because values critical for an adult can be
/// normal in a small child.
const ADULT_ONLY_MEASURES: [Measure; 3] =
    [Measure::RespiratoryRate, Measure::HeartRate, Measure::SystolicPressure];

/// Returns whether a single value is critical.
#[must_use]
pub fn is_critical(measure: Measure, value: Decimal, is_child: bool) -> bool {
    let holds = !(is_child && ADULT_ONLY_MEASURES.contains(&measure));
    LIMITS.iter().filter(|(limited, ..)| holds && *limited == measure).any(|(_, below, above)| {
        below.is_some_and(|tenths| value < Decimal::new(tenths, 1))
            || above.is_some_and(|tenths| value > Decimal::new(tenths, 1))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_are_strict() {
        let cases = [
            (Measure::HeartRate, 140, false),
            (Measure::HeartRate, 141, true),
            (Measure::HeartRate, 40, false),
            (Measure::HeartRate, 39, true),
            (Measure::OxygenSaturation, 85, false),
            (Measure::OxygenSaturation, 84, true),
            (Measure::BodyWeight, 0, false),
        ];
        for (measure, value, expected) in cases {
            let found = is_critical(measure, Decimal::from(value), false);
            assert_eq!(found, expected, "{measure:?} {value}");
        }
        assert!(!is_critical(Measure::HeartRate, Decimal::from(141), true));
        assert!(is_critical(Measure::OxygenSaturation, Decimal::from(84), true));
    }
}
