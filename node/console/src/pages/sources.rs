//! Sending systems: how much comes of them and whether that is as usual, and what was refused,
//! grouped by reason and not by message.

use std::collections::BTreeMap;

use maud::{Markup, html};
use schema_api::quarantine::{QuarantineItem, QuarantineList};
use schema_api::source::{Arrivals, Source, SourceList};

use super::{source, traffic};
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{blank, failed, outcome, panel, part, scroll, shortened, tag};
use crate::visit::Visit;
use crate::words::{self, count, grouped};

/// How a reason begins where only a part of the message waits.
pub(crate) const IN_PART: &str = "taken without this: ";

/// Messages that were refused for one reason.
pub(crate) struct RefusalReason<'a> {
    pub(crate) source: String,
    pub(crate) words: String,
    pub(crate) code: &'a str,
    pub(crate) location: String,
    pub(crate) number: usize,
    /// The newest of them.
    pub(crate) last: &'a QuarantineItem,
}

/// The sender's application, or the way by which something came when it does not say who it is.
pub(crate) fn sender(item: &QuarantineItem) -> String {
    match item.source.split('|').next().unwrap_or_default() {
        "" | "unknown" => format!("Unknown, by {}", item.channel),
        name => name.split_once(':').map_or(name, |(_, client)| client).to_owned(),
    }
}

/// What is wrong, without the code in front of it and the place behind it.
pub(crate) fn plain_reason(item: &QuarantineItem) -> String {
    let reason = item.reason.trim_start_matches(&item.code).trim_start_matches(':').trim_start();
    let reason = match reason.strip_prefix("at ") {
        Some(rest) => rest.split_once(": ").map_or(rest, |(_, words)| words),
        None => reason,
    };
    let reason = reason.split(" at line ").next().unwrap_or(reason);
    let reason = reason.strip_prefix(IN_PART).unwrap_or(reason);
    // Of several faults the first one is told, and their number differs.
    reason.split("; ").filter(|part| !part.ends_with(" more")).collect::<Vec<_>>().join("; ")
}

/// A place without the number of the segment or entry.
pub(crate) fn plain_place(location: &str) -> String {
    let parts = location.split('[');
    parts.map(|part| part.split_once(']').map_or(part, |(_, rest)| rest)).collect()
}

/// What alike items have in common.
pub(crate) fn fault(item: &QuarantineItem) -> (&str, &str, String, String) {
    (&item.source, &item.code, plain_place(&item.location), plain_reason(item))
}

pub(crate) fn reasons(items: &[QuarantineItem]) -> Vec<RefusalReason<'_>> {
    let mut groups: BTreeMap<_, RefusalReason<'_>> = BTreeMap::new();
    for item in items {
        let group = groups.entry(fault(item)).or_insert_with(|| RefusalReason {
            source: sender(item),
            words: plain_reason(item),
            code: &item.code,
            location: plain_place(&item.location),
            number: 0,
            last: item,
        });
        group.number += 1;
        if item.received_at >= group.last.received_at {
            group.last = item;
        }
    }
    let mut found: Vec<RefusalReason<'_>> = groups.into_values().collect();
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
                Ok(list) if settled => ended(visit, list),
                Ok(list) => quarantine(visit, list),
                Err(trouble) => panel("Quarantine", html! {}, failed("Quarantine", trouble)),
            }))
            div.stack { (source::trial(visit)) (authorities(&known)) }
        }
    };
    let (title, follows) = ("Sources".to_owned(), UpdateTrigger::Platform);
    Ok(Page { title, above: None, at: "sources", main, follows })
}

fn table(visit: &Visit, known: &SourceList) -> Markup {
    let title = "Where messages come from";
    let add = html! { a.btn href="/console/sources?add=1" { "Add a source…" } };
    if known.sources.is_empty() {
        let more = "A source appears with its first message.";
        return panel(title, add, blank("sources", "Nothing has come yet", more));
    }
    // Who needs somebody comes first.
    let mut sources: Vec<&Source> = known.sources.iter().collect();
    sources.sort_by_key(|source| !traffic::needs_somebody(source));
    let body = html! {
        table {
            thead { tr {
                th scope="col" { "Source" } th.wide scope="col" { "What it sends" }
                th scope="col" { "State" }
                th.num scope="col" { "Last message" } th.num scope="col" { "Last minute" }
                th scope="col" { "Last hour" } th."num wide" scope="col" { "Delay" }
                th.num scope="col" { "Refused today" }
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
        span.dim { (traffic::rate(known.traffic.last_minute)) " in all" }
        (add)
    };
    panel(title, rate, scroll("Sources", body))
}

fn row(visit: &Visit, source: &Source) -> Markup {
    let comes = &source.arrivals;
    html! {
        tr {
            th scope="row" {
                a href=(traffic::address(source)) { bdi { (traffic::name(source)) } }
                br;
                small.dim { bdi { (traffic::whose(source)) } }
            }
            td."soft wide" { (kinds(source)) }
            td { (state(comes)) }
            td."num nowrap" {
                @match &comes.last_at {
                    Some(at) => (visit.now.age(at)),
                    None => span.dim { "None yet" },
                }
            }
            td.num { (grouped(comes.last_minute)) }
            td { (traffic::spark(&comes.last_hour)) }
            td."num nowrap wide" { (delay(comes)) }
            td.num {
                @if comes.refused_today > 0 { b.warn { (grouped(comes.refused_today)) } }
                @else { span.dim { "0" } }
            }
        }
    }
}

/// How a source stands, in a word.
pub(crate) fn state(comes: &Arrivals) -> Markup {
    match comes.state.as_str() {
        "refused" => tag("full", "crit", "Refused"),
        "silent" => tag("full", "crit", "Silent"),
        "sound" => tag("calm", "ok", "Sound"),
        _ => html! { span.dim { "Nothing yet" } },
    }
}

/// The usual time from sending to taking.
pub(crate) fn delay(comes: &Arrivals) -> Markup {
    match comes.delay_ms {
        None => {
            html! { span.dim title="Its messages do not say when they were sent" { "Not said" } }
        }
        Some(ms @ ..0) => html! { "clock " (words::span(-ms / 1_000)) " ahead" },
        Some(ms @ 0..60_000) => html! { (ms / 1_000) "." (ms % 1_000 / 100) "\u{a0}s" },
        Some(ms) => html! { (words::span(ms / 1_000)) },
    }
}

/// What a source sends, in words.
pub(crate) fn kinds(source: &Source) -> String {
    let kinds = source.arrivals.kinds.iter().take(2).map(|kind| match kind.as_str() {
        "ADT" => "Admissions",
        "ORU" => "Results",
        "ORM" | "OML" | "OMG" => "Orders",
        "SIU" => "Appointments",
        "MDM" => "Documents",
        "RDE" | "RAS" | "RDS" => "Medicines",
        "DFT" | "BAR" => "Charges",
        "Observation" => "Measurements",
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
        Some(_) | None if is_of_files(source) => "files",
        Some(_) | None => "HL7 v2",
    };
    if kinds.is_empty() { way.to_owned() } else { format!("{kinds}, {way}") }
}

/// Formats of files are named in small letters, types of messages and resources are not.
fn is_of_files(source: &Source) -> bool {
    let kind = source.arrivals.kinds.first();
    kind.is_some_and(|kind| kind.starts_with(|first: char| first.is_ascii_lowercase()))
}

fn tabs(settled: bool) -> Markup {
    let tab = |word, address: &str, is_chosen| (word, address.to_owned(), is_chosen);
    crate::parts::tabs(&[
        tab("Waiting", "/console/sources", !settled),
        tab("Ended", "/console/sources?settled=1", settled),
    ])
}

fn quarantine(visit: &Visit, list: &QuarantineList) -> Markup {
    let reasons = reasons(&list.items);
    if reasons.is_empty() {
        let more = "What cannot be taken waits here for somebody.";
        return panel("Quarantine", tabs(false), blank("ok", "Nothing is refused", more));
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
                th.num scope="col" { "Number" } th.num scope="col" { "Last" }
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
        "Quarantine",
        number,
        html! {
            (scroll("Reasons of refusal", body))
            (shortened(crate::limits::ROWS_MAX, reasons.len()))
            footer {
                "Nothing refused is lost. It stays here until somebody sends it on or discards it."
            }
        },
    )
}

/// What waited once, the newest first, and how that ended.
fn ended(visit: &Visit, list: &QuarantineList) -> Markup {
    let mut items: Vec<&QuarantineItem> =
        list.items.iter().filter(|item| item.resolved_at.is_some()).collect();
    items.sort_by(|one, other| other.resolved_at.cmp(&one.resolved_at));
    if items.is_empty() {
        let more = "What was taken later or discarded is listed here.";
        return panel("Quarantine", tabs(true), blank("ok", "Nothing ended yet", more));
    }
    let note = shortened(crate::limits::ROWS_MAX, items.len());
    let body = html! {
        table {
            thead { tr {
                th scope="col" { "Reason" } th scope="col" { "Source" }
                th scope="col" { "How it ended" } th.num scope="col" { "When" }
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
    panel("Quarantine", tabs(true), html! { (scroll("What ended", body)) (note) })
}

fn authorities(known: &SourceList) -> Markup {
    html! {
        @if !known.authorities.is_empty() {
            (panel("Who gives numbers", html! {}, html! {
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
                (shortened(crate::limits::ROWS_MAX, known.authorities.len()))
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
    fn messages_are_grouped_by_what_is_wrong() {
        let words = "MED-FHIR-002 at Observation.status: code is not in observation-status";
        let items = [
            item("1", "LAB|N", "MED-HL7-010", "the field is no number"),
            item("3", "LAB|N", "MED-HL7-010", "the field is no number; 2 more"),
            item("2", "unknown", "MED-FHIR-002", words),
        ];
        let found = reasons(&items);
        assert_eq!(found.len(), 2);
        assert_eq!((found[0].number, found[0].source.as_str()), (2, "LAB"));
        assert_eq!((found[0].last.id.as_str(), found[0].location.as_str()), ("3", "OBX-5"));
        assert_eq!(found[1].words, "code is not in observation-status");
        assert_eq!(found[1].source, "Unknown, by mllp");
    }

    #[test]
    fn a_delay_is_said_in_its_own_unit() {
        let of = |delay_ms| delay(&Arrivals { delay_ms, ..Arrivals::default() }).into_string();
        assert_eq!(of(Some(1_140)), "1.1\u{a0}s");
        assert!(of(Some(-3_600_000)).starts_with("clock 1"), "{}", of(Some(-3_600_000)));
        assert!(of(None).contains("Not said"));
    }
}
