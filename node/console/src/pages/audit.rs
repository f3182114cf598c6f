//! The audit page: records filtered by URL parameters, access anomalies, the inclusion proof of a
//! record, and break-glass accesses awaiting review.

mod sidebar;

use maud::{Markup, html};
use schema_api::Time;
use schema_api::audit::{AuditRecord, AuditReport, ProvenRecord};

use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::ROWS_MAX;
use crate::parts::{empty_state, outcome, panel, part, scroll, sign, tag};
use crate::visit::Visit;
use crate::words::{self, count, instant};

/// The filter parameters of the page URL. They have the same names as in the API.
const FILTERS: [&str; 8] =
    ["user", "patient", "action", "outcome", "purpose", "operation", "counted", "outside"];

/// Builds the API path for the records selected by the page URL, most recent first.
pub(crate) fn records_api_path(visit: &Visit, limit: usize) -> String {
    let mut path = format!("/api/v1/audit/records?order=descending&limit={limit}");
    for name in FILTERS.into_iter().chain(["from", "to"]) {
        if let Some(value) = visit.parameter(name) {
            let value = if matches!(name, "from" | "to") {
                input_to_rfc3339(visit, value)
            } else {
                value.to_owned()
            };
            path.push_str(&format!("&{name}={}", url_encode(&value)));
        }
    }
    path
}

/// Converts an API path for audit records to the equivalent URL of this page.
pub(super) fn to_console_url(path: &str) -> String {
    path.replace("/api/v1/audit/records", "/console/audit")
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let mut path = records_api_path(visit, ROWS_MAX);
    if let Some(after) = visit.parameter("after") {
        path.push_str(&format!("&after={}", url_encode(after)));
    }
    let proof = async {
        let (shard, index) = visit.parameter("record")?.split_once('.')?;
        let path = format!("/api/v1/audit/records/{}/{}", url_encode(shard), url_encode(index));
        Some(visit.api.get::<ProvenRecord>(&path).await)
    };
    let (report, proof, unusual, waiting, about) = tokio::join!(
        visit.api.get::<AuditReport>(&path),
        proof,
        sidebar::anomalies_panel(visit),
        sidebar::pending_reviews_panel(visit),
        sidebar::subject_panel(visit),
    );
    let report = report?;
    let main = html! {
        (outcome(visit))
        section.panel { (filters(visit)) }
        div."cols audit" {
            div.stack {
                (part("records", records(visit, &report)))
            }
            div.stack {
                @if let Some(proof) = proof { (sidebar::verification_panel(visit, proof)) }
                (about)
                (unusual)
                (waiting)
            }
        }
    };
    let (title, follows) = ("Audit".to_owned(), UpdateTrigger::Nothing);
    Ok(Page { title, above: None, at: "audit", main, follows })
}

/// Converts the value of a `datetime-local` input, in the display time zone, to RFC 3339.
pub(super) fn input_to_rfc3339(visit: &Visit, text: &str) -> String {
    let local = chrono::NaiveDateTime::parse_from_str(text, "%Y-%m-%dT%H:%M");
    let there = local.ok().and_then(|local| local.and_local_timezone(visit.now.zone).earliest());
    there.map_or_else(|| text.to_owned(), |at| at.to_rfc3339())
}

/// Converts a time from the URL to the format of a `datetime-local` input.
pub(super) fn to_datetime_input(visit: &Visit, text: &str) -> String {
    let at = instant(&Time(text.to_owned()));
    let local = at.map(|at| at.with_timezone(&visit.now.zone).format("%Y-%m-%dT%H:%M").to_string());
    local.unwrap_or_else(|| text.to_owned())
}

fn filters(visit: &Visit) -> Markup {
    let value = |name: &str| visit.parameter(name).unwrap_or_default().to_owned();
    let choice = |name: &str, label: &str, items: &[(&str, &str)]| {
        html! {
            label { (label) select name=(name) {
                @for (code, words) in items {
                    option value=(code) selected[value(name) == *code] { (words) }
                }
            } }
        }
    };
    html! {
        form.filters action="/console/audit" {
            label { "User" input name="user" value=(value("user")) placeholder="Any"; }
            label {
                "Patient" input name="patient" value=(value("patient")) placeholder="Number";
            }
            (choice("action", "Action",
                &[("", "All"), ("R", "Read"), ("C", "Create"),
                 ("U", "Update"), ("D", "Delete"), ("E", "Execute")]))
            (choice("outcome", "Outcome",
                &[("", "Any"), ("denied", "Denied"), ("rejected", "Rejected"),
                 ("repeated", "Duplicate"), ("done", "Succeeded")]))
            label.long { "From"
                input type="datetime-local" name="from" value=(to_datetime_input(visit,
                    &value("from")));
            }
            label { "To"
                input type="datetime-local" name="to" value=(to_datetime_input(visit,
                    &value("to")));
            }
            button."btn main" { (sign("search")) "Search" }
        }
        (extra_filters(visit))
    }
}

/// Renders the active filters that have no form field.
fn extra_filters(visit: &Visit) -> Markup {
    let outside = visit.parameter("outside").map(|place| format!("outside {place}"));
    let words = match (visit.parameter("counted"), outside) {
        (None, None) => None,
        (Some("denials"), _) => Some("Denied requests only".to_owned()),
        (_, None) => Some("Chart views only".to_owned()),
        (_, Some(outside)) => Some(format!("Only chart views {outside}")),
    };
    let purpose = visit.parameter("purpose").map(|code| format!("Purpose: {}", purpose(code)));
    let operation = visit.parameter("operation").map(|name| format!("Operation: {name}"));
    let all: Vec<String> = words.into_iter().chain(purpose).chain(operation).collect();
    let names = ["counted", "outside", "purpose", "operation"];
    html! {
        @if !all.is_empty() {
            footer { (all.join(". ")) ". " a href=(visit.without(&names)) { "Clear these \
                filters" } }
        }
    }
}

fn records(visit: &Visit, report: &AuditReport) -> Markup {
    let title = count(usize::try_from(report.total).unwrap_or(usize::MAX), "record", "records");
    if report.records.is_empty() {
        return panel(
            &title,
            html! {},
            empty_state(
                "audit",
                "No records found",
                "If no period is given, the last 24 hours are searched.",
            ),
        );
    }
    let address = visit.address().replacen("/console/audit", "/console/audit.csv", 1);
    panel(
        &title,
        html! { a.btn href=(address) download { (sign("down")) "Export CSV" } },
        html! {
            (scroll("Records", html! {
                table {
                    thead { tr {
                        th scope="col" { "Time" } th scope="col" { "User" } th scope="col" {
                            "Action"
                        }
                        th scope="col" { "Subject" }
                        th scope="col" { "Purpose" }
                        th scope="col" { "Outcome" }
                        th.wide scope="col" { "Client" }
                    } }
                    tbody { @for record in &report.records { (row(visit, record)) } }
                }
            }))
            footer {
                "Most recent first. "
                @if let Some(next) = &report.next { a href=(visit.with("after", next)) { "Older" } }
                @if !report.complete {
                    " The search limit was reached. Choose a shorter period."
                }
            }
        },
    )
}

fn row(visit: &Visit, record: &AuditRecord) -> Markup {
    let id = format!("{}.{}", record.shard, record.index);
    let (_, key) = record.entity.split_once('/').unwrap_or(("", &record.entity));
    html! {
        tr.on[visit.parameter("record") == Some(&id)] {
            td.nowrap { (visit.now.time(&record.at)) }
            th scope="row" { a href=(visit.with("record", &id)) { bdi { (record.principal) } } }
            td { (describe_operation(record)) }
            td."mono nowrap" { bdi { (key) } }
            td.soft { (purpose(&record.purpose)) }
            td { (outcome_tag(record)) }
            td."mono dim wide" { (record.client.as_deref().unwrap_or("")) }
        }
    }
}

/// Display text for audit operations, by operation name prefix.
const OPERATION_LABELS: [(&str, &str); 31] = [
    ("show", "Viewed chart"),
    ("as-of", "Viewed historical chart"),
    ("timeline", "Viewed timeline"),
    ("explain", "Viewed scores"),
    ("alerts", "Viewed alerts"),
    ("alert-acknowledge", "Acknowledged alert"),
    ("alert-resolve", "Resolved alert"),
    ("alert-mute", "Snoozed alert"),
    ("alert-unmute", "Cancelled snooze"),
    ("alert-call", "Escalated alert"),
    ("account-add ", "Added account"),
    ("account-lock ", "Locked account"),
    ("account-unlock ", "Unlocked account"),
    ("account-remove ", "Removed account"),
    ("put-policy ", "Changed policy"),
    ("reviewed ", "Reviewed emergency access"),
    ("query", "Ran query"),
    ("list", "Viewed list"),
    ("census", "Viewed ward"),
    ("beds", "Viewed beds"),
    ("adt-", "Sent ADT event"),
    ("oru-", "Sent results"),
    ("samples", "Sent measurements"),
    ("fhir-create ", "Created"),
    ("fhir-update ", "Updated"),
    ("fhir-read ", "Viewed"),
    ("fhir-search ", "Searched"),
    ("audit-", "Viewed audit log"),
    ("login", "Signed in"),
    ("renew", "Renewed session"),
    ("break-glass: ", "Emergency access:"),
];

/// Returns the display text of an operation, falling back to its name.
fn describe_operation(record: &AuditRecord) -> String {
    let operation = &record.operation;
    let known = OPERATION_LABELS.iter().find(|(begin, _)| operation.starts_with(begin));
    match known {
        // The prefix is followed by the resource or the reason.
        Some((begin, words)) if begin.ends_with(' ') => {
            format!("{words} {}", &operation[begin.len()..])
        }
        Some((_, words)) => (*words).to_owned(),
        None => words::capitalised(&operation.replace('-', " ")),
    }
}

fn purpose(code: &str) -> &str {
    const MORE: [(&str, &str); 3] =
        [("HMARKT", "Marketing"), ("PATRQT", "Patient’s request"), ("HPAYMT", "Payment")];
    let all = crate::session::PURPOSES.iter().chain(&MORE);
    let known = all.into_iter().find(|(known, _)| *known == code);
    known.map_or(code, |(_, words)| words)
}

fn outcome_tag(record: &AuditRecord) -> Markup {
    match record.outcome.as_str() {
        "done" if record.operation.starts_with("break-glass") => tag("warn", "key", "Emergency"),
        "done" => tag("", "ok", "Succeeded"),
        "repeated" => tag("", "history", "Duplicate"),
        "denied" => tag("crit", "lock", "Denied"),
        other => tag("warn", "warn", &words::capitalised(other)),
    }
}
