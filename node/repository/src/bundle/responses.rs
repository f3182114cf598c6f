//! Collects the responses to bundle entries in entry order, and executes the read-only (GET)
//! entries.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use actors_patient::command::WriteOutcome;
use actors_store::Snapshot;
use node_gateway::error::ApiError;
use node_gateway::query_string::pairs;
use node_gateway::resource_index;
use schema_fhir::bundle::{
    BundleEntry, BundleKind, EntryResponse, Method, Target, response_bundle,
};
use schema_fhir::{BundlePlan, FhirError};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use crate::exchange::{Exchange, Prefer};
use crate::read::history::{HistoryScope, history};
use crate::read::search::{self, Searcher};
use crate::read::{self, guard, is_not_modified, stored_version};
use crate::stored;
use crate::write::store::StoredWrite;

/// The result of one entry, for callers that need no response Bundle.
pub enum EntryResult {
    /// The entry was processed.
    Accepted {
        /// `Type/id/_history/version` of the resource, if the entry stored or matched one.
        location: Option<String>,
        /// Whether the resource is new.
        is_created: bool,
    },
    /// The entry was rejected.
    Rejected(Box<ApiError>),
}

/// The result of processing one entry.
enum EntryOutcome {
    Done(Box<EntryResponse>),
    Refused(Box<ApiError>),
}

/// The results of a bundle's entries, keyed by entry index.
pub(crate) struct EntryOutcomes {
    entries_total: usize,
    by_index: BTreeMap<usize, EntryOutcome>,
    /// The number of writes that changed data. `repeated` counts those that had no effect.
    changed: usize,
    repeated: usize,
    /// Writes whose stored resource must be included in the response (`Prefer:
    /// return=representation`).
    shown: Vec<(usize, StoredWrite)>,
}

/// Converts an entry's error to a list of problems whose paths start with `Bundle.entry[index]`.
pub(crate) fn entry_problems(index: usize, error: &ApiError) -> Vec<FhirError> {
    let place = format!("Bundle.entry[{index}]");
    if error.problems.is_empty() {
        let problem = FhirError::new(error.code, &place, error.message.clone());
        return vec![problem.with_status(error.status)];
    }
    let placed = |problem: &FhirError| {
        let mut problem = problem.clone();
        if !problem.path.starts_with("Bundle") {
            problem.path = if problem.path.is_empty() {
                place.clone()
            } else {
                // Replace a leading resource type in the path with the path of the entry's
                // resource.
                let (first, rest) = problem.path.split_once('.').unwrap_or(("", &problem.path));
                let is_type = schema_fhir::tables::resource_type(first).is_some();
                let inner = if is_type { rest } else { &problem.path };
                format!("{place}.resource.{inner}")
            };
        }
        problem
    };
    error.problems.iter().map(placed).collect()
}

impl EntryOutcomes {
    pub(crate) fn new(plan: &BundlePlan) -> Self {
        let refused = plan.refused.iter().map(|(index, problem)| {
            (*index, EntryOutcome::Refused(Box::new(ApiError::from(problem.clone()))))
        });
        Self {
            entries_total: plan.entries_total,
            by_index: refused.collect(),
            changed: 0,
            repeated: 0,
            shown: Vec::new(),
        }
    }

    pub(crate) fn record_rejection(&mut self, index: usize, error: ApiError) {
        self.by_index.insert(index, EntryOutcome::Refused(Box::new(error)));
    }

    fn record_response(&mut self, index: usize, response: EntryResponse) {
        self.by_index.insert(index, EntryOutcome::Done(Box::new(response)));
    }

    /// Records a 204 response for a delete that matched no resource.
    pub(crate) fn record_nothing_deleted(&mut self, index: usize) {
        self.repeated += 1;
        self.record_response(index, EntryResponse { status: 204, ..EntryResponse::default() });
    }

    /// Records a 200 response for an entry that matched an existing resource.
    pub(crate) async fn record_existing_match(
        &mut self,
        exchange: &Exchange,
        snapshot: &dyn Snapshot,
        index: usize,
        key: ResourceKey,
    ) -> Result<(), ApiError> {
        let tenant = &exchange.gateway.tenant;
        let newest = resource_index::newest(snapshot, tenant, &key.resource_type, &key.id).await?;
        let meta = newest.map(|(_, stored)| stored.meta);
        let version = meta.as_ref().map(|meta| meta.version);
        let response = EntryResponse {
            status: 200,
            location: Some(location(&key, version.unwrap_or(1))),
            version,
            updated_at: meta.map(|meta| meta.updated_at),
            ..EntryResponse::default()
        };
        self.repeated += 1;
        self.record_response(index, response);
        Ok(())
    }

    pub(crate) fn add_stored(&mut self, exchange: &Exchange, stored: Vec<StoredWrite>) {
        for one in stored {
            if one.is_duplicate() {
                self.repeated += 1;
            } else {
                self.changed += 1;
            }
            let version = &one.version;
            let status = match version.outcome {
                WriteOutcome::Created => 201,
                WriteOutcome::Deleted => 204,
                WriteOutcome::Updated | WriteOutcome::Unchanged => 200,
            };
            let response = EntryResponse {
                status,
                location: Some(location(&version.key, version.version)),
                version: Some(version.version),
                updated_at: Some(version.updated_at),
                outcome: one.warning_outcome(),
                ..EntryResponse::default()
            };
            self.record_response(one.index, response);
            let is_there = one.version.outcome != WriteOutcome::Deleted;
            if exchange.prefer == Some(Prefer::Representation) && is_there {
                self.shown.push((one.index, one));
            }
        }
    }

    /// Returns the error of the first rejected entry. A transaction fails with this error.
    pub(crate) fn first_rejection(&self) -> Option<ApiError> {
        self.by_index.values().find_map(|answer| match answer {
            EntryOutcome::Refused(error) => Some((**error).clone()),
            EntryOutcome::Done(_) => None,
        })
    }

    /// Returns the index and error of every rejected entry.
    pub(crate) fn rejected_entries(&self) -> Vec<(usize, ApiError)> {
        self.by_index
            .iter()
            .filter_map(|(index, answer)| match answer {
                EntryOutcome::Refused(error) => Some((*index, (**error).clone())),
                EntryOutcome::Done(_) => None,
            })
            .collect()
    }

    /// Returns whether the bundle is a duplicate: no entry was rejected and every write had no
    /// effect.
    pub(crate) fn is_duplicate(&self) -> bool {
        let refused =
            self.by_index.values().any(|answer| matches!(answer, EntryOutcome::Refused(_)));
        self.changed == 0 && self.repeated > 0 && !refused
    }

    /// Returns the result of each entry, in the order of the request.
    pub(crate) fn results(&self) -> Vec<EntryResult> {
        let result = |index| match self.by_index.get(&index) {
            Some(EntryOutcome::Done(response)) => EntryResult::Accepted {
                location: response.location.clone(),
                is_created: response.status == 201,
            },
            Some(EntryOutcome::Refused(error)) => EntryResult::Rejected(error.clone()),
            None => EntryResult::Accepted { location: None, is_created: false },
        };
        (0..self.entries_total).map(result).collect()
    }

    pub(crate) fn into_bundle(self, kind: BundleKind) -> Value {
        let Self { entries_total, mut by_index, .. } = self;
        let responses = (0..entries_total).map(|index| match by_index.remove(&index) {
            Some(EntryOutcome::Done(response)) => *response,
            Some(EntryOutcome::Refused(error)) => EntryResponse {
                status: error.status,
                outcome: Some(error.outcome()),
                ..EntryResponse::default()
            },
            None => EntryResponse { status: 200, ..EntryResponse::default() },
        });
        response_bundle(kind, responses.collect())
    }
}

/// Returns the relative URL of a resource version.
fn location(key: &ResourceKey, version: u64) -> String {
    format!("{}/{}/_history/{version}", key.resource_type, key.id)
}

/// Adds the requested resource representations and executes the GET entries. Runs after all writes.
pub(crate) async fn execute_gets(
    exchange: &Exchange,
    plan: &BundlePlan,
    outcomes: &mut EntryOutcomes,
) {
    for (index, stored) in std::mem::take(&mut outcomes.shown) {
        let shown = representation(exchange, &stored).await;
        if let (Ok(shown), Some(EntryOutcome::Done(response))) =
            (shown, outcomes.by_index.get_mut(&index))
        {
            response.resource = Some(shown);
        }
    }
    for entry in plan.entries.iter().filter(|entry| entry.method == Method::Get) {
        match Box::pin(get(exchange, entry)).await {
            Ok(response) => outcomes.record_response(entry.index, response),
            Err(error) => outcomes.record_rejection(entry.index, error),
        }
    }
}

/// Fails if access is denied for any GET entry, evaluated against the data before the writes.
pub(crate) async fn check_gets(exchange: &Exchange, plan: &BundlePlan) -> Result<(), ApiError> {
    for entry in plan.entries.iter().filter(|entry| entry.method == Method::Get) {
        // Only a denial fails here. Other failures are reported after the writes, because the
        // writes may create the missing resource.
        if let Err(error) = Box::pin(get(exchange, entry)).await
            && error.status == 403
        {
            return Err(error);
        }
    }
    Ok(())
}

async fn get(exchange: &Exchange, entry: &BundleEntry) -> Result<EntryResponse, ApiError> {
    let (gateway, caller) = (&exchange.gateway, &exchange.caller);
    let searcher = Searcher::new(gateway, caller, &exchange.base_url);
    let found = |bundle: Value| EntryResponse {
        status: 200,
        resource: Some(bundle),
        ..EntryResponse::default()
    };
    let (key, version) = match &entry.target {
        Target::Type(name) => return search::search(&searcher, name, &[]).await.map(found),
        Target::Conditional { resource_type, query } => {
            return search::search(&searcher, resource_type, &pairs(query)?).await.map(found);
        }
        Target::Instance { resource_type, id } => {
            let resource_type = (*resource_type).to_owned();
            (ResourceKey { resource_type, id: id.clone() }, None)
        }
        Target::Other(url) => {
            if let Some((of, query)) = HistoryScope::from_url(url) {
                let (pairs, base_url) = (pairs(query)?, &exchange.base_url);
                let versions = history(gateway, caller, base_url, &of, &pairs, false).await;
                return versions.map(found);
            }
            parse_version_url(url).ok_or_else(|| {
                let reason = "the request is not supported in a bundle";
                ApiError::from(FhirError::new(ErrorCode::FhirInteraction, "", reason))
            })?
        }
    };
    let shown = read::read(gateway, caller, key, version).await?;
    let [tag, since] = &entry.known;
    if is_not_modified(&shown, tag.as_deref(), since.as_deref()) {
        let (version, updated_at) = (Some(shown.version), Some(shown.updated_at));
        return Ok(EntryResponse { status: 304, version, updated_at, ..EntryResponse::default() });
    }
    Ok(EntryResponse {
        status: 200,
        version: Some(shown.version),
        updated_at: Some(shown.updated_at),
        resource: Some(shown.resource),
        ..EntryResponse::default()
    })
}

/// Parses a URL of the form `Type/id/_history/version`.
fn parse_version_url(url: &str) -> Option<(ResourceKey, Option<u64>)> {
    let mut parts = url.trim_matches('/').split('/');
    let resource_type = schema_fhir::tables::resource_type(parts.next()?)?.to_owned();
    let id = parts.next().filter(|id| schema_fhir::primitive::is_id(id))?.to_owned();
    let version = parts.next().filter(|part| *part == "_history").and(parts.next())?;
    let version = version.parse().ok().filter(|_| parts.next().is_none())?;
    Some((ResourceKey { resource_type, id }, Some(version)))
}

/// Returns the version that a write stored, redacted as required for the caller.
///
/// # Errors
///
/// Fails if the version is not found, is deleted or cannot be read.
pub async fn representation(
    exchange: &Exchange,
    StoredWrite { owner, version, .. }: &StoredWrite,
) -> Result<Value, ApiError> {
    let (Exchange { gateway, caller, .. }, key) = (exchange, &version.key);
    let mut resource = stored_version(gateway, owner, key, Some(version.version)).await?.resource;
    if exchange.withholds_texts.load(Ordering::Relaxed) {
        let visible = Box::pin(guard::visible(gateway, caller, owner, key, resource)).await?;
        let missing = || ApiError::new(ErrorCode::FhirNotFound, "there is no such resource");
        resource = visible.ok_or_else(missing)?;
    }
    Ok(stored::for_purpose(resource, &caller.purpose))
}
