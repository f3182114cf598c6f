//! Plans the write of a validated resource to its owner: facts for the entity, rows for the
//! indexes, and follow-up commands for other entities.

use actors_patient::calendar::HomeZone;
use actors_patient::command::{ResourceFacts, WriteMode};
use actors_patient::resource_write::{DeviceLink, EncounterFact, ResourceWrite};
use actors_runtime::{Precondition, SubmitError};
use actors_store::{Mutation, Snapshot};
use futures::FutureExt as _;
use node_gateway::error::ApiError;
use node_gateway::{resource_index, test_data};
use schema_fhir::extract::{EXPECTED_MAX, EncounterLifecycle, NAMES_MAX, PROVISIONS_MAX};
use schema_fhir::{FhirError, FhirFacts, Reference, Resource, extract};
use schema_types::clinical::{EncounterClass, Location, Provenance, ResourceKey};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EncounterId, EntityId, EntityKind, MessageDigest};
use schema_types::patient::{EncounterStatus, MonitoringPlan};
use serde_json::Value;

use super::address::{self, AddressClaim, FormerOwner};
use super::conditional_create::{CreateClaim, is_lost_race};
use super::follow_up::{self, FollowUp};
use super::recorded::{self, ForeignBase};
use super::scopes::check_content;
use super::{derived, device_wearers, linked as writes, patient, retained_labels, telemedicine};
use crate::exchange::Exchange;
use crate::linked::{self, owner};
use crate::read::patient_overlay;
use crate::write::subscription::register;
use crate::{patient_reference, search_index};

/// Maximum length of a ward name in bytes. Facilities reject longer names.
const WARD_BYTES_MAX: usize = 200;

/// A planned write to one owner.
#[derive(Clone)]
pub(crate) struct PlannedWrite {
    /// The index of the bundle entry, or 0 outside a bundle.
    pub(crate) index: usize,
    pub(crate) owner: EntityId,
    pub(crate) write: ResourceWrite,
    pub(crate) rows: Vec<Mutation>,
    pub(crate) preconditions: Vec<Precondition>,
    /// The claims that reserve a new patient's medical record numbers against concurrent creates.
    pub(crate) number_claims: Vec<CreateClaim>,
    pub(crate) follow_ups: Vec<FollowUp>,
    /// The previous owner, from which the resource is removed in the same commit.
    pub(crate) moved_from: Option<FormerOwner>,
    /// Derived writes that are part of the same commit.
    pub(crate) companions: Vec<PlannedWrite>,
    /// Whether this is a conditional create, which can lose a race with another request.
    pub(crate) is_claimed: bool,
    /// Whether the write is based on the current version and must be planned again if that version
    /// changes.
    pub(crate) is_rebased: bool,
}

impl PlannedWrite {
    /// Creates a write with no additional rows, preconditions or follow-ups.
    pub(crate) const fn plain(owner: EntityId, write: ResourceWrite) -> Self {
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

    /// Returns whether the write also affects entities other than its owner.
    pub(crate) fn has_others(&self) -> bool {
        self.moved_from.is_some() || self.companions.iter().any(|one| one.owner != self.owner)
    }

    /// Returns whether a write failed because of a conflict with a concurrent request, so that it
    /// can be planned again and retried.
    pub(crate) fn is_retryable_conflict(is_rebased: bool, error: &SubmitError) -> bool {
        let is_conflict = matches!(
            error,
            SubmitError::Rejected(refused) if refused.code == ErrorCode::FhirVersionConflict
        );
        is_lost_race(error) || is_rebased && is_conflict
    }
}

/// A resource to be written.
pub(crate) struct WriteRequest<'a> {
    pub(crate) index: usize,
    pub(crate) mode: WriteMode,
    pub(crate) if_match: Option<u64>,
    /// The resource with its final id and references.
    pub(crate) resource: &'a Resource,
    /// Digest of the resource as it was sent.
    pub(crate) digest: MessageDigest,
    /// The path of the resource in a bundle, with a trailing dot. Empty outside a bundle.
    pub(crate) prefix: &'a str,
    /// The claim of a conditional create whose condition matched nothing.
    pub(crate) claim: Option<CreateClaim>,
}

/// Returns the digest of a resource as it was sent. Identical content is recognised as a duplicate
/// regardless of the ids and references that the server assigns.
pub(crate) fn content_digest(resource: &Resource) -> MessageDigest {
    MessageDigest::of(&resource.to_json())
}

/// Removes the server-assigned elements `meta.versionId` and `meta.lastUpdated`.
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
/// Fails if the resource is invalid or the store cannot be read.
pub(crate) async fn plan(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    request: WriteRequest<'_>,
) -> Result<PlannedWrite, ApiError> {
    plan_at(exchange, snapshot, request, None).await
}

/// Plans a create or an update. `expected` is the resource's patient, if other entries of the
/// request determine it.
pub(crate) async fn plan_at(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    request: WriteRequest<'_>,
    expected: Option<&EntityId>,
) -> Result<PlannedWrite, ApiError> {
    let planned = plan_write(exchange, snapshot, request, expected).await?;
    check_content(exchange, snapshot, planned).boxed().await
}

/// Plans a create or an update without checking scopes. Used for resources that the server derives
/// from a permitted write.
pub(crate) async fn plan_write(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    request: WriteRequest<'_>,
    expected: Option<&EntityId>,
) -> Result<PlannedWrite, ApiError> {
    let renamed =
        patient_reference::with_patient_keys(exchange, snapshot, request.resource, request.mode)
            .await?;
    let resource = renamed.as_ref().unwrap_or(request.resource);
    let computed = telemedicine::with_computed_elements(resource);
    let resource = computed.as_ref().unwrap_or(resource);
    let subscribed = register(exchange, snapshot, resource).await?;
    let resource = subscribed.as_ref().map_or(resource, |one| &one.resource);
    let request = WriteRequest { resource, ..request };
    let mut facts = extract(request.resource, &exchange.extract_context());
    check_facts(&facts)?;
    let owner =
        owner::determine_owner(&exchange.gateway, snapshot, &facts, resource, expected).await?;
    let (resource_type, id) = (facts.resource_type, facts.id.clone().unwrap_or_default());
    let (claim, recorded) =
        resolve_address(exchange, snapshot, &owner, resource_type, &id, &request).await?;
    let AddressClaim { mut rows, mut preconditions, moved_from, former } = claim;
    test_data::check_resource(&exchange.gateway, &owner, request.resource, former.as_ref())?;
    let labelled = match (&recorded, &former) {
        (Some(recorded), _) => recorded.labelled(resource),
        (None, Some(old)) => {
            retained_labels::with_former_labels(exchange, snapshot, old, &owner, resource).await?
        }
        (None, None) => None,
    };
    let request = WriteRequest { resource: labelled.as_ref().unwrap_or(resource), ..request };
    if labelled.is_some() {
        facts.marks = extract(request.resource, &exchange.extract_context()).marks;
    }
    let before = former.as_ref().map(|(owner, former)| (owner, former));
    rows.extend(search_index::changed_rows(&owner, request.resource.value(), before));
    rows.extend(subscribed.as_ref().map(|one| one.row.clone()));
    if let Some(claim) = request.claim.clone() {
        rows.push(claim.row);
        preconditions.push(claim.precondition);
    }
    rows.extend(linked::index_rows(&owner, resource.value(), &exchange.base_url));
    let new = Some((&owner, resource.value()));
    let mut follow_ups =
        writes::check(exchange, snapshot, request.mode, before, new).boxed().await?;
    let wearer_checks = device_wearers::check_write(exchange, snapshot, request.mode, before, new);
    follow_ups.extend(wearer_checks.boxed().await?);
    follow_ups.extend(follow_up::of(exchange, snapshot, &facts, &owner, &request).await?);
    if let Some(stay) = &mut facts.encounter {
        stay.id = derived::resolve_encounter_key(snapshot, &owner, &id).await?;
    }
    let former = former.as_ref().map(|(_, former)| former);
    let mut number_claims = Vec::new();
    if let Some(patch) = facts.demographics.as_mut().filter(|_| resource_type == "Patient") {
        let prepared = patient::prepare(exchange, snapshot, &owner, former, &request, patch);
        number_claims = prepared.boxed().await?;
    }
    let new = Some(request.resource.value());
    let companions = telemedicine::companions(exchange, snapshot, new, former).await?;
    let write = write(exchange, &request, &mut facts, &owner);
    let planned = PlannedWrite {
        index: request.index,
        rows,
        preconditions,
        number_claims,
        follow_ups,
        moved_from,
        companions,
        is_claimed: request.claim.is_some(),
        ..PlannedWrite::plain(owner, write)
    };
    Ok(with_base(planned, recorded.as_ref()))
}

/// Sets the version that a write is based on, and whether a conflict causes it to be planned again.
fn with_base(mut planned: PlannedWrite, recorded: Option<&ForeignBase>) -> PlannedWrite {
    // A derived write (`companions`) or a move between owners can conflict with a concurrent
    // request. If the client specified no expected version, such a conflict does not reject the
    // request: the entire write is planned again instead.
    let has_condition = planned.companions.iter().any(|one| one.write.if_match.is_some());
    let is_raceable = has_condition || planned.moved_from.is_some();
    planned.is_rebased = recorded.is_some() || (is_raceable && planned.write.if_match.is_none());
    if let Some(recorded) = recorded {
        // Clear `if_match`, because the client's expected version was already compared with the
        // version that reads return.
        (planned.write.follows, planned.write.if_match) = (Some(recorded.version), None);
    }
    planned
}

/// Returns the rows and preconditions that claim the resource's address (type and id), and the
/// existing version that the write is based on.
async fn resolve_address(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    resource_type: &str,
    id: &str,
    request: &WriteRequest<'_>,
) -> Result<(AddressClaim, Option<ForeignBase>), ApiError> {
    // An id generated for this request cannot be in use yet, so skip the lookup; the precondition
    // verifies it. This does not apply in bundles, where the client may choose the id.
    let is_drawn =
        request.mode == WriteMode::Create && request.prefix.is_empty() && !exchange.once();
    let address = (resource_type, id);
    if is_drawn {
        return Ok((address::claim(owner, address, None)?, None));
    }
    let holder = address::holder(snapshot, &exchange.gateway.tenant, address).await?;
    let claim = address::claim(owner, address, holder.as_ref())?;
    if let Some(former) = &claim.moved_from {
        former.check(request.mode, request.if_match)?;
    }
    let shown = holder.as_ref().and_then(|holder| holder.foreign);
    let is_person = resource_type == "Patient" && claim.moved_from.is_none();
    let is_followed = match &holder {
        Some(holder) if shown.is_none() && is_person => {
            let resource = claim.former.as_ref().map_or(&Value::Null, |(_, resource)| resource);
            patient_overlay::has_newer_demographics(
                &exchange.gateway,
                snapshot,
                owner,
                holder.written_at,
                resource,
            )
            .await?
        }
        Some(_) => shown.is_some(),
        None => is_person,
    };
    if !is_followed {
        return Ok((claim, None));
    }
    let key = ResourceKey { resource_type: resource_type.to_owned(), id: id.to_owned() };
    Ok((
        claim,
        recorded::load_base_version(snapshot, owner, &key, shown, request.mode, request.if_match)
            .await?,
    ))
}

/// Rejects extracted facts that exceed a limit and so could not be stored or enforced.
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
        let reason = format!(
            "a monitoring plan cannot have more than {EXPECTED_MAX} expected results or times"
        );
        return Err(FhirError::new(ErrorCode::EntityLimit, facts.resource_type, &reason));
    }
    Ok(())
}

/// Rejects identifiers that are too long for an index key, which would make the entire commit fail.
fn check_identifiers(facts: &FhirFacts) -> Result<(), FhirError> {
    let identifiers = facts.demographics.iter().flat_map(|patch| &patch.identifiers);
    for identifier in identifiers {
        if !resource_index::fits_key(&identifier.system, identifier.value.expose()) {
            let reason = "an identifier is too long";
            return Err(FhirError::new(ErrorCode::EntityLimit, "Patient.identifier", reason));
        }
    }
    Ok(())
}

pub(crate) fn write(
    exchange: &Exchange,
    request: &WriteRequest<'_>,
    facts: &mut FhirFacts,
    owner: &EntityId,
) -> ResourceWrite {
    let key = ResourceKey {
        resource_type: facts.resource_type.to_owned(),
        id: facts.id.clone().unwrap_or_default(),
    };
    let stored = ResourceFacts {
        digest: request.digest,
        date: facts.date.and_then(|date| date.anchor()),
        codes: std::mem::take(&mut facts.codes),
        categories: std::mem::take(&mut facts.categories),
        status: facts.status.clone(),
    };
    let body = request.resource.to_json();
    let mut write = ResourceWrite::new(key, request.mode, body, stored);
    write.if_match = request.if_match;
    if owner.kind() != EntityKind::Patient {
        return write;
    }
    write.subject = exchange.subjects.get(owner).cloned().map(Box::new);
    write.is_deliberate = request.if_match.is_some() && facts.demographics.is_some();
    write.observations = std::mem::take(&mut facts.observations);
    for observation in &mut write.observations {
        let position = &observation.provenance.position;
        observation.provenance.position = format!("{}{position}", request.prefix);
    }
    write.demographics = facts.demographics.take().map(|mut patch| {
        if write.subject.is_some() {
            // Clear these fields. The patient actor reads them from `write.subject` instead, and
            // treats them as values that a later registration may replace.
            (patch.name, patch.birth_date, patch.sex) = Default::default();
        }
        (patch, exchange.received_at)
    });
    write.encounter = encounter_fact(exchange, request, facts);
    write.device_links = device_links(exchange, facts);
    write.marks = facts.marks.take().unwrap_or_default();
    write.plan = with_default_zone(exchange, facts.monitoring.take().unwrap_or_default());
    write
}

/// Assigns the site's time zone to a monitoring plan whose zone is missing or unknown. It applies
/// until the patient's own zone is known.
fn with_default_zone(exchange: &Exchange, mut plan: MonitoringPlan) -> MonitoringPlan {
    let is_known = HomeZone::from_name(&plan.zone).is_some();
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
    request: &WriteRequest<'_>,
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
        let written = request.resource.value().get("location").and_then(Value::as_array)?.last();
        if let Some(meant) =
            written.and_then(|one| derived::parse_location_reference(one.get("location")?))
        {
            return Some(meant);
        }
        let provider = request.resource.value().get("serviceProvider")?;
        let facility = Reference::from_value(provider)?.into_local_reference().id()?.to_owned();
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
            position: format!("{}Encounter", request.prefix),
        },
    })
}

/// Extracts the start or end of a patient's use of a device from a `DeviceUseStatement`.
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
