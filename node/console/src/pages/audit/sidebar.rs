//! The side panels of the audit page: access anomalies, break-glass accesses for another user to
//! review, the inclusion proof of a record, and the patients that a user accessed.

use maud::{Markup, html};
use schema_api::audit::{Accounting, ProvenRecord};
use schema_api::review::{Emergency, EmergencyList, Touched};
use schema_api::unusual::{Unusual, UnusualList};

use super::to_console_url;
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::parts::{empty_state, error_state, panel, part, tag};
use crate::visit::Visit;
use crate::words::{count, grouped};

const VERIFY_TITLE: &str = "Verify audit record";
/// The maximum number of entries in a side panel.
const LISTED_MAX: usize = 20;

/// Renders today's access anomalies.
pub(super) async fn anomalies_panel(visit: &Visit) -> Markup {
    let title = "Unusual activity today";
    let found = visit.api.get::<UnusualList>("/api/v1/audit/unusual?limit=20").await;
    let content = match &found {
        Err(error) => panel(title, html! {}, error_state("Unusual activity", error)),
        Ok(found) => panel(
            title,
            html! {},
            html! {
                @if found.findings.is_empty() {
                    (empty_state("ok", "No unusual activity",
                        &format!("{} accessed data today.",
                            count(found.people, "user or system", "users and systems"))))
                }
                ul.seen { @for one in &found.findings { (anomaly_item(visit, one)) } }
                footer {
                    "Compared with each user's last 90 days. "
                    @if !found.complete {
                        "Older records are still being analysed, so this list may be incomplete."
                    }
                }
            },
        ),
    };
    part("unusual", content)
}

fn anomaly_item(visit: &Visit, one: &Unusual) -> Markup {
    let usual = match one.usual {
        Some(0) => "baseline 0".to_owned(),
        Some(usual) => format!("baseline {usual}"),
        None => "not enough history for a baseline".to_owned(),
    };
    html! {
        li {
            span {
                b { bdi { (one.principal) } } " " (one.words) br;
                small.dim { "since " (visit.now.time(&one.since)) "; " (usual) }
            }
            a.btn href=(to_console_url(&one.records)) { "View records" }
        }
    }
}

/// Renders the break-glass accesses that have not been reviewed yet.
pub(super) async fn pending_reviews_panel(visit: &Visit) -> Markup {
    let title = "Awaiting review";
    let found = visit.api.get::<EmergencyList>("/api/v1/audit/emergencies?limit=50").await;
    let content = match &found {
        Err(error) => panel(title, html! {}, error_state("Emergency accesses", error)),
        Ok(found) => {
            let waiting = found.emergencies.len();
            let words = html! {
                @if waiting > 0 { (tag("warn", "key", &waiting.to_string())) }
            };
            panel(
                title,
                words,
                html! {
                    @if waiting == 0 {
                        (empty_state("ok", "No emergency \
                            access", "Each emergency access is listed here until another user \
                                reviews it."))
                    }
                    ul.seen { @for one in &found.emergencies { (review_item(visit, one)) } }
                },
            )
        }
    };
    part("review", content)
}

fn review_item(visit: &Visit, one: &Emergency) -> Markup {
    let is_own = visit.session.as_ref().is_some_and(|session| session.name == one.principal);
    html! {
        li."wraps" {
            span {
                b { bdi { (one.principal) } } ", " (visit.now.time(&one.at)) br;
                small.dim {
                    "“" (one.reason) "” "
                    a href=(to_console_url(&one.records)) { "View records accessed" }
                }
            }
            @if is_own {
                small.dim { "Another user must review this access" }
            } @else {
                form."line tight" method="post" action="/console/do/judge" {
                    (visit.csrf_field())
                    input type="hidden" name="to" value=(visit.address());
                    input type="hidden" name="id" value=(one.id);
                    select name="finding" aria-label="Finding" {
                        option value="justified" { "Justified" }
                        option value="not justified" { "Not justified" }
                    }
                    button.btn { "Submit review" }
                }
            }
        }
    }
}

/// Renders details of the user or the patient, if the URL filters by one.
pub(super) async fn subject_panel(visit: &Visit) -> Markup {
    let times: String = ["from", "to"]
        .into_iter()
        .filter_map(|name| Some((name, super::input_to_rfc3339(visit, visit.parameter(name)?))))
        .map(|(name, at)| format!("&{name}={}", url_encode(&at)))
        .collect();
    match (visit.parameter("user"), visit.parameter("patient")) {
        (Some(user), _) => patients_accessed_panel(visit, user, &times).await,
        (None, Some(patient)) => disclosures(visit, patient).await,
        (None, None) => html! {},
    }
}

async fn patients_accessed_panel(visit: &Visit, user: &str, times: &str) -> Markup {
    let day_ago = visit.now.at - chrono::Duration::days(1);
    let usual = format!("&from={}", url_encode(&day_ago.to_rfc3339()));
    let times = if times.contains("&from=") { times.to_owned() } else { usual + times };
    let path = format!("/api/v1/audit/principals/{}?limit={LISTED_MAX}{times}", url_encode(user));
    let title = "Patients accessed";
    match visit.api.get::<Touched>(&path).await {
        Err(error) => panel(title, html! {}, error_state("Patients", &error)),
        Ok(found) => panel(
            title,
            html! {},
            html! {
                @if found.patients.is_empty() { div."pad dim" { "No patients accessed in this \
                    period" } }
                @else {
                    table { tbody { @for one in &found.patients {
                        tr {
                            th.mono scope="row" {
                                a href=(visit.with("patient", &one.patient)) {
                                    bdi { (one.patient) }
                                }
                            }
                            td.num { (one.times) " ×" }
                            td.nowrap { (visit.now.time(&one.last)) }
                        }
                    } } }
                }
                @if found.next.is_some() { footer { "Showing the \
                    first " (LISTED_MAX) ", by patient number." } }
            },
        ),
    }
}

async fn disclosures(visit: &Visit, patient: &str) -> Markup {
    let path =
        format!("/api/v1/audit/patients/{}/disclosures?limit={LISTED_MAX}", url_encode(patient));
    let title = "Disclosures";
    match visit.api.get::<Accounting>(&path).await {
        Err(error) => panel(title, html! {}, error_state("Disclosures", &error)),
        Ok(found) => panel(
            title,
            html! {},
            html! {
                @if found.disclosures.is_empty() {
                    (empty_state("ok", "No external \
                        disclosures", "The audit log contains none for this patient."))
                }
                ul.seen { @for one in &found.disclosures {
                    li { span {
                        b { bdi { (one.recipient) } } br;
                        small.dim {
                            (one.what.join(", ")) "; " (one.why) "; " (visit.now.time(&one.last))
                        }
                    } }
                } }
                footer { "Since " (visit.now.time(&found.from)) "." }
            },
        ),
    }
}

/// Renders the Merkle inclusion path from a record to a signed tree head. The page's script
/// verifies it and shows the result.
pub(super) fn verification_panel(visit: &Visit, proof: Result<ProvenRecord, ApiFailure>) -> Markup {
    let proof = match &proof {
        Ok(proof) => proof,
        Err(error) => return panel(VERIFY_TITLE, html! {}, error_state("The proof", error)),
    };
    let head = &proof.head;
    let record = &proof.record;
    panel(
        VERIFY_TITLE,
        html! { span.tag data-verdict { "Not verified: JavaScript is required" } },
        html! {
            div."pad stack" data-proof=(serde_json::to_string(proof).unwrap_or_default()) {
                p {
                    bdi { (record.principal) }
                    ", " (visit.now.time(&record.at))
                    ". Record " (grouped(record.index))
                    " of shard " span.mono { (record.shard) } ". Its log was signed "
                    (visit.now.time(&head.at)) " with " (grouped(head.size)) " records, by key "
                    span.mono { (head.key_id) } "."
                }
                ol."steps mono small" {
                    li.hit { "record " (short_hash(&proof.leaf_hash)) }
                    @for hash in &proof.path { li { "with " (short_hash(hash)) } }
                    li.hit { "head " (short_hash(&head.root)) }
                }
                div.line { button.btn type="button" data-save="proof" hidden { "Download proof" } }
            }
            footer {
                "The inclusion proof is verified in this browser, not by the server. "
            "To verify the signature, run "
                span.mono { "medulla-audit-verifier" } " on the downloaded proof or an export."
            }
        },
    )
}

fn short_hash(hash: &str) -> String {
    format!("{}…", hash.chars().take(8).collect::<String>())
}
