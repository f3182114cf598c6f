//! Rewrites the IDs and references of resources and encounters that a correction moves to another
//! patient record.

use std::collections::BTreeMap;

use node_repository::write::refile::{REFILED, confirm};
use schema_fhir::render::encounter_id;
use schema_types::clinical::{Movement, ResourceKey};
use schema_types::ids::EncounterId;
use schema_types::privacy::AccessMarks;
use serde_json::{Map, Value, json};

use super::changes::Changes;
use super::record::{Content, Item, Record};
use super::{key, parse_reference, reference};

/// The elements that name the patient of a resource.
const SUBJECTS: [&str; 4] = ["subject", "patient", "beneficiary", "for"];
const DATA_ABSENT: &str = "http://hl7.org/fhir/StructureDefinition/data-absent-reason";

fn mark_refiled(resource: &mut Map<String, Value>) {
    confirm(resource);
    let Value::Object(meta) = resource.entry("meta").or_insert_with(|| json!({})) else { return };
    if let Value::Array(tags) = meta.entry("tag").or_insert_with(|| json!([])) {
        tags.push(json!({ "system": REFILED, "code": "correction" }));
    }
}

/// The items and encounters that move from one record to another.
pub(super) struct Transfer<'a> {
    source: &'a Record,
    target: &'a Record,
    /// Maps each key in the source record to its key in the target record.
    keys: BTreeMap<ResourceKey, ResourceKey>,
    items: Vec<Item>,
    /// Maps each encounter ID in the source record to its ID in the target record and its ADT
    /// events.
    encounters: BTreeMap<EncounterId, (EncounterId, Vec<Movement>)>,
}

impl<'a> Transfer<'a> {
    pub(super) const fn new(source: &'a Record, target: &'a Record) -> Self {
        let keys = BTreeMap::new();
        Self { source, target, keys, items: Vec::new(), encounters: BTreeMap::new() }
    }

    /// Adds ADT events of an encounter. `is_shared` means that the source record retains other
    /// events of the encounter.
    pub(super) fn add_encounter(
        &mut self,
        id: &EncounterId,
        movements: Vec<Movement>,
        is_shared: bool,
    ) {
        let (from, to) = (self.source.entity.key(), self.target.entity.key());
        let old = encounter_id(from, id.as_str());
        // If both records retain the encounter, its FHIR ID collides unless the ID includes the
        // record key, as it does for an encounter without a visit number.
        let is_taken = is_shared && old == encounter_id(to, id.as_str());
        let name = match is_taken || self.target.state.encounters.contains_key(id) {
            true => EncounterId::new(format!("{to}.{id}")),
            false => id.clone(),
        };
        let new = encounter_id(to, name.as_str());
        let renamed = |mut movement: Movement| {
            movement.message_id =
                movement.message_id.replace(&format!("/{old}/"), &format!("/{new}/"));
            movement
        };
        let movements = movements.into_iter().map(renamed).collect();
        self.keys.insert(key("Encounter", &old), key("Encounter", &new));
        self.encounters.insert(id.clone(), (name, movements));
    }

    /// Adds an item under `id`, unless [`Self::add_encounter`] has already determined its ID.
    pub(super) fn add_item(&mut self, item: Item, id: &str) {
        self.keys.entry(item.key.clone()).or_insert_with(|| key(&item.key.resource_type, id));
        self.items.push(item);
    }

    /// Returns the changes to the target record.
    pub(super) fn into_changes(mut self) -> Changes {
        let mut changes = Changes::default();
        for mut item in std::mem::take(&mut self.items) {
            let labels = self.source.labels(&item.key);
            item.key = self.keys.get(&item.key).cloned().unwrap_or(item.key);
            let id = item.key.id.clone();
            item.edit(|body| self.rewrite_resource(body, &id));
            if let Content::Observation(observation) = &mut item.content {
                observation.encounter = observation.encounter.take().and_then(|id| {
                    let moved = self.encounters.get(&id).map(|(name, _)| name.clone());
                    moved.or_else(|| self.target.state.encounters.contains_key(&id).then_some(id))
                });
            }
            changes.written.push((item, labels));
        }
        for (id, (name, movements)) in self.encounters {
            let labels = self.source.labels(&key("Encounter", id.as_str()));
            let marks = AccessMarks { labels, consent: None };
            if !marks.is_empty() {
                changes.marks.push((key("Encounter", name.as_str()), marks));
            }
            changes.movements.extend(movements.into_iter().map(|one| (name.clone(), one)));
        }
        changes
    }

    fn rewrite_resource(&self, body: &mut Value, id: &str) {
        let Some(members) = body.as_object_mut() else { return };
        members.insert("id".to_owned(), Value::from(id));
        mark_refiled(members);
        if members.get("encounter").is_some_and(|encounter| self.remains_in_source(encounter)) {
            members.shift_remove("encounter");
        }
        for name in SUBJECTS {
            // A subject given by identifier or as a contained resource describes the wrong person,
            // so replace it with a reference to the target patient.
            let Some(subject) = members.get_mut(name).filter(|one| one.is_object()) else {
                continue;
            };
            if local_reference(subject).is_none() {
                *subject = self.patient_reference();
            }
        }
        members.values_mut().for_each(|member| self.rewrite_references(member));
    }

    /// Redirects references to the patient and to moved items. References to items that remain in
    /// the source record are removed, so that no search includes another patient's data.
    fn rewrite_references(&self, value: &mut Value) {
        if let Some(key) = local_reference(value) {
            if key.resource_type == "Patient" && key.id == self.source.entity.key() {
                *value = self.patient_reference();
            } else if let Some(new) = self.keys.get(&key) {
                value["reference"] = Value::from(reference(new));
            } else if self.remains_in_source(value) {
                *value = json!({ "extension": [{ "url": DATA_ABSENT, "valueCode": "unknown" }] });
            }
        } else if let Value::Object(members) = value {
            members.values_mut().for_each(|member| self.rewrite_references(member));
        } else if let Value::Array(items) = value {
            items.iter_mut().for_each(|item| self.rewrite_references(item));
        }
    }

    fn remains_in_source(&self, value: &Value) -> bool {
        local_reference(value).is_some_and(|key| {
            let stored = self.source.state.resources.get(&key);
            stored.is_some_and(|meta| !meta.deleted) && !self.keys.contains_key(&key)
        })
    }

    fn patient_reference(&self) -> Value {
        json!({ "reference": format!("Patient/{}", self.target.entity.key()) })
    }
}

fn local_reference(value: &Value) -> Option<ResourceKey> {
    parse_reference(value.get("reference")?.as_str()?)
}
