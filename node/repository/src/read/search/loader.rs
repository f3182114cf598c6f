//! Loads and caches resources for a search, limited to those that the caller may see. Returned
//! resources are audited by their owners, in `access`.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use actors_core::access::Facts;
use actors_core::purpose::WithheldData;
use actors_patient::state::has_person;
use actors_patient::{Patient, Withheld};
use actors_runtime::load::Loaded;
use actors_runtime::query;
use actors_runtime::resource_index::order as found_place;
use actors_runtime::time_index::Direction;
use actors_store::Snapshot;
use node_gateway::error::ApiError;
use node_gateway::identity::{self, Authorities, SourceCatalog};
use node_gateway::limits::MERGED_RECORDS_MAX;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_gateway::resource_index as owners;
use schema_fhir_r4::search::{
    IndexedResource, QueryValue, ReferenceValue, SearchValue, Token, index, parameter,
};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::patient::PatientState;
use schema_types::time::Timestamp;
use serde_json::Value;

use super::Searcher;
use super::stream::{Candidate, CandidateCheck};
use crate::limits::SEARCH_SCANNED_MAX;
use crate::read::patient_overlay::with_current_demographics;
use crate::read::scopes::Scopes;
use crate::read::{FoundResource, guard, last_recorded_at, person};
use crate::search_index::{localise_patient_reference, main_date, sort_key_ranges};
use crate::{reindex, stored};

/// A resource with its extracted search values.
pub struct FoundMatch {
    /// The resource as FHIR JSON.
    pub resource: Value,
    /// The extracted search values.
    pub indexed: IndexedResource,
    /// The entity that stores the resource.
    pub owner: EntityId,
    /// The version number.
    pub version: u64,
    /// The time at which the version was written.
    pub updated_at: Timestamp,
    /// The clinical date in the resource's stored metadata.
    dated: Option<Timestamp>,
}

impl FoundMatch {
    /// Creates a match for a resource that is only tested against conditions.
    pub(super) fn unversioned(
        resource: &Value,
        indexed: IndexedResource,
        owner: &EntityId,
    ) -> Self {
        let (resource, owner) = (resource.clone(), owner.clone());
        Self { resource, indexed, owner, version: 0, updated_at: Timestamp::MAX, dated: None }
    }

    /// Returns the type and id of the resource.
    pub fn key(&self) -> ResourceKey {
        let IndexedResource { resource_type, id, .. } = &self.indexed;
        ResourceKey { resource_type: resource_type.clone(), id: id.clone() }
    }
}

/// A patient record and the parts of it that are withheld from the caller.
struct VisiblePerson {
    record: Arc<Loaded<PatientState>>,
    withheld: Withheld,
}

type Found = Option<Arc<FoundMatch>>;

/// Reads resources for one search.
pub(crate) struct SearchLoader<'a> {
    pub(crate) searcher: &'a Searcher<'a>,
    pub(crate) snapshot: RenewedSnapshot,
    pub(super) authorities: Arc<SourceCatalog>,
    pub(super) scopes: Scopes,
    people: Mutex<BTreeMap<EntityId, Option<Arc<VisiblePerson>>>>,
    read: Mutex<BTreeMap<(String, String), Found>>,
    looked_at: AtomicUsize,
    /// The time range that every match's main date (the date parameter that orders its type) must
    /// overlap.
    pub(super) dates: (i64, i64),
    /// Whether the query includes a full-text search (`_text` or `_content`).
    pub(super) reads_texts: bool,
    /// Whether index rows that an earlier release omitted may still be missing.
    pub(super) is_reindexing: bool,
}

impl<'a> SearchLoader<'a> {
    pub(crate) async fn open(searcher: &'a Searcher<'a>) -> Result<Self, ApiError> {
        let gateway = searcher.gateway;
        let is_reindexing = !reindex::prepare_search(gateway).await?;
        Ok(Self {
            searcher,
            is_reindexing,
            snapshot: RenewedSnapshot::begin(&gateway.runtime).await?,
            authorities: identity::knowledge(gateway).await?,
            scopes: Scopes::of(gateway, searcher.writer.unwrap_or(searcher.caller)),
            people: Mutex::default(),
            read: Mutex::default(),
            looked_at: AtomicUsize::new(0),
            dates: (i64::MIN, i64::MAX),
            reads_texts: false,
        })
    }

    /// Returns whether the limit of scanned resources for one page has been reached.
    pub(super) fn is_scan_limit_reached(&self) -> bool {
        self.looked_at.load(Ordering::Relaxed) >= SEARCH_SCANNED_MAX
    }

    /// Loads the resource of a candidate, if the index row is valid for its current version.
    pub(super) async fn verify_candidate(&self, candidate: &Candidate) -> Result<Found, ApiError> {
        let found = self
            .load_from_owner(&candidate.owner, candidate.resource_type, candidate.id.as_str())
            .await?;
        Ok(found.filter(|one| is_index_row_current(one, candidate)))
    }

    /// Loads a resource by type and id, from whichever entity owns it.
    pub(super) async fn named(&self, resource_type: &str, id: &str) -> Result<Found, ApiError> {
        let (gateway, known) = (self.searcher.gateway, (resource_type.to_owned(), id.to_owned()));
        if let Some(found) = self.cached(&known) {
            return Ok(found);
        }
        owners::check_unshared(&self.snapshot, &gateway.tenant, (resource_type, id)).await?;
        let owner = owners::owner(&self.snapshot, &gateway.tenant, resource_type, id).await?;
        let owner = match owner {
            Some(owner) => owner.entity,
            None if resource_type == "Patient" => gateway.patient(id),
            None => return Ok(None),
        };
        self.load_from_owner(&owner, resource_type, id).await
    }

    fn cached(&self, known: &(String, String)) -> Option<Found> {
        self.read.lock().unwrap_or_else(PoisonError::into_inner).get(known).cloned()
    }

    pub(super) async fn load_from_owner(
        &self,
        owner: &EntityId,
        resource_type: &str,
        id: &str,
    ) -> Result<Found, ApiError> {
        let known = (resource_type.to_owned(), id.to_owned());
        // Lab results of different patients can share an id, so use a cached resource only if it
        // has the same owner.
        let is_theirs = |found: &Found| found.as_ref().is_none_or(|one| one.owner == *owner);
        if let Some(found) = self.cached(&known).filter(is_theirs) {
            return Ok(found);
        }
        self.looked_at.fetch_add(1, Ordering::Relaxed);
        let found = Box::pin(self.read(owner, resource_type, id)).await?;
        let found = self.in_scope(found).await?.map(Arc::new);
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        if read.len() >= SEARCH_SCANNED_MAX {
            read.pop_first();
        }
        read.insert(known, found.clone());
        Ok(found)
    }

    async fn read(
        &self,
        owner: &EntityId,
        resource_type: &str,
        id: &str,
    ) -> Result<Option<FoundMatch>, ApiError> {
        let key = ResourceKey { resource_type: resource_type.to_owned(), id: id.to_owned() };
        let who = match owner.kind() {
            EntityKind::Patient => match self.person(owner).await? {
                Some(who) if !who.withheld.hides(&key) => Some(who),
                Some(_) | None => return Ok(None),
            },
            EntityKind::Device | EntityKind::Facility if self.is_open(owner, resource_type) => None,
            EntityKind::Device | EntityKind::Facility => return Ok(None),
        };
        let stored = query::resource(&self.snapshot, owner, resource_type, id, None).await?;
        if let Some(stored) = stored {
            let Some(resource) = stored::to_client_json(&stored, owner)? else { return Ok(None) };
            let (mut version, updated_at) = (stored.meta.version, stored.meta.updated_at);
            let (gateway, caller) = (self.searcher.gateway, self.searcher.caller);
            let Some(mut resource) = guard::visible(gateway, caller, owner, &key, resource).await?
            else {
                return Ok(None);
            };
            if resource_type == "Patient" {
                // Apply newer demographics from other interfaces.
                let written = FoundResource { resource, version, updated_at };
                let rendered = with_current_demographics(
                    self.searcher.gateway,
                    &self.snapshot as &dyn Snapshot,
                    owner,
                    written,
                )
                .await?;
                (resource, version) = (rendered.resource, rendered.version);
            }
            let indexed = self.indexed(&resource, owner);
            let (owner, dated) = (owner.clone(), stored.meta.date);
            return Ok(Some(FoundMatch { resource, indexed, owner, version, updated_at, dated }));
        }
        // There is no stored Patient resource, but the patient may have been registered through
        // another interface. A patient who is known only from references is not returned here.
        let who = who.filter(|who| {
            let state = &who.record.state;
            let is_somebody = has_person(state) || !state.demographics.identifiers.is_empty();
            resource_type == "Patient" && id == owner.key() && is_somebody
        });
        let Some(who) = who else { return Ok(None) };
        let recorded_at = last_recorded_at(&self.snapshot, owner).await?;
        let rendered = person(
            id,
            &who.record.state,
            who.record.sequence,
            recorded_at,
            &self.authorities.authorities,
        );
        let indexed = self.indexed(&rendered.resource, owner);
        let (resource, version, updated_at) =
            (rendered.resource, rendered.version, rendered.updated_at);
        let owner = owner.clone();
        Ok(Some(FoundMatch { resource, indexed, owner, version, updated_at, dated: None }))
    }

    /// Returns whether the caller may read a device's or facility's resources of a type. This is
    /// checked while loading, so that the total does not count resources that are later omitted
    /// from the entries. The entity's state need not be loaded, because the policy inputs follow
    /// from the entity id alone.
    fn is_open(&self, owner: &EntityId, resource_type: &str) -> bool {
        let Searcher { gateway, caller, .. } = self.searcher;
        let is_facility = owner.kind() == EntityKind::Facility;
        let facilities = Vec::from_iter(is_facility.then(|| owner.key().to_owned()));
        let operation = format!("fhir-search {resource_type}");
        gateway.runtime.may_read_by_facts(
            caller.access_request(),
            owner,
            Facts { facilities, ..Facts::default() },
            &operation,
        )
    }

    /// Returns a patient's record if the caller may find the patient. The check precedes matching,
    /// because a match on a name would disclose that name.
    async fn person(&self, patient: &EntityId) -> Result<Option<Arc<VisiblePerson>>, ApiError> {
        let known = || {
            let people = self.people.lock().unwrap_or_else(PoisonError::into_inner);
            people.get(patient).cloned()
        };
        if let Some(who) = known() {
            return Ok(who);
        }
        let Searcher { gateway, caller, .. } = self.searcher;
        let (runtime, requester) = (&gateway.runtime, caller.access_request());
        let record = runtime.cached_state::<Patient>(&self.snapshot, patient).await?;
        let who = runtime.may_find::<Patient>(requester, patient, &record.state).then(|| {
            let labels =
                runtime.withheld_labels::<Patient>(caller.access_request(), patient, &record.state);
            let withheld = Withheld::of(&record.state, &labels);
            Arc::new(VisiblePerson { record: Arc::clone(&record), withheld })
        });
        let mut people = self.people.lock().unwrap_or_else(PoisonError::into_inner);
        if people.len() >= SEARCH_SCANNED_MAX {
            people.pop_first();
        }
        people.insert(patient.clone(), who.clone());
        Ok(who)
    }

    /// Returns the records that were merged into a patient's record.
    pub(super) async fn retired_into(&self, patient: &EntityId) -> Result<Vec<EntityId>, ApiError> {
        let who = self.person(patient).await?;
        Ok(who.map_or_else(Vec::new, |who| who.record.state.links.keys().cloned().collect()))
    }

    /// Returns the search values that match references to a resource. For a patient, they also
    /// cover the records merged into it.
    pub(super) async fn references_to(
        &self,
        found: &FoundMatch,
    ) -> Result<Vec<QueryValue>, ApiError> {
        let key = found.key();
        let mut ids = vec![key.id.clone()];
        if key.resource_type == "Patient" {
            let merged = super::normalise::records_of(self, &key.id).await?;
            ids.extend(merged.into_iter().filter(|id| *id != key.id));
        }
        let reference = |id| super::reference_to(&ResourceKey { id, ..key.clone() });
        Ok(ids.into_iter().map(reference).collect())
    }

    /// Loads the target of a reference. For a patient, also loads the records it was merged into.
    pub(super) async fn referred_to(
        &self,
        resource_type: &str,
        id: &str,
    ) -> Result<Vec<Arc<FoundMatch>>, ApiError> {
        let mut found = Vec::from_iter(self.named(resource_type, id).await?);
        if resource_type != "Patient" {
            return Ok(found);
        }
        let mut record = self.searcher.gateway.patient(id);
        for _ in 0..MERGED_RECORDS_MAX {
            let who = self.person(&record).await?;
            let Some((survivor, _)) = who.and_then(|who| who.record.state.merged_into.clone())
            else {
                return Ok(found);
            };
            found.extend(self.named(resource_type, survivor.key()).await?);
            record = survivor;
        }
        Err(super::too_many())
    }

    /// Creates a match for a resource that is derived rather than stored.
    pub(super) fn derived(&self, resource: Value, owner: EntityId, at: Timestamp) -> FoundMatch {
        let indexed = self.indexed(&resource, &owner);
        FoundMatch { resource, indexed, owner, version: 1, updated_at: at, dated: None }
    }

    /// Extracts the search values of a resource that this caller may match on.
    fn indexed(&self, resource: &Value, owner: &EntityId) -> IndexedResource {
        let mut indexed =
            index_of(resource, owner, self.searcher.base_url, self.reads_texts, &self.authorities);
        let is_nameless =
            WithheldData::of(&self.searcher.caller.purpose) == Some(WithheldData::Identity);
        if is_nameless && indexed.resource_type == "Patient" {
            indexed.values.clear();
        }
        indexed
    }
}

/// Extracts the search values of a resource, with one canonical name for each assigning authority.
pub(super) fn index_of(
    resource: &Value,
    owner: &EntityId,
    base_url: &str,
    reads_texts: bool,
    known: &SourceCatalog,
) -> IndexedResource {
    let mut indexed = index(resource).relative_to_server(base_url);
    if reads_texts {
        indexed.add_texts(resource);
    }
    let known = &known.authorities;
    for (code, value) in &mut indexed.values {
        match value {
            SearchValue::Token(token) if *code == "identifier" => normalise_system(known, token),
            SearchValue::Reference(to) => {
                localise_patient_reference(to);
                to.identifier.iter_mut().for_each(|one| normalise_system(known, one));
            }
            SearchValue::Token(_)
            | SearchValue::Number(_)
            | SearchValue::Date(_)
            | SearchValue::String(_)
            | SearchValue::Quantity(_)
            | SearchValue::Uri(_)
            | SearchValue::Composite(_) => {}
        }
    }
    if owner.kind() == EntityKind::Patient && indexed.resource_type != "Patient" {
        add_owner(&mut indexed, owner);
    }
    indexed
}

/// Adds a reference to the owning patient's local id to the search values. The resource itself may
/// identify its patient by identifier, by another server's id or as a contained Patient.
fn add_owner(indexed: &mut IndexedResource, owner: &EntityId) {
    const SUBJECTS: [&str; 3] = ["patient", "subject", "beneficiary"];
    let to = ReferenceValue {
        resource_type: "Patient".to_owned(),
        id: owner.key().to_owned(),
        ..ReferenceValue::default()
    };
    for code in SUBJECTS {
        let is_said = indexed.of(code).any(|value| *value == SearchValue::Reference(to.clone()));
        if !is_said && parameter(&indexed.resource_type, code).is_some() {
            indexed.values.push((code, SearchValue::Reference(to.clone())));
        }
    }
}

fn normalise_system(known: &Authorities, token: &mut Token) {
    token.system = known.canonical_name(&token.system);
}

fn is_index_row_current(found: &FoundMatch, candidate: &Candidate) -> bool {
    let at = candidate.place.0;
    match candidate.proof {
        CandidateCheck::Nothing => true,
        CandidateCheck::First { by, reaches: (from, to), direction } => {
            let own = sort_key_ranges(&found.indexed, by).into_iter();
            let own = own.filter(|(begin, end)| *begin < to && *end > from);
            let own = own.map(|(begin, _)| found_place(begin));
            let first = if direction == Direction::Back { own.max() } else { own.min() };
            first == Some(at)
        }
        CandidateCheck::Version(version) => found.version == version,
        CandidateCheck::StoredThen => found.updated_at.unix_micros() == at,
        CandidateCheck::Recorded(recorded_at) => {
            let happened_at = found.dated.unwrap_or(found.updated_at);
            happened_at.unix_micros() == at && found.updated_at == recorded_at
        }
        CandidateCheck::Undated(version) => {
            let is_dated = main_date(&found.indexed.resource_type)
                .is_some_and(|code| found.indexed.of(code).next().is_some());
            found.version == version && !is_dated
        }
    }
}

impl std::fmt::Debug for FoundMatch {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("FoundMatch")
    }
}
