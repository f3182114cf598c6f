//! `/api/v1/corrections`: moves or retracts misfiled data, splits patient records, and reverts and
//! lists these corrections.

use std::collections::BTreeSet;
use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::corrections::operation;
use actors_runtime::load;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::Response;
use bytes::Bytes;
use node_gateway::disclosure::{Disclosure, Permit};
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_repository::read::other_patients::check_existing;
use node_rest::access::{
    WriteBody, audit_denial, begin_list, check_purpose, decode_page_token, next_page, page_of,
    read_write_body,
};
use node_rest::app::App;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish, finish_write};
use schema_api::correction as api;
use schema_api::correction::{
    Attribution, CorrectedRecord, CorrectionList, CorrectionResult, MoveItemsRequest,
    PersonSummary, RetractItemsRequest, RevertRequest, SplitRecordRequest,
};
use schema_fhir::render::gender_code;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::patient::{
    CorrectedItem, Correction, CorrectionKind, Demographics, ItemChange, PatientState,
};
use serde::de::DeserializeOwned;

use crate::corrections::{
    Applied, Operation, REASON_CHARACTERS_MAX, Request, Selection, correct, index, parse_reference,
    reference,
};

const LIST: &str = "list-corrections";
/// Number of hexadecimal digits in a correction ID.
const ID_DIGITS: usize = 16;

type WriteResult = ApiResult<(CorrectionResult, bool)>;

/// `POST /api/v1/corrections/move`.
pub(crate) async fn post_move(
    State(app): State<Arc<App>>,
    head: RequestHead,
    body: Body,
) -> Response {
    let work = async {
        let (body, posted) = parse::<MoveItemsRequest>(&app, &head, body).await?;
        let selection = selection(&body.items, &body.messages)?;
        let name = operation(CorrectionKind::Move);
        let patient = patient_lookup::patient(&app, &head, &body.patient, &name).await?;
        let target = patient_lookup::patient(&app, &head, &body.target, &name).await?;
        let what = (new_id(&posted), patient, Operation::Move { selection, target });
        run(&app, &head, &posted, what, &body.reason, body.dry_run).await
    };
    finish_write(Box::pin(work).await)
}

/// `POST /api/v1/corrections/retract`.
pub(crate) async fn post_retract(
    State(app): State<Arc<App>>,
    head: RequestHead,
    body: Body,
) -> Response {
    let work = async {
        let (body, posted) = parse::<RetractItemsRequest>(&app, &head, body).await?;
        let selection = selection(&body.items, &body.messages)?;
        let name = operation(CorrectionKind::Retract);
        let patient = patient_lookup::patient(&app, &head, &body.patient, &name).await?;
        let what = (new_id(&posted), patient, Operation::Retract { selection });
        run(&app, &head, &posted, what, &body.reason, body.dry_run).await
    };
    finish_write(Box::pin(work).await)
}

/// `POST /api/v1/corrections/split`.
pub(crate) async fn post_split(
    State(app): State<Arc<App>>,
    head: RequestHead,
    body: Body,
) -> Response {
    let work = async {
        let (body, posted) = parse::<SplitRecordRequest>(&app, &head, body).await?;
        let (messages, person) = (digests(&body.messages)?, body.person);
        if messages.is_empty() && person.is_none() {
            return Err(ApiError::bad_request("person or messages is required"));
        }
        let name = operation(CorrectionKind::Split);
        let patient = patient_lookup::patient(&app, &head, &body.patient, &name).await?;
        let target = match &body.target {
            Some(target) => Some(patient_lookup::patient(&app, &head, target, &name).await?),
            None => None,
        };
        let what = (new_id(&posted), patient, Operation::Split { messages, person, target });
        run(&app, &head, &posted, what, &body.reason, body.dry_run).await
    };
    finish_write(Box::pin(work).await)
}

/// `POST /api/v1/corrections/{correction}/revert`.
pub(crate) async fn post_revert(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    let work = async {
        let (body, posted) = parse::<RevertRequest>(&app, &head, body).await?;
        let (name, desk) = (operation(CorrectionKind::Revert), app.gateway.facility("patients"));
        check_purpose(&app, &head, desk.clone(), &name).await?;
        let found = match id.len() {
            ID_DIGITS => index::find(&app.gateway, &id).await?,
            _ => None,
        };
        let Some((patient, _)) = found else {
            let error = ApiError::new(ErrorCode::FhirNotFound, "there is no such correction");
            return Err(audit_denial(&app, &head, desk, &name, error).await);
        };
        let what = (id.clone(), patient, Operation::Revert);
        run(&app, &head, &posted, what, &body.reason, body.dry_run).await
    };
    finish_write(Box::pin(work).await)
}

async fn parse<T: DeserializeOwned>(
    app: &Arc<App>,
    head: &RequestHead,
    body: Body,
) -> Result<(T, WriteBody), ApiError> {
    head.only(&[])?;
    let posted = read_write_body(app, head, body).await?;
    let parsed = T::deserialize(&posted.body).map_err(|error| {
        // Return serde's message only if it is about a field name. Its other messages quote the
        // value, which may be patient data (PHI-1).
        let text = error.to_string();
        let is_about_name = text.starts_with("missing field") || text.starts_with("unknown field");
        ApiError::bad_request(if is_about_name { &text } else { "a field has the wrong type" })
    })?;
    Ok((parsed, posted))
}

/// Derives the ID of a new correction. Requests with the same idempotency key get the same ID.
fn new_id(posted: &WriteBody) -> String {
    let name = format!("{}\n{}", posted.origin.source, posted.origin.command_id);
    MessageDigest::of(name.as_bytes()).to_hex()[..ID_DIGITS].to_owned()
}

fn selection(items: &[String], messages: &[String]) -> Result<Selection, ApiError> {
    if items.is_empty() && messages.is_empty() {
        return Err(ApiError::bad_request("items or messages is required"));
    }
    let invalid = || ApiError::bad_request("items: expected references such as Observation/4f1c");
    let items = items.iter().map(|item| parse_reference(item).ok_or_else(invalid));
    Ok(Selection { items: items.collect::<Result<_, _>>()?, messages: digests(messages)? })
}

fn digests(messages: &[String]) -> Result<BTreeSet<MessageDigest>, ApiError> {
    let parse = |text: &String| {
        let bytes = hex::decode(text).ok().and_then(|bytes| <[u8; 32]>::try_from(bytes).ok());
        let invalid = || ApiError::bad_request("messages: expected SHA-256 in hexadecimal");
        bytes.map(MessageDigest).ok_or_else(invalid)
    };
    messages.iter().map(parse).collect()
}

async fn run(
    app: &App,
    head: &RequestHead,
    posted: &WriteBody,
    (id, patient, operation): (String, EntityId, Operation),
    reason: &str,
    is_dry_run: bool,
) -> WriteResult {
    let reason = reason.trim().to_owned();
    if reason.is_empty() || reason.chars().count() > REASON_CHARACTERS_MAX {
        let expected = format!("reason: expected 1 to {REASON_CHARACTERS_MAX} characters");
        return Err(ApiError::bad_request(expected));
    }
    let (kind, content) = (operation.kind().label().to_owned(), posted.origin.content);
    let request = Request { id, content, patient, operation, reason, is_dry_run };
    let (parts, is_repeat) = Box::pin(correct(&app.gateway, &head.caller, &request)).await?;
    let records = parts.iter().map(corrected_record).collect();
    Ok((CorrectionResult { id: request.id, kind, dry_run: is_dry_run, records }, is_repeat))
}

fn corrected_record(part: &Applied) -> CorrectedRecord {
    let references = |is_listed: fn(&CorrectedItem) -> bool| {
        let items = part.correction.items.iter().filter(|item| is_listed(item));
        items.map(|item| reference(&item.key)).collect()
    };
    CorrectedRecord {
        patient: part.patient.key().to_owned(),
        person: person_summary(&part.demographics),
        removed: references(|item| item.change != ItemChange::Written),
        added: references(|item| item.change == ItemChange::Written && item.previous_version == 0),
        replaced: references(|one| one.change == ItemChange::Written && one.previous_version > 0),
    }
}

pub(super) fn person_summary(person: &Demographics) -> PersonSummary {
    let name = person.name.value.as_ref().map(|name| name.expose());
    let identifiers = person.identifiers.iter();
    PersonSummary {
        name: name.map(|name| match name.given.is_empty() {
            true => name.family.clone(),
            false => format!("{}, {}", name.family, name.given.join(" ")),
        }),
        birth_date: person.birth_date.value.as_ref().map(|date| date.expose().clone()),
        sex: person.sex.value.map(|sex| gender_code(sex).to_owned()),
        identifiers: identifiers.map(|id| format!("{}|{}", id.system, id.value.expose())).collect(),
    }
}

/// Loads a patient record with a `Permit` that specifies which data is withheld from the caller.
/// Returns `None` if the caller may not read it.
pub(super) async fn load_if_readable(
    app: &App,
    disclosure: &Disclosure,
    patient: &EntityId,
) -> Result<Option<(PatientState, Permit)>, ApiError> {
    let state =
        load::load::<Patient>(&*app.gateway.runtime.snapshot().await?, patient).await?.state;
    Ok(disclosure.check_state(patient, &state).map(|permit| (state, permit)))
}

/// Resolves and loads a patient record, for a listing of that record alone. The read is audited.
pub(super) async fn named_record(
    app: &App,
    head: &RequestHead,
    name: &str,
    operation: &str,
) -> Result<(PatientState, Permit), ApiError> {
    let patient = patient_lookup::patient(app, head, name, operation).await?;
    let mut disclosure = Disclosure::new(&app.gateway, &head.caller, patient.clone(), operation);
    let Some(record) = load_if_readable(app, &disclosure, &patient).await? else {
        let error = ApiError::new(ErrorCode::PatientUnknown, "there is no such patient");
        return Err(audit_denial(app, head, patient, operation, error).await);
    };
    disclosure.add(&record.1);
    Ok(disclosure.release_to_trail(record).await?.into_inner())
}

/// `GET /api/v1/corrections?patient=&limit=&after=`.
pub(crate) async fn get_list(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(Box::pin(list(&app, &head)).await)
}

async fn list(app: &App, head: &RequestHead) -> ApiResult<CorrectionList> {
    head.only(&["patient", "after", "limit"])?;
    if let Some(name) = head.parameter("patient") {
        let record = named_record(app, head, name, LIST).await?;
        let mut all = Vec::new();
        for one in record.0.corrections.iter().rev() {
            if one.kind != CorrectionKind::Revert {
                let hides_other = is_other_withheld(app, head, one).await?;
                all.push(to_api(&record, one, hides_other));
            }
        }
        let name = |one: &api::Correction| one.id.clone();
        let (corrections, next) = page_of(app, head, all, name).await?;
        return Ok(CorrectionList { corrections, next });
    }
    let limit = head.limit(100, PAGE_ITEMS_MAX)?;
    let after = decode_page_token(app, head).await?.map(Bytes::from);
    let mut disclosure = begin_list(app, head, app.gateway.facility("patients"), LIST).await?;
    let (found, next) = index::page(&app.gateway, after, limit).await?;
    let mut corrections = Vec::new();
    for (id, patient) in found {
        let Some(record) = load_if_readable(app, &disclosure, &patient).await? else { continue };
        let Some(one) = record.0.corrections.iter().find(|one| one.id == id) else { continue };
        let hides_other = is_other_withheld(app, head, one).await?;
        corrections.push(to_api(&record, one, hides_other));
        disclosure.add(&record.1);
    }
    let corrections = disclosure.release(corrections).await?.into_inner();
    Ok(CorrectionList { corrections, next: next_page(app, head, next).await? })
}

/// Returns whether the other record of a correction is withheld from the caller or erased.
async fn is_other_withheld(
    app: &App,
    head: &RequestHead,
    correction: &Correction,
) -> Result<bool, ApiError> {
    let Some(other) = &correction.other else { return Ok(false) };
    let disclosure = Disclosure::new(&app.gateway, &head.caller, other.clone(), LIST);
    let permit = Box::pin(check_existing(&app.gateway, &disclosure, other)).await?;
    Ok(permit.is_none())
}

fn to_api(
    (state, permit): &(PatientState, Permit),
    correction: &Correction,
    hides_other: bool,
) -> api::Correction {
    let (patient, withheld) = (permit.patient(), permit.withheld());
    let attribution = |one: &Correction| Attribution {
        by: one.by.as_str().to_owned(),
        at: instant(one.at),
        reason: (withheld.is_empty() && !hides_other).then(|| one.reason.expose().clone()),
    };
    let is_revert =
        |one: &&Correction| one.id == correction.id && one.kind == CorrectionKind::Revert;
    let own = patient.key().to_owned();
    let other = correction.other.as_ref().map(|other| other.key().to_owned());
    let (patient, target) = match other {
        Some(_) if hides_other && correction.is_source => (own, None),
        Some(_) if hides_other => (String::new(), Some(own)),
        Some(source) if !correction.is_source => (source, Some(own)),
        other => (own, other),
    };
    let keys = correction.items.iter().map(|item| &item.key);
    api::Correction {
        id: correction.id.clone(),
        kind: correction.kind.label().to_owned(),
        patient,
        target,
        items: keys.filter(|key| !withheld.hides(key)).map(reference).collect(),
        made: attribution(correction),
        reverted: state.corrections.iter().find(is_revert).map(attribution),
    }
}
