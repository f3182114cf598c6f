//! Accounts receivable: totals by payer, reason and age, and each outstanding balance with a link
//! to the patient.

use std::collections::BTreeMap;

use maud::{Markup, html};
use schema_api::Number;
use schema_api::claim::{OpenSum, UnpaidAmount, UnpaidList};
use schema_types::Decimal;

use super::people::People;
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::RICH_ROWS_MAX;
use crate::parts::{empty_state, panel, scroll, tag};
use crate::visit::Visit;
use crate::words::{self, count, grouped};

/// The maximum number of rows in each table of totals.
const SUMS_MAX: usize = 10;
/// The URL parameters that filter the list.
const FILTERS: [&str; 3] = ["insurer", "why", "age"];

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let mut path = format!("/api/v1/claims/unpaid?limit={RICH_ROWS_MAX}");
    for name in FILTERS.iter().chain(&["from", "after"]) {
        if let Some(value) = visit.parameter(name) {
            path.push_str(&format!("&{name}={}", url_encode(value)));
        }
    }
    let known: UnpaidList = visit.api.get(&path).await?;
    let people = known.unpaid.iter().map(|one| one.patient.as_str());
    let people = People::of(&visit.api, people).await?;
    let main = html! {
        (lead(visit, &known))
        @if !known.by_why.is_empty() {
            div."cols three" {
                (sums(visit, "By payer", "insurer", &known.by_insurer))
                (sums(visit, "By reason", "why", &known.by_why))
                (sums(visit, "Ageing", "age", &known.by_age))
            }
        }
        (list(visit, &known, &people))
    };
    let (title, follows) = ("Accounts receivable".to_owned(), UpdateTrigger::Nothing);
    Ok(Page { title, above: None, at: "unpaid", main, follows })
}

/// Formats an amount such as `1,234.50 USD`, preserving the recorded digits.
fn money(amount: &Number, currency: &str) -> String {
    let text = amount.to_string();
    let (whole, cents) = text.split_once('.').unwrap_or((&text, ""));
    let whole = whole.parse().map_or_else(|_| whole.to_owned(), grouped);
    let cents = if cents.is_empty() { String::new() } else { format!(".{cents:0<2}") };
    format!("{whole}{cents}\u{a0}{currency}").trim_end().to_owned()
}

fn decimal(amount: &Number) -> Decimal {
    amount.to_string().parse().unwrap_or_default()
}

/// Returns the total outstanding in each currency.
fn totals(sums: &[OpenSum]) -> Vec<String> {
    let mut all: BTreeMap<&str, Decimal> = BTreeMap::new();
    for sum in sums {
        let total = all.entry(sum.currency.as_str()).or_default();
        *total = total.saturating_add(decimal(&sum.amount));
    }
    let formatted = all.into_iter().filter_map(|(currency, amount)| {
        Some(money(&amount.to_string().parse::<Number>().ok()?, currency))
    });
    formatted.collect()
}

fn lead(visit: &Visit, known: &UnpaidList) -> Markup {
    let chosen = FILTERS.iter().filter_map(|name| Some((*name, visit.parameter(name)?)));
    let chosen: Vec<(&str, &str)> = chosen.collect();
    html! {
        div.line {
            p.lead.grow {
                @if known.by_why.is_empty() { "No outstanding balances" }
                @else { (totals(&known.by_why).join(" and ")) " outstanding" }
            }
            @for (name, value) in chosen {
                a.btn href=(visit.without(&[name, "after"])) {
                    (display_label(name, value)) " " span aria-hidden="true" { "×" }
                    span.vh { ": clear this filter" }
                }
            }
            p.soft { "Claims of the last 12 months" }
        }
    }
}

/// Returns the display text for an API value.
fn display_label(name: &str, value: &str) -> String {
    let known = match (name, value) {
        ("why", "never-answered") => "No response",
        ("why", "returned") => "Rejected",
        ("why", "in-process") => "Pending adjudication",
        ("why", "denied") => "Denied",
        ("why", "partly-paid") => "Partially paid",
        ("why", "patient-owes") => "Patient responsibility",
        ("age", "to-30-days") => "Up to 30 days",
        ("age", "to-60-days") => "31 to 60 days",
        ("age", "to-90-days") => "61 to 90 days",
        ("age", "older") => "More than 90 days",
        (_, "") => "Not specified",
        (_, other) => other,
    };
    known.to_owned()
}

fn sums(visit: &Visit, title: &str, name: &str, sums: &[OpenSum]) -> Markup {
    let address = |sum: &OpenSum| {
        let rest = visit.without(&[name, "after"]);
        let mark = if rest.contains('?') { '&' } else { '?' };
        format!("{rest}{mark}{name}={}", url_encode(&sum.name))
    };
    let table = html! {
        table {
            thead { tr {
                th scope="col" { span.vh { (title) } }
                th.num scope="col" { "Amount" }
                th.num scope="col" { "Count" }
            } }
            tbody { @for sum in sums.iter().take(SUMS_MAX) {
                tr {
                    th scope="row" {
                        @if sum.name.is_empty() { (display_label(name, "")) }
                        @else { a href=(address(sum)) { bdi { (display_label(name, &sum.name)) } } }
                    }
                    td."num nowrap" { (money(&sum.amount, &sum.currency)) }
                    td.num { (grouped(sum.count)) }
                }
            } }
        }
    };
    panel(
        title,
        html! {},
        html! {
            (scroll(title, table))
            @if sums.len() > SUMS_MAX {
                footer { (sums.len() - SUMS_MAX) " smaller totals are not shown." }
            }
        },
    )
}

fn list(visit: &Visit, known: &UnpaidList, people: &People) -> Markup {
    let title = "Outstanding balances, oldest first";
    if known.unpaid.is_empty() {
        let more = "Claims and payments are received as X12 or FHIR.";
        return panel(title, html! {}, empty_state("ok", "No outstanding balances", more));
    }
    let table = html! {
        table {
            thead { tr {
                th scope="col" { "Patient" }
                th.num scope="col" { "Outstanding since" }
                th.num scope="col" { "Amount" }
                th scope="col" { "Reason" }
                th scope="col" { "Payer" }
                th scope="col" { "Claim" }
            } }
            tbody { @for one in &known.unpaid { (row(visit, one, people)) } }
        }
    };
    panel(
        title,
        html! { span.dim { (count(known.unpaid.len(), "amount", "amounts")) } },
        html! {
            (scroll("Outstanding balances", table))
            @if let Some(next) = &known.next {
                footer { a href=(visit.with("after", next)) { "Next " (RICH_ROWS_MAX) } }
            }
        },
    )
}

fn row(visit: &Visit, one: &UnpaidAmount, people: &People) -> Markup {
    let why = display_label("why", &one.why);
    html! {
        tr {
            td.person { (people.chart_link(&visit.now, &one.patient)) }
            td."num nowrap" {
                (words::date(&one.since))
                @if let Some(days) = one.days { " " small.dim { (days) "\u{a0}d" } }
            }
            td."num nowrap" { b { (money(&one.amount, &one.currency)) } }
            td {
                @match one.why.as_str() {
                    "returned" | "denied" => (tag("warn", "warn", &why)),
                    _ => (tag("", "clock", &why)),
                }
                @if !one.reasons.is_empty() { br; small.soft { (one.reasons.join("; ")) } }
            }
            td { bdi { (display_label("insurer", &one.insurer)) } }
            td.mono { bdi { (one.number) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn money_keeps_its_digits_and_its_currency() {
        let display = |amount: &str, currency| {
            money(&amount.parse().unwrap(), currency).replace('\u{a0}', " ")
        };
        assert_eq!(display("1234567.5", "USD"), "1,234,567.50 USD");
        assert_eq!((display("40", "EUR"), display("0.055", "")), ("40 EUR".into(), "0.055".into()));
    }

    #[test]
    fn different_currencies_are_totalled_separately() {
        let sum = |amount: &str, currency: &str| OpenSum {
            name: "denied".to_owned(),
            currency: currency.to_owned(),
            count: 1,
            amount: amount.parse().unwrap(),
        };
        let all = totals(&[sum("10.50", "USD"), sum("1", "EUR"), sum("0.50", "USD")]);
        let all: Vec<String> = all.iter().map(|one| one.replace('\u{a0}', " ")).collect();
        assert_eq!(all, ["1 EUR", "11.00 USD"]);
    }
}
