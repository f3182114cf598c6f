//! Access anomaly detection: compares each user's day with their own baseline, using the daily
//! access summaries of `actors_runtime`. It does not read the audit log, and its findings are only
//! candidates for manual review.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::access_anomalies::{Day, ELSEWHERE, Occurrences, UtcOffsetFn};

use crate::context::Gateway;

/// The number of working days needed to establish a user's baseline: about a week.
const BASELINE_DAYS_MIN: usize = 5;
/// The number of days needed to establish a user's working hours. It is higher because shifts
/// change weekly.
const HOURS_BASELINE_DAYS_MIN: usize = 20;
/// The maximum gap between two usual hours that belong to the same shift.
const SHIFT_GAP_HOURS_MAX: usize = 6;
/// A count is anomalous if it exceeds this multiple of the user's 90th percentile.
const ANOMALY_FACTOR: u32 = 2;

/// The minimum counts that are reported.
struct ReportThresholds {
    charts: u32,
    denied: u32,
}

/// The thresholds for a user with a baseline.
const KNOWN: ReportThresholds = ReportThresholds { charts: 20, denied: 5 };
/// The thresholds for a user without a baseline: counts that would be high for anyone.
const NEW: ReportThresholds = ReportThresholds { charts: 50, denied: 20 };
const ELSEWHERE_MIN: u32 = 10;
const PURPOSE_MIN: u32 = 5;
const HOURS_MIN: u32 = 5;

/// The kind of anomaly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AccessAnomalyKind {
    /// An unusually high number of charts opened.
    Charts,
    /// Charts of patients outside the user's usual ward, which is given as `FACILITY/WARD`.
    Elsewhere(String),
    /// An unusually high number of denied requests.
    Denied,
    /// A purpose of use that the user has never used before.
    Purpose(String),
    /// Hours in which the user has never opened a chart before: the start hour and the exclusive
    /// end hour.
    Hours(u8, u8),
}

/// An access anomaly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DetectedAnomaly {
    /// The kind of anomaly.
    pub kind: AccessAnomalyKind,
    /// The occurrences of the anomaly.
    pub times: Occurrences,
    /// The median of the baseline days.
    pub usual: Option<u32>,
}

/// Returns whether a day has enough activity to justify loading the baseline.
pub fn may_be_anomalous(day: &Day) -> bool {
    day.charts().count >= PURPOSE_MIN.min(HOURS_MIN) || day.denied().count >= KNOWN.denied
}

/// Returns the anomalies in a user's day, compared with their previous active days.
pub fn find_anomalies(day: &Day, before: &[Day]) -> Vec<DetectedAnomaly> {
    if before.len() < BASELINE_DAYS_MIN {
        let both = [
            (AccessAnomalyKind::Charts, day.charts(), NEW.charts),
            (AccessAnomalyKind::Denied, day.denied(), NEW.denied),
        ];
        let many = both.into_iter().filter(|(_, times, floor)| times.count >= *floor);
        return many.map(|(kind, times, _)| DetectedAnomaly { kind, times, usual: None }).collect();
    }
    let evaluate = |kind, times: Occurrences, floor, of: &dyn Fn(&Day) -> u32| {
        let mut counts: Vec<u32> = before.iter().map(of).collect();
        counts.sort_unstable();
        // Use the 90th percentile, so that one or two exceptional days do not become the baseline.
        let (usual, high) = (counts[counts.len() / 2], counts[(counts.len() - 1) * 9 / 10]);
        let is_much = times.count >= floor && times.count > high.saturating_mul(ANOMALY_FACTOR);
        is_much.then_some(DetectedAnomaly { kind, times, usual: Some(usual) })
    };
    let outside = usual_ward(before).and_then(|home| {
        let count = |day: &Day| day.outside(&home).count;
        evaluate(
            AccessAnomalyKind::Elsewhere(home.clone()),
            day.outside(&home),
            ELSEWHERE_MIN,
            &count,
        )
    });
    let charts =
        evaluate(AccessAnomalyKind::Charts, day.charts(), KNOWN.charts, &|day| day.charts().count);
    let denied =
        evaluate(AccessAnomalyKind::Denied, day.denied(), KNOWN.denied, &|day| day.denied().count);
    let purposes = day.purposes().filter_map(|(purpose, times)| {
        let had = |day: &Day| day.purposes().any(|(known, _)| known == purpose);
        let is_new = times.count >= PURPOSE_MIN && !before.iter().any(had);
        let kind = AccessAnomalyKind::Purpose(purpose.to_owned());
        is_new.then_some(DetectedAnomaly { kind, times, usual: Some(0) })
    });
    let found = outside.into_iter().chain(charts).chain(denied).chain(purposes);
    found.chain(new_hours(day, before)).collect()
}

/// Returns the ward where the user opens most charts on most days, regardless of the volume on any
/// one day. `None` for users who work across wards.
fn usual_ward(before: &[Day]) -> Option<String> {
    let mut days: BTreeMap<&str, usize> = BTreeMap::new();
    for day in before {
        let known = || day.places().filter(|(place, _)| *place != ELSEWHERE);
        let all: u32 = known().map(|(_, times)| times.count).sum();
        if let Some((place, _)) = known().find(|(_, times)| times.count.saturating_mul(2) > all) {
            *days.entry(place).or_default() += 1;
        }
    }
    let (place, most) = days.into_iter().max_by_key(|(_, count)| *count)?;
    (most * 2 > before.len() && !place.is_empty()).then(|| place.to_owned())
}

/// Returns the busiest run of hours in which the user has never opened a chart. Hours adjacent to a
/// usual hour or within a usual shift are excluded.
fn new_hours(day: &Day, before: &[Day]) -> Option<DetectedAnomaly> {
    if before.len() < HOURS_BASELINE_DAYS_MIN {
        return None;
    }
    let mut is_usual = [false; 24];
    for (hour, _) in before.iter().flat_map(Day::hours) {
        for near in [23, 24, 25] {
            is_usual[(usize::from(hour) + near) % 24] = true;
        }
    }
    // Hours between two usual hours of the same shift are usual too.
    let was_usual = is_usual;
    for hour in (0..24).filter(|hour| was_usual[*hour]) {
        if let Some(next) = (1..=SHIFT_GAP_HOURS_MAX).find(|next| was_usual[(hour + next) % 24]) {
            (1..next).for_each(|between| is_usual[(hour + between) % 24] = true);
        }
    }
    let mut best: Option<DetectedAnomaly> = None;
    let mut run: Option<(u8, u8, Occurrences)> = None;
    for (hour, times) in day.hours().filter(|(hour, _)| !is_usual[usize::from(*hour) % 24]) {
        let (first, _, sum) =
            run.filter(|(_, end, _)| *end == hour).unwrap_or((hour, hour, Occurrences::default()));
        let sum = sum.and(times);
        run = Some((first, hour + 1, sum));
        if sum.count >= HOURS_MIN && best.as_ref().is_none_or(|best| best.times.count < sum.count) {
            best = Some(DetectedAnomaly {
                kind: AccessAnomalyKind::Hours(first, hour + 1),
                times: sum,
                usual: Some(0),
            });
        }
    }
    best
}

/// Returns a function that gives the site's UTC offset at an instant.
pub fn east(gateway: &Gateway) -> UtcOffsetFn {
    let zone = gateway.limits.zone();
    Arc::new(move |at| zone.east_seconds(at))
}

#[cfg(test)]
mod tests {
    use schema_types::time::Timestamp;

    use super::*;

    /// Builds a day of chart accesses from tuples of count, ward, purpose and hour.
    fn day(charts: &[(u32, &str, &str, u8)], denied: u32) -> Day {
        let (mut day, mut chart) = (Day::default(), 0);
        for (count, place, purpose, hour) in charts {
            for _ in 0..*count {
                chart += 1;
                let at = Timestamp::from_unix_seconds(i64::from(*hour) * 3_600);
                day.open(chart, place, purpose, at, *hour);
            }
        }
        (0..denied).for_each(|_| day.deny(Timestamp::from_unix_seconds(9)));
        day
    }

    /// A typical day of a SURG1 clerk, who opens twelve charts there and three elsewhere.
    fn usual() -> Day {
        day(&[(12, "N/SURG1", "HOPERAT", 9), (3, "N/MED1", "HOPERAT", 14)], 0)
    }

    #[track_caller]
    fn check(today: &Day, before: &[Day], expected: &[(AccessAnomalyKind, u32, Option<u32>)]) {
        let found = find_anomalies(today, before);
        let found: Vec<_> =
            found.into_iter().map(|one| (one.kind, one.times.count, one.usual)).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn day_is_compared_with_the_users_own_baseline() {
        let before = vec![usual(); 30];
        check(&usual(), &before, &[]);
        let outside = day(&[(10, "N/SURG1", "HOPERAT", 9), (41, "N/MED1", "HOPERAT", 11)], 0);
        let surgery = || AccessAnomalyKind::Elsewhere("N/SURG1".to_owned());
        check(
            &outside,
            &before,
            &[(surgery(), 41, Some(3)), (AccessAnomalyKind::Charts, 51, Some(15))],
        );
        let denied = day(&[], 14);
        check(&denied, &before, &[(AccessAnomalyKind::Denied, 14, Some(0))]);
        let research = day(&[(6, "N/SURG1", "HRESCH", 10)], 0);
        check(&research, &before, &[(AccessAnomalyKind::Purpose("HRESCH".to_owned()), 6, Some(0))]);
        let night = day(&[(4, "N/SURG1", "HOPERAT", 2), (3, "N/SURG1", "HOPERAT", 3)], 0);
        check(&night, &before, &[(AccessAnomalyKind::Hours(2, 4), 7, Some(0))]);
    }

    #[test]
    fn new_users_and_users_without_a_usual_ward_are_not_flagged() {
        let much = day(&[(49, "N/MED1", "TREAT", 3)], 19);
        check(&much, &[], &[]);
        check(&much, &vec![usual(); 4], &[]);
        let more = day(&[(50, "N/MED1", "TREAT", 3)], 0);
        check(&more, &[], &[(AccessAnomalyKind::Charts, 50, None)]);
        let everywhere =
            day(&[(8, "N/A", "TREAT", 9), (8, "N/B", "TREAT", 9), (8, "N/C", "TREAT", 9)], 0);
        let today = day(&[(30, "N/D", "TREAT", 9)], 0);
        check(&today, &vec![everywhere; 30], &[]);
    }

    #[test]
    fn one_outlier_day_does_not_change_the_baseline() {
        let mut before = vec![usual(); 30];
        before.push(day(&[(300, "N/MED1", "HOPERAT", 9)], 0));
        let again = day(&[(300, "N/MED1", "HOPERAT", 9)], 0);
        assert_eq!(find_anomalies(&again, &before).len(), 2);
    }
}
