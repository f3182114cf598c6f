//! Nodes as shard owners. Each has a letter and a colour that are the same on all pages, and a load
//! indicator.

use std::collections::BTreeSet;

use maud::{Markup, html};
use schema_api::Number;
use schema_api::cluster::{Node, NodeLoad};

use crate::parts::{panel, tag};
use crate::words::count;

/// The number of owner colours. With more nodes, colours repeat and the letters distinguish them.
const TINTS: usize = 5;
/// A node is flagged if its load exceeds this percentage of an even share.
const UNEVEN_PERCENT: f64 = 150.0;
/// Uneven load is not flagged below this many accesses per second.
const BUSY_MIN: f64 = 50.0;

/// The nodes that have not left the cluster, with their letters.
pub(crate) struct Owners<'a> {
    pub(crate) nodes: Vec<&'a Node>,
    letters: Vec<char>,
}

/// Returns the load that a node reports, if it is reachable.
pub(crate) fn load(node: &Node) -> Option<&NodeLoad> {
    node.load.as_ref().and_then(Option::as_ref)
}

/// Converts a JSON number from the API to `f64`.
pub(crate) fn float(number: &Number) -> f64 {
    number.as_f64().unwrap_or(0.0)
}

/// Assigns each name a unique letter: its first distinguishing character, or else any unused one.
fn letters(names: &[&str]) -> Vec<char> {
    let first = names.first().copied().unwrap_or_default();
    let is_shared = |length: &usize| {
        names.iter().all(|name| name.chars().take(*length).eq(first.chars().take(*length)))
    };
    let initials: BTreeSet<Option<char>> = names.iter().map(|name| name.chars().next()).collect();
    let shared = (1..first.chars().count()).take_while(is_shared).last().unwrap_or(0);
    let skipped = if initials.len() < names.len() { shared } else { 0 };
    let mut used = BTreeSet::new();
    let letter = |name: &&str| {
        let own =
            name.chars().skip(skipped).chain(name.chars()).filter(|one| one.is_alphanumeric());
        let own = own.flat_map(char::to_uppercase);
        let free = own.chain('A'..='Z').chain('0'..='9').find(|letter| !used.contains(letter));
        let letter = free.unwrap_or('?');
        used.insert(letter);
        letter
    };
    names.iter().map(letter).collect()
}

impl<'a> Owners<'a> {
    pub(crate) fn of(nodes: &'a [Node]) -> Self {
        let staying = nodes.iter().filter(|node| node.state.as_deref() != Some("left"));
        let mut nodes: Vec<&Node> = staying.collect();
        nodes.sort_by(|one, other| one.node.cmp(&other.node));
        let names: Vec<&str> = nodes.iter().map(|node| node.node.as_str()).collect();
        Self { letters: letters(&names), nodes }
    }

    fn place(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node.node == name)
    }

    /// Returns an owner's letter, or a dash if the owner is unknown.
    pub(crate) fn letter(&self, name: &str) -> char {
        self.place(name).and_then(|place| self.letters.get(place)).copied().unwrap_or('–')
    }

    /// Returns the CSS class for an owner's colour.
    pub(crate) fn class(&self, name: &str) -> String {
        self.place(name).map_or_else(|| "o0".to_owned(), |place| format!("o{}", place % TINTS + 1))
    }

    /// Renders an owner's letter on its colour.
    pub(crate) fn sign(&self, name: &str) -> Markup {
        let class = format!("own {}", self.class(name));
        html! { span class=(class) aria-hidden="true" { (self.letter(name)) } }
    }

    /// Renders a table of the owners with their shard counts and shares of the load.
    pub(crate) fn table(&self) -> Markup {
        let body = html! {
            table {
                thead { tr {
                    th scope="col" { "Node" } th scope="col" { "Zone" }
                    th.num scope="col" { "Shards" } th scope="col" { "Load" }
                } }
                tbody {
                    @for node in &self.nodes {
                        tr {
                            th scope="row" { span."line tight" {
                                (self.sign(&node.node)) " " bdi { (node.node) }
                            } }
                            td.dim { (node.zone.as_deref().unwrap_or("–")) }
                            td.num { (node.shards.map_or("All".to_owned(), |n| n.to_string())) }
                            td.nowrap { (self.share(node)) }
                        }
                    }
                }
            }
            footer { "Load is the node's share of all commits in the last minute." }
        };
        panel("Owners", html! { span.dim { (count(self.nodes.len(), "node", "nodes")) } }, body)
    }

    /// Renders a node's share of the load as a bar, which is full at twice an even share.
    pub(crate) fn share(&self, node: &Node) -> Markup {
        let Some(load) = load(node) else { return unknown() };
        let Some(share) = load.share_percent.as_ref().map(float) else {
            return html! { span.dim { "–" } };
        };
        let nodes_up =
            self.nodes.iter().filter(|node| node.load.as_ref().is_some_and(Option::is_some));
        let even = 100.0 / f64::from(u32::try_from(nodes_up.count().max(1)).unwrap_or(1));
        let is_uneven =
            share * 100.0 > even * UNEVEN_PERCENT && float(&load.accesses_per_second) >= BUSY_MIN;
        let width = (share * 100.0 / (even * 2.0).min(100.0)).min(100.0);
        html! {
            span."line tight" {
                svg.bar role="img" aria-label={ (format!("{share:.0}")) " percent of the load" } {
                    rect x="0%" width={ (format!("{width:.0}")) "%" } height="8"
                        class=(if is_uneven { "fw" } else { "fa" }) {}
                }
                span { (format!("{share:.0}")) "\u{a0}%" }
            }
        }
    }
}

/// Renders the placeholder for a value that a node does not report.
pub(crate) fn unknown() -> Markup {
    html! { span.dim { "Unknown" } }
}

/// Renders a node's state as a label with an icon.
pub(crate) fn state(node: &Node) -> Markup {
    let is_draining = node.drain.as_ref().is_some_and(Option::is_some);
    match (node.state.as_deref(), node.ready) {
        (Some("down"), _) => tag("full", "off", "Down"),
        (Some("joining"), _) => tag("", "clock", "Joining"),
        (_, _) if is_draining => tag("warn", "clock", "Draining"),
        (None, Some(false)) => tag("full", "off", "Not ready"),
        (_, _) => tag("calm", "ok", "Up"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_owner_has_a_unique_letter() {
        assert_eq!(letters(&["alder", "birch", "cedar"]), ['A', 'B', 'C']);
        assert_eq!(letters(&["n1", "n2", "n3"]), ['1', '2', '3']);
        assert_eq!(letters(&["node-a", "node-b"]), ['A', 'B']);
        assert_eq!(letters(&["alder", "ash", "birch"]), ['A', 'S', 'B']);
        assert_eq!(letters(&["x", "x"]), ['X', 'A'], "letters are unique even for similar names");
        assert_eq!(letters(&[]), [] as [char; 0]);
    }
}
