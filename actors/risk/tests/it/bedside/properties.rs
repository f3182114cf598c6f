//! Property tests: ranges are well formed, removing an input never narrows the range, and a sicker
//! patient never scores fewer points.

use actors_risk::bedside::{self, Inputs, RespiratorySupport, SCORES};
use proptest::prelude::*;
use rust_decimal::Decimal;
use schema_types::measure::Measure;

use super::people::{adult, child};

/// The healthy and the worst value of each measure, in tenths.
const WORSE: &[(Measure, i64, i64)] = &[
    (Measure::ArterialOxygen, 1_200, 300),
    (Measure::Platelets, 3_000, 50),
    (Measure::Bilirubin, 3, 250),
    (Measure::MeanPressure, 950, 200),
    (Measure::SystolicPressure, 1_300, 600),
    (Measure::DiastolicPressure, 800, 300),
    (Measure::GlasgowComaScale, 150, 30),
    (Measure::Consciousness, 0, 40),
    (Measure::Creatinine, 5, 80),
    (Measure::UreaNitrogen, 80, 900),
    (Measure::Inr, 9, 80),
    (Measure::Haemoglobin, 150, 50),
    (Measure::Lactate, 5, 200),
    (Measure::InspiredOxygen, 210, 1_000),
];

/// Builds a patient with the given severity, in percent, for each measure.
fn ill(baseline: Inputs, degrees: &[i64]) -> Inputs {
    let measures = WORSE.iter().zip(degrees);
    measures.fold(baseline, |inputs, ((measure, well, worst), degree)| {
        let tenths = well + (worst - well) * degree / 100;
        inputs.with(*measure, Decimal::new(tenths, 1))
    })
}

fn degrees() -> impl Strategy<Value = Vec<i64>> {
    proptest::collection::vec(0..=100_i64, WORSE.len())
}

fn support() -> impl Strategy<Value = Option<RespiratorySupport>> {
    proptest::sample::select(vec![
        None,
        Some(RespiratorySupport::None),
        Some(RespiratorySupport::Oxygen),
        Some(RespiratorySupport::HighFlow),
        Some(RespiratorySupport::Invasive),
    ])
}

/// Pairs of a measure and the measure that scores use as its fallback. To remove an input, a test
/// must remove both.
const STAND_INS: &[(Measure, Measure)] = &[
    (Measure::ArterialOxygen, Measure::OxygenSaturation),
    (Measure::InspiredOxygen, Measure::OxygenFlow),
    (Measure::MeanPressure, Measure::SystolicPressure),
];

fn forget(inputs: &mut Inputs, measure: Measure) {
    inputs.values.remove(&measure);
    for (_, stand_in) in STAND_INS.iter().filter(|(missing, _)| *missing == measure) {
        inputs.values.remove(stand_in);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 512, failure_persistence: None, ..ProptestConfig::default()
    })]

    #[test]
    fn removing_an_input_only_widens_the_range(
        degrees in degrees(), support in support(), forgotten in 0..WORSE.len(), is_child: bool,
    ) {
        let baseline = if is_child { child() } else { adult() };
        let known = ill(Inputs { respiratory_support: support, ..baseline }, &degrees);
        let mut less = known.clone();
        forget(&mut less, WORSE[forgotten].0);
        let mut nothing_coded = known.clone();
        nothing_coded.comorbidities = None;
        nothing_coded.vasoactives = None;
        nothing_coded.respiratory_support = None;
        nothing_coded.urine_rate_12_hours = None;
        for score in SCORES {
            let Some(points) = score(&known).points else { continue };
            prop_assert!(points.low <= points.high);
            for fewer in [&less, &nothing_coded] {
                let result = score(fewer);
                let wider = result.points.unwrap();
                let is_wider = wider.low <= points.low && points.high <= wider.high;
                prop_assert!(is_wider, "{}: {points:?} -> {wider:?}", result.score.id);
                prop_assert_eq!(result.is_complete(), result.missing.is_empty());
            }
        }
    }

    #[test]
    fn a_sicker_patient_never_scores_fewer_points(
        before in degrees(), after in degrees(), support in support(), is_child: bool,
    ) {
        let baseline = if is_child { child() } else { adult() };
        let baseline = Inputs { respiratory_support: support, ..baseline };
        let worse: Vec<i64> = before.iter().zip(&after).map(|(a, b)| *a.max(b)).collect();
        let (first, second) = (ill(baseline.clone(), &before), ill(baseline, &worse));
        for (first, second) in bedside::all(&first).iter().zip(bedside::all(&second)) {
            let (Some(first), Some(points)) = (first.points, second.points) else { continue };
            let is_more = first.low <= points.low && first.high <= points.high;
            prop_assert!(is_more, "{}: {first:?} -> {points:?}", second.score.id);
        }
    }
}
