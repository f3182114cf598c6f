//! Modality Worklist (PS3.4 annex K): provides a modality with the ordered and scheduled
//! procedures.

use std::collections::BTreeMap;

use dicom_core::Tag;
use dicom_dictionary_std::tags;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_repository::resources;
use schema_dicom::{AttributeValue, Attributes, Level, Ordered, Query, worklist_step};
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use super::association::{Context, Message};
use super::dispatch::Session;
use super::find::{identifier, requested_attributes};
use super::status;
use super::wire::ConnectionError;
use crate::archive::access::hides_identity;
use crate::limits::WORKLIST_ORDERS_MAX;

/// Search query for open orders.
const ORDERS: &str = "status=active,draft&_include=ServiceRequest:subject&_count=500";
/// Search query for appointments that the patient has attended or may still attend.
const APPOINTMENTS: &str = "status=booked,arrived,checked-in,pending,proposed\
    &_include=Appointment:based-on&_include=Appointment:patient&_count=500";

impl Session {
    pub(super) async fn find_worklist(
        &mut self,
        message: &Message,
        context: &Context,
    ) -> Result<(), ConnectionError> {
        let mut keys = identifier(message, context);
        let days = step_key(&keys, tags::SCHEDULED_PROCEDURE_STEP_START_DATE).replace('.', "");
        let found = load_worklist_steps(&self.admitted.gateway, &self.admitted.caller, &days).await;
        let found = match found {
            Ok(found) => found,
            Err(error) => {
                return self.send_final_response(message, status::of(&error), &error.message).await;
            }
        };
        keys.remove(tags::SPECIFIC_CHARACTER_SET);
        let query = Query { level: Level::Study, keys, is_fuzzy: false };
        let fill = [
            (tags::SCHEDULED_STATION_AE_TITLE, self.association.peer.clone()),
            (tags::MODALITY, String::new()),
        ]
        .map(|(tag, other)| match step_key(&query.keys, tag) {
            key if key.is_empty() || key.contains(['*', '?', '\\']) => (tag, other),
            key => (tag, key),
        });
        let steps = found.into_iter().map(|step| fill_missing_step_values(step, &fill));
        let steps = steps.filter(|step| query.matches_all(step));
        let answers: Vec<Attributes> =
            steps.map(|step| requested_attributes(&query.keys, &step)).collect();
        self.send_matches(message, context, status::PENDING, &answers).await
    }
}

/// Returns the value of a query key in the Scheduled Procedure Step Sequence.
fn step_key(keys: &Attributes, tag: Tag) -> String {
    let items = keys.items(tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE);
    items.first().map(|item| item.text(tag).trim().to_owned()).unwrap_or_default()
}

/// Fills in a missing station or modality, so that a step whose order specifies none matches any
/// requester.
fn fill_missing_step_values(mut step: Attributes, fill: &[(Tag, String)]) -> Attributes {
    let sequence = tags::SCHEDULED_PROCEDURE_STEP_SEQUENCE;
    let Some(AttributeValue::Items(mut items)) = step.remove(sequence) else { return step };
    for item in &mut items {
        for (tag, text) in fill {
            if item.text(*tag).is_empty() {
                item.set(*tag, text.as_str());
            }
        }
    }
    step.put(sequence, AttributeValue::Items(items));
    step
}

/// Converts a DICOM date range to FHIR search parameters: `ge` for the first day and `le` for the
/// last.
fn day_parameters(name: &str, days: &str) -> String {
    let (first, last) = days.split_once('-').unwrap_or((days, days));
    let day = |text: &str| match (text.get(..4), text.get(4..6), text.get(6..8)) {
        (Some(year), Some(month), Some(day)) => Some(format!("{year}-{month}-{day}")),
        _ => None,
    };
    let first = day(first.trim()).map(|day| format!("&{name}=ge{day}"));
    let last = day(last.trim()).map(|day| format!("&{name}=le{day}"));
    format!("{}{}", first.unwrap_or_default(), last.unwrap_or_default())
}

/// Returns the worklist steps for the orders in a date range, or for all orders if `days` is empty.
async fn load_worklist_steps(
    gateway: &Gateway,
    caller: &Caller,
    days: &str,
) -> Result<Vec<Attributes>, ApiError> {
    let mut questions = vec![
        ("Appointment", format!("{APPOINTMENTS}{}", day_parameters("date", days))),
        ("ServiceRequest", format!("{ORDERS}{}", day_parameters("occurrence", days))),
    ];
    if !days.is_empty() {
        // An order without an occurrence time is scheduled for the day on which it was authored.
        let authored = day_parameters("authored", days);
        questions.push(("ServiceRequest", format!("{ORDERS}&occurrence:missing=true{authored}")));
    }
    let mut all: BTreeMap<String, Value> = BTreeMap::new();
    for (kind, query) in &questions {
        let (found, has_more) =
            resources::find(gateway, caller, kind, query.as_str(), WORKLIST_ORDERS_MAX).await?;
        if has_more {
            let reason = "too many orders: request a shorter date range";
            return Err(ApiError::new(ErrorCode::QueryLimit, reason));
        }
        let name = |one: &Value| {
            let part = |place: &str| one[place].as_str().unwrap_or_default().to_owned();
            format!("{}/{}", part("resourceType"), part("id"))
        };
        all.extend(found.into_iter().map(|one| (name(&one), one)));
    }
    let mut planned: BTreeMap<&str, &Value> = BTreeMap::new();
    for appointment in all.values().filter(|one| one["resourceType"] == "Appointment") {
        let orders = appointment["basedOn"].as_array().into_iter().flatten();
        planned
            .extend(orders.filter_map(|order| Some((order["reference"].as_str()?, appointment))));
    }
    let zone = gateway.limits.zone();
    let orders = all.iter().filter(|(_, one)| one["resourceType"] == "ServiceRequest");
    let steps = orders.filter_map(|(name, order)| {
        let is_open = matches!(order["status"].as_str(), Some("active" | "draft"));
        let patient = all.get(order.pointer("/subject/reference")?.as_str()?)?;
        let east_seconds = &|local| zone.east_seconds_at(local);
        let appointment = planned.get(name.as_str()).copied();
        let ordered = Ordered { order, patient, appointment, east_seconds };
        let step = is_open.then(|| worklist_step(&ordered)).flatten()?;
        let key = patient["id"].as_str().unwrap_or_default();
        Some(if hides_identity(caller) { step.without_identity(key) } else { step })
    });
    Ok(steps.collect())
}
