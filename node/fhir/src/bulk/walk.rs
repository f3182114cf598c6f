//! Iterates over all entities (owners) whose resources an export may contain, in an order that can
//! be resumed after an interruption.

use std::collections::{BTreeSet, VecDeque};

use actors_patient::Patient;
use actors_runtime::{SubmitError, load, query};
use bytes::Bytes;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::limits::MERGED_RECORDS_MAX;
use node_gateway::resource_index;
use node_repository::linked::key_of;
use node_repository::read::guard;
use node_repository::read::search::too_many;
use node_repository::{patient_reference, stored};
use schema_fhir::Reference;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};

use super::export_request::{ExportRequest, ExportScope};
use super::job::WalkPosition;
use super::limits::{ITERATION_OWNERS_MAX, MEMBERS_MAX};

/// A group of owners that are enumerated in the same way.
enum Stage {
    /// All entities of a kind.
    Known(EntityKind),
    /// An explicit list of entities.
    Named(Vec<EntityId>),
}

/// The iteration over all owners of an export.
pub(super) struct Walk(Vec<Stage>);

impl Walk {
    /// Determines the owners that a request selects.
    ///
    /// # Errors
    /// Returns `MED-PAT-002` if a reference matches several patients. Also fails if there are too
    /// many members.
    pub(super) async fn new(
        gateway: &Gateway,
        caller: &Caller,
        request: &ExportRequest,
    ) -> Result<Self, ApiError> {
        let mut stages = Vec::new();
        match &request.scope {
            ExportScope::System => {
                let kinds = [EntityKind::Facility, EntityKind::Device, EntityKind::Patient];
                return Ok(Self(kinds.map(Stage::Known).into()));
            }
            ExportScope::Patients if request.patients.is_empty() => {
                stages.push(Stage::Known(EntityKind::Patient));
            }
            ExportScope::Patients => {
                stages.push(Stage::Named(with_merged_records(gateway, &request.patients).await?));
            }
            ExportScope::Group { id, version } => {
                let mut members = members(gateway, caller, id, *version).await?;
                if !request.patients.is_empty() {
                    members.retain(|member| request.patients.contains(member));
                }
                stages.push(Stage::Named(with_merged_records(gateway, &members).await?));
            }
        }
        let supporting = request.supporting_types();
        let directories = supporting.into_iter().flat_map(|of| gateway.directories(of));
        stages.push(Stage::Named(directories.collect()));
        Ok(Self(stages))
    }

    /// Returns the next owners and the position at which to continue, or `None` at the end.
    pub(super) async fn next(
        &self,
        gateway: &Gateway,
        place: &WalkPosition,
    ) -> Result<Option<(Vec<EntityId>, WalkPosition)>, SubmitError> {
        let Some(stage) = self.0.get(place.stage) else { return Ok(None) };
        let following = WalkPosition { stage: place.stage + 1, after: Vec::new() };
        match stage {
            Stage::Known(kind) => {
                let snapshot = gateway.runtime.snapshot().await?;
                let after = (!place.after.is_empty()).then(|| Bytes::from(place.after.clone()));
                let page = query::entities_of_kind(
                    &*snapshot,
                    &gateway.tenant,
                    *kind,
                    after,
                    ITERATION_OWNERS_MAX,
                )
                .await?;
                let next = page.next.map_or(following, |after| WalkPosition {
                    stage: place.stage,
                    after: after.to_vec(),
                });
                Ok(Some((page.entities, next)))
            }
            Stage::Named(owners) => {
                let after = <[u8; 8]>::try_from(&place.after[..]).map_or(0, u64::from_be_bytes);
                let from = usize::try_from(after).unwrap_or(usize::MAX);
                let page: Vec<EntityId> =
                    owners.iter().skip(from).take(ITERATION_OWNERS_MAX).cloned().collect();
                let end = from.saturating_add(page.len());
                let is_last = end >= owners.len();
                let after = u64::try_from(end).unwrap_or(u64::MAX).to_be_bytes().to_vec();
                let next =
                    if is_last { following } else { WalkPosition { stage: place.stage, after } };
                Ok(Some((page, next)))
            }
        }
    }
}

/// Returns the IDs of the patients in a version of a Group that are visible to the caller.
async fn members(
    gateway: &Gateway,
    caller: &Caller,
    id: &str,
    version: u64,
) -> Result<Vec<String>, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let missing = || ApiError::new(ErrorCode::FhirNotFound, "there is no such Group");
    let owner = resource_index::owner(&*snapshot, &gateway.tenant, "Group", id).await?;
    let owner = owner.ok_or_else(missing)?.entity;
    let group = query::resource(&*snapshot, &owner, "Group", id, Some(version)).await?;
    let group = group.as_ref().and_then(stored::json).ok_or_else(missing)?;
    let key = key_of(&group);
    let group = Box::pin(guard::visible(gateway, caller, &owner, &key, group)).await?;
    let group = group.ok_or_else(missing)?;
    let members = group["member"].as_array().into_iter().flatten();
    let present = members.filter(|member| member["inactive"] != true);
    let references = present.filter_map(|member| Reference::from_value(&member["entity"]));
    let references = references.map(Reference::into_local_reference);
    let patients = references.filter(|reference| reference.resource_type() == Some("Patient"));
    let patients: Vec<String> =
        patients.filter_map(|reference| reference.id().map(str::to_owned)).collect();
    if patients.len() > MEMBERS_MAX {
        return Err(ApiError::new(ErrorCode::EntityLimit, "the Group has too many members"));
    }
    Ok(patients)
}

/// Resolves patients and adds the records that were merged into them.
async fn with_merged_records(gateway: &Gateway, ids: &[String]) -> Result<Vec<EntityId>, ApiError> {
    let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
    for id in ids {
        let mut waiting =
            VecDeque::from([patient_reference::resolve_patient_id(gateway, id).await?]);
        let mut joined = 0;
        while let Some(patient) = waiting.pop_front() {
            if !seen.insert(patient.clone()) {
                continue;
            }
            joined += 1;
            if joined > MERGED_RECORDS_MAX {
                return Err(too_many());
            }
            let snapshot = gateway.runtime.snapshot().await?;
            let state = load::load::<Patient>(&*snapshot, &patient).await?.state;
            waiting.extend(state.links.into_keys());
            found.push(patient);
        }
    }
    Ok(found)
}
