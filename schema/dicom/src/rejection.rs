//! Rejection notes of IHE Imaging Object Change Management (IOCM, RAD-66): Key Object Selection
//! documents whose title rejects the instances that they reference.

use std::collections::{BTreeMap, BTreeSet};

use dicom_core::Tag;
use dicom_dictionary_std::{tags, uids};
use schema_conversion::Refusal;
use schema_types::error_code::ErrorCode;

use crate::attributes::Attributes;
use crate::elements::Elements;
use crate::file::{DicomFile, uid};
use crate::part::{is_uid, place};

/// The document title of a rejection note (PS3.16 CID 7010).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RejectionTitle {
    /// 113001, Rejected for Quality Reasons.
    Quality,
    /// 113037, Rejected for Patient Safety Reasons.
    PatientSafety,
    /// 113038, Incorrect Modality Worklist Entry.
    IncorrectWorklistEntry,
    /// 113039, Data Retention Policy Expired.
    RetentionExpired,
}

impl RejectionTitle {
    /// Returns the title of an instance, or `None` if it is not a rejection note.
    #[must_use]
    pub fn of(instance: &Attributes) -> Option<Self> {
        if instance.first(tags::SOP_CLASS_UID) != uids::KEY_OBJECT_SELECTION_DOCUMENT_STORAGE {
            return None;
        }
        let title = instance.items(tags::CONCEPT_NAME_CODE_SEQUENCE).first()?;
        match (title.first(tags::CODING_SCHEME_DESIGNATOR), title.first(tags::CODE_VALUE)) {
            ("DCM", "113001") => Some(Self::Quality),
            ("DCM", "113037") => Some(Self::PatientSafety),
            ("DCM", "113038") => Some(Self::IncorrectWorklistEntry),
            ("DCM", "113039") => Some(Self::RetentionExpired),
            _ => None,
        }
    }
}

/// A rejection note.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectionNote {
    /// The reason for the rejection.
    pub title: RejectionTitle,
    /// The rejected SOP Instance UIDs, by Study Instance UID.
    pub instances: BTreeMap<String, BTreeSet<String>>,
}

impl RejectionNote {
    /// Reads all references of a note: those in its Current Requested Procedure Evidence Sequence,
    /// and any that appear only in its Content Sequence.
    ///
    /// # Errors
    /// Fails if the note is truncated, references nothing, or has a reference that is not a valid
    /// UID. Applying only part of a note would leave rejected instances in use.
    pub(crate) fn read(
        file: &DicomFile<'_>,
        attributes: &Attributes,
    ) -> Result<Option<Self>, Refusal> {
        let Some(title) = RejectionTitle::of(attributes) else { return Ok(None) };
        let evidence = tags::CURRENT_REQUESTED_PROCEDURE_EVIDENCE_SEQUENCE;
        let refuse = |code, reason| Err(Refusal::new(code, place(evidence), reason));
        if file.elements().any(|one| one.is_cut) {
            return refuse(ErrorCode::FileCut, "the rejection note is truncated");
        }
        let own_study = attributes.first(tags::STUDY_INSTANCE_UID);
        let mut instances = BTreeMap::<String, BTreeSet<String>>::new();
        for study in items(file.elements(), evidence) {
            let named = text(study.clone(), tags::STUDY_INSTANCE_UID);
            let named = if named.is_empty() { own_study.to_owned() } else { named };
            let series = items(study, tags::REFERENCED_SERIES_SEQUENCE);
            instances.entry(named).or_default().extend(series.flat_map(referenced));
        }
        let listed: BTreeSet<&String> = instances.values().flatten().collect();
        let content = items(file.elements(), tags::CONTENT_SEQUENCE).flat_map(referenced);
        let unlisted: Vec<String> = content.filter(|one| !listed.contains(one)).collect();
        instances.entry(own_study.to_owned()).or_default().extend(unlisted);
        instances.retain(|_, instances| !instances.is_empty());
        if instances.is_empty() {
            return refuse(ErrorCode::FileMissing, "the rejection note references no instance");
        }
        if !instances.keys().chain(instances.values().flatten()).all(|one| is_uid(one)) {
            return refuse(
                ErrorCode::FileValue,
                "a reference in the rejection note is not a valid UID",
            );
        }
        Ok(Some(Self { title, instances }))
    }
}

fn items(mut elements: Elements<'_>, tag: Tag) -> impl Iterator<Item = Elements<'_>> {
    elements.find(|one| one.tag == tag).into_iter().flat_map(|sequence| sequence.items())
}

fn text(mut elements: Elements<'_>, tag: Tag) -> String {
    elements.find(|one| one.tag == tag).map(|one| uid(one.value)).unwrap_or_default()
}

fn referenced(elements: Elements<'_>) -> impl Iterator<Item = String> {
    let references = items(elements, tags::REFERENCED_SOP_SEQUENCE);
    references.map(|item| text(item, tags::REFERENCED_SOP_INSTANCE_UID))
}
