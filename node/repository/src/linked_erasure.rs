//! Erasure of a patient from the versions of resources that are stored outside the patient's
//! record.

use actors_patient::State;
use actors_runtime::SubmitError;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot};
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::clinical::{ResourceKey, ResourceMeta};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::phi::Phi;
use schema_wire::journal::{StoredBody, StoredResource};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::linked::patients::{self, Names, Patients};
use crate::linked::rows::{self, Versions};
use crate::linked::{BINARY, home, mentions, messages, redact};
use crate::linked_reindex::index_references;
use crate::stored;
use crate::write::deletion::plan_delete;
use crate::write::filing;

/// A resource version from which a patient must be removed.
#[derive(Clone, Serialize, Deserialize)]
pub struct Target {
    /// The type and id of the resource.
    pub key: ResourceKey,
    version: u64,
    /// The references and identifiers by which the version refers to the patient.
    pub names: Names,
    /// Whether the version concerns only this patient.
    is_sole: bool,
    /// The key of the other patient whose record stores the version, if any.
    record: Option<String>,
}

impl Target {
    /// Returns the target for erasing `patient` from a version. Returns `None` for a Binary that
    /// also belongs to another patient, because its content cannot be split.
    pub fn of(
        holder: &EntityId,
        stored: &StoredResource,
        patients: &Patients,
        patient: &EntityId,
    ) -> Option<Self> {
        let (key, version) = (stored.meta.key.clone(), stored.meta.version);
        let record = (holder.kind() == EntityKind::Patient).then(|| holder.key().to_owned());
        let names = patients.known.get(patient)?.clone();
        let is_sole = record.is_none() && patients.sole().is_some();
        let can_be_removed = is_sole || key.resource_type != BINARY;
        can_be_removed.then_some(Self { key, version, names, is_sole, record })
    }
}

/// The data about a patient that is stored outside the patient's record.
#[derive(Default)]
pub struct ExternalPatientData {
    /// The resource versions from which the patient must be removed.
    pub targets: Vec<Target>,
    /// The Binary resources that also belong to another patient.
    pub shared: Vec<String>,
    /// Whether a resource now in the patient's record arrived in a message about several patients.
    pub has_shared_message: bool,
}

/// Finds the patient's data outside the patient records and in the records of other patients. The
/// patient's record must still exist, because resources may refer to the patient by identifier.
///
/// # Errors
///
/// Fails if the references cannot be indexed, a Binary cannot be refiled or the store cannot be
/// read.
pub async fn find(
    gateway: &Gateway,
    patient: &EntityId,
    state: &State,
) -> Result<ExternalPatientData, ApiError> {
    Box::pin(index_references(gateway)).await?;
    // First move each Binary to its correct owner. A Binary whose document was moved to another
    // record must follow it, so that it is not destroyed with this record.
    for key in state.resources.keys().filter(|key| key.resource_type == BINARY) {
        filing::file(gateway, &filing::node(), key).await?;
    }
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let identifiers = state.demographics.identifiers.iter().map(|one| one.value.expose().as_str());
    let mut words: Vec<&str> = identifiers.chain([patient.key()]).collect();
    let mut places = mentions::resources_mentioning(gateway, &snapshot, &words).await?;
    places.retain(|(record, _)| record != patient);
    for key in rows::outside(gateway, &snapshot).await? {
        places.insert((home(gateway, &key), key));
    }
    // Every absolute reference to a patient contains this substring.
    words.push("/Patient/");
    let mut found = ExternalPatientData::default();
    for (holder, key) in places {
        let mut versions = Versions::of(&holder, &key);
        while let Some(stored) = versions.next(&snapshot).await? {
            let Some(body) = stored::json(&stored) else { continue };
            let is_candidate = key.resource_type == BINARY
                || has_any(&stored, &words)
                || !patients::sources(&body).is_empty();
            if !is_candidate {
                continue;
            }
            let patients = patients::at(gateway, &snapshot, &holder, &body).await?;
            match Target::of(&holder, &stored, &patients, patient) {
                Some(target) => found.targets.push(target),
                None if patients.known.contains_key(patient) => {
                    found.shared.push(format!("{BINARY}/{}", key.id));
                }
                None => {}
            }
        }
        tokio::task::yield_now().await;
    }
    found.shared.dedup();
    let shared = KeyRange::prefix(&messages::shared_prefix(patient).finish());
    let shared = snapshot.range(RangeQuery::forward(shared, 1)).await.map_err(SubmitError::from)?;
    found.has_shared_message = !shared.items.is_empty();
    Ok(found)
}

fn has_any(stored: &StoredResource, words: &[&str]) -> bool {
    let StoredBody::Json(body) = &stored.body else { return false };
    let text = String::from_utf8_lossy(body.expose());
    // Search for the JSON-escaped form of each string.
    words.iter().any(|word| text.contains(Value::from(*word).to_string().trim_matches('"')))
}

/// Removes the patient from a version and destroys the version's source message. Returns false if
/// the message must be retained because it also contained other patients' resources. Idempotent.
///
/// # Errors
///
/// Fails if the version cannot be read or the redaction cannot be committed.
pub async fn erase(
    gateway: &Gateway,
    patient: &EntityId,
    target: &Target,
) -> Result<bool, ApiError> {
    let Target { key, version, names, is_sole, record } = target;
    let home = record.as_ref().map_or_else(|| home(gateway, key), |other| gateway.patient(other));
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let stored = rows::version(&snapshot, &home, key, Some(*version)).await?;
    let Some((body, stored)) = stored.and_then(|one| Some((stored::json(&one)?, one))) else {
        return Ok(true);
    };
    let rest = match is_sole {
        true => json!({ "resourceType": key.resource_type, "id": key.id }),
        false => redact::without(body.clone(), names),
    };
    let latest = rows::version(&snapshot, &home, key, None).await?;
    if latest.is_some_and(|latest| latest.meta.version == *version) {
        // Write a new version, so that the search index, the lake and subscribers are updated too.
        let exchange = filing::exchange(gateway, &filing::node());
        let operation = format!("fhir-redact {}", key.resource_type);
        if *is_sole {
            let planned =
                Box::pin(plan_delete(&exchange, &snapshot, 0, key.clone(), Some(*version))).await?;
            filing::commit(&exchange, &operation, planned.into_iter().collect()).await?;
        } else {
            filing::rewrite(&exchange, &operation, rest.clone(), *version).await?;
        }
    }
    let mut before = rows::removal(&home, &stored);
    let removal = if record.is_some() {
        // Keep the archived source message, because it belongs to the other patient's record.
        before.extend(mentions::removal(&home, &body, &rest));
        None
    } else {
        message_removal(gateway, &snapshot, &home, &stored.meta, patient).await?
    };
    let is_complete = removal.is_some();
    before.extend(removal.into_iter().flatten());
    let body = StoredBody::Json(Phi::new(rest.to_string().into_bytes()));
    rows::put(gateway, &home, &StoredResource { meta: stored.meta, body }, before).await?;
    Ok(is_complete)
}

/// Returns the mutations that remove the source message of a version, or `None` if the message must
/// be retained.
async fn message_removal(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    home: &EntityId,
    meta: &ResourceMeta,
    patient: &EntityId,
) -> Result<Option<Vec<Mutation>>, SubmitError> {
    Ok(match messages::of_version(gateway, snapshot, home, meta, patient).await? {
        Some(message) => message.is_exclusive.then_some(message.removal),
        None => Some(Vec::new()),
    })
}
