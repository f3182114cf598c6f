//! Confirmation forms for actions on nodes and shards. Each shows the effect in numbers before it
//! happens and asks for a reason, which is stored in the audit log.

use maud::{Markup, html};
use schema_api::cluster::{Control, Node};
use serde_json::{Value, json};

use super::owners::Owners;
use crate::address::url_encode;
use crate::form::Form;
use crate::parts::{panel, part, sign};
use crate::visit::Visit;
use crate::words::count;

/// The maximum length of a reason, in characters.
const REASON_CHARACTERS_MAX: usize = 400;

/// The content of a confirmation form.
struct Confirmation {
    /// The action name that the form posts. `about` is the name and value of the field that
    /// identifies its target.
    what: &'static str,
    about: (&'static str, String),
    title: String,
    words: Markup,
    button: String,
    is_risky: bool,
}

/// Joins names into a list: `alder, cedar and hazel`.
pub(super) fn join_names(names: &[&str]) -> String {
    match names.split_last() {
        None => "no node".to_owned(),
        Some((last, [])) => (*last).to_owned(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    }
}

/// Renders the actions available for a node. Each leads to a confirmation form.
pub(super) fn buttons(visit: &Visit, node: &Node) -> Markup {
    if node.id.is_none() {
        return html! {};
    }
    let address = |what: &str| {
        let about = format!("{}&node={}", visit.with("do", what), url_encode(&node.node));
        about.replace("?&", "?")
    };
    let is_draining = node.drain.as_ref().is_some_and(Option::is_some);
    let is_down = super::nodes::is_lost(node);
    html! {
        span."line end" {
            @if is_draining { a.btn href=(address("resume")) { "Cancel drain…" } }
            @if !is_draining && !is_down { a.btn href=(address("drain")) { "Drain…" } }
            @if is_down || (is_draining && node.shards == Some(0)) {
                a."btn risky" href=(address("leave")) { "Remove…" }
            }
        }
    }
}

/// Renders the confirmation form for the action in the URL. The form itself is not live-updated.
pub(super) fn confirmation_form(
    visit: &Visit,
    owners: &Owners<'_>,
    control: Option<&Control>,
) -> Markup {
    let back = format!("/console/{}", visit.path);
    if visit.parameter("do") == Some("add") {
        return add(visit, owners, &back);
    }
    let name = visit.parameter("node").unwrap_or_default();
    let node = owners.nodes.iter().find(|node| node.node == name && node.id.is_some());
    let question = match (visit.parameter("do"), node) {
        (Some("drain"), Some(node)) => drain(node, owners),
        (Some("resume"), Some(node)) => resume(node),
        (Some("leave"), Some(node)) => leave(node, owners, control),
        (Some("cancel-move"), _) => match visit.parameter("shard") {
            Some(shard) => cancel(shard),
            None => return html! {},
        },
        (_, _) => return html! {},
    };
    let Confirmation { what, about: (field, value), title, words, button, is_risky } = question;
    let body = html! {
        form."pad stack" method="post" action={ "/console/do/" (what) } {
            (visit.csrf_field())
            input type="hidden" name="to" value=(back);
            input type="hidden" name=(field) value=(value);
            // The numbers keep updating while the user types the reason.
            (part("numbers", html! { p { (words) } }))
            (reason())
            @if what == "drain" {
                label.line {
                    input type="checkbox" name="for_good" value="true";
                    "Keep draining after a restart, until the drain is cancelled"
                }
            }
            div.line {
                button.btn.main[!is_risky].risky[is_risky] { (button) }
                a."btn bare" href=(back) { "Back" }
            }
        }
    };
    panel(&title, html! {}, body)
}

/// Renders the reason field.
pub(super) fn reason() -> Markup {
    html! {
        label { "Reason (recorded in the audit log)"
            input name="reason" maxlength=(REASON_CHARACTERS_MAX) autocomplete="off";
        }
    }
}

fn drain(node: &Node, owners: &Owners<'_>) -> Confirmation {
    let is_able = |other: &&&Node| {
        let is_draining = other.drain.as_ref().is_some_and(Option::is_some);
        other.node != node.node && other.state.as_deref() == Some("up") && !is_draining
    };
    let others: Vec<&str> = owners.nodes.iter().filter(is_able).map(|n| n.node.as_str()).collect();
    let shards = count(node.shards.unwrap_or(0), "shard will move", "shards will move");
    let words = if others.is_empty() {
        html! { "No other node is available. The shards will stay on this node until one is." }
    } else {
        html! { b { (shards) " to " (join_names(&others)) "." }
        " Each pauses for less than a second, and no request fails." }
    };
    Confirmation {
        what: "drain",
        about: ("node", node.node.clone()),
        title: format!("Drain {}", node.node),
        words,
        button: format!("Drain {}", node.node),
        is_risky: others.is_empty(),
    }
}

fn resume(node: &Node) -> Confirmation {
    let left = count(node.shards.unwrap_or(0), "shard is", "shards are");
    Confirmation {
        what: "resume",
        about: ("node", node.node.clone()),
        title: format!("Cancel the drain of {}", node.node),
        words: html! { (left) " still on this node. It will receive more when rebalancing is \
        worthwhile." },
        button: format!("Stop draining {}", node.node),
        is_risky: false,
    }
}

fn leave(node: &Node, owners: &Owners<'_>, control: Option<&Control>) -> Confirmation {
    let voters = control.and_then(|control| control.raft.voters.clone()).unwrap_or_default();
    let is_voter = node.id.is_some_and(|id| voters.contains(&id));
    let others = owners.nodes.iter().filter(|other| {
        other.node != node.node && !super::nodes::is_lost(other) && other.id.is_some()
    });
    let others = others.count();
    let words = html! {
        b { "The node will be removed permanently. It \
            owns " (count(node.shards.unwrap_or(0), "shard", "shards")) "; "
            (count(others, "node remains", "nodes remain")) "." }
        @if is_voter && others < voters.len() {
            " " span.warn { (sign("warn")) } " It is one of " (voters.len()) " voters, and "
            "no other node can replace it. Add a node first."
        }
    };
    Confirmation {
        what: "leave",
        about: ("node", node.node.clone()),
        title: format!("Remove {}", node.node),
        words,
        button: format!("Remove {} permanently", node.node),
        is_risky: true,
    }
}

fn cancel(shard: &str) -> Confirmation {
    Confirmation {
        what: "cancel-move",
        about: ("shard", shard.to_owned()),
        title: format!("Cancel the move of shard {shard}"),
        words: html! { "The shard will stay on its current node, unless that node has already \
        released it." },
        button: format!("Cancel move of shard {shard}"),
        is_risky: false,
    }
}

/// Renders the command for starting an additional node.
fn add(visit: &Visit, owners: &Owners<'_>, back: &str) -> Markup {
    let known =
        owners.nodes.iter().find_map(|node| node.http.as_ref().filter(|one| !one.is_empty()));
    let is_secured = visit.shell.settings.asks;
    let scheme = if is_secured { "https" } else { "http" };
    let join = known.map_or("ADDRESS".to_owned(), |address| format!("{scheme}://{address}"));
    let insecure = if is_secured { "" } else { " --insecure-dev" };
    let command = format!(
        "medulla serve{insecure} --name NEW --data ./NEW --join {join} \\\n  --store STORE --peer \
         HOST:PORT --raft HOST:PORT --http HOST:PORT --mllp HOST:PORT"
    );
    let body = html! {
        div."pad stack" {
            p { "Run this on the new machine, using the same store as the other nodes:" }
            pre.mono { (command) }
            p.soft { "The node receives shards automatically within seconds. Its name must not \
                have been used before." }
            div { a.btn href=(back) { "Done" } }
        }
    };
    panel("Add a node", html! {}, body)
}

/// Returns the API path, request body and confirmation text for a form of this module.
pub(crate) fn call(form: &Form, what: &str) -> (String, Value, &'static str) {
    let reason = form.field("reason");
    let node = |verb: &str| format!("/api/v1/nodes/{}/{verb}", url_encode(form.field("node")));
    let shard = |verb: &str| format!("/api/v1/shards/{}/{verb}", url_encode(form.field("shard")));
    match what {
        "drain" => {
            let body = json!({ "for_good": form.field("for_good") == "true", "reason": reason });
            (node("drain"), body, "Drain started")
        }
        "resume" => (node("resume"), json!({ "reason": reason }), "Drain cancelled"),
        "leave" => (node("leave"), json!({ "reason": reason }), "Node removed from the cluster"),
        "move-shard" => {
            let body = json!({ "to": form.field("node"), "reason": reason });
            (shard("move"), body, "Shard move started")
        }
        "split-shard" => (shard("split"), json!({ "reason": reason }), "Shard split"),
        "merge-shards" => {
            let with = form.field("with").parse::<u16>().unwrap_or(u16::MAX);
            let body = json!({ "with": with, "reason": reason });
            (shard("merge"), body, "Shards merged")
        }
        _ => (shard("cancel"), json!({ "reason": reason }), "Shard move cancelled"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_joined_with_commas_and_a_final_and() {
        assert_eq!(join_names(&["alder", "cedar", "hazel"]), "alder, cedar and hazel");
        assert_eq!(
            (join_names(&["a"]), join_names(&["a", "b"])),
            ("a".to_owned(), "a and b".to_owned())
        );
        assert_eq!(join_names(&[]), "no node");
    }
}
