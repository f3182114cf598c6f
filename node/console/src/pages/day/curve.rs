//! A trend chart of counts with a forecast and prediction interval, and an accessible table of the
//! forecast values.

use chrono::{DateTime, TimeDelta, Utc};
use maud::{Markup, html};
use schema_api::day::DayCurve;

use crate::visit::Visit;
use crate::words::{Now, instant};

/// The width and height of the stretchable plot area.
const BOX: (f64, f64) = (1_000.0, 150.0);
/// The space for a line of text above the highest value.
const TOP_MARGIN: f64 = 14.0;
/// The length of the history that is drawn, as a multiple of the length of the forecast.
const PAST_PER_STEP: usize = 7;
/// The minimum number of forecast steps assumed when choosing how much history to draw.
const STEPS_MIN: usize = 7;

/// The time resolution of the values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Granularity {
    /// A value per hour.
    Hour,
    /// A value per calendar day.
    Day,
}

/// The part of a series that is drawn.
pub(super) struct DayPlot<'a> {
    now: Now,
    curve: &'a DayCurve,
    moment: Granularity,
    /// The most recent past values.
    past: &'a [u64],
    /// The maximum of the y axis.
    top: f64,
}

fn float(number: usize) -> f64 {
    u32::try_from(number).map_or(f64::MAX, f64::from)
}

fn count_to_f64(number: u64) -> f64 {
    u32::try_from(number).map_or(f64::MAX, f64::from)
}

/// Rounds up to an axis maximum that can be halved evenly.
fn round_up(highest: f64) -> f64 {
    let mut unit = 1.0;
    loop {
        let fitting = [2.0, 4.0, 6.0, 10.0, 14.0].into_iter().find(|part| highest <= part * unit);
        match fitting {
            Some(part) => return part * unit,
            None => unit *= 10.0,
        }
    }
}

impl<'a> DayPlot<'a> {
    pub(super) fn of(visit: &Visit, curve: &'a DayCurve, moment: Granularity) -> Self {
        Self::at(visit.now, curve, moment)
    }

    fn at(now: Now, curve: &'a DayCurve, moment: Granularity) -> Self {
        let shown = PAST_PER_STEP * curve.ahead.len().max(STEPS_MIN);
        let past = curve.past.get(curve.past.len().saturating_sub(shown)..).unwrap_or_default();
        let most =
            past.iter().copied().map(count_to_f64).chain(curve.ahead.iter().map(|one| one.high));
        let top = round_up(most.fold(1.0, f64::max).min(1e12));
        Self { now, curve, moment, past, top }
    }

    pub(super) const fn is_curve(&self) -> bool {
        self.past.len() > 1
    }

    /// Returns the number of steps from the first value to the last forecast value.
    fn steps(&self) -> f64 {
        float((self.past.len() + self.curve.ahead.len()).saturating_sub(1).max(1))
    }

    fn x(&self, step: usize) -> f64 {
        float(step) / self.steps()
    }

    fn y(&self, value: f64) -> f64 {
        BOX.1 - value.clamp(0.0, self.top) / self.top * (BOX.1 - TOP_MARGIN)
    }

    fn line(&self, points: impl Iterator<Item = (usize, f64)>) -> String {
        let point = |(step, value)| format!("{:.1},{:.1}", self.x(step) * BOX.0, self.y(value));
        points.map(point).collect::<Vec<_>>().join(" ")
    }

    /// Returns the time of a step. Step 0 is the last observed value.
    fn time_of_step(&self, steps: i64) -> Option<DateTime<Utc>> {
        let seconds = i64::try_from(self.curve.step_seconds).ok()?.checked_mul(steps)?;
        instant(&self.curve.until)?.checked_add_signed(TimeDelta::try_seconds(seconds)?)
    }

    fn step_label(&self, steps: usize, is_ahead: bool) -> String {
        let steps = i64::try_from(steps).unwrap_or(0);
        let Some(at) = self.time_of_step(if is_ahead { steps } else { -steps }) else {
            return String::new();
        };
        match self.moment {
            Granularity::Hour => self.now.clock(at),
            Granularity::Day => at.format("%d-%b").to_string(),
        }
    }

    /// Returns a label for the last forecast step, short enough to fit next to the label of the
    /// last observed value.
    fn end(&self) -> String {
        let steps = self.curve.ahead.len();
        match self.moment {
            Granularity::Hour => format!("in {steps}\u{a0}h"),
            Granularity::Day => self.step_label(steps, true),
        }
    }

    /// Returns the accessible description of the chart.
    fn label(&self, title: &str) -> String {
        let last = self.past.last().copied().unwrap_or(0);
        let counted = format!("{title}: {last} at {}", self.step_label(0, false));
        match self.curve.ahead.last() {
            Some(end) => {
                let at = self.step_label(self.curve.ahead.len(), true);
                format!("{counted}, {:.0} to {:.0} expected at {at}", end.low, end.high)
            }
            None => counted,
        }
    }

    pub(super) fn render_chart(&self, title: &str) -> Markup {
        let (ahead, last) = (&self.curve.ahead, self.past.len().saturating_sub(1));
        let past = self.past.iter().copied().map(count_to_f64).enumerate();
        let now = (last, self.past.last().copied().map_or(0.0, count_to_f64));
        let following = || (last + 1..).zip(ahead);
        let expected = following().map(|(step, one)| (step, one.expected));
        let high = following().map(|(step, one)| (step, one.high));
        let low: Vec<(usize, f64)> = following().map(|(step, one)| (step, one.low)).collect();
        let between = [now].into_iter().chain(high).chain(low.into_iter().rev());
        let at = format!("{:.1}%", self.x(last) * 100.0);
        let below = BOX.1 + 16.0;
        html! {
            svg.c height=(BOX.1 + 20.0) role="img" aria-label=(self.label(title)) {
                @for part in [0.5, 1.0] {
                    @let y = format!("{:.1}", self.y(self.top * part));
                    line.gr x1="0" x2="100%" y1=(y) y2=(y) {}
                }
                line.gr x1="0" x2="100%" y1=(BOX.1) y2=(BOX.1) {}
                svg viewBox=(format!("0 0 {} {}", BOX.0, BOX.1)) preserveAspectRatio="none"
                    width="100%" height=(BOX.1) {
                    @if !ahead.is_empty() { polygon.ar points=(self.line(between)) {} }
                    polyline.ln points=(self.line(past)) {}
                    @if !ahead.is_empty() {
                        polyline."ln x" points=(self.line([now].into_iter().chain(expected))) {}
                    }
                }
                @for part in [0.5, 1.0] {
                    text x="0" y=(format!("{:.1}", self.y(self.top * part) - 3.0)) {
                        (format!("{:.0}", self.top * part))
                    }
                }
                text x="0" y=(below) { (self.step_label(last, false)) }
                @if ahead.is_empty() {
                    text.e x="100%" y=(below) { (self.step_label(0, false)) }
                } @else {
                    text.e x=(at) y=(below) { (self.step_label(0, false)) }
                    text.e x="100%" y=(below) { (self.end()) }
                }
            }
        }
    }

    /// Renders the forecast as a table with one row per step.
    pub(super) fn forecast_table(&self) -> Markup {
        html! {
            @if !self.curve.ahead.is_empty() {
                details {
                    summary.pad { "Forecast values" }
                    table {
                        thead { tr {
                            th scope="col" { "Time" }
                            th.num scope="col" { "Lower bound" }
                            th.num scope="col" { "Forecast" }
                            th.num scope="col" { "Upper bound" }
                        } }
                        tbody { @for (step, one) in (1..).zip(&self.curve.ahead) {
                            tr {
                                th scope="row" { (self.step_label(step, true)) }
                                td.num { (format!("{:.0}", one.low.max(0.0))) }
                                td.num { (format!("{:.0}", one.expected)) }
                                td.num { (format!("{:.0}", one.high)) }
                            }
                        } }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn curve(past: &[u64], ahead: &[(f64, f64, f64)]) -> DayCurve {
        let ahead: Vec<_> = ahead
            .iter()
            .map(|(low, expected, high)| json!({ "low": low, "expected": expected, "high": high }))
            .collect();
        serde_json::from_value(json!({
            "step_seconds": 3600, "until": "2026-12-22T13:00:00Z", "past": past, "ahead": ahead,
            "better_percent": null,
        }))
        .unwrap()
    }

    fn now() -> Now {
        let at = instant(&schema_api::Time("2026-12-22T14:32:08Z".to_owned())).unwrap();
        Now { at, zone: chrono_tz::Tz::UTC }
    }

    #[test]
    fn the_forecast_continues_from_the_last_observed_value() {
        let known = curve(&[30, 40, 38], &[(36.0, 39.0, 42.0), (34.0, 39.5, 45.0)]);
        let plot = DayPlot::at(now(), &known, Granularity::Hour);
        assert_eq!(plot.label("Beds"), "Beds: 38 at 13:00, 34 to 45 expected at 15:00");
        assert_eq!((plot.top, plot.x(2), plot.x(4)), (60.0, 0.5, 1.0));
        assert_eq!((plot.y(0.0), plot.y(60.0)), (BOX.1, TOP_MARGIN));
        let picture = plot.render_chart("Beds").into_string();
        assert_eq!(
            picture.matches("500.0,").count(),
            3,
            "all three lines share the current value: {picture}"
        );
        assert!(plot.forecast_table().into_string().contains("14:00"));
    }

    #[test]
    fn an_empty_series_is_not_drawn() {
        let nothing = curve(&[], &[]);
        let plot = DayPlot::at(now(), &nothing, Granularity::Hour);
        assert!(!plot.is_curve());
        assert_eq!(plot.forecast_table().into_string(), "");
        let tops = [0.5, 15.0, 141.0].map(|most| round_up(most).to_string());
        assert_eq!(tops, ["2", "20", "200"]);
    }
}
