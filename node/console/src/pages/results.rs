//! What laboratories measured, with what is usual, and what happened to a patient, as tables.

use maud::{Markup, html};
use schema_api::quarantine::QuarantineItem;
use schema_api::timeline::TimelineItem;
use schema_api::view::{Measured, Usual};
use serde_json::Number;

use super::patient::{PatientPage, VITAL};
use crate::limits::ROWS_MAX;
use crate::parts::{blank, panel, scroll, shortened, small_sign, tabs};
use crate::words::{self, instant, span};

impl PatientPage<'_> {
    /// `waiting`: messages about the patient that could not be taken.
    pub(super) fn laboratory(&self, waiting: &[QuarantineItem]) -> Markup {
        let is_listed = self.visit.parameter("results") == Some("all");
        let choices = tabs(&[
            ("Newest", self.visit.with("results", ""), !is_listed),
            ("All by time", self.visit.with("results", "all"), is_listed),
        ]);
        let is_result = |measure: &str| !VITAL.contains(&measure);
        let title = "Laboratory and measures";
        let mut note = html! {};
        let table = if is_listed {
            let all = self.items.iter().rev().filter(|item| {
                item.kind == "observation" && item.measure.as_deref().is_none_or(is_result)
            });
            let mut all: Vec<&TimelineItem> = all.collect();
            note = shortened(ROWS_MAX, all.len());
            all.truncate(ROWS_MAX);
            (!all.is_empty()).then(|| self.by_time(&all))
        } else {
            let newest = self.view.latest.iter().filter(|value| is_result(&value.measure));
            let newest: Vec<&Measured> = newest.collect();
            (!newest.is_empty()).then(|| self.newest(&newest))
        };
        let body = match table {
            Some(table) => scroll("Laboratory results", table),
            None => blank("info", "No results", "None has come."),
        };
        panel(title, choices, html! { (self.not_arrived(waiting)) (body) (note) })
    }

    /// A result that is missing is seen before those that came.
    fn not_arrived(&self, waiting: &[QuarantineItem]) -> Markup {
        let newest = waiting
            .iter()
            .filter(|_| self.moment.is_none())
            .max_by(|one, other| one.received_at.cmp(&other.received_at));
        html! {
            @if let Some(newest) = newest {
                p."pad crit" role="status" {
                    (small_sign("warn")) " " b { "Not arrived. " }
                    @if waiting.len() > 1 {
                        (words::count(waiting.len(), "message", "messages"))
                        " about this patient wait in quarantine, the last one from "
                    } @else {
                        "A message about this patient waits in quarantine, from "
                    }
                    bdi { (source(&newest.source)) }
                    " at " (self.visit.now.time(&newest.received_at))
                    ": "
                    a href={ "/console/sources/" (crate::address::encoded(&newest.id)) } { "why" }
                }
            }
        }
    }

    fn newest(&self, results: &[&Measured]) -> Markup {
        let now = &self.visit.now;
        html! {
            table {
                thead { tr {
                    th scope="col" { "Test" }
                    th.num scope="col" { "Result" }
                    th scope="col" { "Meaning" }
                    th.wide scope="col" { "In its range" }
                    th scope="col" { "Usual" }
                    th.num scope="col" { "Before" }
                    th.num scope="col" { "Taken" }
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
                            td { (meaning(value.meaning.as_deref())) }
                            td.wide { @if let Some(usual) = &value.usual { (bar(value, usual)) } }
                            td."nowrap dim" { (self.usual(value)) }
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

    /// The range of a result; one that cannot be compared as the laboratory wrote it.
    fn usual(&self, value: &Measured) -> Markup {
        let said = self.items.iter().rev();
        let mut said =
            said.filter(|item| item.observation.as_deref() == Some(value.observation.as_str()));
        let said = said.next().and_then(|item| {
            let text = item.reference_range.as_deref().filter(|text| !text.is_empty())?;
            Some(format!("{text} {}", words::unit(item.unit.as_deref().unwrap_or_default())))
        });
        html! {
            @match (&value.usual, said) {
                (Some(usual), _) => (range(usual)),
                (None, Some(said)) => bdi { "“" (said.trim()) "”" },
                (None, None) => {},
            }
        }
    }

    fn by_time(&self, all: &[&TimelineItem]) -> Markup {
        let now = &self.visit.now;
        html! {
            table {
                thead { tr {
                    th scope="col" { "Taken" }
                    th scope="col" { "Result" }
                    th scope="col" { "Meaning" }
                    th scope="col" { "Usual" }
                    th.wide scope="col" { "Said by" }
                    th.num scope="col" { "Known here" }
                } }
                tbody {
                    @for item in all {
                        tr {
                            td { (now.time(&item.at)) }
                            td { bdi { (words::capitalised(&item.text)) } }
                            td { (meaning(item.meaning.as_deref())) }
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
            ("Moves", "movement"),
            ("Alerts", "alert"),
            ("Records", "resource"),
            ("Late", "late"),
        ];
        let choices: Vec<(&str, String, bool)> = kinds
            .map(|(word, kind)| (word, self.visit.with("kind", kind), kind == wanted))
            .into_iter()
            .collect();
        // What stands in the lanes above is no news, nor are further triggers of an open alert.
        let is_news = |item: &&TimelineItem| match item.kind.as_str() {
            "score" => false,
            "observation" => item.measure.as_deref().is_none_or(|one| !VITAL.contains(&one)),
            "alert" => !item.text.ends_with("no new page") && !item.text.ends_with("threshold"),
            _ => true,
        };
        let is_shown = |item: &&TimelineItem| match wanted {
            "" | "alert" => (wanted.is_empty() || item.kind == "alert") && is_news(item),
            "late" => is_news(item) && delay_seconds(item) >= LATE_SECONDS,
            kind => item.kind == kind,
        };
        let shown: Vec<&TimelineItem> = self.items.iter().rev().filter(is_shown).collect();
        let shown = together(&shown);
        if shown.is_empty() {
            let more = "Choose a longer time above.";
            return panel(
                "What happened",
                tabs(&choices),
                blank("history", "Nothing in this time", more),
            );
        }
        let note = shortened(ROWS_MAX, shown.len());
        let table = html! {
            table {
                thead { tr {
                    th scope="col" { "When" } th scope="col" { "What" } th scope="col" { "Said by" }
                    th.num scope="col" { "Known here" }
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
        panel("What happened", tabs(&choices), html! { (scroll("What happened", table)) (note) })
    }
}

/// Results of one sample are one line: the first of them, and how many there are.
fn together<'a>(items: &[&'a TimelineItem]) -> Vec<(&'a TimelineItem, usize)> {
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

/// A result in a word, with the sign of its direction.
fn meaning(word: Option<&str>) -> Markup {
    let (class, name, word) = match word {
        Some("critically-high") => ("crit", "up", "Critically high"),
        Some("critically-low") => ("crit", "down", "Critically low"),
        Some("critically-abnormal") => ("crit", "warn", "Critically abnormal"),
        Some("high") => ("warn", "up", "High"),
        Some("low") => ("warn", "down", "Low"),
        Some("abnormal") => ("warn", "warn", "Abnormal"),
        Some("usual") => return html! { span.dim { "Usual" } },
        Some(other) => return html! { (words::capitalised(other)) },
        None => return html! {},
    };
    html! { span class={ (class) " nowrap" } { (small_sign(name)) " " b { (word) } } }
}

/// `3.5–5.1`, `up to 5`, `from 60`.
fn range(usual: &Usual) -> String {
    match (&usual.low, &usual.high) {
        (Some(low), Some(high)) => format!("{low}–{high}"),
        (Some(low), None) => format!("from {low}"),
        (None, Some(high)) => format!("up to {high}"),
        (None, None) => String::new(),
    }
}

/// Where a value lies: the usual values are the middle third, what is further off than twice their
/// width stands at the edge.
fn place(value: f64, (low, high): (Option<f64>, Option<f64>)) -> Option<(f64, f64, f64)> {
    let (low, high) = match (low, high) {
        (Some(low), Some(high)) if high > low => (low, high),
        // One bound alone: nothing, or twice as much, is the other end.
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
    let place = value.value.as_f64().and_then(|value| place(value, bounds));
    html! {
        @if let Some((start, width, at)) = place {
            svg.spark role="img" aria-label={ "Usual " (range(usual)) } {
                rect y="8" width="100%" height="6" rx="3" class="f0" {}
                rect x=(format!("{start:.0}%")) width=(format!("{width:.0}%")) y="8" height="6"
                    class="fe" {}
                circle cx=(format!("{at:.0}%")) cy="11" r="5" class="dot" {}
            }
        }
    }
}

/// The application of a sender; systems of the node itself are Medulla.
fn source(name: &str) -> &str {
    if name.starts_with("outbox") { "Medulla" } else { name.split('|').next().unwrap_or(name) }
}

/// After so long something came late.
const LATE_SECONDS: i64 = 7_200;

/// How long after it was true something was known.
fn delay_seconds(item: &TimelineItem) -> i64 {
    let pair = instant(&item.at).zip(instant(&item.recorded_at));
    pair.map_or(0, |(at, known)| (known - at).num_seconds())
}

fn delay(item: &TimelineItem) -> Markup {
    let seconds = delay_seconds(item);
    html! {
        @match seconds {
            ..60 => "at once",
            60..LATE_SECONDS => { "after " (span(seconds)) },
            _ => b.warn { "after " (span(seconds)) },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_lies_where_its_range_says() {
        let place = |value, low, high| {
            place(value, (low, high)).map(|(start, width, at)| {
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
    fn ranges_are_said_whole() {
        let of = |text: &str| range(&serde_json::from_str(text).unwrap());
        assert_eq!(of(r#"{"low": 3.5, "high": 5.10}"#), "3.5–5.10");
        assert_eq!(of(r#"{"low": null, "high": 5}"#), "up to 5");
        assert_eq!(of(r#"{"low": 60, "high": null}"#), "from 60");
    }
}
