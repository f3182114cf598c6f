//! The NEWS2 and vital signs chart. Each vital sign has a lane (a horizontal strip of the chart)
//! with its scoring bands (Royal College of Physicians, NEWS2, chart 1), points, latest value and
//! the age of that value.

use chrono::{DateTime, Utc};
use maud::{Markup, html};
use schema_api::explanation::{Explanation, Part};
use schema_api::timeline::TimelineItem;
use schema_api::view::Measured;

use crate::plot::{Point, TrendLane, ValueBand};
use crate::visit::Visit;
use crate::words::{self, instant, span};

/// How a vital sign is drawn.
struct SignLane {
    /// The NEWS2 parameter.
    parameter: &'static str,
    /// The measure whose values are drawn.
    measure: &'static str,
    /// The lowest and highest value of the lane.
    range: (f64, f64),
    /// The scoring bands, as pairs of inclusive upper bound and points. Values above the last band
    /// score `above`.
    rows: &'static [(f64, u8)],
    above: u8,
}

const SIGNS: [SignLane; 7] = [
    SignLane {
        parameter: "respiratory-rate",
        measure: "respiratory-rate",
        range: (4.0, 36.0),
        rows: &[(8.0, 3), (11.0, 1), (20.0, 0), (24.0, 2)],
        above: 3,
    },
    SignLane {
        parameter: "oxygen-saturation",
        measure: "oxygen-saturation",
        range: (84.0, 100.0),
        rows: &[(91.0, 3), (93.0, 2), (95.0, 1)],
        above: 0,
    },
    SignLane {
        parameter: "supplemental-oxygen",
        measure: "oxygen-flow",
        range: (0.0, 15.0),
        rows: &[(0.0, 0)],
        above: 2,
    },
    SignLane {
        parameter: "systolic-pressure",
        measure: "systolic-pressure",
        range: (70.0, 230.0),
        rows: &[(90.0, 3), (100.0, 2), (110.0, 1), (219.0, 0)],
        above: 3,
    },
    SignLane {
        parameter: "heart-rate",
        measure: "heart-rate",
        range: (30.0, 150.0),
        rows: &[(40.0, 3), (50.0, 1), (90.0, 0), (110.0, 1), (130.0, 2)],
        above: 3,
    },
    SignLane {
        parameter: "consciousness",
        measure: "consciousness",
        range: (-1.0, 4.0),
        rows: &[(0.0, 0)],
        above: 3,
    },
    SignLane {
        parameter: "temperature",
        measure: "body-temperature",
        range: (34.0, 41.0),
        rows: &[(35.0, 3), (36.0, 1), (38.0, 0), (39.0, 1)],
        above: 2,
    },
];

/// SpO2 scale 2, for patients with hypercapnic respiratory failure. On oxygen, high saturations
/// also score. On air, only the first three bands apply.
const SCALE_2: &[(f64, u8)] = &[(83.0, 3), (85.0, 2), (87.0, 1), (92.0, 0), (94.0, 1), (96.0, 2)];
const SCALE_2_ON_AIR: &[(f64, u8)] = &[(83.0, 3), (85.0, 2), (87.0, 1)];
/// The height of a lane, in pixels.
const HEIGHT: u32 = 50;
/// A gap between values longer than this breaks the line, in minutes.
const GAP_MINUTES: f64 = 180.0;

/// The window of time that the lanes show.
pub(crate) struct ChartWindow {
    pub(crate) from: DateTime<Utc>,
    pub(crate) to: DateTime<Utc>,
}

impl ChartWindow {
    fn x(&self, at: DateTime<Utc>) -> f64 {
        seconds(at - self.from) / seconds(self.to - self.from)
    }

    fn points(
        &self,
        items: &[TimelineItem],
        wanted: impl Fn(&TimelineItem) -> Option<f64>,
    ) -> Vec<Point> {
        let mut points: Vec<Point> = items
            .iter()
            .filter_map(|item| {
                let value = wanted(item)?;
                Some(Point { x: self.x(instant(&item.at)?), value })
            })
            .filter(|point| (0.0..=1.0).contains(&point.x))
            .collect();
        points.sort_by(|one, other| one.x.total_cmp(&other.x));
        points
    }

    fn gap(&self) -> f64 {
        (GAP_MINUTES * 60.0 / seconds(self.to - self.from)).max(0.02)
    }

    /// Returns the part of an interval that falls within the window, as fractions of the window's
    /// width.
    pub(super) fn part(&self, from: DateTime<Utc>, to: DateTime<Utc>) -> Option<(f64, f64)> {
        let edge = |at: DateTime<Utc>| {
            if at <= self.from { 0.0 } else { self.x(at).clamp(0.0, 1.0) }
        };
        Some((edge(from), edge(to))).filter(|(from, to)| to > from)
    }
}

fn seconds(length: chrono::TimeDelta) -> f64 {
    // Windows span days, so an `f64` represents their length in seconds without loss.
    length.to_std().map_or(1.0, |length| length.as_secs_f64()).max(1.0)
}

fn number(value: Option<&serde_json::Number>) -> Option<f64> {
    value.and_then(serde_json::Number::as_f64)
}

/// The data to plot.
pub(super) struct ChartData<'a> {
    /// The timeline items that had been received by the as-of time, or all items in the current
    /// view.
    pub(super) items: &'a [TimelineItem],
    /// The items for the same period that were received later.
    pub(super) later: &'a [TimelineItem],
    pub(super) window: &'a ChartWindow,
    /// The intervals without device data, as fractions of the width.
    pub(super) silent: &'a [(f64, f64)],
    /// The as-of time, in a historical view.
    pub(super) moment: Option<DateTime<Utc>>,
    /// The interval after the as-of time, as fractions of the width.
    pub(super) unknown: Option<(f64, f64)>,
}

/// Renders the total score and the lanes of all vital signs.
pub(super) fn lanes(visit: &Visit, score: &Explanation, drawn: &ChartData<'_>) -> Markup {
    let whole = drawn.window.points(drawn.items, |item| {
        let is_score = item.kind == "score" && item.code.as_deref() == Some("news2");
        item.value.as_ref().filter(|_| is_score).and_then(serde_json::Value::as_f64)
    });
    let saturation = saturation(score);
    html! {
        ul.parts {
            li {
                span {}
                span { b { "Total score" } }
                span.v {
                    (crate::parts::range(&score.minimum.to_string(), &score.maximum.to_string()))
                    " " small { "points" }
                }
                small {}
                div.plot { (total(&whole, drawn)) }
            }
            @for sign in &SIGNS {
                @if let Some(part) =
                    score.parts.iter().find(|part| part.parameter == sign.parameter) {
                    (lane(visit, sign, part, drawn, saturation))
                }
            }
            (axis(visit, drawn.window))
        }
    }
}

/// Renders vital signs without scoring bands or points, for patients to whom no score applies.
pub(super) fn unscored_lanes(visit: &Visit, latest: &[Measured], drawn: &ChartData<'_>) -> Markup {
    html! {
        ul.parts {
            @for sign in &SIGNS {
                @let newest = latest.iter().find(|value| {
                    value.measure == sign.measure && !value.future_dated
                });
                @if let Some(newest) = newest {
                    li {
                        span {}
                        span { b { (words::measure(sign.parameter)) } }
                        span.v { (render_value(sign.measure, &newest.value.to_string(),
                            &newest.unit)) }
                        small { span.dim { (visit.now.age_at(drawn.moment, &newest.observed_at)) } }
                        div.plot { (plot(sign, &newest.value.to_string(), &[], drawn)) }
                    }
                }
            }
            (axis(visit, drawn.window))
        }
    }
}

fn axis(visit: &Visit, window: &ChartWindow) -> Markup {
    html! { li { span {} span {} span {} span {} div.plot { (hours(visit, window)) } } }
}

/// The scoring bands (inclusive upper bound and points), and the points for values above the last
/// band.
type PointBands = (&'static [(f64, u8)], u8);

/// Returns the saturation bands if SpO2 scale 2 applies, or `None` for scale 1.
fn saturation(score: &Explanation) -> Option<PointBands> {
    let mut inputs = score.parts.iter().flat_map(|part| &part.inputs);
    let is_scale_2 =
        inputs.any(|input| input.measure == "oxygen-scale" && input.value.as_f64() == Some(2.0));
    let oxygen = score.parts.iter().find(|part| part.parameter == "supplemental-oxygen");
    let is_on_air = oxygen.is_some_and(|part| part.points == Some(0));
    is_scale_2.then_some(if is_on_air { (SCALE_2_ON_AIR, 0) } else { (SCALE_2, 3) })
}

fn total(points: &[Point], drawn: &ChartData<'_>) -> Markup {
    let fields = [
        ValueBand { low: 7.0, high: 20.0, class: "f3" },
        ValueBand { low: 5.0, high: 7.0, class: "f2" },
    ];
    let label =
        points.last().map_or("NEWS2".to_owned(), |last| format!("NEWS2, now {}", last.value));
    let (low, high, height, gap) = (0.0, 14.0, 44, drawn.window.gap());
    let (silent, later, unknown) = (&[], &[], drawn.unknown);
    TrendLane { low, high, height, fields: &fields, points, label, gap, silent, later, unknown }
        .render_lane()
}

fn plot(sign: &SignLane, newest: &str, fields: &[ValueBand], drawn: &ChartData<'_>) -> Markup {
    let wanted = |item: &TimelineItem| {
        let is_it = item.measure.as_deref() == Some(sign.measure);
        number(item.measured.as_ref()).filter(|_| is_it)
    };
    let points = drawn.window.points(drawn.items, wanted);
    let later = drawn.window.points(drawn.later, wanted);
    let label = format!("{}, {newest}", words::measure(sign.parameter));
    let gap = drawn.window.gap();
    // A lane's fixed range is for adults. Without scoring bands, derive the range from the values.
    let (low, high) = if fields.is_empty() { padded_range(&points) } else { sign.range };
    TrendLane {
        low,
        high,
        height: HEIGHT,
        fields,
        points: &points,
        label,
        gap,
        silent: drawn.silent,
        later: &later,
        unknown: drawn.unknown,
    }
    .render_lane()
}

/// Returns the range of the values, with a margin above and below.
fn padded_range(points: &[Point]) -> (f64, f64) {
    let low = points.iter().map(|point| point.value).reduce(f64::min).unwrap_or(0.0);
    let high = points.iter().map(|point| point.value).reduce(f64::max).unwrap_or(1.0);
    let room = ((high - low) * 0.25).max(1.0);
    (low - room, high + room)
}

/// Renders a value followed by its unit in smaller type.
fn render_value(measure: &str, value: &str, unit: &str) -> Markup {
    html! {
        @match measure {
            "oxygen-flow" if value == "0" => "Air",
            "consciousness" => { (words::value("consciousness", value, "")) },
            _ => { (value) " " small { (words::unit(unit)) } },
        }
    }
}

fn lane(
    visit: &Visit,
    sign: &SignLane,
    part: &Part,
    drawn: &ChartData<'_>,
    saturation: Option<PointBands>,
) -> Markup {
    let name = words::measure(sign.parameter);
    let newest = part.inputs.iter().find(|input| input.measure == sign.measure);
    let newest = newest.or_else(|| part.inputs.first());
    let value = newest.map(|input| (input, input.value.to_string()));
    let own = (sign.rows, sign.above);
    let is_saturation = sign.parameter == "oxygen-saturation";
    let (rows, above) = saturation.filter(|_| is_saturation).unwrap_or(own);
    let fields = shaded_bands(sign, rows, above);
    let display = value.as_ref().map_or("unknown", |(_, value)| value);
    html! {
        li {
            (points_badge(part))
            span { b { (name) } }
            span.v.words[sign.parameter == "consciousness"] {
                @match &value {
                    // The last level of consciousness is too old to be valid, so it is not shown.
                    Some(_) if part.missing.is_some() && sign.parameter == "consciousness" => {
                        "Unknown"
                    },
                    Some((input, value)) => (render_value(&input.measure, value, &input.unit)),
                    None => "Unknown",
                }
            }
            small {
                @if let Some((input, _)) = &value {
                    @if part.missing.is_some() {
                        b.warn { (visit.now.age_at(drawn.moment, &input.observed_at)) }
                    } @else {
                        span.dim { (visit.now.age_at(drawn.moment, &input.observed_at)) }
                    }
                }
            }
            div.plot { (plot(sign, display, &fields, drawn)) }
        }
    }
}

fn points_badge(part: &Part) -> Markup {
    match part.points {
        Some(points) => html! {
            span class={ "pt a" (points.clamp(0, 3)) } { (points) span.vh { " points" } }
        },
        None => html! { span."pt a9" { "?" span.vh { " points unknown" } } },
    }
}

/// Returns the shaded bands of a lane. Ranges that score no points are not shaded.
fn shaded_bands(sign: &SignLane, rows: &[(f64, u8)], above: u8) -> Vec<ValueBand> {
    let (low, high) = sign.range;
    let mut from = low;
    let mut fields = Vec::new();
    for (to, points) in rows.iter().copied().chain([(high, above)]) {
        let class = match points {
            1 => "f1",
            2 => "f2",
            3 => "f3",
            _ => "",
        };
        if !class.is_empty() && to.min(high) > from {
            fields.push(ValueBand { low: from, high: to.min(high), class });
        }
        from = to.max(from);
    }
    fields
}

fn hours(visit: &Visit, window: &ChartWindow) -> Markup {
    let length = window.to - window.from;
    let marks = 1..8;
    html! {
        svg.c height="16" aria-hidden="true" {
            @for mark in marks {
                text.m x=(format!("{:.1}%", f64::from(mark) * 12.5)) y="12" {
                    (hour(visit, window.from + length * mark / 8, length))
                }
            }
            text."e t" x="100%" y="12" {
                @if (visit.now.at - window.to).num_minutes() < 1 { "now" }
                @else { (span((visit.now.at - window.to).num_seconds())) " ago" }
            }
        }
    }
}

/// Formats an axis label as the time of day, or as the date if the window is longer than two days.
fn hour(visit: &Visit, at: DateTime<Utc>, length: chrono::TimeDelta) -> String {
    let form = if length.num_hours() > 48 { "%d-%b" } else { "%H:%M" };
    at.with_timezone(&visit.now.zone).format(form).to_string()
}

#[cfg(test)]
#[path = "chart_test.rs"]
mod tests;
