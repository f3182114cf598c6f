//! QIDO-RS (PS3.18 10.6): searches for studies, series and instances.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::{HeaderValue, header};
use axum::response::Response;
use dicom_core::dictionary::{DataDictionary as _, DataDictionaryEntry as _};
use dicom_core::{Tag, VR};
use dicom_dictionary_std::{StandardDataDictionary, tags};
use node_gateway::error::ApiError;
use node_rest::RequestHead;
use schema_dicom::json::{tag_of, tag_text, to_json};
use schema_dicom::{
    AttributeValue, Attributes, Elements, Encoding, Level, Query, attribute_level, encode_data_set,
    vr_of,
};
use serde_json::{Value, json};

use super::Web;
use super::accept::check_json;
use super::limits::MATCHES_MAX;
use super::responses::{WebResult, finish, json as answer_json};
use crate::archive::Page;

/// Attributes that are returned for every match, even if they have no value (PS3.18 10.6.3.3).
const OF_STUDY: [Tag; 13] = [
    tags::STUDY_DATE,
    tags::STUDY_TIME,
    tags::ACCESSION_NUMBER,
    tags::MODALITIES_IN_STUDY,
    tags::REFERRING_PHYSICIAN_NAME,
    tags::PATIENT_NAME,
    tags::PATIENT_ID,
    tags::PATIENT_BIRTH_DATE,
    tags::PATIENT_SEX,
    tags::STUDY_INSTANCE_UID,
    tags::STUDY_ID,
    tags::NUMBER_OF_STUDY_RELATED_SERIES,
    tags::NUMBER_OF_STUDY_RELATED_INSTANCES,
];
const OF_SERIES: [Tag; 8] = [
    tags::MODALITY,
    tags::SERIES_DESCRIPTION,
    tags::SERIES_INSTANCE_UID,
    tags::SERIES_NUMBER,
    tags::NUMBER_OF_SERIES_RELATED_INSTANCES,
    tags::PERFORMED_PROCEDURE_STEP_START_DATE,
    tags::PERFORMED_PROCEDURE_STEP_START_TIME,
    tags::REQUEST_ATTRIBUTES_SEQUENCE,
];
const OF_INSTANCE: [Tag; 7] = [
    tags::SOP_CLASS_UID,
    tags::SOP_INSTANCE_UID,
    tags::INSTANCE_NUMBER,
    tags::ROWS,
    tags::COLUMNS,
    tags::BITS_ALLOCATED,
    tags::NUMBER_OF_FRAMES,
];

/// The UIDs in a path.
type Place = Path<BTreeMap<String, String>>;

pub(super) async fn studies(
    State(web): State<Arc<Web>>,
    place: Place,
    request: RequestHead,
) -> Response {
    finish(Box::pin(run_search(&web, Level::Study, place, &request)).await)
}

pub(super) async fn series(
    State(web): State<Arc<Web>>,
    place: Place,
    request: RequestHead,
) -> Response {
    finish(Box::pin(run_search(&web, Level::Series, place, &request)).await)
}

pub(super) async fn instances(
    State(web): State<Arc<Web>>,
    place: Place,
    request: RequestHead,
) -> Response {
    finish(Box::pin(run_search(&web, Level::Instance, place, &request)).await)
}

/// A parsed search request.
struct SearchRequest {
    query: Query,
    page: Page,
    /// Attributes to return in addition to the default ones, or `None` for all stored attributes.
    more: Option<Vec<Tag>>,
}

async fn run_search(
    web: &Web,
    level: Level,
    Path(place): Place,
    request: &RequestHead,
) -> WebResult {
    check_json(request)?;
    let mut question = parse_search_request(level, request)?;
    for (name, tag) in [("study", tags::STUDY_INSTANCE_UID), ("series", tags::SERIES_INSTANCE_UID)]
    {
        if let Some(uid) = place.get(name) {
            question.query.keys.set(tag, uid.as_str());
        }
    }
    // A search within a study that the caller has open is not audited as a separate access.
    let caller = match place.get("study") {
        Some(study) => web.viewer(request, study),
        None => request.caller.clone(),
    };
    let found = web.archive.find(&caller, &question.query, question.page).await?;
    let base = (web.own_url)(request);
    // Attributes of the study or series that the URL path already identifies are not repeated in
    // each match.
    let above = match (place.contains_key("study"), place.contains_key("series")) {
        (_, true) => Level::Instance,
        (true, false) => Level::Series,
        (false, false) => Level::Study,
    };
    let results =
        found.matches.iter().map(|one| match_to_json(one, level, above, &question, &base));
    let mut response = answer_json(&Value::from(results.collect::<Vec<_>>()));
    if found.has_more {
        let more = HeaderValue::from_static("299 dicom-web \"There are more results\"");
        response.headers_mut().insert(header::WARNING, more);
    }
    Ok(response)
}

fn parse_search_request(level: Level, request: &RequestHead) -> WebResult<SearchRequest> {
    let mut keys = Attributes::default();
    let (mut more, mut page) = (Some(Vec::new()), Page { offset: 0, limit: MATCHES_MAX });
    let mut fuzzy = None;
    let number = |name: &str, text: &str| {
        text.parse::<usize>()
            .map_err(|_| ApiError::bad_request(format!("{name} must be a non-negative integer")))
    };
    for (name, value) in &request.pairs {
        match name.as_str() {
            "accept" => {}
            "limit" => page.limit = number(name, value)?.min(MATCHES_MAX),
            "offset" => page.offset = number(name, value)?,
            "fuzzymatching" => match value.as_str() {
                "true" => fuzzy = Some(true),
                "false" => fuzzy = Some(false),
                _ => return Err(ApiError::bad_request("fuzzymatching must be true or false")),
            },
            "includefield" if value == "all" => more = None,
            "includefield" => {
                for name in value.split(',') {
                    let tag = tag_named(name).ok_or_else(|| unknown_attribute("includefield"))?;
                    more.iter_mut().for_each(|more| more.push(tag));
                }
            }
            name => key(&mut keys, level, name, value)?,
        }
    }
    // Users type names without component delimiters and expect them to match, so such names default
    // to fuzzy matching.
    let name = keys.text(tags::PATIENT_NAME);
    let is_plain = !name.contains(['^', '=', '*', '?']);
    let is_fuzzy = fuzzy.unwrap_or(is_plain && !name.is_empty());
    Ok(SearchRequest { query: Query { level, keys, is_fuzzy }, page, more })
}

fn unknown_attribute(what: &str) -> ApiError {
    ApiError::bad_request(format!("{what}: unknown attribute"))
}

/// Resolves an attribute from its tag or its keyword.
fn tag_named(name: &str) -> Option<Tag> {
    let name = name.trim();
    tag_of(name).or_else(|| StandardDataDictionary.by_name(name).map(|entry| entry.tag()))
}

/// Adds a matching key. The attribute may be nested in a sequence, as in `00400275.00400009`.
fn key(keys: &mut Attributes, level: Level, name: &str, value: &str) -> WebResult<()> {
    let path: Option<Vec<Tag>> = name.split('.').map(tag_named).collect();
    let path = path.ok_or_else(|| unknown_attribute("a query parameter"))?;
    let (Some(first), Some(last)) = (path.first(), path.last()) else {
        return Err(unknown_attribute("a query parameter"));
    };
    if attribute_level(*first).is_none_or(|of| of > level) || path.len() > 2 {
        let reason = format!("searching by {} is not supported at this level", tag_text(*first));
        return Err(ApiError::bad_request(reason));
    }
    // UIDs and codes never contain commas, so a list of them may be separated by commas or
    // backslashes.
    let is_list = matches!(vr_of(*last), VR::UI | VR::CS);
    let value = if is_list { value.replace(',', "\\") } else { value.to_owned() };
    if path.len() == 1 {
        keys.set(*first, value);
        return Ok(());
    }
    let mut item = keys.items(*first).first().cloned().unwrap_or_default();
    item.set(*last, value);
    keys.put(*first, AttributeValue::Items(vec![item]));
    Ok(())
}

/// Converts a match to DICOM JSON.
fn match_to_json(
    found: &Attributes,
    level: Level,
    above: Level,
    question: &SearchRequest,
    base: &str,
) -> Value {
    let usual: [(Level, &[Tag]); 3] =
        [(Level::Study, &OF_STUDY), (Level::Series, &OF_SERIES), (Level::Instance, &OF_INSTANCE)];
    let usual = usual.into_iter().filter(|(of, _)| (above..=level).contains(of));
    let usual: Vec<Tag> = usual.flat_map(|(_, tags)| tags.iter().copied()).collect();
    let is_asked = |tag: Tag| {
        usual.contains(&tag)
            // Without its issuer a Patient ID may denote two people.
            || (tag == tags::ISSUER_OF_PATIENT_ID && usual.contains(&tags::PATIENT_ID))
            || question.query.keys.get(tag).is_some()
            || question.more.as_ref().is_none_or(|more| more.contains(&tag))
    };
    let encoded = encode_data_set(&found.only(is_asked), true);
    let mut results = to_json(Elements::new(&encoded, Encoding::EXPLICIT), None);
    let Some(results) = results.as_object_mut() else { return results };
    // The image size attributes are always returned for images, but not for other instances.
    let is_image = !found.first(tags::ROWS).is_empty();
    let of_images = [tags::ROWS, tags::COLUMNS, tags::BITS_ALLOCATED, tags::NUMBER_OF_FRAMES];
    for tag in usual.into_iter().filter(|tag| is_image || !of_images.contains(tag)) {
        let empty = || json!({ "vr": vr_of(tag).to_string() });
        results.entry(tag_text(tag)).or_insert_with(empty);
    }
    let uid = |tag| found.first(tag);
    let mut url = format!("{base}/dicom-web/studies/{}", uid(tags::STUDY_INSTANCE_UID));
    let below = [
        (Level::Series, "series", tags::SERIES_INSTANCE_UID),
        (Level::Instance, "instances", tags::SOP_INSTANCE_UID),
    ];
    for (_, name, tag) in below.into_iter().filter(|(of, ..)| *of <= level) {
        url = format!("{url}/{name}/{}", uid(tag));
    }
    results.insert(tag_text(tags::RETRIEVE_URL), json!({ "vr": "UR", "Value": [url] }));
    let online = json!({ "vr": "CS", "Value": ["ONLINE"] });
    results.insert(tag_text(tags::INSTANCE_AVAILABILITY), online);
    results.sort_keys();
    Value::Object(std::mem::take(results))
}
