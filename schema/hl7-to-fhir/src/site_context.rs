//! Site context that the caller supplies in addition to the message.

use schema_hl7::message::FieldPart;
use schema_hl7::time::SourceZone;
use serde_json::{Value, json};

use crate::datatypes::human_name;

/// Resolves a message's assigning authorities, staff, locations and time zone for a site.
pub trait SiteResolver {
    /// Returns the time zone of times without an offset.
    fn zone(&self) -> SourceZone;

    /// Returns the URI of the assigning authority in the given HD components, or `None` if they
    /// name no authority.
    fn system(&self, namespace: &str, universal: &str) -> Option<String>;

    /// Returns a reference to a staff member (XCN).
    fn practitioner(&self, person: &FieldPart<'_>) -> Option<Value>;

    /// Returns a reference to a staff member from an identifier and its assigning authority (HD).
    fn staff(&self, number: &str, authority: [&str; 2]) -> Option<Value>;

    /// Returns a reference to a location (PL).
    fn place(&self, place: &FieldPart<'_>) -> Option<Value>;
}

/// A resolver without site data, which refers to people and locations only by what the message
/// contains.
#[derive(Debug, Clone, Copy, Default)]
pub struct BasicSiteResolver {
    /// The time zone of times without an offset.
    pub zone: SourceZone,
}

impl SiteResolver for BasicSiteResolver {
    fn zone(&self) -> SourceZone {
        self.zone
    }

    fn system(&self, namespace: &str, universal: &str) -> Option<String> {
        let named = if universal.is_empty() { namespace } else { universal };
        (!named.is_empty()).then(|| schema_fhir::render::authority_uri(named))
    }

    fn practitioner(&self, person: &FieldPart<'_>) -> Option<Value> {
        let name = human_name(person, 2, 10)?;
        let family = name.get("family").and_then(Value::as_str).unwrap_or_default();
        (!family.is_empty()).then(|| json!({ "display": family }))
    }

    fn staff(&self, number: &str, _: [&str; 2]) -> Option<Value> {
        (!number.is_empty()).then(|| json!({ "reference": format!("Practitioner/{number}") }))
    }

    fn place(&self, place: &FieldPart<'_>) -> Option<Value> {
        let named = place.component(1).subcomponent(1).value();
        (!named.is_empty()).then(|| json!({ "display": named }))
    }
}
