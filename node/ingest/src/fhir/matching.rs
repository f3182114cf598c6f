//! `Patient/$match` (FHIR R4): the patients who fit a description of a person. Whoever is shown is
//! read as by a search, which audits the access; nothing is stored or joined.

use std::cmp::Reverse;
use std::sync::Arc;

use actors_matching::{Comparison, Features, Thresholds, Verdict};
use actors_patient::matching;
use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use schema_fhir::extract::ExtractContext;
use schema_fhir::{Resource, extract};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{MessageDigest, SourceId};
use serde_json::{Value, json};

use super::body::posted;
use super::read::{check_purpose, disclose_nobody};
use super::respond::{self, HttpResult, base_url, check_accept, finish};
use super::search::{Searcher, show_person};
use crate::duplicates::{DuplicateFinder, is_complete};
use crate::error::ApiError;
use crate::http::app::App;
use crate::http::request::{RequestHead, receive_small};
use crate::limits::MATCHES_MAX;

const OPERATION: &str = "fhir-match Patient";
const GRADE: &str = "http://hl7.org/fhir/StructureDefinition/match-grade";
/// Patients in an answer when nobody says how many.
const MATCHES: usize = 10;
/// The score from which on a match that is not certain is probable: odds of 16 to 1.
const PROBABLE: i32 = 400;

/// What is asked.
struct MatchRequest {
    person: Resource,
    only_certain: bool,
    count: usize,
}

/// `POST /fhir/Patient/$match`.
pub(super) async fn post_match(
    State(app): State<Arc<App>>,
    asked: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(find(&app, &asked, body)).await)
}

async fn find(app: &Arc<App>, asked: &RequestHead, body: Body) -> HttpResult {
    check_accept(asked)?;
    respond::only_format(asked)?;
    let received = receive_small(app, &asked.headers, body).await?;
    let wanted = wanted(posted(asked, &received.bytes)?)?;
    let (gateway, caller) = (&app.gateway, &asked.caller);
    let place = (gateway.directory("Patient"), OPERATION);
    check_purpose(gateway, caller, place.clone()).await?;
    let context = ExtractContext {
        tenant: gateway.tenant.clone(),
        source: SourceId::new("fhir"),
        message: MessageDigest::default(),
        received_at: gateway.runtime.now(),
    };
    let patch = extract(&wanted.person, &context).demographics.unwrap_or_default();
    let features = Features::from(&matching::person_of(&patch));
    is_complete(gateway).await?;
    let thresholds = gateway.limits.matching;
    let mut finder = DuplicateFinder::new(gateway, caller, thresholds).await?;
    let mut found: Vec<_> = finder.like(&features).await?.into_iter().collect();
    drop(finder);
    found.retain(|(_, one)| !wanted.only_certain || grade(one, thresholds) == "certain");
    if wanted.only_certain && found.len() > 1 {
        // Which of them is meant is not certain.
        found.clear();
    }
    found.sort_by_key(|(patient, one)| (Reverse(one.score), patient.clone()));
    let base_url = base_url(app, asked);
    let searcher = Searcher::new(gateway, caller, &base_url);
    // Also when nobody is found (AUD-1).
    disclose_nobody(gateway, caller, place).await?;
    let mut entries = Vec::new();
    for (patient, comparison) in found.into_iter().take(wanted.count) {
        match show_person(&searcher, patient.key()).await {
            Ok(shown) => entries.extend(
                shown.map(|resource| entry(&base_url, resource, (&comparison, thresholds))),
            ),
            // Who may not see somebody does not learn of him here.
            Err(error) if error.code == ErrorCode::AccessDenied => {}
            Err(error) => return Err(error),
        }
    }
    let bundle = json!({
        "resourceType": "Bundle",
        "type": "searchset",
        "total": entries.len(),
        "link": [{ "relation": "self", "url": format!("{base_url}/Patient/$match") }],
        "entry": entries,
    });
    Ok(respond::json_response(200, &bundle))
}

/// `Parameters` with a Patient, or the Patient alone.
fn wanted(body: Value) -> Result<MatchRequest, ApiError> {
    let invalid = |reason: &str| ApiError::new(ErrorCode::FhirStructure, reason);
    let mut wanted = (None, false, MATCHES);
    match body["resourceType"].as_str() {
        Some("Patient") => wanted.0 = Some(body),
        Some("Parameters") => {
            for one in body["parameter"].as_array().into_iter().flatten() {
                match one["name"].as_str() {
                    Some("resource") => wanted.0 = Some(one["resource"].clone()),
                    Some("onlyCertainMatches") => {
                        let is_only = one["valueBoolean"].as_bool();
                        wanted.1 = is_only
                            .ok_or_else(|| invalid("onlyCertainMatches has a valueBoolean"))?;
                    }
                    Some("count") => {
                        let count = one["valueInteger"].as_u64().filter(|count| *count > 0);
                        let count =
                            count.ok_or_else(|| invalid("count has a valueInteger above 0"))?;
                        wanted.2 = usize::try_from(count).unwrap_or(MATCHES_MAX).min(MATCHES_MAX);
                    }
                    _ => return Err(invalid("a parameter is not one of $match")),
                }
            }
        }
        _ => {}
    }
    let person = wanted.0.filter(|person| person["resourceType"] == "Patient");
    let person = person.ok_or_else(|| invalid("the parameter resource is a Patient"))?;
    let person = Resource::from_value(person)?;
    Ok(MatchRequest { person, only_certain: wanted.1, count: wanted.2 })
}

/// The code of the value set `match-grade`.
fn grade(comparison: &Comparison, thresholds: Thresholds) -> &'static str {
    match comparison.verdict(thresholds) {
        Verdict::Same => "certain",
        Verdict::Review if comparison.score >= PROBABLE => "probable",
        Verdict::Review => "possible",
        Verdict::Different => "certainly-not",
    }
}

fn entry(
    base_url: &str,
    resource: Value,
    (comparison, thresholds): (&Comparison, Thresholds),
) -> Value {
    let mut entry = super::everything::entry(base_url, resource);
    let score = f64::from(comparison.probability_permille()) / 1000.0;
    entry["search"] = json!({
        "extension": [{ "url": GRADE, "valueCode": grade(comparison, thresholds) }],
        "mode": "match",
        "score": score,
    });
    entry
}
