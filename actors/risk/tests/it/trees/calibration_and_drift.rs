//! Tests of calibration and drift with numbers that can be checked by hand.

use actors_risk::trees::limits::{DRIFT_CHANGED, DRIFT_WATCH};
use actors_risk::trees::{Drift, Outcomes, Tally, drift};
use proptest::prelude::{prop_assert, proptest};

use super::{SMALL, TINY, read, seeded};

fn near(found: f64, expected: f64) {
    assert!((found - expected).abs() < 1e-9, "{found} is not {expected}");
}

#[test]
fn platt_is_a_logistic_curve_of_the_margin() {
    // 1.5 * 2 - 1 = 2 at the highest leaf, and 1 / (1 + e^-2) = 0.8808.
    let model = read(&TINY.replace("platt 1 0", "platt 2 -1"));
    near(model.predict(&[Some(130.0)]).calibrated, 0.880_797_077_977_882_3);
    near(model.predict(&[Some(130.0)]).probability, 0.817_574_476_193_643_6);
}

#[test]
fn isotonic_is_linear_between_points_and_flat_outside() {
    let points = "isotonic 3\npoint -1 0.1\npoint 0 0.1\npoint 1 0.5";
    let model = read(&TINY.replace("platt 1 0", points));
    near(model.predict(&[Some(80.0)]).calibrated, 0.1);
    near(model.predict(&[Some(100.0)]).calibrated, 0.1);
    near(model.predict(&[Some(130.0)]).calibrated, 0.5);
    let halfway = read(&TINY.replace("platt 1 0", "isotonic 2\npoint 1 0.2\npoint 2 0.6"));
    near(halfway.predict(&[Some(130.0)]).calibrated, 0.4);
}

/// Returns the drift after recording the given number of patients for each value.
fn counted(groups: &[(Option<f64>, u32)]) -> Drift {
    let model = read(TINY);
    let mut tally = Tally::new(&model);
    for (value, count) in groups {
        let prediction = model.predict(&[*value]);
        for _ in 0..*count {
            tally.add(&model, &[*value], &prediction);
        }
    }
    drift(&model, &tally).unwrap()
}

#[test]
fn drift_is_detected_only_when_the_population_changes() {
    // The training distribution: 100 missing, 200 up to 60, 300 up to 90 and 400 above 90.
    let same = [(None, 100), (Some(60.0), 200), (Some(90.0), 300), (Some(91.0), 400)];
    near(counted(&same).features[0].unwrap(), 0.0);
    // The proportions 0.1, 0.2, 0.3, 0.4 become 0.1, 0.2, 0.4, 0.3. The index is 0.1 * ln(4/3) +
    // -0.1 * ln(3/4) = 0.0575, or slightly less after smoothing.
    let moved = [(None, 100), (Some(60.0), 200), (Some(90.0), 400), (Some(91.0), 300)];
    let found = counted(&moved).features[0].unwrap();
    assert!((found - 0.0575).abs() < 1e-3 && found < DRIFT_WATCH, "{found}");
    // A sensor that is no longer connected.
    let found = counted(&[(None, 1_000)]).features[0].unwrap();
    assert!(found > DRIFT_CHANGED && found.is_finite(), "{found}");
    assert_eq!(counted(&[(None, 499)]).features, [None], "insufficient data");
}

#[test]
fn observed_and_expected_outcomes_are_counted() {
    let model = read(TINY);
    let mut tally = Tally::new(&model);
    assert_eq!(drift(&model, &tally).unwrap().happened_per_foretold, None);
    for place in 0..100 {
        tally.record_outcome(0.2, place < 30);
    }
    let found = drift(&model, &tally).unwrap();
    near(found.happened_per_foretold.unwrap(), 1.5);
    let expected = Outcomes { known: 100, happened: 30, foretold_millionths: 20_000_000 };
    assert_eq!(found.outcomes, expected);
    let mut both = Tally::new(&model);
    assert!(both.merge(&tally) && both.merge(&tally));
    assert_eq!(drift(&model, &both).unwrap().outcomes.happened, 60);
    let other = read(SMALL);
    assert!(!both.merge(&Tally::new(&other)), "counts of another model");
    assert_eq!(drift(&other, &both), None);
}

proptest! {
    #![proptest_config(seeded(50))]

    #[test]
    fn the_stability_index_is_never_negative(
        low in 0_u32..800, middle in 0_u32..800, high in 500_u32..800,
    ) {
        let found = counted(&[(Some(10.0), low), (Some(70.0), middle), (Some(99.0), high)]);
        let index = found.features[0].unwrap();
        prop_assert!((0.0..20.0).contains(&index), "{index}");
    }
}
