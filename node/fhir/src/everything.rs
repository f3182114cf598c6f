//! `$everything` (FHIR R4) for one patient, all patients or an encounter: returns complete records
//! in pages. All pages reflect the data as of the first request, and each page continues after the
//! last resource of the previous one.

mod cursor;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_runtime::query::{ResourceCursor, ResourcesAsOf};
use axum::extract::{Path, State};
use axum::response::Response;
use axum::routing::get;
use cursor::{PageCursor, Records};
use node_gateway::error::ApiError;
use node_gateway::json::parse_time;
use node_gateway::page_token::Listing;
use node_repository::backfill::ensure_encounters;
use node_repository::limits::EVERYTHING_RESOURCES_MAX;
use node_repository::linked::mentions::references;
use node_repository::path::{key, parse_resource_type};
use node_repository::read::everything::entry;
use node_repository::read::scopes::{READ, SEARCH, Scopes};
use node_repository::read::search::complete::matches;
use node_repository::read::search::{Scope, Searcher, list_patient_resources, search, search_in};
use node_repository::read::{audit_empty_result, check_purpose, read};
use node_repository::search_index::main_date;
use node_repository::{patient_reference, stored};
use node_rest::Routes;
use node_rest::app::App;
use node_rest::request::RequestHead;
use schema_fhir_r4::search::{SearchValue, index};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;
use schema_wire::journal::StoredResource;
use serde_json::{Value, json};

use crate::respond::{HttpResult, base_url, check_accept, finish, json_response};

/// Default number of resources per page when reading all patients.
const ALL_PATIENTS_COUNT: usize = 1_000;
/// Types that belong to no patient and are included with the resources that refer to them.
const SUPPORTING: [&str; 6] =
    ["Location", "Medication", "Organization", "Practitioner", "PractitionerRole", "Substance"];

/// Returns the routes of the operations.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .route("/fhir/Patient/$everything", get(get_all).post(get_all))
        .route("/fhir/Patient/{id}/$everything", get(get_patient).post(get_patient))
        .route("/fhir/Encounter/{id}/$everything", get(get_encounter).post(get_encounter))
}

async fn get_all(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(Box::pin(of_patients(&app, &head, None)).await)
}

async fn get_patient(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(of_patients(&app, &head, Some(&id))).await)
}

/// The input parameters of `$everything`.
struct EverythingParameters {
    types: Vec<&'static str>,
    since: Option<Timestamp>,
    /// The care period (`start` and `end`). Only resources that overlap it are returned.
    care: (i64, i64),
    count: usize,
}

impl EverythingParameters {
    fn read(head: &RequestHead, count: usize) -> Result<Self, ApiError> {
        head.only(&["_type", "_since", "_count", "_after", "start", "end", "_format"])?;
        let types = head.parameter("_type").unwrap_or_default().split(',');
        let types = types.filter(|name| !name.is_empty()).map(parse_resource_type);
        let moment =
            |name: &str| head.parameter(name).map(|text| parse_time(name, text)).transpose();
        let stated = head.number("_count")?;
        let stated = stated.map(|count| usize::try_from(count).unwrap_or(usize::MAX));
        // A date without a time includes the entire day.
        let is_day = head.parameter("end").is_some_and(|text| !text.contains('T'));
        let end = moment("end")?.map_or(i64::MAX, |end| {
            end.unix_micros().saturating_add(if is_day { 86_400_000_000 } else { 1 })
        });
        Ok(Self {
            types: types.collect::<Result<_, ApiError>>()?,
            since: moment("_since")?,
            care: (moment("start")?.map_or(i64::MIN, Timestamp::unix_micros), end),
            count: stated.unwrap_or(count).clamp(1, EVERYTHING_RESOURCES_MAX),
        })
    }

    fn has_type(&self, resource_type: &str) -> bool {
        self.types.is_empty() || self.types.contains(&resource_type)
    }

    /// Returns whether a resource overlaps the requested care period. A resource without a date
    /// always does.
    fn overlaps_care_period(&self, resource: &Value) -> bool {
        let (start, end) = self.care;
        if (start, end) == (i64::MIN, i64::MAX) {
            return true;
        }
        let indexed = index(resource);
        let Some(code) = main_date(&indexed.resource_type) else { return true };
        let mut dates = indexed.of(code).filter_map(|value| match value {
            SearchValue::Date(period) => Some(*period),
            SearchValue::Number(_)
            | SearchValue::String(_)
            | SearchValue::Token(_)
            | SearchValue::Reference(_)
            | SearchValue::Quantity(_)
            | SearchValue::Uri(_)
            | SearchValue::Composite(_) => None,
        });
        let first = dates.next();
        let is_within =
            |period: schema_fhir_r4::search::Period| period.begin < end && period.end > start;
        first.is_none_or(|first| is_within(first) || dates.any(is_within))
    }
}

/// Collects one page.
struct Page<'a> {
    searcher: &'a Searcher<'a>,
    scopes: &'a Scopes,
    wanted: &'a EverythingParameters,
    at: Timestamp,
    shown: Vec<Value>,
}

impl Page<'_> {
    fn is_full(&self) -> bool {
        self.shown.len() >= self.wanted.count
    }

    /// Adds the resources of a record that come after the given position. If the page fills up,
    /// returns the position at which it ended.
    async fn record(
        &mut self,
        record: &EntityId,
        behind: Option<ResourceCursor>,
    ) -> Result<Option<ResourceCursor>, ApiError> {
        let gateway = self.searcher.gateway;
        let withheld = gateway.withheld(self.searcher.caller, record).await?;
        let mut allowed: BTreeMap<String, bool> = BTreeMap::new();
        let mut reader = match behind {
            Some(place) => ResourcesAsOf::resume_after(record, place, self.at),
            None => ResourcesAsOf::new(record, None, self.at),
        };
        loop {
            let snapshot = gateway.runtime.snapshot().await?;
            let Some(page) = reader.next_page(&*snapshot).await? else { return Ok(None) };
            for stored in page {
                let StoredResource { meta, .. } = &stored;
                let of = meta.key.resource_type.as_str();
                let is_wanted = !meta.deleted
                    && of != "Patient"
                    && self.wanted.has_type(of)
                    && self.wanted.since.is_none_or(|since| meta.updated_at > since)
                    && !withheld.hides(&meta.key);
                if !is_wanted || !self.scopes.permits_stored(record, &stored, SEARCH).await? {
                    continue;
                }
                if !allowed.contains_key(of) {
                    let is_allowed = is_allowed(self.searcher, record, of).await?;
                    allowed.insert(of.to_owned(), is_allowed);
                }
                if allowed.get(of) != Some(&true) {
                    continue;
                }
                let caller = self.searcher.caller;
                let Some(stored) =
                    node_repository::read::guard::disclose_stored(gateway, caller, record, stored)
                        .await?
                else {
                    continue;
                };
                let shown = stored::to_client_json(&stored, record)?;
                let purpose = &self.searcher.caller.purpose;
                let shown = shown.filter(|resource| self.wanted.overlaps_care_period(resource));
                self.shown.extend(shown.map(|one| stored::for_purpose(one, purpose)));
                if self.is_full() {
                    let ResourceKey { resource_type, id } = stored.meta.key;
                    let is_recorded = reader.is_recorded();
                    return Ok(Some(ResourceCursor { is_recorded, resource_type, id }));
                }
            }
            tokio::task::yield_now().await;
        }
    }

    /// Adds the Patient, which is the first resource of a record. Returns whether the caller can
    /// read it.
    async fn person(&mut self, record: &EntityId, is_requested: bool) -> Result<bool, ApiError> {
        let key = ResourceKey { resource_type: "Patient".to_owned(), id: record.key().to_owned() };
        let Searcher { gateway, caller, .. } = self.searcher;
        match Box::pin(read(gateway, caller, key, None)).await {
            Ok(found) => {
                let is_new = self.wanted.since.is_none_or(|since| found.updated_at > since);
                if is_requested || (is_new && self.wanted.has_type("Patient")) {
                    self.shown.push(found.resource);
                }
                Ok(true)
            }
            Err(error) if !is_requested && matches!(error.status, 403 | 404 | 410) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Returns the resources that the page refers to and that belong to no patient.
    async fn supporting(&self) -> Result<Vec<Value>, ApiError> {
        let (mut named, mut found) = (Vec::new(), Vec::new());
        self.shown.iter().for_each(|one| references(one, &mut named));
        let named: BTreeSet<ResourceKey> = named.into_iter().collect();
        for of in SUPPORTING
            .into_iter()
            .filter(|of| self.wanted.has_type(of) && self.scopes.allows_type(of, SEARCH))
        {
            let ids: Vec<&str> = named
                .iter()
                .filter(|key| key.resource_type == of)
                .map(|key| key.id.as_str())
                .collect();
            for some in ids.chunks(100) {
                let pairs = [("_id", some.join(",")), ("_count", "100".to_owned())];
                let pairs = pairs.map(|(name, value)| (name.to_owned(), value));
                match Box::pin(search(self.searcher, of, &pairs)).await {
                    Ok(bundle) => found.extend(matches(&bundle).map(|one| one["resource"].clone())),
                    Err(error) if error.code == ErrorCode::AccessDenied => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(found)
    }
}

/// Returns whether the caller may read a resource type in a record. Access can differ between
/// types.
async fn is_allowed(
    searcher: &Searcher<'_>,
    record: &EntityId,
    resource_type: &str,
) -> Result<bool, ApiError> {
    match list_patient_resources(searcher, record, resource_type).await {
        Ok(known) => Ok(known.is_some()),
        Err(error) if error.code == ErrorCode::AccessDenied => Ok(false),
        Err(error) => Err(error),
    }
}

async fn of_patients(app: &Arc<App>, head: &RequestHead, id: Option<&str>) -> HttpResult {
    check_accept(head)?;
    let most = if id.is_some() { EVERYTHING_RESOURCES_MAX } else { ALL_PATIENTS_COUNT };
    let wanted = EverythingParameters::read(head, most)?;
    let (gateway, caller, base_url) = (&app.gateway, &head.caller, base_url(app, head));
    let scopes = Scopes::of(gateway, caller);
    scopes.require("Patient", READ).await?;
    scopes.require_types(&wanted.types, SEARCH).await?;
    let id = id.or_else(|| Some(scopes.only_records(&["Patient"], READ)?.first()?.as_str()));
    let pairs: Vec<_> = head.pairs.iter().filter(|(name, _)| name != "_after").cloned().collect();
    let path = head.uri.path();
    let listing = Listing { gateway, caller, what: path, pairs: &pairs };
    let place = match (head.parameter("_after"), id) {
        (Some(token), _) => PageCursor::from_bytes(&listing.decode_token(token).await?)?,
        (None, Some(id)) => {
            // First convert encounters ingested by earlier releases to FHIR resources.
            ensure_encounters(gateway, &patient_reference::resolve_patient_id(gateway, id).await?)
                .await?;
            PageCursor::begin(gateway.runtime.now())
        }
        (None, None) => PageCursor::begin(gateway.runtime.now()),
    };
    let searcher = Searcher::new(gateway, caller, &base_url);
    let is_first = !head.pairs.iter().any(|(name, _)| name == "_after");
    let mut records = Records::open(&searcher, id, place.clone()).await?;
    let mut page = Page {
        searcher: &searcher,
        scopes: &scopes,
        wanted: &wanted,
        at: place.at(),
        shown: Vec::new(),
    };
    let mut behind = place.behind();
    let mut next = None;
    while let Some((record, is_person)) = records.current(gateway).await? {
        // When resuming within a record, its Patient was already returned.
        let is_begun = behind.is_some();
        let is_requested = id.is_some() && is_first && page.shown.is_empty();
        let is_there = is_begun || !is_person || page.person(&record, is_requested).await?;
        if page.is_full() {
            next = Some(records.place(place.at(), Some(PageCursor::person())));
            break;
        }
        if is_there {
            let ended = page.record(&record, behind.take()).await?;
            if ended.is_some() {
                next = Some(records.place(place.at(), ended));
                break;
            }
        }
        records.take();
    }
    let next = match next {
        Some(next) => Some(listing.encode_token(&next.to_bytes()).await?),
        None => None,
    };
    if page.shown.is_empty() && searcher.has_no_audited_owner() {
        let desk = gateway.directory("Patient");
        check_purpose(gateway, caller, desk.clone(), "fhir-search Patient").await?;
        audit_empty_result(gateway, caller, desk, "fhir-search Patient").await?;
    }
    let along = page.supporting().await?;
    let self_url = format!("{base_url}{}", path.strip_prefix("/fhir").unwrap_or(path));
    Ok(json_response(200, &bundle(&base_url, &self_url, &pairs, page.shown, along, next)))
}

fn bundle(
    base_url: &str,
    self_url: &str,
    pairs: &[(String, String)],
    shown: Vec<Value>,
    along: Vec<Value>,
    next: Option<String>,
) -> Value {
    use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
    let encode = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
    let asked: Vec<String> =
        pairs.iter().map(|(name, value)| format!("{name}={}", encode(value))).collect();
    let url = |more: Option<String>| {
        let all: Vec<String> = asked.iter().cloned().chain(more).collect();
        if all.is_empty() { self_url.to_owned() } else { format!("{self_url}?{}", all.join("&")) }
    };
    let mut link = vec![json!({ "relation": "self", "url": url(None) })];
    let is_whole = next.is_none() && !pairs.iter().any(|(name, _)| name == "_count");
    link.extend(
        next.map(
            |token| json!({ "relation": "next", "url": url(Some(format!("_after={token}"))) }),
        ),
    );
    let total = shown.len();
    let along = along.into_iter().map(|one| {
        let mut entry = entry(base_url, one);
        entry["search"]["mode"] = json!("include");
        entry
    });
    let entries: Vec<Value> =
        shown.into_iter().map(|one| entry(base_url, one)).chain(along).collect();
    let mut bundle = json!({ "resourceType": "Bundle", "type": "searchset" });
    if is_whole {
        bundle["total"] = json!(total);
    }
    bundle["link"] = Value::Array(link);
    bundle["entry"] = Value::Array(entries);
    bundle
}

async fn get_encounter(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(of_encounter(&app, &head, &id)).await)
}

/// Returns an encounter followed by the resources in its compartment. Further pages are those of
/// the compartment search.
async fn of_encounter(app: &Arc<App>, head: &RequestHead, id: &str) -> HttpResult {
    check_accept(head)?;
    head.only(&["_type", "_since", "_count", "_format"])?;
    let base_url = base_url(app, head);
    let searcher = Searcher::new(&app.gateway, &head.caller, &base_url);
    let encounter = read(&app.gateway, &head.caller, key("Encounter", id)?, None).await?.resource;
    let mut pairs: Vec<(String, String)> = Vec::new();
    for (name, value) in &head.pairs {
        match name.as_str() {
            "_since" => pairs.push(("_lastUpdated".to_owned(), format!("gt{value}"))),
            "_format" => {}
            _ => pairs.push((name.clone(), value.clone())),
        }
    }
    if head.parameter("_count").is_none() {
        pairs.push(("_count".to_owned(), "1000".to_owned()));
    }
    let scope = Scope::Compartment("Encounter", id, None);
    let mut bundle = Box::pin(search_in(&searcher, scope, &pairs)).await?;
    let mut entries = vec![entry(&base_url, encounter)];
    let found = bundle["entry"].as_array().into_iter().flatten();
    let is_itself = |one: &&Value| {
        one["resource"]["resourceType"] == "Encounter" && one["resource"]["id"] == id
    };
    entries.extend(found.filter(|one| !is_itself(one)).cloned());
    bundle["entry"] = Value::Array(entries);
    if let Some(fields) = bundle.as_object_mut() {
        fields.shift_remove("total");
    }
    Ok(json_response(200, &bundle))
}
