//! `POST /api/v1/files`: ingests a file in any format that can be converted to FHIR.

use std::sync::Arc;

use actors_patient::Patient;
use actors_runtime::load;
use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use node_files::file::{Change, IngestedFile, InputFile};
use node_files::import;
use node_gateway::error::{ApiError, QUARANTINE_HEADER};
use node_gateway::query_string::pairs;
use node_rest::app::{App, AppState};
use node_rest::body::{BodyError, receive};
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::file::{FileResource, FileTaken};
use schema_api::source::Finding;
use schema_conversion::Format;
use schema_types::error_code::ErrorCode;
use schema_types::ids::SourceId;
use schema_wearable::Person;

/// Number of leading bytes that are used to detect the format of a file.
const HEAD_BYTES: usize = 4_096;
/// Maximum length of a source name, in bytes (LIM-1).
const SOURCE_BYTES_MAX: usize = 200;

/// `POST /api/v1/files?source=NAME&format=FORMAT&name=FILE`.
pub(crate) async fn post_file(State(app): AppState, head: RequestHead, body: Body) -> Response {
    match Box::pin(ingest_and_respond(&app, &head, body)).await {
        Ok(answer) => answer,
        Err(error) => error.into_json(),
    }
}

/// Ingests the file and responds with JSON, or with X12 acknowledgements if an X12 sender requests
/// them.
async fn ingest_and_respond(app: &Arc<App>, head: &RequestHead, body: Body) -> ApiResult<Response> {
    let (file, taken) = Box::pin(receive_and_ingest(app, head, body)).await?;
    let wanted = head.header("accept").unwrap_or_default();
    if file.format != Format::X12 || !wanted.contains(Format::X12.media_type()) {
        return Ok(finish(taken));
    }
    if let Err(error) = &taken
        && !error.concerns_content()
    {
        return Ok(finish(taken));
    }
    let answers = import::x12_acknowledgements(&app.gateway, &file).await?;
    let media_type = [("content-type", Format::X12.media_type())];
    let mut response = (media_type, answers.into_exposed()).into_response();
    // An X12 999 acknowledgement reports syntax errors only, so this header is the only indication
    // that content was quarantined.
    let quarantined = match &taken {
        Ok(taken) => taken.quarantined.first().and_then(|id| id.parse::<u64>().ok()),
        Err(error) => error.quarantine,
    };
    if let Some(id) = quarantined {
        response.headers_mut().insert(QUARANTINE_HEADER, id.into());
    }
    Ok(response)
}

/// Receives and ingests the file. Returns the file and the result of ingestion.
async fn receive_and_ingest(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
) -> ApiResult<(InputFile, ApiResult<FileTaken>)> {
    head.only(&["source", "format", "name", "patient", "try", "table"])?;
    let patient = patient(app, head).await?;
    let bytes_max = app.gateway.limits.body_bytes_max;
    let received = match receive(app, &head.headers, body, bytes_max).await {
        Ok(received) => received,
        Err(BodyError::TooLarge(_)) => {
            let reason = format!("the file is larger than {bytes_max} bytes: split it");
            return Err(ApiError::new(ErrorCode::FileTooLarge, reason));
        }
        Err(BodyError::Failed(error)) => return Err(error),
    };
    let file = InputFile { patient, ..file(head, received.bytes.clone())? };
    if head.parameter("try") == Some("true") {
        let taken =
            import::dry_run_file(&app.gateway, &head.caller, &file, head.parameter("table")).await;
        let taken = taken.map(|taken| file_result_to_api(&file, taken, true));
        return Ok((file, taken));
    }
    let taken = import::ingest_file(&app.gateway, &head.caller, &file).await;
    let taken = taken.map(|taken| file_result_to_api(&file, taken, false));
    Ok((file, taken))
}

fn file(request: &RequestHead, bytes: Bytes) -> Result<InputFile, ApiError> {
    let head = bytes.get(..HEAD_BYTES).unwrap_or(&bytes);
    let stated = request.parameter("format").or_else(|| request.header("content-type"));
    let format =
        match stated.and_then(Format::named) {
            Some(format) => format,
            None if request.parameter("format").is_some() => {
                let names: Vec<&str> = Format::ALL.iter().map(|format| format.as_str()).collect();
                let reason = format!("format must be one of {}", names.join(", "));
                return Err(ApiError::bad_request(reason));
            }
            None => Format::guess(request.parameter("name").unwrap_or_default(), head).ok_or_else(
                || ApiError::new(ErrorCode::FileFormat, "the file format could not be detected"),
            )?,
        };
    let source = match request.parameter("source") {
        Some(source) if source.len() > SOURCE_BYTES_MAX => {
            return Err(ApiError::bad_request("the source name is too long"));
        }
        Some(source) if !source.trim().is_empty() => source.trim().to_owned(),
        Some(_) | None => format!("{}:{}", format.as_str(), request.caller.principal),
    };
    Ok(InputFile { format, source: SourceId::new(source), bytes, patient: None })
}

/// Resolves the `patient` parameter, which specifies the subject of the file: either `system|value`
/// as in a FHIR search, or any reference to an existing patient.
async fn patient(app: &Arc<App>, head: &RequestHead) -> Result<Option<Person>, ApiError> {
    let Some(named) = head.parameter("patient").filter(|named| !named.trim().is_empty()) else {
        return Ok(None);
    };
    if let Some(person) = parse_identifier_token(named) {
        return Ok(Some(person));
    }
    let patient = patient_lookup::patient(app, head, named, "file").await?;
    let snapshot = app.gateway.runtime.snapshot().await?;
    let known = load::load::<Patient>(&*snapshot, &patient).await?.state.demographics;
    let Some(identifier) = known.identifiers.first() else {
        let reason = "the patient has no identifier that a file could refer to";
        return Err(ApiError::new(ErrorCode::FilePerson, reason));
    };
    let value = identifier.value.expose().clone();
    Ok(Some(Person { system: identifier.system.clone(), value }))
}

fn parse_identifier_token(named: &str) -> Option<Person> {
    let (system, value) = named.split_once('|')?;
    Some(Person { system: system.trim().to_owned(), value: value.trim().to_owned() })
}

/// Reconstructs the file of a quarantined request.
///
/// # Errors
/// Fails if the request specifies no format.
pub(super) fn file_from_quarantine(target: &str, bytes: Bytes) -> Result<InputFile, ApiError> {
    let pairs = pairs(target.split_once('?').map_or("", |(_, query)| query))?;
    let parameter = |name: &str| {
        let found = pairs.iter().find(|(key, _)| key == name);
        found.map(|(_, value)| value.as_str()).unwrap_or_default()
    };
    let format = Format::named(parameter("format"));
    let format =
        format.ok_or_else(|| ApiError::bad_request("the quarantine item specifies no format"))?;
    let patient = parse_identifier_token(parameter("patient"));
    Ok(InputFile { format, source: SourceId::new(parameter("source")), bytes, patient })
}

fn file_result_to_api(file: &InputFile, ingested: IngestedFile, is_trial: bool) -> FileTaken {
    let duplicate = ingested.is_duplicate();
    let resources = ingested.resources.into_iter().map(|one| FileResource {
        resource: one.reference,
        place: one.place,
        change: match one.change {
            Change::Created => "created",
            Change::Updated => "updated",
            Change::None => "none",
        }
        .to_owned(),
        content: is_trial.then(|| one.body.into_exposed()),
    });
    let left_out = ingested.left.into_iter().map(|left| Finding {
        code: left.code.as_str().to_owned(),
        location: left.place,
        reason: left.reason,
    });
    FileTaken {
        format: file.format.as_str().to_owned(),
        source: file.source.as_str().to_owned(),
        resources: resources.collect(),
        left_out: left_out.collect(),
        quarantined: ingested.quarantined.iter().map(u64::to_string).collect(),
        duplicate,
    }
}
