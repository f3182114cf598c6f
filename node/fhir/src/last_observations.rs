//! `Observation/$lastn` (FHIR R4): returns a patient's latest observations for each code. See
//! <https://hl7.org/fhir/R4/observation-operation-lastn.html>.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use axum::routing::get;
use node_gateway::error::ApiError;
use node_repository::read::everything::entry;
use node_repository::read::search::Searcher;
use node_repository::read::search::complete::all;
use node_repository::search_index::main_date_start;
use node_rest::Routes;
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use schema_fhir_r4::search::index;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::body::parse_operation_body;
use crate::bulk::export_request::pairs_of;
use crate::respond::{HttpResult, base_url, check_accept, finish, json_response};

/// Maximum number of observations scanned (LIM-1).
const SCANNED_OBSERVATIONS_MAX: usize = 20_000;

/// Returns the route of the operation.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new().route("/fhir/Observation/$lastn", get(get_last).post(get_last))
}

async fn get_last(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(last(&app, &head, body)).await)
}

async fn last(app: &Arc<App>, head: &RequestHead, body: Body) -> HttpResult {
    check_accept(head)?;
    let mut pairs = head.pairs.clone();
    let received = receive_small(app, &head.headers, body).await?;
    if !received.bytes.is_empty() {
        pairs.extend(pairs_of(&parse_operation_body(head, &received.bytes)?)?);
    }
    let is_max = |(name, _): &(String, String)| name == "max";
    let most = match pairs.iter().find(|pair| is_max(pair)) {
        Some((_, text)) => text.parse::<usize>().ok().filter(|most| *most > 0),
        None => Some(1),
    };
    let most = most.ok_or_else(|| ApiError::bad_request("max must be a positive integer"))?;
    let names_patient = |(name, _): &(String, String)| {
        matches!(name.split([':', '.']).next(), Some("patient" | "subject"))
    };
    if !pairs.iter().any(names_patient) {
        let reason = "$lastn requires the patient or subject parameter";
        return Err(ApiError::new(ErrorCode::FhirSearchParameter, reason));
    }
    pairs.retain(|(name, _)| !matches!(name.as_str(), "max" | "_sort" | "_format"));
    pairs.push(("_sort".to_owned(), "-date".to_owned()));
    let base_url = base_url(app, head);
    let searcher = Searcher::new(&app.gateway, &head.caller, &base_url);
    let found = all(&searcher, "Observation", pairs, SCANNED_OBSERVATIONS_MAX).await?;
    let found = latest_per_code(found, most);
    let link = format!("{base_url}/Observation/$lastn?{}", head.uri.query().unwrap_or_default());
    let bundle = json!({
        "resourceType": "Bundle",
        "type": "searchset",
        "total": found.len(),
        "link": [{ "relation": "self", "url": link }],
        "entry": found.into_iter().map(|one| entry(&base_url, one)).collect::<Vec<Value>>(),
    });
    Ok(json_response(200, &bundle))
}

/// Returns the system and code of each coding of an observation, or its code text if it has no
/// coding.
fn codes(observation: &Value) -> Vec<(&str, &str)> {
    let code = &observation["code"];
    let codings = code["coding"].as_array().into_iter().flatten();
    let named = codings.filter_map(|coding| {
        Some((coding["system"].as_str().unwrap_or_default(), coding["code"].as_str()?))
    });
    let mut codes: Vec<(&str, &str)> = named.collect();
    if codes.is_empty() {
        codes.extend(code["text"].as_str().map(|text| ("", text)));
    }
    codes
}

/// Selects the first `most` observations of each code in the given order, plus any with the same
/// time as the last one selected. Codes that appear together in one observation are treated as
/// equivalent.
fn latest_per_code(observations: Vec<Value>, most: usize) -> Vec<Value> {
    let mut groups: Vec<BTreeSet<(&str, &str)>> = Vec::new();
    for observation in &observations {
        let mut group: BTreeSet<(&str, &str)> = codes(observation).into_iter().collect();
        groups.retain(|other| {
            let is_apart = group.is_disjoint(other);
            if !is_apart {
                group.extend(other);
            }
            is_apart
        });
        groups.push(group);
    }
    // For each group, the number of selected observations and the time of the last one.
    let mut taken = vec![(0, i64::MIN); groups.len()];
    let is_taken = |observation: &Value| {
        let codes = codes(observation);
        let of = groups.iter().position(|group| codes.iter().any(|code| group.contains(code)));
        let Some((count, last)) = of.and_then(|of| taken.get_mut(of)) else { return true };
        let at = main_date_start(&index(observation));
        let is_tied = *count > 0 && at == *last;
        if *count >= most && !is_tied {
            return false;
        }
        (*count, *last) = (*count + 1, at);
        true
    };
    let taken: Vec<bool> = observations.iter().map(is_taken).collect();
    let both = observations.into_iter().zip(taken);
    both.filter_map(|(observation, is_taken)| is_taken.then_some(observation)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selects_the_latest_observations_of_each_code() {
        let of = |id: &str, hour: u32, codes: &[&str]| {
            let coding: Vec<Value> =
                codes.iter().map(|code| json!({ "system": "s", "code": code })).collect();
            json!({
                "resourceType": "Observation", "id": id, "code": { "coding": coding },
                "effectiveDateTime": format!("2026-11-23T{hour:02}:00:00Z"),
            })
        };
        let mut mood = of("5", 4, &[]);
        mood["code"] = json!({ "text": "mood" });
        let mut all = vec![
            of("1", 9, &["a"]),
            of("2", 8, &["b"]),
            of("3", 7, &["c"]),
            of("4", 7, &["c"]),
            mood.clone(),
            mood,
        ];
        let ids = |all: &[Value], most| {
            let found = latest_per_code(all.to_vec(), most);
            found.iter().map(|one| one["id"].as_str().unwrap().to_owned()).collect::<String>()
        };
        assert_eq!(ids(&all, 1), "123455", "ties with the last result are included");
        all.push(of("6", 1, &["a", "b"]));
        assert_eq!(ids(&all, 1), "13455", "a and b are translations of each other");
        assert_eq!(ids(&all, 2), "123455");
    }
}
