//! Reconciles the search index: every resource in a journal has its rows, and every row belongs to
//! a resource.
//!
//! The scan renews its snapshot as needed, so the differences it finds are only suspected. Each is
//! checked again at a single fresh snapshot, and repaired in a transaction that conflicts with any
//! later change to the rows or to the owner's resources.

use std::collections::{BTreeMap, BTreeSet};

use actors_core::Entity;
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_runtime::load::JournalReader;
use actors_runtime::scan::{self, Journals, SearchRow};
use actors_runtime::{Host as _, SubmitError, entity_ref, query};
use actors_store::keys::{self, Family};
use actors_store::{CommitRequest, KeyRange, RangeQuery, Snapshot};
use futures::future::BoxFuture;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::limits::{RECONCILE_ATTEMPTS_MAX, RECONCILE_ROWS_AT_ONCE};
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::clinical::{ResourceKey, ResourceMeta};
use schema_types::device::DeviceEvent;
use schema_types::error_code::ErrorCode;
use schema_types::facility::FacilityEvent;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_types::patient::PatientEvent;

use super::expected_rows::{Subject, key_of, owning_type};
use super::{Check, Findings, Kind};
use crate::reindex;

/// The check of the search index of all tenants.
pub(super) struct SearchIndex(pub(super) Gateway);

impl Check for SearchIndex {
    fn component(&self) -> &'static str {
        "search-index"
    }

    fn run<'a>(
        &'a self,
        repair: bool,
        findings: &'a Findings,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async move {
            let gateway = &self.0;
            // Each call waits only a limited time for the backfill of data from earlier releases,
            // so retry until the index is complete.
            while let Err(error) = Box::pin(reindex::require_complete_index(gateway)).await {
                if error.code != ErrorCode::Overloaded || gateway.runtime.is_ending() {
                    return Err(error);
                }
                let pause = std::time::Duration::from_millis(error.retry_after_ms.unwrap_or(0));
                tokio::time::sleep(pause).await;
            }
            let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
            Ok(Box::pin(Scan { gateway, snapshot, repair, findings }.all()).await?)
        })
    }
}

struct Scan<'a> {
    gateway: &'a Gateway,
    snapshot: RenewedSnapshot,
    repair: bool,
    findings: &'a Findings,
}

impl Scan<'_> {
    async fn all(&self) -> Result<(), SubmitError> {
        let (mut journals, mut tenants) = (Journals::default(), BTreeSet::new());
        while let Some((owner, _)) = journals.next(&self.snapshot).await? {
            match Box::pin(self.entity(&owner)).await {
                Err(SubmitError::Damaged { place }) => {
                    let snapshot = self.gateway.runtime.snapshot().await?;
                    // An erasure in progress also looks like corruption, so report the record only
                    // if its journal still exists.
                    if scan::has_journal(&*snapshot, &owner).await? {
                        let object = format!("{} record: {place}", owner.kind().name());
                        self.findings.add(Kind::Corrupt, &object, 1, false);
                    }
                }
                checked => checked?,
            }
            tenants.insert(owner.tenant().clone());
            self.pause().await?;
        }
        tenants.insert(self.gateway.tenant.clone());
        // The rows of a corrupt record may look like orphans, and must not be removed.
        let is_intact =
            self.findings.report().differences.iter().all(|one| one.repaired == one.count);
        for tenant in tenants {
            Box::pin(self.orphans(&tenant, is_intact)).await?;
        }
        Ok(())
    }

    /// Lets other tasks run, and ends the scan when the node stops.
    async fn pause(&self) -> Result<(), SubmitError> {
        tokio::task::yield_now().await;
        if self.gateway.runtime.is_ending() { Err(SubmitError::ShuttingDown) } else { Ok(()) }
    }

    async fn entity(&self, owner: &EntityId) -> Result<(), SubmitError> {
        match owner.kind() {
            EntityKind::Patient => self.patient(owner).await?,
            EntityKind::Device => {
                self.journal::<Device>(owner, |event| {
                    if let DeviceEvent::ResourceStored { meta } = event { Some(meta) } else { None }
                })
                .await?;
            }
            EntityKind::Facility => {
                self.journal::<Facility>(owner, |event| {
                    if let FacilityEvent::ResourceStored { meta } = event {
                        Some(meta)
                    } else {
                        None
                    }
                })
                .await?;
            }
        }
        self.resources(owner).await
    }

    async fn patient(&self, patient: &EntityId) -> Result<(), SubmitError> {
        let mut reader = JournalReader::new(patient, 1);
        while let Some(rows) = reader.next_page::<Patient>(&self.snapshot).await? {
            // Only the last event of an observation is certain to have index rows.
            let mut observations = BTreeMap::new();
            for row in &rows {
                for event in &row.events {
                    if let PatientEvent::ResourceStored { meta } = event {
                        self.version(patient, meta).await?;
                    } else if let PatientEvent::ObservationRecorded {
                        observation,
                        recorded_at,
                        as_resource: true,
                        ..
                    } = event
                    {
                        let position = (*recorded_at, row.record.sequence);
                        observations.insert(&observation.id, (&**observation, position));
                    }
                }
            }
            for (observation, position) in observations.into_values() {
                self.check(patient, Subject::Observation(patient, observation, position)).await?;
            }
            self.pause().await?;
        }
        self.check(patient, Subject::Person(self.gateway, patient)).await
    }

    async fn journal<E: Entity>(
        &self,
        owner: &EntityId,
        stored: fn(&E::Event) -> Option<&ResourceMeta>,
    ) -> Result<(), SubmitError> {
        let mut reader = JournalReader::new(owner, 1);
        loop {
            let page = reader.next_page::<E>(&self.snapshot).await?;
            let Some(versions) = page.map(|rows| {
                let events = rows.iter().flat_map(|row| &row.events);
                events.filter_map(stored).cloned().collect::<Vec<_>>()
            }) else {
                return Ok(());
            };
            for meta in &versions {
                self.version(owner, meta).await?;
            }
            self.pause().await?;
        }
    }

    /// Checks that a resource version in the journal has its body.
    async fn version(&self, owner: &EntityId, meta: &ResourceMeta) -> Result<(), SubmitError> {
        let ResourceKey { resource_type, id } = &meta.key;
        let key = keys::resource(entity_ref(owner), resource_type, id, meta.version);
        if self.snapshot.get(&key).await?.is_none()
            && scan::has_journal(&self.snapshot, owner).await?
        {
            self.findings.add(Kind::Corrupt, &format!("{resource_type} body"), 1, false);
        }
        Ok(())
    }

    /// Checks the rows of every resource that an entity stores.
    async fn resources(&self, owner: &EntityId) -> Result<(), SubmitError> {
        let mut rest = keys::entity_range(Family::Resource, entity_ref(owner));
        loop {
            let rows = RangeQuery::forward(rest.clone(), 1).read(&self.snapshot).await?;
            let Some((key, _)) = rows.first() else { return Ok(()) };
            let parsed = keys::open(Family::Resource, key).and_then(|mut reader| {
                keys::read_entity(&mut reader)?;
                Ok(ResourceKey { resource_type: reader.text()?, id: reader.text()? })
            });
            let key =
                parsed.map_err(|_| SubmitError::Damaged { place: "resource key".to_owned() })?;
            rest.begin =
                keys::resource_versions(entity_ref(owner), &key.resource_type, &key.id).end;
            self.check(owner, Subject::Resource(owner, &key)).await?;
            self.pause().await?;
        }
    }

    /// Checks that every row of a tenant's index belongs to a resource.
    async fn orphans(&self, tenant: &TenantId, may_repair: bool) -> Result<(), SubmitError> {
        let mut query = Some(RangeQuery::forward(SearchRow::range(tenant), RECONCILE_ROWS_AT_ONCE));
        // Rows are ordered by type and parameter, so the type of the previous row usually matches.
        let mut likely = Vec::new();
        while let Some(current) = query {
            let page = self.snapshot.range(current.clone()).await?;
            query = current.after(&page);
            for (key, _) in &page.items {
                let checked = async {
                    let row = SearchRow::parse(tenant, key)?;
                    if owning_type(&self.snapshot, &row, &likely).await?.is_some() {
                        return Ok(());
                    }
                    let types = query::types_of_entity(&self.snapshot, &row.owner).await?;
                    likely = owning_type(&self.snapshot, &row, &types).await?.into_iter().collect();
                    match likely.is_empty() {
                        true => {
                            self.confirm(&row.owner, &Subject::Row(key, &row), may_repair).await
                        }
                        false => Ok(()),
                    }
                };
                match Box::pin(checked).await {
                    Err(SubmitError::Damaged { place }) => {
                        self.findings.add(Kind::Corrupt, &place, 1, false);
                    }
                    checked => checked?,
                }
            }
            self.pause().await?;
        }
        Ok(())
    }

    async fn check(&self, owner: &EntityId, subject: Subject<'_>) -> Result<(), SubmitError> {
        let outcome = Box::pin(subject.compare(&self.snapshot)).await?;
        self.findings.checked(outcome.checked);
        if outcome.repairs.is_empty() {
            return Ok(());
        }
        Box::pin(self.confirm(owner, &subject, true)).await
    }

    /// Compares a subject at one snapshot, and reports and repairs its differences.
    async fn confirm(
        &self,
        owner: &EntityId,
        subject: &Subject<'_>,
        may_repair: bool,
    ) -> Result<(), SubmitError> {
        let mut attempt = 1;
        loop {
            match self.try_confirm(owner, subject, self.repair && may_repair).await {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(error) if error.is_transient() && attempt < RECONCILE_ATTEMPTS_MAX => {
                    attempt += 1;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Makes one attempt to compare and repair a subject. Returns `false` if repairs remain,
    /// because one transaction repairs only a limited number of rows.
    async fn try_confirm(
        &self,
        owner: &EntityId,
        subject: &Subject<'_>,
        repair: bool,
    ) -> Result<bool, SubmitError> {
        let snapshot = self.gateway.runtime.snapshot().await?;
        let mut repairs = Box::pin(subject.compare(&*snapshot)).await?.repairs;
        let is_done = !repair || repairs.len() <= RECONCILE_ROWS_AT_ONCE;
        if repair && !repairs.is_empty() {
            repairs.truncate(RECONCILE_ROWS_AT_ONCE);
            let mutations: Vec<_> = repairs.iter().map(|(_, mutation)| mutation.clone()).collect();
            let rows = mutations.iter().filter_map(key_of).map(|key| KeyRange::single(&key));
            let resources = keys::entity_range(Family::Resource, entity_ref(owner));
            let request = CommitRequest {
                read_version: snapshot.version(),
                read_conflicts: rows.chain([resources]).collect(),
                mutations,
                ..CommitRequest::default()
            };
            self.gateway.runtime.store().commit(request).await?;
        }
        for (kind, _) in repairs {
            self.findings.add(kind, subject.object(), 1, repair);
        }
        Ok(is_done)
    }
}
