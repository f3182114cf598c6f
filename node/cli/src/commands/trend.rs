//! `medulla trend`: forecasts and outbreak alarms for counts in a table. It needs no node.

use std::path::{Path, PathBuf};

use actors_trends::alarms::{Method, Settings};
use actors_trends::forecast::{ForecastError, forecast};
use actors_trends::table::{self, Absent, DuplicateRows, TableOptions};
use actors_trends::{Series, Step};
use serde_json::{Value, json};

use super::beds::{self, BedsArguments};
use crate::failure::Failure;
use crate::screen::{Colour, Screen, Table};

/// Maximum size of a table in bytes. The table is held in memory.
const TABLE_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Forecasts and alarms for counts in a table, and bed occupancy forecasts
#[derive(Debug, Clone, clap::Subcommand)]
#[command(
    after_help = "Examples:\n  medulla trend forecast beds.csv --ahead 14\n  medulla trend alarms \
        cases.csv --area district\n  medulla trend beds\n\nThe table has a row for each hour, \
        day, week or month, with its date and its count. Columns\nare found by name. Common \
        formats of dates, numbers and separators are detected."
)]
pub enum TrendCommand {
    /// Forecast the counts, with prediction intervals
    #[command(after_help = "Example:\n  medulla trend forecast beds.csv --ahead 14")]
    Forecast {
        /// The counts to analyse.
        #[command(flatten)]
        of: Counts,
        /// Number of steps to forecast, in the table's unit: hours, days, weeks or months
        #[arg(long, value_name = "N", default_value_t = 14)]
        ahead: usize,
        /// An upper bound for the counts, for example the number of beds in a ward
        #[arg(long, value_name = "N")]
        capacity: Option<f64>,
    },
    /// Detect counts that are higher than expected
    #[command(after_help = "Example:\n  medulla trend alarms cases.csv --area district")]
    Alarms {
        /// The counts to analyse.
        #[command(flatten)]
        of: Counts,
        /// The method: c1, c2, c3, cusum, farrington or farrington_flexible. By default it is
        /// chosen to suit the table
        #[arg(long, value_name = "METHOD", value_parser = method)]
        method: Option<Method>,
    },
    /// Forecast ward occupancy, optionally with fewer beds or more arrivals
    #[command(
        after_help = "Examples:\n  medulla trend beds\n  medulla trend beds --ward ICU1 --beds 10 \
            --arrivals 120 --patients-per-nurse 2\n\nThe forecast uses each ward's current \
            patients, lengths of stay, and arrivals per hour of\nthe week, as recorded in the lake."
    )]
    Beds(BedsArguments),
}

/// A table of counts.
#[derive(Debug, Clone, clap::Args)]
pub struct Counts {
    /// The table file: CSV or TSV
    table: PathBuf,
    /// The column with the dates
    #[arg(long, value_name = "NAME")]
    date: Option<String>,
    /// The column with the counts
    #[arg(long, value_name = "NAME")]
    column: Option<String>,
    /// The column with areas, wards or groups; each gets its own series
    #[arg(long, value_name = "NAME")]
    area: Option<String>,
    /// Sum rows that have the same date and area
    #[arg(long)]
    add_up: bool,
    /// Treat dates without a row as zero cases
    #[arg(long)]
    absent_is_zero: bool,
}

fn method(text: &str) -> Result<Method, String> {
    Ok(match text.to_lowercase().replace('-', "_").as_str() {
        "c1" => Method::C1,
        "c2" => Method::C2,
        "c3" => Method::C3,
        "cusum" => Method::Cusum,
        "farrington" => Method::Farrington,
        "farrington_flexible" => Method::FarringtonFlexible,
        _ => return Err("expected c1, c2, c3, cusum, farrington or farrington_flexible".to_owned()),
    })
}

fn table_failure(path: &Path, reason: impl std::fmt::Display) -> Failure {
    Failure::failed(format!("{}: {reason}", path.display()))
}

impl Counts {
    fn read(&self) -> Result<Vec<Series>, Failure> {
        let size = std::fs::metadata(&self.table);
        let size = size.map_err(|error| table_failure(&self.table, error.kind()))?.len();
        if size > TABLE_BYTES_MAX {
            return Err(table_failure(&self.table, format!("larger than {TABLE_BYTES_MAX} bytes")));
        }
        let bytes =
            std::fs::read(&self.table).map_err(|error| table_failure(&self.table, error.kind()))?;
        let choice = TableOptions {
            date: self.date.as_deref(),
            count: self.column.as_deref(),
            area: self.area.as_deref(),
            doubled: if self.add_up { DuplicateRows::AddUp } else { DuplicateRows::Refuse },
            absent: if self.absent_is_zero { Absent::Zero } else { Absent::Gap },
            ..TableOptions::default()
        };
        table::read(&bytes, &choice).map_err(|error| table_failure(&self.table, error))
    }
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the counts cannot be read or are unsuitable for the analysis.
pub fn run(command: &TrendCommand, screen: Screen) -> Result<(), Failure> {
    match command {
        TrendCommand::Beds(arguments) => beds::run(arguments, screen)?,
        TrendCommand::Forecast { of, ahead, capacity } => {
            let series = of.read()?.into_iter().map(|series| match capacity {
                Some(capacity) => series.with_capacity(*capacity),
                None => series,
            });
            let found = series.map(|series| print_forecast(screen, &series, *ahead));
            let found: Result<Vec<Value>, _> = found.collect();
            let found = found.map_err(|error| table_failure(&of.table, error))?;
            screen.result(&json!({ "forecasts": found }));
        }
        TrendCommand::Alarms { of, method } => {
            let series = of.read()?;
            let mut found = Vec::new();
            for one in &series {
                let methods =
                    method.map_or_else(|| Method::suitable_for(one), |method| vec![method]);
                // Use the first method that can handle the series, which may be too short for some.
                let mut tried =
                    methods.iter().map(|method| method.alarms(one, &Settings::default()));
                let first = tried.next().unwrap_or_else(|| Ok(Vec::new()));
                match first.or_else(|error| tried.find_map(Result::ok).ok_or(error)) {
                    Ok(alarms) => found.extend(alarms),
                    Err(error) if series.len() == 1 => return Err(table_failure(&of.table, error)),
                    Err(error) => screen.note(format!("{}: {error}", one.name())),
                }
            }
            let mut table = Table::new(&["when", "what", "observed", "expected", "alarm above"]);
            for alarm in &found {
                table.row([
                    time(alarm.when),
                    alarm.what.clone(),
                    figure(alarm.observed),
                    figure(alarm.expected),
                    figure(alarm.threshold),
                ]);
            }
            if found.is_empty() {
                screen.say("no alarm");
            } else {
                table.print(&screen);
            }
            screen.result(&json!({ "alarms": found }));
        }
    }
    Ok(())
}

fn time(at: chrono::NaiveDateTime) -> String {
    let text = at.format("%Y-%m-%d %H:%M").to_string();
    text.strip_suffix(" 00:00").map(str::to_owned).unwrap_or(text)
}

fn figure(value: f64) -> String {
    let text = format!("{value:.1}");
    text.strip_suffix(".0").map(str::to_owned).unwrap_or(text)
}

fn print_forecast(screen: Screen, series: &Series, ahead: usize) -> Result<Value, ForecastError> {
    let found = forecast(series, ahead)?;
    let way = if found.is_better_than_naive {
        let percent = (1.0 - found.error_ratio_to_naive) * 100.0;
        format!("error {percent:.0} % lower than a seasonal naive forecast")
    } else {
        "no method beat the seasonal naive forecast".to_owned()
    };
    let name = if series.name().is_empty() { "counts" } else { series.name() };
    screen.say(format!("{}  {way}", screen.paint(Colour::Bold, name)));
    let mut table = Table::new(&["when", "expected", "80 % between", "95 % between"]);
    let is_hourly = series.step() == Step::Hour;
    let mut points = Vec::new();
    for point in &found.points {
        let at = series.time_of(point.at_index);
        let between = |low: f64, high: f64| format!("{} and {}", figure(low), figure(high));
        table.row([
            if is_hourly { at.format("%Y-%m-%d %H:%M").to_string() } else { time(at) },
            figure(point.expected),
            between(point.low80, point.high80),
            between(point.low95, point.high95),
        ]);
        points.push(json!({
            "at": at.format("%Y-%m-%dT%H:%M:%S").to_string(),
            "expected": point.expected,
            "low80": point.low80, "high80": point.high80,
            "low95": point.low95, "high95": point.high95,
        }));
    }
    table.print(&screen);
    Ok(json!({
        "of": name, "method": found.method, "points": points,
        "error_ratio_to_naive": found.error_ratio_to_naive,
    }))
}
