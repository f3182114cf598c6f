//! Finds the stored items that a message may be about, in the patient's record and in all that are
//! merged with it, and gives new items their ids. `item_identity` decides among the candidates.

use std::collections::{BTreeMap, BTreeSet};

use actors_core::{AuditNote, Rejection};
use actors_runtime::{SubmitError, query};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::ItemChange;
use serde_json::{Map, Value};

use super::item_identity::{Candidate, Comparison, Decision, Item, is_other_collection};
use super::{ResourceMaker, item_corrections};
use crate::corrections::{CorrectedItems, resend_rejection};
use crate::fhir::derived::{self, Known, derived_id};
use crate::fhir::stored;
use crate::{item_id, merged};

/// A resource type, and an id or a name.
type Key = (String, String);

/// An item with its id.
#[derive(Clone)]
pub(super) struct Located {
    /// The record that has it.
    pub(super) owner: EntityId,
    pub(super) id: String,
    /// The stored version; `None` if there is none.
    pub(super) known: Option<Known>,
    /// The `meta` that it starts with, if it is new.
    pub(super) meta: Option<Value>,
}

impl Located {
    /// The stored resource.
    pub(super) fn body(&self) -> Option<&Value> {
        self.known.as_ref()?.body.as_ref()
    }
}

/// The result of a lookup.
pub(super) enum Lookup {
    New,
    /// The item, then those that share its status.
    Found(Vec<Located>),
    Ambiguous,
}

/// Where candidates are looked for besides the ids of their names.
#[derive(Clone, Copy)]
pub(super) struct Reach<'a> {
    /// Earlier releases appended this to the names of the second item with one number.
    pub(super) suffix: Option<&'a String>,
    /// Whether to search by identifier too: an item has the id of the first name it came with.
    pub(super) searches: bool,
}

impl Reach<'_> {
    /// The names only.
    pub(super) const NAMES: Self = Self { suffix: None, searches: false };
}

struct Entry {
    located: Located,
    /// As stored, or as this message creates it; `None` if it was deleted.
    body: Option<Map<String, Value>>,
    claimed_by: Option<Map<String, Value>>,
}

/// The items of one patient as far as one message has read or created them.
pub(super) struct Items {
    patient: EntityId,
    /// The patient first; empty until needed.
    records: Vec<EntityId>,
    corrected: CorrectedItems,
    /// By id; `None`: the id is free.
    entries: BTreeMap<Key, Option<Entry>>,
    /// The ids that this message has used with a name.
    named: BTreeMap<Key, Vec<String>>,
    /// The ids that a search for a number has returned.
    searched: BTreeMap<Key, Vec<String>>,
}

/// The rejection of a message whose item cannot be identified.
pub(in crate::hl7) fn conflict(reason: impl Into<String>) -> SubmitError {
    let note = AuditNote::new(AuditAction::Update, "hl7-resources");
    SubmitError::Rejected(Rejection::wrong(ErrorCode::ItemConflict, reason, note))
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

    /// Looks for an item without claiming it, as the target of a reference.
    pub(super) async fn find(
        &mut self,
        maker: &ResourceMaker<'_>,
        item: &Item<'_>,
        reach: Reach<'_>,
    ) -> Result<Lookup, SubmitError> {
        self.lookup(maker, (item, reach), false).await
    }

    /// Looks for the item that a segment is about. Later segments about other items do not get it.
    pub(super) async fn claim(
        &mut self,
        maker: &ResourceMaker<'_>,
        item: &Item<'_>,
        reach: Reach<'_>,
    ) -> Result<Lookup, SubmitError> {
        let lookup = self.lookup(maker, (item, reach), true).await?;
        if let Lookup::Found(found) = &lookup
            && let Some(first) = found.first()
        {
            self.note(item, &first.id);
        }
        Ok(lookup)
    }

    /// Gives a new item the first free id of its first name.
    ///
    /// # Errors
    /// `MED-PAT-010` when there is none.
    pub(super) async fn create(
        &mut self,
        maker: &ResourceMaker<'_>,
        item: &Item<'_>,
    ) -> Result<Located, SubmitError> {
        let (resource_type, owner) = (item.resource_type, self.patient.clone());
        let name = item.names.first().map_or("", String::as_str);
        for id in item_id::sequence(&first_id(&owner, resource_type, name)) {
            let known = match self.entry(maker, &owner, (resource_type, &id)).await? {
                None => None,
                Some(Entry { body: Some(_), .. }) => continue,
                Some(Entry { located, .. }) => {
                    // A deleted item leaves its id; a moved or retracted one keeps it.
                    let known = located.known.clone();
                    let at = (resource_type, id.as_str());
                    let keeper = derived::keeper(maker.gateway, maker.snapshot, at).await?;
                    let change = self.corrected.latest(at).map(|(_, _, entry)| entry.change);
                    if keeper.is_some_and(|keeper| keeper != owner)
                        || change == Some(ItemChange::Removed)
                    {
                        continue;
                    }
                    known
                }
            };
            let meta = item.meta(&maker.sender());
            let located = Located { owner, id: id.clone(), known, meta };
            let body = Some(item.body.clone());
            let entry = Entry { located: located.clone(), body, claimed_by: None };
            self.entries.insert((resource_type.to_owned(), id.clone()), Some(entry));
            self.note(item, &id);
            return Ok(located);
        }
        Err(conflict(item_id::TOO_MANY))
    }

    /// Rejects a message about an item that a correction has removed from the patient's record or a
    /// merged one (PAT-15). Call it after a lookup has found nothing.
    pub(super) async fn check_not_removed(
        &mut self,
        maker: &ResourceMaker<'_>,
        item: &Item<'_>,
    ) -> Result<(), SubmitError> {
        let removed = item_corrections::removed(maker, self.corrected(maker).await?, item).await?;
        for (record, correction, entry) in removed {
            // A standing order continues after the report of one collection was removed.
            let (id, version) = (&entry.key.id, Some(entry.previous_version));
            let old =
                query::resource(maker.snapshot, record, item.resource_type, id, version).await?;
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

    /// The corrected items of the records; the first call reads the records.
    pub(super) async fn corrected(
        &mut self,
        maker: &ResourceMaker<'_>,
    ) -> Result<&CorrectedItems, SubmitError> {
        if self.records.is_empty() {
            (self.records, self.corrected) =
                merged::records_and_corrections(maker.snapshot, &self.patient).await?;
        }
        Ok(&self.corrected)
    }

    /// Whether a merged record has an allergy to the same substance that is not withdrawn.
    pub(super) async fn is_in_merged_record(
        &mut self,
        maker: &ResourceMaker<'_>,
        item: &Item<'_>,
    ) -> Result<bool, SubmitError> {
        let ids = self.candidates(maker, item, Reach::NAMES).await?;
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
        maker: &ResourceMaker<'_>,
        (item, reach): (&Item<'_>, Reach<'_>),
        is_claim: bool,
    ) -> Result<Lookup, SubmitError> {
        let ids = self.candidates(maker, item, reach).await?;
        let entries = ids.into_iter().filter_map(|id| {
            let entry = self.entries.get(&(item.resource_type.to_owned(), id))?.as_ref()?;
            let claimed_by = entry.claimed_by.as_ref().filter(|_| is_claim);
            let is_own = entry.located.owner == self.patient;
            Some((&entry.located, Candidate { body: entry.body.as_ref()?, claimed_by, is_own }))
        });
        let (located, candidates): (Vec<&Located>, Vec<Candidate<'_>>) = entries.unzip();
        let comparison =
            Comparison { authorities: maker.mapping.authorities, sender: &maker.sender() };
        Ok(match comparison.decide(item, &candidates) {
            Decision::New => Lookup::New,
            Decision::Same(all) => {
                Lookup::Found(all.into_iter().map(|at| located[at].clone()).collect())
            }
            Decision::Ambiguous => Lookup::Ambiguous,
        })
    }

    /// The ids of the items that share a name or a number with an item.
    async fn candidates(
        &mut self,
        maker: &ResourceMaker<'_>,
        item: &Item<'_>,
        reach: Reach<'_>,
    ) -> Result<Vec<String>, SubmitError> {
        self.corrected(maker).await?;
        let (resource_type, mut ids) = (item.resource_type, Vec::new());
        let mut names = item.names.clone();
        if let Some(suffix) = reach.suffix {
            names.extend(item.names.iter().map(|name| format!("{name}\n{suffix}")));
        }
        for name in names {
            for record in self.records.clone() {
                for id in item_id::sequence(&first_id(&record, resource_type, &name)) {
                    if self.entry(maker, &record, (resource_type, &id)).await?.is_none() {
                        break;
                    }
                    ids.push(id);
                }
            }
            ids.extend(self.received(maker, item, &name).await?);
            let used = self.named.get(&(resource_type.to_owned(), name));
            ids.extend(used.into_iter().flatten().cloned());
        }
        let numbers = item.numbers().filter(|(_, is_name)| *is_name && reach.searches);
        let numbers: Vec<&str> = numbers.map(|(number, _)| number.value).collect();
        for number in numbers {
            ids.extend(self.search(maker, (resource_type, number)).await?);
        }
        let mut seen = BTreeSet::new();
        ids.retain(|id| seen.insert(id.clone()));
        Ok(ids)
    }

    /// The ids of the items with a name that a correction has moved or copied to the patient.
    async fn received(
        &mut self,
        maker: &ResourceMaker<'_>,
        item: &Item<'_>,
        name: &str,
    ) -> Result<Vec<String>, SubmitError> {
        let mut ids = Vec::new();
        for (record, id) in item_corrections::received(maker, &self.corrected, item, name).await? {
            self.entry(maker, &record, (item.resource_type, &id)).await?;
            ids.push(id);
        }
        Ok(ids)
    }

    async fn search(
        &mut self,
        maker: &ResourceMaker<'_>,
        (resource_type, number): (&str, &str),
    ) -> Result<Vec<String>, SubmitError> {
        let key = (resource_type.to_owned(), number.to_owned());
        if let Some(ids) = self.searched.get(&key) {
            return Ok(ids.clone());
        }
        let mut ids = Vec::new();
        for record in self.records.clone() {
            let found = derived::numbered(maker.gateway, &record, (resource_type, number)).await;
            // A transient failure: the message is planned again.
            for id in found.map_err(|_| SubmitError::Precondition)? {
                let at = (resource_type, id.as_str());
                let keeper = derived::keeper(maker.gateway, maker.snapshot, at).await?;
                if keeper.as_ref() == Some(&record) {
                    self.entry(maker, &record, at).await?;
                    ids.push(id);
                }
            }
        }
        self.searched.insert(key, ids.clone());
        Ok(ids)
    }

    /// The item with an id in a record; read once.
    async fn entry(
        &mut self,
        maker: &ResourceMaker<'_>,
        record: &EntityId,
        (resource_type, id): (&str, &str),
    ) -> Result<Option<&Entry>, SubmitError> {
        let key = (resource_type.to_owned(), id.to_owned());
        if !self.entries.contains_key(&key) {
            let (mut owner, at) = (record.clone(), (resource_type, id));
            let mut known = derived::known(maker.snapshot, record, at).await?;
            // It may have been moved to a record that is merged with this one.
            if known.as_ref().is_some_and(|known| known.body.is_none())
                && let Some(keeper) = derived::keeper(maker.gateway, maker.snapshot, at).await?
                && self.records.contains(&keeper)
            {
                known = derived::known(maker.snapshot, &keeper, at).await?;
                owner = keeper;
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
