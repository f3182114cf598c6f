//! Finds the stored items that a message may refer to, in the patient's record and all records
//! merged with it, and assigns ids to new items. `item_identity` chooses among the candidates. An
//! item is a resource such as an order or allergy. Its "names" are its matching keys, such as the
//! order number or allergen, and its id is derived from one of them.

use std::collections::{BTreeMap, BTreeSet};

use actors_core::{AuditDescription, Rejection};
use actors_runtime::{SubmitError, query};
use node_gateway::corrected_items::{CorrectedItems, resend_rejection};
use node_gateway::ids::derived_id;
use node_gateway::{item_id, merged};
use node_repository::stored;
use node_repository::write::derived::{self, StoredBody};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::ItemChange;
use serde_json::{Map, Value};

use super::item_identity::{Candidate, Comparison, Decision, Item, is_other_collection};
use super::{ResourceBuilder, item_corrections};

/// A resource type, and an id or a name.
type Key = (String, String);

/// An item with its id.
#[derive(Clone)]
pub(super) struct Located {
    /// The record that stores the item.
    pub(super) owner: EntityId,
    pub(super) id: String,
    /// The stored version, if there is one.
    pub(super) known: Option<StoredBody>,
    /// The initial `meta`, if the item is new.
    pub(super) meta: Option<Value>,
}

impl Located {
    /// Returns the stored resource.
    pub(super) fn body(&self) -> Option<&Value> {
        self.known.as_ref()?.body.as_ref()
    }
}

/// The result of a lookup.
pub(super) enum Lookup {
    New,
    /// The matching item, followed by the items to which its status change also applies, such as
    /// the other tests of a cancelled order.
    Found(Vec<Located>),
    Ambiguous,
}

/// Where to look for candidates in addition to the ids derived from their names.
#[derive(Clone, Copy)]
pub(super) struct LookupScope<'a> {
    /// The suffix that earlier releases appended to the names of a second item with the same
    /// number.
    pub(super) suffix: Option<&'a String>,
    /// Whether to also search by identifier. This finds items that were first received under
    /// another name, because an item's id is derived only from that first name.
    pub(super) searches: bool,
}

impl LookupScope<'_> {
    /// Looks up by names only.
    pub(super) const NAMES: Self = Self { suffix: None, searches: false };
}

struct Entry {
    located: Located,
    /// The resource as stored or as this message creates it. `None` if it was deleted.
    body: Option<Map<String, Value>>,
    claimed_by: Option<Map<String, Value>>,
}

/// The items of one patient that the current message has read or created.
pub(super) struct Items {
    patient: EntityId,
    /// The patient's record followed by the records merged with it. Empty until first needed.
    records: Vec<EntityId>,
    corrected: CorrectedItems,
    /// The items by id. `None` means that the id is free.
    entries: BTreeMap<Key, Option<Entry>>,
    /// The ids that this message has used, by item name.
    named: BTreeMap<Key, Vec<String>>,
    /// Cached search results: item ids by number.
    searched: BTreeMap<Key, Vec<String>>,
}

/// Returns the rejection for a message whose item cannot be identified.
pub(crate) fn conflict(reason: impl Into<String>) -> SubmitError {
    let note = AuditDescription::new(AuditAction::Update, "hl7-resources");
    SubmitError::Rejected(Rejection::invalid(ErrorCode::ItemConflict, reason, note))
}

pub(super) fn first_id(record: &EntityId, resource_type: &str, name: &str) -> String {
    derived_id(&[resource_type.as_bytes(), record.key().as_bytes(), name.as_bytes()])
}

impl Items {
    pub(super) fn new(patient: &EntityId) -> Self {
        let (corrected, entries, named, searched) = Default::default();
        Self { patient: patient.clone(), records: Vec::new(), corrected, entries, named, searched }
    }

    pub(super) const fn patient(&self) -> &EntityId {
        &self.patient
    }

    /// Looks up an item without claiming it, for example as the target of a reference.
    pub(super) async fn find(
        &mut self,
        writer: &ResourceBuilder<'_>,
        item: &Item<'_>,
        reach: LookupScope<'_>,
    ) -> Result<Lookup, SubmitError> {
        self.lookup(writer, item, reach, false).await
    }

    /// Looks up the item that a segment refers to and claims it, so that later segments about other
    /// items do not match it.
    pub(super) async fn claim(
        &mut self,
        writer: &ResourceBuilder<'_>,
        item: &Item<'_>,
        reach: LookupScope<'_>,
    ) -> Result<Lookup, SubmitError> {
        let lookup = self.lookup(writer, item, reach, true).await?;
        if let Lookup::Found(found) = &lookup
            && let Some(first) = found.first()
        {
            self.note(item, &first.id);
        }
        Ok(lookup)
    }

    /// Assigns a new item the first free id derived from its first name.
    ///
    /// # Errors
    /// Returns `MED-PAT-010` if no id is free.
    pub(super) async fn create(
        &mut self,
        writer: &ResourceBuilder<'_>,
        item: &Item<'_>,
    ) -> Result<Located, SubmitError> {
        let (resource_type, owner) = (item.resource_type, self.patient.clone());
        let name = item.names.first().map_or("", String::as_str);
        for id in item_id::sequence(&first_id(&owner, resource_type, name)) {
            let known = match self.entry(writer, &owner, resource_type, &id).await? {
                None => None,
                Some(Entry { body: Some(_), .. }) => continue,
                Some(Entry { located, .. }) => {
                    // The id of a deleted item can be reused, but that of a moved or retracted item
                    // cannot.
                    let known = located.known.clone();
                    let at = (resource_type, id.as_str());
                    let holder =
                        derived::find_owner_entity(writer.gateway, writer.snapshot, at).await?;
                    let change = self.corrected.latest(at).map(|(_, _, entry)| entry.change);
                    if holder.is_some_and(|holder| holder != owner)
                        || change == Some(ItemChange::Removed)
                    {
                        continue;
                    }
                    known
                }
            };
            let meta = item.meta(&writer.sender());
            let located = Located { owner, id: id.clone(), known, meta };
            let body = Some(item.body.clone());
            let entry = Entry { located: located.clone(), body, claimed_by: None };
            self.entries.insert((resource_type.to_owned(), id.clone()), Some(entry));
            self.note(item, &id);
            return Ok(located);
        }
        Err(conflict(item_id::TOO_MANY))
    }

    /// Rejects a message about an item that a correction removed from the patient's record or a
    /// merged one (PAT-15). Call this after a lookup has found nothing.
    pub(super) async fn check_not_removed(
        &mut self,
        writer: &ResourceBuilder<'_>,
        item: &Item<'_>,
    ) -> Result<(), SubmitError> {
        let removed =
            item_corrections::find_removed_items(writer, self.corrected(writer).await?, item)
                .await?;
        for (record, correction, entry) in removed {
            // A standing order continues after the report of one collection was removed, so a
            // report on another collection is not rejected.
            let (id, version) = (&entry.key.id, Some(entry.previous_version));
            let old =
                query::resource(writer.snapshot, record, item.resource_type, id, version).await?;
            let old = old.as_ref().and_then(stored::json);
            if !old
                .as_ref()
                .and_then(Value::as_object)
                .is_some_and(|old| is_other_collection(item, old))
            {
                return Err(resend_rejection(correction));
            }
        }
        Ok(())
    }

    /// Returns the items that were moved or retracted as misfiled in the patient's records. The
    /// first call loads the records.
    pub(super) async fn corrected(
        &mut self,
        writer: &ResourceBuilder<'_>,
    ) -> Result<&CorrectedItems, SubmitError> {
        if self.records.is_empty() {
            (self.records, self.corrected) =
                merged::records_and_corrections(writer.snapshot, &self.patient).await?;
        }
        Ok(&self.corrected)
    }

    /// Returns whether a merged record has an allergy to the same substance that is not withdrawn.
    pub(super) async fn is_in_merged_record(
        &mut self,
        writer: &ResourceBuilder<'_>,
        item: &Item<'_>,
    ) -> Result<bool, SubmitError> {
        let ids = self.candidates(writer, item, LookupScope::NAMES).await?;
        let entry = |id| self.entries.get(&(item.resource_type.to_owned(), id))?.as_ref();
        let theirs =
            ids.into_iter().filter_map(entry).filter(|it| it.located.owner != self.patient);
        let mut bodies = theirs.filter_map(|entry| entry.located.body());
        Ok(bodies.any(|body| body.get("clinicalStatus").is_some() && item.has_code_of(body)))
    }

    fn note(&mut self, item: &Item<'_>, id: &str) {
        let key = |text: &str| (item.resource_type.to_owned(), text.to_owned());
        if let Some(Some(entry)) = self.entries.get_mut(&key(id)) {
            entry.claimed_by.get_or_insert_with(|| item.body.clone());
        }
        for name in &item.names {
            self.named.entry(key(name)).or_default().push(id.to_owned());
        }
    }

    async fn lookup(
        &mut self,
        writer: &ResourceBuilder<'_>,
        item: &Item<'_>,
        reach: LookupScope<'_>,
        is_claim: bool,
    ) -> Result<Lookup, SubmitError> {
        let ids = self.candidates(writer, item, reach).await?;
        let entries = ids.into_iter().filter_map(|id| {
            let entry = self.entries.get(&(item.resource_type.to_owned(), id))?.as_ref()?;
            let claimed_by = entry.claimed_by.as_ref().filter(|_| is_claim);
            let is_own = entry.located.owner == self.patient;
            Some((&entry.located, Candidate { body: entry.body.as_ref()?, claimed_by, is_own }))
        });
        let (located, candidates): (Vec<&Located>, Vec<Candidate<'_>>) = entries.unzip();
        let comparison =
            Comparison { authorities: writer.mapping.authorities, sender: &writer.sender() };
        Ok(match comparison.decide(item, &candidates) {
            Decision::New => Lookup::New,
            Decision::Same(all) => {
                Lookup::Found(all.into_iter().map(|at| located[at].clone()).collect())
            }
            Decision::Ambiguous => Lookup::Ambiguous,
        })
    }

    /// Returns the ids of the items that share a name or a number with an item.
    async fn candidates(
        &mut self,
        writer: &ResourceBuilder<'_>,
        item: &Item<'_>,
        reach: LookupScope<'_>,
    ) -> Result<Vec<String>, SubmitError> {
        self.corrected(writer).await?;
        let (resource_type, mut ids) = (item.resource_type, Vec::new());
        let mut names = item.names.clone();
        if let Some(suffix) = reach.suffix {
            names.extend(item.names.iter().map(|name| format!("{name}\n{suffix}")));
        }
        for name in names {
            for record in self.records.clone() {
                for id in item_id::sequence(&first_id(&record, resource_type, &name)) {
                    if self.entry(writer, &record, resource_type, &id).await?.is_none() {
                        break;
                    }
                    ids.push(id);
                }
            }
            ids.extend(self.moved_item_ids(writer, item, &name).await?);
            let used = self.named.get(&(resource_type.to_owned(), name));
            ids.extend(used.into_iter().flatten().cloned());
        }
        let numbers = item.numbers().filter(|(_, is_name)| *is_name && reach.searches);
        let numbers: Vec<&str> = numbers.map(|(number, _)| number.value).collect();
        for number in numbers {
            ids.extend(self.search(writer, resource_type, number).await?);
        }
        let mut seen = BTreeSet::new();
        ids.retain(|id| seen.insert(id.clone()));
        Ok(ids)
    }

    /// Returns the ids of the items with the given name that a correction moved or copied to the
    /// patient.
    async fn moved_item_ids(
        &mut self,
        writer: &ResourceBuilder<'_>,
        item: &Item<'_>,
        name: &str,
    ) -> Result<Vec<String>, SubmitError> {
        let mut ids = Vec::new();
        for (record, id) in
            item_corrections::find_moved_items(writer, &self.corrected, item, name).await?
        {
            self.entry(writer, &record, item.resource_type, &id).await?;
            ids.push(id);
        }
        Ok(ids)
    }

    async fn search(
        &mut self,
        writer: &ResourceBuilder<'_>,
        resource_type: &str,
        number: &str,
    ) -> Result<Vec<String>, SubmitError> {
        let key = (resource_type.to_owned(), number.to_owned());
        if let Some(ids) = self.searched.get(&key) {
            return Ok(ids.clone());
        }
        let mut ids = Vec::new();
        for record in self.records.clone() {
            let found =
                derived::find_by_identifier_value(writer.gateway, &record, resource_type, number)
                    .await;
            // On a transient failure, plan the message again.
            for id in found.map_err(|_| SubmitError::Precondition)? {
                let at = (resource_type, id.as_str());
                let holder =
                    derived::find_owner_entity(writer.gateway, writer.snapshot, at).await?;
                if holder.as_ref() == Some(&record) {
                    self.entry(writer, &record, resource_type, id.as_str()).await?;
                    ids.push(id);
                }
            }
        }
        self.searched.insert(key, ids.clone());
        Ok(ids)
    }

    /// Returns the item with an id in a record, reading it at most once.
    async fn entry(
        &mut self,
        writer: &ResourceBuilder<'_>,
        record: &EntityId,
        resource_type: &str,
        id: &str,
    ) -> Result<Option<&Entry>, SubmitError> {
        let key = (resource_type.to_owned(), id.to_owned());
        if !self.entries.contains_key(&key) {
            let (mut owner, at) = (record.clone(), (resource_type, id));
            let mut known = derived::load_stored_body(writer.snapshot, record, at).await?;
            // The item may have been moved to a record that is merged with this one.
            if known.as_ref().is_some_and(|known| known.body.is_none())
                && let Some(holder) =
                    derived::find_owner_entity(writer.gateway, writer.snapshot, at).await?
                && self.records.contains(&holder)
            {
                known = derived::load_stored_body(writer.snapshot, &holder, at).await?;
                owner = holder;
            }
            let entry = known.map(|known| Entry {
                body: known.body.as_ref().and_then(Value::as_object).cloned(),
                located: Located { owner, id: id.to_owned(), known: Some(known), meta: None },
                claimed_by: None,
            });
            self.entries.insert(key.clone(), entry);
        }
        Ok(self.entries.get(&key).and_then(Option::as_ref))
    }
}
