//! Tests of unit inference: a number without a unit is accepted only if exactly one unit fits.

use super::super::{LOINC_SYSTEM, MDC_SYSTEM, parse_reference_range};
use super::*;

fn read(
    measure: Measure,
    value: &str,
    code: &str,
    range: &str,
) -> Result<MeasureReading, MeasureError> {
    let clues = UnitClues {
        code: (LOINC_SYSTEM, code),
        range: parse_reference_range(range),
        ..UnitClues::default()
    };
    measure.read(value.parse().unwrap(), &clues)
}

/// A test case: measure, value, code, range, expected value in the measure's unit, and inferred
/// unit.
type Case<'a> = (Measure, &'a str, &'a str, &'a str, &'a str, &'a str);

fn check(cases: &[Case<'_>]) {
    for (measure, value, code, range, expected, unit) in cases {
        let reading = read(*measure, value, code, range);
        let rendered = reading.map(|reading| (reading.value.to_string(), reading.unit.to_string()));
        let expected = Ok(((*expected).to_owned(), (*unit).to_owned()));
        assert_eq!(rendered, expected, "{measure:?} {value} {code} {range}");
    }
}

#[test]
fn the_reference_range_decides() {
    check(&[
        (Measure::Glucose, "5.5", "2345-7", "3.9-5.8", "99.1", "mmol/L"),
        (Measure::Glucose, "0.95", "2345-7", "0.70-1.10", "95", "g/L"),
        (Measure::Glucose, "99", "14749-6", "70-99", "99", "mg/dL"),
        (Measure::Glucose, "5.5", "2345-7", "<7.8", "99.1", "mmol/L"),
        (Measure::ArterialCarbonDioxide, "5.3", "2019-8", "4.7-6.0", "39.8", "kPa"),
        (Measure::ArterialCarbonDioxide, "40", "2019-8", "35-45", "40", "mm[Hg]"),
        (Measure::ArterialOxygen, "12.1", "2703-7", "10.6-13.3", "90.8", "kPa"),
        (Measure::Creatinine, "80", "2160-0", "62-106", "0.905", "umol/L"),
        (Measure::Creatinine, "0.09", "2160-0", "0.05-0.11", "1.018", "mmol/L"),
        (Measure::Haemoglobin, "8.9", "718-7", "7.4-9.9", "14.3", "mmol/L"),
        (Measure::Haemoglobin, "14.1", "59260-0", "12-16", "14.1", "g/dL"),
        (Measure::Haemoglobin, "141", "718-7", "120-160", "14.1", "g/L"),
        (Measure::Lactate, "9", "2524-7", "4.5-19.8", "1.0", "mg/dL"),
        (Measure::UreaNitrogen, "5.1", "3094-0", "2.5-7.8", "14.3", "mmol/L"),
        (Measure::Bilirubin, "12", "1975-2", "3-21", "0.7", "umol/L"),
        (Measure::UreaNitrogen, "15", "14937-7", "5-18", "15", "mg/dL"),
        (Measure::UreaNitrogen, "5", "3094-0", "1.8-6.4", "14", "mmol/L"),
        // Newborns: the code decides when the range is ambiguous.
        (Measure::Bilirubin, "18", "1975-2", "0.0-12.0", "18", "mg/dL"),
        (Measure::Glucose, "2.0", "2345-7", "2.2-3.3", "36", "mmol/L"),
        (Measure::Haemoglobin, "18.1", "718-7", "14-22", "18.1", "g/dL"),
        (Measure::Haemoglobin, "10.1", "718-7", "9.5-13.5", "10.1", "g/dL"),
        (Measure::WhiteCells, "900", "6690-2", "4000-11000", "0.9", "/uL"),
        (Measure::Platelets, "3000", "777-3", "150000-400000", "3.0", "/uL"),
        (Measure::Albumin, "7.5", "1751-7", "35-50", "0.75", "g/L"),
    ]);
}

#[test]
fn infers_the_only_possible_unit() {
    check(&[
        (Measure::Potassium, "7.9", "2823-3", "", "7.9", "mmol/L"),
        (Measure::HeartRate, "150", "8867-4", "", "150", "/min"),
        (Measure::SystolicPressure, "82", "8480-6", "", "82", "mm[Hg]"),
        (Measure::BodyTemperature, "38.9", "8310-5", "", "38.9", "Cel"),
        (Measure::BodyTemperature, "101.9", "8310-5", "", "38.8", "[degF]"),
        (Measure::OxygenSaturation, "97", "59408-5", "", "97", "%"),
        (Measure::OxygenSaturation, "0.97", "59408-5", "", "97", "1"),
        (Measure::InspiredOxygen, "0.4", "3150-0", "", "40", "1"),
        (Measure::BodyHeight, "172", "8302-2", "", "172", "cm"),
        (Measure::BodyHeight, "1.72", "8302-2", "", "172", "m"),
        (Measure::ArterialCarbonDioxide, "40", "2019-8", "", "40", "mm[Hg]"),
        (Measure::WhiteCells, "12.5", "6690-2", "", "12.5", "10*9/L"),
        (Measure::WhiteCells, "12500", "6690-2", "", "12.5", "/uL"),
        (Measure::Platelets, "15", "777-3", "", "15", "10*9/L"),
        (Measure::Haemoglobin, "141", "718-7", "", "14.1", "g/L"),
        (Measure::Inr, "2.5", "6301-6", "", "2.5", "{INR}"),
        (Measure::GlasgowComaScale, "15", "9269-2", "", "15", "{score}"),
    ]);
}

#[test]
fn the_property_of_the_code_decides_where_nothing_contradicts() {
    check(&[
        (Measure::Glucose, "99", "2345-7", "", "99", "mg/dL"),
        (Measure::Glucose, "5.5", "14749-6", "", "99.1", "mmol/L"),
        (Measure::Creatinine, "1.1", "2160-0", "", "1.1", "mg/dL"),
        (Measure::Creatinine, "97", "14682-9", "", "1.097", "umol/L"),
        (Measure::Lactate, "4.5", "2524-7", "", "4.5", "mmol/L"),
        (Measure::Lactate, "18", "14118-4", "", "2.0", "mg/dL"),
        (Measure::Haemoglobin, "7.5", "718-7", "", "7.5", "g/dL"),
        (Measure::Haemoglobin, "8.9", "59260-0", "", "14.3", "mmol/L"),
        (Measure::UreaNitrogen, "18", "3094-0", "", "18", "mg/dL"),
    ]);
}

#[test]
fn several_possible_units_are_not_guessed() {
    let cases = [
        (Measure::Glucose, "5.5", "2345-7", ""),
        (Measure::Glucose, "4.1", "2345-7", ""),
        (Measure::Glucose, "99", "14749-6", ""),
        (Measure::ArterialCarbonDioxide, "5.3", "2019-8", ""),
        (Measure::ArterialOxygen, "12", "2703-7", ""),
        (Measure::Lactate, "36", "2524-7", ""),
        (Measure::BodyWeight, "70", "29463-7", ""),
        (Measure::WhiteCells, "350", "6690-2", ""),
        (Measure::OxygenSaturation, "1", "59408-5", ""),
        (Measure::Glucose, "5.5", "2345-7", "normal"),
    ];
    for (measure, value, code, range) in cases {
        let reading = read(measure, value, code, range);
        assert_eq!(reading, Err(MeasureError::Unstated), "{measure:?} {value} {code}");
    }
    assert_eq!(read(Measure::HeartRate, "900", "8867-4", ""), Err(MeasureError::Implausible));
    assert_eq!(read(Measure::Glucose, "90000", "2345-7", ""), Err(MeasureError::Implausible));
    let device = UnitClues { code: (MDC_SYSTEM, "160020"), ..UnitClues::default() };
    let glucose = Measure::Glucose.read(Decimal::from(20), &device);
    assert_eq!(glucose, Err(MeasureError::Unstated));
}

#[test]
fn explicit_unit_takes_precedence() {
    let range = parse_reference_range("3.9-5.8");
    let read = |units: &[&str], default_unit| {
        let clues = UnitClues { units, code: (LOINC_SYSTEM, "2345-7"), range, default_unit };
        Measure::Glucose.read(Decimal::new(55, 1), &clues)
    };
    let reading = |value: i64, tenths: u32, unit: &str| {
        Ok(MeasureReading { value: Decimal::new(value, tenths), unit: unit.into() })
    };
    assert_eq!(read(&["mg%"], None), reading(55, 1, "mg/dL"));
    assert_eq!(read(&["furlong", "MMOL/L"], None), reading(991, 1, "mmol/L"));
    assert!(matches!(read(&["furlong"], Some("mmol/L")), Err(MeasureError::Unit(_))));
    assert_eq!(read(&[], Some("mg/dL")), reading(55, 1, "mg/dL"));
    assert_eq!(read(&["", "N/A"], None), reading(991, 1, "mmol/L"));
    assert_eq!(read(&["\"\""], Some("/min")), reading(991, 1, "mmol/L"));
    let cells = UnitClues { units: &["G/L"], ..UnitClues::default() };
    let white = Measure::WhiteCells.read(Decimal::from(12), &cells).unwrap();
    assert_eq!((white.value, white.unit.as_str()), (Decimal::from(12), "10*9/L"));
}

/// Numbers and text are untrusted input.
#[test]
fn extreme_input_is_rejected_or_plausible() {
    let values = [
        Decimal::MAX,
        Decimal::MIN,
        Decimal::ZERO,
        Decimal::new(1, 28),
        Decimal::new(-1, 28),
        Decimal::new(i64::MAX, 0),
        Decimal::new(55, 1),
    ];
    let units = [
        "",
        "K",
        "Cel",
        "[degF]",
        "[pH]",
        "dB",
        "10*28/L",
        "10*-28/L",
        "Ym3",
        "ng/mL",
        "mol/L",
        "G/L",
        "[in_i]",
        "kPa",
        "10*999999999999",
        "((((",
        "/",
        ".",
        "{}",
        "m-99999999999",
        "1/0",
        "°",
        "×10⁹",
    ];
    let ranges = [None, Some((Some(Decimal::MIN), Some(Decimal::MAX))), Some((None, None))];
    for measure in Measure::ALL {
        for value in values {
            for unit in units {
                for range in ranges {
                    let units = &[unit];
                    let clues = UnitClues {
                        units,
                        range,
                        default_unit: Some(unit),
                        ..UnitClues::default()
                    };
                    if let Ok(reading) = measure.read(value, &clues) {
                        assert!(measure.is_plausible(reading.value), "{measure:?} {value} {unit}");
                    }
                }
            }
        }
    }
}
