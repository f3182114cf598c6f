//! Takes a file: reads it, stores each part as one transaction, and keeps in quarantine what could
//! not be read or stored.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use schema_budget::Budget;
use schema_drafts::{Format, LeftOut, Part, Reading, Refusal};
use schema_fhir::FhirError;
use schema_hl7::time::SourceZone;
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::MessageDigest;
use schema_types::phi::Phi;
use serde_json::{Value, json};

use super::transaction::{Sent, transaction};
use super::{Change, ForeignFile, KeepsImages, TakenFile, TakenResource, known, read};
use crate::arrivals::{self, Arrival};
use crate::device_feed;
use crate::error::{ApiError, status_of};
use crate::fhir::backoff::Backoff;
use crate::fhir::bundle::{self, ProcessedBundle};
use crate::fhir::claim::RACES_MAX;
use crate::fhir::exchange::Exchange;
use crate::fhir::read::{accessed, check_purpose_and};
use crate::fhir::refuse::{CHANNEL, RequestTarget};
use crate::gateway::{Caller, Gateway};
use crate::quarantine::{self, RefusedInput};
use crate::test_data;

/// Estimated bytes of a resource in the response to a dry run, which has its body.
const TRIED_RESOURCE_BYTES: usize = 4_096;

/// The parts of a file, converted one at a time.
type FileParts = Box<dyn Iterator<Item = Result<Part, ApiError>> + Send>;

/// Where files are sent to.
pub(crate) const PATH: &str = "/api/v1/files";

/// Takes a file: what can be read is stored, the rest waits in quarantine. Costs a transaction for
/// each part.
///
/// # Errors
/// Why nothing was stored; with the item of quarantine that keeps the file.
pub fn take<'a>(
    gateway: &'a Gateway,
    caller: &'a Caller,
    file: &'a ForeignFile,
) -> BoxFuture<'a, Result<TakenFile, ApiError>> {
    take_whole(gateway, caller, file).boxed()
}

async fn take_whole(
    gateway: &Gateway,
    caller: &Caller,
    file: &ForeignFile,
) -> Result<TakenFile, ApiError> {
    if let Some(keeper) = keeper(gateway, file) {
        return keeper.keep(gateway, caller, file).await;
    }
    if file.format == Format::DeviceMessages {
        return Box::pin(take_messages(gateway, caller, file)).await;
    }
    match read_file(gateway, file, None).await {
        Ok(parts) => take_each(gateway, caller, file, parts).boxed().await,
        Err(error) => {
            check(gateway, caller, file).await?;
            Err(keep(gateway, caller, file, (&file.bytes, error)).await)
        }
    }
}

/// What a file would become, before anything counts: each resource with its body.
///
/// # Errors
/// Why nothing of it would be stored.
pub(crate) async fn rehearse(
    gateway: &Gateway,
    caller: &Caller,
    (file, mapping): (&ForeignFile, Option<&str>),
) -> Result<TakenFile, ApiError> {
    check(gateway, caller, file).await?;
    accessed(gateway, caller, (gateway.directory("Bundle"), "try-file")).await?;
    let mut taken = TakenFile::default();
    let mut budget = Budget::for_input(file.bytes.len());
    for part in read_file(gateway, file, mapping).await? {
        let part = part?;
        budget
            .charge(part.drafts.len() * TRIED_RESOURCE_BYTES)
            .map_err(|over| refused(&over.into()))?;
        let snapshot = gateway.runtime.snapshot().await?;
        match transaction(gateway, &*snapshot, &part, &sent(gateway, file, &part)).await {
            Ok(made) => taken.resources.extend(made.resources),
            Err(error) if !error.concerns_content() => return Err(error),
            Err(error) => taken.left.push(left_out(&error, &part)),
        }
        taken.left.extend(part.left);
    }
    Ok(taken)
}

/// Takes a file from quarantine again; what is refused is not kept a second time.
///
/// # Errors
/// What is still wrong with it.
pub(crate) async fn replay(
    gateway: &Gateway,
    caller: &Caller,
    file: &ForeignFile,
) -> Result<(), ApiError> {
    if let Some(keeper) = keeper(gateway, file) {
        return keeper.keep(gateway, caller, file).await.map(|_| ());
    }
    if file.format == Format::DeviceMessages {
        check(gateway, caller, file).await?;
        test_data::check_source(gateway, &file.source).await?;
        let left = device_feed::take_file(gateway, caller, file).await?.left;
        return left.first().map_or(Ok(()), |first| Err(refusal(first, left.len())));
    }
    let parts = read_file(gateway, file, None).await?;
    check(gateway, caller, file).await?;
    let mut left = Vec::new();
    for part in parts {
        let part = &part?;
        left.extend(part.left.iter().cloned());
        Box::pin(store(gateway, caller, file, (part, false))).await?;
    }
    left.first().map_or(Ok(()), |first| Err(refusal(first, left.len())))
}

/// Who keeps the bytes of a file besides what it says.
fn keeper(gateway: &Gateway, file: &ForeignFile) -> Option<Arc<dyn KeepsImages>> {
    gateway.registry.images.get().filter(|_| file.format == Format::Dicom)
}

/// The same as [`take`] for a gateway that has read the bytes already.
///
/// # Errors
/// As [`take`].
pub fn take_parts<'a>(
    gateway: &'a Gateway,
    caller: &'a Caller,
    file: &'a ForeignFile,
    parts: Vec<Part>,
) -> BoxFuture<'a, Result<TakenFile, ApiError>> {
    // Erased, or the compiler gives up on the types of what waits for this.
    take_each(gateway, caller, file, Box::new(parts.into_iter().map(Ok))).boxed()
}

async fn take_each(
    gateway: &Gateway,
    caller: &Caller,
    file: &ForeignFile,
    parts: FileParts,
) -> Result<TakenFile, ApiError> {
    check(gateway, caller, file).await?;
    let (mut taken, mut first) = (TakenFile::default(), None);
    for part in parts {
        let part = &part?;
        match Box::pin(store(gateway, caller, file, (part, true))).await {
            Ok(stored) => {
                // A batch quarantines only the entries whose content is wrong, not conflicts.
                let is_kept = stored.quarantined.len() >= stored.left.len();
                let conflict = stored.left.iter().find(|left| left.code != ErrorCode::AccessDenied);
                if let Some(LeftOut { place, reason, .. }) = conflict.filter(|_| !is_kept) {
                    let error = placed(ErrorCode::FileValue, place, reason.clone());
                    let error = keep(gateway, caller, file, (part_bytes(file, part), error)).await;
                    taken.quarantined.push(item_of(&error)?);
                }
                taken.resources.extend(stored.resources);
                taken.left.extend(stored.left);
                taken.quarantined.extend(stored.quarantined);
            }
            Err(error) if !error.concerns_content() => return Err(error),
            Err(error) => {
                let error = keep(gateway, caller, file, (part_bytes(file, part), error)).await;
                taken.quarantined.push(item_of(&error)?);
                taken.left.push(left_out(&error, part));
                first.get_or_insert(error);
            }
        }
        if let Some(left) = part.left.first() {
            let error = refusal(left, part.left.len());
            let error = keep(gateway, caller, file, (part_bytes(file, part), error)).await;
            taken.quarantined.push(item_of(&error)?);
            taken.left.extend(part.left.iter().cloned());
            first.get_or_insert(error);
        }
    }
    taken.quarantined.sort_unstable();
    taken.quarantined.dedup();
    if taken.resources.is_empty() {
        if let Some(error) = first {
            return Err(error);
        }
        accessed(gateway, caller, (gateway.directory("Bundle"), "file")).await?;
    }
    let came = Arrival { kind: file.format.as_str(), ..Arrival::default() };
    arrivals::note_client(gateway, caller, file.source.as_str(), &came);
    Ok(taken)
}

/// Messages of devices name no patient: the devices know whom they measured.
async fn take_messages(
    gateway: &Gateway,
    caller: &Caller,
    file: &ForeignFile,
) -> Result<TakenFile, ApiError> {
    check(gateway, caller, file).await?;
    if let Err(error) = test_data::check_source(gateway, &file.source).await {
        return Err(keep(gateway, caller, file, (&file.bytes, error)).await);
    }
    let mut taken = match device_feed::take_file(gateway, caller, file).await {
        Ok(taken) => taken,
        Err(error) => return Err(keep(gateway, caller, file, (&file.bytes, error)).await),
    };
    if let Some(left) = taken.left.first() {
        let error = refusal(left, taken.left.len());
        let error = keep(gateway, caller, file, (&file.bytes, error)).await;
        taken.quarantined.push(item_of(&error)?);
    }
    let came = Arrival { kind: file.format.as_str(), ..Arrival::default() };
    arrivals::note_client(gateway, caller, file.source.as_str(), &came);
    Ok(taken)
}

/// Refuses callers who may not write resources.
async fn check(gateway: &Gateway, caller: &Caller, file: &ForeignFile) -> Result<(), ApiError> {
    let operation = format!("file {}", file.format.as_str());
    let entity = gateway.directory("Bundle");
    let may = gateway.is_allowed(caller, AuditAction::Create, (&entity, &operation));
    check_purpose_and(may, gateway, caller, (entity, &operation)).await
}

/// Reads a file by what is known of its source; `mapping` is tried instead of the source's own.
pub(super) async fn read_file(
    gateway: &Gateway,
    file: &ForeignFile,
    mapping: Option<&str>,
) -> Result<FileParts, ApiError> {
    test_data::check_source(gateway, &file.source).await?;
    let accepts_test_data = gateway.limits.accepts_test_data;
    let knowledge = gateway.registry.current(gateway).await?;
    let source = knowledge.sources.get(file.source.as_str());
    let zone = source.and_then(|source| SourceZone::named(&source.profile.time_zone));
    let own = || source.map(|source| source.table.clone()).unwrap_or_default();
    let mapping = mapping.map_or_else(own, str::to_owned);
    let zone = zone.unwrap_or_else(|| gateway.limits.zone());
    let (file, received_at) = (file.clone(), gateway.runtime.now());
    let read = move || {
        let screen = test_data::Screen::of(&file, accepts_test_data)?;
        let reading = Reading {
            source: file.source.as_str(),
            received_at,
            east_seconds: &|local| zone.east_seconds_at(local),
        };
        let read =
            read::read(file.format, &file.bytes, (&reading, &mapping), file.patient.as_ref());
        Ok::<_, ApiError>((read, screen))
    };
    let read = gateway.offload.run(read).await;
    let (read, screen) = read.map_err(|_| actors_runtime::SubmitError::OutcomeUnknown)??;
    let names = source.map(|source| source.profile.authorities.clone()).unwrap_or_default();
    let parts = read.map_err(|refusal| refused(&refusal))?.map(move |part| {
        let mut part = part.map_err(|refusal| refused(&refusal))?;
        screen.apply(&mut part);
        let called = |system: &str| {
            let name = names.get(system)?;
            Some(knowledge.authorities.uri(name).unwrap_or_else(|| name.clone()))
        };
        if !names.is_empty() {
            known::rename_authorities(&mut part, &called);
        }
        Ok(part)
    });
    Ok(Box::new(parts))
}

/// Why nothing of a file can be read, as an answer.
pub(super) fn refused(refusal: &Refusal) -> ApiError {
    placed(refusal.code, &refusal.place, refusal.reason.clone())
}

/// Stores one part. Another file may change the same resources meanwhile: then all is compared
/// anew.
async fn store(
    gateway: &Gateway,
    caller: &Caller,
    file: &ForeignFile,
    what: (&Part, bool),
) -> Result<TakenFile, ApiError> {
    for _ in 1..RACES_MAX {
        match Box::pin(try_to_store(gateway, caller, file, what)).await {
            // The actor's identity check saw a newer record than the gateway's.
            Err(error)
                if matches!(
                    error.code,
                    ErrorCode::FhirVersionConflict | ErrorCode::PatientMismatch
                ) => {}
            stored => return stored,
        }
    }
    Box::pin(try_to_store(gateway, caller, file, what)).await
}

/// Stores one part, all or nothing; where something in it is refused, whatever else is sound.
async fn try_to_store(
    gateway: &Gateway,
    caller: &Caller,
    file: &ForeignFile,
    (part, keeps_refused): (&Part, bool),
) -> Result<TakenFile, ApiError> {
    let raw = Bytes::copy_from_slice(part_bytes(file, part));
    let sent = sent(gateway, file, part);
    let received_at = sent.received_at;
    let snapshot = gateway.runtime.snapshot().await?;
    let made = transaction(gateway, &*snapshot, part, &sent).await?;
    drop(snapshot);
    let mut resources = made.resources;
    // Only a dry run returns bodies; those of a long file would fill the memory.
    resources.iter_mut().for_each(|one| one.body = Phi::default());
    let Some(body) = made.bundle.map(|bundle| Bytes::from(bundle.to_string())) else {
        return Ok(TakenFile { resources, ..TakenFile::default() });
    };
    let origin = (file.source.clone(), raw);
    let exchange = |body: Bytes| {
        let (source, raw) = origin.clone();
        let sent = (source, sent.message, received_at);
        let exchange = Exchange::internal((gateway, caller), sent, (raw, body));
        Exchange {
            keeps_refused,
            subjects: made.subjects.clone(),
            patience: Backoff::of_bundle(),
            ..exchange
        }
    };
    let processed = match Box::pin(bundle::process(&exchange(body.clone()))).await {
        Err(error) if error.code == ErrorCode::PatientMismatch => return Err(error),
        Err(error) if error.concerns_content() && keeps_refused => {
            let batch = schema_budget::json::parse_unchecked(&body).map(|mut bundle| {
                bundle["type"] = json!("batch");
                Bytes::from(bundle.to_string())
            });
            Box::pin(bundle::process(&exchange(batch.map_err(|_| error)?))).await?
        }
        processed => processed?,
    };
    // An entry that failed for a passing reason is not in quarantine: the sender must retry.
    match processed.transient_failure {
        Some(error) => Err(error),
        None => Ok(answered(resources, &processed)),
    }
}

/// What became of each resource of a bundle.
fn answered(mut resources: Vec<TakenResource>, processed: &ProcessedBundle) -> TakenFile {
    let answers = processed.bundle["entry"].as_array().cloned().unwrap_or_default();
    let mut refused = BTreeMap::new();
    // What is there already has no entry; it comes last, and the Provenance in its place.
    let written = resources.iter_mut().take_while(|one| one.change != Change::None);
    for (index, (answer, resource)) in answers.iter().zip(written).enumerate() {
        let response = &answer["response"];
        let status = response["status"].as_str().unwrap_or_default();
        if !status.starts_with('2') {
            let issue = &response["outcome"]["issue"][0];
            let text = |place: &str| issue.pointer(place).and_then(Value::as_str);
            // Diagnostics begin with the code.
            let code = text("/diagnostics").and_then(|text| text.split(' ').next());
            let code = code.and_then(ErrorCode::from_text);
            let reason = text("/details/text").unwrap_or("the resource is refused");
            let code = code.unwrap_or(ErrorCode::FileValue);
            refused.insert(index, LeftOut::new(code, &resource.place, reason));
        } else if let Some(location) = response["location"].as_str() {
            // A person may have been created by somebody who was faster.
            resource.reference = location.split("/_history").next().unwrap_or(location).to_owned();
            resource.change =
                if status.starts_with("201") { Change::Created } else { resource.change };
        }
    }
    for index in refused.keys().rev() {
        resources.remove(*index);
    }
    let left = refused.into_values().collect();
    TakenFile { resources, left, quarantined: processed.quarantined.clone() }
}

fn sent<'a>(gateway: &Gateway, file: &'a ForeignFile, part: &Part) -> Sent<'a> {
    Sent {
        source: &file.source,
        format: file.format.as_str(),
        message: MessageDigest::of(part_bytes(file, part)),
        received_at: gateway.runtime.now(),
    }
}

fn left_out(error: &ApiError, part: &Part) -> LeftOut {
    LeftOut::new(error.code, place_of(error, &part.place), error.message.clone())
}

fn part_bytes<'a>(file: &'a ForeignFile, part: &'a Part) -> &'a [u8] {
    let own = part.bytes.expose();
    if own.is_empty() { &file.bytes } else { own }
}

fn place_of(error: &ApiError, part: &str) -> String {
    error.problems.first().map_or_else(|| part.to_owned(), |problem| problem.path.clone())
}

/// A refusal with its place in the file.
fn placed(code: ErrorCode, place: &str, reason: String) -> ApiError {
    FhirError::new(code, place, reason).with_status(status_of(code)).into()
}

/// Why a part is not taken whole.
fn refusal(first: &LeftOut, count: usize) -> ApiError {
    let LeftOut { place, code, reason } = first;
    let more = match count {
        0 | 1 => String::new(),
        _ => format!(" (the first of {count} things that were left out)"),
    };
    placed(*code, place, format!("{reason}{more}"))
}

/// The item that [`keep`] made. Without one the file must not be acknowledged (LOSS-1).
fn item_of(error: &ApiError) -> Result<u64, ApiError> {
    error.quarantine.ok_or_else(|| error.clone())
}

/// Keeps bytes that were refused; the error then names the item.
pub(crate) async fn keep(
    gateway: &Gateway,
    caller: &Caller,
    file: &ForeignFile,
    (raw, mut error): (&[u8], ApiError),
) -> ApiError {
    if raw.is_empty() || !error.concerns_content() {
        return error;
    }
    let (format, source) = (file.format, &file.source);
    let encoded = utf8_percent_encode(source.as_str(), NON_ALPHANUMERIC);
    let patient = file.patient.as_ref().map(|patient| {
        let named = format!("{}|{}", patient.system, patient.value);
        format!("&patient={}", utf8_percent_encode(&named, NON_ALPHANUMERIC))
    });
    let patient = patient.unwrap_or_default();
    let target = format!("{PATH}?format={}&source={encoded}{patient}", format.as_str());
    let refused = RefusedInput {
        source: source.clone(),
        channel: CHANNEL,
        code: error.code,
        reason: error.message.clone(),
        location: place_of(&error, ""),
        raw: Phi::new(raw.to_vec()),
        content_type: RequestTarget::new("POST", &target).content_type(format.media_type()),
    };
    match quarantine::keep(gateway, caller, refused).await {
        Ok(id) => {
            let came = Arrival { kind: format.as_str(), kept: Some(id), sent_at: None };
            arrivals::note_client(gateway, caller, source.as_str(), &came);
            error.quarantine = Some(id);
            error
        }
        Err(failure) => failure.into(),
    }
}
