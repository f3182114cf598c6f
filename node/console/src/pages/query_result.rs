//! Query results: a table (with names, if the user may see them), counts per ward and the export
//! form.

use std::collections::BTreeMap;

use maud::{Markup, html};
use schema_api::Time;
use schema_api::query::{Column, QueryAnswer};
use serde_json::{Map, Value};

use super::people::{People, chart_url};
use crate::limits::ROWS_MAX;
use crate::parts::{panel, score_badge, scroll};
use crate::visit::Visit;
use crate::words::{self, grouped};

/// The lowest NEWS2 score in the high band. `MEDIUM` is the lowest score in the medium band.
const HIGH: f64 = 7.0;
const MEDIUM: f64 = 5.0;

pub(super) struct ResultTable<'a> {
    pub(super) visit: &'a Visit,
    pub(super) question: &'a str,
    pub(super) answer: &'a QueryAnswer,
    pub(super) people: &'a People,
}

impl ResultTable<'_> {
    pub(super) fn table(&self) -> Markup {
        let answer = self.answer;
        let title = words::count(answer.rows.len(), "row", "rows");
        panel(
            &title,
            self.export(),
            html! {
                (scroll("Results", html! {
                    table {
                        thead { tr { @for column in &answer.columns {
                            th.num[column.holds == "number"] scope="col" {
                                (column.name)
                                @if !words::unit(&column.unit).is_empty() {
                                    ", " (words::unit(&column.unit))
                                }
                            }
                        } } }
                        tbody { @for row in answer.rows.iter().take(ROWS_MAX) {
                            tr { @for column in &answer.columns { (self.cell(column, row)) } }
                        } }
                    }
                }))
                footer {
                    @if answer.rows.len() > ROWS_MAX {
                        "The first " (ROWS_MAX) " rows are shown. "
                    }
                    @if answer.truncated { "Results truncated by the row limit. " }
                    @if !answer.complete {
                        "Historical data is still loading. Run the query again later. "
                    }
                    "Missing values are never treated as zero."
                }
            },
        )
    }

    /// Renders the export form, which shows the row count and offers to include names.
    fn export(&self) -> Markup {
        let rows = grouped(u64::try_from(self.answer.rows.len()).unwrap_or(u64::MAX));
        html! {
            form."line tight no-print" method="post" action="/console/export" {
                (self.visit.csrf_field())
                input type="hidden" name="q" value=(self.question);
                @if !self.people.is_empty() {
                    label."line tight" {
                        input type="checkbox" name="names" value="1"; "Include names"
                    }
                }
                button.btn { "Export " (rows) " rows" }
            }
        }
    }

    fn cell(&self, column: &Column, row: &Map<String, Value>) -> Markup {
        let value = row.get(&column.name).unwrap_or(&Value::Null);
        let now = &self.visit.now;
        html! {
            td.num[column.holds == "number"].person[column.name == "key"] {
                @match (value, column.name.as_str()) {
                    (Value::Null, _) => span.dim { "Unknown" },
                    (Value::String(key), "key") if !self.people.is_empty() => {
                        (self.people.chart_link(now, key))
                    },
                    (Value::String(key), "key" | "patient")
                    => a.who href=(chart_url(key)) { bdi { (key) } },
                    (Value::String(text), _)
                    if column.holds == "time" => (now.time(&Time(text.clone()))),
                    (Value::String(text), _) => bdi { (text) },
                    (Value::Bool(is_so), _) => (if *is_so { "Yes" } else { "No" }),
                    (Value::Number(points), "news2") => {
                        (score_badge(&points.to_string(), band(row, points.as_f64())))
                    },
                    (other, _) => (other.to_string()),
                }
            }
        }
    }

    /// Renders the number of matching patients in each ward, by risk band.
    pub(super) fn by_ward(&self) -> Markup {
        let wards = wards(&self.answer.rows);
        let most = wards.values().map(|ward| ward.all).max().unwrap_or(0);
        html! {
            @if most > 0 {
                (panel("By ward", html! { span.dim { "high + medium + others" } }, html! {
                    table { tbody {
                        @for (name, ward) in &wards {
                            tr {
                                th scope="row" { bdi { (name) } }
                                td { (ward.bar(most)) }
                                td."num nowrap" {
                                    b { (ward.high) } " + " (ward.medium) " + "
                                    (ward.all - ward.high - ward.medium)
                                }
                            }
                        }
                    } }
                }))
            }
        }
    }
}

#[derive(Debug, Default, PartialEq, Eq)]
struct WardCounts {
    all: u32,
    high: u32,
    medium: u32,
}

impl WardCounts {
    fn bar(&self, most: u32) -> Markup {
        let percent = |part: u32| f64::from(part) * 100.0 / f64::from(most.max(1));
        let (high, medium, all) = (percent(self.high), percent(self.medium), percent(self.all));
        let others = all - high - medium;
        let parts = [(0.0, high, "fc"), (high, medium, "fw"), (high + medium, others, "fe")];
        html! {
            svg.bar role="img" aria-label=(words::count(
                usize::try_from(self.all).unwrap_or(0), "patient", "patients")) {
                @for (from, width, class) in parts.iter().filter(|(_, width, _)| *width > 0.0) {
                    rect x=(format!("{from:.1}%")) width=(format!("{width:.1}%")) height="8"
                        class=(class) {}
                }
            }
        }
    }
}

/// Counts patients per ward, skipping rows that have no ward.
fn wards(rows: &[Map<String, Value>]) -> BTreeMap<String, WardCounts> {
    let mut wards: BTreeMap<String, WardCounts> = BTreeMap::new();
    for row in rows.iter().filter(|row| row.contains_key("key")) {
        let Some(name) = row.get("unit").and_then(Value::as_str) else { continue };
        let ward = wards.entry(name.to_owned()).or_default();
        ward.all += 1;
        match band(row, row.get("news2").and_then(Value::as_f64)) {
            "high" => ward.high += 1,
            "medium" => ward.medium += 1,
            _ => {}
        }
    }
    wards
}

/// Returns the NEWS2 band of a row, from its band column or else from the score.
fn band(row: &Map<String, Value>, points: Option<f64>) -> &str {
    if let Some(band) = row.get("news2_band").and_then(Value::as_str) {
        return band;
    }
    match points {
        Some(points) if points >= HIGH => "high",
        Some(points) if points >= MEDIUM => "medium",
        Some(points) if points > 0.0 => "low",
        Some(_) => "normal",
        None => "",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn patients_are_counted_by_ward_and_risk() {
        let rows = [
            json!({ "key": "a", "unit": "MED1", "news2": 9 }),
            json!({ "key": "b", "unit": "MED1", "news2": 5 }),
            json!({ "key": "c", "unit": "MED1", "news2": null }),
            json!({ "key": "d", "unit": null }),
            json!({ "unit": "ICU1", "count(*)": 4 }),
        ];
        let rows: Vec<_> = rows.iter().map(|row| row.as_object().unwrap().clone()).collect();
        let ward = WardCounts { all: 3, high: 1, medium: 1 };
        assert_eq!(wards(&rows), [("MED1".to_owned(), ward)].into());
    }
}
