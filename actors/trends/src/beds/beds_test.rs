//! Tests of bed forecasts on synthetic wards with known results.

use super::*;

/// Builds the history of a ward in which two patients arrive at 10:00 each day and stay for three
/// days.
fn ward(weeks: i64) -> (Vec<Stay>, i64) {
    let now = weeks * WEEK + 12;
    let days = 0..=weeks * 7;
    let stays = days.flat_map(|day| {
        let from = day * DAY + 10;
        let until = Some(from + 3 * DAY).filter(|until| *until <= now);
        [Stay { from, until }; 2]
    });
    (stays.collect(), now)
}

#[test]
fn steady_ward_is_forecast_to_remain_steady() {
    let (stays, now) = ward(12);
    let ward = Ward::learn(&stays, now).unwrap();
    assert_eq!(ward.patients(), 6);
    let ahead = ward.forecast_hours(&WhatIf { beds: 8, arrivals: 1.0, hours: 168 });
    let last = ahead.last().unwrap();
    assert_eq!((ahead.len(), last.hour), (168, now + 168));
    // Two arrivals per day, each for three days, give six patients.
    assert!((last.patients - 6.0).abs() < 0.6, "{last:?}");
    assert!(last.low <= 6 && last.high >= 6 && last.chance_of_waiting < 0.25, "{last:?}");
}

#[test]
fn fewer_beds_and_more_arrivals_make_people_wait() {
    let (stays, now) = ward(12);
    let ward = Ward::learn(&stays, now).unwrap();
    let waiting = |beds, arrivals| {
        let ahead = ward.forecast_hours(&WhatIf { beds, arrivals, hours: 96 });
        ahead.last().map(|hour| (hour.chance_of_waiting, hour.waiting)).unwrap()
    };
    let (usual, fewer, more) = (waiting(8, 1.0), waiting(4, 1.0), waiting(8, 1.5));
    assert!(fewer.0 > usual.0 + 0.3 && fewer.1 > usual.1, "{usual:?} {fewer:?}");
    assert!(more.0 > usual.0 + 0.2 && more.1 > usual.1, "{usual:?} {more:?}");
    // Without new arrivals, the ward is empty once the last current patient has left.
    assert!(waiting(0, 0.0).1 < 0.01);
}

#[test]
fn backtest_reports_interval_coverage() {
    let (stays, now) = ward(12);
    let trial = Ward::run_backtest(&stays, now);
    assert_eq!((trial.days, trial.within), (28, 28), "as regular as this none is wrong");
}

#[test]
fn insufficient_history_is_rejected() {
    let (stays, now) = ward(12);
    assert_eq!(Ward::learn(&stays[..4], now), Err(BedsError::TooFew { ended: 4, hours: now - 10 }));
    assert_eq!(Ward::run_backtest(&stays[..4], now), BedsBacktest::default());
}

#[test]
fn patient_with_longest_stay_is_still_expected_to_leave() {
    let (mut stays, now) = ward(12);
    stays.push(Stay { from: 0, until: None });
    let ward = Ward::learn(&stays, now).unwrap();
    let ahead = ward.forecast_hours(&WhatIf { beds: 8, arrivals: 0.0, hours: 336 });
    let last = ahead.last().unwrap().patients;
    assert!(last > 0.0 && last < 1.0, "{last}");
}
