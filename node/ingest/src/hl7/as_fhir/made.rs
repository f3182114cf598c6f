//! The resources of one person in a message, joined with what is stored of them. Only what differs
//! is written.

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::SubmitError;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use schema_fhir::extract::{CONFIDENTIALITY, SENSITIVITY};
use schema_hl7::message::Segment;
use schema_hl7::{Hl7Error, MessagePosition};
use schema_types::ids::EntityId;
use schema_v2map::Action;
use serde_json::{Map, Value, json};

use super::datatypes::compact;
use super::item_corrections::is_resend;
use super::item_identity::{Item, SOURCE_URI};
use super::item_lookup::{Items, Located, Lookup, Reach};
use super::stay::add_identifiers;
use super::{ResourceMaker, ResourceName, stated};

/// Resources that one message makes of one person (LIM-1). With more it is also quarantined.
const DRAFTS_MAX: usize = 2_000;
/// Elements that hold for all items that a cancellation or another status change selects.
const STATUS: [&str; 6] = [
    "status",
    "statusReason",
    "docStatus",
    "clinicalStatus",
    "verificationStatus",
    "lifecycleStatus",
];
/// What a list becomes, from what it was.
pub(super) type Grown<'a> = dyn Fn(&[Value]) -> Vec<Value> + Sync + 'a;

/// Elements that are said together: who says one says something about the other.
const TOGETHER: &[&str] = &["clinicalStatus", "verificationStatus"];
/// Elements of which a resource has one.
const EXCLUSIVE: [&[&str]; 5] = [
    &["effectiveDateTime", "effectivePeriod"],
    &["occurrenceDateTime", "occurrencePeriod", "occurrenceString"],
    &["onsetDateTime", "onsetString"],
    &["medicationCodeableConcept", "medicationReference"],
    &["performedDateTime", "performedPeriod"],
];
/// What stands in a URN as it is.
const PLAIN: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// What one segment says.
pub(in crate::hl7) struct MadeResource {
    resource_type: &'static str,
    names: Vec<ResourceName>,
    body: Map<String, Value>,
    /// Which of the segments of its name tells of it; 0: it does not matter.
    segment: usize,
    position: MessagePosition,
    action: Action,
}

impl MadeResource {
    /// A resource that is found again by the first of its names that is known.
    pub(super) fn new(resource_type: &'static str, names: &[ResourceName], body: Value) -> Self {
        let body = match compact(body) {
            Some(Value::Object(body)) => body,
            Some(_) | None => Map::new(),
        };
        let (position, action) = (MessagePosition::default(), Action::Create);
        Self { resource_type, names: names.to_vec(), body, segment: 0, position, action }
    }

    /// The same with the segment that describes it.
    pub(super) fn at(self, segment: &Segment<'_>) -> Self {
        Self { position: segment.position(), ..self }
    }

    /// The same with the action that its segment requests.
    pub(super) fn with_action(self, action: Action) -> Self {
        Self { action, ..self }
    }

    /// The same of a segment that others refer to.
    pub(super) fn of(self, segment: &Segment<'_>) -> Self {
        Self { segment: segment.sequence(), ..self.at(segment) }
    }

    pub(super) const fn body(&self) -> &Map<String, Value> {
        &self.body
    }

    pub(super) fn set(&mut self, name: &str, value: Option<Value>) {
        self.body.extend(value.map(|value| (name.to_owned(), value)));
    }
}

/// A resource as it should be, on top of what is stored.
pub(super) struct Draft {
    pub(super) body: Map<String, Value>,
    before: Option<Value>,
    /// Of what is stored; 0: nothing.
    pub(super) version: u64,
    /// The segment that tells of it, where its message is about it.
    pub(super) position: Option<MessagePosition>,
    /// Which OBR a report is of; 0: it is none.
    order: usize,
    /// The record that has it, if that was looked up; otherwise the patient of the message.
    pub(super) owner: Option<EntityId>,
}

impl Draft {
    pub(super) fn over(body: Map<String, Value>, (before, version): (Option<Value>, u64)) -> Self {
        Self { body, before, version, position: None, order: 0, owner: None }
    }

    /// An item as it is stored, or an empty one.
    pub(super) fn of_item(resource_type: &str, located: Located) -> Self {
        let Located { owner, id, known, meta } = located;
        let (before, version) = known.map_or((None, 0), |known| (known.body, known.version));
        let mut body = before.as_ref().and_then(Value::as_object).cloned().unwrap_or_default();
        body.insert("resourceType".to_owned(), Value::from(resource_type));
        body.insert("id".to_owned(), Value::from(id));
        body.extend(meta.map(|meta| ("meta".to_owned(), meta)));
        crate::corrections::confirm(&mut body);
        Self { owner: Some(owner), ..Self::over(body, (before, version)) }
    }

    /// Keeps an item of a merged record in that record, with the encounter that it has there.
    fn stay_with_owner(&mut self, patient: &EntityId) {
        let Some(owner) = self.owner.as_ref().filter(|owner| *owner != patient) else { return };
        let reference = |one: &EntityId| format!("Patient/{}", one.key());
        let renamed = Renamed::from([(reference(patient), Some(reference(owner)))]);
        self.body.values_mut().for_each(|value| rename(value, &renamed));
        for name in ["encounter", "context"] {
            match self.before.as_ref().and_then(|before| before.get(name)) {
                Some(before) => self.body.insert(name.to_owned(), before.clone()),
                None => self.body.shift_remove(name),
            };
        }
    }

    pub(super) fn text(&self, name: &str) -> &str {
        self.body.get(name).and_then(Value::as_str).unwrap_or_default()
    }

    /// Adds security labels to those that are there.
    pub(super) fn label<'l>(&mut self, labels: impl Iterator<Item = &'l String>) {
        for label in labels {
            let is_degree = matches!(label.as_str(), "R" | "V");
            let system = if is_degree { CONFIDENTIALITY } else { SENSITIVITY };
            let coding = json!({ "system": system, "code": label });
            let meta = self.body.entry("meta").or_insert_with(|| json!({}));
            let Some(meta) = meta.as_object_mut() else { continue };
            let known = meta.entry("security").or_insert_with(|| json!([]));
            let Some(known) = known.as_array_mut() else { continue };
            if !known.iter().any(|one| one.get("code") == coding.get("code")) {
                known.push(coding);
            }
        }
    }

    /// Whether it says something else than what is stored; who said it last makes no difference.
    pub(super) fn is_changed(&self) -> bool {
        let without_source = |fields: &Map<String, Value>| {
            let mut fields = fields.clone();
            let meta = fields.get_mut("meta").and_then(Value::as_object_mut);
            let is_empty = meta.is_some_and(|meta| {
                meta.shift_remove("source");
                stated::forget(meta);
                meta.is_empty()
            });
            if is_empty {
                fields.shift_remove("meta");
            }
            fields
        };
        let before = self.before.as_ref().and_then(Value::as_object).map(without_source);
        before.is_none_or(|before| before != without_source(&self.body))
    }

    /// Says who told it, and puts what every resource has before the rest.
    fn set_source(&mut self, source: &str) {
        let mut rest = std::mem::take(&mut self.body);
        let mut meta = match rest.shift_remove("meta") {
            Some(Value::Object(meta)) => meta,
            Some(_) | None => Map::new(),
        };
        meta.insert("source".to_owned(), Value::from(source));
        let names = ["resourceType", "id"].into_iter();
        self.body.extend(names.filter_map(|name| rest.shift_remove_entry(name)));
        self.body.insert("meta".to_owned(), Value::Object(meta));
        self.body.extend(rest);
    }
}

/// The resources of one person.
pub(super) struct Drafts {
    pub(super) items: Items,
    labels: Vec<String>,
    /// Whether the message was overtaken by later ones: it only adds what nobody told.
    pub(super) is_late: bool,
    drafts: Vec<Draft>,
}

impl Drafts {
    pub(super) fn new(patient: &EntityId, labels: &[String], is_late: bool) -> Self {
        Self { items: Items::new(patient), labels: labels.to_vec(), is_late, drafts: Vec::new() }
    }

    /// What there is already of a resource.
    pub(super) fn find(&mut self, resource_type: &str, id: &str) -> Option<&mut Draft> {
        let is_this =
            |one: &&mut Draft| one.text("resourceType") == resource_type && one.text("id") == id;
        self.drafts.iter_mut().find(is_this)
    }

    /// The report of the OBR with this sequence number.
    pub(super) fn report_of(&mut self, order: usize) -> Option<&mut Draft> {
        self.drafts.iter_mut().find(|one| one.order == order)
    }

    /// Adds a specimen to the report of an OBR.
    pub(super) fn add_specimen(&mut self, order: usize, id: &str) {
        let Some(report) = self.report_of(order) else { return };
        let specimen = json!({ "reference": format!("Specimen/{id}") });
        let known = report.body.entry("specimen").or_insert_with(|| json!([]));
        if let Some(known) = known.as_array_mut().filter(|known| !known.contains(&specimen)) {
            known.push(specimen);
        }
    }

    /// The drafts of resources that are already stored, whether they change or not.
    pub(super) fn stored(&self) -> impl Iterator<Item = &Draft> {
        self.drafts.iter().filter(|draft| draft.before.is_some())
    }

    pub(super) fn push(&mut self, draft: Option<Draft>) {
        self.drafts.extend(draft);
    }

    /// Adds what a segment says to what is stored of the same item, and returns its id.
    pub(super) async fn add_finding(
        &mut self,
        maker: &ResourceMaker<'_>,
        made: MadeResource,
        stay: &str,
    ) -> Result<Option<String>, SubmitError> {
        let (resource_type, names, action) = (made.resource_type, made.names.clone(), made.action);
        let item = Item { resource_type, names, body: &made.body, aliases: &[], action };
        // Before the lookup: the resend must not overwrite a true item with the same name.
        if is_resend(maker, self.items.corrected(maker).await?, (&item, stay)).await? {
            let reason = "a correction has removed this item from the record as misfiled";
            maker.leave([Hl7Error::data_type(made.position, reason)]);
            return Ok(None);
        }
        self.add_listing(maker, made, ("", &|_| Vec::new())).await
    }

    /// The same, and an element with a list that grows.
    pub(super) async fn add_listing(
        &mut self,
        maker: &ResourceMaker<'_>,
        made: MadeResource,
        (element, grown): (&str, &Grown<'_>),
    ) -> Result<Option<String>, SubmitError> {
        let MadeResource { resource_type, names, body, segment: order, position, action } = made;
        if self.drafts.len() >= DRAFTS_MAX {
            let reason = "the message makes too many resources; the rest is left out";
            maker.leave([Hl7Error::data_type(position, reason)]);
            return Ok(None);
        }
        // A report is also recognised by its results.
        let mut described = body.clone();
        if !element.is_empty() {
            described.insert(element.to_owned(), Value::Array(grown(&[])));
        }
        let item = Item { resource_type, names, body: &described, aliases: &[], action };
        let lookup = self.items.claim(maker, &item, Reach::NAMES).await?;
        if resource_type == "AllergyIntolerance"
            && action != Action::Create
            && (item.numbers().next().is_none() || !matches!(lookup, Lookup::Found(_)))
            && self.items.is_in_merged_record(maker, &item).await?
        {
            let reason = "the allergy in a merged record is unchanged; expected its number (IAM-7) \
                          or that record's patient number";
            maker.leave([Hl7Error::data_type(position, reason)]);
        }
        let mut found = match lookup {
            Lookup::Found(found) => found,
            // These segments come with an admission or with results, which must not wait.
            Lookup::New | Lookup::Ambiguous => {
                // New results of a misfiled report are misfiled too.
                if resource_type == "DiagnosticReport" {
                    self.items.check_not_removed(maker, &item).await?;
                }
                vec![self.items.create(maker, &item).await?]
            }
        };
        let (located, status) = (found.remove(0), status_of(&body));
        let body = if item.is_status_only(located.body()) { status.clone() } else { body };
        let id = located.id.clone();
        if let Some(draft) = self.describe(maker, (resource_type, located), (body, position)) {
            draft.order = if draft.order == 0 { order } else { draft.order };
            let more = grown(list(&draft.body, element));
            if !more.is_empty() {
                draft.body.insert(element.to_owned(), Value::Array(more));
            }
        }
        for other in found {
            self.describe(maker, (resource_type, other), (status.clone(), position));
        }
        Ok(Some(id))
    }

    /// Applies a description to an item; `None` if a later message has described it.
    fn describe(
        &mut self,
        maker: &ResourceMaker<'_>,
        (resource_type, located): (&str, Located),
        (body, position): (Map<String, Value>, MessagePosition),
    ) -> Option<&mut Draft> {
        let id = located.id.clone();
        if let Some(same) = self.find(resource_type, &id) {
            absorb(&mut same.body, body);
            return self.find(resource_type, &id);
        }
        let whose = json!({ "reference": format!("Patient/{}", located.owner.key()) });
        let mut draft = Draft::of_item(resource_type, located);
        if self.is_late && draft.before.is_some() {
            return None;
        }
        draft.body.entry(subject_of(resource_type)).or_insert(whose);
        overlay(maker, &mut draft.body, body);
        draft.position = Some(position);
        self.drafts.push(draft);
        self.drafts.last_mut()
    }

    /// The resources that differ from what is stored, with everything that they refer to in place.
    pub(super) async fn changed(
        mut self,
        maker: &ResourceMaker<'_>,
    ) -> Result<Vec<Draft>, SubmitError> {
        let mut known = BTreeSet::new();
        let mut wanted = BTreeSet::new();
        for draft in &self.drafts {
            draft.before.iter().for_each(|before| references(before, &mut known));
            draft.body.values().for_each(|value| references(value, &mut wanted));
        }
        let renamed = maker.settle_directory(known, wanted).await?;
        let source = format!("{SOURCE_URI}{}", maker.sender());
        let labels = std::mem::take(&mut self.labels);
        let mut changed = Vec::new();
        for mut draft in self.drafts {
            draft.body.values_mut().for_each(|value| rename(value, &renamed));
            draft.stay_with_owner(self.items.patient());
            if draft.text("resourceType") != "Patient" {
                draft.label(labels.iter());
            }
            if draft.is_changed() {
                draft.set_source(&source);
                changed.push(draft);
            }
        }
        Ok(changed)
    }
}

/// The part of a description that applies to the other items of a status change.
pub(super) fn status_of(described: &Map<String, Value>) -> Map<String, Value> {
    let status = described.iter().filter(|(name, _)| STATUS.contains(&name.as_str()));
    status.map(|(name, value)| (name.clone(), value.clone())).collect()
}

fn subject_of(resource_type: &str) -> &'static str {
    match resource_type {
        "AllergyIntolerance" | "RelatedPerson" => "patient",
        "Coverage" => "beneficiary",
        _ => "subject",
    }
}

fn list<'a>(fields: &'a Map<String, Value>, name: &str) -> &'a [Value] {
    fields.get(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Replaces what a segment says; the rest stays.
pub(super) fn overlay(
    maker: &ResourceMaker<'_>,
    fields: &mut Map<String, Value>,
    said: Map<String, Value>,
) {
    for others in EXCLUSIVE.into_iter().chain([TOGETHER]) {
        if others.iter().any(|name| said.contains_key(*name)) {
            others.iter().for_each(|other| drop(fields.shift_remove(*other)));
        }
    }
    for (name, value) in said {
        if let Value::Array(numbers) = &value
            && name == "identifier"
        {
            add_identifiers(&maker.mapping, fields, numbers.iter().cloned());
        } else {
            fields.insert(name, value);
        }
    }
}

/// Adds what is not there, or was not known.
pub(super) fn fill(
    maker: &ResourceMaker<'_>,
    fields: &mut Map<String, Value>,
    said: Map<String, Value>,
) {
    for (name, value) in said {
        let others = EXCLUSIVE.iter().find(|others| others.contains(&name.as_str()));
        let names: Vec<&str> = others.map_or_else(|| vec![name.as_str()], |all| all.to_vec());
        let is_known = |name: &&str| fields.get(*name).is_some_and(|known| !is_unknown(known));
        if let Value::Array(numbers) = &value
            && name == "identifier"
        {
            add_identifiers(&maker.mapping, fields, numbers.iter().cloned());
        } else if !names.iter().any(is_known) {
            names.iter().for_each(|other| drop(fields.shift_remove(*other)));
            fields.insert(name, value);
        }
    }
}

/// Whether a value only says that nobody knows it.
fn is_unknown(value: &Value) -> bool {
    const ABSENT: &str = "http://terminology.hl7.org/CodeSystem/data-absent-reason";
    let system = value.pointer("/coding/0/system").and_then(Value::as_str);
    value.as_str() == Some("unknown") || system == Some(ABSENT)
}

/// Two segments about one thing: lists are joined, of other elements the first one stays.
pub(super) fn absorb(fields: &mut Map<String, Value>, more: Map<String, Value>) {
    for (name, value) in more {
        match (fields.get_mut(&name), value) {
            (Some(Value::Array(known)), Value::Array(more)) => {
                for one in more {
                    if !known.contains(&one) {
                        known.push(one);
                    }
                }
            }
            (Some(_), _) => {}
            (None, value) => drop(fields.insert(name, value)),
        }
    }
}

/// Every reference in a value.
pub(super) fn references(value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => {
            let reference = fields.get("reference").and_then(Value::as_str);
            found.extend(reference.map(str::to_owned));
            fields.values().for_each(|value| references(value, found));
        }
        Value::Array(items) => items.iter().for_each(|item| references(item, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// What became of references: another one, or none that can be followed.
pub(super) type Renamed = BTreeMap<String, Option<String>>;

pub(super) fn rename(value: &mut Value, renamed: &Renamed) {
    match value {
        Value::Object(fields) => {
            let reference = fields.get("reference").and_then(Value::as_str);
            match reference.and_then(|reference| renamed.get(reference)) {
                Some(Some(other)) => {
                    fields.insert("reference".to_owned(), Value::from(other.as_str()));
                }
                Some(None) => drop(fields.shift_remove("reference")),
                None => {}
            }
            fields.values_mut().for_each(|value| rename(value, renamed));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| rename(item, renamed)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

impl ResourceMaker<'_> {
    /// The sender as it is written in a URN.
    pub(super) fn sender(&self) -> String {
        utf8_percent_encode(self.source.as_str(), PLAIN).to_string()
    }
}
