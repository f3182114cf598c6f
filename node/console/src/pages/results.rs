//! The chart's tables of laboratory results with reference ranges, and the patient timeline.

use maud::{Markup, html};
use schema_api::quarantine::QuarantineItem;
use schema_api::timeline::TimelineItem;
use schema_api::view::{Measured, Usual};
use serde_json::Number;

use super::patient::{PatientPage, VITAL_SIGNS};
use crate::address::url_encode;
use crate::limits::ROWS_MAX;
use crate::parts::{empty_state, panel, scroll, small_icon, tabs, truncation_note};
use crate::words::{self, instant, span};

impl PatientPage<'_> {
    /// Renders the results panel. `waiting` lists the patient's quarantined messages.
    pub(super) fn laboratory(&self, waiting: &[QuarantineItem]) -> Markup {
        let is_listed = self.visit.parameter("results") == Some("all");
        let choices = tabs(&[
            ("Latest", self.visit.with("results", ""), !is_listed),
            ("All results", self.visit.with("results", "all"), is_listed),
        ]);
        let is_result = |measure: &str| !VITAL_SIGNS.contains(&measure);
        let title = "Results";
        let mut note = html! {};
        let table = if is_listed {
            let all = self.items.iter().rev().filter(|item| {
                item.kind == "observation" && item.measure.as_deref().is_none_or(is_result)
            });
            let mut all: Vec<&TimelineItem> = all.collect();
            note = truncation_note(ROWS_MAX, all.len());
            all.truncate(ROWS_MAX);
            (!all.is_empty()).then(|| self.all_results_table(&all))
        } else {
            let newest = self.view.latest.iter().filter(|value| is_result(&value.measure));
            let newest: Vec<&Measured> = newest.collect();
            (!newest.is_empty()).then(|| self.latest_results_table(&newest))
        };
        let body = match table {
            Some(table) => scroll("Laboratory results", table),
            None => empty_state("info", "No results", "No results received."),
        };
        panel(title, choices, html! { (self.quarantine_warning(waiting)) (body) (note) })
    }

    /// Renders the warning about quarantined messages, which appears above the results that were
    /// received.
    fn quarantine_warning(&self, waiting: &[QuarantineItem]) -> Markup {
        let newest = waiting
            .iter()
            .filter(|_| self.moment.is_none())
            .max_by(|one, other| one.received_at.cmp(&other.received_at));
        html! {
            @if let Some(newest) = newest {
                p."pad crit" role="status" {
                    (small_icon("warn")) " " b { "Results may be incomplete. " }
                    @if waiting.len() > 1 {
                        (words::count(waiting.len(), "message", "messages"))
                        " for this patient are in the error queue, the latest from "
                    } @else {
                        "A message for this patient is in the error queue, from "
                    }
                    bdi { (source(&newest.source)) }
                    " at " (self.visit.now.time(&newest.received_at))
                    ": "
                    a href={ "/console/sources/" (url_encode(&newest.id)) } { "view error" }
                }
            }
        }
    }

    fn latest_results_table(&self, results: &[&Measured]) -> Markup {
        let now = &self.visit.now;
        html! {
            table {
                thead { tr {
                    th scope="col" { "Test" }
                    th.num scope="col" { "Result" }
                    th scope="col" { "Flag" }
                    th.wide scope="col" { "Position in range" }
                    th scope="col" { "Reference range" }
                    th.num scope="col" { "Previous" }
                    th.num scope="col" { "Collected" }
                } }
                tbody {
                    @for value in results {
                        tr {
                            th scope="row" {
                                (words::measure(&value.measure))
                                @if value.status != "final" {
                                    " " span.tag { (words::capitalised(&value.status)) }
                                }
                                @if value.future_dated {
                                    " " span."tag warn" { "Dated in the future" }
                                }
                            }
                            td."num nowrap" {
                                b { (value.comparator.as_deref().unwrap_or_default())
                                    (value.value) }
                                " " small.dim { (words::unit(&value.unit)) }
                            }
                            td { (interpretation_flag(value.meaning.as_deref())) }
                            td.wide { @if let Some(usual) = &value.usual { (bar(value, usual)) } }
                            td."nowrap dim" { (self.reference_range_cell(value)) }
                            td."num nowrap" {
                                @if let Some(before) = &value.before {
                                    (before.comparator.as_deref().unwrap_or_default())
                                    (before.value)
                                    " " small.dim { (now.age_at(self.moment, &before.observed_at)) }
                                }
                            }
                            td."num nowrap" { (now.age_at(self.moment, &value.observed_at)) }
                        }
                    }
                }
            }
        }
    }

    /// Renders a result's reference range. A range that cannot be compared is quoted as the
    /// laboratory sent it.
    fn reference_range_cell(&self, value: &Measured) -> Markup {
        let reported = self.items.iter().rev();
        let mut reported =
            reported.filter(|item| item.observation.as_deref() == Some(value.observation.as_str()));
        let reported = reported.next().and_then(|item| {
            let text = item.reference_range.as_deref().filter(|text| !text.is_empty())?;
            Some(format!("{text} {}", words::unit(item.unit.as_deref().unwrap_or_default())))
        });
        html! {
            @match (&value.usual, reported) {
                (Some(usual), _) => (range(usual)),
                (None, Some(reported)) => bdi { "“" (reported.trim()) "”" },
                (None, None) => {},
            }
        }
    }

    fn all_results_table(&self, all: &[&TimelineItem]) -> Markup {
        let now = &self.visit.now;
        html! {
            table {
                thead { tr {
                    th scope="col" { "Collected" }
                    th scope="col" { "Result" }
                    th scope="col" { "Flag" }
                    th scope="col" { "Reference range" }
                    th.wide scope="col" { "Source" }
                    th.num scope="col" { "Received" }
                } }
                tbody {
                    @for item in all {
                        tr {
                            td { (now.time(&item.at)) }
                            td { bdi { (words::capitalised(&item.text)) } }
                            td { (interpretation_flag(item.meaning.as_deref())) }
                            td.dim { bdi {
                                (item.reference_range.as_deref().unwrap_or_default())
                            } }
                            td."wide dim" { bdi { (source(&item.source)) } }
                            td."num nowrap dim" { (delay(item)) }
                        }
                    }
                }
            }
        }
    }

    pub(super) fn history(&self) -> Markup {
        let now = &self.visit.now;
        let wanted = self.visit.parameter("kind").unwrap_or("");
        let kinds = [
            ("All", ""),
            ("Transfers", "movement"),
            ("Alerts", "alert"),
            ("Records", "resource"),
            ("Delayed", "late"),
        ];
        let choices: Vec<(&str, String, bool)> = kinds
            .map(|(word, kind)| (word, self.visit.with("kind", kind), kind == wanted))
            .into_iter()
            .collect();
        // Omit scores and vital signs, which the NEWS2 chart already shows, and repeated triggers
        // of an open alert.
        let is_notable = |item: &&TimelineItem| match item.kind.as_str() {
            "score" => false,
            "observation" => item.measure.as_deref().is_none_or(|one| !VITAL_SIGNS.contains(&one)),
            "alert" => !item.text.ends_with("no new page") && !item.text.ends_with("threshold"),
            _ => true,
        };
        let is_shown = |item: &&TimelineItem| match wanted {
            "" | "alert" => (wanted.is_empty() || item.kind == "alert") && is_notable(item),
            "late" => is_notable(item) && delay_seconds(item) >= LATE_SECONDS,
            kind => item.kind == kind,
        };
        let shown: Vec<&TimelineItem> = self.items.iter().rev().filter(is_shown).collect();
        let shown = group_by_sample(&shown);
        if shown.is_empty() {
            let more = "Choose a longer period above.";
            return panel(
                "Timeline",
                tabs(&choices),
                empty_state("history", "No events in this period", more),
            );
        }
        let note = truncation_note(ROWS_MAX, shown.len());
        let table = html! {
            table {
                thead { tr {
                    th scope="col" { "Time" } th scope="col" { "Event" } th scope="col" { "Source" }
                    th.num scope="col" { "Received" }
                } }
                tbody {
                    @for (item, count) in shown.into_iter().take(ROWS_MAX) {
                        tr {
                            td { (now.time(&item.at)) }
                            td {
                                @if count > 1 {
                                    (words::count(count, "result", "results")) ": "
                                }
                                bdi { (words::capitalised(&item.text)) }
                            }
                            td.dim { bdi { (source(&item.source)) } }
                            td."num nowrap dim" { (delay(item)) }
                        }
                    }
                }
            }
        };
        panel("Timeline", tabs(&choices), html! { (scroll("Timeline", table)) (note) })
    }
}

/// Groups the results of one specimen into one timeline row. Returns the first item of each row and
/// the number of items that the row represents.
fn group_by_sample<'a>(items: &[&'a TimelineItem]) -> Vec<(&'a TimelineItem, usize)> {
    let mut shown: Vec<(&TimelineItem, usize)> = Vec::new();
    for item in items {
        let is_next = |last: &TimelineItem| {
            let same = (&last.at, &last.source, &last.kind) == (&item.at, &item.source, &item.kind);
            same && item.kind == "observation"
        };
        match shown.last_mut().filter(|(last, _)| is_next(last)) {
            Some((_, count)) => *count += 1,
            None => shown.push((item, 1)),
        }
    }
    shown
}

/// Renders the interpretation of a result as a label with an icon.
fn interpretation_flag(word: Option<&str>) -> Markup {
    let (class, name, word) = match word {
        Some("critically-high") => ("crit", "up", "Critically high"),
        Some("critically-low") => ("crit", "down", "Critically low"),
        Some("critically-abnormal") => ("crit", "warn", "Critically abnormal"),
        Some("high") => ("warn", "up", "High"),
        Some("low") => ("warn", "down", "Low"),
        Some("abnormal") => ("warn", "warn", "Abnormal"),
        Some("usual") => return html! { span.dim { "Normal" } },
        Some(other) => return html! { (words::capitalised(other)) },
        None => return html! {},
    };
    html! { span class={ (class) " nowrap" } { (small_icon(name)) " " b { (word) } } }
}

/// Formats a reference range: `3.5–5.1`, `up to 5` or `from 60`.
fn range(usual: &Usual) -> String {
    match (&usual.low, &usual.high) {
        (Some(low), Some(high)) => format!("{low}–{high}"),
        (Some(low), None) => format!("from {low}"),
        (None, Some(high)) => format!("up to {high}"),
        (None, None) => String::new(),
    }
}

/// Returns the start and width of the reference range and the position of the value, in percent of
/// the bar. The range fills the middle third, and values beyond the bar are clamped to its edge.
fn bar_positions(value: f64, (low, high): (Option<f64>, Option<f64>)) -> Option<(f64, f64, f64)> {
    let (low, high) = match (low, high) {
        (Some(low), Some(high)) if high > low => (low, high),
        // With only one bound, use zero as the lower bound or twice the lower bound as the upper.
        (None, Some(high)) if high > 0.0 => (0.0, high),
        (Some(low), None) if low > 0.0 => (low, low * 2.0),
        _ => return None,
    };
    let from = if low <= 0.0 { 0.0 } else { low - (high - low) };
    let to = high + (high - low);
    let percent = |value: f64| ((value - from) / (to - from)).clamp(0.04, 0.96) * 100.0;
    let start = if low <= 0.0 { 0.0 } else { percent(low) };
    Some((start, percent(high) - start, percent(value)))
}

fn bar(value: &Measured, usual: &Usual) -> Markup {
    let number = |number: &Option<Number>| number.as_ref().and_then(Number::as_f64);
    let bounds = (number(&usual.low), number(&usual.high));
    let place = value.value.as_f64().and_then(|value| bar_positions(value, bounds));
    html! {
        @if let Some((start, width, at)) = place {
            svg.spark role="img" aria-label={ "Reference range " (range(usual)) } {
                rect y="8" width="100%" height="6" rx="3" class="f0" {}
                rect x=(format!("{start:.0}%")) width=(format!("{width:.0}%")) y="8" height="6"
                    class="fe" {}
                circle cx=(format!("{at:.0}%")) cy="11" r="5" class="dot" {}
            }
        }
    }
}

/// Returns the sending application of a source. The node's own internal sources are shown as
/// Medulla.
fn source(name: &str) -> &str {
    if name.starts_with("outbox") { "Medulla" } else { name.split('|').next().unwrap_or(name) }
}

/// An item received this many seconds after its effective time counts as late.
const LATE_SECONDS: i64 = 7_200;

/// Returns the delay between an item's effective time and the time it was recorded.
fn delay_seconds(item: &TimelineItem) -> i64 {
    let pair = instant(&item.at).zip(instant(&item.recorded_at));
    pair.map_or(0, |(at, known)| (known - at).num_seconds())
}

fn delay(item: &TimelineItem) -> Markup {
    let seconds = delay_seconds(item);
    html! {
        @match seconds {
            ..60 => "immediately",
            60..LATE_SECONDS => { "after " (span(seconds)) },
            _ => b.warn { "after " (span(seconds)) },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_positioned_relative_to_its_range() {
        let place = |value, low, high| {
            bar_positions(value, (low, high)).map(|(start, width, at)| {
                [start, width, at].map(|percent: f64| format!("{percent:.0}"))
            })
        };
        let of = |texts: [&str; 3]| Some(texts.map(str::to_owned));
        assert_eq!(place(4.0, Some(3.0), Some(5.0)), of(["33", "33", "50"]));
        assert_eq!(place(50.0, Some(3.0), Some(5.0)), of(["33", "33", "96"]));
        assert_eq!(place(1.0, Some(3.0), Some(5.0)), of(["33", "33", "4"]));
        assert_eq!(place(2.5, None, Some(5.0)), of(["0", "50", "25"]));
        assert_eq!(place(2.5, Some(5.0), Some(5.0)), None);
        assert_eq!(place(2.5, None, None), None);
    }

    #[test]
    fn open_and_closed_ranges_are_formatted() {
        let of = |text: &str| range(&serde_json::from_str(text).unwrap());
        assert_eq!(of(r#"{"low": 3.5, "high": 5.10}"#), "3.5–5.10");
        assert_eq!(of(r#"{"low": null, "high": 5}"#), "up to 5");
        assert_eq!(of(r#"{"low": 60, "high": null}"#), "from 60");
    }
}
