//! `GET /api/v1/patients/{id}/waiting`: quarantined messages about a patient. Clinicians need to
//! know about these messages, because in the record a quarantined result is indistinguishable from
//! a test that was never ordered. Only the time, the source and the reason are shown.

use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use axum::extract::{Path, State};
use axum::response::Response;
use bytes::Bytes;
use node_gateway::limits::{PAGE_ITEMS_MAX, QUARANTINE_SCANNED_MAX};
use node_gateway::page_token::invalid_page_token;
use node_gateway::quarantine;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_rest::access::{decode_page_token, next_page, unexpected};
use node_rest::app::App;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::quarantine::QuarantineList;
use schema_types::patient::Identifier;
use serde_json::Value;

use super::quarantine::quarantine_item_to_api;

/// Handles the request for a patient's quarantined messages.
pub(crate) async fn get_waiting(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(waiting(&app, &head, &id)).await)
}

async fn waiting(app: &App, head: &RequestHead, id: &str) -> ApiResult<QuarantineList> {
    head.only(&["after"])?;
    let gateway = &app.gateway;
    let patient = patient_lookup::patient(app, head, id, "waiting").await?;
    let question = Command::Read(Read::State);
    let reply = gateway.ask::<Patient>(&head.caller, patient.clone(), question).await?;
    let Reply::State(state) = reply else { return unexpected() };
    let numbers = state.demographics.identifiers.iter().filter(|number| number.is_of_person());
    let patient_names = PatientNames { key: patient.key(), numbers: numbers.collect() };
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let place = decode_page_token(app, head).await?;
    let place = place.map(|place| <[u8; 8]>::try_from(place).map_err(|_| invalid_page_token()));
    let mut after = place.transpose()?.map(u64::from_be_bytes);
    let (mut items, mut looked_at) = (Vec::new(), 0);
    loop {
        let (records, has_more) = quarantine::list(&snapshot, after, PAGE_ITEMS_MAX).await?;
        for record in &records {
            if record.resolved_at.is_none() && quarantine::belongs_to_tenant(gateway, record) {
                if looked_at >= QUARANTINE_SCANNED_MAX {
                    let next = after.map(|id| Bytes::copy_from_slice(&id.to_be_bytes()));
                    return Ok(QuarantineList { items, next: next_page(app, head, next).await? });
                }
                looked_at += 1;
                if patient_names.is_in(&quarantine::raw(&snapshot, record).await?) {
                    items.push(quarantine_item_to_api(record));
                }
            }
            after = record.id.parse().ok();
        }
        if !has_more || after.is_none() {
            return Ok(QuarantineList { items, next: None });
        }
    }
}

/// The record key and the identifiers by which messages can refer to the patient.
struct PatientNames<'a> {
    key: &'a str,
    numbers: Vec<&'a Identifier>,
}

impl PatientNames<'_> {
    /// Returns whether rejected content refers to the patient, as far as it can be parsed.
    fn is_in(&self, raw: &[u8]) -> bool {
        match schema_budget::json::parse(raw) {
            Ok(resource) => self.is_in_resource(&resource),
            Err(_) => self.is_in_message(&String::from_utf8_lossy(raw)),
        }
    }

    fn is_number(&self, value: &str, system: &str) -> bool {
        self.numbers.iter().any(|number| {
            let is_same_system =
                system.is_empty() || number.system.is_empty() || number.system == system;
            number.value.expose() == value && is_same_system
        })
    }

    /// Searches PID-2, PID-3 and PID-4 of an HL7 v2 message, using the delimiters that the message
    /// declares.
    fn is_in_message(&self, text: &str) -> bool {
        let mut delimiters = text.trim_start_matches(['\u{b}', '\u{feff}']).chars().skip(3);
        let (field, component) = (delimiters.next().unwrap_or('|'), delimiters.next());
        let (component, repetition) = (component.unwrap_or('^'), delimiters.next().unwrap_or('~'));
        let persons = text.split(['\r', '\n']).filter(|line| line.trim_start().starts_with("PID"));
        let mut numbers = persons
            .flat_map(|person| person.split(field).skip(2).take(3))
            .flat_map(|numbers| numbers.split(repetition));
        numbers.any(|number| {
            let mut parts = number.split(component);
            let value = parts.next().unwrap_or_default().trim();
            let system = parts.nth(2).and_then(|system| system.split('&').next());
            !value.is_empty() && self.is_number(value, system.unwrap_or_default())
        })
    }

    /// Searches an entire FHIR resource for references to the patient and for the patient's
    /// identifiers.
    fn is_in_resource(&self, value: &Value) -> bool {
        match value {
            Value::Object(members) => {
                let text = |name: &str| members.get(name).and_then(Value::as_str);
                let is_referred_to = text("reference").is_some_and(|reference| {
                    reference.rsplit_once("Patient/").is_some_and(|(_, key)| key == self.key)
                });
                let is_named = text("value")
                    .is_some_and(|value| self.is_number(value, text("system").unwrap_or_default()));
                is_referred_to || is_named || members.values().any(|one| self.is_in_resource(one))
            }
            Value::Array(values) => values.iter().any(|one| self.is_in_resource(one)),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_is_matched_to_a_patient_by_its_identifiers() {
        let number = Identifier {
            system: "NORTH".to_owned(),
            value: "4711".to_owned().into(),
            type_code: "MR".to_owned(),
        };
        let patient_names = PatientNames { key: "NORTH.4711", numbers: vec![&number] };
        let hl7 =
            |pid: &str| patient_names.is_in(format!("MSH|^~\\&|LAB\rPID|1||{pid}||X\r").as_bytes());
        assert!(hl7("4711^^^NORTH^MR") && hl7("9~4711") && hl7("4711^^^NORTH&1.2&ISO"));
        assert!(!hl7("4711^^^SOUTH^MR") && !hl7("47110^^^NORTH") && !hl7(""));
        assert!(patient_names.is_in(b"MSH$*~\\&$LAB\rPID$1$$4711***NORTH\r"));
        let fhir = |json: &str| patient_names.is_in(json.as_bytes());
        assert!(fhir(r#"{"subject": {"reference": "Patient/NORTH.4711"}}"#));
        assert!(fhir(r#"{"subject": {"identifier": {"system": "NORTH", "value": "4711"}}}"#));
        assert!(!fhir(r#"{"subject": {"reference": "Patient/NORTH.47110"}, "note": "4711"}"#));
        assert!(!patient_names.is_in(b"\xff\xfe") && !patient_names.is_in(b""));
    }
}
