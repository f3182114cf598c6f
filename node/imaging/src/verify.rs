//! Reconciliation: compares the index with the files and with the ImagingStudy resources.
//!
//! A file without an index row is not reported as a difference, because erasing a patient leaves
//! the files behind without their decryption keys.

use node_gateway::error::ApiError;
use node_repository::resources;
use schema_dicom::{RejectionTitle, StoredFile};

use crate::archive::studies::{internal_caller, resource_matches_index};
use crate::archive::{Archive, IMAGING_STUDY, object_api_error, summarize};
use crate::index::{self, IndexedFile, Scan};
use crate::objects::ObjectError;

/// The kind of a difference.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DifferenceKind {
    /// An instance has no file. Repaired by sending it again or restoring the file.
    Missing,
    /// The file of an instance is corrupt. Repaired like a missing file.
    Corrupt,
    /// The ImagingStudy is absent, or its instances differ from those in the index.
    ResourceDiffers,
    /// Index rows are encrypted with the key of a patient other than the subject of the
    /// ImagingStudy.
    Misfiled,
    /// A stored IHE IOCM rejection note, which withdraws instances, has not taken effect, for
    /// example because an earlier release stored it.
    RejectionNotApplied,
}

impl DifferenceKind {
    /// Returns the stable name of the kind.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Missing => "file-missing",
            Self::Corrupt => "file-corrupt",
            Self::ResourceDiffers => "resource-differs",
            Self::Misfiled => "index-misfiled",
            Self::RejectionNotApplied => "rejection-not-applied",
        }
    }
}

/// A difference found by reconciliation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    /// The kind of difference.
    pub kind: DifferenceKind,
    /// The name of the file. For a study-level difference, the same as `study`.
    pub object: String,
    /// `ImagingStudy/ID`.
    pub study: String,
    /// SOP Instance UID; empty for a study-level difference.
    pub instance: String,
    /// Whether it was repaired.
    pub is_repaired: bool,
}

impl Archive {
    /// Checks the archive of all tenants while it is in use, reading every file. Changes nothing
    /// unless `repair` is set, and never removes image data. Returns the number of instances
    /// checked. The caller is responsible for the access check.
    ///
    /// # Errors
    /// Fails if the store or the image location cannot be read.
    pub async fn verify(
        &self,
        repair: bool,
        report: &mut (dyn FnMut(Difference) + Send),
    ) -> Result<u64, ApiError> {
        let (runtime, mut checked) = (&self.gateway.runtime, 0);
        let mut scan = Scan::instances();
        while !scan.is_done() {
            let files = scan.next_files(&*runtime.snapshot().await?).await?;
            for file in files.iter().filter(|file| file.is_current) {
                let archive = self.of_tenant(&file.tenant);
                if let Some(difference) = Box::pin(archive.verify_instance(file, repair)).await? {
                    report(difference);
                }
                checked += 1;
            }
        }
        let mut scan = Scan::studies();
        while !scan.is_done() {
            let studies = scan.next_studies(&*runtime.snapshot().await?).await?;
            for (tenant, uid) in studies {
                let archive = self.of_tenant(&tenant);
                let Some((kind, study)) = archive.study_difference(&uid).await? else { continue };
                if repair {
                    archive.refresh(&uid).await?;
                }
                let is_repaired = repair && archive.study_difference(&uid).await?.is_none();
                let (object, instance) = (study.clone(), String::new());
                report(Difference { kind, object, study, instance, is_repaired });
            }
        }
        Ok(checked)
    }

    async fn verify_instance(
        &self,
        IndexedFile { tenant, at, record, .. }: &IndexedFile,
        repair: bool,
    ) -> Result<Option<Difference>, ApiError> {
        let kind = match self.file_fault(record).await? {
            Some(ObjectError::Missing) => DifferenceKind::Missing,
            Some(_) => DifferenceKind::Corrupt,
            None if RejectionTitle::of(&record.attributes).is_some() => {
                DifferenceKind::RejectionNotApplied
            }
            None => return Ok(None),
        };
        // Read the index again: since the scan read this row, the instance may have been replaced
        // or erased. If it is a rejection note, it may have been applied.
        let snapshot = self.gateway.runtime.snapshot().await?;
        let now = index::instance_in_study(&*snapshot, tenant, at).await?;
        let is_note = kind == DifferenceKind::RejectionNotApplied;
        if now.is_none_or(|now| now.record.object() != record.object())
            || (is_note && self.is_applied(&*snapshot, at).await?)
        {
            return Ok(None);
        }
        let Some(study) = self.study(&*snapshot, &at.study).await? else { return Ok(None) };
        if study.is_retracted && !is_note {
            return Ok(None);
        }
        let mut is_repaired = false;
        if is_note && repair {
            let file = self
                .open(record, 0..record.length)
                .await
                .map_err(|error| object_api_error(&error))?;
            // A rejection note that fails today's content checks is reported as not repaired.
            if let Ok(StoredFile { rejection: Some(note), .. }) = StoredFile::read(&file) {
                match self.check_note(&internal_caller(), &study, &at.instance, &note).await {
                    Err(error) if error.concerns_content() => {}
                    checked => {
                        checked?;
                        self.apply_note(&internal_caller(), &study, at, &note).await?;
                        is_repaired = true;
                    }
                }
            }
        }
        Ok(Some(Difference {
            kind,
            object: format!("{:?}", record.object()),
            study: format!("{IMAGING_STUDY}/{}", study.record.resource),
            instance: at.instance.clone(),
            is_repaired,
        }))
    }

    /// Compares a study's index rows with its ImagingStudy resource, in one snapshot.
    async fn study_difference(
        &self,
        uid: &str,
    ) -> Result<Option<(DifferenceKind, String)>, ApiError> {
        let (snapshot, tenant) = (self.gateway.runtime.snapshot().await?, &self.gateway.tenant);
        let Some(study) = self.study(&*snapshot, uid).await? else { return Ok(None) };
        let summary = summarize(&*snapshot, tenant, uid, &study.record).await?;
        let reference = format!("{IMAGING_STUDY}/{}", study.record.resource);
        if summary.owners.iter().chain([&study.row_owner]).any(|one| *one != study.patient) {
            return Ok(Some((DifferenceKind::Misfiled, reference)));
        }
        let since = index::changed_at(&*snapshot, tenant, uid).await?;
        if study.is_retracted || since.is_some_and(|since| !self.is_overdue(since)) {
            return Ok(None);
        }
        let resource = resources::current_by_id(
            &self.gateway,
            &*snapshot,
            IMAGING_STUDY,
            study.record.resource.as_str(),
        )
        .await?;
        let differs = !resource_matches_index(resource.as_ref(), &summary.study);
        Ok(differs.then_some((DifferenceKind::ResourceDiffers, reference)))
    }
}
