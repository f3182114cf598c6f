//! Converts the practitioners, locations and organisations that a message refers to. Each becomes a
//! reference, plus a directory resource (one that belongs to no patient), which is created if it
//! does not exist yet.

use std::sync::PoisonError;

use node_gateway::ids::derived_id;
use node_repository::write::derived::location_identifier;
use schema_fhir::render::{authority_uri, resource_id};
use schema_hl7::message::FieldPart;
use schema_types::clinical::Location;
use serde_json::{Value, json};

use super::datatypes::{Mapping, code, compact, human_name, table_coding};

const PHYSICAL_TYPE: &str = "http://terminology.hl7.org/CodeSystem/location-physical-type";

impl Mapping<'_> {
    /// Registers a directory resource and returns a reference to it.
    fn register_resource(&self, resource: Value, display: &str) -> Value {
        let text = |name: &str| resource.get(name).and_then(Value::as_str).unwrap_or_default();
        let reference = format!("{}/{}", text("resourceType"), text("id"));
        let identifier = resource.pointer("/identifier/0").cloned();
        let mut directory = self.directory.lock().unwrap_or_else(PoisonError::into_inner);
        directory.entry(reference.clone()).or_insert(resource);
        drop(directory);
        let mut named = json!({ "reference": reference });
        if let Some(map) = named.as_object_mut() {
            map.extend(identifier.map(|identifier| ("identifier".to_owned(), identifier)));
            if !display.is_empty() {
                map.insert("display".to_owned(), Value::from(display));
            }
        }
        named
    }

    /// Converts XCN to a Practitioner reference. Without an id number, the reference has only a
    /// display name.
    pub(super) fn practitioner(&self, doctor: &FieldPart<'_>) -> Option<Value> {
        let number = doctor.component(1).subcomponent(1).value();
        let authority = doctor.component(9);
        let assigned_by = [1, 2].map(|part| authority.subcomponent(part).value());
        let name = human_name(doctor, 2, 10);
        let kind = code(&doctor.component(13).value());
        self.doctor(&number, &assigned_by, &kind, name)
    }

    /// Converts NDL, the result interpreter, to a Practitioner reference. The person is in the
    /// first component.
    pub(super) fn interpreter(&self, reader: &FieldPart<'_>) -> Option<Value> {
        let person = reader.component(1);
        let part = |number: usize| person.subcomponent(number).value();
        let name = compact(json!({
            "family": part(2),
            "given": [part(3), part(4)],
            "prefix": [part(6)],
            "suffix": [part(5)],
        }));
        self.doctor(&part(1), &[part(9), part(10)], "", name)
    }

    pub(super) fn doctor(
        &self,
        number: &str,
        assigned_by: &[String; 2],
        kind: &str,
        name: Option<Value>,
    ) -> Option<Value> {
        let display = name.as_ref().map(format_display_name).unwrap_or_default();
        if number.is_empty() {
            return (!display.is_empty()).then(|| json!({ "display": display }));
        }
        let [namespace, universal] = assigned_by;
        let stated = if namespace.is_empty() { universal } else { namespace };
        let root = match stated.is_empty() {
            true => format!("at {}", self.facility),
            false => self.authorities.root_within(stated, self.facility),
        };
        let kind = (!kind.is_empty()).then(|| json!({ "coding": [table_coding("0203", kind)] }));
        let system = self.system(namespace, universal);
        let converted = compact(json!({
            "resourceType": "Practitioner",
            "id": derived_id(&[b"Practitioner", root.as_bytes(), number.as_bytes()]),
            "identifier": [{ "type": kind, "system": system, "value": number }],
            "name": [name],
        }))?;
        Some(self.register_resource(converted, &display))
    }

    /// Converts a ward, room or bed to a Location reference. Each Location is part of the next
    /// larger one.
    pub(super) fn place(&self, place: &Location) -> Option<Value> {
        let Location { facility, ward, room, bed } = place;
        let levels = [("bd", bed), ("ro", room), ("wa", ward), ("si", facility)];
        let at = levels.iter().position(|(_, name)| !name.is_empty())?;
        let (kind, name) = levels.get(at)?;
        let around = match at {
            0 => Location { bed: String::new(), ..place.clone() },
            1 => Location { room: String::new(), ..place.clone() },
            2 => Location { ward: String::new(), ..place.clone() },
            _ => Location::default(),
        };
        let identifier = location_identifier(place);
        let display: Vec<&str> = [ward, room, bed]
            .into_iter()
            .map(String::as_str)
            .filter(|one| !one.is_empty())
            .collect();
        let display = if display.is_empty() { facility.clone() } else { display.join(" ") };
        let value = identifier.get("value").and_then(Value::as_str).unwrap_or_default();
        let converted = compact(json!({
            "resourceType": "Location",
            "id": derived_id(&[b"Location", value.as_bytes()]),
            "identifier": [identifier],
            "status": "active",
            "name": name,
            "mode": "instance",
            "physicalType": { "coding": [{ "system": PHYSICAL_TYPE, "code": kind }] },
            "managingOrganization": self.facility_reference(facility),
            "partOf": self.place(&around),
        }))?;
        Some(self.register_resource(converted, &display))
    }

    /// Returns a reference to the Organization for a facility name.
    pub(super) fn facility_reference(&self, facility: &str) -> Option<Value> {
        let system = authority_uri(facility);
        let converted = json!({
            "resourceType": "Organization",
            "id": resource_id(facility),
            "identifier": [{ "system": system, "value": facility }],
            "name": facility,
        });
        (!facility.trim().is_empty()).then(|| self.register_resource(converted, facility))
    }

    /// Converts a payer, given as an XON name and a CX identifier, to an Organization reference.
    pub(super) fn payor(&self, name: &FieldPart<'_>, number: &FieldPart<'_>) -> Option<Value> {
        let (called, identifier) = (name.component(1).value(), self.identifier(number, ""));
        let value = number.component(1).subcomponent(1).value();
        let known_by = if value.is_empty() { &called } else { &value };
        if known_by.is_empty() {
            return None;
        }
        let converted = compact(json!({
            "resourceType": "Organization",
            "id": derived_id(&[b"payor", known_by.as_bytes(), called.to_lowercase().as_bytes()]),
            "identifier": [identifier],
            "type": [{ "coding": [{
                "system": "http://terminology.hl7.org/CodeSystem/organization-type",
                "code": "ins",
            }] }],
            "name": if called.is_empty() { known_by } else { &called },
        }))?;
        Some(self.register_resource(converted, if called.is_empty() { known_by } else { &called }))
    }
}

/// Formats a HumanName for display: prefixes, given names, family name and suffixes.
fn format_display_name(name: &Value) -> String {
    let list = |part: &str| name.get(part).and_then(Value::as_array).cloned().unwrap_or_default();
    let family = name.get("family").cloned();
    let parts = list("prefix").into_iter().chain(list("given")).chain(family).chain(list("suffix"));
    let parts: Vec<String> = parts.filter_map(|part| part.as_str().map(str::to_owned)).collect();
    parts.join(" ")
}
