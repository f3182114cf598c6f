//! The sources page: the traffic of each source system compared with its baseline, and rejected
//! messages grouped by reason.

use std::collections::BTreeMap;

use maud::{Markup, html};
use schema_api::quarantine::{QuarantineItem, QuarantineList};
use schema_api::source::{Arrivals, Source, SourceList};

use super::{source, traffic};
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{empty_state, error_state, outcome, panel, part, scroll, tag, truncation_note};
use crate::visit::Visit;
use crate::words::{self, count, grouped};

/// The prefix of a quarantine reason when only part of the message was quarantined.
pub(crate) const IN_PART: &str = "taken without this: ";

/// A group of messages rejected for the same reason.
pub(crate) struct RejectionGroup<'a> {
    pub(crate) source: String,
    pub(crate) words: String,
    pub(crate) code: &'a str,
    pub(crate) location: String,
    pub(crate) number: usize,
    /// The most recent message in the group.
    pub(crate) last: &'a QuarantineItem,
}

/// Returns the sending application, or the channel if the sender is not identified.
pub(crate) fn sender(item: &QuarantineItem) -> String {
    match item.source.split('|').next().unwrap_or_default() {
        "" | "unknown" => format!("Unknown sender, via {}", item.channel),
        name => name.split_once(':').map_or(name, |(_, client)| client).to_owned(),
    }
}

/// Returns the reason without its leading error code and trailing location.
pub(crate) fn plain_reason(item: &QuarantineItem) -> String {
    let reason = item.reason.trim_start_matches(&item.code).trim_start_matches(':').trim_start();
    let reason = match reason.strip_prefix("at ") {
        Some(rest) => rest.split_once(": ").map_or(rest, |(_, words)| words),
        None => reason,
    };
    let reason = reason.split(" at line ").next().unwrap_or(reason);
    let reason = reason.strip_prefix(IN_PART).unwrap_or(reason);
    // With several errors only the first is reported. Drop the count of the others, which varies
    // between messages.
    reason.split("; ").filter(|part| !part.ends_with(" more")).collect::<Vec<_>>().join("; ")
}

/// Removes segment and entry indices from a location.
pub(crate) fn strip_indices(location: &str) -> String {
    let parts = location.split('[');
    parts.map(|part| part.split_once(']').map_or(part, |(_, rest)| rest)).collect()
}

/// Returns the key by which similar items are grouped.
pub(crate) fn grouping_key(item: &QuarantineItem) -> (&str, &str, String, String) {
    (&item.source, &item.code, strip_indices(&item.location), plain_reason(item))
}

pub(crate) fn group_by_reason(items: &[QuarantineItem]) -> Vec<RejectionGroup<'_>> {
    let mut groups: BTreeMap<_, RejectionGroup<'_>> = BTreeMap::new();
    for item in items {
        let group = groups.entry(grouping_key(item)).or_insert_with(|| RejectionGroup {
            source: sender(item),
            words: plain_reason(item),
            code: &item.code,
            location: strip_indices(&item.location),
            number: 0,
            last: item,
        });
        group.number += 1;
        if item.received_at >= group.last.received_at {
            group.last = item;
        }
    }
    let mut found: Vec<RejectionGroup<'_>> = groups.into_values().collect();
    found.sort_by_key(|reason| std::cmp::Reverse(reason.number));
    found
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    if let Some(name) = visit.parameter("source") {
        return source::page(visit, name).await;
    }
    if visit.parameter("add").is_some() {
        return Ok(source::new(visit));
    }
    let settled = visit.parameter("settled").is_some();
    let state = if settled { "all" } else { "waiting" };
    let address = format!("/api/v1/quarantine?limit=1000&state={state}");
    let (known, found) = tokio::join!(
        visit.api.get::<SourceList>("/api/v1/sources"),
        visit.api.get::<QuarantineList>(&address),
    );
    let known = known?;
    let main = html! {
        (outcome(visit))
        (part("sources", table(visit, &known)))
        div.cols {
            (part("quarantine", match &found {
                Ok(list) if settled => resolved_panel(visit, list),
                Ok(list) => quarantine(visit, list),
                Err(error) => panel("Error queue", html! {}, error_state("The error \
                    queue", error)),
            }))
            div.stack { (source::dry_run_form(visit)) (authorities(&known)) }
        }
    };
    let (title, follows) = ("Sources".to_owned(), UpdateTrigger::Platform);
    Ok(Page { title, above: None, at: "sources", main, follows })
}

fn table(visit: &Visit, known: &SourceList) -> Markup {
    let title = "Inbound interfaces";
    let add = html! { a.btn href="/console/sources?add=1" { "Add a source…" } };
    if known.sources.is_empty() {
        let more = "A source appears with its first message.";
        return panel(title, add, empty_state("sources", "No messages received", more));
    }
    // List the sources that need attention first.
    let mut sources: Vec<&Source> = known.sources.iter().collect();
    sources.sort_by_key(|source| !traffic::needs_attention(source));
    let body = html! {
        table {
            thead { tr {
                th scope="col" { "Source" } th.wide scope="col" { "Message types" }
                th scope="col" { "State" }
                th.num scope="col" { "Last message" } th.num scope="col" { "Last minute" }
                th scope="col" { "Last hour" } th."num wide" scope="col" { "Delay" }
                th.num scope="col" { "Rejected today" }
            } }
            tbody { @for source in sources.iter().take(crate::limits::ROWS_MAX) {
                (row(visit, source))
            } }
        }
        @if sources.len() > crate::limits::ROWS_MAX {
            footer { (sources.len() - crate::limits::ROWS_MAX) " more" }
        }
    };
    let rate = html! {
        span.dim { (traffic::rate(known.traffic.last_minute)) " in total" }
        (add)
    };
    panel(title, rate, scroll("Sources", body))
}

fn row(visit: &Visit, source: &Source) -> Markup {
    let stats = &source.arrivals;
    html! {
        tr {
            th scope="row" {
                a href=(traffic::address(source)) { bdi { (traffic::name(source)) } }
                br;
                small.dim { bdi { (traffic::origin_label(source)) } }
            }
            td."soft wide" { (kinds(source)) }
            td { (state(stats)) }
            td."num nowrap" {
                @match &stats.last_at {
                    Some(at) => (visit.now.age(at)),
                    None => span.dim { "Never" },
                }
            }
            td.num { (grouped(stats.last_minute)) }
            td { (traffic::spark(&stats.last_hour)) }
            td."num nowrap wide" { (delay(stats)) }
            td.num {
                @if stats.refused_today > 0 { b.warn { (grouped(stats.refused_today)) } }
                @else { span.dim { "0" } }
            }
        }
    }
}

/// Renders the status label of a source.
pub(crate) fn state(stats: &Arrivals) -> Markup {
    match stats.state.as_str() {
        "refused" => tag("full", "crit", "Rejected"),
        "silent" => tag("full", "crit", "Inactive"),
        "sound" => tag("calm", "ok", "Healthy"),
        _ => html! { span.dim { "No messages yet" } },
    }
}

/// Renders the typical delay between sending and ingestion.
pub(crate) fn delay(stats: &Arrivals) -> Markup {
    match stats.delay_ms {
        None => {
            html! { span.dim title="Its messages have no send time" { "Not available" } }
        }
        Some(ms @ ..0) => html! { "clock " (words::span(-ms / 1_000)) " ahead" },
        Some(ms @ 0..60_000) => html! { (ms / 1_000) "." (ms % 1_000 / 100) "\u{a0}s" },
        Some(ms) => html! { (words::span(ms / 1_000)) },
    }
}

/// Describes the message types and the protocol of a source.
pub(crate) fn kinds(source: &Source) -> String {
    let kinds = source.arrivals.kinds.iter().take(2).map(|kind| match kind.as_str() {
        "ADT" => "Admissions",
        "ORU" => "Results",
        "ORM" | "OML" | "OMG" => "Orders",
        "SIU" => "Appointments",
        "MDM" => "Documents",
        "RDE" | "RAS" | "RDS" => "Medicines",
        "DFT" | "BAR" => "Charges",
        "Observation" => "Observations",
        "Bundle" => "Bundles",
        "cda" => "Clinical documents",
        "x12" => "Claims",
        "dicom" => "Images",
        "open-mhealth" | "apple-health" | "fitbit" => "Wearables",
        "device-messages" => "Device messages",
        "table" => "Tables",
        other => other,
    });
    let kinds = kinds.collect::<Vec<_>>().join(", ");
    let way = match source.name.split_once(':') {
        Some(("fhir", _)) => "FHIR",
        Some(("rpc", _)) => "RPC",
        Some(("api", _)) => "API",
        Some(_) | None if is_file_source(source) => "files",
        Some(_) | None => "HL7 v2",
    };
    if kinds.is_empty() { way.to_owned() } else { format!("{kinds}, {way}") }
}

/// Whether a source sends files. File format names are lower-case, unlike message and resource
/// types.
fn is_file_source(source: &Source) -> bool {
    let kind = source.arrivals.kinds.first();
    kind.is_some_and(|kind| kind.starts_with(|first: char| first.is_ascii_lowercase()))
}

fn tabs(settled: bool) -> Markup {
    let tab = |word, address: &str, is_chosen| (word, address.to_owned(), is_chosen);
    crate::parts::tabs(&[
        tab("Pending", "/console/sources", !settled),
        tab("Resolved", "/console/sources?settled=1", settled),
    ])
}

fn quarantine(visit: &Visit, list: &QuarantineList) -> Markup {
    let reasons = group_by_reason(&list.items);
    if reasons.is_empty() {
        let more = "Messages that cannot be processed are held here for review.";
        return panel("Error queue", tabs(false), empty_state("ok", "No rejected messages", more));
    }
    let more = if list.next.is_some() { " and more" } else { "" };
    let number = html! {
        span.dim {
            (count(list.items.len(), "message", "messages"))
            (more)
            ", " (count(reasons.len(), "reason", "reasons"))
        }
        (tabs(false))
    };
    let body = html! {
        table {
            thead { tr {
                th scope="col" { "Reason" } th scope="col" { "Source" }
                th.num scope="col" { "Count" } th.num scope="col" { "Latest" }
            } }
            tbody {
                @for reason in reasons.iter().take(crate::limits::ROWS_MAX) {
                    tr {
                        th scope="row" {
                            a href={ "/console/sources/" (reason.last.id) } {
                                (words::capitalised(&reason.words))
                            }
                            br;
                            small."dim mono" { (reason.location) " " (reason.code) }
                        }
                        td { bdi { (reason.source) } }
                        td.num { b { (reason.number) } }
                        td."num dim nowrap" { (visit.now.age(&reason.last.received_at)) }
                    }
                }
            }
        }
    };
    panel(
        "Error queue",
        number,
        html! {
            (scroll("Rejection reasons", body))
            (truncation_note(crate::limits::ROWS_MAX, reasons.len()))
            footer {
                "Rejected messages are never lost. They stay here until they are reprocessed or \
                 discarded."
            }
        },
    )
}

/// Renders the resolved items and their resolutions, most recent first.
fn resolved_panel(visit: &Visit, list: &QuarantineList) -> Markup {
    let mut items: Vec<&QuarantineItem> =
        list.items.iter().filter(|item| item.resolved_at.is_some()).collect();
    items.sort_by(|one, other| other.resolved_at.cmp(&one.resolved_at));
    if items.is_empty() {
        let more = "Reprocessed and discarded messages are listed here.";
        return panel("Error queue", tabs(true), empty_state("ok", "No resolved messages", more));
    }
    let note = truncation_note(crate::limits::ROWS_MAX, items.len());
    let body = html! {
        table {
            thead { tr {
                th scope="col" { "Reason" } th scope="col" { "Source" }
                th scope="col" { "Resolution" } th.num scope="col" { "Resolved" }
            } }
            tbody { @for item in items.into_iter().take(crate::limits::ROWS_MAX) {
                tr {
                    th scope="row" {
                        a href={ "/console/sources/" (item.id) } {
                            (words::capitalised(&plain_reason(item)))
                        }
                    }
                    td { bdi { (sender(item)) } }
                    td { bdi { (words::capitalised(&item.resolution)) } }
                    td."num dim nowrap" {
                        @if let Some(at) = &item.resolved_at { (visit.now.time(at)) }
                    }
                }
            } }
        }
    };
    panel("Error queue", tabs(true), html! { (scroll("Resolved messages", body)) (note) })
}

fn authorities(known: &SourceList) -> Markup {
    html! {
        @if !known.authorities.is_empty() {
            (panel("Assigning authorities", html! {}, html! {
                table { tbody {
                    @for one in known.authorities.iter().take(crate::limits::ROWS_MAX) {
                        @let same_as = one.system.as_deref().unwrap_or(&one.same_as);
                        tr {
                            th scope="row" { bdi { (one.name) } }
                            td.dim { "is" }
                            td { bdi."mono uri" { (same_as) } }
                        }
                    }
                } }
                (truncation_note(crate::limits::ROWS_MAX, known.authorities.len()))
            }))
        }
    }
}

#[cfg(test)]
mod tests {
    use schema_api::Time;

    use super::*;

    fn item(id: &str, source: &str, code: &str, reason: &str) -> QuarantineItem {
        QuarantineItem {
            id: id.to_owned(),
            received_at: Time(format!("2026-12-22T10:00:0{id}Z")),
            source: source.to_owned(),
            channel: "mllp".to_owned(),
            code: code.to_owned(),
            reason: reason.to_owned(),
            location: format!("OBX[{id}]-5"),
            bytes: 1,
            content_type: String::new(),
            attempts: 1,
            resolved_at: None,
            resolution: String::new(),
            raw_base64: None,
            repair: None,
        }
    }

    #[test]
    fn messages_are_grouped_by_error() {
        let words = "MED-FHIR-002 at Observation.status: code is not in observation-status";
        let items = [
            item("1", "LAB|N", "MED-HL7-010", "the field is not a number"),
            item("3", "LAB|N", "MED-HL7-010", "the field is not a number; 2 more"),
            item("2", "unknown", "MED-FHIR-002", words),
        ];
        let found = group_by_reason(&items);
        assert_eq!(found.len(), 2);
        assert_eq!((found[0].number, found[0].source.as_str()), (2, "LAB"));
        assert_eq!((found[0].last.id.as_str(), found[0].location.as_str()), ("3", "OBX-5"));
        assert_eq!(found[1].words, "code is not in observation-status");
        assert_eq!(found[1].source, "Unknown sender, via mllp");
    }

    #[test]
    fn delays_are_formatted_in_a_suitable_unit() {
        let of = |delay_ms| delay(&Arrivals { delay_ms, ..Arrivals::default() }).into_string();
        assert_eq!(of(Some(1_140)), "1.1\u{a0}s");
        assert!(of(Some(-3_600_000)).starts_with("clock 1"), "{}", of(Some(-3_600_000)));
        assert!(of(None).contains("Not available"));
    }
}
