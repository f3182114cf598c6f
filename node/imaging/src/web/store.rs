//! STOW-RS (PS3.18 10.5): stores instances that are sent as DICOM files or as JSON metadata with
//! bulk data. Each instance has its own result.

use std::cell::Cell;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderValue, StatusCode};
use axum::response::Response;
use bytes::Bytes;
use dicom_dictionary_std::tags;
use futures::stream::{self, BoxStream, StreamExt};
use node_gateway::error::{ApiError, QUARANTINE_HEADER};
use node_rest::RequestHead;
use schema_budget::json::{ParseError, parse};
use schema_dicom::json::{BulkData, from_json};
use schema_dicom::{Attributes, DicomFile, Elements, Encoding, encode_file_head, syntaxes};
use schema_types::error_code::ErrorCode;
use schema_types::ids::SourceId;
use serde_json::{Value, json};

use super::Web;
use super::accept::check_json;
use super::limits::{BULK_USES_MAX, DESCRIBED_PARTS_MAX, PART_BYTES_MAX, STORED_AT_ONCE_MAX};
use super::multipart::{MultipartPart, MultipartReader, parameter};
use super::responses::{WebResult, finish, json as answer_json};
use super::retrieve::PathUids;
use crate::archive::{SentInstance, StoredInstance};

/// Failure reasons for an instance (PS3.18 I.2.2).
mod reasons {
    pub(super) const OUT_OF_RESOURCES: u16 = 0xA700;
    pub(super) const OTHER_STUDY: u16 = 0xA900;
    pub(super) const NOT_UNDERSTOOD: u16 = 0xC000;
    pub(super) const PROCESSING: u16 = 0x0110;
    /// A warning: the instance is stored but incomplete.
    pub(super) const SOP_CLASS_MISMATCH: u16 = 0xB007;
}

/// A streamed request body.
type Chunks = BoxStream<'static, Result<Bytes, axum::Error>>;

/// The result of storing one instance.
struct Outcome {
    class: String,
    instance: String,
    result: Result<StoredInstance, ApiError>,
}

/// A STOW-RS request.
struct StoreRequest {
    web: Arc<Web>,
    request: RequestHead,
    /// The study to which all instances must belong, or `None` to accept any study.
    study: Option<String>,
}

pub(super) async fn store(
    State(web): State<Arc<Web>>,
    Path(mut place): Path<PathUids>,
    request: RequestHead,
    body: Body,
) -> Response {
    let storing = Arc::new(StoreRequest { web, request, study: place.remove("study") });
    finish(Box::pin(store_instances(storing, body)).await)
}

async fn store_instances(storing: Arc<StoreRequest>, body: Body) -> WebResult {
    let request = &storing.request;
    request.only(&["accept"])?;
    check_json(request)?;
    let stated = request.headers.get("content-type").and_then(|value| value.to_str().ok());
    let stated = stated.unwrap_or_default();
    let media_type = stated.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    let chunks = body.into_data_stream();
    let (body, boundary): (Chunks, String) = match media_type.as_str() {
        "multipart/related" => {
            let boundary = parameter(stated, "boundary").filter(|one| !one.is_empty());
            let reason = "multipart/related needs a boundary";
            (chunks.boxed(), boundary.ok_or_else(|| ApiError::bad_request(reason))?.to_owned())
        }
        // Treat a single instance as a request with one part.
        "application/dicom" => {
            // Generate the boundary, because a fixed one could occur inside the file and truncate
            // it.
            let boundary = storing.web.boundary();
            let line = |text: String| stream::once(async move { Ok(text.into()) });
            let head = line(format!("--{boundary}\r\nContent-Type: application/dicom\r\n\r\n"));
            (head.chain(chunks).chain(line(format!("\r\n--{boundary}--"))).boxed(), boundary)
        }
        _ => return Err(unsupported()),
    };
    let mut parts = MultipartReader::new(body, &boundary, Arc::clone(&storing.web.room));
    let inner = parameter(stated, "type").unwrap_or("application/dicom").to_ascii_lowercase();
    let outcomes = match inner.as_str() {
        "application/dicom" => {
            store_concurrently(&storing, parts).collect::<Vec<WebResult<Outcome>>>().await
        }
        "application/dicom+json" => {
            let mut kept = Vec::new();
            for file in files_from_metadata(&mut parts).await? {
                kept.push(Ok(store_part(&storing, file).await));
            }
            kept
        }
        _ => return Err(unsupported()),
    };
    store_response(&storing, outcomes)
}

/// Stores the files concurrently and yields the results in request order.
fn store_concurrently(
    storing: &Arc<StoreRequest>,
    parts: MultipartReader<Chunks>,
) -> BoxStream<'static, WebResult<Outcome>> {
    let storing = Arc::clone(storing);
    let files = stream::unfold(Some(parts), next_file);
    let kept = files.map(move |file| store_received_part(Arc::clone(&storing), file));
    kept.buffered(STORED_AT_ONCE_MAX).boxed()
}

async fn next_file(
    parts: Option<MultipartReader<Chunks>>,
) -> Option<(WebResult<MultipartPart>, Option<MultipartReader<Chunks>>)> {
    let mut parts = parts?;
    match parts.next().await {
        Ok(None) => None,
        Ok(Some(part)) => Some((Ok(part), Some(parts))),
        Err(error) => Some((Err(error), None)),
    }
}

async fn store_received_part(
    storing: Arc<StoreRequest>,
    file: WebResult<MultipartPart>,
) -> WebResult<Outcome> {
    Ok(store_part(&storing, file?).await)
}

fn unsupported() -> ApiError {
    let reason = "instances must be sent as multipart/related of application/dicom or \
        application/dicom+json";
    ApiError::new(ErrorCode::FhirMediaType, reason)
}

async fn store_part(storing: &StoreRequest, part: MultipartPart) -> Outcome {
    let StoreRequest { web, request, study } = storing;
    let wanted = [tags::SOP_CLASS_UID, tags::SOP_INSTANCE_UID, tags::STUDY_INSTANCE_UID];
    let declared = DicomFile::open_received(&part.bytes);
    let declared =
        declared.map(|file| Attributes::read(file.elements(), |tag| wanted.contains(&tag)));
    let declared = declared.unwrap_or_default();
    let uid = |tag| declared.first(tag).to_owned();
    let (class, instance) = (uid(tags::SOP_CLASS_UID), uid(tags::SOP_INSTANCE_UID));
    let is_file =
        matches!(part.media_type.as_str(), "" | "application/dicom" | "application/octet-stream");
    let is_of_study =
        study.as_deref().is_none_or(|study| study == declared.first(tags::STUDY_INSTANCE_UID));
    let result = if !is_file {
        Err(unsupported())
    } else if is_of_study || instance.is_empty() {
        let source = SourceId::new(format!("dicom:{}", request.caller.principal));
        let sent = SentInstance { source, issuer: String::new(), file: part.bytes };
        web.archive.store(&request.caller, sent).await
    } else {
        Err(ApiError::new(ErrorCode::FileKind, "the instance belongs to another study"))
    };
    Outcome { class, instance, result }
}

fn reason(error: &ApiError) -> u16 {
    let is_other_study = error.code == ErrorCode::FileKind && error.quarantine.is_none();
    if matches!(error.code, ErrorCode::Overloaded | ErrorCode::DiskFull) {
        reasons::OUT_OF_RESOURCES
    } else if is_other_study {
        reasons::OTHER_STUDY
    } else if error.concerns_content() {
        reasons::NOT_UNDERSTOOD
    } else {
        reasons::PROCESSING
    }
}

/// Builds the response for all instances (PS3.18 10.5.3): 200 if all are stored, 409 if none is.
fn store_response(storing: &StoreRequest, outcomes: Vec<WebResult<Outcome>>) -> WebResult {
    let base = (storing.web.own_url)(&storing.request);
    let url = |path: String| json!({ "vr": "UR", "Value": [format!("{base}/dicom-web/{path}")] });
    let uid = |uid: &str| match uid {
        "" => json!({ "vr": "UI" }),
        uid => json!({ "vr": "UI", "Value": [uid] }),
    };
    let number = |number: u16| json!({ "vr": "US", "Value": [number] });
    let (mut kept, mut failed, mut others) = (Vec::new(), Vec::new(), Vec::new());
    let (mut studies, mut quarantined, mut has_warning) = (Vec::new(), Vec::new(), false);
    for outcome in outcomes {
        let Outcome { class, instance, result } = outcome?;
        let mut item = json!({ "00081150": uid(&class), "00081155": uid(&instance) });
        match result {
            Ok(stored) => {
                let StoredInstance { study, series, instance, warning, .. } = stored;
                let path = format!("studies/{study}/series/{series}/instances/{instance}");
                item["00081190"] = url(path);
                if !warning.is_empty() {
                    item["00081196"] = number(reasons::SOP_CLASS_MISMATCH);
                    has_warning = true;
                }
                studies.push(study);
                kept.push(item);
            }
            // An authentication or authorisation failure applies to all instances.
            Err(error) if matches!(error.status, 401 | 403) => return Err(error),
            Err(error) => {
                quarantined.extend(error.quarantine.map(|id| id.to_string()));
                let reason = number(reason(&error));
                if instance.is_empty() {
                    others.push(json!({ "00081197": reason }));
                } else {
                    item["00081197"] = reason;
                    failed.push(item);
                }
            }
        }
    }
    if kept.is_empty() && failed.is_empty() && others.is_empty() {
        return Err(ApiError::bad_request("the request contains no instance"));
    }
    studies.dedup();
    let has_failure = !failed.is_empty() || !others.is_empty();
    let status = match (kept.is_empty(), has_failure || has_warning) {
        (true, _) => StatusCode::CONFLICT,
        (false, true) => StatusCode::ACCEPTED,
        (false, false) => StatusCode::OK,
    };
    let mut data_set = serde_json::Map::new();
    let only = studies.first().filter(|_| studies.len() == 1);
    if let Some(study) = storing.study.as_ref().or(only) {
        data_set.insert("00081190".to_owned(), url(format!("studies/{study}")));
    }
    for (tag, items) in [("00081198", failed), ("00081199", kept), ("0008119A", others)] {
        if !items.is_empty() {
            data_set.insert(tag.to_owned(), json!({ "vr": "SQ", "Value": items }));
        }
    }
    let mut response = answer_json(&Value::Object(data_set));
    *response.status_mut() = status;
    if let Ok(value) = HeaderValue::from_str(&quarantined.join(","))
        && !quarantined.is_empty()
    {
        response.headers_mut().insert(QUARANTINE_HEADER, value);
    }
    Ok(response)
}

/// Builds files from JSON metadata and the bulk data that it references in the following parts
/// (PS3.18 8.7.3).
async fn files_from_metadata(parts: &mut MultipartReader<Chunks>) -> WebResult<Vec<MultipartPart>> {
    let (mut descriptions, mut bulk, mut bytes) = (Vec::new(), Vec::new(), 0_usize);
    while let Some(part) = parts.next().await? {
        bytes = bytes.saturating_add(part.bytes.len());
        if bulk.len() >= DESCRIBED_PARTS_MAX || bytes > PART_BYTES_MAX {
            let reason = "a request with JSON metadata has too many parts or is too large";
            return Err(ApiError::new(ErrorCode::FileTooLarge, reason));
        }
        let is_json =
            matches!(part.media_type.as_str(), "application/dicom+json" | "application/json");
        if is_json { descriptions.push(part) } else { bulk.push(part) }
    }
    let (mut files, bulk_bytes_left) = (Vec::new(), Cell::new(bytes.saturating_mul(BULK_USES_MAX)));
    for description in descriptions {
        let parsed = parse(&description.bytes).map_err(|error| match error {
            ParseError::OverBudget(over) => {
                ApiError::new(ErrorCode::FileTooLarge, over.to_string())
            }
            ParseError::Syntax(_) => ApiError::bad_request("a metadata part is not valid JSON"),
        })?;
        for object in parsed.as_array().map_or(std::slice::from_ref(&parsed), Vec::as_slice) {
            files.push(file(object, &bulk, &bulk_bytes_left)?);
        }
    }
    Ok(files)
}

/// Builds the file of one instance from its JSON metadata.
fn file(
    object: &Value,
    bulk: &[MultipartPart],
    bulk_bytes_left: &Cell<usize>,
) -> WebResult<MultipartPart> {
    let at = |url: &str| {
        let is_it = |part: &&MultipartPart| part.location.as_deref() == Some(url);
        let found: Vec<&MultipartPart> = bulk.iter().filter(is_it).collect();
        // Once the bulk data limit (`BULK_USES_MAX`) is exceeded, the reference does not resolve,
        // so the request is rejected.
        let bytes = found.iter().map(|part| part.bytes.len()).sum();
        bulk_bytes_left.set(bulk_bytes_left.get().checked_sub(bytes)?);
        let is_packed = found.iter().any(|part| is_packed(part));
        match found.as_slice() {
            [] => None,
            [one] if !is_packed => Some(BulkData::Plain(&one.bytes)),
            all => Some(BulkData::Packed(all.iter().map(|part| part.bytes.as_slice()).collect())),
        }
    };
    let mut data_set =
        from_json(object, &at).map_err(|problem| ApiError::bad_request(problem.to_string()))?;
    let elements = Elements::new(&data_set, Encoding::EXPLICIT);
    let declared = Attributes::read(elements, |_| true);
    let url = object.pointer("/7FE00010/BulkDataURI").and_then(Value::as_str);
    let pixels = bulk.iter().find(|part| part.location.as_deref() == url && url.is_some());
    let syntax = match pixels {
        Some(pixels) if is_packed(pixels) => pixels.syntax.as_deref().ok_or_else(|| {
            ApiError::bad_request(
                "compressed pixel data requires a transfer-syntax in its media type",
            )
        })?,
        Some(_) | None => syntaxes::EXPLICIT_LITTLE,
    };
    let (class, instance) =
        (declared.first(tags::SOP_CLASS_UID), declared.first(tags::SOP_INSTANCE_UID));
    let mut bytes = encode_file_head(class, instance, syntax);
    bytes.append(&mut data_set);
    Ok(MultipartPart::of_file(bytes))
}

fn is_packed(part: &MultipartPart) -> bool {
    part.media_type.starts_with("image/")
        || part.media_type.starts_with("video/")
        || part.syntax.as_deref().is_some_and(crate::render::is_packed)
}
