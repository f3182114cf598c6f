//! SVG chart of a time series: its history, forecast and prediction interval.

use maud::{Markup, html};
use schema_types::time::Timestamp;

use super::TrendSeries;

const WIDTH: f64 = 720.0;
const HEIGHT: f64 = 200.0;
/// Margins for the value labels on the left and the time labels below.
const LEFT: f64 = 44.0;
const BELOW: f64 = 24.0;
/// Number of past steps displayed per forecast step.
const PAST_SHOWN: usize = 7;

struct Frame {
    steps: f64,
    highest: f64,
}

#[expect(clippy::cast_precision_loss, reason = "chart coordinates")]
const fn float(count: usize) -> f64 {
    count as f64
}

impl Frame {
    fn x(&self, step: usize) -> f64 {
        LEFT + (WIDTH - LEFT) * float(step) / self.steps.max(1.0)
    }

    fn y(&self, value: f64) -> f64 {
        (HEIGHT - BELOW) * (1.0 - value / self.highest) + 4.0
    }

    fn line(&self, points: impl Iterator<Item = (usize, f64)>) -> String {
        let points =
            points.map(|(step, value)| format!("{:.1},{:.1}", self.x(step), self.y(value)));
        points.collect::<Vec<_>>().join(" ")
    }
}

/// Rounds up to a number that the grid lines divide evenly.
fn round_up(highest: f64) -> f64 {
    let mut unit = 1.0;
    loop {
        for factor in [4.0, 8.0, 12.0, 20.0, 28.0] {
            if highest <= factor * unit {
                return factor * unit;
            }
        }
        unit *= 10.0;
    }
}

/// Formats an axis label, with the time of day if the steps are hourly.
fn format_axis_time(at: Timestamp, is_hourly: bool) -> String {
    let time = chrono::DateTime::from_timestamp_micros(at.unix_micros()).unwrap_or_default();
    time.format(if is_hourly { "%d %b %H:%M" } else { "%d %b" }).to_string()
}

/// Renders the chart of a series. `title` is its accessible label for screen readers.
pub(super) fn chart(title: &str, curve: &TrendSeries) -> Markup {
    let ahead = curve.ahead.as_ref().map_or(&[][..], |forecast| &forecast.points);
    let shown_past = (PAST_SHOWN * ahead.len().max(DAYS_MIN)).min(curve.past.len());
    let past = &curve.past[curve.past.len() - shown_past..];
    let tops = ahead.iter().map(|point| point.high80).chain(past.iter().copied());
    let frame = Frame {
        steps: float((past.len() + ahead.len()).saturating_sub(1)),
        highest: round_up(tops.fold(1.0, f64::max)),
    };
    let last = past.len().saturating_sub(1);
    let expected = ahead.iter().zip(past.len()..).map(|(point, at)| (at, point.expected));
    let joined = past.last().map(|value| (last, *value)).into_iter().chain(expected);
    let mut between: Vec<(usize, f64)> =
        ahead.iter().zip(past.len()..).map(|(point, at)| (at, point.high80)).collect();
    let below = ahead.iter().enumerate().rev();
    between.extend(below.map(|(at, point)| (past.len() + at, point.low80)));
    let area = frame.line(between.into_iter());
    let is_hourly = curve.step_micros < schema_types::time::MICROS_PER_DAY;
    let step = |steps: usize| i64::try_from(steps).unwrap_or(0) * curve.step_micros;
    let times = [
        (0, curve.until.plus_micros(-step(last)), "start"),
        (last, curve.until, "middle"),
        (past.len() + ahead.len() - 1, curve.until.plus_micros(step(ahead.len())), "end"),
    ];
    let whole = [times[0], (last, curve.until, "end")];
    let times = if ahead.is_empty() { &whole[..] } else { &times[..] };
    html! {
        svg viewBox=(format!("0 0 {WIDTH} {HEIGHT}")) role="img" aria-label=(title) {
            @for part in 0..=4_u8 {
                @let value = frame.highest * f64::from(part) / 4.0;
                line class="grid" x1=(LEFT) x2=(WIDTH) y1=(frame.y(value)) y2=(frame.y(value)) {}
                text x=(LEFT - 6.0) y=(frame.y(value) + 4.0) text-anchor="end" { (value) }
            }
            polygon class="between" points=(area) {}
            polyline class="past" points=(frame.line(past.iter().copied().enumerate())) {}
            polyline class="ahead" points=(frame.line(joined)) {}
            @for (at, time, anchor) in times {
                text x=(frame.x(*at)) y=(HEIGHT - 4.0) text-anchor=(anchor) {
                    (format_axis_time(*time, is_hourly))
                }
            }
        }
    }
}

/// Minimum number of forecast steps assumed when choosing how much history to display.
const DAYS_MIN: usize = 7;
