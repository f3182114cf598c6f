//! The overview page: a one-sentence status, then the items that need action. Patient risk comes
//! first, followed by missing data, cluster problems and deadlines. Each item links to the page
//! where it is handled.

use std::collections::BTreeMap;

use maud::{Markup, html};
use schema_api::alert::Alert;
use schema_api::cluster::{NodeList, ShardList};
use schema_api::quarantine::QuarantineList;
use schema_api::review::Review;
use schema_api::source::SourceList;

use super::alerts::{alert_title, is_handled, load_open_alerts, urgency};
use super::people::{People, chart_url};
use super::traffic;
use super::ward::{self, WardSummary};
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{Urgency, bar, empty_state, error_state, panel, part, sign};
use crate::visit::Visit;
use crate::words::{self, count};

/// The maximum number of action items listed. The rest are only counted.
const LINES_MAX: usize = 7;
/// The maximum number of patients listed individually. The rest share one line, which leaves space
/// for other action items.
const PATIENTS_MAX: usize = 4;

/// An item that needs action.
pub(super) struct Todo {
    pub(super) urgency: Urgency,
    pub(super) title: String,
    pub(super) more: Markup,
    pub(super) since: Markup,
    pub(super) button: (&'static str, String),
}

struct OverviewData {
    alerts: Result<(Vec<Alert>, bool), ApiFailure>,
    quarantine: Result<QuarantineList, ApiFailure>,
    sources: Result<SourceList, ApiFailure>,
    nodes: Result<NodeList, ApiFailure>,
    shards: Result<ShardList, ApiFailure>,
    review: Result<Review, ApiFailure>,
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let api = &visit.api;
    let (alerts, quarantine, sources, nodes, shards, review, wards) = tokio::join!(
        load_open_alerts(visit),
        api.get("/api/v1/quarantine?limit=100"),
        api.get("/api/v1/sources"),
        api.get("/api/v1/nodes"),
        api.get("/api/v1/shards"),
        api.get("/api/v1/audit/review"),
        all_wards(visit),
    );
    let found = OverviewData { alerts, quarantine, sources, nodes, shards, review };
    // Skip cluster events if the user may not view nodes, which also avoids a second denial.
    let changed = match &found.nodes {
        Ok(_) => super::cluster_events::recent_events_panel(visit).await,
        Err(_) => html! {},
    };
    let follows = UpdateTrigger::Everybody;
    // An unauthenticated user must sign in again.
    if let Err(error) = &found.alerts
        && error.is_unauthenticated()
    {
        return Err(error.clone());
    }
    let todo = found.todo(visit).await;
    let urgent = todo.iter().filter(|one| one.urgency == Urgency::Urgent).count();
    let sentence = match (urgent, todo.len()) {
        (0, 0) => "No action required".to_owned(),
        (0, more) => {
            format!("{} attention today, none urgent", count(more, "item needs", "items need"))
        }
        (urgent, _) => format!("{} urgent attention", count(urgent, "item needs", "items need")),
    };
    let main = html! {
        (part("sentence", html! { div.line { p."lead grow" { (sentence) } } }))
        (part("health", found.health()))
        div.cols {
            div.stack {
                (part("todo", list(&todo)))
                @if let Ok(sources) = &found.sources {
                    (part("traffic", traffic::chart(&visit.now, &sources.traffic)))
                }
            }
            div.stack { (part("beds", beds(&wards))) (part("changed", changed)) }
        }
    };
    Ok(Page { title: "Overview".to_owned(), above: None, at: "overview", main, follows })
}

type Wards = Result<Vec<(String, BTreeMap<String, WardSummary>)>, ApiFailure>;

async fn all_wards(visit: &Visit) -> Wards {
    let mut all = Vec::new();
    for facility in ward::list_facilities(&visit.api, None).await? {
        let (wards, _) = ward::wards(&visit.api, &facility).await?;
        all.push((facility, wards));
    }
    Ok(all)
}

impl OverviewData {
    async fn todo(&self, visit: &Visit) -> Vec<Todo> {
        let mut todo = Vec::new();
        if let Ok((alerts, _)) = &self.alerts {
            todo.extend(unacknowledged_items(visit, alerts).await);
        }
        if let Ok(list) = &self.quarantine {
            todo.extend(quarantine_items(visit, list, self.sources.as_ref().ok()));
        }
        if let Ok(sources) = &self.sources {
            todo.extend(traffic::inactive_source_items(visit, sources));
        }
        if let Ok(shards) = &self.shards {
            let idle: Vec<String> = shards
                .shards
                .iter()
                .filter(|shard| shard.owner.is_none() || shard.state.as_deref() == Some("moving"))
                .map(|shard| shard.shard.to_string())
                .collect();
            if !idle.is_empty() {
                todo.push(Todo {
                    urgency: Urgency::Urgent,
                    title: format!("{} not served", count(idle.len(), "shard is", "shards are")),
                    more: html! { "Writes are queued; no data is lost: " (idle.join(", ")) },
                    since: html! {},
                    button: ("View shards", "/console/shards".to_owned()),
                });
            }
        }
        if let Ok(nodes) = &self.nodes {
            for node in nodes.nodes.iter().filter(|node| !is_up(node.state.as_deref(), node.ready))
            {
                todo.push(Todo {
                    urgency: Urgency::Soon,
                    title: format!(
                        "Node {} is {}",
                        node.node,
                        node.state.as_deref().unwrap_or("not ready")
                    ),
                    more: html! { "Its shards are served by other nodes, as capacity allows" },
                    since: node.since.as_ref().map_or(html! {}, |since| visit.now.age(since)),
                    button: ("View node", "/console/nodes".to_owned()),
                });
            }
        }
        if let Ok(review) = &self.review {
            let waiting = review.findings.iter().filter(|finding| finding.id.is_some()).count();
            if waiting > 0 {
                todo.push(Todo {
                    urgency: Urgency::Soon,
                    title: format!(
                        "{} awaiting review",
                        count(waiting, "emergency access", "emergency accesses")
                    ),
                    more: html! { "Each must be reviewed by another user" },
                    since: html! {},
                    button: ("Review", "/console/audit".to_owned()),
                });
            }
        }
        todo.sort_by_key(|one| one.urgency);
        todo
    }

    fn health(&self) -> Markup {
        let shards = self.shards.as_ref().map_or(0, |list| list.shards.len());
        html! {
            section."panel health" aria-label="Health" {
                (tile("/console/alerts", "Patients", self.alerts.as_ref().map(alerts_summary)))
                (tile("/console/sources", "Messages", self.messages()))
                (tile("/console/nodes", "Cluster",
                    self.nodes.as_ref().map(|l| cluster_summary(l, shards))))
                (tile("/console/audit", "Audit", self.review.as_ref().map(review_summary)))
            }
        }
    }
}

impl OverviewData {
    /// Summarises inbound messages. Problems with sources take priority over rejected messages.
    fn messages(&self) -> Result<StatusSummary, &ApiFailure> {
        let interfaces = self.sources.as_ref().map(traffic::traffic_summary)?;
        match self.quarantine.as_ref().map(quarantine_summary) {
            Ok((Some(urgency), words, _)) if interfaces.0.is_none() => {
                Ok((Some(urgency), words, interfaces.2))
            }
            Ok(_) | Err(_) => Ok(interfaces),
        }
    }
}

/// A status summary: urgency, short label and detail text.
type StatusSummary = (Option<Urgency>, String, String);

fn alerts_summary((alerts, _): &(Vec<Alert>, bool)) -> StatusSummary {
    let open = alerts.iter().filter(|alert| !is_handled(alert)).count();
    let words =
        if open == 0 { "All acknowledged".to_owned() } else { format!("{open} unacknowledged") };
    let handled = count(alerts.len() - open, "alert", "alerts");
    (highest_urgency(alerts), words, format!("{handled} acknowledged or snoozed"))
}

fn quarantine_summary(list: &QuarantineList) -> StatusSummary {
    let more = if list.next.is_some() { " and more" } else { "" };
    match list.items.len() {
        0 => (None, "All processed".to_owned(), "Error queue is empty".to_owned()),
        some => {
            let words = format!("{some}{more} rejected");
            (Some(Urgency::Soon), words, "Held in the error queue".to_owned())
        }
    }
}

fn cluster_summary(list: &NodeList, shards: usize) -> StatusSummary {
    let nodes = list.nodes.iter();
    let up = nodes.filter(|node| is_up(node.state.as_deref(), node.ready)).count();
    let all = list.nodes.len();
    let (state, words) =
        if up == all { (None, "Healthy") } else { (Some(Urgency::Soon), "Degraded") };
    let (all, shards) = (count(all, "node", "nodes"), count(shards, "shard", "shards"));
    (state, words.to_owned(), format!("{up} of {all}, {shards}"))
}

fn review_summary(review: &Review) -> StatusSummary {
    let waiting = review.findings.iter().filter(|finding| finding.id.is_some()).count();
    let words = if waiting == 0 {
        "No reviews pending".to_owned()
    } else {
        format!("{waiting} awaiting review")
    };
    let state = (waiting > 0).then_some(Urgency::Soon);
    (state, words, format!("{} in 24 hours", count(review.records, "access", "accesses")))
}

fn highest_urgency(alerts: &[Alert]) -> Option<Urgency> {
    alerts.iter().filter(|alert| !is_handled(alert)).map(urgency).min()
}

pub(crate) fn is_up(state: Option<&str>, ready: Option<bool>) -> bool {
    match state {
        // A node that was removed permanently is not a problem.
        Some(state) => matches!(state, "left" | "up" | "active" | "draining" | "alive" | "ready"),
        None => ready.unwrap_or(true),
    }
}

fn tile(address: &str, what: &str, summary: Result<StatusSummary, &ApiFailure>) -> Markup {
    html! {
        a href=(address) {
            span.dim { (what) }
            @match summary {
                Ok((state, words, more)) => {
                    b {
                        @match state {
                            Some(urgency) => (urgency.sign()),
                            None => span.calm { (sign("ok")) },
                        }
                        (words)
                    }
                    span.soft { (more) }
                },
                Err(error) if error.is_denied() => { b { "Access restricted" }
                    span.soft { "Not available to your role" } },
                Err(error) => { b { (Urgency::Soon.sign()) "Unknown" }
                    span.soft { (error.message) } },
            }
        }
    }
}

/// Returns action items for patients with unacknowledged alerts. The most urgent patients are
/// listed by name.
async fn unacknowledged_items(visit: &Visit, alerts: &[Alert]) -> Vec<Todo> {
    let mut by_patient: BTreeMap<&str, Vec<&Alert>> = BTreeMap::new();
    for alert in alerts.iter().filter(|alert| !is_handled(alert)) {
        by_patient.entry(&alert.patient).or_default().push(alert);
    }
    let mut waiting: Vec<(Urgency, &Alert, usize)> = by_patient
        .into_values()
        .filter_map(|alerts| {
            let worst = alerts.iter().min_by_key(|alert| (urgency(alert), &alert.raised_at))?;
            Some((urgency(worst), *worst, alerts.len()))
        })
        .collect();
    waiting.sort_by_key(|(urgency, alert, _)| (*urgency, alert.raised_at.clone()));
    let first_calm = waiting.iter().position(|(urgency, ..)| *urgency != Urgency::Urgent);
    let calm = waiting.split_off(first_calm.unwrap_or(waiting.len()));
    let others = waiting.split_off(PATIENTS_MAX.min(waiting.len()));
    let keys = waiting.iter().map(|(_, alert, _)| alert.patient.as_str());
    let people = People::of(&visit.api, keys).await.unwrap_or_default();
    let warnings = calm.first().map(|(_, oldest, _)| Todo {
        urgency: Urgency::Soon,
        title: format!(
            "{} awaiting acknowledgement",
            count(calm.len(), "patient has a warning", "patients have warnings")
        ),
        more: html! { "None is critical" },
        since: visit.now.age(&oldest.raised_at),
        button: ("View alerts", "/console/alerts".to_owned()),
    });
    let others = others.first().map(|(_, oldest, _)| Todo {
        urgency: Urgency::Urgent,
        title: format!(
            "{} awaiting acknowledgement",
            count(others.len(), "more patient has an alert", "more patients have alerts")
        ),
        more: html! { "Each has an urgent alert" },
        since: visit.now.age(&oldest.raised_at),
        button: ("View alerts", "/console/alerts".to_owned()),
    });
    let urgent = waiting.into_iter().map(|(urgency, alert, number)| Todo {
        urgency,
        title: format!("{} is unacknowledged", alert_title(alert)),
        more: html! {
            (people.name(&alert.patient))
            @if number > 1 { ", " (count(number - 1, "more alert", "more alerts")) }
        },
        since: visit.now.age(&alert.raised_at),
        button: ("Open chart", chart_url(&alert.patient)),
    });
    urgent.chain(others).chain(warnings).collect()
}

/// Returns action items for quarantined messages, grouped by error.
fn quarantine_items(visit: &Visit, list: &QuarantineList, known: Option<&SourceList>) -> Vec<Todo> {
    super::sources::group_by_reason(&list.items)
        .into_iter()
        .map(|reason| Todo {
            urgency: match traffic::is_refused(known, &reason.last.source) {
                true => Urgency::Urgent,
                false => Urgency::Soon,
            },
            title: format!(
                "{} from {} failed processing",
                count(reason.number, "message", "messages"),
                reason.source
            ),
            more: html! { (words::capitalised(&reason.words)) },
            since: visit.now.age(&reason.last.received_at),
            button: ("View error", format!("/console/sources/{}", reason.last.id)),
        })
        .collect()
}

fn list(todo: &[Todo]) -> Markup {
    if todo.is_empty() {
        return panel(
            "Now",
            html! {},
            empty_state("ok", "No action required", "This page refreshes automatically."),
        );
    }
    let line = |one: &Todo| {
        html! {
            li {
                (one.urgency.sign())
                div { b { (one.title) } br; span.soft { (one.more) } }
                span."dim nowrap" { (one.since) }
                a.btn.main[one.urgency == Urgency::Urgent] href=(one.button.1) { (one.button.0) }
            }
        }
    };
    let (now, later): (Vec<&Todo>, Vec<&Todo>) =
        todo.iter().partition(|one| one.urgency == Urgency::Urgent);
    html! {
        section."panel todo" {
            @for (title, lines) in [("Now", now), ("Later today", later)] {
                @if !lines.is_empty() {
                    h2 { (title) }
                    ul {
                        @for one in lines.iter().take(LINES_MAX) { (line(one)) }
                        @if lines.len() > LINES_MAX {
                            li { span {} div.dim { (lines.len() - LINES_MAX) " more" } }
                        }
                    }
                }
            }
        }
    }
}

fn beds(wards: &Wards) -> Markup {
    let wards = match wards {
        Ok(wards) => wards,
        Err(error) => return panel("Beds and risk", html! {}, error_state("Wards", error)),
    };
    panel(
        "Beds and risk",
        html! { a href="/console/wards" { "All wards" } },
        html! {
            table {
                thead { tr {
                    th scope="col" { "Ward" } th scope="col" { "Occupancy" }
                    th.num scope="col" { "Beds" } th.num scope="col" { "High risk" }
                } }
                tbody {
                    @for (facility, wards) in wards {
                        @for (name, ward) in wards {
                            @let address = format!("/console/wards?facility={}&ward={}",
                                url_encode(facility), url_encode(name));
                            tr {
                                th scope="row" { a href=(address) { (name) } }
                                td { (bar(ward.taken, ward.beds,
                                    &format!("{} of {} beds occupied", ward.taken, ward.beds))) }
                                td."num nowrap" { (ward.taken) " / " (ward.beds) }
                                td.num {
                                    @if ward.high > 0 { b.crit { (ward.high) } } @else {
                                        span.dim { "0" }
                                    }
                                }
                            }
                        }
                    }
                }
            }
            @if wards.is_empty() { div."pad dim" { "No facilities yet" } }
        },
    )
}
