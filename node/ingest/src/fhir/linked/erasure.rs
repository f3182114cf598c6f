//! Erasure of a patient from the versions of resources that are stored outside her record.

use actors_patient::State;
use actors_runtime::SubmitError;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot};
use schema_types::clinical::{ResourceKey, ResourceMeta};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::phi::Phi;
use schema_wire::journal::{StoredBody, StoredResource};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::patients::{self, Names, Patients};
use super::rows::{self, Versions};
use super::{BINARY, filing, home, mentions, messages, migration, redact};
use crate::error::ApiError;
use crate::fhir::plan::plan_delete;
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::fhir::stored;
use crate::gateway::Gateway;

/// A version from which a patient must be removed.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Target {
    pub(crate) key: ResourceKey,
    version: u64,
    pub(super) names: Names,
    /// Whether the version concerns nobody else.
    is_sole: bool,
    /// The key of the other patient whose record stores it.
    record: Option<String>,
}

impl Target {
    /// The target in a version for one of its patients; `None` for a Binary that is also another
    /// patient's, because its content cannot be divided.
    pub(super) fn of(
        (holder, stored): (&EntityId, &StoredResource),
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

/// What is stored about a patient outside her record.
#[derive(Default)]
pub(crate) struct Found {
    pub(crate) targets: Vec<Target>,
    /// The Binary resources that are also another patient's.
    pub(crate) shared: Vec<String>,
    /// Whether a message about several patients brought a resource that is now in her record.
    pub(crate) has_shared_message: bool,
}

/// Searches the resources outside the records and in those of other patients. The record must still
/// exist, because resources may name the patient by her identifiers.
pub(crate) async fn find(
    gateway: &Gateway,
    (patient, state): (&EntityId, &State),
) -> Result<Found, ApiError> {
    Box::pin(migration::index_references(gateway)).await?;
    // A Binary whose document was moved to another record must not be destroyed with this one.
    for key in state.resources.keys().filter(|key| key.resource_type == BINARY) {
        filing::file(gateway, &filing::node(), key).await?;
    }
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let identifiers = state.demographics.identifiers.iter().map(|one| one.value.expose().as_str());
    let mut words: Vec<&str> = identifiers.chain([patient.key()]).collect();
    let mut places = mentions::naming(gateway, &snapshot, &words).await?;
    places.retain(|(record, _)| record != patient);
    for key in rows::outside(gateway, &snapshot).await? {
        places.insert((home(gateway, &key), key));
    }
    // This is part of every absolute reference to a patient.
    words.push("/Patient/");
    let mut found = Found::default();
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
            let patients = patients::at(gateway, &snapshot, (&holder, &body)).await?;
            match Target::of((&holder, &stored), &patients, patient) {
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
    // As the words are written in JSON.
    words.iter().any(|word| text.contains(Value::from(*word).to_string().trim_matches('"')))
}

/// Removes the patient from a version and destroys the message that brought it. Returns false if
/// that message remains because it brought other patients' resources too. Can be repeated.
pub(crate) async fn erase(
    gateway: &Gateway,
    patient: &EntityId,
    target: &Target,
) -> Result<bool, ApiError> {
    let Target { key, version, names, is_sole, record } = target;
    let home = record.as_ref().map_or_else(|| home(gateway, key), |other| gateway.patient(other));
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let stored = rows::version(&snapshot, (&home, key), Some(*version)).await?;
    let Some((body, stored)) = stored.and_then(|one| Some((stored::json(&one)?, one))) else {
        return Ok(true);
    };
    let rest = match is_sole {
        true => json!({ "resourceType": key.resource_type, "id": key.id }),
        false => redact::without(body.clone(), names),
    };
    let latest = rows::version(&snapshot, (&home, key), None).await?;
    if latest.is_some_and(|latest| latest.meta.version == *version) {
        // A new version updates the search index, the lake and subscribers.
        let exchange = filing::exchange(gateway, &filing::node());
        let operation = format!("fhir-redact {}", key.resource_type);
        if *is_sole {
            let wanted = (0, key.clone());
            let planned =
                Box::pin(plan_delete(&exchange, &snapshot, wanted, Some(*version))).await?;
            filing::commit(&exchange, &operation, planned.into_iter().collect()).await?;
        } else {
            filing::rewrite(&exchange, &operation, (rest.clone(), *version)).await?;
        }
    }
    let mut before = rows::removal(&home, &stored);
    let removal = if record.is_some() {
        // The message stays with the other patient's record.
        before.extend(mentions::removal(&home, (&body, &rest)));
        None
    } else {
        message_removal(gateway, &snapshot, (&home, &stored.meta), patient).await?
    };
    let is_complete = removal.is_some();
    before.extend(removal.into_iter().flatten());
    let body = StoredBody::Json(Phi::new(rest.to_string().into_bytes()));
    rows::put(gateway, (&home, &StoredResource { meta: stored.meta, body }), before).await?;
    Ok(is_complete)
}

/// The mutations that remove the message behind a version; `None` if it must remain.
async fn message_removal(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    version: (&EntityId, &ResourceMeta),
    patient: &EntityId,
) -> Result<Option<Vec<Mutation>>, SubmitError> {
    Ok(match messages::of_version(gateway, snapshot, version, patient).await? {
        Some(message) => message.is_exclusive.then_some(message.removal),
        None => Some(Vec::new()),
    })
}
