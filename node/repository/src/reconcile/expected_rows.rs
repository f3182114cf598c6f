//! The index rows that one resource or patient must have, compared with the store at one snapshot.
//! Index rows are written in the commit of their resource, so such a comparison is exact.

use actors_patient::{Patient, search_index as people};
use actors_runtime::resource_index::search_index_key;
use actors_runtime::scan::{self, SearchRow};
use actors_runtime::{SubmitError, load, query};
use actors_store::{Mutation, Snapshot};
use bytes::Bytes;
use futures::future::try_join_all;
use node_gateway::context::Gateway;
use node_gateway::limits::RECONCILE_ROWS_AT_ONCE;
use node_gateway::resource_index;
use schema_types::clinical::{Observation, ResourceKey};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;
use schema_wire::journal::StoredBody;

use super::Kind;
use crate::read::current;
use crate::reindex::search_index_rows;
use crate::search_index;

const OBSERVATION: &str = "Observation";

/// The item to compare.
pub(super) enum Subject<'a> {
    /// The latest version of a stored resource.
    Resource(&'a EntityId, &'a ResourceKey),
    /// An observation that is stored as an event, with the time and sequence number of its journal
    /// row.
    Observation(&'a EntityId, &'a Observation, (Timestamp, u64)),
    /// The demographics of a patient.
    Person(&'a Gateway, &'a EntityId),
    /// A row of the search index, which must belong to a resource.
    Row(&'a Bytes, &'a SearchRow),
}

/// The result of a comparison.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) checked: u64,
    /// Each difference with the change that repairs it.
    pub(super) repairs: Vec<(Kind, Mutation)>,
}

impl Outcome {
    /// Checks that the rows exist, and adds a repair with an empty value for each missing row.
    async fn expect(
        &mut self,
        snapshot: &dyn Snapshot,
        keys: Vec<Bytes>,
    ) -> Result<(), SubmitError> {
        for keys in keys.chunks(RECONCILE_ROWS_AT_ONCE) {
            let values = try_join_all(keys.iter().map(|key| snapshot.get(key))).await?;
            for (key, value) in keys.iter().zip(values) {
                self.checked += 1;
                if value.is_none() {
                    self.repairs.push((Kind::Missing, Mutation::set(key.clone(), Bytes::new())));
                }
            }
        }
        Ok(())
    }
}

/// Returns the key of a single-row mutation.
pub(super) fn key_of(mutation: &Mutation) -> Option<Bytes> {
    if let Mutation::Set { key, .. } | Mutation::Clear { key } = mutation {
        return Some(key.clone());
    }
    None
}

impl Subject<'_> {
    /// Returns the object name under which the subject's differences are reported.
    pub(super) fn object(&self) -> &str {
        match self {
            Self::Resource(_, key) => &key.resource_type,
            Self::Observation(..) => OBSERVATION,
            Self::Person(..) => "Patient",
            Self::Row(..) => "rows without a resource",
        }
    }

    pub(super) async fn compare(&self, snapshot: &dyn Snapshot) -> Result<Outcome, SubmitError> {
        let mut outcome = Outcome::default();
        match *self {
            Self::Resource(owner, key) => resource(snapshot, owner, key, &mut outcome).await?,
            Self::Observation(owner, one, row) => {
                observation(snapshot, owner, one, row, &mut outcome).await?;
            }
            Self::Person(gateway, patient) => {
                let keys = Box::pin(person_rows(gateway, snapshot, patient)).await?;
                outcome.expect(snapshot, keys).await?;
            }
            Self::Row(key, row) => {
                let types = query::types_of_entity(snapshot, &row.owner).await?;
                let is_orphan = owning_type(snapshot, row, &types).await?.is_none();
                if is_orphan && snapshot.get(key).await?.is_some() {
                    outcome.repairs.push((Kind::Surplus, Mutation::clear(key.clone())));
                }
            }
        }
        Ok(outcome)
    }
}

/// Returns the first of `types` for which the row's owner has a resource with the row's id. Rows of
/// earlier versions are not surplus, because a search checks every candidate against the resource.
pub(super) async fn owning_type(
    snapshot: &dyn Snapshot,
    row: &SearchRow,
    types: &[String],
) -> Result<Option<String>, SubmitError> {
    if row.id == row.owner.key() && scan::has_journal(snapshot, &row.owner).await? {
        return Ok(Some("Patient".to_owned()));
    }
    for resource_type in types {
        let is_observation = resource_type == OBSERVATION;
        let pointer = scan::resource_key(&row.owner, resource_type, &row.id);
        // Deleting an observation that arrived as an event leaves its index row for `code` behind,
        // so a deleted Observation still counts as existing.
        let exists = is_observation && snapshot.get(&pointer).await?.is_some()
            || query::resource(snapshot, &row.owner, resource_type, &row.id, None)
                .await?
                .is_some_and(|latest| is_observation || !latest.meta.deleted);
        if exists {
            return Ok(Some(resource_type.clone()));
        }
    }
    Ok(None)
}

/// Returns the index rows that a patient must have. The Patient resource and the demographics share
/// these rows, and an update of either can clear them. Only the rows needed by the patient's
/// current representation are therefore certain to exist.
async fn person_rows(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    patient: &EntityId,
) -> Result<Vec<Bytes>, SubmitError> {
    let state = load::load::<Patient>(snapshot, patient).await?.state;
    let rows = people::rows(&state.demographics);
    let mut keys: Vec<Bytes> = rows.iter().map(|row| search_index_key(patient, row)).collect();
    let id = patient.key();
    let Some(stored) = query::resource(snapshot, patient, "Patient", id, None).await? else {
        return Ok(keys);
    };
    keys.extend(search_index_rows(patient, &stored)?);
    let gateway = gateway.of_tenant(patient.tenant());
    let rendered = current::current(&gateway, snapshot, patient, ("Patient", id)).await;
    let rendered = rendered.map_err(|error| match error.code == ErrorCode::DataDamaged {
        true => SubmitError::Damaged { place: "Patient resource".to_owned() },
        false => SubmitError::Overloaded { what: "reading a patient", retry_after_ms: 0 },
    })?;
    let mut needed =
        rendered.map(|rendered| search_index::rows(patient, &rendered)).unwrap_or_default();
    keys.retain(|key| needed.remove(key));
    Ok(keys)
}

async fn resource(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    key: &ResourceKey,
    outcome: &mut Outcome,
) -> Result<(), SubmitError> {
    let ResourceKey { resource_type, id } = key;
    let Some(latest) = query::resource(snapshot, owner, resource_type, id, None).await? else {
        return Ok(());
    };
    if latest.meta.deleted {
        return Ok(());
    }
    let mut keys = vec![scan::resource_key(owner, resource_type, id)];
    if matches!(latest.body, StoredBody::Json(_)) {
        keys.extend(key_of(&scan::version_row(owner, &latest.meta)));
        if resource_type != "Patient" {
            keys.extend(search_index_rows(owner, &latest)?);
        }
        let listed = resource_index::owner(snapshot, owner.tenant(), resource_type, id).await?;
        let kind = match listed.filter(|listed| listed.by_fhir).map(|listed| listed.entity) {
            None => Some(Kind::Missing),
            Some(other) if other == *owner => None,
            Some(other) => {
                let theirs = query::resource(snapshot, &other, resource_type, id, None).await?;
                theirs.is_none_or(|theirs| theirs.meta.deleted).then_some(Kind::Stale)
            }
        };
        outcome.checked += 1;
        outcome.repairs.extend(
            kind.map(|kind| (kind, resource_index::owner_row(owner, resource_type, id, true).0)),
        );
    }
    outcome.expect(snapshot, keys).await
}

async fn observation(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    observation: &Observation,
    (recorded_at, sequence): (Timestamp, u64),
    outcome: &mut Outcome,
) -> Result<(), SubmitError> {
    let id = observation.id.as_str();
    let pointer = scan::resource_key(owner, OBSERVATION, id);
    let value = snapshot.get(&pointer).await?;
    let latest = value.as_ref().and_then(|value| <[u8; 8]>::try_from(&value[..]).ok());
    let latest = latest.map(u64::from_be_bytes);
    if latest > Some(sequence) {
        return Ok(());
    }
    let by_time = key_of(&scan::observation_row(owner, id, recorded_at, sequence));
    let by_code = search_index_key(owner, &people::by_code(observation));
    let mut rows = Outcome::default();
    rows.expect(snapshot, [by_code].into_iter().chain(by_time.clone()).collect()).await?;
    outcome.checked += rows.checked + 1;
    if latest == Some(sequence) && rows.repairs.is_empty() {
        return Ok(());
    }
    if !scan::has_journal(snapshot, owner).await? {
        // The record was erased after its journal was read.
        return Ok(());
    }
    let stored = query::resource(snapshot, owner, OBSERVATION, id, None).await?;
    if let Some(meta) = stored.as_ref().map(|stored| &stored.meta) {
        let is_event =
            matches!(&stored, Some(one) if matches!(one.body, StoredBody::Observation(_)));
        if !is_event && meta.version >= sequence {
            // A FHIR update or delete has replaced the observation.
            return Ok(());
        }
        // The backfill of data from earlier releases indexes the observation by version instead of
        // by time, so accept that row too.
        let by_version = key_of(&scan::version_row(owner, meta)).unwrap_or_default();
        if is_event && snapshot.get(&by_version).await?.is_some() {
            rows.repairs.retain(|(_, repair)| key_of(repair) != by_time);
        }
    }
    if latest != Some(sequence) {
        let kind = if value.is_some() { Kind::Stale } else { Kind::Missing };
        outcome.repairs.push((kind, Mutation::set(pointer, sequence.to_be_bytes().to_vec())));
    }
    outcome.repairs.append(&mut rows.repairs);
    Ok(())
}
