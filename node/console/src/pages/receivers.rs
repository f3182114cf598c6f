//! Outbound HL7 v2 destinations: queued messages, rejected messages and the time of the last ACK. A
//! rejected message can be resent or skipped.

use maud::{Markup, html};
use schema_api::receiver::{MessageRefusal, Receiver, ReceiverList, RefusedMessage};

use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::RICH_ROWS_MAX;
use crate::parts::{empty_state, outcome, panel, part, scroll, tag, truncation_note};
use crate::visit::Visit;
use crate::words::{self, count, grouped};

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let known: ReceiverList = visit.api.get("/api/v1/receivers").await?;
    let main = html! {
        (outcome(visit))
        (part("receivers", table(visit, &known.receivers)))
        (part("refused", rejected_panel(visit, &known.receivers)))
    };
    let (title, follows) = ("Destinations".to_owned(), UpdateTrigger::Platform);
    Ok(Page { title, above: None, at: "receivers", main, follows })
}

fn table(visit: &Visit, receivers: &[Receiver]) -> Markup {
    let title = "Outbound interfaces";
    if receivers.is_empty() {
        let more = "Add HL7 v2 destinations in the [[outbound]] section of the configuration.";
        return panel(
            title,
            html! {},
            empty_state("receivers", "No destinations configured", more),
        );
    }
    // List the destinations that need attention first.
    let mut sorted: Vec<&Receiver> = receivers.iter().collect();
    sorted.sort_by_key(|one| (one.state == "sound" && one.refused.is_empty(), &one.name));
    let body = html! {
        table {
            thead { tr {
                th scope="col" { "Destination" }
                th scope="col" { "State" }
                th.num scope="col" { "Queued" }
                th.num scope="col" { "Rejected" }
                th.num scope="col" { "Last acknowledged" }
                th scope="col" { "Last error" }
            } }
            tbody { @for one in sorted.iter().take(RICH_ROWS_MAX) { (row(visit, one)) } }
        }
    };
    panel(
        title,
        html! { span.dim { "HL7 v2" } },
        html! { (scroll("Destinations", body)) (truncation_note(RICH_ROWS_MAX, sorted.len())) },
    )
}

fn row(visit: &Visit, one: &Receiver) -> Markup {
    html! {
        tr {
            th scope="row" {
                bdi { (one.name) }
                @if let Some(address) = &one.address { br; small."dim mono" { (address) } }
            }
            td { (state(one)) }
            td.num { (grouped(one.waiting)) }
            td.num {
                @if one.refused.is_empty() { span.dim { "0" } }
                @else { b.warn { (one.refused.len()) } }
            }
            td."num nowrap" {
                @match &one.accepted_at {
                    Some(at) => (visit.now.age(at)),
                    None => span.dim { "Never" },
                }
            }
            td { (last_error_cell(visit, one)) }
        }
    }
}

fn state(one: &Receiver) -> Markup {
    match one.state.as_str() {
        "sound" if one.refused.is_empty() => tag("calm", "ok", "Healthy"),
        "sound" => tag("warn", "warn", "Some rejected"),
        "unreachable" => tag("full", "crit", "Not responding"),
        "refusing" => tag("full", "crit", "Rejecting messages"),
        "unconfigured" => tag("warn", "warn", "Not configured"),
        other => html! { (words::capitalised(other)) },
    }
}

fn last_error_cell(visit: &Visit, one: &Receiver) -> Markup {
    let refusal = one.refusal.as_ref().filter(|_| one.state == "refusing");
    let again = one.again_at.as_ref().filter(|_| one.state != "sound");
    let is_quiet = one.lost == 0 && one.withheld == 0 && one.error.is_empty();
    html! {
        @if is_quiet && refusal.is_none() && one.state != "unconfigured" {
            span.dim { "None" }
        }
        @if !one.error.is_empty() { div { (words::capitalised(&one.error)) } }
        @if let Some(refusal) = refusal { div { (format_nack(refusal)) } }
        @if let Some(at) = again { div.soft { "Next retry " (visit.now.time(at)) } }
        @if one.lost > 0 {
            div.crit { (grouped(one.lost)) " messages were dropped because the queue was full" }
        }
        @if one.withheld > 0 {
            div.soft { (grouped(one.withheld)) " withheld by policy or consent" }
        }
        @if one.state == "unconfigured" {
            details {
                summary."btn bare" { "Remove destination…" }
                form.line method="post" action="/console/do/remove-receiver" {
                    (visit.csrf_field())
                    input type="hidden" name="to" value=(visit.address());
                    input type="hidden" name="receiver" value=(one.name);
                    span { "Its queued messages will be deleted on all nodes." }
                    button."btn risky" { "Remove " (one.name) }
                }
            }
        }
    }
}

/// Formats a negative ACK, for example `AE 101 at PID-5`.
fn format_nack(refusal: &MessageRefusal) -> String {
    format!("{} {}", refusal.answer, refusal.reason).trim_end().to_owned()
}

fn rejected_panel(visit: &Visit, receivers: &[Receiver]) -> Markup {
    let all = receivers.iter().flat_map(|one| one.refused.iter().map(move |it| (one, it)));
    let all: Vec<(&Receiver, &RefusedMessage)> = all.collect();
    if all.is_empty() {
        return html! {};
    }
    let body = html! {
        table {
            thead { tr {
                th scope="col" { "Destination" }
                th.num scope="col" { "Message" }
                th scope="col" { "Type" }
                th.num scope="col" { "Event time" }
                th scope="col" { "Response" }
                th scope="col" { span.vh { "Actions" } }
            } }
            tbody { @for (receiver, message) in all.iter().take(RICH_ROWS_MAX) {
                (rejected_row(visit, receiver, message))
            } }
        }
    };
    panel(
        "Rejected messages",
        html! { span.dim { (count(all.len(), "message", "messages")) " awaiting action" } },
        html! {
            (scroll("Rejected messages", body))
            footer {
                @if all.len() > RICH_ROWS_MAX { "The first " (RICH_ROWS_MAX) " are shown. " }
                "Resend a message once the destination is fixed. Later messages were not held back."
            }
        },
    )
}

fn rejected_row(visit: &Visit, receiver: &Receiver, message: &RefusedMessage) -> Markup {
    let refusal = &message.refusal;
    let about = match message.kind.as_str() {
        "adt" => "ADT event",
        "results" => "Results",
        "scores" => "Scores and alerts",
        other => other,
    };
    let fields = html! {
        (visit.csrf_field())
        input type="hidden" name="to" value=(visit.address());
        input type="hidden" name="receiver" value=(receiver.name);
        input type="hidden" name="number" value=(refusal.number);
    };
    let name = format!(" message {} for {}", refusal.number, receiver.name);
    html! {
        tr {
            th scope="row" { bdi { (receiver.name) } }
            td."num mono" { (refusal.number) }
            td { (about) }
            td."num nowrap" {
                @match &message.happened_at {
                    Some(at) => (visit.now.age(at)),
                    None => span.dim { "Unknown" },
                }
            }
            td {
                (format_nack(refusal))
                @if refusal.times > 1 { " " small.dim { (refusal.times) " times" } }
            }
            td."num nowrap" {
                @if message.released { span.dim { "Resending" } } @else {
                    form method="post" action="/console/do/send-refused" {
                        (fields)
                        button.btn { "Resend" span.vh { (name) } }
                    }
                    " "
                    details {
                        summary."btn bare" { "Skip message…" span.vh { (name) } }
                        form method="post" action="/console/do/discard-refused" {
                            (fields)
                            button."btn risky" { "Skip message " (refusal.number) }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_rejection_shows_the_code_and_reason_of_the_receiver() {
        let refusal = json!({ "number": 7, "at": null, "times": 3, "answer": "AE", "reason": "" });
        let refusal: MessageRefusal = serde_json::from_value(refusal).unwrap();
        assert_eq!(format_nack(&refusal), "AE");
        let refusal = MessageRefusal { reason: "101 at PID-5".to_owned(), ..refusal };
        assert_eq!(format_nack(&refusal), "AE 101 at PID-5");
    }
}
