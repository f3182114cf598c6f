//! The page for one source system: its traffic and interface settings, the form for a new source,
//! and the dry run of a message.

use std::collections::BTreeMap;

use maud::{Markup, html};
use schema_api::quarantine::{QuarantineItem, QuarantineList};
use schema_api::source::{Profile, Source};

use super::sources::{delay, grouping_key, kinds, plain_reason, state};
use super::traffic;
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{outcome, panel, part};
use crate::visit::Visit;
use crate::words::{self, count, grouped};

pub(super) async fn page(visit: &Visit, name: &str) -> Result<Page, ApiFailure> {
    let address = format!("/api/v1/sources/{}", url_encode(name));
    let (source, waiting) = tokio::join!(
        visit.api.get::<Source>(&address),
        visit.api.get::<QuarantineList>("/api/v1/quarantine?limit=1000"),
    );
    let source = source?;
    let items = waiting.map(|list| list.items).unwrap_or_default();
    let items: Vec<&QuarantineItem> = items.iter().filter(|item| item.source == name).collect();
    let main = html! {
        (outcome(visit))
        div."cols even" {
            div.stack {
                (part("source", traffic_panel(visit, &source)))
                (part("refused", rejected_panel(visit, &items)))
                (dry_run_form(visit))
            }
            (settings(visit, Some(&source)))
        }
    };
    let above = Some(("Sources", "/console/sources"));
    let title = traffic::name(&source);
    Ok(Page { title, above, at: "sources", main, follows: UpdateTrigger::Platform })
}

/// Renders the form for configuring a source before it sends any messages.
pub(super) fn new(visit: &Visit) -> Page {
    let main = html! { (outcome(visit)) (settings(visit, None)) };
    let above = Some(("Sources", "/console/sources"));
    Page {
        title: "Add a source".to_owned(),
        above,
        at: "sources",
        main,
        follows: UpdateTrigger::Nothing,
    }
}

fn traffic_panel(visit: &Visit, source: &Source) -> Markup {
    let stats = &source.arrivals;
    let now = &visit.now;
    let hour: u64 = stats.last_hour.iter().sum();
    panel(
        "Traffic",
        state(stats),
        html! {
            dl."facts pad" {
                dt { "Message types" } dd { (kinds(source)) }
                @if let Some(at) = &stats.last_at { dt { "Last message" } dd { (now.age(at)) } }
                @if let Some(since) = stats.since.as_ref().filter(|_| stats.state == "refused") {
                    dt { "Rejected since" } dd { (now.time(since)) }
                }
                dt { "Last hour" }
                dd { (traffic::spark(&stats.last_hour)) (count_of(hour)) }
                dt { "Today" }
                dd {
                    (grouped(stats.taken_today)) " accepted, "
                    (grouped(stats.refused_today)) " rejected"
                }
                @if let Some(pause) = stats.usual_pause_seconds {
                    dt { "Typical rate" } dd { "one every " (traffic::format_interval(pause)) }
                    dt { "Typical delay" } dd { (delay(stats)) }
                }
                @let silent_from = stats.silent_from.as_ref();
                @if let Some(from) = silent_from.filter(|_| stats.state != "silent") {
                    dt { "Inactive from" } dd { (now.time(from)) ", unless a message arrives" }
                }
                @if let Some(at) = &source.first_heard_at {
                    dt { "First message" } dd { (now.time(at)) }
                }
            }
            @if let Some(minutes) = source.clock_ahead_minutes {
                @if source.profile.time_zone.is_empty() {
                    footer {
                        "Its first message was " (words::span(minutes.abs() * 60))
                        (if minutes > 0 { " ahead" } else { " behind" })
                        ". This source may need its own time zone."
                    }
                }
            }
        },
    )
}

fn count_of(messages: u64) -> String {
    format!("{} {}", grouped(messages), if messages == 1 { "message" } else { "messages" })
}

fn rejected_panel(visit: &Visit, items: &[&QuarantineItem]) -> Markup {
    let mut reasons: BTreeMap<_, Vec<&QuarantineItem>> = BTreeMap::new();
    for item in items {
        reasons.entry(grouping_key(item)).or_default().push(item);
    }
    html! {
        @if !reasons.is_empty() {
            (panel("Rejected", html! {
                span.dim { (count(items.len(), "message queued", "messages queued")) }
            }, html! {
                table.wrap { tbody { @for items in reasons.values() {
                    @if let Some(last) = items.last() {
                    tr {
                        th scope="row" {
                            a href={ "/console/sources/" (last.id) } {
                                (words::capitalised(&plain_reason(last)))
                            }
                        }
                        td.num { b { (items.len()) } }
                        td."num dim nowrap" { (visit.now.age(&last.received_at)) }
                    }
                } } } }
            }))
        }
    }
}

fn settings(visit: &Visit, source: Option<&Source>) -> Markup {
    let none = Profile::default();
    let profile = source.map_or(&none, |source| &source.profile);
    let check = |name: &str, is_on: bool, words: &str| {
        html! {
            label.line { input type="checkbox" name=(name) value="true" checked[is_on]; (words) }
        }
    };
    let to = if source.is_some() { visit.address() } else { "/console/sources".to_owned() };
    let silence = source.and_then(|source| source.silent_after_minutes);
    let title = if source.is_some() { "Interface settings" } else { "New source" };
    panel(
        title,
        html! {},
        html! {
            form."pad stack" method="post" action="/console/do/set-source" {
                (visit.csrf_field())
                input type="hidden" name="to" value=(to);
                @match source {
                    Some(source) => input type="hidden" name="name" value=(source.name);,
                    None => {
                        label { "Sending application (MSH-3)" input name="application" required; }
                        label { "Sending facility (MSH-4)" input name="facility"; }
                    },
                }
                label { "Default time zone"
                    input name="time_zone" value=(profile.time_zone)
                        placeholder="Site default, or e.g. Europe/Berlin";
                }
                label { "Default character set"
                    input name="character_set" value=(profile.character_set)
                        placeholder="Site default, or e.g. 8859/1";
                }
                (mapping_field("authorities", "Assigning authority mapping (source name = local \
                    name)", "KIS = NORTH",
                    &profile.authorities))
                (mapping_field("numbers", "Default identifier type", "NORTH = MR",
                    &profile.numbers))
                (mapping_field("units", "Default result units, by code", "2345-7 = mg/dL",
                    &profile.units))
                label { "Inactivity threshold (minutes)"
                    input name="silent_after_minutes" inputmode="numeric" pattern="[0-9]*"
                        value=[silence] placeholder="Automatic; 0 disables";
                }
                (check("reports_only", profile.reports_only,
                    "Results only: this source cannot register or move patients"))
                (check("is_test", profile.is_test, "Test source: its messages never reach a chart"))
                div.line {
                    button."btn main" { "Save settings" }
                    a."btn bare" href="/console/sources" { "Cancel" }
                }
            }
            footer {
                "Changes apply to new messages only."
                @if let Some(source) = source.filter(|source| source.revision > 0) {
                    " Changed by " bdi { (source.changed_by) }
                    @if let Some(at) = &source.changed_at { ", " (visit.now.time(at)) } "."
                }
            }
        },
    )
}

/// Renders a text area of `name = value` mappings, one per line.
fn mapping_field(
    name: &str,
    title: &str,
    example: &str,
    known: &BTreeMap<String, String>,
) -> Markup {
    let text: Vec<String> = known.iter().map(|(name, value)| format!("{name} = {value}")).collect();
    let names: Vec<&str> = known.keys().map(String::as_str).collect();
    html! {
        label { (title)
            textarea.mono name=(name) rows=(text.len().clamp(1, 8)) spellcheck="false"
                placeholder=(example) { (text.join("\n")) }
        }
        input type="hidden" name={ "was-" (name) } value=(names.join("\t"));
    }
}

/// Renders the form for a dry run of a file or pasted text.
pub(crate) fn dry_run_form(visit: &Visit) -> Markup {
    panel(
        "Test a message",
        html! {},
        html! {
            form."pad stack" method="post" action="/console/try" enctype="multipart/form-data" {
                (visit.csrf_field())
                label { "File, HL7 v2 or FHIR" input type="file" name="file"; }
                label { "Or paste the \
                    message" textarea.mono name="text" rows="3" spellcheck="false" {} }
                div.line { button.btn { "Validate (dry run)" } }
            }
            footer { "The message is not stored. Only the attempt is logged." }
        },
    )
}
