//! Measures forecast accuracy on real hospital data. Each forecast uses only earlier values.

use std::collections::BTreeMap;

use actors_trends::Series;
use actors_trends::forecast::{Method, forecast};
use actors_trends::table::{DuplicateRows, TableOptions, read};

use crate::corpus;

/// Accuracy statistics accumulated over many forecasts.
#[derive(Debug, Default)]
struct Reached {
    /// Sums of errors, each scaled by the seasonal naive error on the training data (for the mean
    /// absolute scaled error, MASE).
    scaled: f64,
    scaled_naive: f64,
    forecasts: f64,
    inside80: f64,
    inside95: f64,
    values: f64,
    methods: BTreeMap<Method, usize>,
}

/// The schedule of forecasts for a series.
#[derive(Debug, Clone, Copy)]
struct Plan {
    /// The number of values before the first forecast.
    first: usize,
    /// The number of steps between forecasts.
    stride: usize,
    horizon: usize,
    /// The number of most recent values available to each forecast.
    known: usize,
}

impl Reached {
    fn add(&mut self, series: &Series, plan: Plan) {
        let Plan { first, stride, horizon, known: past } = plan;
        let values = series.values();
        let period = series.step().period();
        for at in (first..=values.len() - horizon).step_by(stride) {
            let known = &values[at.saturating_sub(past)..at];
            let start = series.time_of(at - known.len());
            let known_series =
                Series::counts("known", start, series.step(), known.to_vec()).unwrap();
            let forecast = forecast(&known_series, horizon).unwrap();
            let changes = known.iter().zip(&known[period..]);
            let changes =
                changes.filter_map(|(before, value)| Some(((*value)? - (*before)?).abs()));
            let changes: Vec<f64> = changes.collect();
            let unit = changes.iter().sum::<f64>() / changes.len() as f64;
            let later = values[at..at + horizon].iter().enumerate();
            let later: Vec<_> = later.filter_map(|(step, value)| Some((step, (*value)?))).collect();
            if later.is_empty() || unit <= 0.0 {
                continue;
            }
            let (mut errors, mut naive_errors) = (0.0, 0.0);
            for (step, observed) in &later {
                let point = forecast.points[*step];
                errors += (point.expected - observed).abs();
                let naive = known[known.len() - period + step % period].unwrap_or(0.0);
                naive_errors += (naive - observed).abs();
                self.values += 1.0;
                self.inside80 += f64::from((point.low80..=point.high80).contains(observed));
                self.inside95 += f64::from((point.low95..=point.high95).contains(observed));
            }
            self.scaled += errors / later.len() as f64 / unit;
            self.scaled_naive += naive_errors / later.len() as f64 / unit;
            self.forecasts += 1.0;
            *self.methods.entry(forecast.method).or_default() += 1;
        }
    }

    /// Returns the MASE of the forecasts, the MASE of the naive forecast, and the coverage of the
    /// 80% and 95% intervals.
    fn figures(&self, what: &str) -> [f64; 4] {
        let figures = [
            self.scaled / self.forecasts,
            self.scaled_naive / self.forecasts,
            self.inside80 / self.values,
            self.inside95 / self.values,
        ];
        let [scaled, naive, inside80, inside95] = figures;
        println!(
            "{what}: MASE {scaled:.3}, naive {naive:.3}, inside 80 %: {inside80:.3}, 95 %: \
             {inside95:.3}, {} forecasts, {:?}",
            self.forecasts, self.methods
        );
        figures
    }
}

/// Forecasts once a week over the last three years, each time from two years of daily values.
#[schema_testing::requires(corpus)]
#[test]
fn intensive_care_beds_of_germany() {
    let path = "hospital-ops/rki-Intensivregister_Deutschland_Kapazitaeten.csv.gz";
    let bytes = corpus(path);
    let choice = TableOptions {
        count: Some("intensivbetten_belegt"),
        area: Some("behandlungsgruppe_level_2"),
        ..TableOptions::default()
    };
    let groups = read(&bytes, &choice).unwrap();
    for (horizon, most) in [(7, [0.71, 0.79, 0.73]), (14, [0.9, 0.95, 0.89])] {
        for (group, most) in groups.iter().zip(most) {
            let mut reached = Reached::default();
            reached.add(group, Plan { first: 1_205, stride: 7, horizon, known: 730 });
            let what = format!("{}, {horizon} days", group.name());
            let [scaled, naive, inside80, inside95] = reached.figures(&what);
            assert!(scaled <= most && scaled < naive, "{what}");
            assert!((0.75..=0.85).contains(&inside80), "{what}");
            assert!(inside95 >= 0.9, "{what}");
        }
    }
}

/// Forecasts three months ahead for each organisation, from two years of monthly values.
#[schema_testing::requires(corpus)]
#[test]
fn emergency_admissions_in_england() {
    let bytes = corpus("hospital-ops/nhs-ae-attendances.csv.gz");
    let choice = TableOptions {
        count: Some("admissions"),
        area: Some("org_code"),
        doubled: DuplicateRows::AddUp,
        ..TableOptions::default()
    };
    let mut reached = Reached::default();
    for organisation in read(&bytes, &choice).unwrap() {
        let has_all = organisation.values().len() == 36
            && organisation.values().iter().all(|value| value.is_some_and(|value| value > 0.0));
        if has_all {
            reached.add(&organisation, Plan { first: 24, stride: 1, horizon: 3, known: 36 });
        }
    }
    let [scaled, _, inside80, inside95] = reached.figures("admissions, 3 months");
    assert!(scaled <= 0.81);
    assert!((0.75..=0.85).contains(&inside80));
    assert!(inside95 >= 0.9);
}

/// Forecasts four weeks ahead for each state, from two years of weekly values. The uncertain onset
/// of an epidemic makes this the hardest case.
#[schema_testing::requires(corpus)]
#[test]
fn influenza_admissions_in_the_united_states() {
    let path = "surveillance/cdc-target-hospital-admissions.csv.gz";
    let bytes = corpus(path);
    let choice = TableOptions { area: Some("location_name"), ..TableOptions::default() };
    let mut reached = Reached::default();
    for state in read(&bytes, &choice).unwrap() {
        reached.add(&state, Plan { first: 104, stride: 19, horizon: 4, known: 230 });
    }
    let [scaled, naive, inside80, _] = reached.figures("influenza, 4 weeks");
    assert!(scaled < naive);
    assert!(inside80 >= 0.7);
}
