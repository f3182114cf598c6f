//! Possible duplicate patients: lists candidate pairs with the match evidence, and applies the
//! decision about a pair. Confirming a pair is an ordinary, reversible merge. Rejecting a pair is
//! stored.
//!
//! The list shows how closely two records agree, but none of their content.

use std::sync::Arc;

use actors_matching::Verdict;
use actors_patient::Patient;
use actors_patient::command::Command;
use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use bytes::Bytes;
use node_gateway::duplicates::{self, DuplicateFinder, PossibleDuplicate};
use node_gateway::error::ApiError;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_rest::access::{
    audit, begin_list, command, decode_page_token, next_page, read_write_body,
};
use node_rest::app::App;
use node_rest::merge::merge_from_body;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish, finish_write};
use schema_api::duplicate::{
    Duplicate, DuplicateList, FieldAgreement, Otherwise, Thresholds, ToldApart,
};
use schema_api::patient::Merged;
use schema_types::ids::EntityId;

const OPERATION: &str = "duplicates";

/// `GET /api/v1/patients/duplicates?verdict=same&limit=100&after=`. A page ends with the patient
/// whose pairs fill it, or after a thousand patients have been examined, regardless of the number
/// of pairs found.
pub(crate) async fn get_list(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(Box::pin(list(&app, &head)).await)
}

async fn list(app: &App, head: &RequestHead) -> ApiResult<DuplicateList> {
    head.only(&["after", "limit", "verdict"])?;
    let limit = head.limit(100, PAGE_ITEMS_MAX)?;
    let after = decode_page_token(app, head).await?.map(Bytes::from);
    let least = match head.parameter("verdict") {
        None | Some("review") => Verdict::Review,
        Some("same") => Verdict::Same,
        Some(_) => return Err(ApiError::bad_request("verdict must be same or review")),
    };
    let mut disclosure = begin_list(app, head, app.gateway.facility("patients"), OPERATION).await?;
    let is_complete = duplicates::is_complete(&app.gateway).await?;
    let thresholds = app.gateway.limits.matching;
    let mut finder = DuplicateFinder::new(&app.gateway, &head.caller, thresholds).await?;
    let (pairs, next) = finder.page(after, limit, least).await?;
    let snapshot = RenewedSnapshot::begin(&app.gateway.runtime).await?;
    let mut visible = Vec::new();
    for found in &pairs {
        let one = disclosure.check(&snapshot, &found.0).await?;
        if let Some((one, other)) = one.zip(disclosure.check(&snapshot, &found.1.patient).await?) {
            disclosure.add(&one);
            disclosure.add(&other);
            visible.push(pair(found));
        }
    }
    Ok(DuplicateList {
        duplicates: disclosure.release(visible).await?.into_inner(),
        thresholds: Thresholds { same: bits(thresholds.same), review: bits(thresholds.review) },
        next: next_page(app, head, next).await?,
        complete: is_complete,
    })
}

/// Returns the evidence that two records belong to the same person, without the data of either
/// record.
fn pair((patient, other): &(EntityId, PossibleDuplicate)) -> Duplicate {
    let comparison = &other.comparison;
    let fields = comparison.evidence.iter().map(|one| FieldAgreement {
        field: one.field.name().to_owned(),
        agreement: one.agreement.name().to_owned(),
        weight: bits(one.weight),
    });
    Duplicate {
        patients: vec![patient.key().to_owned(), other.patient.key().to_owned()],
        verdict: other.verdict.name().to_owned(),
        probability: f64::from(comparison.probability_permille()) / 1000.0,
        score: bits(comparison.score),
        rule: comparison.rule.map(|rule| rule.name().to_owned()),
        fields: fields.collect(),
        otherwise: Otherwise {
            who: comparison.others.name().to_owned(),
            weight: bits(comparison.prior),
        },
    }
}

/// Converts a weight from hundredths of a bit to bits.
fn bits(hundredths: i32) -> f64 {
    f64::from(hundredths) / 100.0
}

/// `POST /api/v1/patients/duplicates/join`; `{"patient": "A", "retired": "B"}`: merges B into A.
pub(crate) async fn post_join(
    State(app): State<Arc<App>>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(join(&app, &head, body)).await)
}

async fn join(app: &Arc<App>, head: &RequestHead, body: Body) -> ApiResult<(Merged, bool)> {
    let posted = read_write_body(app, head, body).await?;
    merge_from_body(app, head, &posted, posted.text("patient")?, true).await
}

/// `POST /api/v1/patients/duplicates/refuse`; `{"patient": "A", "other": "B"}`: records that A and
/// B are different people.
pub(crate) async fn post_refuse(
    State(app): State<Arc<App>>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(refuse(&app, &head, body)).await)
}

async fn refuse(app: &Arc<App>, head: &RequestHead, body: Body) -> ApiResult<(ToldApart, bool)> {
    let posted = read_write_body(app, head, body).await?;
    let patient = patient_lookup::patient(app, head, posted.text("patient")?, "tell-apart").await?;
    let other =
        patient_lookup::visible_patient(app, head, posted.text("other")?, "tell-apart").await?;
    let (one, two) = (patient.key().to_owned(), other.key().to_owned());
    let answer = ToldApart { patient: one, other: two, refused: true };
    let wanted = Command::TellApart { other: other.clone() };
    let result = command::<Patient>(&app.gateway, head, &posted, patient, wanted).await?;
    audit(app, head, other, "tell-apart").await?;
    Ok((answer, result.is_repeat))
}
