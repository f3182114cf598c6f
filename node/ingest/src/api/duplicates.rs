//! Possible duplicates: the list of pairs with the reasons, and the decision about a pair. Joining
//! is an ordinary merge, which can be undone; a refusal is remembered.
//!
//! The list tells how far two records agree, and nothing of what is in them.

use std::sync::Arc;

use actors_matching::Verdict;
use actors_patient::Patient;
use actors_patient::command::Command;
use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use bytes::Bytes;
use schema_api::duplicate::{
    Duplicate, DuplicateList, FieldAgreement, Otherwise, Thresholds, ToldApart,
};
use schema_api::patient::Merged;
use schema_types::ids::EntityId;

use super::access::{audit, begin_list, command, next_page, open_page, posted};
use super::lookup;
use super::patients::join_posted;
use crate::duplicates::{self, DuplicateFinder, PossibleDuplicate};
use crate::error::ApiError;
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::http::answer::{ApiResult, finish, finish_write};
use crate::http::app::App;
use crate::http::request::RequestHead;
use crate::limits::PAGE_ITEMS_MAX;

const OPERATION: &str = "duplicates";

/// `GET /api/v1/patients/duplicates?verdict=same&limit=100&after=`: a page ends with the patient
/// that fills it, or after a thousand patients, whatever was found.
pub(crate) async fn get_list(State(app): State<Arc<App>>, asked: RequestHead) -> Response {
    finish(Box::pin(list(&app, &asked)).await)
}

async fn list(app: &App, asked: &RequestHead) -> ApiResult<DuplicateList> {
    asked.only(&["after", "limit", "verdict"])?;
    let limit = asked.limit(100, PAGE_ITEMS_MAX)?;
    let after = open_page(app, asked).await?.map(Bytes::from);
    let least = match asked.parameter("verdict") {
        None | Some("review") => Verdict::Review,
        Some("same") => Verdict::Same,
        Some(_) => return Err(ApiError::bad_request("verdict is same or review")),
    };
    let mut disclosure =
        begin_list(app, asked, app.gateway.facility("patients"), OPERATION).await?;
    let is_complete = duplicates::is_complete(&app.gateway).await?;
    let thresholds = app.gateway.limits.matching;
    let mut finder = DuplicateFinder::new(&app.gateway, &asked.caller, thresholds).await?;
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
        next: next_page(app, asked, next).await?,
        complete: is_complete,
    })
}

/// Why two records are thought to be one person: no data of either.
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

/// Hundredths as a number.
fn bits(hundredths: i32) -> f64 {
    f64::from(hundredths) / 100.0
}

/// `POST /api/v1/patients/duplicates/join`; `{"patient": "A", "retired": "B"}`: B is retired
/// into A.
pub(crate) async fn post_join(
    State(app): State<Arc<App>>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(join(&app, &asked, body)).await)
}

async fn join(app: &Arc<App>, asked: &RequestHead, body: Body) -> ApiResult<(Merged, bool)> {
    let posted = posted(app, asked, body).await?;
    join_posted(app, asked, &posted, (posted.text("patient")?, true)).await
}

/// `POST /api/v1/patients/duplicates/refuse`; `{"patient": "A", "other": "B"}`: they are two
/// people.
pub(crate) async fn post_refuse(
    State(app): State<Arc<App>>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish_write(Box::pin(refuse(&app, &asked, body)).await)
}

async fn refuse(app: &Arc<App>, asked: &RequestHead, body: Body) -> ApiResult<(ToldApart, bool)> {
    let posted = posted(app, asked, body).await?;
    let patient = lookup::patient(app, asked, posted.text("patient")?, "tell-apart").await?;
    let other = lookup::visible_patient(app, asked, posted.text("other")?, "tell-apart").await?;
    let (one, two) = (patient.key().to_owned(), other.key().to_owned());
    let answer = ToldApart { patient: one, other: two, refused: true };
    let wanted = Command::TellApart { other: other.clone() };
    let answered = command::<Patient>(&app.gateway, asked, &posted, patient, wanted).await?;
    audit(app, asked, other, "tell-apart").await?;
    Ok((answer, answered.is_repeat))
}
