//! Resources that tie a device to a patient. An Observation that a device stores is about the
//! patient who wore the device at its time, and a Device is associated only while it names one.

use std::collections::BTreeSet;

use actors_device::Device;
use actors_device::state::measured_at;
use actors_patient::command::WriteMode;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_fhir::{ExtractContext, Resource, extract};
use schema_types::audit::AuditAction;
use schema_types::ids::{EntityId, EntityKind, MessageDigest, SourceId};
use serde_json::Value;

use super::exchange::Exchange;
use super::follow_up::{self, FollowUp};
use super::linked::{DEVICE, key_of};
use crate::disclosure::{DeviceWrite, Writer};
use crate::gateway::Gateway;
use crate::json::parse_time;

/// A version of a resource with the entity that stores it.
type Version<'a> = Option<(&'a EntityId, &'a Value)>;

/// Whether resources of a type at an owner may be about the wearer of a device.
pub(super) fn applies(owner: &EntityId, resource_type: &str) -> bool {
    owner.kind() == EntityKind::Device && resource_type == "Observation"
}

/// The patient who wore a device at the time of one of its Observations. One without a time was
/// measured when it was stored.
pub(super) async fn wearer(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (device, observation): (&EntityId, &Value),
) -> Result<Option<EntityId>, SubmitError> {
    let known = Box::pin(gateway.runtime.known_state::<Device>(snapshot, device)).await?;
    let state = &known.state;
    // Samples are rendered with the device as their subject, and are not among its resources.
    let has_other_subject =
        observation.get("subject").is_some() && state.resources.contains_key(&key_of(observation));
    let was_worn = state.association.is_some() || !state.past_associations.is_empty();
    if observation.is_null() || has_other_subject || !was_worn {
        return Ok(None);
    }
    let stored_at = observation["meta"]["lastUpdated"].as_str();
    let stored_at = stored_at.and_then(|at| parse_time("lastUpdated", at).ok());
    let context = ExtractContext {
        tenant: gateway.tenant.clone(),
        source: SourceId::new("fhir"),
        message: MessageDigest::default(),
        received_at: stored_at.unwrap_or_else(|| gateway.runtime.now()),
    };
    let damaged = |_| SubmitError::Damaged { place: "resource body".to_owned() };
    let facts = extract(&Resource::from_value(observation.clone()).map_err(damaged)?, &context);
    let measured = facts.observations.first().map(|one| one.effective_at);
    let at = measured.or_else(|| facts.date.and_then(|date| date.anchor()));
    Ok(measured_at(state, at.unwrap_or(context.received_at)).cloned())
}

/// Checks a write of any type for the patients who wear or wore a device, and returns what must
/// follow the commit.
pub(super) async fn check_write(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    mode: WriteMode,
    (former, new): (Version<'_>, Version<'_>),
) -> Result<Vec<FollowUp>, SubmitError> {
    let Some((_, resource)) = new.or(former) else { return Ok(Vec::new()) };
    let resource_type = resource["resourceType"].as_str().unwrap_or_default();
    if resource_type == DEVICE {
        return Ok(Vec::from_iter(dissociation(exchange, (former, new))));
    }
    let who = (&exchange.gateway, &exchange.caller);
    let (mut device, mut patients) = (None, BTreeSet::new());
    for version in [former, new].into_iter().flatten() {
        if applies(version.0, resource_type) && Writer::of(who) == Writer::User {
            patients.extend(wearer(who.0, snapshot, version).await?);
            device = Some(version.0);
        }
    }
    let Some(device) = device else { return Ok(Vec::new()) };
    let what = match mode {
        WriteMode::Create => (AuditAction::Create, "fhir-create Observation"),
        WriteMode::Delete => (AuditAction::Delete, "fhir-delete Observation"),
        WriteMode::Update | WriteMode::Transfer { .. } => {
            (AuditAction::Update, "fhir-update Observation")
        }
    };
    let origin = exchange.origin("");
    let write = DeviceWrite::check_resource(who, &origin, (device, patients), what).await?;
    Ok(vec![FollowUp::AuditWearers(write)])
}

/// The end of the association of a Device that is deleted, out of use or without its patient.
fn dissociation(
    exchange: &Exchange,
    (former, new): (Version<'_>, Version<'_>),
) -> Option<FollowUp> {
    let facts = |version: Version<'_>| {
        let resource = Resource::from_value(version?.1.clone()).ok()?;
        Some(extract(&resource, &exchange.extract_context()))
    };
    let (former, new) = (facts(former)?, facts(new));
    let patient = follow_up::named_patient(exchange, &former)?;
    // A new association replaces the former one.
    let is_associated = new.is_some_and(|new| follow_up::wearer(exchange, &new).is_some());
    let device = exchange.gateway.device(former.id.as_deref()?);
    (!is_associated).then_some(FollowUp::Dissociate { device, patient })
}
