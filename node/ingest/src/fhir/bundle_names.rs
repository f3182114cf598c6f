//! Ids for the entries of a bundle: conditions are evaluated, new resources get an id, and
//! references between entries are rewritten. An entry gets its id after the entries that its
//! condition refers to, and after its patient and encounter.

use std::collections::{BTreeMap, BTreeSet};

use actors_store::{Mutation, Snapshot};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use schema_fhir::bundle::{BundleEntry, BundleKind, Method, Resolution, Target};
use schema_fhir::{BundlePlan, FhirError, Reference, Resource};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};

use super::bundle_conditions::{Condition, ConditionResults, Placeholders, condition_of};
use super::bundle_ids::{Context, Effect, NewEntry, each_reference, sent_uuid};
use super::claim::{CreateClaim, claim};
use super::exchange::Exchange;
use super::foreign_resources::name_visitors;
use super::linked::entries;
use super::place::SUBJECT_MEMBERS;
use super::plan::{content_digest, without_version};
use super::{conditional, index};
use crate::error::ApiError;
use crate::identity::{NameMatch, patient_named};

/// Length of a chain of conditions in which each refers to the placeholder of a later entry.
const CONDITION_DEPTH_MAX: usize = 32;

/// What naming found out.
#[derive(Default)]
pub(crate) struct EntryNames {
    /// Digest of each resource as it was sent, by place.
    pub(crate) digests: BTreeMap<usize, MessageDigest>,
    /// Places whose condition or uuid found a resource: nothing is created there.
    pub(crate) found: BTreeSet<usize>,
    /// Places that describe again what is stored under their uuid.
    pub(crate) restated: BTreeSet<usize>,
    /// Places that create a resource under an id of the server and must not replace one.
    pub(crate) created: BTreeSet<usize>,
    /// What makes a condition that found nothing have one result, by place.
    pub(crate) claims: BTreeMap<usize, CreateClaim>,
    /// Rows that say which server a resource came from, by place.
    pub(crate) origins: BTreeMap<usize, Mutation>,
    /// The patients of entries that are linked to them through other entries, by place.
    pub(crate) owners: BTreeMap<usize, EntityId>,
    /// The ids that the placeholders stand for.
    pub(crate) placeholders: Placeholders,
}

/// The id of an entry, or why it gets none.
type Assigned = Result<String, FhirError>;

/// Names all entries and rewrites references between them.
///
/// # Errors
/// For a transaction what cannot be named; entries of a batch are refused in the plan instead.
pub(crate) fn name_entries<'a>(
    exchange: &'a Exchange,
    snapshot: &'a dyn Snapshot,
    plan: &'a mut BundlePlan,
) -> BoxFuture<'a, Result<EntryNames, ApiError>> {
    // Type-erased, or the futures that await this exceed the compiler's recursion limit.
    name_all(exchange, snapshot, plan).boxed()
}

async fn name_all(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    plan: &mut BundlePlan,
) -> Result<EntryNames, ApiError> {
    let mut names = EntryNames::default();
    for entry in &mut plan.entries {
        entry.resource = entry.resource.take().map(without_version);
        if let Some(resource) = &entry.resource {
            names.digests.insert(entry.index, content_digest(resource));
        }
    }
    name_visitors(exchange, snapshot, plan, &mut names).await?;
    names.placeholders = Placeholders::of(plan);
    let (kind, results, patients) = (plan.kind, ConditionResults::default(), BTreeMap::new());
    let mut naming = Naming { exchange, snapshot, kind, names, results, patients };
    let mut assigned = naming.assign_all(plan).await?;
    let failed = assigned.values().filter_map(|id| id.as_ref().err().cloned());
    let failed: Vec<FhirError> = failed.collect();
    if kind == BundleKind::Transaction && !failed.is_empty() {
        // Without the problems of the entries that depend on these.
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
    let bundle = (&*plan, exchange.base_url.as_str());
    naming.names.owners = entries::owners_in(&exchange.gateway, snapshot, bundle).await?;
    Ok(naming.names)
}

/// Completes references by identifier to a Patient that the same transaction writes.
fn link_subjects(plan: &mut BundlePlan) -> Result<(), FhirError> {
    let mut holders: BTreeMap<(String, String), BTreeSet<String>> = BTreeMap::new();
    for entry in plan.entries.iter().filter(|entry| entry.resource_type() == Some("Patient")) {
        let (Some(id), Some(patient)) = (&entry.id, &entry.resource) else { continue };
        for (system, value) in index::identifiers(patient.value()) {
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

/// The order in which types get their ids. A resource depends on those of a lower rank only.
fn rank(resource_type: &str) -> u8 {
    match resource_type {
        "Patient" => 0,
        "Encounter" => 1,
        _ => 2,
    }
}

struct Naming<'a> {
    exchange: &'a Exchange,
    snapshot: &'a dyn Snapshot,
    kind: BundleKind,
    names: EntryNames,
    results: ConditionResults,
    /// The keys of the patients that references name by key or by number.
    patients: BTreeMap<String, String>,
}

impl Naming<'_> {
    /// The ids of the entries that need one, except those whose dependencies get none.
    async fn assign_all(
        &mut self,
        plan: &BundlePlan,
    ) -> Result<BTreeMap<usize, Assigned>, ApiError> {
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

    /// `None`: the entry depends on one that has no id yet.
    async fn assign(&mut self, entry: &BundleEntry) -> Result<Option<Assigned>, ApiError> {
        let Some(condition) = condition_of(entry) else { return self.new_id(entry, false).await };
        let Some(condition) = self.names.placeholders.resolve(&condition) else { return Ok(None) };
        self.results.search((self.exchange, self.snapshot), &condition).await?;
        match self.results.only(&condition, &request_path(entry)) {
            Ok(Some(id)) => {
                let id = id.to_owned();
                return Ok(Some(self.matched(entry, id)));
            }
            Ok(None) => {}
            Err(problem) => return Ok(Some(Err(problem))),
        }
        let is_created = matches!(entry.method, Method::Post | Method::Put);
        let Some(resource) = entry.resource.as_ref().filter(|_| is_created) else {
            // No resource has this id, so there is nothing to delete or to patch.
            return Ok(Some(Ok(self.exchange.new_id(condition.0, entry.index))));
        };
        let assigned = match resource.id().filter(|_| entry.method == Method::Put) {
            Some(id) => Some(self.client_id(entry, (condition.0, id)).await?),
            None => self.new_id(entry, true).await?,
        };
        if let Some(Ok(id)) = &assigned {
            let query = (condition.0, condition.1.as_str());
            let claim =
                claim(&self.exchange.gateway, self.snapshot, query, resource.value()).await?;
            self.names.claims.insert(entry.index, claim);
            if self.kind != BundleKind::Collection {
                self.results.created.insert(condition, id.clone());
            }
        }
        Ok(assigned)
    }

    /// The id of an entry whose condition matches a resource.
    fn matched(&mut self, entry: &BundleEntry, id: String) -> Assigned {
        let own_id = entry.resource.as_ref().and_then(|resource| resource.id());
        if entry.method == Method::Put && own_id.is_some_and(|own| own != id) {
            let reason = "the condition finds another resource than the one of this id";
            let place = format!("Bundle.entry[{}].resource.id", entry.index);
            return Err(FhirError::new(ErrorCode::FhirStructure, &place, reason));
        }
        if entry.method == Method::Post {
            self.names.found.insert(entry.index);
        }
        Ok(id)
    }

    /// The id in a conditional update that matches nothing. No other resource may have it.
    async fn client_id(
        &self,
        entry: &BundleEntry,
        (resource_type, id): (&str, &str),
    ) -> Result<Assigned, ApiError> {
        let tenant = &self.exchange.gateway.tenant;
        let latest = index::newest(self.snapshot, tenant, resource_type, id).await?;
        if latest.is_none_or(|(_, stored)| stored.meta.deleted) {
            return Ok(Ok(id.to_owned()));
        }
        let reason = "there is a resource of this id, and the condition does not find it";
        let place = format!("Bundle.entry[{}].resource.id", entry.index);
        Ok(Err(FhirError::new(ErrorCode::FhirVersionConflict, &place, reason).with_status(409)))
    }

    async fn new_id(
        &mut self,
        entry: &BundleEntry,
        is_conditional: bool,
    ) -> Result<Option<Assigned>, ApiError> {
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

    /// The patients and encounters of an entry; `None` while one of them has no id.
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
                    self.results.search((self.exchange, self.snapshot), &condition).await?;
                    self.selected(&condition).map(|id| (resource_type, id.to_owned()))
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

    /// The reference to a patient as it will be stored.
    async fn patient(&mut self, id: String) -> Result<String, ApiError> {
        if let Some(key) = self.patients.get(&id) {
            return Ok(format!("Patient/{key}"));
        }
        let key = match patient_named(&self.exchange.gateway, self.snapshot, &id).await? {
            NameMatch::Somebody(patient) | NameMatch::Nobody(patient) => patient.key().to_owned(),
            NameMatch::Several(_) => id.clone(),
        };
        let reference = format!("Patient/{key}");
        self.patients.insert(id, key);
        Ok(reference)
    }

    /// The resource that a conditional reference selects, if it selects exactly one.
    fn selected(&self, condition: &Condition) -> Option<&str> {
        let is_created = self.results.created.contains_key(condition);
        let selected = self.results.only(condition, "").ok().flatten();
        selected
            .filter(|_| is_created || !super::whom::names_placeholder((condition.0, &condition.1)))
    }

    /// Rewrites the references in resources and the placeholders in searches.
    async fn rewrite(&mut self, plan: &mut BundlePlan) -> Result<(), ApiError> {
        let mut conditions = BTreeSet::new();
        for entry in &mut plan.entries {
            if let Some(resource) = &entry.resource {
                conditional::references(resource.value(), &mut conditions);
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
                self.results.search((self.exchange, self.snapshot), &condition).await?;
            }
        }
        plan.rewrite_references(&mut |resource_type, query| {
            let condition = self.names.placeholders.resolve(&(resource_type, query.to_owned()));
            match condition.as_ref().and_then(|condition| self.selected(condition)) {
                Some(id) => Resolution::Found(format!("{resource_type}/{id}")),
                // Only a transaction promises that they resolve; elsewhere they stay as sent.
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
