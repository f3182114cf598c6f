//! The patient timeline: everything recorded about a patient, ordered by time of occurrence.

use schemars::JsonSchema;
use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;

use crate::value::{Number, Time, kept, present};
use crate::view::Usual;

/// A page of a patient's timeline.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Timeline {
    /// The patient.
    pub patient: String,
    /// The events, oldest first.
    pub items: Vec<TimelineItem>,
    /// Whether more events follow.
    pub truncated: bool,
    /// Token for the next page, to be passed as `after`; null on the last page.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub next: Option<Option<String>>,
}

/// A timeline event. The fields that are present depend on its kind.
#[derive(Clone, PartialEq, Deserialize, JsonSchema)]
pub struct TimelineItem {
    /// When the event occurred.
    pub at: Time,
    /// When the event was recorded.
    pub recorded_at: Time,
    /// The kind of event, for example `observation`, `movement`, `score`, `alert`, `resource`,
    /// `person` or `link`.
    pub kind: String,
    /// A description.
    pub text: String,
    /// The encounter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encounter: Option<String>,
    /// The code of the measurement or action.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// The value: a number or a string; null for an observation without a value.
    #[serde(default, deserialize_with = "kept", skip_serializing_if = "Option::is_none")]
    pub value: Option<Value>,
    /// The unit of the value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unit: Option<String>,
    /// The measure, for example `heart-rate`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measure: Option<String>,
    /// The value in the canonical unit of the measure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measured: Option<Number>,
    /// The id of the observation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observation: Option<String>,
    /// Warnings about the event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issues: Option<Vec<String>>,
    /// The comparator if the value is a bound, for example `<`; empty for an exact value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparator: Option<String>,
    /// The laboratory's abnormal flag (HL7 table 0078).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flags: Option<Vec<String>>,
    /// The reference range as the laboratory wrote it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reference_range: Option<String>,
    /// The reference range in the canonical unit of the measure; absent if uncertain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usual: Option<Usual>,
    /// The interpretation, as in [`crate::view::Measured::meaning`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub meaning: Option<String>,
    /// A comment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The type of a resource.
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub resource_type: Option<String>,
    /// The id of the resource.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The version of the resource.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// The status of the resource or alert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// The sending system.
    pub source: String,
    /// SHA-256 of the source message.
    pub message: String,
    /// The position of the event in that message.
    pub position: String,
    /// The user or system that caused the event.
    pub by: String,
    /// The merged record that the event belongs to; absent if it belongs to the requested record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub record: Option<String>,
}

/// Implemented manually because `status` precedes `code` for a resource but follows it for an
/// alert.
impl Serialize for TimelineItem {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self {
            at,
            recorded_at,
            kind,
            text,
            encounter,
            code,
            value,
            unit,
            measure,
            measured,
            observation,
            issues,
            comparator,
            flags,
            reference_range,
            usual,
            meaning,
            note,
            resource_type,
            id,
            version,
            status,
            source,
            message,
            position,
            by,
            record,
        } = self;
        let is_resource = resource_type.is_some();
        let mut item = Members(serializer.serialize_map(None)?);
        item.add("at", Some(at))?;
        item.add("recorded_at", Some(recorded_at))?;
        item.add("kind", Some(kind))?;
        item.add("text", Some(text))?;
        item.add("measure", measure.as_ref())?;
        item.add("measured", measured.as_ref())?;
        item.add("type", resource_type.as_ref())?;
        item.add("id", id.as_ref())?;
        item.add("version", version.as_ref())?;
        item.add("status", status.as_ref().filter(|_| is_resource))?;
        item.add("code", code.as_ref())?;
        item.add("encounter", encounter.as_ref())?;
        item.add("value", value.as_ref())?;
        item.add("unit", unit.as_ref())?;
        item.add("observation", observation.as_ref())?;
        item.add("issues", issues.as_ref())?;
        item.add("comparator", comparator.as_ref())?;
        item.add("flags", flags.as_ref())?;
        item.add("reference_range", reference_range.as_ref())?;
        item.add("usual", usual.as_ref())?;
        item.add("meaning", meaning.as_ref())?;
        item.add("note", note.as_ref())?;
        item.add("status", status.as_ref().filter(|_| !is_resource))?;
        item.add("source", Some(source))?;
        item.add("message", Some(message))?;
        item.add("position", Some(position))?;
        item.add("by", Some(by))?;
        item.add("record", record.as_ref())?;
        item.0.end()
    }
}

/// A JSON object that is being serialised.
struct Members<M>(M);

impl<M: SerializeMap> Members<M> {
    /// Serialises a field if it has a value.
    fn add(&mut self, name: &str, value: Option<&impl Serialize>) -> Result<(), M::Error> {
        value.map_or(Ok(()), |value| self.0.serialize_entry(name, value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_of_each_event_kind_keep_their_order() {
        let kinds = [
            "measure measured code value unit observation issues comparator flags reference_range \
             usual meaning note",
            "type id version status code",
            "code value status",
            "code encounter",
            "value unit",
        ];
        for own in kinds {
            let names = format!("at recorded_at kind text {own} source message position by record");
            let members = names.split_whitespace().map(|name| match name {
                "measured" | "value" => format!("\"{name}\":37.50"),
                "issues" | "flags" => format!("\"{name}\":[]"),
                "version" => format!("\"{name}\":2"),
                "usual" => format!("\"{name}\":{{\"low\":null,\"high\":5.10}}"),
                _ => format!("\"{name}\":\"{name}\""),
            });
            let text = format!("{{{}}}", members.collect::<Vec<_>>().join(","));
            let item: TimelineItem = serde_json::from_str(&text).unwrap();
            assert_eq!(serde_json::to_string(&item).unwrap(), text);
        }
    }
}
