//! Id and reference resolution for bundles: evaluates conditions, assigns ids to new resources, and
//! rewrites references between entries. An entry is assigned its id after the entries that its
//! condition refers to, and after its patient and encounter.

use std::collections::{BTreeMap, BTreeSet};

use actors_store::{Mutation, Snapshot};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use node_gateway::error::ApiError;
use node_gateway::identity::{NameMatch, resolve_patient_name};
use node_gateway::resource_index;
use schema_fhir::bundle::{BundleEntry, BundleKind, Method, Resolution, Target};
use schema_fhir::{BundlePlan, FhirError, Reference, Resource};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};

use super::ids::{Context, Effect, NewEntry, each_reference, sent_uuid};
use super::imported_ids::assign_imported_ids;
use super::linked;
use crate::exchange::Exchange;
use crate::linked::owner::SUBJECT_MEMBERS;
use crate::write::condition;
use crate::write::conditional_create::{CreateClaim, claim};
use crate::write::placeholders::{Condition, ConditionResults, Placeholders, condition_of};
use crate::write::plan::{content_digest, without_version};

/// Maximum length of a chain of conditions in which each refers to the placeholder of a later
/// entry.
const CONDITION_DEPTH_MAX: usize = 32;

/// The result of resolving the entries of a bundle.
#[derive(Default)]
pub(crate) struct ResolvedEntries {
    /// The digest of each resource as it was sent, by entry index.
    pub(crate) digests: BTreeMap<usize, MessageDigest>,
    /// Indexes of the entries whose condition or UUID matched an existing resource. These entries
    /// create nothing.
    pub(crate) found: BTreeSet<usize>,
    /// Indexes of the entries that update the resource already stored under their UUID.
    pub(crate) restated: BTreeSet<usize>,
    /// Indexes of the entries that create a resource under a server-assigned id and must not
    /// overwrite an existing one.
    pub(crate) created: BTreeSet<usize>,
    /// Claims that make concurrent conditional creates produce a single resource, by entry index.
    pub(crate) claims: BTreeMap<usize, CreateClaim>,
    /// Rows that record which server a resource was imported from, by entry index.
    pub(crate) origins: BTreeMap<usize, Mutation>,
    /// The patient of each entry that is linked to a patient only through other entries, by entry
    /// index.
    pub(crate) owners: BTreeMap<usize, EntityId>,
    /// The ids assigned to the placeholders.
    pub(crate) placeholders: Placeholders,
}

/// The id assigned to an entry, or the error that prevented the assignment.
type IdAssignment = Result<String, FhirError>;

/// Assigns ids to all entries and rewrites the references between them.
///
/// # Errors
/// Fails if an entry of a transaction cannot be resolved. In a batch, such entries are marked as
/// rejected in the plan instead.
pub(crate) fn resolve_entries<'a>(
    exchange: &'a Exchange,
    snapshot: &'a dyn Snapshot,
    plan: &'a mut BundlePlan,
) -> BoxFuture<'a, Result<ResolvedEntries, ApiError>> {
    // Boxed to erase the type; otherwise the futures that await this one exceed the compiler's
    // recursion limit.
    resolve_all_entries(exchange, snapshot, plan).boxed()
}

async fn resolve_all_entries(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    plan: &mut BundlePlan,
) -> Result<ResolvedEntries, ApiError> {
    let mut names = ResolvedEntries::default();
    for entry in &mut plan.entries {
        entry.resource = entry.resource.take().map(without_version);
        if let Some(resource) = &entry.resource {
            names.digests.insert(entry.index, content_digest(resource));
        }
    }
    assign_imported_ids(exchange, snapshot, plan, &mut names).await?;
    names.placeholders = Placeholders::of(plan);
    let (kind, results, patients) = (plan.kind, ConditionResults::default(), BTreeMap::new());
    let mut naming = EntryResolver { exchange, snapshot, kind, names, results, patients };
    let mut assigned = naming.assign_all(plan).await?;
    let failed = assigned.values().filter_map(|id| id.as_ref().err().cloned());
    let failed: Vec<FhirError> = failed.collect();
    if kind == BundleKind::Transaction && !failed.is_empty() {
        // Report only the root causes, not the errors of the entries that depend on them.
        return Err(failed.into());
    }
    plan.assign_ids(&mut |entry| {
        assigned.remove(&entry.index).unwrap_or_else(|| {
            let reason = "the entry depends on a placeholder that does not resolve: its entry was \
                          rejected, or the conditions form a cycle or too long a chain";
            Err(FhirError::new(ErrorCode::FhirReference, &request_path(entry), reason))
        })
    })?;
    naming.rewrite(plan).await?;
    link_subjects(plan)?;
    naming.names.owners =
        linked::owners_in(&exchange.gateway, snapshot, &*plan, exchange.base_url.as_str()).await?;
    Ok(naming.names)
}

/// Adds a literal reference to each identifier-only reference to a Patient that the same
/// transaction writes.
fn link_subjects(plan: &mut BundlePlan) -> Result<(), FhirError> {
    let mut holders: BTreeMap<(String, String), BTreeSet<String>> = BTreeMap::new();
    for entry in plan.entries.iter().filter(|entry| entry.resource_type() == Some("Patient")) {
        let (Some(id), Some(patient)) = (&entry.id, &entry.resource) else { continue };
        for (system, value) in resource_index::identifiers(patient.value()) {
            holders.entry((system.to_owned(), value.to_owned())).or_default().insert(id.clone());
        }
    }
    if plan.kind != BundleKind::Transaction || holders.is_empty() {
        return Ok(());
    }
    let holder = |resource: &Resource, member: &str| {
        let Reference::Identifier { resource_type: None | Some("Patient"), system, value } =
            Reference::from_value(resource.value().get(member)?)?
        else {
            return None;
        };
        holders.get(&(system, value)).filter(|ids| ids.len() == 1)?.first()
    };
    for slot in plan.entries.iter_mut().map(|entry| &mut entry.resource) {
        for member in SUBJECT_MEMBERS {
            let Some(id) = slot.as_ref().and_then(|one| holder(one, member)) else { continue };
            let Some(mut value) = slot.take().map(Resource::into_value) else { continue };
            value[member]["reference"] = format!("Patient/{id}").into();
            *slot = Some(Resource::from_value(value)?);
        }
    }
    Ok(())
}

fn request_path(entry: &BundleEntry) -> String {
    format!("Bundle.entry[{}].request", entry.index)
}

/// Returns the order in which a resource type is assigned ids. A resource depends only on resources
/// of a lower rank.
fn rank(resource_type: &str) -> u8 {
    match resource_type {
        "Patient" => 0,
        "Encounter" => 1,
        _ => 2,
    }
}

struct EntryResolver<'a> {
    exchange: &'a Exchange,
    snapshot: &'a dyn Snapshot,
    kind: BundleKind,
    names: ResolvedEntries,
    results: ConditionResults,
    /// Cache of patient keys, by the key or record number used in a reference.
    patients: BTreeMap<String, String>,
}

impl EntryResolver<'_> {
    /// Assigns an id to each entry that needs one. Entries with unresolved dependencies are omitted
    /// from the result.
    async fn assign_all(
        &mut self,
        plan: &BundlePlan,
    ) -> Result<BTreeMap<usize, IdAssignment>, ApiError> {
        let needs_id = |entry: &&BundleEntry| entry.id.is_none() && entry.method.changes();
        let mut pending: Vec<&BundleEntry> = plan.entries.iter().filter(needs_id).collect();
        pending.sort_by_key(|entry| rank(entry.resource_type().unwrap_or_default()));
        let mut assigned = BTreeMap::new();
        for _ in 0..CONDITION_DEPTH_MAX {
            let count = pending.len();
            for entry in std::mem::take(&mut pending) {
                let Some(id) = self.assign(entry).await? else {
                    pending.push(entry);
                    continue;
                };
                if let Ok(id) = &id {
                    self.names.placeholders.assign(entry, id);
                }
                assigned.insert(entry.index, id);
            }
            if pending.len() == count {
                break;
            }
        }
        Ok(assigned)
    }

    /// Assigns an id to one entry. Returns `None` if it depends on an entry that has no id yet.
    async fn assign(&mut self, entry: &BundleEntry) -> Result<Option<IdAssignment>, ApiError> {
        let Some(condition) = condition_of(entry) else { return self.new_id(entry, false).await };
        let Some(condition) = self.names.placeholders.resolve(&condition) else { return Ok(None) };
        self.results.search(self.exchange, self.snapshot, &condition).await?;
        match self.results.only(&condition, &request_path(entry)) {
            Ok(Some(id)) => {
                let id = id.to_owned();
                return Ok(Some(self.id_for_match(entry, id)));
            }
            Ok(None) => {}
            Err(problem) => return Ok(Some(Err(problem))),
        }
        let is_created = matches!(entry.method, Method::Post | Method::Put);
        let Some(resource) = entry.resource.as_ref().filter(|_| is_created) else {
            // The condition matched nothing, so assign an unused id. The delete or patch then finds
            // no resource.
            return Ok(Some(Ok(self.exchange.new_id(condition.0, entry.index))));
        };
        let assigned = match resource.id().filter(|_| entry.method == Method::Put) {
            Some(id) => Some(self.client_id(entry, condition.0, id).await?),
            None => self.new_id(entry, true).await?,
        };
        if let Some(Ok(id)) = &assigned {
            let claim = claim(
                &self.exchange.gateway,
                self.snapshot,
                condition.0,
                condition.1.as_str(),
                resource.value(),
            )
            .await?;
            self.names.claims.insert(entry.index, claim);
            if self.kind != BundleKind::Collection {
                self.results.created.insert(condition, id.clone());
            }
        }
        Ok(assigned)
    }

    /// Returns the id for an entry whose condition matches an existing resource.
    fn id_for_match(&mut self, entry: &BundleEntry, id: String) -> IdAssignment {
        let own_id = entry.resource.as_ref().and_then(|resource| resource.id());
        if entry.method == Method::Put && own_id.is_some_and(|own| own != id) {
            let reason = "the condition matches a resource with a different id";
            let place = format!("Bundle.entry[{}].resource.id", entry.index);
            return Err(FhirError::new(ErrorCode::FhirStructure, &place, reason));
        }
        if entry.method == Method::Post {
            self.names.found.insert(entry.index);
        }
        Ok(id)
    }

    /// Checks the client-supplied id of a conditional update that matches nothing. The id must not
    /// be in use by another resource.
    async fn client_id(
        &self,
        entry: &BundleEntry,
        resource_type: &str,
        id: &str,
    ) -> Result<IdAssignment, ApiError> {
        let tenant = &self.exchange.gateway.tenant;
        let latest = resource_index::newest(self.snapshot, tenant, resource_type, id).await?;
        if latest.is_none_or(|(_, stored)| stored.meta.deleted) {
            return Ok(Ok(id.to_owned()));
        }
        let reason = "a resource with this id exists, but it does not match the condition";
        let place = format!("Bundle.entry[{}].resource.id", entry.index);
        Ok(Err(FhirError::new(ErrorCode::FhirVersionConflict, &place, reason).with_status(409)))
    }

    async fn new_id(
        &mut self,
        entry: &BundleEntry,
        is_conditional: bool,
    ) -> Result<Option<IdAssignment>, ApiError> {
        let Some(context) = self.context(entry).await? else { return Ok(None) };
        let digest = self.names.digests.get(&entry.index).copied().unwrap_or_default();
        let new = NewEntry { entry, digest, context: &context, is_conditional };
        let (id, effect) = new.id(self.exchange, self.snapshot).await?;
        match effect {
            Effect::Create => self.names.created.insert(entry.index),
            Effect::Update => self.names.restated.insert(entry.index),
            Effect::None => self.names.found.insert(entry.index),
        };
        Ok(Some(Ok(id)))
    }

    /// Returns the patients and encounters that an entry refers to, or `None` if any of them has no
    /// id yet.
    async fn context(&mut self, entry: &BundleEntry) -> Result<Option<Context>, ApiError> {
        let mut context = Context::default();
        let own_rank = rank(entry.resource_type().unwrap_or_default());
        let mut references = BTreeSet::new();
        if let Some(resource) = entry.resource.as_ref().filter(|_| sent_uuid(entry).is_some()) {
            each_reference(resource.value(), &mut |text| references.extend([text]));
        }
        for text in references {
            let target = match (self.names.placeholders.get(text), Reference::from_text(text)) {
                (Some((resource_type, id)), _) if rank(resource_type) < own_rank => {
                    let Some(id) = id else { return Ok(None) };
                    Some((resource_type, id.to_owned()))
                }
                (None, Reference::Conditional { resource_type, query })
                    if rank(resource_type) < own_rank =>
                {
                    let condition = self.names.placeholders.resolve(&(resource_type, query));
                    let Some(condition) = condition else { return Ok(None) };
                    self.results.search(self.exchange, self.snapshot, &condition).await?;
                    self.unique_match_id(&condition).map(|id| (resource_type, id.to_owned()))
                }
                (None, Reference::Local { resource_type: "Patient", id }) if own_rank > 0 => {
                    Some(("Patient", id))
                }
                _ => None,
            };
            match target {
                Some(("Patient", id)) => context.patients.extend([self.patient(id).await?]),
                Some((name, id)) => context.encounters.extend([format!("{name}/{id}")]),
                None => {}
            }
        }
        Ok(Some(context))
    }

    /// Returns the reference to a patient in the form in which it will be stored.
    async fn patient(&mut self, id: String) -> Result<String, ApiError> {
        if let Some(key) = self.patients.get(&id) {
            return Ok(format!("Patient/{key}"));
        }
        let key = match resolve_patient_name(&self.exchange.gateway, self.snapshot, &id).await? {
            NameMatch::Found(patient) | NameMatch::NotFound(patient) => patient.key().to_owned(),
            NameMatch::Several(_) => id.clone(),
        };
        let reference = format!("Patient/{key}");
        self.patients.insert(id, key);
        Ok(reference)
    }

    /// Returns the id of the resource that a conditional reference matches, if it matches exactly
    /// one.
    fn unique_match_id(&self, condition: &Condition) -> Option<&str> {
        let is_created = self.results.created.contains_key(condition);
        let selected = self.results.only(condition, "").ok().flatten();
        selected.filter(|_| {
            is_created
                || !crate::patient_reference::has_only_placeholders(condition.0, &condition.1)
        })
    }

    /// Rewrites the references in resources and the placeholders in searches.
    async fn rewrite(&mut self, plan: &mut BundlePlan) -> Result<(), ApiError> {
        let mut conditions = BTreeSet::new();
        for entry in &mut plan.entries {
            if let Some(resource) = &entry.resource {
                condition::references(resource.value(), &mut conditions);
            }
            if let Some((resource_type, query)) = condition_of(entry)
                .filter(|_| entry.method == Method::Get)
                .and_then(|search| self.names.placeholders.resolve(&search))
            {
                entry.target = Target::Conditional { resource_type, query };
            }
        }
        for condition in conditions {
            if let Some(condition) = self.names.placeholders.resolve(&condition) {
                self.results.search(self.exchange, self.snapshot, &condition).await?;
            }
        }
        plan.rewrite_references(&mut |resource_type, query| {
            let condition = self.names.placeholders.resolve(&(resource_type, query.to_owned()));
            match condition.as_ref().and_then(|condition| self.unique_match_id(condition)) {
                Some(id) => Resolution::Found(format!("{resource_type}/{id}")),
                // Only a transaction requires conditional references to resolve. Other bundles keep
                // them as sent.
                None if self.kind != BundleKind::Transaction => Resolution::Keep,
                None => Resolution::Missing,
            }
        })?;
        for resource in plan.entries.iter_mut().filter_map(|entry| entry.resource.as_mut()) {
            resource.localise_references(&self.exchange.base_url);
        }
        Ok(())
    }
}
