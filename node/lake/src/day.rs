//! Daily hospital overview: bed occupancy and its forecast, admissions and discharges, rising
//! diseases, and the alert load of each ward. It is computed from the lake and needs no running
//! node.

mod chart;
mod diagnosis_groups;
mod page;

use std::collections::{BTreeMap, BTreeSet};

use actors_trends::alarms::{Alarm, Method, Settings};
use actors_trends::forecast::{Forecast, forecast};
use actors_trends::{Series, Step};
use arrow_array::RecordBatch;
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE, Timestamp};

use self::diagnosis_groups::diagnosis_group;
use crate::date::Day;
use crate::error::LakeError;
use crate::files::Files;
use crate::read::{instant, integer_cell, read_since, text};
use crate::{tables, views};

/// Days of history used for forecasts and outbreak alarms.
const PAST_DAYS: i32 = 56;
/// Horizon of the bed occupancy forecast, in hours.
const HOURS_AHEAD: usize = 24;
/// Horizon of the arrivals forecast, in days.
const DAYS_AHEAD: usize = 7;

/// A time series with its forecast.
#[derive(Debug, Clone)]
pub struct TrendSeries {
    /// The values so far, oldest first.
    pub past: Vec<f64>,
    /// The time of the last value.
    pub until: Timestamp,
    /// The interval between values, in microseconds.
    pub step_micros: i64,
    /// The forecast, or `None` if the history is too short.
    pub ahead: Option<Forecast>,
}

/// The daily figures of one ward.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct WardDay {
    /// Current number of patients.
    pub patients: i64,
    /// Number of beds, if known.
    pub beds: Option<i64>,
    /// Admissions in the last 24 hours.
    pub came: u32,
    /// Discharges in the last 24 hours.
    pub left: u32,
    /// Alerts opened in the last 24 hours.
    pub alerts: u32,
    /// Number of those alerts that have not been acknowledged.
    pub unanswered: u32,
    /// Median time to acknowledge an alert, in minutes.
    pub answer_minutes: Option<i64>,
    pub(crate) answers: Vec<i64>,
}

impl WardDay {
    /// Returns whether the ward had any activity. The old name of a renamed ward never has activity
    /// again, so this check filters it out.
    pub(crate) const fn is_in_use(&self) -> bool {
        self.patients > 0 || self.came > 0 || self.alerts > 0
    }
}

/// The daily overview of the hospital.
#[derive(Debug, Clone)]
pub struct HospitalDay {
    /// The last complete hour in the lake.
    pub as_of: Timestamp,
    /// Patients in beds, by hour.
    pub beds: TrendSeries,
    /// Arrivals by day.
    pub arrivals: TrendSeries,
    /// Figures by facility and ward.
    pub wards: BTreeMap<(String, String), WardDay>,
    /// Outbreak alarms for rising diseases, latest first.
    pub alarms: Vec<Alarm>,
    /// Number of diagnoses in the period that were evaluated for `alarms`.
    pub diagnoses: u64,
}

fn for_each_row(rows: &[RecordBatch], mut take: impl FnMut(&RecordBatch, usize)) {
    for batch in rows {
        (0..batch.num_rows()).for_each(|at| take(batch, at));
    }
}

#[expect(clippy::cast_precision_loss, reason = "counts of people")]
const fn float(count: i64) -> f64 {
    count as f64
}

pub(crate) fn series(name: &str, step: Step, first: Timestamp, values: &[f64]) -> Option<Series> {
    let start = chrono::DateTime::from_timestamp_micros(first.unix_micros())?.naive_utc();
    let values = values.iter().copied().map(Some).collect();
    Series::counts(name, start, step, values).ok()
}

/// Builds a series of counts that starts at `first`, with a forecast of `ahead` steps.
fn build_trend_series(
    name: &str,
    step: Step,
    step_micros: i64,
    first: Timestamp,
    past: Vec<f64>,
    ahead: usize,
) -> TrendSeries {
    let known = series(name, step, first, &past);
    let ahead = known.and_then(|series| forecast(&series, ahead).ok());
    let steps = i64::try_from(past.len().saturating_sub(1)).unwrap_or(0);
    TrendSeries { past, until: first.plus_micros(steps * step_micros), step_micros, ahead }
}

impl HospitalDay {
    /// Computes the overview of the day ending at `now`. It is empty if the lake has no census.
    ///
    /// # Errors
    /// Returns [`LakeError`] if the lake cannot be read.
    pub fn count(lake: &Files, now: Timestamp) -> Result<Self, LakeError> {
        let from = Day(Day::of(now).0 - PAST_DAYS);
        let mut wards = BTreeMap::new();
        let (as_of, beds) = beds(lake, from, &mut wards)?;
        let arrivals = count_encounters(lake, from, as_of, &mut wards)?;
        alerts(lake, as_of, &mut wards)?;
        let (alarms, diagnoses) = detect_outbreaks(lake, from, now)?;
        Ok(Self { as_of, beds, arrivals, wards, alarms, diagnoses })
    }
}

type Wards = BTreeMap<(String, String), WardDay>;

fn ward_key(rows: &RecordBatch, at: usize) -> (String, String) {
    (text(rows, "facility", at).to_owned(), text(rows, "unit", at).to_owned())
}

fn beds(lake: &Files, from: Day, wards: &mut Wards) -> Result<(Timestamp, TrendSeries), LakeError> {
    let columns = ["time", "facility", "unit", "occupied", "beds"];
    let rows = read_since(lake, &tables::census_hour(), from, &columns)?;
    let mut hours: BTreeMap<Timestamp, i64> = BTreeMap::new();
    for_each_row(&rows, |rows, at| {
        let patients = integer_cell(rows, "occupied", at).unwrap_or_default();
        if let Some(hour) = instant(rows, "time", at) {
            *hours.entry(hour).or_default() += patients;
        }
    });
    let as_of = hours.last_key_value().map_or_else(Timestamp::default, |(hour, _)| *hour);
    for_each_row(&rows, |rows, at| {
        if instant(rows, "time", at) == Some(as_of) {
            let ward = wards.entry(ward_key(rows, at)).or_default();
            ward.patients = integer_cell(rows, "occupied", at).unwrap_or_default();
            ward.beds = integer_cell(rows, "beds", at);
        }
    });
    // Hours before the first patient are not part of the history.
    let first = hours.iter().find(|(_, patients)| **patients > 0);
    let first = first.map_or(as_of, |(hour, _)| *hour);
    let past = hours.range(first..).map(|(_, patients)| float(*patients)).collect();
    let beds =
        build_trend_series("patients", Step::Hour, MICROS_PER_HOUR, first, past, HOURS_AHEAD);
    Ok((as_of, beds))
}

fn count_encounters(
    lake: &Files,
    from: Day,
    as_of: Timestamp,
    wards: &mut Wards,
) -> Result<TrendSeries, LakeError> {
    let yesterday = as_of.plus_micros(-MICROS_PER_DAY);
    let is_new = |at: Option<Timestamp>| at.is_some_and(|at| yesterday < at && at <= as_of);
    let columns = ["facility", "unit", "class", "start_at", "end_at", "encounter_key"];
    let rows = read_since(lake, &tables::stay(), from, &columns)?;
    for_each_row(&rows, |rows, at| {
        if text(rows, "class", at) == "inpatient" {
            let ward = wards.entry(ward_key(rows, at)).or_default();
            ward.came += u32::from(is_new(instant(rows, "start_at", at)));
            ward.left += u32::from(is_new(instant(rows, "end_at", at)));
        }
    });
    let rows = read_since(lake, &tables::encounter(), from, &["start_at", "class"])?;
    let mut days: BTreeMap<Day, i64> = BTreeMap::new();
    for_each_row(&rows, |rows, at| {
        let started_at = instant(rows, "start_at", at).filter(|at| Day::of(*at) >= from);
        if let Some(started_at) = started_at {
            *days.entry(Day::of(started_at)).or_default() += 1;
        }
    });
    // Exclude today, because only complete days are comparable.
    let last = Day(Day::of(as_of).0 - 1);
    let first = days.keys().next().copied().unwrap_or(last).min(last);
    let past = (first.0..=last.0).map(|day| float(days.get(&Day(day)).copied().unwrap_or(0)));
    let begin = Timestamp::from_unix_micros(i64::from(first.0) * MICROS_PER_DAY);
    Ok(build_trend_series("arrivals", Step::Day, MICROS_PER_DAY, begin, past.collect(), DAYS_AHEAD))
}

fn alerts(lake: &Files, as_of: Timestamp, wards: &mut Wards) -> Result<(), LakeError> {
    let yesterday = as_of.plus_micros(-MICROS_PER_DAY);
    let columns = ["facility", "unit", "opened_at", "answered_at", "status"];
    let rows = read_since(lake, &tables::alert(), Day::of(yesterday), &columns)?;
    for_each_row(&rows, |rows, at| {
        let Some(opened_at) = instant(rows, "opened_at", at).filter(|at| *at > yesterday) else {
            return;
        };
        let ward = wards.entry(ward_key(rows, at)).or_default();
        ward.alerts += 1;
        match instant(rows, "answered_at", at) {
            Some(answered_at) => {
                ward.answers.push(answered_at.micros_since(opened_at) / MICROS_PER_MINUTE);
            }
            None => ward.unanswered += u32::from(text(rows, "status", at) != "resolved"),
        }
    });
    for ward in wards.values_mut() {
        ward.answers.sort_unstable();
        ward.answer_minutes = ward.answers.get(ward.answers.len() / 2).copied();
    }
    Ok(())
}

/// Returns alarms for diseases whose case counts in the last week exceed the expectation from
/// previous weeks, and the number of diagnoses evaluated.
fn detect_outbreaks(
    lake: &Files,
    from: Day,
    now: Timestamp,
) -> Result<(Vec<Alarm>, u64), LakeError> {
    let shape = views::all(None).into_iter().map(|view| view.shape);
    let Some(shape) = shape.into_iter().find(|shape| shape.name == "view_condition") else {
        return Ok((Vec::new(), 0));
    };
    let rows = read_since(lake, &shape, from, &["code", "recorded_at", "onset_at", "patient_key"])?;
    let mut seen: BTreeMap<&'static str, BTreeSet<(Day, String)>> = BTreeMap::new();
    let mut diagnoses = 0;
    for_each_row(&rows, |rows, at| {
        let told_at = instant(rows, "recorded_at", at).or_else(|| instant(rows, "onset_at", at));
        let day = told_at.map(Day::of).filter(|day| *day >= from && *day <= Day::of(now));
        let (Some(day), Some(illness)) = (day, diagnosis_group(text(rows, "code", at))) else {
            return;
        };
        diagnoses += 1;
        let patient = text(rows, "patient_key", at).to_owned();
        seen.entry(illness).or_default().insert((day, patient));
    });
    let begin = Timestamp::from_unix_micros(i64::from(from.0) * MICROS_PER_DAY);
    let mut alarms = Vec::new();
    for (illness, people) in seen {
        let mut days = vec![0.0; usize::try_from(PAST_DAYS + 1).unwrap_or(0)];
        for (day, _) in people {
            if let Some(count) =
                usize::try_from(day.0 - from.0).ok().and_then(|at| days.get_mut(at))
            {
                *count += 1.0;
            }
        }
        let Some(series) = series(illness, Step::Day, begin, &days) else { continue };
        let found = Method::C2.alarms(&series, &Settings::default()).unwrap_or_default();
        let last_week = days.len().saturating_sub(7);
        alarms.extend(found.into_iter().filter(|alarm| alarm.at_index >= last_week));
    }
    alarms.sort_by_key(|alarm| std::cmp::Reverse(alarm.at_index));
    Ok((alarms, diagnoses))
}
