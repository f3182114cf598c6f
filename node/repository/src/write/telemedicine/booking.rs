//! Loads the resources that a booking involves, applies the rules of [`actors_facility::booking`],
//! and plans the resulting writes.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use actors_facility::booking::{self, Booking, Conflict, Slot, Span};
use actors_runtime::Precondition;
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use node_gateway::error::ApiError;
use node_gateway::resource_index;
use schema_fhir::time::{parse_date_time, render_instant};
use schema_fhir::{FhirError, Reference};
use schema_types::error_code::ErrorCode;
use schema_types::time::MICROS_PER_DAY;
use serde_json::{Value, json};

use super::{CompanionWrite, list, text};
use crate::exchange::Exchange;
use crate::stored;
use crate::write::condition;

fn is_active_appointment(appointment: &Value) -> bool {
    booking::is_active(text(appointment, "status"))
}

/// Returns the references to resources of the given types on this server, as `Type/id`.
fn local(references: impl Iterator<Item = Value>, types: &[&str]) -> BTreeSet<String> {
    let local = references.filter_map(|reference| match Reference::from_value(&reference)? {
        Reference::Local { resource_type, id } if types.contains(&resource_type) => {
            Some(format!("{resource_type}/{id}"))
        }
        Reference::Local { .. }
        | Reference::Absolute { .. }
        | Reference::Urn(_)
        | Reference::Identifier { .. }
        | Reference::Conditional { .. }
        | Reference::Contained(_)
        | Reference::Other(_) => None,
    });
    local.collect()
}

fn slots(appointment: Option<&Value>) -> BTreeSet<String> {
    let held = appointment.filter(|appointment| is_active_appointment(appointment));
    local(held.into_iter().flat_map(|one| list(one, "slot")).cloned(), &["Slot"])
}

fn span(value: &Value) -> Option<Span> {
    let edge = |name: &str| Some(parse_date_time(value[name].as_str()?)?.at);
    Some((edge("start")?, edge("end")?))
}

fn parse_slot(slot: &Value) -> Slot<'_> {
    Slot {
        status: text(slot, "status"),
        span: span(slot),
        is_overbooked: slot["overbooked"] == true,
    }
}

fn conflict_error(conflict: Conflict) -> ApiError {
    let reason = match conflict {
        Conflict::SlotTaken => "the slot is not free",
        Conflict::PractitionerBusy => "a required participant has another appointment at that time",
    };
    FhirError::new(ErrorCode::SlotTaken, "Appointment.slot", reason).with_status(409).into()
}

async fn read(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    reference: &str,
) -> Result<Option<(Value, u64)>, ApiError> {
    let Some((resource_type, id)) = reference.split_once('/') else { return Ok(None) };
    let found =
        resource_index::newest(snapshot, &exchange.gateway.tenant, resource_type, id).await?;
    Ok(found.and_then(|(_, found)| Some((stored::json(&found)?, found.meta.version))))
}

/// Returns the writes for the slots that an appointment books and frees.
pub(super) async fn slots_changed(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    appointment: Option<&Value>,
    former: Option<&Value>,
) -> Result<Vec<CompanionWrite>, ApiError> {
    let (now, before) = (slots(appointment), slots(former));
    let is_import = exchange.is_record.load(Ordering::Relaxed);
    let mut writes = Vec::new();
    for reference in now.difference(&before) {
        let Some((slot, version)) = read(exchange, snapshot, reference).await? else { continue };
        let parsed = parse_slot(&slot);
        if !parsed.is_upcoming(exchange.received_at) {
            continue;
        }
        let is_occupied = is_slot_occupied(exchange, snapshot, reference, appointment).await?;
        let decision = parsed.book(is_occupied, is_import).map_err(conflict_error)?;
        if decision == Booking::Unchanged {
            continue;
        }
        let mut busy = with_status(slot.clone(), "busy", version);
        if let Booking::ReserveIfAvailable(time) = decision {
            let people = calendars(exchange, snapshot, &slot, appointment).await?;
            for person in people {
                check_free(exchange, &person, time, appointment).await?;
                claim_calendar_sequence(exchange, snapshot, &person, &mut busy).await?;
            }
        }
        writes.push(busy);
    }
    for reference in before.difference(&now) {
        let found = read(exchange, snapshot, reference).await?;
        let Some((slot, version)) = found.filter(|(slot, _)| parse_slot(slot).is_releasable())
        else {
            continue;
        };
        if !is_slot_occupied(exchange, snapshot, reference, appointment.or(former)).await? {
            writes.push(with_status(slot, "free", version));
        }
    }
    Ok(writes)
}

/// Returns whether another stored appointment occupies a slot.
async fn is_slot_occupied(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    slot: &str,
    appointment: Option<&Value>,
) -> Result<bool, ApiError> {
    let pairs = [("slot".to_owned(), slot.to_owned())];
    for id in condition::matching_ids(&exchange.gateway, "Appointment", &pairs).await? {
        let is_own = appointment.is_some_and(|one| one["id"] == id.as_str());
        let other = read(exchange, snapshot, &format!("Appointment/{id}")).await?;
        if !is_own && other.is_some_and(|(other, _)| is_active_appointment(&other)) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn with_status(mut slot: Value, status: &str, version: u64) -> CompanionWrite {
    slot["status"] = json!(status);
    CompanionWrite { if_match: Some(version), ..CompanionWrite::of(slot) }
}

/// Returns the practitioners whose calendars a slot affects: the actors of its schedule and the
/// appointment's participants who have not declined.
async fn calendars(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    slot: &Value,
    appointment: Option<&Value>,
) -> Result<BTreeSet<String>, ApiError> {
    const PEOPLE: [&str; 2] = ["Practitioner", "PractitionerRole"];
    let participants = appointment.map_or(&[][..], |one| list(one, "participant")).iter();
    let attending = participants.filter(|one| booking::is_attending(text(one, "status")));
    let mut people = local(attending.map(|one| one["actor"].clone()), &PEOPLE);
    for schedule in local(std::iter::once(slot["schedule"].clone()), &["Schedule"]) {
        if let Some((schedule, _)) = read(exchange, snapshot, &schedule).await? {
            people.extend(local(list(&schedule, "actor").iter().cloned(), &PEOPLE));
        }
    }
    Ok(people)
}

/// Rejects a time at which a practitioner has another appointment or another busy slot.
async fn check_free(
    exchange: &Exchange,
    person: &str,
    time: Span,
    appointment: Option<&Value>,
) -> Result<(), ApiError> {
    let gateway = &exchange.gateway;
    let mut others = find_near_span(exchange, "Appointment", "actor", person, "date", time).await?;
    let schedules = [("actor".to_owned(), person.to_owned())];
    for id in condition::matching_ids(gateway, "Schedule", &schedules).await? {
        let schedule = format!("Schedule/{id}");
        others.extend(
            find_near_span(exchange, "Slot", "schedule", schedule.as_str(), "start", time).await?,
        );
    }
    let id = appointment.and_then(|one| one["id"].as_str()).unwrap_or_default();
    let own = slots(appointment).into_iter().chain([format!("Appointment/{id}")]);
    let own: BTreeSet<String> = own.collect();
    let snapshot = gateway.runtime.snapshot().await?;
    for other in others.difference(&own) {
        let Some((other, _)) = read(exchange, &*snapshot, other).await? else { continue };
        booking::check_calendar_entry(time, text(&other, "status"), span(&other))
            .map_err(conflict_error)?;
    }
    Ok(())
}

/// Finds the resources that have the given reference and may overlap a time span: those that start
/// between one day before the span and its end.
async fn find_near_span(
    exchange: &Exchange,
    resource_type: &str,
    name: &str,
    reference: &str,
    date: &str,
    (start, end): Span,
) -> Result<BTreeSet<String>, ApiError> {
    let day_before = render_instant(start.plus_micros(-MICROS_PER_DAY));
    let pairs = [
        (name, reference.to_owned()),
        (date, format!("ge{day_before}")),
        (date, format!("lt{}", render_instant(end))),
    ];
    let pairs = pairs.map(|(name, value)| (name.to_owned(), value));
    let ids = condition::matching_ids(&exchange.gateway, resource_type, &pairs).await?;
    Ok(ids.into_iter().map(|id| format!("{resource_type}/{id}")).collect())
}

/// Serialises bookings in one practitioner's calendar. Concurrent bookings of different slots
/// cannot see each other's appointment, so each writes the calendar's next sequence number and only
/// the first commit succeeds.
async fn claim_calendar_sequence(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    person: &str,
    write: &mut CompanionWrite,
) -> Result<(), ApiError> {
    let tenant = exchange.gateway.tenant.as_str();
    let calendar = || keys::index("fhir-calendar", tenant).text(person);
    let prefix = calendar().finish();
    let newest = RangeQuery::backward(KeyRange::prefix(&prefix), 1).read(snapshot).await;
    let newest = newest.map_err(actors_runtime::SubmitError::from)?;
    let mut number = 0;
    if let Some((key, _)) = newest.first() {
        let last = key.get(prefix.len()..).and_then(|rest| TupleReader::new(rest).unsigned().ok());
        number = last.unwrap_or(0) + 1;
        write.preconditions.push(Precondition::Present(key.clone()));
        write.rows.push(Mutation::clear(key.clone()));
    }
    let next = calendar().unsigned(number).finish();
    write.preconditions.push(Precondition::Absent(next.clone()));
    write.rows.push(Mutation::set(next, Vec::new()));
    Ok(())
}

/// Applies an `AppointmentResponse` to its participant in the appointment. The appointment becomes
/// booked once all participants have accepted.
pub(super) async fn apply_appointment_response(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    response: Option<&Value>,
) -> Result<Vec<CompanionWrite>, ApiError> {
    let Some(response) = response else { return Ok(Vec::new()) };
    let named = local(std::iter::once(response["appointment"].clone()), &["Appointment"]);
    let Some(reference) = named.first() else { return Ok(Vec::new()) };
    let Some((mut appointment, version)) = read(exchange, snapshot, reference).await? else {
        return Ok(Vec::new());
    };
    let (before, status) = (appointment.clone(), response["participantStatus"].clone());
    for participant in appointment["participant"].as_array_mut().into_iter().flatten() {
        let is_responder = response["actor"]["reference"].is_string()
            && participant["actor"]["reference"] == response["actor"]["reference"];
        if is_responder {
            participant["status"] = status.clone();
        }
    }
    let statuses = list(&appointment, "participant").iter().map(|one| text(one, "status"));
    if booking::becomes_booked(text(&appointment, "status"), statuses) {
        appointment["status"] = json!("booked");
    }
    if appointment == before {
        return Ok(Vec::new());
    }
    Ok(vec![CompanionWrite { if_match: Some(version), ..CompanionWrite::of(appointment) }])
}
