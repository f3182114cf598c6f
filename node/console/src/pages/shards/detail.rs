//! Details of one shard: its owner, its history including who requested each change, and the
//! available actions.

use maud::{Markup, html};
use schema_api::cluster::{Node, Shard, ShardEvent};

use super::{ago, is_moving, load, move_reason};
use crate::pages::cluster_actions::reason;
use crate::pages::owners::{Owners, float, unknown};
use crate::parts::{panel, tag};
use crate::visit::Visit;
use crate::words::{capitalised, grouped, instant};

/// A node is labelled busy if its load exceeds this percentage of an even share.
const BUSY_PERCENT: f64 = 120.0;

pub(super) fn detail_panel(visit: &Visit, shard: &Shard) -> Markup {
    let state = match (&shard.owner, is_moving(shard)) {
        (None, _) => tag("full", "crit", "No owner"),
        (Some(_), true) => tag("warn", "clock", "Moving"),
        (Some(_), false) => tag("calm", "ok", "Open"),
    };
    let body = html! {
        dl."facts pad" {
            dt { "Owner" } dd { @match &shard.owner {
                Some(owner) => bdi { (owner) }, None => "None",
            } }
            @match load(shard) {
                Some(load) => {
                    dt { "In memory" } dd { (grouped(load.patients)) " patients, "
                        (grouped(load.devices)) " devices" }
                    dt { "Last minute" } dd { (load.changes_per_second) " changes per second, "
                        (load.accesses_per_second) " commits" }
                },
                None => { dt { "Load" } dd { (unknown()) } },
            }
            dt { "Epoch" } dd { (shard.epoch)
                @if let Some(from) = &shard.from { ", previously on " bdi { (from) } }
            }
            @if let (Some(first), Some(last)) = (&shard.first, &shard.last) {
                dt { "Hash range" } dd."mono small" { (first) " to " (last) }
            }
            dt { "Audit records" } dd { (grouped(shard.audit_records)) }
            @if let Some(waits) = &shard.waits_for {
                dt { "Waiting for" } dd { b { (waits) }
                    @if let Some(long) = ago(visit, shard.step_since.as_ref()) { ", " (long) } }
                dt { "Reason" } dd { (move_reason(shard)) }
            }
            @if let Some(failures) = shard.failures.filter(|failures| *failures > 0) {
                dt { "Failed attempts" } dd { (failures) " owners failed to open it" }
            }
        }
        @if let Some(events) = shard.story.as_ref().filter(|events| !events.is_empty()) {
            div.pad { ol.steps { @for event in events { (history_item(visit, event)) } } }
        }
    };
    panel(&format!("Shard {}", shard.shard), state, body)
}

fn history_item(visit: &Visit, event: &ShardEvent) -> Markup {
    let node = event.node.as_deref().unwrap_or("no node");
    let words = match event.what.as_str() {
        "given" => html! { "assigned to " b { (node) }
        @if let Some(epoch) = event.epoch { ", epoch " (epoch) } },
        "claimed" => html! { "claimed in the store" },
        "opened" => html! { b { (node) } " started serving it" },
        "released" => html! { @match &event.from {
            Some(from) => { "released by " b { (from) } }, None => "left without an owner",
        } },
        "source-skipped" => html! { "continued without waiting for the previous owner" },
        "split" => html! { "split" },
        "merged" => html! { "merged with its neighbour" },
        "merged-away" => html! { "merged into its neighbour" },
        other => html! { (other.replace('-', " ")) },
    };
    let at = instant(&event.at).map(|at| visit.now.clock_with_seconds(at));
    let is_bad = event.what == "released";
    html! {
        li.hit[is_bad] {
            (at.unwrap_or_default()) " " (words)
            @if let Some(why) = reason_of(event) { span.dim { ", " (why) } }
            @if let Some(by) = &event.by { br; span.soft { "requested by " bdi { (by) }
                @if let Some(reason) = &event.reason { ": " (reason) } } }
        }
    }
}

/// Returns the control plane's reason for an event. It is omitted for a manual move, where the
/// requester is more informative.
fn reason_of(event: &ShardEvent) -> Option<String> {
    match (event.what.as_str(), event.why.as_deref()?) {
        ("opened" | "claimed", _) => None,
        ("given", "moved") if event.by.is_some() => None,
        ("given", "moved") => Some("load balancing".to_owned()),
        (_, why) => Some(why.replace('-', " ")),
    }
}

/// Ranks a node as a move target and returns its label. Nodes with spare capacity come first.
fn target_rank(owners: &Owners<'_>, node: &Node) -> (u8, &'static str) {
    let nodes_up = owners.nodes.iter().filter(|node| node.state.as_deref() == Some("up")).count();
    let even = 100.0 / f64::from(u32::try_from(nodes_up.max(1)).unwrap_or(1));
    let load = crate::pages::owners::load(node);
    let share = load.and_then(|load| load.share_percent.as_ref()).map(float);
    match share {
        Some(share) if share * 100.0 > even * BUSY_PERCENT => (2, " – busy"),
        Some(share) if share <= even => (0, " – has capacity"),
        Some(_) | None => (1, ""),
    }
}

/// Renders the action forms for a shard. Unlike the details, they are not live-updated.
pub(super) fn forms(visit: &Visit, shard: &Shard, shards: &[Shard], owners: &Owners<'_>) -> Markup {
    let able = owners.nodes.iter().filter(|node| {
        let is_draining = node.drain.as_ref().is_some_and(Option::is_some);
        node.state.as_deref() == Some("up")
            && !is_draining
            && Some(&node.node) != shard.owner.as_ref()
    });
    let mut able: Vec<(u8, &str, &Node)> = able
        .map(|node| {
            let (order, words) = target_rank(owners, node);
            (order, words, *node)
        })
        .collect();
    able.sort_by_key(|(order, _, node)| (*order, node.node.as_str()));
    let is_cluster = owners.nodes.iter().any(|node| node.id.is_some());
    if !is_cluster {
        return html! {};
    }
    let place = shards.iter().position(|other| other.shard == shard.shard);
    let next = place.and_then(|place| shards.get(place + 1));
    let next =
        next.filter(|next| next.owner == shard.owner && !is_moving(next) && !is_moving(shard));
    let hidden = html! {
        (visit.csrf_field())
        input type="hidden" name="to" value=(visit.address());
        input type="hidden" name="shard" value=(shard.shard);
    };
    let records = load(shard).map_or(0, |load| load.patients + load.devices);
    let body = html! {
        @if !able.is_empty() {
            form."pad stack" method="post" action="/console/do/move-shard" {
                (hidden)
                label { "Move to node" select name="node" {
                    @for (_, words, node) in &able {
                        option value=(node.node) { (node.node) (words) }
                    }
                } }
                p.soft { "1 shard will move, \
                    with " (grouped(records)) " records in memory. Callers will wait less than a \
                        second." }
                (reason())
                div.line { button."btn main" { "Move shard " (shard.shard) } }
            }
        } @else { div."pad soft" { "No other node is available." } }
        details.pad {
            summary { "Split or merge" }
            form.stack method="post" action="/console/do/split-shard" {
                (hidden)
                p.soft { "The shard will be split into 2 on the same node, each with half of the \
                    hash range." }
                (reason())
                div.line { button.btn { "Split shard " (shard.shard) } }
            }
            @if let Some(next) = next {
                form.stack method="post" action="/console/do/merge-shards" {
                    (hidden)
                    input type="hidden" name="with" value=(next.shard);
                    p.soft { "Shard " (next.shard) " will be merged into shard " (shard.shard)
                        "." }
                    (reason())
                    div.line { button.btn { "Merge with shard " (next.shard) } }
                }
            } @else {
                p.soft { (capitalised("only adjacent open shards with the same owner can be \
                    merged.")) }
            }
        }
    };
    panel("Actions", html! {}, body)
}
