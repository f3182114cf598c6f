//! Systems to which HL7 v2 is sent: what waits, what they refused, when they acknowledged last. A
//! refused message can be sent again or given up.

use maud::{Markup, html};
use schema_api::receiver::{MessageRefusal, Receiver, ReceiverList, RefusedMessage};

use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::RICH_ROWS_MAX;
use crate::parts::{blank, outcome, panel, part, scroll, shortened, tag};
use crate::visit::Visit;
use crate::words::{self, count, grouped};

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let known: ReceiverList = visit.api.get("/api/v1/receivers").await?;
    let main = html! {
        (outcome(visit))
        (part("receivers", table(visit, &known.receivers)))
        (part("refused", refused(visit, &known.receivers)))
    };
    let (title, follows) = ("Receivers".to_owned(), UpdateTrigger::Platform);
    Ok(Page { title, above: None, at: "receivers", main, follows })
}

fn table(visit: &Visit, receivers: &[Receiver]) -> Markup {
    let title = "Where messages go to";
    if receivers.is_empty() {
        let more = "The section [[outbound]] of the configuration names systems that get HL7 v2.";
        return panel(title, html! {}, blank("receivers", "Nobody is told anything", more));
    }
    // Who needs somebody comes first.
    let mut sorted: Vec<&Receiver> = receivers.iter().collect();
    sorted.sort_by_key(|one| (one.state == "sound" && one.refused.is_empty(), &one.name));
    let body = html! {
        table {
            thead { tr {
                th scope="col" { "Receiver" }
                th scope="col" { "State" }
                th.num scope="col" { "Waiting" }
                th.num scope="col" { "Refused" }
                th.num scope="col" { "Last acknowledged" }
                th scope="col" { "Trouble" }
            } }
            tbody { @for one in sorted.iter().take(RICH_ROWS_MAX) { (row(visit, one)) } }
        }
    };
    panel(
        title,
        html! { span.dim { "HL7 v2" } },
        html! { (scroll("Receivers", body)) (shortened(RICH_ROWS_MAX, sorted.len())) },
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
            td { (trouble(visit, one)) }
        }
    }
}

fn state(one: &Receiver) -> Markup {
    match one.state.as_str() {
        "sound" if one.refused.is_empty() => tag("calm", "ok", "Sound"),
        "sound" => tag("warn", "warn", "Refused some"),
        "unreachable" => tag("full", "crit", "Does not answer"),
        "refusing" => tag("full", "crit", "Refuses"),
        "unconfigured" => tag("warn", "warn", "Not configured"),
        other => html! { (words::capitalised(other)) },
    }
}

fn trouble(visit: &Visit, one: &Receiver) -> Markup {
    let refusal = one.refusal.as_ref().filter(|_| one.state == "refusing");
    let again = one.again_at.as_ref().filter(|_| one.state != "sound");
    let is_quiet = one.lost == 0 && one.withheld == 0 && one.error.is_empty();
    html! {
        @if is_quiet && refusal.is_none() && one.state != "unconfigured" {
            span.dim { "None" }
        }
        @if !one.error.is_empty() { div { (words::capitalised(&one.error)) } }
        @if let Some(refusal) = refusal { div { (answer(refusal)) } }
        @if let Some(at) = again { div.soft { "Next try " (visit.now.time(at)) } }
        @if one.lost > 0 {
            div.crit { (grouped(one.lost)) " messages were lost: too many waited" }
        }
        @if one.withheld > 0 {
            div.soft { (grouped(one.withheld)) " not sent, by policy or consent" }
        }
        @if one.state == "unconfigured" {
            details {
                summary."btn bare" { "Forget it…" }
                form.line method="post" action="/console/do/remove-receiver" {
                    (visit.proof())
                    input type="hidden" name="to" value=(visit.address());
                    input type="hidden" name="receiver" value=(one.name);
                    span { "What waits for it is gone then, on all nodes." }
                    button."btn risky" { "Forget " (one.name) }
                }
            }
        }
    }
}

/// `AE 101 at PID-5`.
fn answer(refusal: &MessageRefusal) -> String {
    format!("{} {}", refusal.answer, refusal.reason).trim_end().to_owned()
}

fn refused(visit: &Visit, receivers: &[Receiver]) -> Markup {
    let all = receivers.iter().flat_map(|one| one.refused.iter().map(move |it| (one, it)));
    let all: Vec<(&Receiver, &RefusedMessage)> = all.collect();
    if all.is_empty() {
        return html! {};
    }
    let body = html! {
        table {
            thead { tr {
                th scope="col" { "Receiver" }
                th.num scope="col" { "Message" }
                th scope="col" { "About" }
                th.num scope="col" { "Happened" }
                th scope="col" { "Its answer" }
                th scope="col" { span.vh { "What to do" } }
            } }
            tbody { @for (receiver, message) in all.iter().take(RICH_ROWS_MAX) {
                (waiting(visit, receiver, message))
            } }
        }
    };
    panel(
        "Messages that were refused",
        html! { span.dim { (count(all.len(), "message waits", "messages wait")) " for somebody" } },
        html! {
            (scroll("Refused messages", body))
            footer {
                @if all.len() > RICH_ROWS_MAX { "The first " (RICH_ROWS_MAX) " are shown. " }
                "Send one again when the receiver is mended; later messages did not wait for it."
            }
        },
    )
}

fn waiting(visit: &Visit, receiver: &Receiver, message: &RefusedMessage) -> Markup {
    let refusal = &message.refusal;
    let about = match message.kind.as_str() {
        "adt" => "Admission, transfer or person",
        "results" => "Results",
        "scores" => "Scores and alerts",
        other => other,
    };
    let fields = html! {
        (visit.proof())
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
                    None => span.dim { "Not known" },
                }
            }
            td {
                (answer(refusal))
                @if refusal.times > 1 { " " small.dim { (refusal.times) " times" } }
            }
            td."num nowrap" {
                @if message.released { span.dim { "On its way" } } @else {
                    form method="post" action="/console/do/send-refused" {
                        (fields)
                        button.btn { "Send again" span.vh { (name) } }
                    }
                    " "
                    details {
                        summary."btn bare" { "Give up…" span.vh { (name) } }
                        form method="post" action="/console/do/discard-refused" {
                            (fields)
                            button."btn risky" { "Do without message " (refusal.number) }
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
    fn a_refusal_is_told_in_the_words_of_the_receiver() {
        let refusal = json!({ "number": 7, "at": null, "times": 3, "answer": "AE", "reason": "" });
        let refusal: MessageRefusal = serde_json::from_value(refusal).unwrap();
        assert_eq!(answer(&refusal), "AE");
        let refusal = MessageRefusal { reason: "101 at PID-5".to_owned(), ..refusal };
        assert_eq!(answer(&refusal), "AE 101 at PID-5");
    }
}
