//! `medulla trend beds`: bed occupancy forecasts and what-if scenarios for each ward, based on the
//! inpatient stays in the data lake.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use actors_trends::beds::{BedsBacktest, HourAhead, Stay, Ward, WhatIf};
use node_lake::date::Day;
use node_lake::files::Files;
use node_lake::read::{instant, integer_cell, read_since, text};
use node_lake::tables;
use schema_types::time::{MICROS_PER_HOUR, Timestamp};
use serde_json::{Value, json};

use super::day::require_lake;
use crate::failure::Failure;
use crate::screen::{Colour, Screen, Table};
use crate::{environment, local_time};

/// Hours from the preceding Monday to the Unix epoch, which was a Thursday.
const HOURS_SINCE_MONDAY: i64 = 72;
/// Hours per day.
const DAY_HOURS: usize = 24;
/// Days of history to use. Older stays are not representative of current ones.
const PAST_DAYS: i32 = 400;

/// Options of the bed forecast.
#[derive(Debug, Clone, clap::Args)]
pub struct BedsArguments {
    /// Data directory of the node that writes the lake
    #[arg(long, value_name = "DIR", default_value = "./medulla-data")]
    data: PathBuf,
    /// Folder of the lake, if it is not in the data directory
    #[arg(long, value_name = "DIR")]
    lake: Option<PathBuf>,
    /// Forecast one ward, day by day [default: all wards, for tomorrow]
    #[arg(long, value_name = "WARD")]
    ward: Option<String>,
    /// Assume that the ward has this many beds
    #[arg(long, value_name = "N", requires = "ward")]
    beds: Option<u32>,
    /// Assume this percentage of the usual arrivals; 120 means 20 % more
    #[arg(long, value_name = "PERCENT", default_value_t = 100)]
    #[arg(value_parser = clap::value_parser!(u16).range(0..=1_000))]
    arrivals: u16,
    /// Number of days to forecast
    #[arg(long, value_name = "N", default_value_t = 7)]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=56))]
    days: u8,
    /// Patients per nurse, to estimate how many nurses are needed at a time
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=100))]
    patients_per_nurse: Option<u32>,
}

/// The history and bed count of a ward, read from the lake.
#[derive(Default)]
struct WardHistory {
    stays: Vec<Stay>,
    beds: Option<u32>,
}

type Wards = BTreeMap<(String, String), WardHistory>;

fn hour_of(at: Timestamp) -> i64 {
    at.unix_micros().div_euclid(MICROS_PER_HOUR) + HOURS_SINCE_MONDAY
}

fn format_hour(hour: i64) -> String {
    let micros = (hour - HOURS_SINCE_MONDAY).saturating_mul(MICROS_PER_HOUR);
    let at = chrono::DateTime::from_timestamp_micros(micros).unwrap_or_default();
    at.to_rfc3339_opts(chrono::SecondsFormat::Secs, true)
}

fn read(lake: &Files, now: Timestamp) -> Result<Wards, Failure> {
    let failed = |error: node_lake::error::LakeError| Failure::failed(error.to_string());
    let mut wards = Wards::new();
    let columns = ["facility", "unit", "class", "start_at", "end_at"];
    let first = Day(Day::of(now).0 - PAST_DAYS);
    for rows in read_since(lake, &tables::stay(), first, &columns).map_err(failed)? {
        for at in 0..rows.num_rows() {
            let place =
                (text(&rows, "facility", at).to_owned(), text(&rows, "unit", at).to_owned());
            let from = instant(&rows, "start_at", at).filter(|from| *from <= now);
            let is_bed = text(&rows, "class", at) == "inpatient" && !place.1.is_empty();
            if let Some(from) = from.filter(|_| is_bed) {
                let until = instant(&rows, "end_at", at).map(hour_of);
                let stay = Stay { from: hour_of(from), until };
                wards.entry(place).or_default().stays.push(stay);
            }
        }
    }
    let columns = ["facility", "unit", "time", "beds"];
    let yesterday = Day(Day::of(now).0 - 1);
    for rows in read_since(lake, &tables::census_hour(), yesterday, &columns).map_err(failed)? {
        for at in 0..rows.num_rows() {
            let place =
                (text(&rows, "facility", at).to_owned(), text(&rows, "unit", at).to_owned());
            let beds = integer_cell(&rows, "beds", at).and_then(|beds| u32::try_from(beds).ok());
            if let (Some(ward), Some(beds)) = (wards.get_mut(&place), beds) {
                ward.beds = Some(beds);
            }
        }
    }
    Ok(wards)
}

/// Runs the command.
pub(crate) fn run(arguments: &BedsArguments, screen: Screen) -> Result<(), Failure> {
    let folder = arguments.lake.clone().unwrap_or_else(|| arguments.data.join("lake"));
    require_lake(&folder)?;
    let environment = environment::real();
    let now = Timestamp::from_unix_micros(environment.clock.wall_unix_micros());
    let wards = read(&Files::new(Arc::clone(&environment.disk), &folder), now)?;
    match &arguments.ward {
        Some(name) => forecast_ward(arguments, name, &wards, now, screen),
        None => {
            forecast_all_wards(arguments, &wards, now, screen);
            Ok(())
        }
    }
}

impl BedsArguments {
    fn what_if(&self, beds: u32, days: u8) -> WhatIf {
        let arrivals = f64::from(self.arrivals) / 100.0;
        WhatIf { beds, arrivals, hours: usize::from(days) * DAY_HOURS }
    }

    /// Returns the number of nurses needed for the 90th percentile of the patient forecast.
    fn nurses(&self, hour: &HourAhead) -> Option<u32> {
        self.patients_per_nurse.map(|patients| hour.high.div_ceil(patients))
    }
}

/// Returns the hour of a day with the highest demand for beds.
fn fullest(day: &[HourAhead]) -> Option<&HourAhead> {
    day.iter().max_by(|one, other| one.patients.total_cmp(&other.patients))
}

fn percent(share: f64) -> String {
    match share {
        share if share > 0.0 && share < 0.01 => "< 1 %".to_owned(),
        share => format!("{:.0} %", share * 100.0),
    }
}

fn forecast_ward(
    arguments: &BedsArguments,
    name: &str,
    wards: &Wards,
    now: Timestamp,
    screen: Screen,
) -> Result<(), Failure> {
    let mut found = wards.iter().filter(|((_, unit), _)| unit == name);
    let Some(((facility, _), known)) = found.next() else {
        let known: Vec<&str> = wards.keys().map(|(_, unit)| unit.as_str()).collect();
        let reason = format!("no ward {name} has stays; the known wards are {}", known.join(", "));
        return Err(Failure::failed(reason));
    };
    if let Some(((other, _), _)) = found.next() {
        let reason = format!("{facility} and {other} both have a ward {name}");
        return Err(Failure::failed(reason));
    }
    let beds = arguments.beds.or(known.beds);
    let beds = beds.ok_or_else(|| {
        Failure::failed("the ward's number of beds is not known; specify --beds N")
    })?;
    let learned = Ward::learn(&known.stays, hour_of(now));
    let ward = learned.map_err(|error| Failure::failed(format!("{name}: {error}")))?;
    let ahead = ward.forecast_hours(&arguments.what_if(beds, arguments.days));
    let mut head = vec!["fullest at", "patients", "8 of 10 times", "some wait", "without a bed"];
    head.extend(arguments.patients_per_nurse.map(|_| "nurses"));
    let mut table = Table::new(&head);
    for hour in ahead.chunks(DAY_HOURS).filter_map(fullest) {
        let mut cells = vec![
            local_time::format_local(&format_hour(hour.hour)),
            format!("{:.1}", hour.patients),
            format!("{} to {}", hour.low, hour.high),
            percent(hour.chance_of_waiting),
            format!("{:.1}", hour.waiting),
        ];
        cells.extend(arguments.nurses(hour).map(|nurses| nurses.to_string()));
        table.row(cells);
    }
    let trial = Ward::run_backtest(&known.stays, hour_of(now));
    screen.say(screen.paint(Colour::Bold, &format!("{facility} / {name}, {beds} beds")));
    table.print(&screen);
    screen.say(describe_backtest(trial));
    let hours: Vec<Value> = ahead.iter().map(|hour| value(arguments, hour)).collect();
    screen.result(&json!({
        "facility": facility, "ward": name, "beds": beds, "patients": ward.patients(),
        "arrivals_percent": arguments.arrivals, "hours": hours,
        "tried_days": trial.days, "tried_days_right": trial.within,
    }));
    Ok(())
}

fn describe_backtest(trial: BedsBacktest) -> String {
    let BedsBacktest { days, within } = trial;
    match days {
        0 => "there is too little history to assess the forecast's accuracy".to_owned(),
        days => format!(
            "forecasting a day ahead, {within} of the last {days} days were within the range"
        ),
    }
}

fn value(arguments: &BedsArguments, hour: &HourAhead) -> Value {
    json!({
        "at": format_hour(hour.hour),
        "patients": hour.patients, "low": hour.low, "high": hour.high,
        "chance_of_waiting": hour.chance_of_waiting, "waiting": hour.waiting,
        "nurses": arguments.nurses(hour),
    })
}

fn forecast_all_wards(arguments: &BedsArguments, wards: &Wards, now: Timestamp, screen: Screen) {
    let head = ["hospital", "ward", "patients", "beds", "tomorrow", "some wait"];
    let mut table = Table::new(&head);
    let mut found = Vec::new();
    for ((facility, unit), known) in wards {
        let there = known.stays.iter().filter(|stay| stay.until.is_none()).count();
        let ward = Ward::learn(&known.stays, hour_of(now));
        let beds = known.beds;
        let (range, waiting) = match &ward {
            Ok(ward) => {
                let ahead = ward.forecast_hours(&arguments.what_if(beds.unwrap_or(u32::MAX), 1));
                let hour = fullest(&ahead).copied();
                found.extend(hour.map(|hour| {
                    let ahead = value(arguments, &hour);
                    json!({ "facility": facility, "ward": unit, "beds": beds, "fullest": ahead })
                }));
                let range = hour.map(|hour| format!("{} to {}", hour.low, hour.high));
                let waiting = hour.filter(|_| beds.is_some()).map(|hour| hour.chance_of_waiting);
                (range.unwrap_or_default(), waiting.map(percent).unwrap_or_default())
            }
            Err(error) => (error.to_string(), String::new()),
        };
        let beds = beds.map(|beds| beds.to_string()).unwrap_or_default();
        let names = [facility.clone(), unit.clone(), there.to_string()];
        table.row(names.into_iter().chain([beds, range, waiting]));
    }
    if wards.is_empty() {
        screen.say("no stays in the lake yet");
    } else {
        table.print(&screen);
    }
    screen.result(&json!({ "wards": found }));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hours_are_counted_from_a_monday() {
        // 1970-01-05 was a Monday.
        let monday = Timestamp::from_unix_micros(4 * 24 * MICROS_PER_HOUR + 59 * 60_000_000);
        assert_eq!(hour_of(monday).rem_euclid(168), 0);
        assert_eq!(format_hour(hour_of(monday)), "1970-01-05T00:00:00Z");
    }
}
