//! A validated resource as a write to its owner: facts for the entity, rows for the indexes, and
//! follow-up commands for other entities.

use actors_patient::Patient;
use actors_patient::calendar::HomeZone;
use actors_patient::command::{DeviceLink, EncounterFact, ResourceFacts, ResourceWrite, WriteMode};
use actors_patient::state::has_person;
use actors_runtime::{Precondition, SubmitError, load};
use actors_store::{Mutation, Snapshot};
use futures::FutureExt as _;
use schema_fhir::extract::{EXPECTED_MAX, EncounterLifecycle, NAMES_MAX, PROVISIONS_MAX};
use schema_fhir::{FhirError, FhirFacts, Reference, Resource, extract};
use schema_types::clinical::{EncounterClass, Location, Provenance, ResourceKey};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EncounterId, EntityId, EntityKind, MessageDigest};
use schema_types::patient::{EncounterStatus, MonitoringPlan};
use serde_json::Value;

use super::address::{self, AddressClaim, FormerOwner};
use super::claim::{CreateClaim, is_raced};
use super::exchange::Exchange;
use super::follow_up::{self, FollowUp};
use super::kept_labels;
use super::linked::{self, writes};
use super::recorded::{self, Recorded};
use super::scopes::writes::check_content;
use super::{derived, device_values, found, index, patient_write, person_news, telemedicine, whom};
use super::{place, worn};
use crate::error::ApiError;
use crate::subscriptions::creator;
use crate::subscriptions::register::{SUBSCRIPTION, register};
use crate::test_data;

/// Bytes of a ward's name; facilities refuse longer ones.
const WARD_BYTES_MAX: usize = 200;

/// One write at one owner.
#[derive(Clone)]
pub(crate) struct PlannedWrite {
    /// The place in the bundle; 0 outside one.
    pub(crate) index: usize,
    pub(crate) owner: EntityId,
    pub(crate) write: ResourceWrite,
    pub(crate) rows: Vec<Mutation>,
    pub(crate) preconditions: Vec<Precondition>,
    /// The claims of a new patient record on its numbers.
    pub(crate) number_claims: Vec<CreateClaim>,
    pub(crate) follow_ups: Vec<FollowUp>,
    /// The former owner, from whom the resource is taken in the same commit.
    pub(crate) moved_from: Option<FormerOwner>,
    /// What follows from it, in the same commit.
    pub(crate) companions: Vec<PlannedWrite>,
    /// Whether it is created on a condition, which another request may be faster with.
    pub(crate) is_claimed: bool,
    /// Whether it was made from the version that was current: after another one it is made again.
    pub(crate) is_rebased: bool,
}

impl PlannedWrite {
    /// A write with nothing else in its commit.
    pub(super) const fn plain(owner: EntityId, write: ResourceWrite) -> Self {
        Self {
            index: 0,
            owner,
            write,
            rows: Vec::new(),
            preconditions: Vec::new(),
            number_claims: Vec::new(),
            follow_ups: Vec::new(),
            moved_from: None,
            companions: Vec::new(),
            is_claimed: false,
            is_rebased: false,
        }
    }

    /// Whether it writes at other entities than its owner.
    pub(crate) fn has_others(&self) -> bool {
        self.moved_from.is_some() || self.companions.iter().any(|one| one.owner != self.owner)
    }

    /// Whether it had no effect only because another request was faster.
    pub(crate) fn is_outrun(is_rebased: bool, error: &SubmitError) -> bool {
        let is_conflict = matches!(
            error,
            SubmitError::Rejected(refused) if refused.code == ErrorCode::FhirVersionConflict
        );
        is_raced(error) || is_rebased && is_conflict
    }
}

/// A resource to be written.
pub(crate) struct WriteRequest<'a> {
    pub(crate) index: usize,
    pub(crate) mode: WriteMode,
    pub(crate) if_match: Option<u64>,
    /// With its final id and references.
    pub(crate) resource: &'a Resource,
    /// Digest of the resource as it was sent.
    pub(crate) digest: MessageDigest,
    /// Where it stands in a bundle, with a dot at the end; empty outside one.
    pub(crate) prefix: &'a str,
    /// For a create on a condition that found nothing.
    pub(crate) claim: Option<CreateClaim>,
}

/// The digest of a resource as sent: the same content again is a repeat, whatever ids and
/// references the server put into it.
pub(crate) fn content_digest(resource: &Resource) -> MessageDigest {
    MessageDigest::of(&resource.to_json())
}

/// Takes out what only the server says: `meta.versionId` and `meta.lastUpdated`.
pub(crate) fn without_version(mut resource: Resource) -> Resource {
    let carries =
        |meta: &Value| meta.get("versionId").is_some() || meta.get("lastUpdated").is_some();
    if !resource.value().get("meta").is_some_and(carries) {
        return resource;
    }
    resource.remove_version();
    resource
}

/// Plans a create or an update.
///
/// # Errors
/// What is wrong with the resource, or why the store cannot be read.
pub(crate) async fn plan(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    wanted: WriteRequest<'_>,
) -> Result<PlannedWrite, ApiError> {
    plan_at(exchange, snapshot, wanted, None).await
}

/// The same with the patient of a resource, if other entries of the request determine it.
pub(super) async fn plan_at(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    wanted: WriteRequest<'_>,
    expected: Option<&EntityId>,
) -> Result<PlannedWrite, ApiError> {
    let planned = plan_write(exchange, snapshot, wanted, expected).await?;
    check_content(exchange, snapshot, planned).boxed().await
}

/// The same without a check of scopes, for what the server derives from a permitted write.
pub(super) async fn plan_write(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    wanted: WriteRequest<'_>,
    expected: Option<&EntityId>,
) -> Result<PlannedWrite, ApiError> {
    let renamed = whom::renamed(exchange, snapshot, (wanted.resource, wanted.mode)).await?;
    let wanted = WriteRequest { resource: renamed.as_ref().unwrap_or(wanted.resource), ..wanted };
    let computed = telemedicine::computed(wanted.resource);
    let wanted = WriteRequest { resource: computed.as_ref().unwrap_or(wanted.resource), ..wanted };
    let subscribed = register(exchange, snapshot, wanted.resource).await?;
    let resource = subscribed.as_ref().map_or(wanted.resource, |one| &one.resource);
    let wanted = WriteRequest { resource, ..wanted };
    let mut facts = extract(wanted.resource, &exchange.extract_context());
    check_facts(&facts)?;
    let owner = place::place(&exchange.gateway, snapshot, (&facts, resource), expected).await?;
    let (resource_type, id) = (facts.resource_type, facts.id.clone().unwrap_or_default());
    let (claim, recorded) =
        addressed(exchange, snapshot, (&owner, resource_type, &id), &wanted).await?;
    let AddressClaim { mut rows, mut preconditions, moved_from, former } = claim;
    test_data::check_resource(&exchange.gateway, (&owner, wanted.resource), former.as_ref())?;
    let labelled = match (&recorded, &former) {
        (Some(recorded), _) => recorded.labelled(resource),
        (None, Some(old)) => {
            kept_labels::of_former((exchange, snapshot), old, (&owner, resource)).await?
        }
        (None, None) => None,
    };
    let wanted = WriteRequest { resource: labelled.as_ref().unwrap_or(wanted.resource), ..wanted };
    if labelled.is_some() {
        facts.marks = extract(wanted.resource, &exchange.extract_context()).marks;
    }
    let before = former.as_ref().map(|(owner, former)| (owner, former));
    rows.extend(found::changed_rows(&owner, wanted.resource.value(), before));
    rows.extend(subscribed.as_ref().map(|one| one.row.clone()));
    if let Some(claim) = wanted.claim.clone() {
        rows.push(claim.row);
        preconditions.push(claim.precondition);
    }
    rows.extend(linked::index_rows(&owner, resource.value(), &exchange.base_url));
    let versions = (before, Some((&owner, resource.value())));
    let mut follow_ups = writes::check(exchange, snapshot, wanted.mode, versions).boxed().await?;
    follow_ups.extend(worn::check_write(exchange, snapshot, wanted.mode, versions).boxed().await?);
    follow_ups.extend(follow_up::of((exchange, snapshot), &facts, (&owner, &wanted)).await?);
    if let Some(stay) = &mut facts.encounter {
        stay.id = derived::stay_meant(snapshot, &owner, &id).await?;
    }
    let former = former.as_ref().map(|(_, former)| former);
    let mut number_claims = Vec::new();
    if let Some(patch) = facts.demographics.as_mut().filter(|_| resource_type == "Patient") {
        let prepared =
            patient_write::prepare((exchange, snapshot), (&owner, former), &wanted, patch);
        number_claims = prepared.boxed().await?;
    }
    let versions = (Some(wanted.resource.value()), former);
    let companions = telemedicine::companions(exchange, snapshot, versions).await?;
    let write = write(exchange, &wanted, &mut facts, &owner);
    let planned = PlannedWrite {
        index: wanted.index,
        rows,
        preconditions,
        number_claims,
        follow_ups,
        moved_from,
        companions,
        is_claimed: wanted.claim.is_some(),
        ..PlannedWrite::plain(owner, write)
    };
    Ok(with_base(planned, recorded.as_ref()))
}

/// Sets the version that a write follows, and whether a conflict makes it be planned again.
fn with_base(mut planned: PlannedWrite, recorded: Option<&Recorded>) -> PlannedWrite {
    // Where the client expects no version, whoever was faster with a companion is no reason to
    // refuse it: everything is planned again.
    let has_condition = planned.companions.iter().any(|one| one.write.if_match.is_some());
    let is_raceable = has_condition || planned.moved_from.is_some();
    planned.is_rebased = recorded.is_some() || (is_raceable && planned.write.if_match.is_none());
    if let Some(recorded) = recorded {
        // What the client expects was compared with what it was shown.
        (planned.write.follows, planned.write.if_match) = (Some(recorded.version), None);
    }
    planned
}

/// What the commit has to hold for the address, and what the write follows there.
async fn addressed(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    (owner, resource_type, id): (&EntityId, &str, &str),
    wanted: &WriteRequest<'_>,
) -> Result<(AddressClaim, Option<Recorded>), ApiError> {
    // Of an id that was drawn for this request nobody knows yet, and the precondition says so
    // again; in bundles a client may choose it.
    let is_drawn = wanted.mode == WriteMode::Create && wanted.prefix.is_empty() && !exchange.once();
    let address = (resource_type, id);
    if is_drawn {
        return Ok((address::claim(owner, address, None)?, None));
    }
    let holder = address::holder(snapshot, &exchange.gateway.tenant, address).await?;
    let claim = address::claim(owner, address, holder.as_ref())?;
    if let Some(former) = &claim.moved_from {
        former.check(wanted.mode, wanted.if_match)?;
    }
    let shown = holder.as_ref().and_then(|holder| holder.foreign);
    let is_person = resource_type == "Patient" && claim.moved_from.is_none();
    let is_followed = match &holder {
        Some(holder) if shown.is_none() && is_person => {
            let means = (&exchange.gateway, snapshot);
            let resource = claim.former.as_ref().map_or(&Value::Null, |(_, resource)| resource);
            person_news::has_news(means, owner, (holder.written_at, resource)).await?
        }
        Some(_) => shown.is_some(),
        None => is_person,
    };
    if !is_followed {
        return Ok((claim, None));
    }
    let key = ResourceKey { resource_type: resource_type.to_owned(), id: id.to_owned() };
    let how = (wanted.mode, wanted.if_match);
    Ok((claim, recorded::followed(snapshot, (owner, &key), shown, how).await?))
}

/// What could not be kept as it has to be.
fn check_facts(facts: &FhirFacts) -> Result<(), FhirError> {
    check_identifiers(facts)?;
    if facts.marks.is_none() {
        let reason = format!(
            "a consent with more than {PROVISIONS_MAX} rules, or {NAMES_MAX} names in a list, \
             cannot be enforced"
        );
        return Err(FhirError::new(ErrorCode::EntityLimit, "Consent.provision", &reason));
    }
    if facts.monitoring.is_none() {
        let reason = format!("more than {EXPECTED_MAX} results or times cannot be waited for");
        return Err(FhirError::new(ErrorCode::EntityLimit, facts.resource_type, &reason));
    }
    Ok(())
}

/// An identifier that cannot stand in an index would make the whole commit fail.
fn check_identifiers(facts: &FhirFacts) -> Result<(), FhirError> {
    let identifiers = facts.demographics.iter().flat_map(|patch| &patch.identifiers);
    for identifier in identifiers {
        if !index::fits_key(&identifier.system, identifier.value.expose()) {
            let reason = "an identifier is too long";
            return Err(FhirError::new(ErrorCode::EntityLimit, "Patient.identifier", reason));
        }
    }
    Ok(())
}

pub(super) fn write(
    exchange: &Exchange,
    wanted: &WriteRequest<'_>,
    facts: &mut FhirFacts,
    owner: &EntityId,
) -> ResourceWrite {
    let key = ResourceKey {
        resource_type: facts.resource_type.to_owned(),
        id: facts.id.clone().unwrap_or_default(),
    };
    let stored = ResourceFacts {
        digest: wanted.digest,
        date: facts.date.and_then(|date| date.anchor()),
        codes: std::mem::take(&mut facts.codes),
        categories: std::mem::take(&mut facts.categories),
        status: facts.status.clone(),
    };
    let body = wanted.resource.to_json();
    let mut write = ResourceWrite::new(key, wanted.mode, body, stored);
    write.if_match = wanted.if_match;
    if owner.kind() != EntityKind::Patient {
        return write;
    }
    write.subject = exchange.subjects.get(owner).cloned().map(Box::new);
    write.is_deliberate = wanted.if_match.is_some() && facts.demographics.is_some();
    write.observations = std::mem::take(&mut facts.observations);
    for observation in &mut write.observations {
        let position = &observation.provenance.position;
        observation.provenance.position = format!("{}{position}", wanted.prefix);
    }
    write.demographics = facts.demographics.take().map(|mut patch| {
        if write.subject.is_some() {
            // The actor takes these from the subject, as values that a registration may replace.
            (patch.name, patch.birth_date, patch.sex) = Default::default();
        }
        (patch, exchange.received_at)
    });
    write.encounter = encounter_fact(exchange, wanted, facts);
    write.device_links = device_links(exchange, facts);
    write.marks = facts.marks.take().unwrap_or_default();
    write.plan = in_its_zone(exchange, facts.monitoring.take().unwrap_or_default());
    write
}

/// A plan that names no zone, or none that there is, is in that of the site until the patient's own
/// is known.
fn in_its_zone(exchange: &Exchange, mut plan: MonitoringPlan) -> MonitoringPlan {
    let is_known = HomeZone::named(&plan.zone).is_some();
    if !is_known {
        plan.zone.clear();
    }
    if !is_known && !plan.expected.is_empty() {
        plan.zone = exchange.gateway.limits.zone().to_string();
        plan.is_zone_assumed = true;
    }
    plan
}

fn encounter_fact(
    exchange: &Exchange,
    wanted: &WriteRequest<'_>,
    facts: &FhirFacts,
) -> Option<EncounterFact> {
    let stay = facts.encounter.as_ref()?;
    let status = match stay.lifecycle {
        EncounterLifecycle::Planned => EncounterStatus::Planned,
        EncounterLifecycle::Finished => EncounterStatus::Discharged,
        EncounterLifecycle::Cancelled => EncounterStatus::Cancelled,
        EncounterLifecycle::Open | EncounterLifecycle::Unknown => EncounterStatus::Open,
    };
    let location = facts.encounter.as_ref().and_then(|stay| {
        let place = stay.locations.last().filter(|_| stay.class == EncounterClass::Inpatient)?;
        let written = wanted.resource.value().get("location").and_then(Value::as_array)?.last();
        if let Some(meant) = written.and_then(|one| derived::place_meant(one.get("location")?)) {
            return Some(meant);
        }
        let provider = wanted.resource.value().get("serviceProvider")?;
        let facility = Reference::from_value(provider)?.kept_here().id()?.to_owned();
        let ward = match place.display.as_str() {
            "" => place.location.id()?.to_owned(),
            display => display[..display.floor_char_boundary(WARD_BYTES_MAX)].to_owned(),
        };
        Some(Location { facility, ward, room: String::new(), bed: String::new() })
    });
    Some(EncounterFact {
        encounter: EncounterId::new(stay.id.clone().unwrap_or_default()),
        status,
        class: stay.class,
        started_at: stay.started_at,
        ended_at: stay.ended_at,
        location,
        provenance: Provenance {
            source: exchange.source.clone(),
            message: exchange.message,
            position: format!("{}Encounter", wanted.prefix),
        },
    })
}

/// A `DeviceUseStatement` says since when a device is used by the patient, or that it is no more.
fn device_links(exchange: &Exchange, facts: &FhirFacts) -> Vec<DeviceLink> {
    let reference =
        facts.device_reference.as_ref().filter(|_| facts.resource_type == "DeviceUseStatement");
    let is_device = |reference: &&Reference| reference.resource_type() == Some("Device");
    let Some(id) = reference.filter(is_device).and_then(Reference::id) else { return Vec::new() };
    let associated = facts.status == "active";
    let stated = facts
        .date
        .and_then(|date| if associated { date.anchor() } else { Some(date.end.plus_micros(-1)) });
    let at = stated.unwrap_or(exchange.received_at).min(exchange.received_at);
    vec![DeviceLink { device: exchange.gateway.device(id), associated, at }]
}

/// Plans a deletion; `None` when there never was such a resource.
///
/// # Errors
/// When the store cannot be read, or the resource came by another interface and is not a patient's.
pub(crate) async fn plan_delete(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    wanted: (usize, ResourceKey),
    if_match: Option<u64>,
) -> Result<Option<PlannedWrite>, ApiError> {
    match plan_removal(exchange, snapshot, wanted, if_match).await? {
        Some(planned) => check_content(exchange, snapshot, planned).boxed().await.map(Some),
        None => Ok(None),
    }
}

async fn plan_removal(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    (index, mut key): (usize, ResourceKey),
    if_match: Option<u64>,
) -> Result<Option<PlannedWrite>, ApiError> {
    let tenant = &exchange.gateway.tenant;
    let mut owner = index::owner(snapshot, tenant, &key.resource_type, &key.id).await?;
    if key.resource_type == "Patient" && owner.is_none() {
        let patient = whom::known_in(&exchange.gateway, snapshot, &key.id).await?;
        patient.key().clone_into(&mut key.id);
        owner = index::owner(snapshot, tenant, &key.resource_type, &key.id).await?;
        if owner.is_none() && has_person(&load::load::<Patient>(snapshot, &patient).await?.state) {
            let reason = "the person is known by another interface and is not deleted by FHIR";
            return Err(ApiError::new(ErrorCode::FhirInteraction, reason).with_status(409));
        }
    }
    let Some(owner) = owner else { return Ok(None) };
    let address = (key.resource_type.as_str(), key.id.as_str());
    let Some(holder) = address::holder(snapshot, tenant, address).await? else { return Ok(None) };
    let AddressClaim { mut rows, preconditions, former, .. } =
        address::claim(&owner.entity, address, Some(&holder))?;
    let (mut companions, mut follow_ups) = (Vec::new(), Vec::new());
    if let Some((owner, former)) = former {
        let versions = (Some((&owner, &former)), None);
        follow_ups = writes::check(exchange, snapshot, WriteMode::Delete, versions).boxed().await?;
        let checked = worn::check_write(exchange, snapshot, WriteMode::Delete, versions);
        follow_ups.extend(checked.boxed().await?);
        follow_ups.extend(device_values::withdrawal(exchange, &owner, &former));
        rows.extend(found::cleared_rows(&owner, &former));
        let versions = (None, Some(&former));
        companions = telemedicine::companions(exchange, snapshot, versions).await?;
    }
    if key.resource_type == SUBSCRIPTION {
        rows.extend(creator::plan_delete(exchange, snapshot, &key.id).boxed().await?);
    }
    let recorded = match holder.foreign {
        Some(shown) => {
            let how = (WriteMode::Delete, if_match);
            recorded::followed(snapshot, (&owner.entity, &key), Some(shown), how).await?
        }
        None => None,
    };
    // Deletions of one resource are the same content, whoever asks.
    let facts = ResourceFacts::default();
    let mut write = ResourceWrite::new(key, WriteMode::Delete, Vec::new(), facts);
    write.if_match = if_match.filter(|_| recorded.is_none());
    write.follows = recorded.map(|recorded| recorded.version);
    let is_rebased = write.follows.is_some();
    let plain = PlannedWrite::plain(owner.entity, write);
    Ok(Some(PlannedWrite {
        index,
        rows,
        preconditions,
        follow_ups,
        companions,
        is_rebased,
        ..plain
    }))
}
