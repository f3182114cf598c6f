//! Keeps the ImagingStudy of a study in sync with the index. The resource's subject is never
//! changed here; the index is updated to match it.

use actors_core::Authority;
use actors_store::Mutation;
use bytes::Bytes;
use dicom_dictionary_std::tags;
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use node_repository::resources;
use schema_conversion::ConversionContext;
use schema_dicom::{
    AttributeValue, Attributes, Level, StoredFile, StudyContent, attribute_level, encode_data_set,
    encode_file_head, imaging_study, syntaxes,
};
use schema_types::error_code::ErrorCode;
use schema_types::ids::SourceId;
use serde_json::{Value, json};

use crate::archive::{
    Archive, ENTERED_IN_ERROR, FiledStudy, IMAGING_STUDY, object_api_error, summarize,
};
use crate::index::{self, Context, InstanceRow, SeriesRecord};
use crate::limits::CONFLICT_RETRIES_MAX;
use crate::objects::ObjectError;

/// Elements that list the instances. The archive always overwrites them.
const CONTENT: [&str; 4] = ["numberOfSeries", "numberOfInstances", "modality", "series"];
/// Elements that are updated if the instances have a value for them, or no longer have one.
const DESCRIPTION: [&str; 6] =
    ["identifier", "started", "referrer", "interpreter", "procedureCode", "description"];
/// The element that refers to the order. It is updated only when the accession number changes,
/// because the study may have been linked to an order.
const ORDER: &str = "basedOn";

/// Returns the caller that represents the archive itself, as the author of derived changes.
pub(crate) fn internal_caller() -> Caller {
    Caller { authority: Authority::Internal, ..Caller::unproven("dicom", "TREAT") }
}

impl Archive {
    /// Brings the index rows, the counts and the ImagingStudy of a study up to date.
    pub(crate) async fn refresh(&self, uid: &str) -> Result<(), ApiError> {
        for _ in 0..CONFLICT_RETRIES_MAX {
            match Box::pin(self.try_refresh(uid)).await {
                Ok(true) => return Ok(()),
                Err(error) if error.code != ErrorCode::FhirVersionConflict => return Err(error),
                Ok(false) | Err(_) => {}
            }
        }
        Err(ApiError::new(
            ErrorCode::Overloaded,
            "the study is being changed concurrently: try again",
        ))
    }

    /// Makes one refresh attempt. Returns `false` if it must be retried.
    async fn try_refresh(&self, uid: &str) -> Result<bool, ApiError> {
        let (runtime, tenant) = (&self.gateway.runtime, &self.gateway.tenant);
        let snapshot = runtime.snapshot().await?;
        // A missing row means that the patient was erased.
        let Some(mut study) = self.study(&*snapshot, uid).await? else { return Ok(true) };
        let summary = summarize(&*snapshot, tenant, uid, &study.record).await?;
        if summary.owners.iter().chain([&study.row_owner]).any(|one| *one != study.patient) {
            index::refile(runtime, uid, &study.patient).await?;
            return Ok(false);
        }
        let (mut read, mut rows) = index::clear_outdated_markers(&*snapshot, tenant, uid).await?;
        let has_news = !rows.is_empty();
        if has_news && self.add_contexts(&summary.without_context).await? {
            return Ok(false);
        }
        let stored = resources::current_by_id(
            &self.gateway,
            &*snapshot,
            IMAGING_STUDY,
            study.record.resource.as_str(),
        )
        .await?;
        if !study.is_retracted
            && (has_news || !resource_matches_index(stored.as_ref(), &summary.study))
        {
            self.write_resource(&study, &summary.study, stored).await?;
        }
        if !has_news && study.record.attributes == summary.study.attributes {
            return Ok(true);
        }
        let former = index::lookup_keys(&study.patient, uid, &study.record);
        rows.extend(former.into_iter().map(Mutation::clear));
        study.record.attributes = summary.study.attributes;
        rows.extend(index::study_rows(&study.patient, uid, &study.record)?);
        for (series, attributes) in summary.series {
            rows.push(index::series_row(
                &study.patient,
                uid,
                &series,
                &SeriesRecord { attributes },
            )?);
        }
        read.push(index::study_range(tenant, uid));
        if !runtime.write_if_unchanged(snapshot, &read, rows).await? {
            // More instances arrived during the refresh, so schedule another one.
            self.schedule_refresh(uid);
        }
        Ok(true)
    }

    /// Adds the study and series attributes (`Context`) to instance rows written by earlier
    /// releases, by reading their files. Returns whether any file could be read.
    async fn add_contexts(&self, rows: &[InstanceRow]) -> Result<bool, ApiError> {
        let mut is_any = false;
        for row in rows {
            let bytes = match self.open(&row.record, 0..row.record.length).await {
                Ok(bytes) => bytes,
                Err(ObjectError::Missing | ObjectError::Damaged) => {
                    row.record.report_lost();
                    continue;
                }
                Err(error) => return Err(object_api_error(&error)),
            };
            if let Ok(file) = self.compute(true, move || StoredFile::read(&bytes)).await? {
                row.add_context(&self.gateway.runtime, &Context::of(&file, false)).await?;
                is_any = true;
            }
        }
        Ok(is_any)
    }

    /// Writes a new version of the ImagingStudy, unless nothing has changed. Elements that users
    /// added are preserved.
    async fn write_resource(
        &self,
        study: &FiledStudy,
        content: &StudyContent,
        stored: Option<Value>,
    ) -> Result<(), ApiError> {
        let (gateway, source) = (&self.gateway, SourceId::new(study.record.source.as_str()));
        let zone = gateway.limits.zone();
        let reading = ConversionContext {
            source: source.as_str(),
            received_at: gateway.runtime.now(),
            east_seconds: &|local| zone.east_seconds_at(local),
        };
        let subject = format!("Patient/{}", study.patient.key());
        let derived = imaging_study(content, &reading, &subject);
        let mut resource = stored.clone().unwrap_or_else(|| derived.clone());
        resource["id"] = json!(study.record.resource);
        let before = StudyContent { attributes: study.record.attributes.clone(), series: vec![] };
        let before = imaging_study(&before, &reading, &subject);
        for name in CONTENT.into_iter().chain(DESCRIPTION).chain([ORDER]) {
            let value = derived.get(name);
            let is_outdated = CONTENT.contains(&name) || before.get(name) != value;
            match (value, resource.as_object_mut()) {
                (Some(value), Some(members)) if is_outdated || name != ORDER => {
                    members.insert(name.to_owned(), value.clone())
                }
                (None, Some(members)) if is_outdated => members.shift_remove(name),
                _ => None,
            };
        }
        if content.series.is_empty() {
            resource["status"] = json!(ENTERED_IN_ERROR);
        } else if resource["status"] == ENTERED_IN_ERROR {
            resource["status"] = json!("available");
        }
        if stored.as_ref() == Some(&resource) {
            return Ok(());
        }
        let url = format!("{IMAGING_STUDY}/{}", study.record.resource);
        let mut request = json!({ "method": "PUT", "url": url });
        let version = resource.pointer("/meta/versionId").and_then(Value::as_str).unwrap_or("0");
        if stored.is_some() {
            // Without the condition this could undo a concurrent move.
            request["ifMatch"] = json!(format!("W/\"{version}\""));
        }
        let raw = Bytes::from(manifest(content, &gateway.fresh_id()));
        let entry = json!([{ "resource": resource, "request": request }]);
        let bundle = json!({ "resourceType": "Bundle", "type": "transaction", "entry": entry });
        resources::store(gateway, &internal_caller(), &source, raw, &bundle).await
    }
}

/// Returns whether an ImagingStudy has the same series and instance counts as the index.
pub(crate) fn resource_matches_index(resource: Option<&Value>, content: &StudyContent) -> bool {
    let Some(resource) = resource else { return false };
    let listed = resource["series"].as_array().into_iter().flatten();
    let mut listed: Vec<_> =
        listed.map(|one| (one["uid"].as_str(), one["numberOfInstances"].as_u64())).collect();
    let indexed = content.series.iter().map(|one| {
        (Some(one.attributes.first(tags::SERIES_INSTANCE_UID)), Some(one.instance_count as u64))
    });
    let mut indexed: Vec<_> = indexed.collect();
    listed.sort_unstable();
    indexed.sort_unstable();
    let total: usize = content.series.iter().map(|one| one.instance_count).sum();
    listed == indexed && resource["numberOfInstances"] == total
}

/// Builds the source message of a resource version: a data set that lists the instances. `nonce`
/// prevents the message from being treated as a duplicate when the study returns to an earlier
/// list.
fn manifest(study: &StudyContent, nonce: &str) -> Vec<u8> {
    // Omit the patient attributes, because as received they may be those of another patient.
    let mut all = study.attributes.only(|tag| attribute_level(tag) != Some(Level::Patient));
    all.set(tags::CONTENT_DESCRIPTION, nonce);
    let series = study.series.iter().map(|series| {
        let mut item = Attributes::default();
        item.set(tags::SERIES_INSTANCE_UID, series.attributes.first(tags::SERIES_INSTANCE_UID));
        let instances = series.instances.iter().map(|instance| {
            let mut item = Attributes::default();
            item.set(tags::REFERENCED_SOP_CLASS_UID, instance.first(tags::SOP_CLASS_UID));
            item.set(tags::REFERENCED_SOP_INSTANCE_UID, instance.first(tags::SOP_INSTANCE_UID));
            item
        });
        item.put(tags::REFERENCED_SOP_SEQUENCE, AttributeValue::Items(instances.collect()));
        item
    });
    all.put(tags::REFERENCED_SERIES_SEQUENCE, AttributeValue::Items(series.collect()));
    let first = study.series.first().and_then(|series| series.instances.first());
    let uid = |tag| first.map(|first| first.first(tag)).unwrap_or_default();
    let (class, instance) = (uid(tags::SOP_CLASS_UID), uid(tags::SOP_INSTANCE_UID));
    let mut file = encode_file_head(class, instance, syntaxes::EXPLICIT_LITTLE);
    file.append(&mut encode_data_set(&all, true));
    file
}
