//! Who requested a step of a shard, and the reason given, read from the audit trail. The control
//! plane only knows what was done.

use actors_runtime::trail;
use schema_types::ids::EntityId;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use serde_json::{Value, json};

use super::load::insert;
use crate::error::ApiError;
use crate::http::app::App;

/// Steps with one shard that are looked at, newest first.
const STEPS_MAX: usize = 16;
/// Shards on their way of which it is looked up who asked for it.
const MOVING_MAX: usize = 16;
/// Longest reason that is kept, characters.
const REASON_CHARACTERS_MAX: usize = 400;
/// A step and its record are so near to each other, at most.
const NEAR_MICROS: i64 = 10 * MICROS_PER_SECOND;

/// A step that somebody asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StepRequest {
    at: Timestamp,
    shard: u16,
    /// The last word of its path.
    verb: String,
    by: String,
    reason: String,
}

/// What the audit record of a step says: its path, and the reason behind a colon.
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

/// By which the records of steps with a shard are found, beside the desk that they are at.
fn desk_of(app: &App, shard: u16) -> EntityId {
    app.gateway.facility(&format!("cluster.shard-{shard}"))
}

/// By what else the record of a step is found: by its shard, if it is with one.
pub(super) fn touched(app: &App, path: &str) -> Vec<EntityId> {
    let step = read(&operation(path, ""));
    step.into_iter().map(|(shard, ..)| desk_of(app, shard)).collect()
}

/// The last steps with a shard that somebody asked for, oldest first.
pub(super) async fn steps(app: &App, shard: u16) -> Result<Vec<StepRequest>, ApiError> {
    let snapshot = app.gateway.runtime.snapshot().await?;
    let entries = trail::last_of_entity(&*snapshot, &desk_of(app, shard), None, STEPS_MAX).await?;
    let steps = entries.into_iter().filter_map(|entry| {
        let (shard, verb, reason) = read(&entry.record.operation)?;
        let by = entry.record.principal.to_string();
        Some(StepRequest { at: entry.record.at, shard, verb, by, reason })
    });
    Ok(steps.collect())
}

impl StepRequest {
    fn say(&self, object: &mut Value, who: &str) {
        insert(object, who, Value::from(self.by.as_str()));
        if !self.reason.is_empty() {
            insert(object, "reason", Value::from(self.reason.as_str()));
        }
    }

    /// Whether an event of the control plane is what was asked for.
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
        let at = at.and_then(|at| crate::json::parse_time("at", at).ok());
        at.is_some_and(|at| (self.at.unix_micros() - at.unix_micros()).abs() <= NEAR_MICROS)
    }
}

/// Adds to the events of a shard who asked for them. What the control plane no longer remembers is
/// an event of its own.
pub(super) fn add_to_story(story: &mut Vec<Value>, steps: &[StepRequest], shard: u16) {
    for step in steps.iter().filter(|step| step.shard == shard) {
        if let Some(event) = story.iter_mut().rev().find(|event| step.is(event)) {
            step.say(event, "by");
            continue;
        }
        let mut event =
            json!({ "at": crate::json::time(step.at), "what": format!("{}-asked", step.verb) });
        step.say(&mut event, "by");
        story.push(event);
    }
    story.sort_by(|one, other| one["at"].as_str().cmp(&other["at"].as_str()));
}

/// Adds to shards on their way who asked for it.
pub(super) async fn add_to_moving(app: &App, shards: &mut [Value]) -> Result<(), ApiError> {
    for shard in shards.iter_mut().filter(|shard| is_asked(shard)).take(MOVING_MAX) {
        let number = shard["shard"].as_u64().and_then(|number| u16::try_from(number).ok());
        let Some(number) = number else { continue };
        let steps = steps(app, number).await?;
        let step = steps.iter().rev().find(|step| step.is_near(shard["since"].as_str()));
        step.into_iter().for_each(|step| step.say(shard, "asked_by"));
    }
    Ok(())
}

/// Whether somebody may have asked for the way that a shard is on.
fn is_asked(shard: &Value) -> bool {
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
    fn a_reason_comes_back_out_of_its_record_as_it_was_given() {
        let text = operation("/api/v1/shards/3/move", " a is busy: 90 %\nfor an hour ");
        assert_eq!(text, "cluster shards/3/move: a is busy: 90 % for an hour");
        let read_again = read(&text).unwrap();
        assert_eq!(read_again, (3, "move".to_owned(), "a is busy: 90 % for an hour".to_owned()));
        assert_eq!(operation("/api/v1/nodes/b/drain", ""), "cluster nodes/b/drain");
        assert_eq!(read("cluster nodes/b/drain"), None);
    }

    #[test]
    fn who_asked_stands_beside_what_was_done() {
        let given = |seconds: i64| {
            let at = Timestamp::from_unix_micros(seconds * MICROS_PER_SECOND);
            json!({ "at": crate::json::time(at), "what": "given", "node": "b" })
        };
        let mut story = vec![given(100), given(500)];
        add_to_story(&mut story, &[step(101, "move", "busy"), step(300, "split", "")], 3);
        assert_eq!((&story[0]["by"], &story[0]["reason"]), (&json!("ada"), &json!("busy")));
        assert_eq!((&story[1]["what"], &story[1]["by"]), (&json!("split-asked"), &json!("ada")));
        assert_eq!(story[2].get("by"), None, "the planner's own move");
        add_to_story(&mut story, &[step(501, "move", "")], 4);
        assert_eq!(story.len(), 3, "another shard");
    }
}
