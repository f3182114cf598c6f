//! Reads from the audit trail who requested a shard operation and the reason given. The control
//! plane records only the operation itself.

use actors_runtime::trail;
use node_gateway::error::ApiError;
use node_gateway::json::time;
use node_rest::app::App;
use schema_types::ids::EntityId;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use serde_json::{Value, json};

use super::load::insert;

/// Maximum number of recent operations that are examined for one shard.
const STEPS_MAX: usize = 16;
/// Maximum number of shards in transition whose requester is looked up.
const MOVING_MAX: usize = 16;
/// Maximum length of a stored reason, in characters.
const REASON_CHARACTERS_MAX: usize = 400;
/// Maximum time between a control plane event and an audit record for the two to be matched.
const AUDIT_MATCH_WINDOW_MICROS: i64 = 10 * MICROS_PER_SECOND;

/// A shard operation that an operator requested.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StepRequest {
    at: Timestamp,
    shard: u16,
    /// The last segment of the request path.
    verb: String,
    by: String,
    reason: String,
}

/// Formats the audit operation of a request: its path, then a colon and the reason.
pub(super) fn operation(path: &str, reason: &str) -> String {
    let mut characters = reason.trim().chars();
    let mut reason: String = characters.by_ref().take(REASON_CHARACTERS_MAX).collect();
    reason.extend(characters.next().map(|_| '…'));
    let reason = reason.replace(char::is_control, " ");
    let path = path.trim_start_matches("/api/v1/");
    if reason.is_empty() { format!("cluster {path}") } else { format!("cluster {path}: {reason}") }
}

fn read(text: &str) -> Option<(u16, String, String)> {
    let (path, reason) = text.split_once(": ").unwrap_or((text, ""));
    let (shard, verb) = path.strip_prefix("cluster shards/")?.split_once('/')?;
    Some((shard.parse().ok()?, verb.to_owned(), reason.to_owned()))
}

/// Returns the synthetic entity ID under which the audit records of a shard's operations are
/// additionally indexed, so that they can be looked up by shard.
fn shard_audit_entity(app: &App, shard: u16) -> EntityId {
    app.gateway.facility(&format!("cluster.shard-{shard}"))
}

/// Returns the additional entities under which an operation is indexed: its shard, if it has one.
pub(super) fn touched(app: &App, path: &str) -> Vec<EntityId> {
    let step = read(&operation(path, ""));
    step.into_iter().map(|(shard, ..)| shard_audit_entity(app, shard)).collect()
}

/// Returns the most recent requested operations on a shard, oldest first.
pub(super) async fn steps(app: &App, shard: u16) -> Result<Vec<StepRequest>, ApiError> {
    let snapshot = app.gateway.runtime.snapshot().await?;
    let entries =
        trail::last_of_entity(&*snapshot, &shard_audit_entity(app, shard), None, STEPS_MAX).await?;
    let steps = entries.into_iter().filter_map(|entry| {
        let (shard, verb, reason) = read(&entry.record.operation)?;
        let by = entry.record.principal.to_string();
        Some(StepRequest { at: entry.record.at, shard, verb, by, reason })
    });
    Ok(steps.collect())
}

impl StepRequest {
    fn add_requester(&self, object: &mut Value, who: &str) {
        insert(object, who, Value::from(self.by.as_str()));
        if !self.reason.is_empty() {
            insert(object, "reason", Value::from(self.reason.as_str()));
        }
    }

    /// Returns whether a control plane event corresponds to this request.
    fn is(&self, event: &Value) -> bool {
        let wanted = match self.verb.as_str() {
            "move" | "cancel" => "given",
            "split" => "split",
            "merge" => "merged",
            _ => return false,
        };
        event["what"] == wanted && event.get("by").is_none() && self.is_near(event["at"].as_str())
    }

    fn is_near(&self, at: Option<&str>) -> bool {
        let at = at.and_then(|at| node_gateway::json::parse_time("at", at).ok());
        at.is_some_and(|at| {
            (self.at.unix_micros() - at.unix_micros()).abs() <= AUDIT_MATCH_WINDOW_MICROS
        })
    }
}

/// Adds the requester to each event in a shard's history. A request whose event the control plane
/// no longer has is added as a separate event.
pub(super) fn add_requesters_to_history(story: &mut Vec<Value>, steps: &[StepRequest], shard: u16) {
    for step in steps.iter().filter(|step| step.shard == shard) {
        if let Some(event) = story.iter_mut().rev().find(|event| step.is(event)) {
            step.add_requester(event, "by");
            continue;
        }
        let mut event = json!({ "at": time(step.at), "what": format!("{}-asked", step.verb) });
        step.add_requester(&mut event, "by");
        story.push(event);
    }
    story.sort_by(|one, other| one["at"].as_str().cmp(&other["at"].as_str()));
}

/// Adds the requester to each shard that is in transition.
pub(super) async fn add_to_moving(app: &App, shards: &mut [Value]) -> Result<(), ApiError> {
    for shard in shards.iter_mut().filter(|shard| may_be_requested(shard)).take(MOVING_MAX) {
        let number = shard["shard"].as_u64().and_then(|number| u16::try_from(number).ok());
        let Some(number) = number else { continue };
        let steps = steps(app, number).await?;
        let step = steps.iter().rev().find(|step| step.is_near(shard["since"].as_str()));
        step.into_iter().for_each(|step| step.add_requester(shard, "asked_by"));
    }
    Ok(())
}

/// Returns whether the shard's current transition may have been requested by an operator.
fn may_be_requested(shard: &Value) -> bool {
    matches!(shard["why"].as_str(), Some("moved" | "move-cancelled" | "split" | "merged"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(seconds: i64, verb: &str, reason: &str) -> StepRequest {
        let at = Timestamp::from_unix_micros(seconds * MICROS_PER_SECOND);
        StepRequest {
            at,
            shard: 3,
            verb: verb.to_owned(),
            by: "ada".to_owned(),
            reason: reason.to_owned(),
        }
    }

    #[test]
    fn reason_round_trips_through_the_audit_record() {
        let text = operation("/api/v1/shards/3/move", " a is busy: 90 %\nfor an hour ");
        assert_eq!(text, "cluster shards/3/move: a is busy: 90 % for an hour");
        let read_again = read(&text).unwrap();
        assert_eq!(read_again, (3, "move".to_owned(), "a is busy: 90 % for an hour".to_owned()));
        assert_eq!(operation("/api/v1/nodes/b/drain", ""), "cluster nodes/b/drain");
        assert_eq!(read("cluster nodes/b/drain"), None);
    }

    #[test]
    fn requester_is_added_to_the_matching_event() {
        let given = |seconds: i64| {
            let at = Timestamp::from_unix_micros(seconds * MICROS_PER_SECOND);
            json!({ "at": time(at), "what": "given", "node": "b" })
        };
        let mut story = vec![given(100), given(500)];
        add_requesters_to_history(
            &mut story,
            &[step(101, "move", "busy"), step(300, "split", "")],
            3,
        );
        assert_eq!((&story[0]["by"], &story[0]["reason"]), (&json!("ada"), &json!("busy")));
        assert_eq!((&story[1]["what"], &story[1]["by"]), (&json!("split-asked"), &json!("ada")));
        assert_eq!(story[2].get("by"), None, "the planner's own move");
        add_requesters_to_history(&mut story, &[step(501, "move", "")], 4);
        assert_eq!(story.len(), 3, "another shard");
    }
}
