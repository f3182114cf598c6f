//! Erases the copies of a patient's data that remain readable after the patient's encryption key is
//! destroyed (KEY-1).
//!
//! Copies outside the record are located before the record is erased, while the patient's
//! identifiers are still available. They are removed only after the record is erased, because the
//! patient entity may reject the erasure. The list of copies is stored in between, so that a node
//! that stops can complete the erasure when it restarts.

mod quarantined;
mod subject;

use std::collections::BTreeSet;

use actors_core::ERASE;
use actors_patient::Patient;
use actors_runtime::SubmitError;
use actors_runtime::load::JournalReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::try_join_all;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_repository::erased::{self, CLOCK_MARGIN_MICROS};
use node_repository::linked_erasure as linked;
use node_repository::linked_erasure::Target;
use node_repository::linked_migration::{tenants, was_erased};
use schema_api::patient::UnreachedPlace;
use schema_types::audit::AuditAction;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

const PENDING: &str = "erasure-pending";

const SHARED_MESSAGES: (&str, &str) = (
    "message-archive",
    "archived messages that are also about other patients are kept; no interface returns them",
);
const SHARED_BINARIES: (&str, &str) =
    ("shared-resources", "these are also attached in another record; delete them if necessary");
const QUARANTINE: (&str, &str) = (
    "quarantine",
    "these items may be about the patient, but also or instead about another person; review them",
);
const EXPORTS: (&str, &str) = (
    "bulk-export",
    "the patient was removed from these exports, but not from files that were already downloaded",
);
const BACKUPS: (&str, &str) = (
    "backup",
    "shared resources or quarantined items were not encrypted with the patient's key; earlier \
     backups contain them until they are deleted",
);
const FAILED: (&str, &str) =
    ("store", "these could not be changed; the node tries again when it starts");
const NOT_SEARCHED: (&str, &str) = (
    "store",
    "shared resources and the quarantine were not searched, because the policies allow this \
     erasure only conditionally on the record's content",
);

/// One copy to remove.
#[derive(Serialize, Deserialize)]
enum Task {
    /// The stored results of `respond-async` requests and bulk exports.
    Answers,
    Resource(Target),
    Quarantined(quarantined::Item),
}

/// A `Task` as it is persisted, so that it can be resumed after a restart.
#[derive(Serialize, Deserialize)]
struct Pending {
    patient: String,
    at: Timestamp,
    task: Task,
}

/// The storage locations that may still contain the patient's data, each with the reason.
#[derive(Default)]
struct Report(Vec<UnreachedPlace>);

impl Report {
    fn add(&mut self, (place, reason): (&str, &str), items: Vec<String>) {
        match self.0.iter_mut().find(|one| one.reason == reason) {
            Some(known) => known.items.extend(items),
            None => {
                let (place, reason) = (place.to_owned(), reason.to_owned());
                self.0.push(UnreachedPlace { place, reason, items });
            }
        }
    }

    fn add_any(&mut self, place: (&str, &str), items: Vec<String>) {
        if !items.is_empty() {
            self.add(place, items);
        }
    }
}

/// The copies of a patient's data outside the patient's record.
pub(crate) struct Copies {
    gateway: Gateway,
    patient: EntityId,
    tasks: Vec<(Bytes, Task)>,
    report: Report,
}

impl Copies {
    /// Locates the copies and stores the list. Call this before the record is erased.
    pub(crate) async fn find(
        gateway: &Gateway,
        caller: &Caller,
        patient: &EntityId,
    ) -> Result<Self, ApiError> {
        let (mut tasks, mut report) = (vec![Task::Answers], Report::default());
        // The search is expensive, so skip it for a caller who will be denied.
        if gateway.is_allowed(caller, AuditAction::Delete, patient, ERASE) {
            tasks.extend(Box::pin(search(gateway, patient, &mut report)).await?);
        } else {
            report.add(NOT_SEARCHED, Vec::new());
        }
        let (attempt, at) = (gateway.fresh_id(), gateway.runtime.now());
        let (mut rows, mut keyed) = (Vec::new(), Vec::new());
        for (number, task) in (0..).zip(tasks) {
            let key = keys::index(PENDING, gateway.tenant.as_str()).text(&attempt);
            let key = key.unsigned(number).finish();
            let pending = Pending { patient: patient.key().to_owned(), at, task };
            rows.push(Mutation::set(
                key.clone(),
                serde_json::to_vec(&pending).map_err(corrupt_task_error)?,
            ));
            keyed.push((key, pending.task));
        }
        gateway.runtime.write_counts(rows).await?;
        Ok(Self { gateway: gateway.clone(), patient: patient.clone(), tasks: keyed, report })
    }

    /// Deletes the stored list of copies, because this request did not erase the record.
    pub(crate) async fn discard(&self) -> Result<(), SubmitError> {
        let rows = self.tasks.iter().map(|(key, _)| Mutation::clear(key.clone())).collect();
        self.gateway.runtime.write_counts(rows).await
    }

    /// Handles a duplicate erase request. A new record may exist by now, so only the tasks that the
    /// first request left unfinished are run.
    pub(crate) async fn complete_duplicate_request(self) -> Result<Vec<UnreachedPlace>, ApiError> {
        self.discard().await?;
        Box::pin(resume(&self.gateway)).await?;
        Ok(self.report.0)
    }

    /// Removes the copies of the erased record, and returns the locations that may still contain
    /// the patient's data.
    pub(crate) async fn remove(self) -> Vec<UnreachedPlace> {
        let Self { gateway, patient, tasks, mut report } = self;
        for (key, task) in tasks {
            let name = match &task {
                Task::Answers => "asynchronous responses and bulk exports".to_owned(),
                Task::Resource(one) => format!("{}/{}", one.key.resource_type, one.key.id),
                Task::Quarantined(item) => format!("quarantine item {}", item.id),
            };
            if let Err(error) = Box::pin(run(&gateway, &patient, key, task, &mut report)).await {
                report.add(FAILED, vec![format!("{name} ({})", error.code)]);
            }
        }
        report.0
    }
}

fn corrupt_task_error(_: serde_json::Error) -> SubmitError {
    SubmitError::Damaged { place: "pending erasure".to_owned() }
}

async fn search(
    gateway: &Gateway,
    patient: &EntityId,
    report: &mut Report,
) -> Result<Vec<Task>, ApiError> {
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let record = gateway.runtime.cached_state::<Patient>(&snapshot, patient).await?;
    let resources = Box::pin(linked::find(gateway, patient, &record.state)).await?;
    let items = Box::pin(quarantined::find(gateway, &snapshot, patient, &record.state)).await?;
    report.add_any(SHARED_BINARIES, resources.shared);
    report.add_any(QUARANTINE, items.uncertain);
    if resources.has_shared_message
        || has_shared_message(&snapshot, patient, &items.digests).await?
    {
        report.add(SHARED_MESSAGES, Vec::new());
    }
    let resources = resources.targets.into_iter().map(Task::Resource);
    Ok(resources.chain(items.hers.into_iter().map(Task::Quarantined)).collect())
}

/// Returns whether the record refers to a message that is archived under the store's encryption key
/// instead of the patient's. Messages in `removed` are ignored, because they are deleted with their
/// quarantine items.
async fn has_shared_message(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    removed: &BTreeSet<[u8; 32]>,
) -> Result<bool, SubmitError> {
    let mut reader = JournalReader::new(patient, 1);
    while let Some(page) = reader.next_page::<Patient>(snapshot).await? {
        let digests: BTreeSet<[u8; 32]> =
            page.iter().filter_map(|row| Some(row.record.message?.0)).collect();
        let rows: Vec<Bytes> =
            digests.difference(removed).map(|digest| keys::raw_chunk(digest, None, 0)).collect();
        let reads: Vec<_> = rows.iter().map(|row| snapshot.get(row)).collect();
        if try_join_all(reads).await?.iter().any(Option::is_some) {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn run(
    gateway: &Gateway,
    patient: &EntityId,
    key: Bytes,
    task: Task,
    report: &mut Report,
) -> Result<(), ApiError> {
    match task {
        Task::Answers => {
            erased::record_erasure_time(gateway, patient).await?;
            report.add_any(EXPORTS, node_fhir::bulk::erasure::erase(gateway, patient).await?);
        }
        Task::Resource(target) => {
            if !linked::erase(gateway, patient, &target).boxed().await? {
                report.add(SHARED_MESSAGES, Vec::new());
            }
            report.add(BACKUPS, Vec::new());
        }
        Task::Quarantined(item) => {
            node_gateway::quarantine::erase(gateway, item.id, item.keeps_bytes).await?;
            report.add(BACKUPS, Vec::new());
        }
    }
    Ok(gateway.runtime.write_counts(vec![Mutation::clear(key)]).await?)
}

/// Completes the erasures that were interrupted.
///
/// # Errors
/// Returns the first failure. The failed task remains stored.
pub async fn resume(site: &Gateway) -> Result<(), ApiError> {
    let snapshot = RenewedSnapshot::begin(&site.runtime).await?;
    let mut result = Ok(());
    for tenant in tenants(&snapshot, PENDING).await? {
        let gateway = site.of_tenant(&tenant);
        let range = KeyRange::prefix(&keys::index(PENDING, tenant.as_str()).finish());
        let mut next = Some(RangeQuery::forward(range, PAGE_ITEMS_MAX));
        while let Some(query) = next {
            let page = snapshot.range(query.clone()).await.map_err(SubmitError::from)?;
            next = query.after(&page);
            for (key, row) in page.items {
                let Pending { patient, at, task } =
                    serde_json::from_slice(&row).map_err(corrupt_task_error)?;
                let patient = gateway.patient(&patient);
                if was_erased(&snapshot, &patient, at).await? {
                    let mut report = Report::default();
                    result =
                        result.and(Box::pin(run(&gateway, &patient, key, task, &mut report)).await);
                } else if at.plus_micros(CLOCK_MARGIN_MICROS) < gateway.runtime.now() {
                    gateway.runtime.write_counts(vec![Mutation::clear(key)]).await?;
                }
            }
        }
    }
    result
}
