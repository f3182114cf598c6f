//! The page for one quarantined message. It shows the error, its location and the suggested
//! correction. The user can validate a repair with a dry run and apply it to this message or to all
//! similar ones, or discard the message with a reason.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use maud::{Markup, html};
use schema_api::quarantine::{QuarantineItem, QuarantineList, Repair};
use schema_api::source::Rehearsal;
use serde_json::{Value, json};

use super::raw::RawMessage;
use super::sources::{IN_PART, grouping_key, plain_reason, sender};
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{error_state, outcome, panel, sign, tag};
use crate::visit::Visit;
use crate::words::{self, count};

/// The maximum size of a message whose full text can be edited.
const EDITED_MAX: usize = 40_000;

/// The data needed to render a quarantine item.
struct ItemView<'a> {
    visit: &'a Visit,
    item: &'a QuarantineItem,
    raw: RawMessage<'a>,
    /// The item's 1-based position among items with the same error, their total, and the ID of the
    /// next one.
    among: (usize, usize, Option<String>),
    tried: Option<Result<Rehearsal, ApiFailure>>,
}

pub(crate) async fn page(visit: &Visit, id: &str) -> Result<Page, ApiFailure> {
    let reason = visit.parameter("show");
    let reason_query =
        reason.map(|reason| format!("?reason={}", url_encode(reason))).unwrap_or_default();
    let address = format!("/api/v1/quarantine/{}", url_encode(id));
    let url = format!("{address}{reason_query}");
    let (item, list) = tokio::join!(
        visit.api.get::<QuarantineItem>(&url),
        visit.api.get::<QuarantineList>("/api/v1/quarantine?limit=1000"),
    );
    let item = item?;
    let bytes = item.raw_base64.as_deref().and_then(|text| STANDARD.decode(text).ok());
    let text = String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned();
    let tried = match visit.parameter("try") {
        None => None,
        Some(name) => {
            let repair = item.repair.as_ref().filter(|repair| repair.name == name);
            let wanted = repair.map_or(json!({}), |repair| json!({ "repair": repair.name }));
            Some(visit.api.post::<Rehearsal>(&format!("{address}/try"), &wanted).await)
        }
    };
    let list = list.map(|list| list.items).unwrap_or_default();
    let raw = RawMessage { text: &text, location: &item.location, is_open: reason.is_some() };
    let seen =
        ItemView { visit, item: &item, raw, among: position_among_similar(&list, &item), tried };
    let main = html! {
        (outcome(visit))
        div."cols even" {
            div.stack { (seen.message()) }
            div.stack {
                @if let Some(tried) = &seen.tried { (dry_run_panel(tried)) }
                @if item.resolved_at.is_none() { (seen.edit_panel()) (seen.discard()) }
                (seen.facts())
            }
        }
    };
    Ok(Page {
        title: "Message".to_owned(),
        above: Some(("Sources", "/console/sources")),
        at: "sources",
        main,
        follows: UpdateTrigger::Nothing,
    })
}

fn position_among_similar(
    list: &[QuarantineItem],
    item: &QuarantineItem,
) -> (usize, usize, Option<String>) {
    let alike: Vec<&QuarantineItem> =
        list.iter().filter(|one| grouping_key(one) == grouping_key(item)).collect();
    let place = alike.iter().position(|one| one.id == item.id);
    let next = place.map_or(0, |place| place + 1) % alike.len().max(1);
    let next = alike.get(next).filter(|next| next.id != item.id).map(|next| next.id.clone());
    (place.map_or(0, |place| place + 1), alike.len(), next)
}

/// Formats a value of the message for display inside quotation marks.
fn quoted(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null => "nothing".to_owned(),
        Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => value.to_string(),
    }
}

impl ItemView<'_> {
    /// Whether the values at the error location may be shown.
    fn may_show_values(&self) -> bool {
        self.raw.is_open || !self.raw.is_error_identifying()
    }

    fn message(&self) -> Markup {
        let (place, all, next) = &self.among;
        let title = words::capitalised(&plain_reason(self.item));
        let more = html! {
            @if self.item.resolved_at.is_some() { (tag("calm", "ok", "Resolved")) }
            @if *all > 1 && *place > 0 { span."dim nowrap" { (place) " of " (all) } }
            @if let Some(next) = next { a.btn href={ "/console/sources/" (next) } { "Next" } }
        };
        panel(
            &title,
            more,
            html! {
                div.pad { (self.fault()) }
                (self.raw.render_message())
                @if self.item.resolved_at.is_none() { div."pad line" { (self.steps()) } }
                (self.reveal_control())
            },
        )
    }

    /// Describes the error and the suggested correction.
    fn fault(&self) -> Markup {
        let place = self.raw.describe_location();
        html! {
            b { (place.unwrap_or_else(|| "Entire message".to_owned())) ": " }
            @match &self.item.repair {
                Some(Repair { words, edits, .. }) => {
                    @if let Some(edit) = edits.first().filter(|_| self.may_show_values()) {
                        @match edit.was.as_deref() {
                            None | Some("") => { q { (quoted(&edit.value)) } " is missing" },
                            Some(was) => { q { (was) } " should be " q { (quoted(&edit.value)) } },
                        }
                        ": "
                    }
                    (words) "."
                    @let further = edits.len().saturating_sub(1);
                    @if further > 0 {
                        " " (count(further, "other field is also \
                            changed", "other fields are also changed")) "."
                    }
                },
                None => {
                    (plain_reason(self.item)) ". "
                    span.soft { "Manual correction required." }
                },
            }
            @if self.item.reason.starts_with(IN_PART) { " The rest of the message was accepted." }
            " " span."dim mono" { (self.item.code) }
        }
    }

    /// Renders the actions: first a dry run, then reprocessing of this message or of all similar
    /// messages.
    fn steps(&self) -> Markup {
        let all = self.among.1;
        let repair = self.item.repair.as_ref();
        let name = repair.map_or("as-it-is", |repair| repair.name.as_str());
        let edit =
            repair.and_then(|repair| repair.edits.first()).filter(|_| self.may_show_values());
        let words = match (repair, edit) {
            (None, _) => "Validate unchanged".to_owned(),
            (Some(_), Some(edit)) if quoted(&edit.value).chars().count() <= 20 => {
                format!("Validate with “{}”", quoted(&edit.value))
            }
            (Some(_), _) => "Validate the repair".to_owned(),
        };
        let is_valid = matches!(&self.tried, Some(Ok(tried)) if tried.would_be_taken);
        html! {
            @if is_valid {
                (self.form("repair", repair, html! {
                    button."btn main" { "Reprocess message" }
                }))
                @if all > 1 {
                    (self.form("repair-alike", repair, html! {
                        button.btn { "Reprocess all " (all) " similar messages" }
                    }))
                }
            } @else {
                a."btn main" href=(self.visit.with("try", name)) { (words) }
                @if all > 1 {
                    a.btn role="link" aria-disabled="true" title="Validate this message first" {
                        "Reprocess all " (all) "…"
                    }
                }
            }
        }
    }

    fn form(&self, what: &str, repair: Option<&Repair>, body: Markup) -> Markup {
        html! {
            form method="post" action={ "/console/do/" (what) } {
                (self.visit.csrf_field())
                input type="hidden" name="to" value="/console/sources";
                input type="hidden" name="item" value=(self.item.id);
                @if let Some(repair) = repair {
                    input type="hidden" name="repair" value=(repair.name);
                }
                (body)
            }
        }
    }

    /// Renders the control that reveals patient data. It requires a reason, which is audited.
    fn reveal_control(&self) -> Markup {
        if self.raw.is_open {
            return html! {
                footer {
                    "Patient data is shown. Your access has been logged. "
                    a href=(self.visit.with("show", "")) { "Hide patient data" }
                }
            };
        }
        html! {
            footer {
                "Patient data has been removed from this page. To view it, enter a reason, "
                "which will be recorded in the audit log."
                form.line method="get" action={ "/console/sources/" (self.item.id) } {
                    label."line grow" { "Reason" input.grow name="show" required maxlength="200"; }
                    button.btn { (sign("eye")) "Show patient data" }
                }
            }
        }
    }

    /// Renders forms to edit one field or, when patient data is shown, the full message.
    fn edit_panel(&self) -> Markup {
        let place = &self.item.location;
        let has_place = place.contains(['-', '.']);
        let is_whole = self.raw.is_open && self.raw.text.len() <= EDITED_MAX;
        html! {
            @if has_place || is_whole {
                (panel("Edit", html! {}, html! {
                    @if has_place {
                        (self.form("repair", None, html! {
                            div."pad stack" {
                                input type="hidden" name="place" value=(place);
                                label { "New value for " (place) input.mono name="value"; }
                                div.line { button.btn { "Save and reprocess" } }
                            }
                        }))
                    }
                    @if is_whole {
                        (self.form("repair", None, html! {
                            div."pad stack" {
                                label { "Full message"
                                    textarea.mono name="text" rows="12" spellcheck="false" {
                                        (self.raw.text.replace("\r\n", "\n").replace('\r', "\n"))
                                    }
                                }
                                div.line { button.btn { "Save and reprocess" } }
                            }
                        }))
                    } @else {
                        footer { "Show patient data to edit the full message." }
                    }
                }))
            }
        }
    }

    fn discard(&self) -> Markup {
        let all = self.among.1;
        panel(
            "Discard",
            html! {},
            html! {
                (self.form("discard", None, html! {
                    div."pad stack" {
                        label { "Reason for discarding"
                            input name="reason" required maxlength="200";
                        }
                        @if all > 1 {
                            label.line {
                                input type="checkbox" name="alike" value="true";
                                "Apply to all " (all) " similar messages"
                            }
                        }
                        div.line { button."btn risky" { "Discard" } }
                    }
                }))
                footer { "Discarded messages are retained with the reason and listed under \
                    “Resolved”." }
            },
        )
    }

    fn facts(&self) -> Markup {
        let item = self.item;
        panel(
            "Message details",
            html! {},
            html! {
                dl."facts pad" {
                    dt { "Source" }
                    dd {
                        a href={ "/console/sources?source=" (url_encode(&item.source)) } {
                            bdi { (sender(item)) }
                        }
                        ", by " (item.channel)
                    }
                    dt { "Received" } dd { (self.visit.now.time(&item.received_at)) }
                    dt { "Attempted" } dd { (super::alerts::times(item.attempts)) }
                    dt { "Size" } dd { (words::grouped(item.bytes)) " bytes" }
                    @if let Some(at) = &item.resolved_at {
                        dt { "Resolved" }
                        dd {
                            (self.visit.now.time(at)) ", " bdi { (item.resolution) }
                        }
                    }
                }
            },
        )
    }
}

/// Renders the result of a dry run, which stores nothing.
pub(crate) fn dry_run_panel(tried: &Result<Rehearsal, ApiFailure>) -> Markup {
    let title = "Dry run result";
    let tried = match tried {
        Ok(tried) => tried,
        Err(error) => return panel(title, html! {}, error_state("The dry run", error)),
    };
    let verdict = match tried.would_be_taken {
        true => tag("calm", "ok", "Would be accepted"),
        false => tag("full", "crit", "Would be rejected"),
    };
    let findings = tried.refused.iter().chain(&tried.warnings);
    let is_empty = tried.patients.is_empty() && tried.refused.is_none();
    panel(
        title,
        verdict,
        html! {
            ul."pad stack" {
                @for finding in findings {
                    li {
                        span.mono { (finding.location) }
                        " " (words::capitalised(&finding.reason))
                        " " span."dim mono" { (finding.code) }
                    }
                }
                @for patient in &tried.patients {
                    li {
                        "Patient " @if patient.known { "already \
                            registered" } @else { "not yet registered" } ": "
                        (count(patient.would_record.len(), "entry", "entries"))
                        @if let Some(reason) = &patient.refused { ", rejected: " (reason.reason) }
                        @if patient.withheld { ". You are not authorised to view scores and \
                            alerts" }
                        ul.soft { @for entry in patient.would_record.iter().take(8) {
                            // Other kinds of entry can identify the patient, so only their kind is
                            // shown.
                            @let is_value = matches!(entry.kind.as_str(), "observation" | "score");
                            @let kind = entry.kind.replace('-', " ");
                            li { (words::capitalised(if is_value { &entry.text } else { &kind })) }
                        } }
                    }
                }
                @if is_empty { li { "No patient record would change." } }
            }
            footer { "Nothing has been stored." }
        },
    )
}
