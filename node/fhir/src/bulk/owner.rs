//! Reads the resources of one owning entity as of the export's transaction time, restricted to what
//! the caller may see. The patient's consents and the policies that apply are those in force at the
//! time of the read.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_core::{AuditDescription, Rejection};
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::{Patient, Withheld};
use actors_runtime::query::ResourcesAsOf;
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::identity::{self, SourceCatalog};
use node_gateway::resource_index;
use node_repository::read::scopes::{SEARCH, Scopes};
use node_repository::read::{self, guard};
use node_repository::stored;
use schema_types::audit::AuditAction;
use schema_types::clinical::{ResourceKey, ResourceMeta};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::patient::{PatientState, Registration};
use schema_types::time::Timestamp;
use schema_wire::journal::StoredResource;
use serde_json::Value;

use super::elements::Elements;
use super::filters::{self, Filters};
use super::job::{DELETED, ExportJob};

/// An export with the caller who performs it.
pub(super) struct Exporter {
    pub(super) gateway: Gateway,
    pub(super) caller: Caller,
    pub(super) job: ExportJob,
    pub(super) filters: Filters,
    scopes: Scopes,
    pub(super) elements: Elements,
    /// The registered assigning authorities.
    pub(super) known: Arc<SourceCatalog>,
}

/// A resource to export.
pub(super) enum Exported {
    /// A stored resource.
    Stored(Box<StoredResource>),
    /// A Patient resource generated for a patient who was not written through FHIR.
    Person(Value),
}

enum OwnerState {
    Patient(Box<PatientState>),
    Device(Box<<Device as actors_core::Entity>::State>),
    Facility(Box<<Facility as actors_core::Entity>::State>),
}

/// Reads the resources of one owner.
pub(super) struct OwnerReader {
    pub(super) owner: EntityId,
    state: OwnerState,
    withheld: Withheld,
    /// Cached access decisions, by resource type.
    allowed: BTreeMap<String, bool>,
    rows: ResourcesAsOf,
    /// Whether the owner's Patient resource has yet to be returned. It has no row unless it was
    /// written through FHIR.
    awaits_person: bool,
}

impl Exporter {
    /// Creates an exporter with the caller's permissions and the purpose of use of the kick-off
    /// request.
    ///
    /// # Errors
    /// Returns [`ApiError`] if the store cannot be read.
    pub(super) async fn new(
        gateway: &Gateway,
        caller: &Caller,
        job: ExportJob,
    ) -> Result<Self, ApiError> {
        let authority = super::scoped::authority(gateway, caller, &job).await?;
        // Clear the page view, so that each patient is checked again even if the caller already has
        // a console page open for that patient.
        let caller =
            Caller { purpose: job.purpose.clone(), authority, view: None, ..caller.clone() };
        Ok(Self {
            gateway: gateway.clone(),
            scopes: Scopes::of(gateway, &caller),
            caller,
            filters: filters::read(&job.request.filters)?,
            elements: Elements::read(&job.request.elements),
            known: identity::knowledge(gateway).await?,
            job,
        })
    }

    /// Opens a reader for an owner. Returns `None` if the owner no longer has any data.
    pub(super) async fn open(
        &self,
        snapshot: &dyn Snapshot,
        owner: &EntityId,
        resource_type: Option<&str>,
    ) -> Result<Option<OwnerReader>, SubmitError> {
        let mut withheld = Withheld::default();
        let state = match owner.kind() {
            EntityKind::Patient => {
                let state = load::load::<Patient>(snapshot, owner).await?.state;
                if state.registration == Registration::Unknown && state.resources.is_empty() {
                    return Ok(None);
                }
                let runtime = &self.gateway.runtime;
                let requester = self.caller.access_request();
                let labels = runtime.withheld_labels::<Patient>(requester, owner, &state);
                withheld = Withheld::of(&state, &labels);
                OwnerState::Patient(Box::new(state))
            }
            EntityKind::Device => {
                OwnerState::Device(Box::new(load::load::<Device>(snapshot, owner).await?.state))
            }
            EntityKind::Facility => {
                OwnerState::Facility(Box::new(load::load::<Facility>(snapshot, owner).await?.state))
            }
        };
        let is_patient = owner.kind() == EntityKind::Patient;
        Ok(Some(OwnerReader {
            owner: owner.clone(),
            state,
            withheld,
            allowed: BTreeMap::new(),
            rows: ResourcesAsOf::new(owner, resource_type, self.job.at()),
            awaits_person: is_patient && resource_type.is_none_or(|of| of == "Patient"),
        }))
    }

    /// Returns whether a version is exported. A deletion is not exported if the resource only moved
    /// to another record.
    async fn is_exported_version(
        &self,
        snapshot: &dyn Snapshot,
        owner: &EntityId,
        meta: &ResourceMeta,
    ) -> Result<bool, SubmitError> {
        if !meta.deleted {
            return Ok(true);
        }
        let (ResourceKey { resource_type, id }, tenant) = (&meta.key, &self.gateway.tenant);
        let kept = resource_index::owner(snapshot, tenant, resource_type, id).await?;
        Ok(kept.is_none_or(|kept| kept.entity == *owner))
    }

    /// Returns the resource as it is exported, or `None` if a filter excludes it.
    ///
    /// # Errors
    /// Returns [`SubmitError::Damaged`] if the stored body is not a resource.
    pub(super) fn to_export_resource(
        &self,
        exported: &Exported,
        owner: &EntityId,
    ) -> Result<Option<Value>, SubmitError> {
        let rendered = match exported {
            Exported::Stored(one) => stored::to_client_json(one, owner)?,
            Exported::Person(person) => Some(person.clone()),
        };
        let is_wanted = |resource: &Value| {
            self.filters
                .matches_resource(resource["resourceType"].as_str().unwrap_or_default(), resource)
        };
        let rendered = rendered.filter(is_wanted);
        let purpose = &self.caller.purpose;
        let rendered = rendered.map(|resource| stored::for_purpose(resource, purpose));
        Ok(rendered.map(|resource| self.elements.of(resource)))
    }
}

impl Exported {
    /// Returns the type under which the resource is counted.
    pub(super) fn resource_type(&self) -> &str {
        match self {
            Self::Stored(one) if one.meta.deleted => DELETED,
            Self::Stored(one) => &one.meta.key.resource_type,
            Self::Person(_) => "Patient",
        }
    }
}

impl OwnerReader {
    /// Returns the next requested resources that the caller may see, or `None` at the end.
    pub(super) async fn next_page(
        &mut self,
        exporter: &Exporter,
        snapshot: &dyn Snapshot,
    ) -> Result<Option<Vec<Exported>>, SubmitError> {
        let Some(page) = self.rows.next_page(snapshot).await? else {
            let person = self.person(exporter, snapshot).await?;
            return Ok(person.map(|person| vec![person]));
        };
        let mut found = Vec::with_capacity(page.len());
        for stored in page {
            let ResourceKey { resource_type, id } = &stored.meta.key;
            self.awaits_person &= !(resource_type == "Patient" && id == self.owner.key());
            if self.is_wanted(exporter, &stored.meta)
                && exporter.is_exported_version(snapshot, &self.owner, &stored.meta).await?
                && exporter
                    .scopes
                    .permits_stored(&self.owner, &stored, SEARCH)
                    .await
                    .map_err(failure)?
            {
                let (gateway, caller) = (&exporter.gateway, &exporter.caller);
                let stored = guard::disclose_stored(gateway, caller, &self.owner, stored).await?;
                found.extend(stored.map(|stored| Exported::Stored(Box::new(stored))));
            }
        }
        Ok(Some(found))
    }

    fn is_wanted(&mut self, exporter: &Exporter, meta: &ResourceMeta) -> bool {
        let request = &exporter.job.request;
        // Deletions are exported only with `_since`, because the client of a full export has no
        // earlier copy to delete them from.
        (!meta.deleted || request.since.is_some())
            && request.wants(&meta.key.resource_type)
            && request.is_since(meta.updated_at)
            && !self.withheld.hides(&meta.key)
            && exporter.scopes.allows_type(&meta.key.resource_type, SEARCH)
            && self.may_see(exporter, &meta.key.resource_type)
    }

    fn may_see(&mut self, exporter: &Exporter, resource_type: &str) -> bool {
        if let Some(is_allowed) = self.allowed.get(resource_type) {
            return *is_allowed;
        }
        let (runtime, requester) = (&exporter.gateway.runtime, exporter.caller.access_request());
        let (owner, of) = (&self.owner, resource_type);
        let operation = format!("fhir-search {of}");
        let is_allowed = match &self.state {
            OwnerState::Patient(state) => {
                runtime.may_read::<Patient>(requester, owner, state, &operation)
            }
            OwnerState::Device(state) => {
                runtime.may_read::<Device>(requester, owner, state, &operation)
            }
            OwnerState::Facility(state) => {
                runtime.may_read::<Facility>(requester, owner, state, &operation)
            }
        };
        self.allowed.insert(of.to_owned(), is_allowed);
        is_allowed
    }

    /// Generates the Patient resource of a patient who was not written through FHIR.
    async fn person(
        &mut self,
        exporter: &Exporter,
        snapshot: &dyn Snapshot,
    ) -> Result<Option<Exported>, SubmitError> {
        let request = &exporter.job.request;
        let key =
            ResourceKey { resource_type: "Patient".to_owned(), id: self.owner.key().to_owned() };
        let is_wanted = std::mem::take(&mut self.awaits_person)
            && request.wants("Patient")
            && !self.withheld.hides(&key)
            && self.may_see(exporter, "Patient");
        if !is_wanted {
            return Ok(None);
        }
        let then = load::load_as_of::<Patient>(snapshot, &self.owner, exporter.job.at()).await?;
        if then.state.registration == Registration::Unknown {
            return Ok(None);
        }
        let known = &exporter.known.authorities;
        let learned_at =
            read::last_recorded_at(snapshot, &self.owner).await?.min(exporter.job.at());
        let person = read::person(self.owner.key(), &then.state, then.sequence, learned_at, known);
        let is_new = request.is_since(person.updated_at);
        let in_scope = exporter.scopes.permits(&self.owner, &person.resource, SEARCH).await;
        Ok((is_new && in_scope.map_err(failure)?).then_some(Exported::Person(person.resource)))
    }
}

impl OwnerReader {
    /// Takes the latest metadata of all resources written through FHIR out of the owner's state, so
    /// that they can be counted without being read. Returns `None` if any of them is newer than the
    /// export or could be hidden from the caller. No access decision depends on this metadata.
    fn take_resource_metadata(
        &mut self,
        at: Timestamp,
    ) -> Option<BTreeMap<ResourceKey, ResourceMeta>> {
        let known = match &mut self.state {
            OwnerState::Patient(state) => &mut state.resources,
            OwnerState::Device(state) => &mut state.resources,
            OwnerState::Facility(state) => &mut state.resources,
        };
        let is_plain = |meta: &ResourceMeta| {
            meta.updated_at <= at
                && !guard::can_hide(&self.owner, &self.withheld, &meta.key.resource_type)
        };
        known.values().all(is_plain).then(|| std::mem::take(known))
    }
}

/// Converts an error from a scope filter to the error that the export reports.
fn failure(error: ApiError) -> SubmitError {
    if error.is_transient() {
        return SubmitError::OutcomeUnknown;
    }
    let note = AuditDescription::new(AuditAction::Read, super::work::OPERATION);
    SubmitError::Rejected(Rejection::denied(error.code, error.message, note))
}

/// Resource counts by type.
#[derive(Default)]
struct Counts(BTreeMap<String, u64>);

impl Counts {
    fn add(&mut self, resource_type: &str) {
        match self.0.get_mut(resource_type) {
            Some(count) => *count += 1,
            None => drop(self.0.insert(resource_type.to_owned(), 1)),
        }
    }
}

impl Exporter {
    /// Counts the exported resources of an owner by type.
    pub(super) async fn count(&self, owner: &EntityId) -> Result<Vec<(String, u64)>, SubmitError> {
        let mut snapshot = self.gateway.runtime.snapshot().await?;
        let mut counts = Counts::default();
        let Some(mut reader) = self.open(&*snapshot, owner, None).await? else {
            return Ok(Vec::new());
        };
        let is_by_type = self.filters.is_empty() && self.scopes.is_by_type();
        let known = if is_by_type { reader.take_resource_metadata(self.job.at()) } else { None };
        if let Some(known) = &known {
            let person = ("Patient", owner.key());
            for (key, meta) in known {
                reader.awaits_person &= (key.resource_type.as_str(), key.id.as_str()) != person;
                let is_wanted = reader.is_wanted(self, meta);
                if is_wanted && self.is_exported_version(&*snapshot, owner, meta).await? {
                    counts.add(if meta.deleted { DELETED } else { &key.resource_type });
                }
            }
            reader.rows = ResourcesAsOf::journal_only(owner, self.job.at());
        }
        let is_counted = |one: &Exported| match (one, &known) {
            (Exported::Stored(one), Some(known)) => known.contains_key(&one.meta.key),
            (Exported::Stored(_) | Exported::Person(_), _) => false,
        };
        while let Some(page) = reader.next_page(self, &*snapshot).await? {
            for one in page.iter().filter(|one| !is_counted(one)) {
                let of = one.resource_type();
                if !self.filters.has(of) || self.to_export_resource(one, owner)?.is_some() {
                    counts.add(of);
                }
            }
            // Snapshots expire within seconds, so a long record is read from several.
            snapshot = self.gateway.runtime.snapshot().await?;
            tokio::task::yield_now().await;
        }
        Ok(counts.0.into_iter().collect())
    }
}
