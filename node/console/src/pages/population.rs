//! Aggregate patient counts, without names. Groups smaller than ten are suppressed and shown as
//! "few". Other counts are suppressed too if they would reveal a small group.

use maud::{Markup, html};
use schema_api::query::QueryAnswer;
use serde_json::Value;

use super::ward::{run_live_query, text};
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{error_state, panel, tabs};
use crate::visit::Visit;
use crate::words::{self, grouped};

/// Groups smaller than this are suppressed.
const PEOPLE_MIN: u64 = 10;
/// The query conditions for the two populations: current inpatients, and all patients seen within a
/// year.
const IN_HOSPITAL: &str = "in_hospital";
const IN_A_YEAR: &str = "(in_hospital or days_since(last_observed_at) <= 365)";

/// A column by which patients are grouped.
struct Grouping {
    title: &'static str,
    column: &'static str,
}

const GROUPS: [Grouping; 3] = [
    Grouping { title: "Risk by NEWS2", column: "news2_band" },
    Grouping { title: "Sex", column: "sex" },
    Grouping { title: "Encounter type", column: "encounter_class" },
];

/// Clinical findings based on the latest values, each with its query condition.
const FINDINGS: [(&str, &str); 8] = [
    ("High blood pressure, systolic ≥ 140 mmHg", "systolic >= 140"),
    ("Kidney injury", "kdigo_aki >= 1"),
    ("Oxygen saturation below 92 %", "spo2 < 92"),
    ("Fever, ≥ 38 °C", "temperature >= 38"),
    ("Lactate above 2 mmol/L", "lactate > 2"),
    ("Potassium ≥ 5.5 mmol/L", "potassium >= 5.5"),
    ("Haemoglobin below 10 g/dL", "haemoglobin < 10"),
    ("Possible sepsis, qSOFA ≥ 2", "qsofa >= 2"),
];

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let is_year = visit.parameter("seen") == Some("year");
    let cohort = if is_year { IN_A_YEAR } else { IN_HOSPITAL };
    let total = count(visit, cohort).await?;
    let mut panels = Vec::new();
    // Discharged patients have no current encounter type.
    for group in GROUPS.iter().filter(|group| !is_year || group.column != "encounter_class") {
        let column = group.column;
        let question =
            format!("select {column}, count(*) from patients where {cohort} group by {column}");
        panels.push(grouping_panel(group, run_live_query(&visit.api, &question).await));
    }
    let mut findings = Vec::new();
    for (name, condition) in FINDINGS {
        let number = count(visit, &format!("{cohort} and {condition}")).await?;
        findings.push((name, format!("{cohort} and {condition}"), number));
    }
    let at = visit.now.at.with_timezone(&visit.now.zone).format("%H:%M");
    let choices = tabs(&[
        ("Current inpatients", visit.with("seen", ""), !is_year),
        ("Seen in the last 12 months", visit.with("seen", "year"), is_year),
    ]);
    let main = html! {
        div.line {
            (choices)
            span.grow {}
            p.soft {
                @if total >= PEOPLE_MIN { (grouped(total)) } @else { "Few" }
                " patients as \
                 of " (at) ". No names are shown. Groups smaller than 10 appear as “few”."
            }
        }
        (findings_panel(&findings, total))
        div."cols even" { @for panel in panels { (panel) } }
    };
    let (title, follows) = ("Population".to_owned(), UpdateTrigger::Nothing);
    Ok(Page { title, above: None, at: "population", main, follows })
}

async fn count(visit: &Visit, cohort: &str) -> Result<u64, ApiFailure> {
    let question = format!("select count(*) from patients where {cohort}");
    let answer = run_live_query(&visit.api, &question).await?;
    Ok(answer.rows.first().and_then(|row| row.get("count(*)")?.as_u64()).unwrap_or(0))
}

/// Renders the clinical findings. Each links to its query, which shows names only to treating
/// staff.
fn findings_panel(findings: &[(&str, String, u64)], total: u64) -> Markup {
    let disclosed = |number: u64| Some(number).filter(|number| may_disclose(*number, total));
    let mut findings: Vec<_> = findings.iter().collect();
    findings.sort_by_key(|(name, _, number)| (std::cmp::Reverse(disclosed(*number)), *name));
    let address = |question: &str| format!("/console/query?q={}", url_encode(question));
    panel(
        "Clinical findings",
        html! { span.dim { "based on the latest values" } },
        html! {
            table {
                thead { tr {
                    th scope="col" { "Finding" } th.num scope="col" { "Patients" }
                    th scope="col" { "Share" }
                    th.num scope="col" { span.vh { "Percent" } }
                } }
                tbody {
                    @for (name, question, number) in findings {
                        tr {
                            th scope="row" { a href=(address(question)) { (name) } }
                            @match disclosed(*number) {
                                Some(number) => {
                                    td.num { (grouped(number)) }
                                    td { (crate::parts::share(number, total, &grouped(number))) }
                                    td.num { (percent(number, total)) }
                                },
                                None => {
                                    td.num { (suppressed_label(*number)) } td {} td {}
                                },
                            }
                        }
                    }
                }
            }
        },
    )
}

/// Whether a count may be shown. The total is also shown, so neither the count nor the total minus
/// the count may be below `PEOPLE_MIN`. A difference of zero is allowed.
const fn may_disclose(number: u64, total: u64) -> bool {
    let others = total.saturating_sub(number);
    number >= PEOPLE_MIN && (others == 0 || others >= PEOPLE_MIN)
}

/// Renders the placeholder for a suppressed count, which is either small or would reveal a small
/// count.
fn suppressed_label(number: u64) -> Markup {
    html! { span.dim { @if number < PEOPLE_MIN { "few" } @else { "suppressed" } } }
}

/// Formats a percentage, for example `38.1 %`.
fn percent(part: u64, whole: u64) -> String {
    let tenths = (part * 1_000).checked_div(whole).unwrap_or(0);
    format!("{}.{}\u{a0}%", tenths / 10, tenths % 10)
}

fn grouping_panel(group: &Grouping, answer: Result<QueryAnswer, ApiFailure>) -> Markup {
    let answer = match answer {
        Ok(answer) => answer,
        Err(error) => return panel(group.title, html! {}, error_state(group.title, &error)),
    };
    let numbers: Vec<(String, u64)> = answer
        .rows
        .iter()
        .map(|row| {
            (text(row, group.column), row.get("count(*)").and_then(Value::as_u64).unwrap_or(0))
        })
        .collect();
    let disclosed = suppress_small_groups(&numbers);
    let most = disclosed.iter().flatten().copied().max().unwrap_or(1).max(1);
    panel(
        group.title,
        html! {},
        html! {
            table { tbody {
                @for ((name, all), number) in numbers.iter().zip(&disclosed) {
                    tr {
                        th scope="row" {
                            (if name.is_empty() { "Unknown".to_owned() }
                              else { words::capitalised(&name.replace('-', " ")) }) }
                        td {
                            @if let Some(number) = number {
                                (crate::parts::share(*number, most, &grouped(*number)))
                            }
                        }
                        td.num {
                            @match number {
                                Some(number) => (grouped(*number)), None => (suppressed_label(*all))
                            }
                        }
                    }
                }
            } }
        },
    )
}

/// Applies small-cell suppression. The total is known, so subtraction reveals the sum of the
/// suppressed groups. The next smallest groups are therefore suppressed too, until that sum is no
/// longer small.
fn suppress_small_groups(numbers: &[(String, u64)]) -> Vec<Option<u64>> {
    let mut disclosed: Vec<Option<u64>> = numbers
        .iter()
        .map(|(_, number)| Some(*number).filter(|number| *number >= PEOPLE_MIN))
        .collect();
    loop {
        let hidden = || numbers.iter().zip(&disclosed).filter(|(_, disclosed)| disclosed.is_none());
        let together: u64 = hidden().map(|((_, number), _)| *number).sum();
        let is_safe = match hidden().count() {
            0 => true,
            1 => false,
            _ => together >= PEOPLE_MIN,
        };
        let shown = disclosed.iter().enumerate().filter(|(_, number)| number.is_some());
        let smallest = shown.min_by_key(|(_, number)| **number).map(|(place, _)| place);
        match smallest.filter(|_| !is_safe) {
            Some(place) => disclosed[place] = None,
            None => return disclosed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_small_group_can_be_found_by_subtraction() {
        let groups = |numbers: &[u64]| {
            suppress_small_groups(
                &numbers.iter().map(|number| (String::new(), *number)).collect::<Vec<_>>(),
            )
        };
        assert_eq!(groups(&[40, 3, 25]), [Some(40), None, None]);
        assert_eq!(
            groups(&[40, 3, 2, 25]),
            [Some(40), None, None, None],
            "a group of five is also suppressed"
        );
        assert_eq!(groups(&[40, 6, 5, 25]), [Some(40), None, None, Some(25)]);
        assert_eq!(groups(&[40, 25]), [Some(40), Some(25)]);
        assert_eq!(groups(&[3]), [None]);
    }

    #[test]
    fn the_complement_of_a_finding_must_not_be_small_either() {
        assert!(may_disclose(10, 20) && may_disclose(20, 20));
        assert!(!may_disclose(9, 200) && !may_disclose(195, 200) && !may_disclose(0, 200));
        assert_eq!(percent(381, 1_000), "38.1\u{a0}%");
    }
}
