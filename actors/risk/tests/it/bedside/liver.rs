//! Tests of MELD and its successors: published limits, worked examples and missing inputs.

use actors_risk::bedside::{self, Inputs, Points};
use rust_decimal::Decimal;
use schema_types::measure::Measure;
use schema_types::patient::AdministrativeSex;

use super::people::{adult, total};
use crate::chart::decimal;

/// Creatinine, bilirubin, INR, sodium, albumin; then MELD, MELD-Na, and MELD 3.0 of men and women.
/// Calculated with logarithms of double precision in another language.
const EXAMPLES: &str = "\
1 1 1 137 3.5 6 6 6 7
2 3 1.8 130 3.5 24 28 28 29
0.4 0.3 0.9 150 5 6 6 6 7
4 10 3 125 1.5 40 40 42 43
4.1 10 3 124 1.4 40 40 42 43
3 10 3 125 2 38 39 42 43
9 40 8 120 1 40 40 53 54
2.7 1.5 1.1 135 3 19 20 21 23
1.65 16.5 2.0 139 2.8 30 30 31 33
3.16 18.3 3.7 135 2.1 40 40 43 45
1.63 29.9 2.4 137 2.8 34 34 36 37
3.41 4.9 2.9 136 2.5 36 36 35 37
0.67 23.4 1.4 138 1.3 22 22 27 28
4.03 24.8 1.7 139 3.6 38 38 38 39
4.47 21.5 3.8 132 3.6 40 40 45 46
3.14 28.9 1.3 131 1.5 33 34 36 37
1.2 6.8 3.9 133 3.8 31 32 31 32
4.36 12.9 3.5 138 2.4 40 40 41 42
3.17 17.7 3.7 141 4.2 40 40 43 45
0.73 8.7 2.8 142 1.7 26 26 29 30
4.39 29.0 3.7 138 1.5 40 40 45 46
3.48 19.1 4.0 128 2.1 40 40 45 46
0.88 25.7 4.0 122 2.3 34 36 36 37
0.89 27.0 1.0 133 3.7 19 22 21 22
4.44 1.7 2.8 121 2.4 33 36 38 39
3.18 16.7 3.8 128 2.9 40 40 44 46
4.99 9.6 1.1 139 3.0 29 29 29 31
4.78 29.2 1.8 128 1.7 39 39 39 40
0.79 26.1 1.9 124 4.2 26 32 27 28
2.26 14.0 2.5 140 4.1 34 34 35 37";

fn person(values: &[&str]) -> Inputs {
    let measures =
        [Measure::Creatinine, Measure::Bilirubin, Measure::Inr, Measure::Sodium, Measure::Albumin];
    let pairs = measures.into_iter().zip(values);
    pairs.fold(adult(), |inputs, (measure, value)| inputs.with(measure, decimal(value)))
}

#[test]
fn examples() {
    for line in EXAMPLES.lines() {
        let fields: Vec<&str> = line.split(' ').collect();
        let man = person(&fields);
        let woman = Inputs { sex: Some(AdministrativeSex::Female), ..man.clone() };
        let totals = [
            total(bedside::meld, &man),
            total(bedside::meld_na, &man),
            total(bedside::meld_3, &man),
            total(bedside::meld_3, &woman),
        ];
        let expected = fields.iter().skip(5).map(|points| points.parse().unwrap());
        let expected: Vec<Points> =
            expected.map(|points| Points { low: points, high: points }).collect();
        assert_eq!(totals.as_slice(), expected, "{line}");
    }
}

#[test]
fn dialysis_counts_as_the_highest_creatinine() {
    let dialysed = Inputs { was_dialysed_twice_in_week: Some(true), ..adult() };
    let highest = adult().with(Measure::Creatinine, Decimal::from(9));
    for score in [bedside::meld, bedside::meld_na, bedside::meld_3] {
        assert_eq!(total(score, &dialysed), total(score, &highest));
        let unknown = Inputs { was_dialysed_twice_in_week: None, ..adult() };
        let range = Points { low: total(score, &adult()).low, high: total(score, &dialysed).high };
        assert_eq!(total(score, &unknown), range);
    }
}

#[test]
fn unknown_sex_gives_a_range_covering_both_sexes() {
    let unknown = Inputs { sex: Some(AdministrativeSex::Other), ..adult() };
    let result = bedside::meld_3(&unknown);
    assert_eq!(result.points, Some(Points { low: 6, high: 7 }));
    let missing: Vec<_> = result.missing.iter().map(|missing| missing.input).collect();
    assert_eq!(missing, ["sex"]);
    let adolescent = Inputs { age_months: Some(14 * 12), ..unknown };
    assert_eq!(total(bedside::meld_3, &adolescent), Points { low: 7, high: 7 });
}
