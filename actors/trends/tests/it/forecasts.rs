//! Tests of forecasts on synthetic series with known behaviour.

use actors_trends::forecast::{Forecast, ForecastError, Method, forecast};
use actors_trends::{Series, SeriesError, Step};

use crate::{Chance, date, days};

const WEEK: [f64; 7] = [30.0, 26.0, 24.0, 23.0, 25.0, 14.0, 12.0];

fn assert_ordered(forecast: &Forecast) {
    for point in &forecast.points {
        let bounds = [point.low95, point.low80, point.expected, point.high80, point.high95];
        assert!(bounds.is_sorted(), "{point:?}");
    }
}

#[test]
fn repeating_week_selects_the_naive_forecast() {
    let series = days(WEEK.repeat(10));
    let forecast = forecast(&series, 14).unwrap();
    assert_eq!(forecast.method, Method::SeasonalNaive);
    assert!(!forecast.is_better_than_naive);
    let expected: Vec<f64> = forecast.points.iter().map(|point| point.expected).collect();
    assert_eq!(expected, WEEK.repeat(2));
    assert_eq!(forecast.points[0].at_index, 70);
    assert_eq!(series.time_of(70), date(2024, 3, 11));
}

#[test]
fn noise_is_smoothed_and_intervals_have_expected_coverage() {
    let mut chance = Chance(7);
    let mut draw = || WEEK.map(|mean| chance.count(mean)).to_vec();
    let (mut inside80, mut inside95, mut all) = (0, 0, 0);
    for _ in 0..12 {
        let series = days((0..40).flat_map(|_| draw()).collect());
        let later: Vec<f64> = (0..2).flat_map(|_| draw()).collect();
        let forecast = forecast(&series, 14).unwrap();
        assert!(forecast.error_ratio_to_naive < 0.85, "{forecast:?}");
        assert_ordered(&forecast);
        for (point, observed) in forecast.points.iter().zip(later) {
            all += 1;
            inside80 += usize::from((point.low80..=point.high80).contains(&observed));
            inside95 += usize::from((point.low95..=point.high95).contains(&observed));
        }
    }
    println!("80 %: {inside80} of {all}, 95 %: {inside95} of {all}");
    assert!((72..=90).contains(&(inside80 * 100 / all)));
    assert!(inside95 * 100 / all >= 90);
}

#[test]
fn forecast_is_between_zero_and_capacity() {
    let mut chance = Chance(3);
    let falling = (0..60).map(|day| (30.0 - f64::from(day) / 2.0 + 3.0 * chance.next()).max(0.0));
    let forecast_low = forecast(&days(falling.collect()), 30).unwrap();
    assert!(forecast_low.points.iter().all(|point| point.low95 >= 0.0));
    let rising = (0..60).map(|day| (f64::from(day) / 2.0 + 3.0 * chance.next()).min(30.0));
    let beds = days(rising.collect()).with_capacity(30.0);
    let forecast_high = forecast(&beds, 30).unwrap();
    assert!(forecast_high.points.iter().all(|point| point.high95 <= 30.0));
    assert_ordered(&forecast_low);
    assert_ordered(&forecast_high);
}

#[test]
fn missing_values_are_not_treated_as_zero() {
    let mut values: Vec<Option<f64>> = WEEK.repeat(12).into_iter().map(Some).collect();
    for gap in [3, 20, 21, 22, 50, 83] {
        values[gap] = None;
    }
    let series = Series::counts("beds", date(2024, 1, 1), Step::Day, values).unwrap();
    let forecast = forecast(&series, 7).unwrap();
    for (point, usual) in forecast.points.iter().zip(WEEK) {
        assert!((point.expected - usual).abs() < 0.5, "{point:?}");
    }
}

#[test]
fn short_series_are_forecast_without_seasonality_or_rejected() {
    let forecast_short = forecast(&days(vec![5.0, 6.0, 4.0, 5.0, 7.0, 5.0, 6.0, 5.0, 4.0]), 3);
    let forecast_short = forecast_short.unwrap();
    assert_eq!(forecast_short.period, 1);
    assert!(forecast_short.points.iter().all(|point| (3.0..8.0).contains(&point.expected)));
    assert_ordered(&forecast_short);
    let refused = forecast(&days(vec![5.0, 6.0]), 3);
    assert_eq!(refused, Err(ForecastError::TooShort { known: 2 }));
    let refused = forecast(&days(WEEK.repeat(4)), 0);
    assert_eq!(refused, Err(ForecastError::Horizon { steps: 0 }));
}

#[test]
fn intervals_widen_for_steps_without_backtest_errors() {
    let mut chance = Chance(11);
    let values = (0..30).map(|month| Some(100.0 + chance.count(20.0) + f64::from(month)));
    let series = Series::counts("visits", date(2023, 1, 1), Step::Month, values.collect());
    let forecast = forecast(&series.unwrap(), 24).unwrap();
    let width = |at: usize| forecast.points[at].high80 - forecast.points[at].low80;
    assert!(width(0) > 0.0 && width(23) > width(0));
}

#[test]
fn invalid_series_values_are_rejected() {
    let series = |values| Series::counts("x", date(2024, 1, 1), Step::Hour, values);
    assert_eq!(series(Vec::new()), Err(SeriesError::Empty));
    let odd = series(vec![Some(1.0), Some(f64::NAN)]);
    assert_eq!(odd, Err(SeriesError::NotFinite { at_index: 1 }));
}
