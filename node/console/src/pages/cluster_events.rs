//! Recent cluster events, such as nodes lost and recovered, shard moves and policy activations.

use maud::{Markup, html};
use schema_api::cluster::{ClusterEvent, Control};

use crate::parts::panel;
use crate::visit::Visit;

/// The maximum number of events shown, most recent first.
const EVENTS_SHOWN_MAX: usize = 6;

/// Renders the panel for the overview page. It is empty if the user may not view the cluster or
/// there is no cluster.
pub(crate) async fn recent_events_panel(visit: &Visit) -> Markup {
    let Ok(control) = visit.api.get::<Control>("/api/v1/control").await else { return html! {} };
    let events: Vec<&ClusterEvent> = control.events.iter().rev().take(EVENTS_SHOWN_MAX).collect();
    if events.is_empty() {
        return html! {};
    }
    let body = html! {
        ul."pad changed" {
            @for event in events {
                li { span.dim { (visit.now.time(&event.at)) } span { (describe_event(event)) } }
            }
        }
    };
    panel("Recent cluster events", html! { a href="/console/nodes" { "Nodes" } }, body)
}

/// Describes an event as a sentence.
fn describe_event(event: &ClusterEvent) -> Markup {
    let name = event.name.as_deref().unwrap_or("a node");
    let of_node = |words: &str| html! { b { bdi { (name) } } " " (words) };
    match event.what.as_str() {
        "node-lost" => of_node("became unreachable"),
        "node-back" => of_node("is reachable again"),
        "node-started" => of_node("started"),
        "node-stopped" => of_node("was stopped"),
        "node-joined" => of_node("joined"),
        "node-left" => of_node("was removed permanently"),
        "node-draining" => of_node("is draining"),
        "node-resumed" => of_node("is accepting shards again"),
        "policy-in-force" => html! { "Policy " b { bdi { (name) } } " was activated" },
        "policy-withdrawn" => html! { "Policy " b { bdi { (name) } } " was withdrawn" },
        "organisation-changed" => html! { "Organisation " b { bdi { (name) } } " was changed" },
        "shards-moved" => {
            let shards = event.shards.unwrap_or(1);
            html! { (shards) (if shards == 1 { " shard" } else { " shards" }) " moved away from "
            b { bdi { (name) } } }
        }
        other => html! { (crate::words::capitalised(&other.replace('-', " "))) },
    }
}

#[cfg(test)]
mod tests {
    use schema_api::Time;

    use super::*;

    #[test]
    fn known_and_unknown_events_are_described() {
        let event = |what: &str, shards| {
            let (at, name) = (Time("2026-12-22T13:32:00Z".to_owned()), Some("elm".to_owned()));
            describe_event(&ClusterEvent { at, what: what.to_owned(), name, shards, why: None })
                .into_string()
        };
        let elm = "<b><bdi>elm</bdi></b>";
        assert_eq!(event("node-lost", None), format!("{elm} became unreachable"));
        assert_eq!(event("shards-moved", Some(28)), format!("28 shards moved away from {elm}"));
        assert_eq!(event("node-painted", None), "Node painted");
    }
}
