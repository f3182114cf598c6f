//! Decides whether a received instance may be stored, and under which patient (ID-1). The first
//! instance of a study creates its ImagingStudy, and the Patient if there is none.

use actors_patient::Patient;
use actors_store::Mutation;
use bytes::Bytes;
use chrono::{Datelike as _, Days, NaiveDate};
use dicom_dictionary_std::tags;
use node_files::file::InputFile;
use node_files::import;
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use schema_conversion::{ConversionContext, Format};
use schema_dicom::{
    Attributes, Level, SeriesContent, StudyContent, encode_data_set, encode_file_head, patient,
    study_part, syntaxes,
};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;

use super::Archive;
use super::filing::FiledStudy;
use super::put::{IncomingInstance, OPERATION};
use crate::index::{self, InstanceRow, Reason, Rejection, StudyRecord};
use crate::limits::STUDY_INSTANCES_MAX;

/// An instance that has been accepted for storage.
pub(super) struct Admission {
    pub(super) study: FiledStudy,
    /// The stored instance with the same UID in this study.
    pub(super) existing: Option<InstanceRow>,
    /// The mutations that clear the earlier rejections of this instance that no longer apply once
    /// it is stored again.
    pub(super) reinstates: Vec<Mutation>,
}

impl Archive {
    /// Checks an instance against rejections and against the patient of its study.
    pub(super) async fn admit(
        &self,
        caller: &Caller,
        arriving: &IncomingInstance,
    ) -> Result<Admission, ApiError> {
        let (tenant, at) = (&self.gateway.tenant, &arriving.at);
        let snapshot = self.gateway.runtime.snapshot().await?;
        let existing = index::instance_in_study(&*snapshot, tenant, at).await?;
        let is_resend = existing.as_ref().is_some_and(|one| one.record.digest == arriving.digest.0);
        let rejected = index::rejections(&*snapshot, tenant, &at.study, Some(&at.instance));
        let mut reinstates = Vec::new();
        for (owner, Rejection { reason, note, .. }) in rejected.await?.into_values().flatten() {
            // IOCM requires that an expired instance can be archived again.
            if reason == Reason::RetentionExpired {
                reinstates.push(index::clear_rejection(&owner, &at.study, &at.instance, &note));
            } else if !reason.is_note() {
                return Err(rejected_error(reason));
            }
        }
        if existing.is_none() {
            let barring = index::barring_studies(&*snapshot, tenant, &at.instance).await?;
            Box::pin(self.check_not_barred(arriving, barring)).await?;
        }
        let study = match self.study(&*snapshot, &at.study).await? {
            Some(study) => Box::pin(self.check_writer(caller, study)).await?,
            None => Box::pin(self.create_study(caller, arriving)).await?,
        };
        if study.is_retracted {
            let reason =
                "the study was retracted: revert the retraction, then send the instance again";
            return Err(ApiError::new(ErrorCode::DicomRejected, reason));
        }
        // Skip the patient check for a resend of identical bytes. They have already passed it, and
        // the study may have moved to another patient since.
        if !is_resend {
            self.check_patient(arriving, &study).await?;
        }
        let count = study.record.attributes.first(tags::NUMBER_OF_STUDY_RELATED_INSTANCES);
        if existing.is_none() && count.parse().is_ok_and(|n: usize| n >= STUDY_INSTANCES_MAX) {
            let reason = format!("a study can have at most {STUDY_INSTANCES_MAX} instances");
            return Err(ApiError::new(ErrorCode::FileTooLarge, reason));
        }
        Ok(Admission { study, existing, reinstates })
    }

    /// Denies a caller who may not write to the patient record that owns the study.
    async fn check_writer(
        &self,
        caller: &Caller,
        study: FiledStudy,
    ) -> Result<FiledStudy, ApiError> {
        let (runtime, patient) = (&self.gateway.runtime, &study.patient);
        let record = runtime.cached_state::<Patient>(&*runtime.snapshot().await?, patient).await?;
        if runtime.may_change::<Patient>(
            caller.access_request(),
            patient,
            &record.state,
            AuditAction::Create,
            OPERATION,
        ) {
            return Ok(study);
        }
        let code = ErrorCode::AccessDenied;
        self.audit(
            caller,
            patient.clone(),
            AuditAction::Create,
            OPERATION,
            AuditOutcome::Denied(code),
        )
        .await?;
        Err(ApiError::new(code, "no policy allows this"))
    }

    /// Rejects an instance that was rejected as misfiled in another study of the same patient.
    /// Under IOCM, a replacement must have a new SOP Instance UID.
    async fn check_not_barred(
        &self,
        arriving: &IncomingInstance,
        barring: Vec<(String, Reason)>,
    ) -> Result<(), ApiError> {
        if barring.is_empty() {
            return Ok(());
        }
        let Some(patient) = self.identify(arriving).await? else { return Ok(()) };
        let snapshot = self.gateway.runtime.snapshot().await?;
        let patient = self.survivor(&*snapshot, &patient).await?;
        for (uid, reason) in barring {
            let Some(study) = self.study(&*snapshot, &uid).await? else { continue };
            if self.survivor(&*snapshot, &study.patient).await? == patient {
                return Err(rejected_error(reason));
            }
        }
        Ok(())
    }

    /// Rejects an instance unless its patient attributes identify the patient of the study.
    async fn check_patient(
        &self,
        arriving: &IncomingInstance,
        study: &FiledStudy,
    ) -> Result<(), ApiError> {
        if let Some(found) = self.identify(arriving).await? {
            let snapshot = self.gateway.runtime.snapshot().await?;
            let expected = self.survivor(&*snapshot, &study.patient).await?;
            if self.survivor(&*snapshot, &found).await? == expected {
                return Ok(());
            }
        }
        let reason = "the study is filed under another patient";
        Err(ApiError::new(ErrorCode::FilePerson, reason))
    }

    /// Resolves the patient attributes of an instance with the shared patient identification logic.
    async fn identify(&self, arriving: &IncomingInstance) -> Result<Option<EntityId>, ApiError> {
        let reading = ConversionContext {
            source: arriving.source.as_str(),
            received_at: self.gateway.runtime.now(),
            east_seconds: &|_| 0,
        };
        let patient = patient(&arriving.content.attributes, &reading, &arriving.issuer);
        let born = birth_year(&arriving.content.attributes);
        import::person_of_age(&self.gateway, "PatientID (0010,0020)", &patient, born).await
    }

    async fn create_study(
        &self,
        caller: &Caller,
        arriving: &IncomingInstance,
    ) -> Result<FiledStudy, ApiError> {
        let (runtime, uid) = (&self.gateway.runtime, arriving.at.study.as_str());
        let _alone = self.growing.admission(uid).await;
        if let Some(study) = self.study(&*runtime.snapshot().await?, uid).await? {
            return Ok(study);
        }
        // Identify the patient before the header-only file (`header_file`) is ingested. Otherwise
        // an identity conflict would quarantine that file as well as the complete one.
        self.identify(arriving).await?;
        let series = SeriesContent {
            attributes: arriving.content.of(&[Level::Series]),
            instances: vec![arriving.content.of(&[Level::Instance])],
            instance_count: 1,
        };
        let attributes = arriving.content.of(&[Level::Patient, Level::Study]);
        let content = StudyContent { attributes, series: vec![series] };
        let (owner, resource) = self.create_resources(caller, arriving, &content).await?;
        let record = StudyRecord {
            attributes: content.attributes,
            resource,
            source: arriving.source.as_str().to_owned(),
            issuer: arriving.issuer.clone(),
        };
        let mut rows = index::study_rows(&owner, uid, &record)?;
        // Mark the study as outdated, so that the ImagingStudy stops listing this instance if it is
        // never stored.
        rows.push(index::outdated_marker_row(&owner, uid, runtime.now().unix_micros())?);
        let draft = self.gateway.draft(
            caller,
            &self.request_origin(),
            owner.clone(),
            AuditAction::Create,
            "dicom-store study",
            AuditOutcome::Done,
        );
        runtime.record(draft, rows).await?;
        self.resolve_filing(&*runtime.snapshot().await?, uid, owner, record).await
    }

    /// Stores the ImagingStudy and any new Patient. Returns the patient and the ImagingStudy ID.
    async fn create_resources(
        &self,
        caller: &Caller,
        arriving: &IncomingInstance,
        study: &StudyContent,
    ) -> Result<(EntityId, String), ApiError> {
        let (gateway, source) = (&self.gateway, arriving.source.clone());
        let zone = gateway.limits.zone();
        let reading = ConversionContext {
            source: arriving.source.as_str(),
            received_at: gateway.runtime.now(),
            east_seconds: &|local| zone.east_seconds_at(local),
        };
        let part = study_part(study, &reading, &arriving.issuer);
        let bytes = Bytes::from(header_file(&arriving.content.attributes));
        let file = InputFile { format: Format::Dicom, source, bytes, patient: None };
        let taken = Box::pin(import::ingest_parts(gateway, caller, &file, vec![part])).await?;
        let id = |kind: &str| {
            let mut references = taken.resources.iter().map(|one| one.reference.as_str());
            references.find_map(|one| one.strip_prefix(kind)).map(str::to_owned)
        };
        match (id("Patient/"), id("ImagingStudy/")) {
            (Some(patient), Some(study)) => Ok((gateway.patient(&patient), study)),
            _ => {
                let left = taken.left.first();
                let reason = left.map_or("the patient cannot be identified", |left| &left.reason);
                Err(ApiError::new(ErrorCode::FilePerson, reason))
            }
        }
    }
}

/// Derives the year of birth from Patient's Age (PS3.5 6.2, AS) and the study date.
fn birth_year(attributes: &Attributes) -> Option<i32> {
    const AGE_DAYS_MAX: u64 = 150 * 365;
    let age = attributes.first(tags::PATIENT_AGE).trim().to_ascii_uppercase();
    let (count, unit) = age.split_at(age.find(|c: char| !c.is_ascii_digit()).unwrap_or(age.len()));
    let unit_days = match unit.trim() {
        "D" => 1,
        "W" => 7,
        "M" => 30,
        "Y" | "" => 365,
        _ => return None,
    };
    let days = u64::from(count.parse::<u16>().ok()?) * unit_days + unit_days / 2;
    let dates = [tags::STUDY_DATE, tags::SERIES_DATE, tags::ACQUISITION_DATE, tags::CONTENT_DATE];
    let read = |tag| NaiveDate::parse_from_str(&attributes.first(tag).replace('.', ""), "%Y%m%d");
    let day = dates.into_iter().filter_map(|tag| read(tag).ok()).find(|day| day.year() > 1900)?;
    day.checked_sub_days(Days::new(days)).filter(|_| days <= AGE_DAYS_MAX).map(|day| day.year())
}

fn rejected_error(reason: Reason) -> ApiError {
    let reason = format!(
        "the instance was rejected ({}): restore it, or send a replacement with a new UID",
        reason.as_str()
    );
    ApiError::new(ErrorCode::DicomRejected, reason)
}

/// Encodes the indexed attributes as a file, which serves as the source message of a new
/// ImagingStudy. It has no Series Instance UID, so it can never be stored in place of the image.
fn header_file(attributes: &Attributes) -> Vec<u8> {
    let class = attributes.first(tags::SOP_CLASS_UID);
    let instance = attributes.first(tags::SOP_INSTANCE_UID);
    let mut file = encode_file_head(class, instance, syntaxes::EXPLICIT_LITTLE);
    let header = attributes.only(|tag| tag != tags::SERIES_INSTANCE_UID);
    file.append(&mut encode_data_set(&header, true));
    file
}
