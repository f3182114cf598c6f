//! The panels below the node table: control group, store, queued work and commit latency.

use maud::{Markup, html};
use schema_api::cluster::{CommitTime, Control, Waiting};

use crate::pages::owners::{Owners, float, load};
use crate::parts::{empty_state, panel, sign, tag};
use crate::visit::Visit;
use crate::words::{count, grouped, instant};

/// The height of the chart and its view box, in pixels.
const HEIGHT: f64 = 118.0;
/// The number of minutes shown.
const MINUTES: i64 = 60;

/// Describes the quorum that the control group needs, or reports that it has been lost.
pub(super) fn quorum_summary(control: &Control) -> Markup {
    let voters = control.raft.voters.as_ref().map_or(0, Vec::len);
    html! {
        @if control.raft.decides == Some(false) {
            "A majority of the control group's voters is unreachable, so there is no quorum."
        } @else {
            "The control group has " (voters) " voters and needs a quorum of " (voters / 2 + 1) "."
        }
    }
}

pub(super) fn group(owners: &Owners<'_>, control: Option<&Control>) -> Markup {
    let title = "Control group";
    let Some(control) = control else {
        return panel(
            title,
            html! {},
            html! {
                div."pad soft" {
                    "This node is not in a cluster, so there is no failover."
                }
            },
        );
    };
    let raft = &control.raft;
    let find = |id: u64| owners.nodes.iter().find(|node| node.id == Some(id));
    let voters = raft.voters.as_deref().unwrap_or_default();
    let present = voters.iter().filter(|id| find(**id).is_some_and(|node| !super::is_lost(node)));
    let state = match raft.decides {
        Some(false) => tag("full", "crit", "No quorum"),
        Some(true) | None => tag("calm", "ok", "Has quorum"),
    };
    let behind = raft.last_log_index.flatten().zip(raft.applied_index.flatten());
    let body = html! {
        dl."facts pad" {
            dt { "Leader" } dd {
                @match raft.leader.flatten() {
                    Some(id) => b { @match find(id) { Some(node) => (node.node), None => (id) } },
                    None => span.crit { (sign("warn")) " None" },
                }
            }
            @if let Some(term) = raft.term { dt { "Term" } dd { (grouped(term)) } }
            dt { "Quorum" }
            dd { (voters.len() / 2 + 1) " of " (count(voters.len(), "voter", "voters"))
                ", " (present.count()) " present" }
            @if let Some((last, applied)) = behind {
                dt { "Log" } dd { (grouped(last + 1)) " entries, "
                    @if applied >= last { "all applied" } @else {
                        (grouped(last - applied)) " not yet applied on this node"
                    }
                }
            }
            @if let Some(snapshot) = raft.snapshot_index.flatten() {
                dt { "Snapshot" } dd { "of " (grouped(snapshot + 1)) " entries" }
            }
        }
        @if !control.reasons.is_empty() {
            footer { b { "Shard moves are blocked: " } (control.reasons.join("; ")) }
        }
    };
    panel(title, state, body)
}

/// Sums a value over all reachable nodes.
fn sum(owners: &Owners<'_>, of: impl Fn(&Waiting) -> u64) -> u64 {
    owners.nodes.iter().filter_map(|node| load(node)).map(|load| of(&load.waiting)).sum()
}

fn metric(owners: &Owners<'_>, name: &str) -> Option<u64> {
    owners.nodes.iter().find_map(|node| node.metrics.as_ref()?.get(name).copied())
}

pub(super) fn store(owners: &Owners<'_>) -> Markup {
    let (commits, committed) = (sum(owners, |one| one.commits), sum(owners, |one| one.committed));
    let is_full = metric(owners, "medulla_runtime_store_is_full") == Some(1);
    let state = match is_full {
        true => tag("full", "crit", "Full"),
        false => tag("calm", "ok", "Writable"),
    };
    let failed = metric(owners, "medulla_runtime_batches_failed_total");
    let body = html! {
        dl."facts pad" {
            dt { "Transactions" } dd { (grouped(commits)) " in the last minute" }
            dt { "Batch size" } dd {
                @match (committed * 10).checked_div(commits) {
                    Some(mean) => { (grouped(mean / 10)) "." (mean % 10) " commits on average" },
                    None => "–",
                }
            }
            @if let Some(failed) = failed {
                dt { "Failed" } dd { (grouped(failed)) " since this node started" }
            }
        }
    };
    panel("Store", state, body)
}

pub(super) fn queued_work_panel(owners: &Owners<'_>) -> Markup {
    let (work, most) = (sum(owners, |one| one.commands), sum(owners, |one| one.commands_max));
    let rejected = sum(owners, |one| one.turned_away);
    let state = match (rejected, work * 2 > most) {
        (0, false) => tag("", "flat", "Low"),
        (0, true) => tag("warn", "up", "High"),
        (_, _) => tag("full", "crit", "Overloaded"),
    };
    let body = html! {
        dl."facts pad" {
            dt { "In memory" } dd { (grouped(sum(owners, |one| one.awake))) " records" }
            dt { "In progress" } dd { (grouped(work)) ", limit " (grouped(most)) }
            dt { "Internal messages" }
            dd { (grouped(sum(owners, |one| one.messages))) " in transit" }
            dt { "Requests rejected" } dd { (grouped(rejected)) " in the last minute" }
        }
    };
    panel("Queued work", state, body)
}

/// Returns the highest median and p99 latency across nodes for each minute, as `(minutes ago,
/// median, p99)`.
fn slowest(visit: &Visit, owners: &Owners<'_>) -> Vec<(i64, f64, f64)> {
    let mut found: Vec<Option<(f64, f64)>> = vec![None; usize::try_from(MINUTES).unwrap_or(0) + 1];
    let mut add = |ago: i64, time: &CommitTime| {
        let Some(place) = usize::try_from(ago).ok().and_then(|ago| found.get_mut(ago)) else {
            return;
        };
        let (median, p99) = place.unwrap_or_default();
        *place = Some((median.max(float(&time.median_ms)), p99.max(float(&time.p99_ms))));
    };
    for load in owners.nodes.iter().filter_map(|node| load(node)) {
        load.commit.iter().for_each(|time| add(0, time));
        for minute in &load.minutes {
            let at = instant(&minute.at);
            let ago = at.map(|at| ((visit.now.at - at).num_seconds() + 30) / 60);
            if let Some((ago, time)) = ago.zip(minute.commit.as_ref()) {
                add(ago, time);
            }
        }
    }
    let found = (0..).zip(found).filter_map(|(ago, time)| time.map(|(low, high)| (ago, low, high)));
    found.collect()
}

/// Returns a round axis maximum that is at least `highest` and divides into four steps.
fn round(highest: f64) -> f64 {
    let steps = [0.4, 0.8, 2.0, 4.0, 8.0, 12.0, 20.0, 40.0, 80.0, 200.0, 400.0, 800.0, 2_000.0];
    steps.into_iter().find(|step| *step >= highest).unwrap_or(30_000.0)
}

pub(super) fn commits(visit: &Visit, owners: &Owners<'_>) -> Markup {
    let title = "Commit latency";
    let mut found = slowest(visit, owners);
    // Draw a single data point as a line one minute long.
    if let [(ago, low, high)] = found[..] {
        found.push((ago + 1, low, high));
    }
    if found.is_empty() {
        let words = "There were no commits in the last hour.";
        return panel(title, html! {}, empty_state("flat", "No commits", words));
    }
    let highest = round(found.iter().map(|(_, _, high)| *high).fold(0.0, f64::max));
    let line = |of: fn(&(i64, f64, f64)) -> f64| {
        let minutes = f64::from(i32::try_from(MINUTES).unwrap_or(60));
        let points = found.iter().rev().map(|one| {
            let ago = f64::from(i32::try_from(one.0).unwrap_or(0));
            let (x, y) = (1_000.0 * (1.0 - ago / minutes), HEIGHT * (1.0 - of(one) / highest));
            format!("{x:.0},{y:.1}")
        });
        points.collect::<Vec<_>>().join(" ")
    };
    let worst = found.iter().map(|(_, _, high)| *high).fold(0.0, f64::max);
    let label = format!("Highest p99 commit latency in the last hour: {worst} ms");
    let clock = |minutes: i64| visit.now.clock(visit.now.at - chrono::TimeDelta::minutes(minutes));
    let body = html! {
        div.pad {
            svg.c height="142" role="img" aria-label=(label) {
                @for step in 0..4_u8 {
                    @let y = HEIGHT * f64::from(step) / 4.0;
                    line x1="0" x2="100%" y1=(y) y2=(y) class="gr" {}
                }
                line x1="0" x2="100%" y1=(HEIGHT) y2=(HEIGHT) class="gr" {}
                svg viewBox="0 0 1000 118" preserveAspectRatio="none" width="100%" height="118" {
                    polyline."ln q x" points=(line(|one| one.2)) {}
                    polyline.ln points=(line(|one| one.1)) {}
                }
                @for (step, unit) in [(0_u8, " ms"), (1, ""), (2, ""), (3, "")] {
                    @let value = highest * f64::from(4 - step) / 4.0;
                    text x="0" y=(HEIGHT * f64::from(step) / 4.0 + 12.0) { (value) (unit) }
                }
                text x="0" y="137" { (clock(MINUTES)) }
                text x="50%" y="137" class="m" { (clock(MINUTES / 2)) }
                text x="100%" y="137" class="e" { "now" }
            }
        }
    };
    let more = "Solid: median. Dashed: p99. Slowest node in each minute.";
    panel(title, html! { span.dim { (more) } }, body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_axis_maximum_is_round_and_covers_all_values() {
        let highest = [0.0, 0.5, 2.0, 14.0, 900.0, 5_000.0];
        let scales = highest.map(|highest| round(highest).to_string());
        assert_eq!(scales, ["0.4", "0.8", "2", "20", "2000", "30000"]);
    }
}
