//! Tests that values are classified against their reference ranges as the laboratory intended, or
//! not at all.

use super::*;
use crate::clinical::{Code, ObservationStatus, Provenance, ResultDetails};
use crate::ids::ObservationId;
use crate::time::Timestamp;

/// Classifies a value as sent, for example `<0.5 mmol/L`, against its range.
fn evaluated(measure: Measure, input: &str, range: &str) -> Option<ReferenceStanding> {
    let (number, unit) = input.split_once(' ').unwrap_or((input, ""));
    let digits = number.trim_start_matches(['<', '>', '=']);
    let value: Decimal = digits.parse().unwrap();
    let bound = Bound::from_sign(&number[..number.len() - digits.len()]).unwrap();
    ReferenceStanding::of(&Observation {
        id: ObservationId::new("o"),
        code: Code::default(),
        category: String::new(),
        measured: Some((measure, measure.normalise(value, unit).unwrap())),
        value: ObservationValue::Quantity(Quantity { value, unit: unit.to_owned() }),
        effective_at: Timestamp::default(),
        status: ObservationStatus::Final,
        device: None,
        encounter: None,
        provenance: Provenance::default(),
        issues: Vec::new(),
        details: ResultDetails {
            bound,
            reference_range: range.to_owned(),
            ..ResultDetails::default()
        },
    })
}

#[test]
fn value_is_classified_by_its_own_range() {
    use RangeStanding::{Above, Below, Unknown, Within};
    let cases = [
        (Measure::Potassium, "5.9 mmol/L", "3.5-5.1", Some(Above)),
        (Measure::Potassium, "3.4 mmol/L", "3.5 - 5.1 mmol/L", Some(Below)),
        (Measure::Potassium, "5.1 mmol/L", "3.5-5.1", Some(Within)),
        (Measure::Potassium, "5.1 mmol/L", "<5.1", Some(Above)),
        (Measure::Potassium, "5.1 mmol/L", "<=5.1", Some(Within)),
        // Exactly on the bound in the unit sent; after conversion it would be outside the range.
        (Measure::Glucose, "5.8 mmol/L", "3.9-5.8", Some(Within)),
        (Measure::Glucose, "95 mg/dL", "3.9-5.8 mmol/L", Some(Within)),
        (Measure::Glucose, "180 mg/dL", "3.9-5.8 mmol/L", Some(Above)),
        // The range is in a different unit from the value, and the range text does not name that
        // unit.
        (Measure::Glucose, "95 mg/dL", "3.9-5.8", None),
        (Measure::Glucose, "5.2 mmol/L", "70-99", None),
        (Measure::Haemoglobin, "109 g/L", "115-165", Some(Below)),
        (Measure::Haemoglobin, "109 g/L", "11.5-16.5", None),
        (Measure::Creatinine, "148 umol/L", "45-84", Some(Above)),
        (Measure::Potassium, "5.9 mmol/L", "3.5-5.1 kg", None),
        (Measure::Potassium, "5.9 mmol/L", "M: 3.5-5.1 F: 3.4-5.0", None),
        (Measure::Potassium, "5.9 mmol/L", "", None),
        // Values with a comparator.
        (Measure::Bilirubin, "<0.2 mg/dL", "0-1.2", Some(Within)),
        (Measure::Potassium, "<3.6 mmol/L", "3.5-5.1", Some(Unknown)),
        (Measure::Potassium, "<3.5 mmol/L", "3.5-5.1", Some(Below)),
        (Measure::Lactate, ">15 mmol/L", "0.5-2.2", Some(Above)),
        (Measure::Lactate, ">2 mmol/L", "0.5-2.2", Some(Unknown)),
    ];
    for (measure, input, range, expected) in cases {
        let standing = evaluated(measure, input, range).map(|evaluated| evaluated.standing);
        assert_eq!(standing, expected, "{input} {range}");
    }
}

#[test]
fn bounds_are_in_the_unit_of_the_measure() {
    let bounds = |measure, input, range| {
        let evaluated = evaluated(measure, input, range).unwrap();
        [evaluated.low, evaluated.high].map(|bound| bound.map(|bound| bound.to_string()))
    };
    let of = |low: &str, high: &str| [Some(low.to_owned()), Some(high.to_owned())];
    assert_eq!(bounds(Measure::Haemoglobin, "109 g/L", "115-165"), of("11.5", "16.5"));
    assert_eq!(bounds(Measure::Potassium, "4 mmol/L", "3.5-5.1"), of("3.5", "5.1"));
    assert_eq!(bounds(Measure::Lactate, "1 mmol/L", "<2.0"), [None, Some("2.0".to_owned())]);
}
