//! Tests of the measure table: numbers, labels, codes, plausibility and units.

use super::*;

#[test]
fn numbers_and_labels_are_unique() {
    for (index, one) in Measure::ALL.iter().enumerate() {
        assert_eq!(Measure::from_number(one.number()), Some(*one));
        for other in &Measure::ALL[index + 1..] {
            assert_ne!(one.number(), other.number());
            assert_ne!(one.label(), other.label());
        }
        if let Some(code) = one.loinc() {
            assert_eq!(Measure::from_code(LOINC_SYSTEM, code), Some(*one));
        }
    }
}

#[test]
fn plausible_is_exact_at_every_precision() {
    let cases = [
        ("350", true),
        ("350.0000000000000000000000000", true),
        ("350.0000000000000000000000001", false),
        ("1", true),
        ("0.9999999999999999999999999999", false),
        ("79228162514264337593543950335", false),
        ("-79228162514264337593543950335", false),
    ];
    for (text, expected) in cases {
        let value: Decimal = text.parse().unwrap();
        assert_eq!(Measure::HeartRate.is_plausible(value), expected, "{text}");
    }
    assert!(Measure::ALL.iter().enumerate().all(|(place, one)| one.index() == place));
}

#[test]
fn normalises_units_and_rejects_invalid_values() {
    let temperature = Measure::BodyTemperature;
    let fever = temperature.normalise(Decimal::new(1004, 1), "[degF]").unwrap();
    assert_eq!(fever, Decimal::from(38));
    let cases = [
        (Measure::OxygenSaturation, "101"),
        (Measure::HeartRate, "-5"),
        (Measure::HeartRate, "0"),
        (Measure::RespiratoryRate, "81"),
        (Measure::Creatinine, "0"),
    ];
    for (measure, value) in cases {
        let result = measure.normalise(value.parse().unwrap(), measure.unit());
        assert_eq!(result, Err(MeasureError::Implausible), "{measure:?} {value}");
    }
    assert!(Measure::OxygenFlow.normalise(Decimal::ZERO, "L/min").is_ok());
    assert!(matches!(
        Measure::HeartRate.normalise(Decimal::ONE, "mg/dL"),
        Err(MeasureError::Unit(_))
    ));
}

#[test]
fn each_code_maps_to_one_measure() {
    let mut seen = std::collections::BTreeMap::new();
    for measure in Measure::ALL {
        for code in measure.loinc_codes() {
            assert_eq!(seen.insert(*code, *measure), None, "{code}");
            assert_eq!(Measure::from_loinc(code), Some(*measure), "{code}");
        }
    }
    let cases = [
        ("LN", "3150-0", Measure::InspiredOxygen),
        ("LN", "3150-6", Measure::InspiredOxygen),
        ("LN", "11454-5", Measure::Consciousness),
        ("MDC", "147842", Measure::HeartRate),
        ("MDC", "MDC_ECG_HEART_RATE", Measure::HeartRate),
        ("MDC", "150301", Measure::SystolicPressure),
        ("MDC", "MDC_PRESS_CUFF_DIA", Measure::DiastolicPressure),
        ("MDC", "150303", Measure::MeanPressure),
        ("MDC", "MDC_TTHOR_RESP_RATE", Measure::RespiratoryRate),
        ("MDIL", "0002-4bb8", Measure::OxygenSaturation),
        ("urn:oid:2.16.840.1.113883.6.24", "150344", Measure::BodyTemperature),
    ];
    for (system, code, measure) in cases {
        assert_eq!(Measure::from_code(system, code), Some(measure), "{system} {code}");
    }
    for code in ["150045", "0002-zzzz", "0002-4bb8-1", "MDC_PRESS_BLD_ART_PULM_SYS", ""] {
        assert_eq!(Measure::from_mdc(code), None, "{code}");
    }
    assert_eq!(Measure::InspiredOxygen.loinc(), Some("3150-0"));
}
