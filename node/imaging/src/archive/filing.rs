//! Resolves the patient that a study is filed under. This is derived from the ImagingStudy resource
//! and the patient record on every access, so no move, retraction, merge or correction can be
//! missed.

use std::sync::Arc;

use actors_patient::Patient;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::error::ApiError;
use node_repository::read::current;
use node_repository::resources;
use schema_dicom::PatientRecord;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};

use super::Archive;
use crate::index::{self, StudyRecord};
use crate::limits::MERGED_RECORDS_MAX;

pub(crate) const IMAGING_STUDY: &str = "ImagingStudy";
pub(crate) const ENTERED_IN_ERROR: &str = "entered-in-error";

/// A study with its patient.
pub(crate) struct FiledStudy {
    pub(crate) uid: String,
    pub(crate) record: StudyRecord,
    /// The patient whose key encrypts the study's row. It differs from `patient` until the index
    /// has caught up with a move.
    pub(crate) row_owner: EntityId,
    /// The record that owns the ImagingStudy. It may have been merged into another.
    pub(crate) patient: EntityId,
    /// Whether the ImagingStudy was deleted or marked as entered in error.
    pub(crate) is_retracted: bool,
}

impl FiledStudy {
    pub(crate) fn resource_key(&self) -> ResourceKey {
        ResourceKey { resource_type: IMAGING_STUDY.to_owned(), id: self.record.resource.clone() }
    }
}

/// A patient's surviving record after all merges.
pub(crate) struct CurrentPatient {
    pub(crate) entity: EntityId,
    pub(crate) record: PatientRecord,
}

impl Archive {
    /// Loads a study by its UID.
    pub(crate) async fn study(
        &self,
        snapshot: &dyn Snapshot,
        uid: &str,
    ) -> Result<Option<FiledStudy>, ApiError> {
        match index::study(snapshot, &self.gateway.tenant, uid).await? {
            Some((owner, record)) => {
                Ok(Some(self.resolve_filing(snapshot, uid, owner, record).await?))
            }
            None => Ok(None),
        }
    }

    /// Resolves the patient of a study row that has already been read.
    pub(crate) async fn resolve_filing(
        &self,
        snapshot: &dyn Snapshot,
        uid: &str,
        row_owner: EntityId,
        record: StudyRecord,
    ) -> Result<FiledStudy, ApiError> {
        let (uid, patient) = (uid.to_owned(), row_owner.clone());
        let mut study = FiledStudy { uid, record, row_owner, patient, is_retracted: false };
        let key = study.resource_key();
        let name = (IMAGING_STUDY, key.id.as_str());
        let Some(owner) =
            resources::owner(&self.gateway, snapshot, IMAGING_STUDY, key.id.as_str()).await?
        else {
            return Ok(study);
        };
        if owner.kind() != EntityKind::Patient {
            return Ok(FiledStudy { is_retracted: true, ..study });
        }
        let loaded = self.gateway.runtime.cached_state::<Patient>(snapshot, &owner).await?;
        let Some(meta) = loaded.state.resources.get(&key) else { return Ok(study) };
        study.is_retracted = meta.deleted;
        if !meta.deleted && meta.status == ENTERED_IN_ERROR {
            // The archive sets this status itself when no instance is left. Such a study still
            // accepts replacements.
            let resource = current::current(&self.gateway, snapshot, &owner, name).await?;
            study.is_retracted = resource.is_some_and(|one| one["numberOfInstances"] != 0);
        }
        Ok(FiledStudy { patient: owner, ..study })
    }

    /// Follows merges to the surviving record.
    pub(crate) async fn survivor(
        &self,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
    ) -> Result<EntityId, ApiError> {
        let mut entity = patient.clone();
        for _ in 0..MERGED_RECORDS_MAX {
            let loaded = self.gateway.runtime.cached_state::<Patient>(snapshot, &entity).await?;
            match &loaded.state.merged_into {
                Some((into, _)) => entity = into.clone(),
                None => return Ok(entity),
            }
        }
        Err(SubmitError::Damaged { place: "cycle of merged patients".to_owned() }.into())
    }

    /// Returns a surviving record followed by all records merged into it, directly or indirectly.
    pub(crate) async fn merged_records(
        &self,
        snapshot: &dyn Snapshot,
        survivor: &EntityId,
    ) -> Result<Vec<EntityId>, ApiError> {
        let (mut records, mut at) = (vec![survivor.clone()], 0);
        while let Some(entity) = records.get(at) {
            let loaded = self.gateway.runtime.cached_state::<Patient>(snapshot, entity).await?;
            for retired in loaded.state.links.keys() {
                if !records.contains(retired) {
                    records.push(retired.clone());
                }
            }
            if records.len() > MERGED_RECORDS_MAX {
                return Err(super::limit_exceeded(
                    MERGED_RECORDS_MAX,
                    "merged records of one patient",
                ));
            }
            at += 1;
        }
        Ok(records)
    }

    /// Returns the current identity with which a patient's images are returned.
    pub(crate) async fn current_patient(
        &self,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
    ) -> Result<Arc<CurrentPatient>, ApiError> {
        let runtime = &self.gateway.runtime;
        let entity = self.survivor(snapshot, patient).await?;
        let mut retired = Vec::new();
        for merged in self.merged_records(snapshot, &entity).await?.iter().skip(1) {
            let loaded = runtime.cached_state::<Patient>(snapshot, merged).await?;
            retired.extend_from_slice(&loaded.state.demographics.identifiers);
        }
        let loaded = runtime.cached_state::<Patient>(snapshot, &entity).await?;
        let same_authority = resources::same_authority(&self.gateway).await?;
        let mut own = loaded.state.demographics.identifiers.clone();
        own.retain(|identifier| !retired.contains(identifier));
        let replaced = self.replaced_numbers(&entity, loaded.sequence, &own, &same_authority);
        retired.extend(Box::pin(replaced).await?);
        let record = PatientRecord {
            key: entity.key().to_owned(),
            demographics: loaded.state.demographics.clone(),
            retired,
            same_authority,
        };
        Ok(Arc::new(CurrentPatient { entity, record }))
    }
}

/// Returns the Study Instance UID of an ImagingStudy.
pub(crate) fn study_uid(resource: &serde_json::Value) -> Option<&str> {
    let identifiers = resource["identifier"].as_array()?.iter();
    let uid = identifiers.into_iter().find(|one| one["system"] == "urn:dicom:uid")?;
    uid["value"].as_str()?.strip_prefix("urn:oid:")
}
