//! The file ingestion pipeline: splits a file into sections (`Part`s), stores each as one
//! transaction, and quarantines whatever cannot be read or stored.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::{ApiError, status_of};
use node_gateway::traffic::{self, Arrival};
use node_gateway::{identity, test_data};
use node_repository::backoff::Backoff;
use node_repository::bundle::responses::EntryResult;
use node_repository::bundle::{self, ProcessedBundle};
use node_repository::exchange::Exchange;
use node_repository::read::{audit_read_access, check_purpose_and};
use node_repository::write::conditional_create::CONFLICT_ATTEMPTS_MAX;
use schema_budget::Budget;
use schema_conversion::{ConversionContext, Format, Part, Refusal, SkippedItem};
use schema_fhir::FhirError;
use schema_hl7::time::SourceZone;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::MessageDigest;
use schema_types::phi::Phi;
use serde_json::json;

use super::transaction::{PartOrigin, transaction};
use super::{existing, read};
use crate::device_feed;
use crate::file::{Change, IngestedFile, IngestedResource, InputFile};
use crate::images::{ImageSink, ImageSinkHandle};
use crate::import::screen;
use crate::rejection::{error_position, keep};

/// Estimated size in bytes of a resource in a dry run response, which includes its body.
const DRY_RUN_RESOURCE_BYTES: usize = 4_096;

/// The parts of a file, converted one at a time.
type FileParts = Box<dyn Iterator<Item = Result<Part, ApiError>> + Send>;

/// Ingests a file. Readable parts are stored and the rest is quarantined. Uses one transaction per
/// part.
///
/// # Errors
/// Fails if nothing was stored. The error includes the quarantine item id if the file was
/// quarantined.
pub fn ingest_file<'a>(
    gateway: &'a Gateway,
    caller: &'a Caller,
    file: &'a InputFile,
) -> BoxFuture<'a, Result<IngestedFile, ApiError>> {
    ingest_by_format(gateway, caller, file).boxed()
}

async fn ingest_by_format(
    gateway: &Gateway,
    caller: &Caller,
    file: &InputFile,
) -> Result<IngestedFile, ApiError> {
    if let Some(keeper) = image_archive_for(gateway, file) {
        return keeper.keep(gateway, caller, file).await;
    }
    if file.format == Format::DeviceMessages {
        return Box::pin(ingest_device_messages(gateway, caller, file)).await;
    }
    match read_file(gateway, file, None).await {
        Ok(parts) => ingest_each_part(gateway, caller, file, parts).boxed().await,
        Err(error) => {
            check(gateway, caller, file).await?;
            Err(keep(gateway, caller, file, &file.bytes, error).await)
        }
    }
}

/// Performs a dry run: returns each resource that the file would produce, with its body, without
/// storing anything.
///
/// # Errors
/// Fails if nothing in the file would be stored.
pub async fn dry_run_file(
    gateway: &Gateway,
    caller: &Caller,
    file: &InputFile,
    mapping: Option<&str>,
) -> Result<IngestedFile, ApiError> {
    check(gateway, caller, file).await?;
    audit_read_access(gateway, caller, gateway.directory("Bundle"), "try-file").await?;
    let mut ingested = IngestedFile::default();
    let mut budget = Budget::for_input(file.bytes.len());
    for part in read_file(gateway, file, mapping).await? {
        let part = part?;
        budget
            .charge(part.drafts.len() * DRY_RUN_RESOURCE_BYTES)
            .map_err(|over| unreadable_file_error(&over.into()))?;
        let snapshot = gateway.runtime.snapshot().await?;
        match transaction(gateway, &*snapshot, &part, &sent(gateway, file, &part)).await {
            Ok(prepared) => ingested.resources.extend(prepared.resources),
            Err(error) if !error.concerns_content() => return Err(error),
            Err(error) => ingested.left.push(skipped_part(&error, &part)),
        }
        ingested.left.extend(part.left);
    }
    Ok(ingested)
}

/// Replays a file from quarantine. If it is rejected again, it is not quarantined a second time.
///
/// # Errors
/// Returns the first problem that the file still has.
pub async fn replay(gateway: &Gateway, caller: &Caller, file: &InputFile) -> Result<(), ApiError> {
    if let Some(keeper) = image_archive_for(gateway, file) {
        return keeper.keep(gateway, caller, file).await.map(|_| ());
    }
    if file.format == Format::DeviceMessages {
        check(gateway, caller, file).await?;
        test_data::check_source(gateway, &file.source).await?;
        let left = device_feed::ingest_device_file(gateway, caller, file).await?.left;
        return left.first().map_or(Ok(()), |first| Err(skipped_items_error(first, left.len())));
    }
    let parts = read_file(gateway, file, None).await?;
    check(gateway, caller, file).await?;
    let mut left = Vec::new();
    for part in parts {
        let part = &part?;
        left.extend(part.left.iter().cloned());
        Box::pin(store(gateway, caller, file, part, false)).await?;
    }
    left.first().map_or(Ok(()), |first| Err(skipped_items_error(first, left.len())))
}

/// Returns the image archive if the file is DICOM, whose original bytes are stored in addition to
/// its metadata.
fn image_archive_for(gateway: &Gateway, file: &InputFile) -> Option<Arc<dyn ImageSink>> {
    gateway.shared.get::<ImageSinkHandle>().get().filter(|_| file.format == Format::Dicom)
}

/// Like [`ingest_file`], for a gateway that has already converted the bytes to parts.
///
/// # Errors
/// See [`ingest_file`].
pub fn ingest_parts<'a>(
    gateway: &'a Gateway,
    caller: &'a Caller,
    file: &'a InputFile,
    parts: Vec<Part>,
) -> BoxFuture<'a, Result<IngestedFile, ApiError>> {
    // Boxed to erase the type; otherwise the futures that await this one exceed the compiler's
    // limits.
    ingest_each_part(gateway, caller, file, Box::new(parts.into_iter().map(Ok))).boxed()
}

async fn ingest_each_part(
    gateway: &Gateway,
    caller: &Caller,
    file: &InputFile,
    parts: FileParts,
) -> Result<IngestedFile, ApiError> {
    check(gateway, caller, file).await?;
    let (mut ingested, mut first) = (IngestedFile::default(), None);
    for part in parts {
        let part = &part?;
        match Box::pin(store(gateway, caller, file, part, true)).await {
            Ok(stored) => {
                // A batch quarantines only entries with invalid content, so conflicts are
                // quarantined here.
                let is_kept = stored.quarantined.len() >= stored.left.len();
                let conflict = stored.left.iter().find(|left| left.code != ErrorCode::AccessDenied);
                if let Some(SkippedItem { place, reason, .. }) = conflict.filter(|_| !is_kept) {
                    let error = error_at_position(ErrorCode::FileValue, place, reason.clone());
                    let error = keep(gateway, caller, file, part_bytes(file, part), error).await;
                    ingested.quarantined.push(quarantine_item_id(&error)?);
                }
                ingested.resources.extend(stored.resources);
                ingested.left.extend(stored.left);
                ingested.quarantined.extend(stored.quarantined);
            }
            Err(error) if !error.concerns_content() => return Err(error),
            Err(error) => {
                let error = keep(gateway, caller, file, part_bytes(file, part), error).await;
                ingested.quarantined.push(quarantine_item_id(&error)?);
                ingested.left.push(skipped_part(&error, part));
                first.get_or_insert(error);
            }
        }
        if let Some(left) = part.left.first() {
            let error = skipped_items_error(left, part.left.len());
            let error = keep(gateway, caller, file, part_bytes(file, part), error).await;
            ingested.quarantined.push(quarantine_item_id(&error)?);
            ingested.left.extend(part.left.iter().cloned());
            first.get_or_insert(error);
        }
    }
    ingested.quarantined.sort_unstable();
    ingested.quarantined.dedup();
    if ingested.resources.is_empty() {
        if let Some(error) = first {
            return Err(error);
        }
        audit_read_access(gateway, caller, gateway.directory("Bundle"), "file").await?;
    }
    let arrival = Arrival { kind: file.format.as_str(), ..Arrival::default() };
    traffic::record_client_arrival(gateway, caller, file.source.as_str(), &arrival);
    Ok(ingested)
}

/// Ingests a file of device messages. They identify no patient; each device determines the patient
/// from its associations.
async fn ingest_device_messages(
    gateway: &Gateway,
    caller: &Caller,
    file: &InputFile,
) -> Result<IngestedFile, ApiError> {
    check(gateway, caller, file).await?;
    if let Err(error) = test_data::check_source(gateway, &file.source).await {
        return Err(keep(gateway, caller, file, &file.bytes, error).await);
    }
    let mut ingested = match device_feed::ingest_device_file(gateway, caller, file).await {
        Ok(ingested) => ingested,
        Err(error) => return Err(keep(gateway, caller, file, &file.bytes, error).await),
    };
    if let Some(left) = ingested.left.first() {
        let error = skipped_items_error(left, ingested.left.len());
        let error = keep(gateway, caller, file, &file.bytes, error).await;
        ingested.quarantined.push(quarantine_item_id(&error)?);
    }
    let arrival = Arrival { kind: file.format.as_str(), ..Arrival::default() };
    traffic::record_client_arrival(gateway, caller, file.source.as_str(), &arrival);
    Ok(ingested)
}

/// Denies access if the caller may not write resources.
async fn check(gateway: &Gateway, caller: &Caller, file: &InputFile) -> Result<(), ApiError> {
    let operation = format!("file {}", file.format.as_str());
    let entity = gateway.directory("Bundle");
    let may = gateway.is_allowed(caller, AuditAction::Create, &entity, &operation);
    check_purpose_and(may, gateway, caller, entity, &operation).await
}

/// Reads a file using its source's configuration. If `mapping` is set, it replaces the source's own
/// table mapping.
pub(super) async fn read_file(
    gateway: &Gateway,
    file: &InputFile,
    mapping: Option<&str>,
) -> Result<FileParts, ApiError> {
    test_data::check_source(gateway, &file.source).await?;
    let accepts_test_data = gateway.limits.accepts_test_data;
    let knowledge = identity::knowledge(gateway).await?;
    let source = knowledge.sources.get(file.source.as_str());
    let zone = source.and_then(|source| SourceZone::named(&source.profile.time_zone));
    let own = || source.map(|source| source.table.clone()).unwrap_or_default();
    let mapping = mapping.map_or_else(own, str::to_owned);
    let zone = zone.unwrap_or_else(|| gateway.limits.zone());
    let (file, received_at) = (file.clone(), gateway.runtime.now());
    let read = move || {
        let screen = screen::Screen::of(&file, accepts_test_data)?;
        let reading = ConversionContext {
            source: file.source.as_str(),
            received_at,
            east_seconds: &|local| zone.east_seconds_at(local),
        };
        let read = read::read(file.format, &file.bytes, &reading, &mapping, file.patient.as_ref());
        Ok::<_, ApiError>((read, screen))
    };
    let read = gateway.offload.run(read).await;
    let (read, screen) = read.map_err(|_| actors_runtime::SubmitError::OutcomeUnknown)??;
    let names = source.map(|source| source.profile.authorities.clone()).unwrap_or_default();
    let parts = read.map_err(|refusal| unreadable_file_error(&refusal))?.map(move |part| {
        let mut part = part.map_err(|refusal| unreadable_file_error(&refusal))?;
        screen.apply(&mut part);
        let called = |system: &str| {
            let name = names.get(system)?;
            Some(knowledge.authorities.uri(name).unwrap_or_else(|| name.clone()))
        };
        if !names.is_empty() {
            existing::rename_authorities(&mut part, &called);
        }
        Ok(part)
    });
    Ok(Box::new(parts))
}

/// Converts the reason why a file cannot be read to an API error.
pub(super) fn unreadable_file_error(refusal: &Refusal) -> ApiError {
    error_at_position(refusal.code, &refusal.place, refusal.reason.clone())
}

/// Stores one part. If another file changes the same resources concurrently, the part is compared
/// again and retried.
async fn store(
    gateway: &Gateway,
    caller: &Caller,
    file: &InputFile,
    part: &Part,
    quarantines_rejected: bool,
) -> Result<IngestedFile, ApiError> {
    for _ in 1..CONFLICT_ATTEMPTS_MAX {
        match Box::pin(try_to_store(gateway, caller, file, part, quarantines_rejected)).await {
            // Retry, because the patient's record changed between patient matching and the patient
            // actor's own identity check.
            Err(error)
                if matches!(
                    error.code,
                    ErrorCode::FhirVersionConflict | ErrorCode::PatientMismatch
                ) => {}
            stored => return stored,
        }
    }
    Box::pin(try_to_store(gateway, caller, file, part, quarantines_rejected)).await
}

/// Stores one part atomically. If some of its content is rejected, stores the valid remainder as a
/// batch instead.
async fn try_to_store(
    gateway: &Gateway,
    caller: &Caller,
    file: &InputFile,
    part: &Part,
    quarantines_rejected: bool,
) -> Result<IngestedFile, ApiError> {
    let raw = Bytes::copy_from_slice(part_bytes(file, part));
    let sent = sent(gateway, file, part);
    let snapshot = gateway.runtime.snapshot().await?;
    let prepared = transaction(gateway, &*snapshot, part, &sent).await?;
    drop(snapshot);
    let mut resources = prepared.resources;
    // Only a dry run returns bodies. For a large file they would use too much memory.
    resources.iter_mut().for_each(|one| one.body = Phi::default());
    let Some(mut converted) = prepared.bundle.map(Arc::new) else {
        return Ok(IngestedFile { resources, ..IngestedFile::default() });
    };
    let exchange = || Exchange {
        quarantines_rejected,
        subjects: prepared.subjects.clone(),
        backoff: Backoff::of_bundle(),
        ..Exchange::internal(
            gateway,
            caller,
            file.source.clone(),
            sent.message,
            sent.received_at,
            raw.clone(),
        )
    };
    let result = Box::pin(bundle::process_converted(&exchange(), Arc::clone(&converted))).await;
    let processed = match result {
        Err(error) if error.code == ErrorCode::PatientMismatch => return Err(error),
        Err(error) if error.concerns_content() && quarantines_rejected => {
            Arc::make_mut(&mut converted)["type"] = json!("batch");
            Box::pin(bundle::process_converted(&exchange(), converted)).await?
        }
        processed => processed?,
    };
    // An entry that failed with a transient error is not quarantined, so the sender must retry.
    match processed.transient_failure {
        Some(error) => Err(error),
        None => Ok(outcomes_from_bundle(resources, &processed)),
    }
}

/// Maps the response entries of a bundle to the outcome of each resource.
fn outcomes_from_bundle(
    mut resources: Vec<IngestedResource>,
    processed: &ProcessedBundle,
) -> IngestedFile {
    let mut refused = BTreeMap::new();
    // Unchanged resources have no bundle entry. They come last in `resources`, whereas the last
    // bundle entry is the Provenance.
    let written = resources.iter_mut().take_while(|one| one.change != Change::None);
    for (index, (entry, resource)) in processed.entries.iter().zip(written).enumerate() {
        match entry {
            EntryResult::Rejected(error) => {
                let first = error.problems.first();
                let (code, reason) =
                    first.map_or((error.code, &error.message), |one| (one.code, &one.reason));
                refused.insert(index, SkippedItem::new(code, &resource.place, reason));
            }
            EntryResult::Accepted { location: Some(location), is_created } => {
                let reference = location.split("/_history").next().unwrap_or(location);
                reference.clone_into(&mut resource.reference);
                resource.change = if *is_created { Change::Created } else { resource.change };
            }
            EntryResult::Accepted { location: None, .. } => {}
        }
    }
    for index in refused.keys().rev() {
        resources.remove(*index);
    }
    let left = refused.into_values().collect();
    IngestedFile { resources, left, quarantined: processed.quarantined.clone() }
}

fn sent<'a>(gateway: &Gateway, file: &'a InputFile, part: &Part) -> PartOrigin<'a> {
    PartOrigin {
        source: &file.source,
        format: file.format.as_str(),
        message: MessageDigest::of(part_bytes(file, part)),
        received_at: gateway.runtime.now(),
    }
}

fn skipped_part(error: &ApiError, part: &Part) -> SkippedItem {
    SkippedItem::new(error.code, error_position(error, &part.place), error.message.clone())
}

fn part_bytes<'a>(file: &'a InputFile, part: &'a Part) -> &'a [u8] {
    let own = part.bytes.expose();
    if own.is_empty() { &file.bytes } else { own }
}

/// Builds an error with its position in the file.
fn error_at_position(code: ErrorCode, place: &str, reason: String) -> ApiError {
    FhirError::new(code, place, reason).with_status(status_of(code)).into()
}

/// Builds the error for a part in which some items were skipped.
fn skipped_items_error(first: &SkippedItem, count: usize) -> ApiError {
    let SkippedItem { place, code, reason } = first;
    let more = match count {
        0 | 1 => String::new(),
        _ => format!(" (the first of {count} skipped items)"),
    };
    error_at_position(*code, place, format!("{reason}{more}"))
}

/// Returns the id of the quarantine item that [`keep`] created. If there is none, the file must not
/// be acknowledged (LOSS-1).
fn quarantine_item_id(error: &ApiError) -> Result<u64, ApiError> {
    error.quarantine.ok_or_else(|| error.clone())
}
