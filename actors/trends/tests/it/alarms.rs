//! Tests of outbreak detection against published test vectors, the R package `surveillance` and
//! synthetic outbreaks.

use actors_trends::alarms::{AlarmError, CheckedStep, Method, Settings};
use actors_trends::{Series, Step};

use crate::vectors::{
    FARRINGTON_THRESHOLDS, FLEXIBLE, FLEXIBLE_EXPECTED, RARE, RARE_FARRINGTON_THRESHOLDS,
    RARE_FLEXIBLE, WEEKS,
};
use crate::{Chance, date, days};

const COUNTS: [f64; 18] =
    [3.0, 5.0, 2.0, 4.0, 6.0, 3.0, 4.0, 5.0, 2.0, 3.0, 4.0, 12.0, 5.0, 4.0, 15.0, 16.0, 4.0, 3.0];

/// Settings that match `surveillance`, which has no minimum standard deviation by default.
const AS_IN_R: Settings =
    Settings { deviation_min: 0.0, cusum_slack: 0.5, cusum_sum_max: 5.0, false_alarms: 0.05 };

fn close(found: f64, expected: f64) -> bool {
    (found - expected).abs() <= 6e-5 * expected.abs().max(1.0)
}

fn alarms(checked: &[CheckedStep]) -> Vec<usize> {
    // The test vectors number steps from 1.
    checked.iter().filter(|one| one.is_alarm()).map(|one| one.at_index + 1).collect()
}

#[test]
fn ears_thresholds_match_r_surveillance() {
    let cases: [(Method, &[f64], &[usize]); 3] = [
        (
            Method::C1,
            &[
                8.0141, 8.2998, 8.3374, 8.0141, 8.0141, 15.0738, 15.0927, 15.0927, 21.865, 25.9874,
                25.6711,
            ],
            &[12],
        ),
        (
            Method::C2,
            &[8.0141, 8.2998, 8.3374, 8.0141, 8.0141, 15.0738, 15.0927, 15.0927, 21.865],
            &[12, 16],
        ),
        (
            Method::C3AsInSurveillance,
            &[14.9322, 1.5314, 0.5314, 21.5704, 15.6464, 0.0, 0.9615],
            &[13, 14, 16, 17, 18],
        ),
    ];
    for (method, thresholds, expected) in cases {
        let checked = method.check(&days(COUNTS.to_vec()), &AS_IN_R).unwrap();
        assert_eq!(checked.len(), thresholds.len(), "{method:?}");
        for (found, expected) in checked.iter().zip(thresholds) {
            assert!(close(found.threshold, *expected), "{method:?} {found:?} {expected}");
        }
        assert_eq!(alarms(&checked), expected, "{method:?}");
    }
}

/// The test statistic of the EARS C3 method is 4.5385 in steps 12 to 14, 2.0682 in 15, 4.4363 in 16
/// and 17, and 2.3680 in 18.
#[test]
fn c3_signals_immediately_and_persists() {
    let checked = Method::C3.check(&days(COUNTS.to_vec()), &AS_IN_R).unwrap();
    assert_eq!(alarms(&checked), [12, 13, 14, 15, 16, 17, 18]);
}

fn weeks(counts: &[u16]) -> Series {
    let values = counts.iter().map(|count| Some(f64::from(*count))).collect();
    Series::counts("cases", date(2016, 1, 4), Step::Week, values).unwrap()
}

fn from_week_299(method: Method, counts: &[u16]) -> Vec<CheckedStep> {
    let mut checked = method.check(&weeks(counts), &AS_IN_R).unwrap();
    checked.retain(|one| one.at_index >= 299);
    checked
}

#[test]
fn farrington_thresholds_match_r_surveillance() {
    let checked = from_week_299(Method::Farrington, &WEEKS);
    assert_eq!(checked.len(), FARRINGTON_THRESHOLDS.len());
    for (found, expected) in checked.iter().zip(FARRINGTON_THRESHOLDS) {
        assert!(close(found.threshold, expected), "{found:?} {expected}");
    }
    assert_eq!(alarms(&checked), [330, 362, 363, 384]);
    let rare = from_week_299(Method::Farrington, &RARE);
    assert_eq!(rare.len(), RARE_FARRINGTON_THRESHOLDS.len());
    for (found, (week, threshold)) in rare.iter().zip(RARE_FARRINGTON_THRESHOLDS) {
        assert!(found.at_index == week && close(found.threshold, threshold), "{found:?}");
    }
}

#[test]
fn farrington_flexible_thresholds_match_r_surveillance() {
    let checked = from_week_299(Method::FarringtonFlexible, &WEEKS);
    assert_eq!(checked.len(), FLEXIBLE.len());
    for (found, (expected, threshold)) in checked.iter().zip(FLEXIBLE_EXPECTED.iter().zip(FLEXIBLE))
    {
        assert!(close(found.expected, *expected), "{found:?} {expected}");
        assert!(close(found.threshold, threshold), "{found:?} {threshold}");
    }
    assert_eq!(alarms(&checked), [330, 362, 363]);
    let rare = from_week_299(Method::FarringtonFlexible, &RARE);
    assert_eq!(rare.len(), RARE_FLEXIBLE.len());
    for (found, (week, expected, threshold)) in rare.iter().zip(RARE_FLEXIBLE) {
        assert_eq!(found.at_index, week);
        assert!(close(found.expected, expected) && close(found.threshold, threshold), "{found:?}");
    }
}

#[test]
fn alarm_reports_series_time_and_magnitude() {
    let mut counts = vec![4.0, 5.0, 3.0, 4.0, 4.0, 5.0, 3.0, 4.0, 4.0, 5.0, 3.0, 4.0];
    counts.push(20.0);
    let alarms = Method::C1.alarms(&days(counts), &Settings::default()).unwrap();
    let [alarm] = &alarms[..] else { panic!("{alarms:?}") };
    assert_eq!((alarm.what.as_str(), alarm.when), ("cases", date(2024, 1, 13)));
    assert!(close(alarm.observed, 20.0) && close(alarm.times_expected.unwrap(), 5.0));
    assert!(alarm.threshold > 4.0 && alarm.threshold < 20.0);
}

/// An increase of one third is too small to detect on any single day, but large cumulatively.
#[test]
fn cusum_detects_a_small_sustained_increase() {
    let mut chance = Chance(5);
    let quiet = (0..120).map(|_| chance.count(20.0));
    let mut counts: Vec<f64> = quiet.collect();
    counts.extend((0..14).map(|_| chance.count(28.0)));
    let series = days(counts);
    let alarms = Method::Cusum.alarms(&series, &Settings::default()).unwrap();
    let first = alarms.iter().find(|alarm| alarm.at_index >= 120).unwrap();
    println!("found on day {} of the rise", first.at_index - 119);
    assert!(first.at_index < 130);
    assert!(alarms.iter().all(|alarm| alarm.at_index >= 120), "{alarms:?}");
}

#[test]
fn first_case_after_zero_counts_is_not_an_alarm_by_default() {
    let mut counts = vec![0.0; 20];
    counts.push(1.0);
    let series = days(counts);
    assert!(Method::C1.alarms(&series, &Settings::default()).unwrap().is_empty());
    assert_eq!(Method::C1.alarms(&series, &AS_IN_R).unwrap().len(), 1);
}

#[test]
fn unsuitable_series_are_rejected() {
    let settings = Settings::default();
    let short = days(vec![1.0; 7]);
    let refused = Method::C1.check(&short, &settings);
    assert_eq!(refused, Err(AlarmError::TooShort { have: 7, needed: 7 }));
    assert_eq!(Method::Farrington.check(&short, &settings), Err(AlarmError::OnlyWeeks));
    assert_eq!(Method::suitable_for(&weeks(&WEEKS))[0], Method::FarringtonFlexible);
    assert_eq!(Method::suitable_for(&short)[0], Method::Cusum);
}
