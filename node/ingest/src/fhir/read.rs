//! Reading one resource or one version of it: audited at its owner first, then read from what is
//! durable (AUD-1, ACK-1).

use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_runtime::{SubmitError, blob, entity_ref, query};
use actors_store::{RangeQuery, Snapshot, keys};
use schema_fhir::render::{ResourceVersion, render_patient};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, EntityKind, MessageDigest, SourceId};
use schema_types::patient::{PatientState, Registration};
use schema_types::time::Timestamp;
use schema_wire::journal::decode_record;
use serde_json::{Value, json};

use super::guard;
use super::identified;
use super::index;
use super::person_news;
use super::scopes::{READ, Scopes};
use super::search::audit_log;
use super::store::unexpected;
use super::{stored, versions};
use crate::disclosure::{Disclosed, Disclosure};
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway, Origin};
use crate::identity::{Authorities, NameMatch, SEVERAL, patient_named};

/// A resource to show.
#[derive(Debug)]
pub(crate) struct FoundResource {
    pub(crate) resource: Value,
    pub(crate) version: u64,
    pub(crate) updated_at: Timestamp,
}

/// The origin of a question at the FHIR interface.
pub(crate) fn question(gateway: &Gateway) -> Origin {
    Origin {
        source: SourceId::new("fhir"),
        command_id: CommandId::new(gateway.fresh_id()),
        content: MessageDigest::default(),
        message: None,
    }
}

/// Records an access that no entity judged, and gives the error back.
pub(crate) async fn refused(
    gateway: &Gateway,
    caller: &Caller,
    (entity, operation): (EntityId, &str),
    error: ApiError,
) -> ApiError {
    let outcome = if matches!(error.status, 401 | 403) {
        AuditOutcome::Denied(error.code)
    } else {
        AuditOutcome::Rejected(error.code)
    };
    let origin = question(gateway);
    let what = (AuditAction::Read, operation, outcome);
    let draft = gateway.draft(caller, &origin, entity, what);
    match gateway.record_look(caller, draft).await {
        Ok(()) => error,
        Err(failure) => failure.into(),
    }
}

/// Records an access that no entity judged, before its result is shown (AUD-1).
pub(crate) async fn accessed(
    gateway: &Gateway,
    caller: &Caller,
    (entity, operation): (EntityId, &str),
) -> Result<(), SubmitError> {
    let what = (AuditAction::Read, operation, AuditOutcome::Done);
    let draft = gateway.draft(caller, &question(gateway), entity, what);
    gateway.record_look(caller, draft).await
}

/// Records an answer that contains no patient's data, such as a search without matches (AUD-1).
pub(crate) async fn disclose_nobody(
    gateway: &Gateway,
    caller: &Caller,
    desk: (EntityId, &str),
) -> Result<(), SubmitError> {
    let disclosure = Disclosure::new(gateway, caller, desk).via("fhir");
    Box::pin(disclosure.release(())).await.map(Disclosed::into_inner)
}

/// Refuses a caller without an accepted purpose; the refusal is audited at `entity`.
pub(crate) async fn check_purpose(
    gateway: &Gateway,
    caller: &Caller,
    (entity, operation): (EntityId, &str),
) -> Result<(), ApiError> {
    let is_allowed = gateway.is_allowed(caller, AuditAction::Read, (&entity, operation))
        || gateway.is_own_record(caller, (&entity, operation)).await?;
    check_purpose_and(is_allowed, gateway, caller, (entity, operation)).await
}

/// The same where policies were asked for something else than a look.
pub(crate) async fn check_purpose_and(
    is_allowed: bool,
    gateway: &Gateway,
    caller: &Caller,
    (entity, operation): (EntityId, &str),
) -> Result<(), ApiError> {
    if actors_core::purpose::check(&caller.purpose).is_ok() {
        if is_allowed {
            return Ok(());
        }
        let error = ApiError::new(ErrorCode::AccessDenied, "no policy allows this");
        return Err(refused(gateway, caller, (entity, operation), error).await);
    }
    let reason = "the purpose of use is missing or not accepted";
    let error = ApiError::new(ErrorCode::PurposeRefused, reason);
    Err(refused(gateway, caller, (entity, operation), error).await)
}

/// Reads the current version, or the one named. A patient can be named by record number too.
///
/// # Errors
/// 404 and 410 as FHIR has them; `MED-PAT-002` for a number of several people. All are audited.
pub(crate) async fn read(
    gateway: &Gateway,
    caller: &Caller,
    mut key: ResourceKey,
    version: Option<u64>,
) -> Result<FoundResource, ApiError> {
    let scopes = Scopes::of(gateway, caller);
    scopes.require(&key.resource_type, READ).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let tenant = &gateway.tenant;
    let mut owner = index::owner(&*snapshot, tenant, &key.resource_type, &key.id).await?;
    if key.resource_type == "Patient" && owner.is_none() {
        key.id = match patient_named(gateway, &*snapshot, &key.id).await? {
            NameMatch::Somebody(patient) | NameMatch::Nobody(patient) => patient.key().to_owned(),
            NameMatch::Several(one) => {
                let place = (one, "fhir-read Patient");
                check_purpose(gateway, caller, place.clone()).await?;
                let error = ApiError::new(ErrorCode::PatientAmbiguous, SEVERAL);
                return Err(refused(gateway, caller, place, error).await);
            }
        };
        owner = index::owner(&*snapshot, tenant, &key.resource_type, &key.id).await?;
    }
    if let Some(owner) = &owner
        && let Err(error) =
            index::check_unshared(&*snapshot, tenant, (&key.resource_type, &key.id)).await
    {
        let place = (owner.entity.clone(), "fhir-read Observation");
        check_purpose(gateway, caller, place.clone()).await?;
        return Err(refused(gateway, caller, place, error).await);
    }
    let former = match (&owner, version) {
        (Some(owner), Some(version)) => {
            versions::former_owner_of(&*snapshot, (&owner.entity, &key), version).await?
        }
        _ => None,
    };
    drop(snapshot);
    if key.resource_type == "Patient" && owner.is_none() {
        let record = gateway.patient(&key.id);
        let shown = read_person(gateway, caller, key, version).await?;
        return scopes.check((&record, &shown.resource), READ).await.map(|()| shown);
    }
    let Some(owner) = owner else {
        if key.resource_type == audit_log::AUDIT_EVENT
            && version.is_none_or(|version| version == 1)
            && let Some(event) = Box::pin(audit_log::read_event(gateway, caller, &key.id)).await?
        {
            let log = gateway.facility("audit");
            return scopes.check((&log, &event.resource), READ).await.map(|()| event);
        }
        let entity = gateway.directory(&key.resource_type);
        let operation = format!("fhir-read {}", key.resource_type);
        check_purpose(gateway, caller, (entity.clone(), &operation)).await?;
        let error = ApiError::new(ErrorCode::FhirNotFound, "there is no such resource");
        return Err(refused(gateway, caller, (entity, &operation), error).await);
    };
    check_read(gateway, caller, (&owner.entity, &key), version).await?;
    if let Some(former) = &former {
        check_read(gateway, caller, (former, &key), version).await?;
    }
    let owner = former.unwrap_or(owner.entity);
    let shown = stored_version(gateway, &owner, &key, version).await?;
    scopes.check((&owner, &shown.resource), READ).await?;
    let resource = guard::disclose((gateway, caller), (&owner, &key), shown.resource).await?;
    let missing = || ApiError::new(ErrorCode::FhirNotFound, "there is no such resource");
    let resource = stored::for_purpose(resource.ok_or_else(missing)?, &caller.purpose);
    Ok(FoundResource { resource, ..shown })
}

/// Asks the owner for a resource, and whether its patient keeps it from the caller.
///
/// # Errors
/// Why it may not be read; for who may not know of it there is none.
pub(super) async fn check_read(
    gateway: &Gateway,
    caller: &Caller,
    (owner, key): (&EntityId, &ResourceKey),
    version: Option<u64>,
) -> Result<(), ApiError> {
    let missing = || ApiError::new(ErrorCode::FhirNotFound, "there is no such resource");
    match ask(gateway, caller, (owner, key), version).await {
        Ok(()) => {}
        // Whose patient may not be known learns of no resource either.
        Err(SubmitError::Rejected(refused)) if refused.code == ErrorCode::PatientUnknown => {
            return Err(missing());
        }
        Err(SubmitError::Rejected(refused))
            if refused.code == ErrorCode::FhirGone && version.is_none() =>
        {
            // Another interface may have told of it again.
            let snapshot = gateway.runtime.snapshot().await?;
            let ResourceKey { resource_type, id } = key;
            let newest = query::resource(&*snapshot, owner, resource_type, id, None).await?;
            let Some(newest) = newest.filter(|newest| !newest.meta.deleted) else {
                return Err(ApiError::new(refused.code, refused.reason));
            };
            ask(gateway, caller, (owner, key), Some(newest.meta.version)).await?;
        }
        Err(error) => return Err(error.into()),
    }
    let is_patients = owner.kind() == EntityKind::Patient;
    if is_patients && gateway.withheld(caller, owner).await?.hides(key) {
        return Err(missing());
    }
    Ok(())
}

/// Asks the owner, which judges the access and has it audited.
pub(super) async fn ask(
    gateway: &Gateway,
    caller: &Caller,
    (owner, key): (&EntityId, &ResourceKey),
    version: Option<u64>,
) -> Result<(), SubmitError> {
    let (entity, key) = (owner.clone(), key.clone());
    match owner.kind() {
        EntityKind::Patient => {
            use actors_patient::command::{Command, Read};
            let read = match version {
                Some(version) => Read::ResourceVersion(key, version),
                // Of an observation that did not come as FHIR only the store knows.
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

/// The stored version, read after the access was audited.
pub(crate) async fn stored_version(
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
    let Some(resource) = stored::shown(&found, owner)? else {
        return Err(ApiError::new(ErrorCode::FhirGone, "the resource was deleted"));
    };
    let (number, updated_at) = (found.meta.version, found.meta.updated_at);
    let shown = FoundResource { resource, version: number, updated_at };
    if version.is_none() && key.resource_type == "Patient" {
        return person_news::as_known((gateway, &*snapshot), owner, shown).await;
    }
    Ok(shown)
}

/// A patient without a Patient resource: known by HL7 v2, or only referred to. Of whom results are
/// kept there is a Patient to follow their subject to, be it one with nothing but a number.
async fn read_person(
    gateway: &Gateway,
    caller: &Caller,
    key: ResourceKey,
    version: Option<u64>,
) -> Result<FoundResource, ApiError> {
    use actors_patient::command::{Command, Read, Reply};
    let (entity, read) = (gateway.patient(&key.id), Command::Read(Read::State));
    let (Reply::State(state), sequence) =
        gateway.ask_via::<Patient>((caller, "fhir"), entity, read).await?
    else {
        return Ok(unexpected()?);
    };
    if state.registration == Registration::Unknown {
        return Err(ApiError::new(ErrorCode::PatientUnknown, "there is no such patient"));
    }
    if version.is_some_and(|version| version != sequence) {
        return Err(ApiError::new(ErrorCode::FhirNotFound, "there is no such version"));
    }
    let known = gateway.registry.current(gateway).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let updated_at = learned_at(&*snapshot, &gateway.patient(&key.id)).await?;
    Ok(person(&key.id, &state, (sequence, updated_at), &known.authorities))
}

/// A person as a Patient resource, with the URIs of authorities.
pub(crate) fn person(
    key: &str,
    state: &PatientState,
    (sequence, updated_at): (u64, Timestamp),
    known: &Authorities,
) -> FoundResource {
    let version = ResourceVersion { number: sequence, updated_at };
    let mut demographics = state.demographics.clone();
    identified::name_by_uri(known, &mut demographics.identifiers);
    let mut resource = render_patient(key, &demographics, version);
    if let (Some((into, _)), Some(map)) = (&state.merged_into, resource.as_object_mut()) {
        let other = json!({ "reference": format!("Patient/{}", into.key()) });
        map.insert("link".to_owned(), json!([{ "other": other, "type": "replaced-by" }]));
    }
    FoundResource { resource, version: sequence, updated_at }
}

/// When something was last learned about a patient: that is when the version of the record began
/// which the Patient shows, whatever times messages state.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn learned_at(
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
