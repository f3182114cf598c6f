//! Rejections: rows that hide instances from every query and retrieval. The instance's own row and
//! file are untouched, so a rejection can precede its instance and is reverted by clearing it. Each
//! IOCM rejection note and each deletion has its own row: an instance is hidden until all are
//! cleared.

use std::collections::BTreeMap;

use actors_runtime::SubmitError;
use actors_store::{Mutation, Snapshot};
use bytes::Bytes;
use schema_dicom::RejectionTitle;
use schema_types::ids::{EntityId, TenantId};
use serde::{Deserialize, Serialize};

use super::{BARRED, REJECTION, all_rows, decode, index, of, parse, set};

/// Why an instance is hidden. Variants are stored by position, so they must not be reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Reason {
    Quality,
    PatientSafety,
    IncorrectWorklistEntry,
    RetentionExpired,
    /// DICOMweb DELETE.
    Deleted,
    /// The instance is a rejection note that has been applied, and that IOCM hides.
    HiddenNote,
    /// The instance is a rejection note that has been applied, and that IOCM keeps available.
    VisibleNote,
}

impl From<RejectionTitle> for Reason {
    fn from(title: RejectionTitle) -> Self {
        match title {
            RejectionTitle::Quality => Self::Quality,
            RejectionTitle::PatientSafety => Self::PatientSafety,
            RejectionTitle::IncorrectWorklistEntry => Self::IncorrectWorklistEntry,
            RejectionTitle::RetentionExpired => Self::RetentionExpired,
        }
    }
}

impl Reason {
    pub(crate) const fn is_note(self) -> bool {
        matches!(self, Self::HiddenNote | Self::VisibleNote)
    }

    /// Returns whether the instance must not be stored for the same patient again, in any study.
    pub(crate) const fn bars_patient(self) -> bool {
        matches!(self, Self::PatientSafety | Self::IncorrectWorklistEntry)
    }

    pub(crate) const fn hides(self) -> bool {
        !matches!(self, Self::VisibleNote)
    }

    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Quality => "quality",
            Self::PatientSafety => "patient-safety",
            Self::IncorrectWorklistEntry => "incorrect-worklist-entry",
            Self::RetentionExpired => "retention-expired",
            Self::Deleted => "deleted",
            Self::HiddenNote | Self::VisibleNote => "rejection-note",
        }
    }
}

/// A rejection of one instance.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Rejection {
    pub(crate) reason: Reason,
    /// SOP Instance UID of the rejection note; empty for a deletion.
    pub(crate) note: String,
    /// Microseconds since 1970.
    pub(crate) at: i64,
}

/// Rejections by SOP Instance UID, each with the patient who owns its row.
pub(crate) type Rejections = BTreeMap<String, Vec<(EntityId, Rejection)>>;

/// Whether any rejection hides an instance.
pub(crate) fn is_hidden(rejections: &Rejections, instance: &str) -> bool {
    rejections.get(instance).into_iter().flatten().any(|(_, one)| one.reason.hides())
}

fn key(owner: &EntityId, study: &str, instance: &str, note: &str) -> Bytes {
    of(index(REJECTION, owner.tenant()).text(study).text(instance).text(note), owner)
}

/// Builds the row of a rejection.
pub(crate) fn rejection_row(
    owner: &EntityId,
    study: &str,
    instance: &str,
    rejection: &Rejection,
) -> Result<Mutation, SubmitError> {
    set(key(owner, study, instance, &rejection.note), rejection)
}

/// Clears the rejection made by a rejection note, or the deletion if `note` is empty.
pub(crate) fn clear_rejection(
    owner: &EntityId,
    study: &str,
    instance: &str,
    note: &str,
) -> Mutation {
    Mutation::clear(key(owner, study, instance, note))
}

/// Reads the rejections of a study, or of one of its instances.
pub(crate) async fn rejections(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    study: &str,
    instance: Option<&str>,
) -> Result<Rejections, SubmitError> {
    let of_study = || index(REJECTION, tenant).text(study);
    let start = of_study().finish();
    let prefix = instance.map_or_else(|| start.clone(), |one| of_study().text(one).finish());
    let mut found = Rejections::new();
    for (key, value) in all_rows(snapshot, &prefix).await? {
        let (texts, owner) = parse(tenant, key.get(start.len()..).unwrap_or_default(), 2)?;
        let instance = texts.into_iter().next().unwrap_or_default();
        found.entry(instance).or_default().push((owner, decode(&value)?));
    }
    Ok(found)
}

/// Builds the row that is used to look up a rejection by instance UID alone. The row remains after
/// the instance is restored, so readers must check the rejection itself.
pub(crate) fn barred_row(
    owner: &EntityId,
    study: &str,
    instance: &str,
) -> Result<Mutation, SubmitError> {
    set(of(index(BARRED, owner.tenant()).text(instance).text(study), owner), &study)
}

/// Returns the studies in which an instance was rejected for a reason that bars it from the study's
/// patient.
pub(crate) async fn barring_studies(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    instance: &str,
) -> Result<Vec<(String, Reason)>, SubmitError> {
    let mut found = Vec::new();
    for (_, value) in all_rows(snapshot, &index(BARRED, tenant).text(instance).finish()).await? {
        let study: String = decode(&value)?;
        let rejected = rejections(snapshot, tenant, &study, Some(instance)).await?;
        let mut reasons = rejected.into_values().flatten().map(|(_, rejection)| rejection.reason);
        found.extend(reasons.find(|reason| reason.bars_patient()).map(|reason| (study, reason)));
    }
    Ok(found)
}
