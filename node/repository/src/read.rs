//! The FHIR read and vread interactions. The access is first authorised and audited by the
//! resource's owner, and the resource is then read from durable storage (AUD-1, ACK-1).

pub mod accounting;
pub mod balp;
pub mod current;
pub mod everything;
pub mod guard;
pub mod history;
pub mod other_patients;
pub(crate) mod patient_overlay;
pub mod scopes;
pub mod search;
pub mod subscriber;
pub mod trail;
pub(crate) mod versions;

use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_runtime::{SubmitError, blob, entity_ref, query};
use actors_store::{RangeQuery, Snapshot, keys};
use chrono::DateTime;
use node_gateway::context::{Caller, Gateway, Origin};
use node_gateway::disclosure::Disclosure;
use node_gateway::error::ApiError;
use node_gateway::identity::{
    self, AMBIGUOUS_IDENTIFIER, Authorities, NameMatch, resolve_patient_name,
};
use node_gateway::receipt::Disclosed;
use node_gateway::resource_index;
use schema_fhir::etag;
use schema_fhir::render::{ResourceVersion, render_patient};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, EntityKind, MessageDigest, SourceId};
use schema_types::patient::{PatientState, Registration};
use schema_types::time::Timestamp;
use schema_wire::journal::decode_record;
use scopes::{READ, Scopes};
use search::audit_log;
use serde_json::{Value, json};

use crate::identifier;
use crate::stored::{self, unexpected};

/// A resource to return, with its version and update time.
#[derive(Debug)]
pub struct FoundResource {
    /// The resource as FHIR JSON.
    pub resource: Value,
    /// The version number.
    pub version: u64,
    /// The time at which the version was written.
    pub updated_at: Timestamp,
}

/// Returns the origin for a read request on the FHIR interface.
pub fn read_origin(gateway: &Gateway) -> Origin {
    Origin {
        source: SourceId::new("fhir"),
        command_id: CommandId::new(gateway.fresh_id()),
        content: MessageDigest::default(),
        message: None,
    }
}

/// Audits a failed access that reached no entity actor, which would otherwise have audited it.
/// Returns the error.
pub async fn audit_failed_read(
    gateway: &Gateway,
    caller: &Caller,
    entity: EntityId,
    operation: &str,
    error: ApiError,
) -> ApiError {
    let outcome = if matches!(error.status, 401 | 403) {
        AuditOutcome::Denied(error.code)
    } else {
        AuditOutcome::Rejected(error.code)
    };
    let origin = read_origin(gateway);
    let draft = gateway.draft(caller, &origin, entity, AuditAction::Read, operation, outcome);
    match gateway.audit_access_once(caller, draft).await {
        Ok(()) => error,
        Err(failure) => failure.into(),
    }
}

/// Audits a successful access that reached no entity actor, which would otherwise have audited it.
/// Must be called before the result is returned (AUD-1).
///
/// # Errors
///
/// Fails if the audit record cannot be written.
pub async fn audit_read_access(
    gateway: &Gateway,
    caller: &Caller,
    entity: EntityId,
    operation: &str,
) -> Result<(), SubmitError> {
    let draft = gateway.draft(
        caller,
        &read_origin(gateway),
        entity,
        AuditAction::Read,
        operation,
        AuditOutcome::Done,
    );
    gateway.audit_access_once(caller, draft).await
}

/// Audits a response that contains no patient data, such as a search without matches (AUD-1).
///
/// # Errors
///
/// Fails if the audit record cannot be written.
pub async fn audit_empty_result(
    gateway: &Gateway,
    caller: &Caller,
    entity: EntityId,
    operation: &str,
) -> Result<(), SubmitError> {
    let disclosure = Disclosure::new(gateway, caller, entity, operation).via("fhir");
    Box::pin(disclosure.release(())).await.map(Disclosed::into_inner)
}

/// Denies read access if the caller's purpose of use is not accepted or no policy allows it. The
/// denial is audited at `entity`.
///
/// # Errors
///
/// Fails if the purpose of use is not accepted, no policy allows the access or the store fails.
pub async fn check_purpose(
    gateway: &Gateway,
    caller: &Caller,
    entity: EntityId,
    operation: &str,
) -> Result<(), ApiError> {
    let is_allowed = gateway.is_allowed(caller, AuditAction::Read, &entity, operation)
        || gateway.is_own_record(caller, &entity, operation).await?;
    check_purpose_and(is_allowed, gateway, caller, entity, operation).await
}

/// Like `check_purpose`, but with a policy decision `is_allowed` that the caller obtained for an
/// action other than a read.
///
/// # Errors
///
/// Fails if the purpose of use is not accepted, no policy allows the access or the store fails.
pub async fn check_purpose_and(
    is_allowed: bool,
    gateway: &Gateway,
    caller: &Caller,
    entity: EntityId,
    operation: &str,
) -> Result<(), ApiError> {
    if actors_core::purpose::check(&caller.purpose).is_ok() {
        if is_allowed {
            return Ok(());
        }
        let error = ApiError::new(ErrorCode::AccessDenied, "no policy allows this");
        return Err(audit_failed_read(gateway, caller, entity, operation, error).await);
    }
    let reason = "the purpose of use is missing or not accepted";
    let error = ApiError::new(ErrorCode::PurposeRefused, reason);
    Err(audit_failed_read(gateway, caller, entity, operation, error).await)
}

/// Reads the current version of a resource, or the given one. A patient can also be identified by
/// record number.
///
/// # Errors
/// Fails with 404 or 410 as specified by FHIR, and with `MED-PAT-002` if a record number belongs to
/// several patients. All failures are audited.
pub async fn read(
    gateway: &Gateway,
    caller: &Caller,
    mut key: ResourceKey,
    version: Option<u64>,
) -> Result<FoundResource, ApiError> {
    let scopes = Scopes::of(gateway, caller);
    scopes.require(&key.resource_type, READ).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let tenant = &gateway.tenant;
    let mut owner = resource_index::owner(&*snapshot, tenant, &key.resource_type, &key.id).await?;
    if key.resource_type == "Patient" && owner.is_none() {
        key.id = match resolve_patient_name(gateway, &*snapshot, &key.id).await? {
            NameMatch::Found(patient) | NameMatch::NotFound(patient) => patient.key().to_owned(),
            NameMatch::Several(one) => {
                let (entity, operation) = (one, "fhir-read Patient");
                check_purpose(gateway, caller, entity.clone(), operation).await?;
                let error = ApiError::new(ErrorCode::PatientAmbiguous, AMBIGUOUS_IDENTIFIER);
                return Err(audit_failed_read(gateway, caller, entity, operation, error).await);
            }
        };
        owner = resource_index::owner(&*snapshot, tenant, &key.resource_type, &key.id).await?;
    }
    if let Some(owner) = &owner
        && let Err(error) =
            resource_index::check_unshared(&*snapshot, tenant, (&key.resource_type, &key.id)).await
    {
        let (entity, operation) = (owner.entity.clone(), "fhir-read Observation");
        check_purpose(gateway, caller, entity.clone(), operation).await?;
        return Err(audit_failed_read(gateway, caller, entity, operation, error).await);
    }
    let former = match (&owner, version) {
        (Some(owner), Some(version)) => {
            versions::former_owner_of(&*snapshot, &owner.entity, &key, version).await?
        }
        _ => None,
    };
    drop(snapshot);
    if key.resource_type == "Patient" && owner.is_none() {
        let record = gateway.patient(&key.id);
        let current = read_person(gateway, caller, key, version).await?;
        return scopes.check(&record, &current.resource, READ).await.map(|()| current);
    }
    let Some(owner) = owner else {
        if key.resource_type == audit_log::AUDIT_EVENT
            && version.is_none_or(|version| version == 1)
            && let Some(event) = Box::pin(audit_log::read_event(gateway, caller, &key.id)).await?
        {
            let log = gateway.facility("audit");
            return scopes.check(&log, &event.resource, READ).await.map(|()| event);
        }
        let entity = gateway.directory(&key.resource_type);
        let operation = format!("fhir-read {}", key.resource_type);
        check_purpose(gateway, caller, entity.clone(), &operation).await?;
        let error = ApiError::new(ErrorCode::FhirNotFound, "there is no such resource");
        return Err(audit_failed_read(gateway, caller, entity, &operation, error).await);
    };
    check_read(gateway, caller, &owner.entity, &key, version).await?;
    if let Some(former) = &former {
        check_read(gateway, caller, former, &key, version).await?;
    }
    let owner = former.unwrap_or(owner.entity);
    let current = stored_version(gateway, &owner, &key, version).await?;
    scopes.check(&owner, &current.resource, READ).await?;
    let resource = guard::disclose(gateway, caller, &owner, &key, current.resource).await?;
    let missing = || ApiError::new(ErrorCode::FhirNotFound, "there is no such resource");
    let resource = stored::for_purpose(resource.ok_or_else(missing)?, &caller.purpose);
    Ok(FoundResource { resource, ..current })
}

/// Checks read access to a resource with its owner, including whether the patient withholds it from
/// the caller.
///
/// # Errors
/// Fails if the resource may not be read. Returns 404 if the caller may not know that it exists.
pub(crate) async fn check_read(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    version: Option<u64>,
) -> Result<(), ApiError> {
    let missing = || ApiError::new(ErrorCode::FhirNotFound, "there is no such resource");
    match authorise_at_owner(gateway, caller, owner, key, version).await {
        Ok(()) => {}
        // If the caller may not know of the patient, the resource's existence must not be revealed
        // either.
        Err(SubmitError::Rejected(refused)) if refused.code == ErrorCode::PatientUnknown => {
            return Err(missing());
        }
        Err(SubmitError::Rejected(refused))
            if refused.code == ErrorCode::FhirGone && version.is_none() =>
        {
            // The owner reports the resource as deleted, but another interface may have recreated
            // it, so check the store.
            let snapshot = gateway.runtime.snapshot().await?;
            let ResourceKey { resource_type, id } = key;
            let newest = query::resource(&*snapshot, owner, resource_type, id, None).await?;
            let Some(newest) = newest.filter(|newest| !newest.meta.deleted) else {
                return Err(ApiError::new(refused.code, refused.reason));
            };
            authorise_at_owner(gateway, caller, owner, key, Some(newest.meta.version)).await?;
        }
        Err(error) => return Err(error.into()),
    }
    let is_patients = owner.kind() == EntityKind::Patient;
    if is_patients && gateway.withheld(caller, owner).await?.hides(key) {
        return Err(missing());
    }
    Ok(())
}

/// Sends the read to the owner, which authorises and audits the access.
pub(crate) async fn authorise_at_owner(
    gateway: &Gateway,
    caller: &Caller,
    owner: &EntityId,
    key: &ResourceKey,
    version: Option<u64>,
) -> Result<(), SubmitError> {
    let (entity, key) = (owner.clone(), key.clone());
    match owner.kind() {
        EntityKind::Patient => {
            use actors_patient::command::{Command, Read};
            let read = match version {
                Some(version) => Read::ResourceVersion(key, version),
                // An observation that was not received as FHIR is in the store but not in the
                // entity's state.
                None => Read::Resource(key),
            };
            gateway.ask::<Patient>(caller, entity, Command::Read(read)).await.map(|_| ())
        }
        EntityKind::Device => {
            use actors_device::command::{Command, Read};
            let read = match version {
                Some(version) => Read::ResourceVersion(key, version),
                None => Read::Resource(key),
            };
            gateway.ask::<Device>(caller, entity, Command::Read(read)).await.map(|_| ())
        }
        EntityKind::Facility => {
            use actors_facility::command::{Command, Read};
            let read = match version {
                Some(version) => Read::ResourceVersion(key, version),
                None => Read::Resource(key),
            };
            gateway.ask::<Facility>(caller, entity, Command::Read(read)).await.map(|_| ())
        }
    }
}

/// Reads a stored version. Must be called after the access has been audited.
///
/// # Errors
///
/// Fails if the version is not found, is deleted or cannot be read.
pub async fn stored_version(
    gateway: &Gateway,
    owner: &EntityId,
    key: &ResourceKey,
    version: Option<u64>,
) -> Result<FoundResource, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let found = query::resource(&*snapshot, owner, &key.resource_type, &key.id, version).await?;
    let Some(found) = found else {
        return Err(ApiError::new(ErrorCode::FhirNotFound, "there is no such resource or version"));
    };
    let Some(resource) = stored::to_client_json(&found, owner)? else {
        return Err(ApiError::new(ErrorCode::FhirGone, "the resource was deleted"));
    };
    let (number, updated_at) = (found.meta.version, found.meta.updated_at);
    let current = FoundResource { resource, version: number, updated_at };
    if version.is_none() && key.resource_type == "Patient" {
        return patient_overlay::with_current_demographics(gateway, &*snapshot, owner, current)
            .await;
    }
    Ok(current)
}

/// Reads a patient who has no stored Patient resource, because they were registered through HL7 v2
/// or only referenced. Any patient with stored results has a Patient, even if it contains only an
/// identifier, so that the subject reference resolves.
async fn read_person(
    gateway: &Gateway,
    caller: &Caller,
    key: ResourceKey,
    version: Option<u64>,
) -> Result<FoundResource, ApiError> {
    use actors_patient::command::{Command, Read, Reply};
    let (entity, read) = (gateway.patient(&key.id), Command::Read(Read::State));
    let (Reply::State(state), sequence) =
        gateway.ask_via::<Patient>(caller, "fhir", entity, read).await?
    else {
        return Ok(unexpected()?);
    };
    if state.registration == Registration::Unknown {
        return Err(ApiError::new(ErrorCode::PatientUnknown, "there is no such patient"));
    }
    if version.is_some_and(|version| version != sequence) {
        return Err(ApiError::new(ErrorCode::FhirNotFound, "there is no such version"));
    }
    let known = identity::knowledge(gateway).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let updated_at = last_recorded_at(&*snapshot, &gateway.patient(&key.id)).await?;
    Ok(person(&key.id, &state, sequence, updated_at, &known.authorities))
}

/// Renders a patient record as a Patient resource, with assigning authorities given as URIs.
pub fn person(
    key: &str,
    state: &PatientState,
    sequence: u64,
    updated_at: Timestamp,
    known: &Authorities,
) -> FoundResource {
    let version = ResourceVersion { number: sequence, updated_at };
    let mut demographics = state.demographics.clone();
    identifier::name_by_uri(known, &mut demographics.identifiers);
    let mut resource = render_patient(key, &demographics, version);
    if let (Some((into, _)), Some(map)) = (&state.merged_into, resource.as_object_mut()) {
        let other = json!({ "reference": format!("Patient/{}", into.key()) });
        map.insert("link".to_owned(), json!([{ "other": other, "type": "replaced-by" }]));
    }
    FoundResource { resource, version: sequence, updated_at }
}

/// Returns the time of the latest journal record of a patient. This is when the version shown by
/// the Patient resource was created, regardless of the timestamps in messages.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn last_recorded_at(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
) -> Result<Timestamp, SubmitError> {
    let journal = keys::journal_from(entity_ref(patient), 1);
    let page = snapshot.range(RangeQuery::backward(journal, 1)).await?;
    let Some((_, newest)) = page.items.first() else {
        return Ok(Timestamp::from_unix_micros(0));
    };
    let newest = decode_record(&blob::unpack(snapshot, newest).await?);
    newest
        .map(|record| record.recorded_at)
        .map_err(|error| SubmitError::Damaged { place: error.to_string() })
}

/// Returns whether the client already has this version, according to `If-None-Match` or, if that is
/// absent, `If-Modified-Since` (RFC 9110 section 13.2.2).
pub fn is_not_modified(current: &FoundResource, tag: Option<&str>, since: Option<&str>) -> bool {
    if let Some(tags) = tag {
        return tags.split(',').any(|tag| {
            tag.trim() == "*" || etag::parse(tag).is_some_and(|version| version == current.version)
        });
    }
    // An HTTP header uses the RFC 2822 date format, and a bundle entry uses RFC 3339.
    let since = since.and_then(|text| {
        DateTime::parse_from_rfc2822(text).or_else(|_| DateTime::parse_from_rfc3339(text)).ok()
    });
    // `Last-Modified` has a resolution of one second.
    let second = |at: Timestamp| at.unix_micros().div_euclid(1_000_000);
    since.is_some_and(|since| second(current.updated_at) <= since.timestamp())
}
