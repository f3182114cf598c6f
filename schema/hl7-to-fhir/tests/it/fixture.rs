//! Helpers that map test messages to resources.

use schema_fhir_r4::validate::{Severity, Validation, validate};
use schema_hl7::message::Message;
use schema_hl7::time::SourceZone;
use schema_hl7_to_fhir::{BasicSiteResolver, Mapped, MappedResource, Maps};
use serde_json::Value;

/// Maps a message with the built-in maps.
pub(crate) fn mapped(text: &str) -> Mapped {
    mapped_by(&Maps::standard(), text)
}

pub(crate) fn mapped_by(maps: &Maps, text: &str) -> Mapped {
    let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let message = Message::parse_text(&lines.join("\r")).unwrap();
    map(maps, &message)
}

pub(crate) fn map(maps: &Maps, message: &Message) -> Mapped {
    let kind = message.field("MSH", 9);
    let [kind, trigger] = [1, 2].map(|number| kind.component(number).value());
    let segments: Vec<_> = message.segments().collect();
    maps.map(&kind, &trigger, &segments, &BasicSiteResolver { zone: SourceZone::UTC })
}

/// Returns the only resource of a type, assuming that no earlier version is stored.
pub(crate) fn only(mapped: &Mapped, resource_type: &str) -> Value {
    let of_type = mapped.resources.iter().filter(|one| one.resource_type == resource_type);
    let all: Vec<&MappedResource> = of_type.collect();
    let [only] = all.as_slice() else { panic!("{} resources: {mapped:?}", all.len()) };
    assert_eq!(problems(only), Vec::<String>::new());
    settled(only.to_new_resource())
}

/// Returns the FHIR validation errors of a resource.
pub(crate) fn problems(resource: &MappedResource) -> Vec<String> {
    let issues = validate(&settled(resource.to_new_resource()), &Validation::default()).into_iter();
    let errors = issues.filter(|issue| issue.severity == Severity::Error);
    errors.map(|issue| format!("{}: {}", issue.expression, issue.words)).collect()
}

/// Replaces the placeholder links between converted resources with ordinary references.
fn settled(mut resource: Value) -> Value {
    settle(&mut resource);
    resource
}

fn settle(value: &mut Value) {
    match value {
        Value::Object(members) => {
            if let Some(Value::String(text)) = members.get_mut("reference")
                && let Some((kind, name)) = schema_conversion::parse_draft_link(text)
            {
                let name = name.as_text().replace([':', '\n', ' ', '/', '~'], "-");
                *text = format!("{kind}/{}", name.trim_matches('-'));
            }
            members.values_mut().for_each(settle);
        }
        Value::Array(items) => items.iter_mut().for_each(settle),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
