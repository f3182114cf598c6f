//! The nodes page: the state and load of each node, and the actions available for it. The panels
//! for the control group, the store and queued work are in a submodule.

mod panels;

use std::collections::BTreeSet;

use maud::{Markup, html};
use schema_api::cluster::{Control, Node, NodeList, NodeLoad};

use super::owners::{Owners, float, load, state, unknown};
use super::{cluster_actions, runbook};
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{outcome, panel, part, scroll, sign};
use crate::visit::Visit;
use crate::words::{count, grouped, span};

/// A node is flagged as slow if its p99 commit latency is at least this many milliseconds, another
/// node is at least twice as fast, and the node had at least `SLOW_COMMITS_MIN` commits.
const SLOW_MS_MIN: f64 = 5.0;
const SLOW_COMMITS_MIN: u64 = 100;

/// The minimum number of per-minute values needed for a meaningful sparkline.
const MINUTES_DRAWN_MIN: usize = 4;

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let (nodes, control) = tokio::join!(
        visit.api.get::<NodeList>("/api/v1/nodes"),
        visit.api.get::<Control>("/api/v1/control"),
    );
    let (nodes, control) = (nodes?.nodes, control.ok());
    let owners = Owners::of(&nodes);
    let main = html! {
        (outcome(visit))
        (cluster_actions::confirmation_form(visit, &owners, control.as_ref()))
        (part("trouble", html! {
            @for node in owners.nodes.iter().filter(|node| is_lost(node)) {
                (lost_node_notice(visit, node, control.as_ref()))
            }
        }))
        (part("nodes", table(visit, &owners)))
        div."cols three" {
            (part("control", panels::group(&owners, control.as_ref())))
            (part("store", panels::store(&owners)))
            (part("waiting", panels::queued_work_panel(&owners)))
        }
        (part("commits", panels::commits(visit, &owners)))
    };
    let (title, follows) = ("Nodes".to_owned(), UpdateTrigger::Platform);
    Ok(Page { title, above: None, at: "nodes", main, follows })
}

pub(super) fn is_lost(node: &Node) -> bool {
    node.state.as_deref() == Some("down") || (node.state.is_none() && node.ready == Some(false))
}

fn lost_node_notice(visit: &Visit, node: &Node, control: Option<&Control>) -> Markup {
    let lost = node.lease_renewed_ms_ago.flatten().and_then(|ms| i64::try_from(ms).ok());
    let lost = lost.map(|ms| visit.now.at - chrono::TimeDelta::milliseconds(ms));
    let shards = node.shards.unwrap_or(0);
    html! {
        div."note warn" {
            (sign("warn"))
            div.grow {
                b {
                    bdi { (node.node) }
                    @match lost {
                        Some(at) => {
                            " stopped renewing its lease at " (visit.now.clock_with_seconds(at)) "."
                        },
                        None => " is not accepting requests.",
                    }
                }
                @if node.id.is_some() {
                    @if shards == 0 { " Its shards are served by other nodes." } @else {
                        " " (count(shards, "shard is \
                            waiting", "shards are waiting")) " for a new owner."
                    }
                }
                @if let Some(control) = control { " " (panels::quorum_summary(control)) }
            }
            a.btn href=(runbook::address("lose-a-node")) { "Open runbook" }
        }
    }
}

fn table(visit: &Visit, owners: &Owners<'_>) -> Markup {
    let is_cluster = owners.nodes.iter().any(|node| node.id.is_some());
    let body = html! {
        table {
            thead { tr {
                th scope="col" { "Node" } th.wide scope="col" { "Zone" } th scope="col" { "State" }
                th.num scope="col" { "Lease renewed" } th.num scope="col" { "Shards" }
                th scope="col" { "Load" } th.wide scope="col" { "CPU, 1 h" }
                th."num wide" scope="col" { "Memory" } th.num scope="col" { "Commit latency" }
                th.wide scope="col" { "Control group" } th."num wide" scope="col" { "Lag" }
                th scope="col" { span.vh { "Actions" } }
            } }
            tbody { @for node in &owners.nodes { (row(visit, owners, node)) } }
        }
    };
    let zones: BTreeSet<_> = owners.nodes.iter().filter_map(|node| node.zone.as_ref()).collect();
    let versions: BTreeSet<&str> = owners.nodes.iter().map(|node| node.version.as_str()).collect();
    let versions: Vec<&str> = versions.into_iter().collect();
    let more = html! {
        span.dim {
            (count(owners.nodes.len(), "node", "nodes"))
            @if zones.len() > 1 { ", " (zones.len()) " zones" }
            @match versions.as_slice() {
                [one] => { ", version " (one) " everywhere" },
                several => b.warn { ", versions " (several.join(" and ")) },
            }
        }
        @if is_cluster { a.btn href=(visit.with("do", "add")) { "Add a node…" } }
    };
    panel(
        "Nodes",
        more,
        html! {
            (scroll("Nodes", body))
            footer {
                "Load is the node's share of all commits and commit latency is the 99th \
                 percentile, both over the last minute. 100 % CPU is one core."
            }
        },
    )
}

fn row(visit: &Visit, owners: &Owners<'_>, node: &Node) -> Markup {
    let load = load(node);
    let lease = node.lease_renewed_ms_ago.flatten();
    html! {
        tr {
            th scope="row" {
                span."line tight" { (owners.sign(&node.node)) " " bdi { (node.node) } }
            }
            td.wide { (node.zone.as_deref().unwrap_or("–")) }
            td { (state(node)) }
            td."num nowrap" {
                @match (lease, node.id) {
                    (Some(ms), _) => (format_millis(ms)),
                    (None, None) => span.dim { "No cluster" },
                    (None, Some(_)) => (unknown()),
                }
            }
            td.num { @match node.shards { Some(shards) => (shards), None => "All" } }
            td.nowrap { (owners.share(node)) }
            td."nowrap wide" {
                @match load { Some(load) => (cpu_sparkline(&node.node, load)), None => (unknown()) }
            }
            td."num nowrap wide" {
                @match load.and_then(|load| load.memory_bytes) {
                    Some(bytes) => (format_bytes(bytes)),
                    None => (unknown()),
                }
            }
            td."num nowrap" { (commit_latency(owners, load)) }
            td.wide {
                @match (&node.role, node.id) {
                    (Some(Some(role)), _) => (crate::words::capitalised(role)),
                    (_, Some(_)) => span.dim { "Unreachable" },
                    (_, None) => "–",
                }
            }
            td."num wide" {
                @match node.behind.flatten() { Some(behind) => (grouped(behind)), None => "–" }
            }
            td.num { (cluster_actions::buttons(visit, node)) }
        }
    }
}

/// Formats a duration, with tenths of a second (`0.4 s`) below ten seconds.
pub(super) fn format_millis(ms: u64) -> String {
    match ms {
        0..10_000 => format!("{}.{}\u{a0}s", ms / 1_000, ms % 1_000 / 100),
        _ => span(i64::try_from(ms / 1_000).unwrap_or(i64::MAX)),
    }
}

/// Formats a size in MiB or GiB.
fn format_bytes(bytes: u64) -> String {
    const GIB: u64 = 1 << 30;
    let tenths = (bytes / 1_024 * 10 + GIB / 2_048) / (GIB / 1_024);
    match bytes {
        0..GIB => format!("{}\u{a0}MiB", bytes >> 20),
        GIB.. => format!("{}.{}\u{a0}GiB", tenths / 10, tenths % 10),
    }
}

/// Renders the p99 commit latency, highlighted if the node is slower than the others.
fn commit_latency(owners: &Owners<'_>, load: Option<&NodeLoad>) -> Markup {
    let Some(load) = load else { return unknown() };
    let Some(time) = &load.commit else { return html! { span.dim { "None" } } };
    let own = float(&time.p99_ms);
    let others = owners.nodes.iter().filter_map(|node| super::owners::load(node)?.commit.as_ref());
    let fastest = others.map(|time| float(&time.p99_ms)).fold(own, f64::min);
    let words = html! { (time.p99_ms) "\u{a0}ms" };
    let is_sure = load.waiting.commits >= SLOW_COMMITS_MIN;
    if is_sure && own >= SLOW_MS_MIN && own >= fastest * 2.0 {
        return html! { b.warn { (words) } };
    }
    words
}

/// Renders CPU usage as a sparkline of the last hour and a number for the last minute.
fn cpu_sparkline(name: &str, load: &NodeLoad) -> Markup {
    const WIDTH: f64 = 84.0;
    const HEIGHT: f64 = 20.0;
    let Some(now) = load.processor_percent.as_ref().map(float) else { return unknown() };
    let minutes = load.minutes.iter().filter_map(|minute| minute.processor_percent.as_ref());
    let values: Vec<f64> = minutes.map(float).chain([now]).collect();
    let highest = values.iter().copied().fold(100.0, f64::max);
    let points: Vec<String> = values
        .iter()
        .rev()
        .zip((0..60_u32).map(f64::from))
        .map(|(value, ago)| {
            let (x, y) = (WIDTH - ago * WIDTH / 59.0, HEIGHT - value / highest * (HEIGHT - 2.0));
            format!("{x:.0},{y:.1}")
        })
        .collect();
    html! {
        span."line tight" {
            @if points.len() >= MINUTES_DRAWN_MIN {
                svg.spark viewBox="0 0 84 22" role="img"
                    aria-label={ "CPU usage of " (name) " in the last hour" } {
                    polyline.ln points=(points.join(" ")) {}
                }
            }
            span { (format!("{now:.0}")) "\u{a0}%" }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_and_sizes_have_units() {
        let formatted = [400, 9_999, 327_000].map(|ms| format_millis(ms).replace('\u{a0}', " "));
        assert_eq!(formatted, ["0.4 s", "9.9 s", "5 min"]);
        let formatted =
            [300 << 20, 3_328_599_654].map(|bytes| format_bytes(bytes).replace('\u{a0}', " "));
        assert_eq!(formatted, ["300 MiB", "3.1 GiB"]);
    }
}
