//! `Patient/$match` (FHIR R4): finds the patients that match a set of demographics. Each returned
//! patient is read as in a search, which audits the access. Nothing is stored or merged. See
//! <https://hl7.org/fhir/R4/patient-operation-match.html>.

use std::cmp::Reverse;
use std::sync::Arc;

use actors_matching::{Comparison, Features, Thresholds, Verdict};
use actors_patient::matching;
use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use node_gateway::duplicates::{DuplicateFinder, is_complete};
use node_gateway::error::ApiError;
use node_gateway::limits::MATCHES_MAX;
use node_repository::read::search::{Searcher, read_visible_patient};
use node_repository::read::{audit_empty_result, check_purpose};
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use schema_fhir::Resource;
use schema_fhir::extract;
use schema_fhir::extract::ExtractContext;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{MessageDigest, SourceId};
use serde_json::{Value, json};

use crate::body::parse_operation_body;
use crate::respond::{self, HttpResult, base_url, check_accept, finish};

const OPERATION: &str = "fhir-match Patient";
const GRADE: &str = "http://hl7.org/fhir/StructureDefinition/match-grade";
/// Default number of patients returned if `count` is not specified.
const DEFAULT_MATCH_COUNT: usize = 10;
/// The minimum score at which an uncertain match is graded as probable: odds of 16 to 1.
const PROBABLE: i32 = 400;

/// The input parameters of `$match`.
struct MatchRequest {
    person: Resource,
    only_certain: bool,
    count: usize,
}

/// `POST /fhir/Patient/$match`.
pub(crate) async fn post_match(
    State(app): State<Arc<App>>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(find(&app, &head, body)).await)
}

async fn find(app: &Arc<App>, head: &RequestHead, body: Body) -> HttpResult {
    check_accept(head)?;
    respond::only_format(head)?;
    let received = receive_small(app, &head.headers, body).await?;
    let wanted = parse_match_request(parse_operation_body(head, &received.bytes)?)?;
    let (gateway, caller) = (&app.gateway, &head.caller);
    let place = gateway.directory("Patient");
    check_purpose(gateway, caller, place.clone(), OPERATION).await?;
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
        // Several certain matches are ambiguous, so return none.
        found.clear();
    }
    found.sort_by_key(|(patient, one)| (Reverse(one.score), patient.clone()));
    let base_url = base_url(app, head);
    let searcher = Searcher::new(gateway, caller, &base_url);
    // Audit the request even if there is no match (AUD-1).
    audit_empty_result(gateway, caller, place, OPERATION).await?;
    let mut entries = Vec::new();
    for (patient, comparison) in found.into_iter().take(wanted.count) {
        match read_visible_patient(&searcher, patient.key()).await {
            Ok(shown) => entries
                .extend(shown.map(|resource| entry(&base_url, resource, &comparison, thresholds))),
            // Silently omit patients that the caller may not read.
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

/// Parses the request body: either a `Parameters` resource that contains a Patient, or a bare
/// Patient.
fn parse_match_request(body: Value) -> Result<MatchRequest, ApiError> {
    let invalid = |reason: &str| ApiError::new(ErrorCode::FhirStructure, reason);
    let mut wanted = (None, false, DEFAULT_MATCH_COUNT);
    match body["resourceType"].as_str() {
        Some("Patient") => wanted.0 = Some(body),
        Some("Parameters") => {
            for one in body["parameter"].as_array().into_iter().flatten() {
                match one["name"].as_str() {
                    Some("resource") => wanted.0 = Some(one["resource"].clone()),
                    Some("onlyCertainMatches") => {
                        let is_only = one["valueBoolean"].as_bool();
                        wanted.1 = is_only
                            .ok_or_else(|| invalid("onlyCertainMatches requires a valueBoolean"))?;
                    }
                    Some("count") => {
                        let count = one["valueInteger"].as_u64().filter(|count| *count > 0);
                        let count = count
                            .ok_or_else(|| invalid("count requires a valueInteger above 0"))?;
                        wanted.2 = usize::try_from(count).unwrap_or(MATCHES_MAX).min(MATCHES_MAX);
                    }
                    _ => return Err(invalid("unknown parameter for $match")),
                }
            }
        }
        _ => {}
    }
    let person = wanted.0.filter(|person| person["resourceType"] == "Patient");
    let person = person.ok_or_else(|| invalid("the parameter resource must contain a Patient"))?;
    let person = Resource::from_value(person)?;
    Ok(MatchRequest { person, only_certain: wanted.1, count: wanted.2 })
}

/// Returns the code from the `match-grade` value set for a comparison.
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
    comparison: &Comparison,
    thresholds: Thresholds,
) -> Value {
    let mut entry = node_repository::read::everything::entry(base_url, resource);
    let score = f64::from(comparison.probability_permille()) / 1000.0;
    entry["search"] = json!({
        "extension": [{ "url": GRADE, "valueCode": grade(comparison, thresholds) }],
        "mode": "match",
        "score": score,
    });
    entry
}
