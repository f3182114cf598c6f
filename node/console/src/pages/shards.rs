//! The shards page: all shards in hash order with their owners, the moves in progress and the
//! reasons why moves are blocked. Submodules render the grid and the details of one shard.

mod detail;
mod grid;

use maud::{Markup, html};
use schema_api::Time;
use schema_api::cluster::{Control, NodeList, Shard, ShardList, ShardLoad};

use super::cluster_actions;
use super::owners::{Owners, float, unknown};
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::ROWS_MAX;
use crate::pages::nodes::format_millis;
use crate::parts::{empty_state, outcome, panel, part, scroll, tabs, tag};
use crate::visit::Visit;
use crate::words::{capitalised, count, grouped, instant};

/// The steps of moving a shard to another node, in order.
const STEPS: [&str; 5] = ["fence", "drain", "claim", "load", "open"];

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let chosen = visit.parameter("shard").and_then(|text| text.parse::<u16>().ok());
    let (shards, nodes, control, chosen) = tokio::join!(
        visit.api.get::<ShardList>("/api/v1/shards"),
        visit.api.get::<NodeList>("/api/v1/nodes"),
        visit.api.get::<Control>("/api/v1/control"),
        async {
            let path = format!("/api/v1/shards/{}", chosen?);
            visit.api.get::<Shard>(&path).await.ok()
        },
    );
    let (mut shards, nodes, control) = (shards?.shards, nodes?.nodes, control.ok());
    shards.sort_by(|one, other| (&one.first, one.shard).cmp(&(&other.first, other.shard)));
    let owners = Owners::of(&nodes);
    let main = html! {
        (outcome(visit))
        (cluster_actions::confirmation_form(visit, &owners, control.as_ref()))
        div.cols {
            div.stack {
                (part("ring", grid(visit, &shards, &owners)))
                (part("moving", moves_panel(visit, &shards, control.as_ref())))
            }
            div.stack {
                @match &chosen {
                    Some(shard) => {
                        (part("story", detail::detail_panel(visit, shard)))
                        (detail::forms(visit, shard, &shards, &owners))
                    },
                    None if visit.parameter("shard").is_some() => (panel("Shard details", html! {},
                        empty_state("shards", "Shard not \
                            found", "It may have been merged into another shard."))),
                    None => (panel("Shard details", html! {},
                        empty_state("shards", "Select a \
                            shard", "Its owner and history appear here."))),
                }
                (part("owners", owners.table()))
            }
        }
    };
    let (title, follows) = ("Shards".to_owned(), UpdateTrigger::Platform);
    Ok(Page { title, above: None, at: "shards", main, follows })
}

/// Returns the load of a shard, if its owner is reachable.
fn load(shard: &Shard) -> Option<&ShardLoad> {
    shard.load.as_ref().and_then(Option::as_ref)
}

fn is_moving(shard: &Shard) -> bool {
    shard.state.as_deref() == Some("moving")
}

fn grid(visit: &Visit, shards: &[Shard], owners: &Owners<'_>) -> Markup {
    let chosen = visit.parameter("as").unwrap_or("owner");
    let choice = |word, name: &str| {
        (word, visit.with("as", if name == "owner" { "" } else { name }), chosen == name)
    };
    let choices = tabs(&[
        choice("Owner", "owner"),
        choice("Load", "load"),
        choice("Epoch", "epoch"),
        choice("Table", "table"),
    ]);
    let title = format!("{} in hash order", count(shards.len(), "shard", "shards"));
    let body = match chosen {
        "table" => table(visit, shards),
        "load" => grid::ring(visit, shards, owners, grid::CellContent::Load),
        "epoch" => grid::ring(visit, shards, owners, grid::CellContent::Epoch),
        _ => grid::ring(visit, shards, owners, grid::CellContent::Owner),
    };
    panel(&title, choices, body)
}

fn table(visit: &Visit, shards: &[Shard]) -> Markup {
    let from = visit.parameter("from").and_then(|from| from.parse::<usize>().ok()).unwrap_or(0);
    let rows = shards.iter().skip(from).take(ROWS_MAX);
    let turn = |from: usize| visit.with("from", &from.to_string());
    let table = html! {
        table {
            thead { tr {
                th scope="col" { "Shard" } th scope="col" { "Owner" } th.num scope="col" { "Epoch" }
                th scope="col" { "State" } th.num scope="col" { "Commits per second" }
                th."num wide" scope="col" { "In memory" } th."num wide" scope="col" {
                    "Audit records"
                }
            } }
            tbody { @for shard in rows { tr {
                th scope="row" {
                    a href=(visit.with("shard", &shard.shard.to_string())) { (shard.shard) }
                }
                td { @match &shard.owner {
                    Some(owner) => bdi { (owner) }, None => (tag("full", "crit", "No owner")),
                } }
                td.num { (shard.epoch) }
                td { (capitalised(shard.state.as_deref().unwrap_or("open"))) }
                @match load(shard) {
                    Some(load) => {
                        td.num { (load.accesses_per_second) }
                        td."num wide" { (grouped(load.patients + load.devices)) }
                    },
                    None => { td.num { (unknown()) } td."num wide" { (unknown()) } },
                }
                td."num wide" { (grouped(shard.audit_records)) }
            } } }
        }
    };
    html! {
        (scroll("Shards", table))
        @if shards.len() > ROWS_MAX {
            footer.line {
                @if from > 0 { a href=(turn(from.saturating_sub(ROWS_MAX))) { "Previous" } }
                @if from + ROWS_MAX < shards.len() {
                    a href=(turn(from + ROWS_MAX)) { "Next" }
                }
            }
        }
    }
}

/// Formats the time elapsed since `since`.
fn ago(visit: &Visit, since: Option<&Time>) -> Option<String> {
    let at = instant(since?)?;
    Some(format_millis(u64::try_from((visit.now.at - at).num_milliseconds()).unwrap_or(0)))
}

/// Describes why a shard is moving.
fn move_reason(shard: &Shard) -> String {
    let reason = match shard.why.as_deref().unwrap_or_default() {
        "moved" => "load balancing",
        "move-cancelled" => "the move was cancelled",
        "owner-down" => "its owner became unreachable",
        "owner-restarted" => "its owner restarted",
        "released" => "its owner stalled",
        "cluster-formed" => "the cluster was formed",
        "epoch-raised" => "the store had a newer owner",
        "split" => "it was split",
        "merged" => "two shards were merged",
        other => return capitalised(other),
    };
    match (&shard.asked_by, &shard.reason) {
        (Some(by), Some(reason)) => format!("{by}: {reason}"),
        (Some(by), None) => format!("Requested by {by}"),
        (None, _) => capitalised(reason),
    }
}

fn moves_panel(visit: &Visit, shards: &[Shard], control: Option<&Control>) -> Markup {
    let moving: Vec<&Shard> = shards.iter().filter(|shard| is_moving(shard)).collect();
    let reasons = control.map(|control| control.reasons.as_slice()).unwrap_or_default();
    let more = match control.and_then(|control| control.moves_at_once_max) {
        Some(most) => {
            format!("{} in progress; load balancing runs at most {most} at a time", moving.len())
        }
        None => String::new(),
    };
    let body = html! {
        @if moving.is_empty() {
            (empty_state("ok", "No moves in progress", "Every shard is served by its owner."))
        } @else {
            (scroll("Shard moves in progress", html! { table {
                thead { tr {
                    th scope="col" { "Shard" } th scope="col" { "From, to" }
                    th.wide scope="col" { "Progress" } th scope="col" { "Step" }
                    th scope="col" { "Reason" } th.num scope="col" { "Duration" }
                    th scope="col" { span.vh { "Actions" } }
                } }
                tbody { @for shard in moving.iter().take(ROWS_MAX) { (move_row(visit, shard)) } }
            } }))
        }
        footer {
            @if control.is_none() { "This node is not in a cluster and owns all shards." }
            @else if reasons.is_empty() { "The planner reports no blocked moves." } @else {
                b { "Other moves are blocked: " } (reasons.join("; ")) "."
            }
        }
    };
    panel("Shard moves in progress", html! { span.dim { (more) } }, body)
}

fn move_row(visit: &Visit, shard: &Shard) -> Markup {
    let step = shard.step.as_deref().unwrap_or_default();
    let place = STEPS.iter().position(|known| *known == step).unwrap_or(0);
    let address = format!("/console/shards?do=cancel-move&shard={}", shard.shard);
    html! {
        tr {
            th scope="row" {
                a href=(visit.with("shard", &shard.shard.to_string())) { (shard.shard) }
            }
            td.nowrap {
                (shard.from.as_deref().unwrap_or("–")) " → "
                (shard.owner.as_deref().unwrap_or("unassigned"))
            }
            td.wide {
                svg.bar role="img" aria-label={ "Step " (place + 1) " of 5: " (step) } {
                    @for (number, x) in ["0%", "20.5%", "41%", "61.5%", "82%"].iter().enumerate() {
                        rect x=(x) width="18%" height="8" rx="2" class=(match number.cmp(&place) {
                            std::cmp::Ordering::Less => "fa",
                            std::cmp::Ordering::Equal => "fe",
                            std::cmp::Ordering::Greater => "f0",
                        }) {}
                    }
                }
            }
            td.nowrap { (capitalised(step)) }
            td { (move_reason(shard)) }
            td."num nowrap" { (ago(visit, shard.since.as_ref()).unwrap_or_default()) }
            td.num { @if shard.can_cancel == Some(true) { a.btn href=(address) { "Cancel \
                move…" } } }
        }
    }
}

/// Returns a shard's load as a single number, for bars and colours.
fn heat(shard: &Shard) -> f64 {
    load(shard).map_or(0.0, |load| float(&load.accesses_per_second))
}
