//! Stores instances. The file is made durable first, then its index rows are written. A file that
//! is not stored is either quarantined or reported to the sender as a failure (LOSS-1).

use actors_runtime::SubmitError;
use actors_store::Mutation;
use bytes::Bytes;
use dicom_core::Tag;
use dicom_dictionary_std::{tags, uids};
use node_files::file::InputFile;
use node_files::import;
use node_gateway::context::{Caller, Origin};
use node_gateway::error::ApiError;
use node_gateway::limits::QUARANTINE_BYTES_MAX;
use node_gateway::test_data;
use schema_conversion::{Format, Part, Refusal, SkippedItem};
use schema_dicom::{DicomFile, Level, StoredFile, is_same_content, syntaxes};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, MessageDigest, SourceId};

use super::admit::Admission;
use super::{Archive, SentInstance, StoredInstance, object_api_error};
use crate::index::{
    self, Address, Context, InstanceRecord, InstanceRow, RefusedFile, SeriesRecord,
};
use crate::limits::{FILE_META_BYTES, INLINE_ENCRYPT_BYTES_MAX, INSTANCE_BYTES_MAX};
use crate::objects::{ObjectError, ObjectKey};

pub(super) const OPERATION: &str = "dicom-store";
/// The attributes that distinguish one acquisition from another.
const ACQUISITION: [Tag; 12] = [
    tags::SOP_CLASS_UID,
    tags::MODALITY,
    tags::STUDY_DATE,
    tags::STUDY_TIME,
    tags::SERIES_DATE,
    tags::SERIES_TIME,
    tags::INSTANCE_NUMBER,
    tags::ACQUISITION_NUMBER,
    tags::ACQUISITION_DATE,
    tags::ACQUISITION_TIME,
    tags::CONTENT_DATE,
    tags::CONTENT_TIME,
];

/// A received instance, parsed.
pub(super) struct IncomingInstance {
    pub(super) at: Address,
    pub(super) content: StoredFile,
    pub(super) digest: MessageDigest,
    pub(super) source: SourceId,
    pub(super) issuer: String,
}

/// The action needed to store an instance.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    /// The archive has an intact file with the same content.
    Repeat,
    /// The index has these bytes, but their file is missing or corrupt.
    Repair,
    /// A truncated version of a complete instance: it is retained, but replaces nothing.
    Retain,
    /// A new instance, or a new version of one.
    Write { keeps_existing: bool },
}

impl Archive {
    /// Stores a file, which is durable when this method returns. A resend changes nothing unless
    /// the stored file is lost. A correction replaces the instance, and the previous version is
    /// retained. A different image with the same UID is quarantined. A rejection note takes effect
    /// before this method returns.
    ///
    /// # Errors
    /// Returns `MED-FILE-*`, `MED-DICOM-003` or `MED-PAT-010` if the file is quarantined. Any other
    /// error gives the reason why the archive cannot accept it at the moment.
    pub async fn store(
        &self,
        caller: &Caller,
        sent: SentInstance,
    ) -> Result<StoredInstance, ApiError> {
        self.check(caller, AuditAction::Create, OPERATION).await?;
        let SentInstance { source, issuer, file } = sent;
        if file.len() > INSTANCE_BYTES_MAX {
            let reason = format!("an instance must not exceed {INSTANCE_BYTES_MAX} bytes");
            return Err(ApiError::new(ErrorCode::FileTooLarge, reason));
        }
        let is_heavy = file.len() > INLINE_ENCRYPT_BYTES_MAX || may_be_deflated(&file);
        let parse = move || {
            let content = StoredFile::read(&file);
            let instance = match &content {
                Ok(content) => content.attributes.first(tags::SOP_INSTANCE_UID).to_owned(),
                Err(_) => {
                    DicomFile::open_received(&file).map(|it| it.sop_instance).unwrap_or_default()
                }
            };
            (content, instance, MessageDigest::of(&file), file)
        };
        let (content, instance, digest, file) = self.compute(is_heavy, parse).await?;
        let content = content.and_then(|mut content| match content.test_mark.take() {
            Some(mark) if !self.gateway.limits.accepts_test_data => Err(mark),
            Some(_) | None => Ok(content),
        });
        let content = match content {
            Ok(content) => content,
            Err(refusal) => {
                return Err(self
                    .reject_file(caller, instance.as_str(), digest, source, file, refusal)
                    .await);
            }
        };
        let uid = |tag| content.attributes.first(tag).to_owned();
        let at = Address {
            study: uid(tags::STUDY_INSTANCE_UID),
            series: uid(tags::SERIES_INSTANCE_UID),
            instance: uid(tags::SOP_INSTANCE_UID),
        };
        let arriving = IncomingInstance { at, content, digest, source, issuer };
        let file = Bytes::from(file);
        let (admission, action) = match Box::pin(self.plan(caller, &arriving, &file)).await {
            Ok(planned) => planned,
            Err(error) if error.concerns_content() => {
                let is_person = error.code == ErrorCode::FilePerson;
                let place = if is_person { "PatientID (0010,0020)" } else { "" };
                let refusal = Refusal::new(error.code, place, error.message);
                return Err(self
                    .reject_file(caller, &instance, digest, arriving.source, file.into(), refusal)
                    .await);
            }
            Err(error) => return Err(error),
        };
        self.commit(caller, &arriving, &admission, action, file.into()).await?;
        if let Some(note) = &arriving.content.rejection {
            Box::pin(self.apply_note(caller, &admission.study, &arriving.at, note)).await?;
        }
        let Address { study, series, instance } = arriving.at;
        let StoredFile { attributes, warning, .. } = arriving.content;
        Ok(StoredInstance {
            study,
            series,
            instance,
            sop_class: attributes.first(tags::SOP_CLASS_UID).to_owned(),
            resource: format!("ImagingStudy/{}", admission.study.record.resource),
            is_repeat: matches!(action, Action::Repeat | Action::Retain)
                && admission.reinstates.is_empty(),
            warning,
        })
    }

    /// Runs short work inline and offloads heavy work from the executor.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        is_heavy: bool,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        if !is_heavy {
            return Ok(work());
        }
        Ok(self.gateway.offload.run(work).await.map_err(|_| SubmitError::OutcomeUnknown)?)
    }

    /// Quarantines a file that cannot be stored, and blocks storage commitment for its UID. Returns
    /// the error for the sender.
    async fn reject_file(
        &self,
        caller: &Caller,
        instance: &str,
        digest: MessageDigest,
        source: SourceId,
        file: Vec<u8>,
        refusal: Refusal,
    ) -> ApiError {
        let error = self.quarantine(caller, source.clone(), file, refusal).await;
        let source = source.as_str().to_owned();
        let file = RefusedFile { digest: digest.0, source, quarantine: error.quarantine };
        self.record_refusal(instance, &file).await.err().unwrap_or(error)
    }

    async fn quarantine(
        &self,
        caller: &Caller,
        source: SourceId,
        file: Vec<u8>,
        Refusal { place, code, reason }: Refusal,
    ) -> ApiError {
        if file.len() > QUARANTINE_BYTES_MAX {
            let rejected = AuditOutcome::Rejected(code);
            let noted = self
                .audit(
                    caller,
                    self.gateway.directory("ImagingStudy"),
                    AuditAction::Create,
                    OPERATION,
                    rejected,
                )
                .await;
            let reason = format!("{reason}; it is too large for quarantine: send it again");
            return noted.err().unwrap_or_else(|| ApiError::new(code, reason));
        }
        let file =
            InputFile { format: Format::Dicom, source, bytes: Bytes::from(file), patient: None };
        let left = vec![SkippedItem::new(code, place, reason.clone())];
        let part = Part { left, ..Part::default() };
        let refused =
            Box::pin(import::ingest_parts(&self.gateway, caller, &file, vec![part])).await;
        refused.err().unwrap_or_else(|| ApiError::new(code, reason))
    }

    /// Runs all checks that can send the file to quarantine, and chooses the action.
    async fn plan(
        &self,
        caller: &Caller,
        arriving: &IncomingInstance,
        file: &Bytes,
    ) -> Result<(Admission, Action), ApiError> {
        test_data::check_source(&self.gateway, &arriving.source).await?;
        let admission = self.admit(caller, arriving).await?;
        if let Some(note) = &arriving.content.rejection {
            self.check_note(caller, &admission.study, &arriving.at.instance, note).await?;
        }
        let Some(existing) = &admission.existing else {
            return Ok((admission, Action::Write { keeps_existing: false }));
        };
        let action = self.compare(existing, arriving, file).await?;
        Ok((admission, action))
    }

    /// Compares a received file with the stored one of the same UID.
    async fn compare(
        &self,
        row: &InstanceRow,
        arriving: &IncomingInstance,
        file: &Bytes,
    ) -> Result<Action, ApiError> {
        let existing = &row.record;
        if existing.digest == arriving.digest.0 {
            let is_intact = self.file_fault(existing).await?.is_none();
            return Ok(if is_intact { Action::Repeat } else { Action::Repair });
        }
        let stored = match self.open(existing, 0..existing.length).await {
            Ok(stored) => stored,
            Err(ObjectError::Missing | ObjectError::Damaged) => {
                check_same_acquisition(row, arriving)?;
                return Ok(Action::Write { keeps_existing: false });
            }
            Err(error) => return Err(object_api_error(&error)),
        };
        let file = file.clone();
        let compare = move || match (DicomFile::open(&stored), DicomFile::open_received(&file)) {
            (Ok(stored), Ok(file)) => (
                is_same_content(&stored, &file),
                pixels(&stored).is_some_and(|stored| Some(stored) == pixels(&file)),
                stored.truncated_in().is_none(),
            ),
            _ => (false, false, false),
        };
        let (is_same, has_same_pixels, is_stored_complete) = self.compute(true, compare).await?;
        if is_same {
            return Ok(Action::Repeat);
        }
        if !has_same_pixels {
            check_same_acquisition(row, arriving)?;
        }
        if is_stored_complete && !arriving.content.warning.is_empty() {
            return Ok(Action::Retain);
        }
        Ok(Action::Write { keeps_existing: true })
    }

    /// Writes the file, then the index rows together with the audit record.
    async fn commit(
        &self,
        caller: &Caller,
        arriving: &IncomingInstance,
        admission: &Admission,
        action: Action,
        file: Vec<u8>,
    ) -> Result<(), ApiError> {
        let (runtime, at, study) = (&self.gateway.runtime, &arriving.at, &admission.study);
        let (mut operation, mut rows) = (OPERATION, Vec::new());
        match (action, &admission.existing) {
            (Action::Repeat, _) | (Action::Repair, None) => {}
            // The same key and content produce the same encrypted file, so backups remain valid.
            (Action::Repair, Some(existing)) => {
                self.write_file(&existing.record, file).await?;
                operation = "dicom-store repair";
            }
            (Action::Retain, _) => {
                let record = self.write_new_file(arriving, file).await?;
                rows.push(index::replaced_version_row(&study.patient, at, &record)?);
            }
            (Action::Write { keeps_existing }, _) => {
                let record = self.write_new_file(arriving, file).await?;
                rows = self.rows(arriving, admission, &record, keeps_existing).await?;
            }
        }
        if !admission.reinstates.is_empty() {
            rows.extend(admission.reinstates.iter().cloned());
            operation = "dicom-store reinstate";
        }
        let is_changed = !rows.is_empty();
        if is_changed {
            rows.push(index::outdated_marker_row(
                &study.patient,
                &at.study,
                runtime.now().unix_micros(),
            )?);
        }
        rows.extend(
            self.superseded_refusals(arriving, matches!(action, Action::Write { .. })).await?,
        );
        let is_repeat = action == Action::Repeat && !is_changed;
        let outcome = if is_repeat { AuditOutcome::Repeated } else { AuditOutcome::Done };
        let origin = Origin {
            source: arriving.source.clone(),
            command_id: CommandId::new(self.gateway.fresh_id()),
            content: arriving.digest,
            message: None,
        };
        let draft = self.gateway.draft(
            caller,
            &origin,
            study.patient.clone(),
            AuditAction::Create,
            operation,
            outcome,
        );
        runtime.record(draft, rows).await?;
        if is_changed {
            self.schedule_refresh(&at.study);
            if changes_lookup(arriving, admission) {
                Box::pin(self.refresh_now(&at.study)).await;
            }
        }
        Ok(())
    }

    async fn write_new_file(
        &self,
        IncomingInstance { content, digest, .. }: &IncomingInstance,
        file: Vec<u8>,
    ) -> Result<InstanceRecord, ApiError> {
        let record = InstanceRecord {
            attributes: content.of(&[Level::Instance]),
            digest: digest.0,
            length: file.len() as u64,
            data_set_at: content.data_set_at,
            syntax: content.syntax.clone(),
            key: ObjectKey::random(&*self.gateway.rng),
            received_at: self.gateway.runtime.now().unix_micros(),
        };
        self.write_file(&record, file).await?;
        Ok(record)
    }

    async fn write_file(&self, record: &InstanceRecord, file: Vec<u8>) -> Result<(), ApiError> {
        let (key, is_heavy) = (record.key.clone(), file.len() > INLINE_ENCRYPT_BYTES_MAX);
        let sealed = self.compute(is_heavy, move || key.seal(file)).await?;
        let sealed = Bytes::from(sealed.map_err(|error| object_api_error(&error))?);
        self.objects.put(record.object(), sealed).await.map_err(|error| object_api_error(&error))
    }

    /// Builds the index rows for a new instance or version.
    async fn rows(
        &self,
        IncomingInstance { at, content, .. }: &IncomingInstance,
        Admission { study, existing, .. }: &Admission,
        record: &InstanceRecord,
        keeps_existing: bool,
    ) -> Result<Vec<Mutation>, ApiError> {
        let (owner, mut rows) = (&study.patient, Vec::new());
        if let Some(existing) = existing {
            if (&existing.owner, &existing.at) != (owner, at) {
                rows.extend(index::clear_instance(&existing.owner, &existing.at));
            }
            if keeps_existing {
                rows.push(index::replaced_version_row(owner, &existing.at, &existing.record)?);
            }
        }
        let context = Context::of(content, existing.is_some());
        rows.extend(index::instance_rows(owner, at, (record, &context))?);
        let snapshot = self.gateway.runtime.snapshot().await?;
        let series = index::series(&*snapshot, owner.tenant(), &at.study, Some(&at.series));
        if series.await?.is_empty() {
            let record = SeriesRecord { attributes: context.series };
            rows.push(index::series_row(owner, &at.study, &at.series, &record)?);
        }
        Ok(rows)
    }
}

/// Returns the encoded pixel data of a file, if it is complete.
fn pixels<'a>(file: &'a DicomFile<'_>) -> Option<&'a [u8]> {
    let pixels = file.elements().find(|element| element.tag == tags::PIXEL_DATA)?;
    (!pixels.is_cut && !pixels.value.is_empty()).then_some(pixels.value)
}

/// Fails if a file has the UID of a stored instance but belongs to another series or acquisition.
fn check_same_acquisition(
    stored: &InstanceRow,
    arriving: &IncomingInstance,
) -> Result<(), ApiError> {
    let mut attributes = stored.record.attributes.clone();
    if let Some(context) = stored.context()? {
        attributes.add(&context.study);
        attributes.add(&context.series);
    }
    let differs = |tag| {
        let (stored, sent) = (attributes.first(tag), arriving.content.attributes.first(tag));
        !stored.is_empty() && !sent.is_empty() && stored != sent
    };
    if stored.at == arriving.at && !ACQUISITION.into_iter().any(differs) {
        return Ok(());
    }
    let reason = "another image of the study has this SOP Instance UID: send it with a new UID";
    Err(ApiError::new(ErrorCode::ItemConflict, reason))
}

/// Whether an instance may change the date or accession number under which its study is indexed.
/// This is the case if it has different values and either it is a correction or the study contains
/// nothing but rejection notes.
fn changes_lookup(
    arriving: &IncomingInstance,
    Admission { study, existing, .. }: &Admission,
) -> bool {
    let (stored, sent) = (&study.record.attributes, &arriving.content.attributes);
    let classes = stored.text(tags::SOP_CLASSES_IN_STUDY);
    let is_empty = ["", uids::KEY_OBJECT_SELECTION_DOCUMENT_STORAGE].contains(&classes);
    let differs = |tag| stored.first(tag) != sent.first(tag);
    (existing.is_some() || is_empty)
        && (differs(tags::STUDY_DATE) || differs(tags::ACCESSION_NUMBER))
}

/// Whether a file may be deflated, in which case even a small one is slow to read.
fn may_be_deflated(file: &[u8]) -> bool {
    let syntax = syntaxes::DEFLATED.as_bytes();
    file.windows(syntax.len()).take(FILE_META_BYTES).any(|bytes| bytes == syntax)
}
