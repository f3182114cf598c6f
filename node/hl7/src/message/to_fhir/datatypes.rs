//! Converts the HL7 v2 data types whose FHIR form depends on the registered assigning authorities.
//! The other data types are in `schema-hl7-to-fhir`.

use std::collections::BTreeMap;
use std::sync::Mutex;

use node_gateway::identity::Authorities;
use schema_fhir::render::authority_uri;
use schema_hl7::message::FieldPart;
use schema_hl7::time::SourceZone;
use schema_types::source::SourceProfile;
use serde_json::{Value, json};

use super::tables::TranslatedTable;

pub(super) use schema_hl7_to_fhir::datatypes::{
    address, code, coding_system, compact, concept, contact, each, human_name, table_coding,
};

/// The context for converting the fields of one message.
pub(super) struct Mapping<'a> {
    pub(super) authorities: &'a Authorities,
    pub(super) profile: &'a SourceProfile,
    /// The sending facility (MSH-4), which is assumed to have assigned identifiers that have no
    /// authority.
    pub(super) facility: &'a str,
    pub(super) zone: SourceZone,
    /// The practitioners, locations and organisations that the message refers to, by `Type/id`.
    pub(super) directory: Mutex<BTreeMap<String, Value>>,
}

/// Converts a coded element and adds the equivalent FHIR code in front of the original one.
pub(super) fn translated(element: &FieldPart<'_>, by: TranslatedTable) -> Option<Value> {
    let mut concept = concept(element, by.table())?;
    let known = by.coding(&element.component(1).value().to_ascii_uppercase());
    let codings = concept.get_mut("coding").and_then(Value::as_array_mut);
    if let (Some(known), Some(codings)) = (known, codings) {
        codings.insert(0, known);
    }
    Some(concept)
}

impl Mapping<'_> {
    /// Converts DT, DTM and TS, preserving the precision and converting times to UTC. Returns
    /// `None` for an invalid value.
    pub(super) fn date_time(&self, field: &FieldPart<'_>) -> Option<String> {
        let text = field.repetition(1).component(1).value();
        schema_hl7_to_fhir::datatypes::date_time(&text, &self.zone).ok().flatten()
    }

    /// Returns the URI of the assigning authority given by HD components. The universal id is more
    /// reliable than the site-local namespace.
    pub(super) fn system(&self, namespace: &str, universal: &str) -> Option<String> {
        let named = |name: &str| self.profile.authorities.get(name).cloned();
        let stated = if namespace.is_empty() { universal } else { namespace };
        if stated.is_empty() {
            return None;
        }
        let known = named(stated).unwrap_or_else(|| stated.to_owned());
        let kept = self.authorities.stored_system(&known, self.facility);
        let by_id = || self.authorities.uri(universal).filter(|_| !universal.is_empty());
        let uri = self.authorities.uri(&kept).or_else(by_id);
        Some(uri.unwrap_or_else(|| authority_uri(&kept)))
    }

    /// Converts CX to an Identifier. `default_type` applies if the field specifies no type.
    pub(super) fn identifier(&self, number: &FieldPart<'_>, default_type: &str) -> Option<Value> {
        let value = number.component(1).subcomponent(1).value();
        let authority = number.component(4);
        let name = |part: usize| authority.subcomponent(part).value();
        let stated = code(&number.component(5).value());
        let kind = if stated.is_empty() { default_type.to_owned() } else { stated };
        let kind = (!kind.is_empty()).then(|| json!({ "coding": [table_coding("0203", &kind)] }));
        let system = self.system(&name(1), &name(2));
        let built = json!({ "type": kind, "system": system, "value": value });
        if value.is_empty() { None } else { compact(built) }
    }

    /// Converts EI to an Identifier of the given type.
    pub(super) fn entity_identifier(&self, number: &FieldPart<'_>, kind: &str) -> Option<Value> {
        let [value, namespace, universal] = [1, 2, 3].map(|part| number.component(part).value());
        let kind = (!kind.is_empty()).then(|| json!({ "coding": [table_coding("0203", kind)] }));
        let system = self.system(&namespace, &universal);
        let built = json!({ "type": kind, "system": system, "value": value });
        if value.is_empty() { None } else { compact(built) }
    }
}
