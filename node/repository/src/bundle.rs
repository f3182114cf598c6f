//! Processes Bundles. All entries are parsed, validated, assigned IDs and rewritten before anything
//! is stored. A transaction is committed as one atomic group; the entries of a batch or collection
//! succeed or fail independently.

pub(crate) mod batch;
pub mod ids;
pub(crate) mod imported_ids;
pub(crate) mod input;
pub(super) mod linked;
pub(crate) mod references;
pub mod responses;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use actors_patient::command::WriteMode;
use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use batch::BatchWrites;
use input::BundleInput;
use node_gateway::error::ApiError;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_gateway::test_data;
use references::{ResolvedEntries, resolve_entries};
use responses::{EntryOutcomes, EntryResult, check_gets, entry_problems, execute_gets};
use schema_fhir::bundle::{BundleEntry, BundleKind, Method, Target};
use schema_fhir::{BundlePlan, FhirError, entry_texts};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use serde_json::{Value, json};

use crate::exchange::Exchange;
use crate::read::audit_read_access;
use crate::write::conditional_create::{CONFLICT_ATTEMPTS_MAX, is_lost_race};
use crate::write::deletion::plan_delete;
use crate::write::patch::{Patch, plan_patch};
use crate::write::plan::{PlannedWrite, WriteRequest, plan_at};
use crate::write::scopes::check_entry;
use crate::write::store::{StoredWrite, store};
use crate::{patient_reference, rejection};

/// The result of processing a bundle.
pub struct ProcessedBundle {
    /// The response Bundle.
    pub bundle: Value,
    /// The result of each entry, in the order of the request.
    pub entries: Vec<EntryResult>,
    /// Whether nothing changed, because all entries were already stored.
    pub duplicate: bool,
    /// The IDs of the quarantine items that contain rejected entries.
    pub quarantined: Vec<u64>,
    /// The error of the first entry that was neither stored nor quarantined and can be resent.
    pub transient_failure: Option<ApiError>,
}

/// Processes the Bundle in the body of a request.
///
/// # Errors
/// Returns the reason if nothing was stored.
pub async fn process(exchange: &Exchange) -> Result<ProcessedBundle, ApiError> {
    process_input(exchange, &BundleInput::Body(exchange.body.clone())).await
}

/// Processes a Bundle that was converted from another format, such as C-CDA or DICOM.
///
/// # Errors
/// Returns the reason if nothing was stored.
pub async fn process_converted(
    exchange: &Exchange,
    bundle: Arc<Value>,
) -> Result<ProcessedBundle, ApiError> {
    let input = BundleInput::converted(bundle, &exchange.limits)?;
    process_input(exchange, &input).await
}

async fn process_input(
    exchange: &Exchange,
    input: &BundleInput,
) -> Result<ProcessedBundle, ApiError> {
    let mut before = Vec::new();
    for _ in 0..CONFLICT_ATTEMPTS_MAX {
        // If a concurrent request creates the resource of a conditional entry first, the next
        // attempt assigns all IDs again, so that references point to that resource.
        if let Some(processed) = Box::pin(try_to_process(exchange, input, &mut before)).await? {
            return Ok(processed);
        }
    }
    Err(SubmitError::Precondition.into())
}

/// Makes one attempt to process a bundle. Returns `None` if it lost a race with another request.
/// `before` contains the resources that earlier attempts created.
async fn try_to_process(
    exchange: &Exchange,
    input: &BundleInput,
    before: &mut Vec<StoredWrite>,
) -> Result<Option<ProcessedBundle>, ApiError> {
    let mut plan = input.plan(exchange).await?;
    let snapshot = RenewedSnapshot::begin(&exchange.gateway.runtime).await?;
    let names = resolve_entries(exchange, &snapshot, &mut plan).await?;
    exchange.is_record.fetch_or(plan.kind != BundleKind::Transaction, Ordering::Relaxed);
    let mut outcomes = EntryOutcomes::new(&plan);
    let planned = plan_entries(exchange, &snapshot, &plan, &names, &mut outcomes).await?;
    drop(snapshot);
    // A GET entry that the caller's scopes deny must fail the whole transaction, so try the GET
    // entries before anything is stored.
    let is_strict = plan.kind == BundleKind::Transaction && exchange.scopes().is_restricted();
    let is_read_only = planned.is_empty();
    if is_strict && !is_read_only {
        check_gets(exchange, &plan).await?;
    }
    exchange.archive_ahead(&planned).await?;
    if planned.is_empty() && !plan.entries.is_empty() {
        // No write will audit this access, so audit it here.
        let place = exchange.gateway.directory("Bundle");
        audit_read_access(&exchange.gateway, &exchange.caller, place, "fhir-bundle").await?;
    }
    match plan.kind {
        BundleKind::Transaction => {
            if let Some(problem) = outcomes.first_rejection() {
                return Err(problem);
            }
            let Some(stored) = store_transaction(exchange, planned).await? else {
                return Ok(None);
            };
            outcomes.add_stored(exchange, stored);
        }
        BundleKind::Batch | BundleKind::Collection => {
            let batch = BatchWrites { exchange, bundle: &plan, names: &names };
            let Some(results) = batch.store(planned, before).await else { return Ok(None) };
            outcomes.add_stored(exchange, std::mem::take(before));
            for (index, result) in results {
                match result {
                    Ok(Some(stored)) => outcomes.add_stored(exchange, vec![stored]),
                    Ok(None) => outcomes.record_nothing_deleted(index),
                    Err(error) => outcomes.record_rejection(index, error),
                }
            }
        }
    }
    if let Some(refusal) = outcomes.first_rejection().filter(|_| !exchange.quarantines_rejected) {
        return Err(refusal);
    }
    let quarantined = quarantine_rejected_entries(exchange, input, &plan, &mut outcomes).await;
    let mut failures = outcomes.rejected_entries().into_iter().map(|(_, error)| error);
    let transient_failure = failures.find(|error| error.status >= 500 || error.status == 429);
    execute_gets(exchange, &plan, &mut outcomes).await;
    if is_strict
        && is_read_only
        && let Some((_, denial)) =
            outcomes.rejected_entries().into_iter().find(|(_, one)| one.status == 403)
    {
        return Err(denial);
    }
    let duplicate = outcomes.is_duplicate();
    let entries = outcomes.results();
    let bundle = outcomes.into_bundle(plan.kind);
    Ok(Some(ProcessedBundle { bundle, entries, duplicate, quarantined, transient_failure }))
}

/// Plans every entry that writes. Entries that cannot be planned are recorded as rejected in
/// `outcomes`.
async fn plan_entries(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    bundle: &BundlePlan,
    names: &ResolvedEntries,
    outcomes: &mut EntryOutcomes,
) -> Result<Vec<PlannedWrite>, ApiError> {
    let mut planned = Vec::new();
    let mut problems: Vec<FhirError> = Vec::new();
    let mut strangers = BTreeSet::new();
    for position in bundle.execution_order() {
        let entry = &bundle.entries[position];
        if entry.method == Method::Get {
            continue;
        }
        match plan_entry(exchange, snapshot, entry, names).await {
            Ok(EntryPlan::Write(write)) => planned.push(*write),
            Ok(EntryPlan::Found(key)) => {
                outcomes.record_existing_match(exchange, snapshot, entry.index, key).await?
            }
            Ok(EntryPlan::Nothing) => outcomes.record_nothing_deleted(entry.index),
            Err(error) if !error.concerns_content() && error.status >= 500 => return Err(error),
            Err(error) if bundle.kind == BundleKind::Transaction => {
                problems.extend(entry_problems(entry.index, &error));
            }
            Err(error) => {
                if patient_reference::is_rejected_patient(entry, &error) {
                    strangers.extend(entry.id.clone());
                }
                outcomes.record_rejection(entry.index, error);
            }
        }
    }
    if !strangers.is_empty() {
        planned.retain(|plan| {
            let entry = entry_at(bundle, plan.index).and_then(|entry| entry.resource.as_ref());
            let is_theirs =
                entry.is_some_and(|one| !one.referenced_patient_ids().is_disjoint(&strangers));
            if is_theirs {
                outcomes.record_rejection(
                    plan.index,
                    patient_reference::rejected_patient_error(plan.index),
                );
            }
            !is_theirs
        });
    }
    if problems.is_empty() { Ok(planned) } else { Err(problems.into()) }
}

/// Returns the valid entry at an index of the bundle.
pub(crate) fn entry_at(bundle: &BundlePlan, index: usize) -> Option<&BundleEntry> {
    let place = bundle.entries.binary_search_by_key(&index, |entry| entry.index);
    place.ok().map(|place| &bundle.entries[place])
}

/// The planned effect of an entry.
pub(crate) enum EntryPlan {
    Write(Box<PlannedWrite>),
    /// The entry's condition matched this resource, so there is nothing to do.
    Found(ResourceKey),
    /// There is nothing to delete.
    Nothing,
}

pub(crate) async fn plan_entry(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    entry: &BundleEntry,
    names: &ResolvedEntries,
) -> Result<EntryPlan, ApiError> {
    let place = format!("Bundle.entry[{}]", entry.index);
    let unsupported = |reason: &str| {
        let problem = FhirError::new(ErrorCode::FhirInteraction, &place, reason);
        Err(ApiError::from(problem.with_status(422)))
    };
    let (Some(resource_type), Some(id)) = (entry.resource_type(), entry.id.clone()) else {
        return unsupported("the entry does not identify a resource");
    };
    check_entry(exchange, entry).await?;
    check_condition(exchange, snapshot, entry, &id).await?;
    let key = ResourceKey { resource_type: resource_type.to_owned(), id };
    if names.found.contains(&entry.index) {
        if let Some(resource) = &entry.resource {
            test_data::check_found(&exchange.gateway, resource)?;
        }
        return Ok(EntryPlan::Found(key));
    }
    let mode = match entry.method {
        Method::Delete => {
            let planned = plan_delete(exchange, snapshot, entry.index, key, entry.if_match).await?;
            return Ok(
                planned.map_or(EntryPlan::Nothing, |planned| EntryPlan::Write(Box::new(planned)))
            );
        }
        Method::Post if names.restated.contains(&entry.index) => WriteMode::Update,
        Method::Post => WriteMode::Create,
        Method::Put if names.created.contains(&entry.index) => WriteMode::Create,
        Method::Put => WriteMode::Update,
        Method::Patch => {
            let Some(resource) = &entry.resource else {
                return unsupported("the entry has no patch");
            };
            let (mut what, prefix) = (Patch::of_entry(resource)?, format!("{place}."));
            what.resolve(&names.placeholders)?;
            let planned = Box::pin(plan_patch(
                exchange,
                snapshot,
                entry.index,
                key,
                &prefix,
                &what,
                entry.if_match,
            ))
            .await?;
            return Ok(EntryPlan::Write(Box::new(planned)));
        }
        Method::Get => return unsupported("a GET entry is not a write"),
    };
    let Some(resource) = &entry.resource else {
        return unsupported("the entry has no resource");
    };
    let request = WriteRequest {
        index: entry.index,
        mode,
        if_match: entry.if_match,
        resource,
        digest: names.digests.get(&entry.index).copied().unwrap_or_default(),
        prefix: &format!("{place}."),
        claim: names.claims.get(&entry.index).cloned(),
    };
    let mut planned = plan_at(exchange, snapshot, request, names.owners.get(&entry.index)).await?;
    planned.rows.extend(names.origins.get(&entry.index).cloned());
    Ok(EntryPlan::Write(Box::new(planned)))
}

/// Checks that the patient matched by an entry's condition is consistent with the entry's resource.
async fn check_condition(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    entry: &BundleEntry,
    id: &str,
) -> Result<(), ApiError> {
    let condition = match &entry.target {
        Target::Conditional { query, .. } => Some(query),
        Target::Type(_) | Target::Instance { .. } | Target::Other(_) => {
            entry.if_none_exist.as_ref()
        }
    };
    if let (Some(condition), Some(resource)) = (condition, &entry.resource) {
        let intent =
            if entry.method == Method::Put { Intent::Update } else { Intent::Registration };
        patient_reference::check_condition(
            &exchange.gateway,
            snapshot,
            id,
            condition,
            resource,
            intent,
        )
        .await?;
    }
    Ok(())
}

/// Stores all writes atomically, across any number of entities. Returns `None` if the transaction
/// lost a race with another request.
async fn store_transaction(
    exchange: &Exchange,
    planned: Vec<PlannedWrite>,
) -> Result<Option<Vec<StoredWrite>>, ApiError> {
    if planned.is_empty() {
        return Ok(Some(Vec::new()));
    }
    let is_rebased = planned.iter().any(|planned| planned.is_rebased);
    let expected = planned.iter().filter(|planned| !planned.is_rebased);
    let expected: Vec<ExpectedVersion> = expected.map(ExpectedVersion::of).collect();
    match Box::pin(store(exchange, "fhir-transaction", planned, "")).await {
        Ok(stored) => Ok(Some(stored)),
        Err(error) if is_lost_race(&error) => Ok(None),
        Err(SubmitError::Rejected(rejection))
            if rejection.code == ErrorCode::FhirVersionConflict =>
        {
            let problems = conflicts(exchange, expected, &rejection.reason).await?;
            match problems.is_empty() {
                true if is_rebased => Ok(None),
                true => {
                    let reason = rejection.reason;
                    Err(FhirError::new(ErrorCode::FhirVersionConflict, "Bundle", reason).into())
                }
                false => Err(problems.into()),
            }
        }
        Err(error) => Err(error.into()),
    }
}

/// An entry's precondition on the stored resource: it has the `If-Match` version or, for a create,
/// does not exist yet.
struct ExpectedVersion {
    index: usize,
    owner: EntityId,
    key: ResourceKey,
    if_match: Option<u64>,
    creates: bool,
    digest: schema_types::ids::MessageDigest,
}

impl ExpectedVersion {
    fn of(planned: &PlannedWrite) -> Self {
        Self {
            index: planned.index,
            owner: planned
                .moved_from
                .as_ref()
                .map_or(&planned.owner, |former| &former.entity)
                .clone(),
            key: planned.write.key.clone(),
            if_match: planned.write.if_match,
            creates: planned.write.mode == WriteMode::Create,
            digest: planned.write.facts.digest,
        }
    }
}

/// Returns an error for each entry whose `ExpectedVersion` precondition is not met.
async fn conflicts(
    exchange: &Exchange,
    expected: Vec<ExpectedVersion>,
    reason: &str,
) -> Result<Vec<FhirError>, SubmitError> {
    let snapshot = exchange.gateway.runtime.snapshot().await?;
    let mut problems = Vec::new();
    for entry in expected {
        let ResourceKey { resource_type, id } = &entry.key;
        let found =
            actors_runtime::query::resource(&*snapshot, &entry.owner, resource_type, id, None);
        let found = found.await?;
        let version = found.as_ref().map_or(0, |stored| stored.meta.version);
        let is_other =
            found.is_some_and(|stored| !stored.meta.deleted && stored.meta.digest != entry.digest);
        if entry.if_match.is_some_and(|wanted| wanted != version) || (entry.creates && is_other) {
            let place = format!("Bundle.entry[{}]", entry.index);
            problems.push(FhirError::new(ErrorCode::FhirVersionConflict, &place, reason));
        }
    }
    Ok(problems)
}

/// Quarantines each entry that was rejected because of its content, as a bundle of its own.
async fn quarantine_rejected_entries(
    exchange: &Exchange,
    input: &BundleInput,
    plan: &BundlePlan,
    outcomes: &mut EntryOutcomes,
) -> Vec<u64> {
    let rejected = outcomes.rejected_entries();
    let mut kept = Vec::new();
    if rejected.is_empty() {
        return kept;
    }
    let body = input.to_json();
    let sent = entry_texts(&body);
    let type_code = match plan.kind {
        BundleKind::Transaction => "transaction",
        BundleKind::Batch => "batch",
        BundleKind::Collection => "collection",
    };
    for (index, error) in rejected {
        let alone =
            sent.get(index).and_then(|text| schema_budget::json::parse_unchecked(text).ok());
        let alone = alone.map(|mut entry| {
            // Use the resource with its references to other entries resolved, so that it is
            // self-contained.
            if let Some(resource) = entry_at(plan, index).and_then(|entry| entry.resource.as_ref())
            {
                entry["resource"] = resource.value().clone();
            }
            let mut bundle = json!({ "resourceType": "Bundle", "type": type_code });
            bundle["entry"] = Value::Array(vec![entry]);
            bundle.to_string()
        });
        // An entry that cannot be separated is quarantined with the entire bundle (LOSS-1).
        let alone = alone.as_ref().map_or(&body[..], String::as_bytes);
        let error = rejection::quarantine_entry(exchange, alone, error).await;
        kept.extend(error.quarantine);
        outcomes.record_rejection(index, error);
    }
    kept
}
