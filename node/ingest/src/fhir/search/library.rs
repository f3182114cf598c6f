//! Resources as a search sees them: read once, and only those that who asks may know of. What is
//! shown is audited by who keeps it, in `access`.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use actors_core::access::Facts;
use actors_core::purpose::Needless;
use actors_patient::state::has_person;
use actors_patient::{Patient, Withheld};
use actors_runtime::found::order as found_place;
use actors_runtime::load::Loaded;
use actors_runtime::moments::Direction;
use actors_runtime::query;
use actors_store::Snapshot;
use schema_r4::search::{
    IndexedResource, ReferenceValue, SearchValue, Token, Wanted, index, parameter,
};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::patient::PatientState;
use schema_types::time::Timestamp;
use serde_json::Value;

use super::Searcher;
use super::stream::{Candidate, Proof};
use crate::error::ApiError;
use crate::fhir::found::{kept_here, main_date, places};
use crate::fhir::person_news::as_known;
use crate::fhir::read::{FoundResource, learned_at, person};
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::fhir::scopes::Scopes;
use crate::fhir::{guard, index as owners, older, stored};
use crate::http::limits::{JOINED_RECORDS_MAX, SEARCH_LOOKED_AT_MAX};
use crate::identity::{Authorities, Knowledge};

/// A resource with what it is found by.
pub(crate) struct FoundMatch {
    pub(crate) resource: Value,
    pub(crate) indexed: IndexedResource,
    pub(crate) owner: EntityId,
    pub(crate) version: u64,
    pub(crate) updated_at: Timestamp,
    /// The clinical date that the store knows of it.
    dated: Option<Timestamp>,
}

impl FoundMatch {
    /// A resource that is only tested against conditions.
    pub(super) fn unversioned(
        resource: &Value,
        indexed: IndexedResource,
        owner: &EntityId,
    ) -> Self {
        let (resource, owner) = (resource.clone(), owner.clone());
        Self { resource, indexed, owner, version: 0, updated_at: Timestamp::MAX, dated: None }
    }

    pub(crate) fn key(&self) -> ResourceKey {
        let IndexedResource { resource_type, id, .. } = &self.indexed;
        ResourceKey { resource_type: resource_type.clone(), id: id.clone() }
    }
}

/// What of a person's record who asks may know.
struct VisiblePerson {
    record: Arc<Loaded<PatientState>>,
    withheld: Withheld,
}

type Found = Option<Arc<FoundMatch>>;

/// Reads resources for one search.
pub(crate) struct Library<'a> {
    pub(crate) searcher: &'a Searcher<'a>,
    pub(crate) snapshot: RenewedSnapshot,
    pub(super) authorities: Arc<Knowledge>,
    pub(super) scopes: Scopes,
    people: Mutex<BTreeMap<EntityId, Option<Arc<VisiblePerson>>>>,
    read: Mutex<BTreeMap<(String, String), Found>>,
    looked_at: AtomicUsize,
    /// The time into which everything reaches that can match.
    pub(super) dates: (i64, i64),
    /// Whether words are looked for anywhere in resources.
    pub(super) reads_texts: bool,
    /// Whether rows that an earlier release omitted may still be missing.
    pub(super) is_reindexing: bool,
}

impl<'a> Library<'a> {
    pub(crate) async fn open(searcher: &'a Searcher<'a>) -> Result<Self, ApiError> {
        let gateway = searcher.gateway;
        let is_reindexing = !older::prepare_search(gateway).await?;
        Ok(Self {
            searcher,
            is_reindexing,
            snapshot: RenewedSnapshot::begin(&gateway.runtime).await?,
            authorities: gateway.registry.current(gateway).await?,
            scopes: Scopes::of(gateway, searcher.writer.unwrap_or(searcher.caller)),
            people: Mutex::default(),
            read: Mutex::default(),
            looked_at: AtomicUsize::new(0),
            dates: (i64::MIN, i64::MAX),
            reads_texts: false,
        })
    }

    /// Whether a page has looked at as much as one may.
    pub(super) fn is_tired(&self) -> bool {
        self.looked_at.load(Ordering::Relaxed) >= SEARCH_LOOKED_AT_MAX
    }

    /// The resource that a candidate names, if the row tells of what it is now.
    pub(super) async fn prove(&self, candidate: &Candidate) -> Result<Found, ApiError> {
        let name = (candidate.resource_type, candidate.id.as_str());
        let found = self.kept_by(&candidate.owner, name).await?;
        Ok(found.filter(|one| is_proven(one, candidate)))
    }

    /// A resource by type and id, wherever it is kept.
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
        self.kept_by(&owner, (resource_type, id)).await
    }

    fn cached(&self, known: &(String, String)) -> Option<Found> {
        self.read.lock().unwrap_or_else(PoisonError::into_inner).get(known).cloned()
    }

    pub(super) async fn kept_by(
        &self,
        owner: &EntityId,
        (resource_type, id): (&str, &str),
    ) -> Result<Found, ApiError> {
        let known = (resource_type.to_owned(), id.to_owned());
        // Results of several patients can have one id.
        let is_theirs = |found: &Found| found.as_ref().is_none_or(|one| one.owner == *owner);
        if let Some(found) = self.cached(&known).filter(is_theirs) {
            return Ok(found);
        }
        self.looked_at.fetch_add(1, Ordering::Relaxed);
        let found = Box::pin(self.read(owner, (resource_type, id))).await?;
        let found = self.in_scope(found).await?.map(Arc::new);
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        if read.len() >= SEARCH_LOOKED_AT_MAX {
            read.pop_first();
        }
        read.insert(known, found.clone());
        Ok(found)
    }

    async fn read(
        &self,
        owner: &EntityId,
        (resource_type, id): (&str, &str),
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
            let Some(resource) = stored::shown(&stored, owner)? else { return Ok(None) };
            let (mut version, updated_at) = (stored.meta.version, stored.meta.updated_at);
            let asking = (self.searcher.gateway, self.searcher.caller);
            let Some(mut resource) = guard::visible(asking, (owner, &key), resource).await? else {
                return Ok(None);
            };
            if resource_type == "Patient" {
                // With what other interfaces said since.
                let written = FoundResource { resource, version, updated_at };
                let means = (self.searcher.gateway, &self.snapshot as &dyn Snapshot);
                let shown = as_known(means, owner, written).await?;
                (resource, version) = (shown.resource, shown.version);
            }
            let indexed = self.indexed(&resource, owner);
            let (owner, dated) = (owner.clone(), stored.meta.date);
            return Ok(Some(FoundMatch { resource, indexed, owner, version, updated_at, dated }));
        }
        // Somebody known by another interface. Who is only referred to is found by that reference.
        let who = who.filter(|who| {
            let state = &who.record.state;
            let is_somebody = has_person(state) || !state.demographics.identifiers.is_empty();
            resource_type == "Patient" && id == owner.key() && is_somebody
        });
        let Some(who) = who else { return Ok(None) };
        let version = (who.record.sequence, learned_at(&self.snapshot, owner).await?);
        let shown = person(id, &who.record.state, version, &self.authorities.authorities);
        let indexed = self.indexed(&shown.resource, owner);
        let (resource, version, updated_at) = (shown.resource, shown.version, shown.updated_at);
        let owner = owner.clone();
        Ok(Some(FoundMatch { resource, indexed, owner, version, updated_at, dated: None }))
    }

    /// Whether a device or facility will show its resources of a type: a count must not include
    /// what the entries leave out. Their facts do not depend on their state.
    fn is_open(&self, owner: &EntityId, resource_type: &str) -> bool {
        let Searcher { gateway, caller, .. } = self.searcher;
        let is_facility = owner.kind() == EntityKind::Facility;
        let facilities = Vec::from_iter(is_facility.then(|| owner.key().to_owned()));
        let judged = (owner, Facts { facilities, ..Facts::default() });
        let operation = format!("fhir-search {resource_type}");
        gateway.runtime.may_read_by_facts(caller.asking(), judged, &operation)
    }

    /// A person's record, if who asks may know of it. To be found by a name is to have it told.
    async fn person(&self, patient: &EntityId) -> Result<Option<Arc<VisiblePerson>>, ApiError> {
        let known = || {
            let people = self.people.lock().unwrap_or_else(PoisonError::into_inner);
            people.get(patient).cloned()
        };
        if let Some(who) = known() {
            return Ok(who);
        }
        let Searcher { gateway, caller, .. } = self.searcher;
        let (runtime, asking) = (&gateway.runtime, caller.asking());
        let record = runtime.known_state::<Patient>(&self.snapshot, patient).await?;
        let who = runtime.may_find::<Patient>(asking, (patient, &record.state)).then(|| {
            let asked = (patient, &record.state);
            let labels = runtime.withheld_labels::<Patient>(caller.asking(), asked);
            let withheld = Withheld::of(&record.state, &labels);
            Arc::new(VisiblePerson { record: Arc::clone(&record), withheld })
        });
        let mut people = self.people.lock().unwrap_or_else(PoisonError::into_inner);
        if people.len() >= SEARCH_LOOKED_AT_MAX {
            people.pop_first();
        }
        people.insert(patient.clone(), who.clone());
        Ok(who)
    }

    /// The records that were retired into a person's.
    pub(super) async fn retired_into(&self, patient: &EntityId) -> Result<Vec<EntityId>, ApiError> {
        let who = self.person(patient).await?;
        Ok(who.map_or_else(Vec::new, |who| who.record.state.links.keys().cloned().collect()))
    }

    /// References to a resource; for a patient also to the records that were merged into it.
    pub(super) async fn references_to(&self, found: &FoundMatch) -> Result<Vec<Wanted>, ApiError> {
        let key = found.key();
        let mut ids = vec![key.id.clone()];
        if key.resource_type == "Patient" {
            let merged = super::asked::records_of(self, &key.id).await?;
            ids.extend(merged.into_iter().filter(|id| *id != key.id));
        }
        let reference = |id| super::reference_to(&ResourceKey { id, ..key.clone() });
        Ok(ids.into_iter().map(reference).collect())
    }

    /// The resource that a reference names; for a patient also those that it was merged into.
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
        for _ in 0..JOINED_RECORDS_MAX {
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

    /// A resource that is derived and not stored, as a match.
    pub(super) fn derived(&self, resource: Value, owner: EntityId, at: Timestamp) -> FoundMatch {
        let indexed = self.indexed(&resource, &owner);
        FoundMatch { resource, indexed, owner, version: 1, updated_at: at, dated: None }
    }

    /// What a resource is found by for this caller.
    fn indexed(&self, resource: &Value, owner: &EntityId) -> IndexedResource {
        let how = (self.searcher.base_url, self.reads_texts);
        let mut indexed = index_of((resource, owner), how, &self.authorities);
        let is_nameless = Needless::of(&self.searcher.caller.purpose) == Some(Needless::Identity);
        if is_nameless && indexed.resource_type == "Patient" {
            indexed.values.clear();
        }
        indexed
    }
}

/// What a resource is found by, with one name for each authority.
pub(super) fn index_of(
    (resource, owner): (&Value, &EntityId),
    (base_url, reads_texts): (&str, bool),
    known: &Knowledge,
) -> IndexedResource {
    let mut indexed = index(resource).seen_from(base_url);
    if reads_texts {
        indexed.add_texts(resource);
    }
    let known = &known.authorities;
    for (code, value) in &mut indexed.values {
        match value {
            SearchValue::Token(token) if *code == "identifier" => name_alike(known, token),
            SearchValue::Reference(to) => {
                kept_here(to);
                to.identifier.iter_mut().for_each(|one| name_alike(known, one));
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

/// Whose something is can be said in many ways: by a number, another server's name, or a person who
/// is brought along. It is found by the name that they have here.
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

fn name_alike(known: &Authorities, token: &mut Token) {
    token.system = known.one_name(&token.system);
}

fn is_proven(found: &FoundMatch, candidate: &Candidate) -> bool {
    let at = candidate.place.0;
    match candidate.proof {
        Proof::Nothing => true,
        Proof::First { by, reaches: (from, to), direction } => {
            let own = places(&found.indexed, by).into_iter();
            let own = own.filter(|(begin, end)| *begin < to && *end > from);
            let own = own.map(|(begin, _)| found_place(begin));
            let first = if direction == Direction::Back { own.max() } else { own.min() };
            first == Some(at)
        }
        Proof::Version(version) => found.version == version,
        Proof::StoredThen => found.updated_at.unix_micros() == at,
        Proof::Recorded(recorded_at) => {
            let happened_at = found.dated.unwrap_or(found.updated_at);
            happened_at.unix_micros() == at && found.updated_at == recorded_at
        }
        Proof::Undated(version) => {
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
