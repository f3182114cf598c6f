//! The set of resources derived from a message for one patient, merged with their stored versions.
//! Only resources that differ are written.

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::SubmitError;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use schema_fhir::extract::{CONFIDENTIALITY, SENSITIVITY, security_labels};
use schema_hl7::message::Segment;
use schema_hl7::{Hl7Error, MessagePosition};
use schema_hl7_to_fhir::Action;
use schema_types::ids::EntityId;
use serde_json::{Map, Value, json};

use super::datatypes::compact;
use super::item_corrections::is_resend;
use super::item_identity::{Item, SOURCE_URI};
use super::item_lookup::{Items, Located, Lookup, LookupScope};
use super::{ResourceBuilder, ResourceName, source_timestamp};
use crate::message::to_fhir::json_merge::{absorb, overlay};

/// Maximum number of resources that one message produces for one patient (LIM-1). If there are
/// more, the message is also quarantined.
const DRAFTS_MAX: usize = 2_000;
/// The status elements, which apply to all items that a cancellation or other status change
/// selects.
const STATUS: [&str; 6] = [
    "status",
    "statusReason",
    "docStatus",
    "clinicalStatus",
    "verificationStatus",
    "lifecycleStatus",
];
/// A function that computes the new items of a list from its current items.
pub(super) type ListUpdate<'a> = dyn Fn(&[Value]) -> Vec<Value> + Sync + 'a;

/// Elements that are replaced together: a message that sets one also determines the other.
pub(crate) const TOGETHER: &[&str] = &["clinicalStatus", "verificationStatus"];
/// Groups of mutually exclusive elements. A resource has at most one element from each group.
pub(crate) const EXCLUSIVE: [&[&str]; 5] = [
    &["effectiveDateTime", "effectivePeriod"],
    &["occurrenceDateTime", "occurrencePeriod", "occurrenceString"],
    &["onsetDateTime", "onsetString"],
    &["medicationCodeableConcept", "medicationReference"],
    &["performedDateTime", "performedPeriod"],
];
/// The characters to percent-encode in a URN.
const URN_ENCODE_SET: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// A resource converted from one segment.
pub(crate) struct SegmentResource {
    resource_type: &'static str,
    names: Vec<ResourceName>,
    body: Map<String, Value>,
    /// The sequence number of the source segment among segments of its type, or 0 if it is not
    /// needed.
    segment: usize,
    position: MessagePosition,
    action: Action,
}

impl SegmentResource {
    /// Creates a resource. `names` are its matching keys, such as an order number or an allergen.
    /// The first one that is already in use selects the stored resource to update.
    pub(super) fn new(resource_type: &'static str, names: &[ResourceName], body: Value) -> Self {
        let body = match compact(body) {
            Some(Value::Object(body)) => body,
            Some(_) | None => Map::new(),
        };
        let (position, action) = (MessagePosition::default(), Action::Create);
        Self { resource_type, names: names.to_vec(), body, segment: 0, position, action }
    }

    /// Sets the position of the source segment.
    pub(super) fn at(self, segment: &Segment<'_>) -> Self {
        Self { position: segment.position(), ..self }
    }

    /// Sets the action that the source segment requests.
    pub(super) fn with_action(self, action: Action) -> Self {
        Self { action, ..self }
    }

    /// Sets the position and the sequence number of a source segment that other segments refer to.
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

/// The new content of a resource, with the stored version that it is based on.
pub(super) struct Draft {
    pub(super) body: Map<String, Value>,
    before: Option<Value>,
    /// The stored version number, or 0 if the resource is new.
    pub(super) version: u64,
    /// The position of the segment that describes the resource, if there is one.
    pub(super) position: Option<MessagePosition>,
    /// For a report, the sequence number of its OBR. Otherwise 0.
    order: usize,
    /// The record that stores the resource, if it was looked up. `None` means the message's
    /// patient.
    pub(super) owner: Option<EntityId>,
}

impl Draft {
    pub(super) fn over(body: Map<String, Value>, before: Option<Value>, version: u64) -> Self {
        Self { body, before, version, position: None, order: 0, owner: None }
    }

    /// Creates a draft from a stored item, or an empty draft for a new item.
    pub(super) fn of_item(resource_type: &str, located: Located) -> Self {
        let Located { owner, id, known, meta } = located;
        let (before, version) = known.map_or((None, 0), |known| (known.body, known.version));
        let mut body = before.as_ref().and_then(Value::as_object).cloned().unwrap_or_default();
        body.insert("resourceType".to_owned(), Value::from(resource_type));
        body.insert("id".to_owned(), Value::from(id));
        body.extend(meta.map(|meta| ("meta".to_owned(), meta)));
        node_repository::write::refile::confirm(&mut body);
        Self { owner: Some(owner), ..Self::over(body, before, version) }
    }

    /// Keeps an item of a merged record in that record, with its existing encounter reference.
    fn keep_in_owner_record(&mut self, patient: &EntityId) {
        let Some(owner) = self.owner.as_ref().filter(|owner| *owner != patient) else { return };
        let reference = |one: &EntityId| format!("Patient/{}", one.key());
        let renamed = ReferenceRewrites::from([(reference(patient), Some(reference(owner)))]);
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

    /// Adds security labels to the existing ones.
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

    /// Returns whether the labels of the message (ARV-3) apply. Data about the patient in general
    /// is repeated in many messages, and must not be hidden because one of them is restricted.
    fn takes_message_labels(&self) -> bool {
        match self.text("resourceType") {
            "AllergyIntolerance" | "Patient" => false,
            "Coverage" | "RelatedPerson" => self.before.is_none(),
            _ => true,
        }
    }

    /// Returns whether the content differs from the stored version, ignoring `meta.source` and the
    /// source timestamp.
    pub(super) fn is_changed(&self) -> bool {
        let without_source = |fields: &Map<String, Value>| {
            let mut fields = fields.clone();
            let meta = fields.get_mut("meta").and_then(Value::as_object_mut);
            let is_empty = meta.is_some_and(|meta| {
                meta.shift_remove("source");
                source_timestamp::forget(meta);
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

    /// Sets `meta.source`, and moves `resourceType`, `id` and `meta` to the front.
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

/// The draft resources of one patient.
pub(super) struct Drafts {
    pub(super) items: Items,
    labels: Vec<String>,
    /// Whether later messages have superseded this one, in which case it only adds missing data.
    pub(super) is_late: bool,
    drafts: Vec<Draft>,
}

impl Drafts {
    pub(super) fn new(patient: &EntityId, labels: &[String], is_late: bool) -> Self {
        Self { items: Items::new(patient), labels: labels.to_vec(), is_late, drafts: Vec::new() }
    }

    /// Returns the existing draft of a resource.
    pub(super) fn find(&mut self, resource_type: &str, id: &str) -> Option<&mut Draft> {
        let is_this =
            |one: &&mut Draft| one.text("resourceType") == resource_type && one.text("id") == id;
        self.drafts.iter_mut().find(is_this)
    }

    /// Returns the draft report for the OBR with this sequence number.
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

    /// Returns the drafts of resources that are already stored, whether or not they change.
    pub(super) fn stored(&self) -> impl Iterator<Item = &Draft> {
        self.drafts.iter().filter(|draft| draft.before.is_some())
    }

    /// Adds the labels of the message's stored reports to `labels`, if a labelled report gains a
    /// result. All reports count, because `labels` replaces the labels of every result.
    pub(super) fn inherit_report_labels(&self, labels: &mut Vec<String>) {
        let (mut inherited, mut has_new_result) = (Vec::new(), false);
        for draft in self.stored().filter(|one| one.text("resourceType") == "DiagnosticReport") {
            let Some(before) = &draft.before else { continue };
            let known = security_labels(before);
            has_new_result |= !known.is_empty() && before.get("result") != draft.body.get("result");
            inherited.extend(known);
        }
        if has_new_result {
            labels.extend(inherited);
            labels.sort_unstable();
            labels.dedup();
        }
    }

    /// Gives the new diagnoses of an ADT event the labels of its Encounter.
    pub(super) fn inherit_encounter_labels(&mut self, id: &str) {
        let Some(encounter) = self.find("Encounter", id) else { return };
        let labels = security_labels(&json!({ "meta": encounter.body.get("meta") }));
        for draft in &mut self.drafts {
            if draft.before.is_none() && draft.text("resourceType") == "Condition" {
                draft.label(labels.iter());
            }
        }
    }

    pub(super) fn push(&mut self, draft: Option<Draft>) {
        self.drafts.extend(draft);
    }

    /// Applies a segment's resource to the stored version of the same item, and returns the item's
    /// id.
    pub(super) async fn add_finding(
        &mut self,
        writer: &ResourceBuilder<'_>,
        converted: SegmentResource,
        stay: &str,
    ) -> Result<Option<String>, SubmitError> {
        let (resource_type, names, action) =
            (converted.resource_type, converted.names.clone(), converted.action);
        let item = Item { resource_type, names, body: &converted.body, aliases: &[], action };
        // Check for a resend of misfiled data before the lookup, so that it cannot overwrite a
        // correctly filed resource with the same matching key.
        if is_resend(writer, self.items.corrected(writer).await?, &item, stay).await? {
            let reason = "a correction has removed this item from the record as misfiled";
            writer.record_skipped([Hl7Error::data_type(converted.position, reason)]);
            return Ok(None);
        }
        self.add_with_list(writer, converted, "", &|_| Vec::new()).await
    }

    /// Applies a segment's resource to the stored version of the same item, and extends the list
    /// `element` using `grown`. Returns the item's id.
    pub(super) async fn add_with_list(
        &mut self,
        writer: &ResourceBuilder<'_>,
        converted: SegmentResource,
        element: &str,
        grown: &ListUpdate<'_>,
    ) -> Result<Option<String>, SubmitError> {
        let SegmentResource { resource_type, names, body, segment: order, position, action } =
            converted;
        if self.drafts.len() >= DRAFTS_MAX {
            let reason = "the message produces too many resources; the rest are skipped";
            writer.record_skipped([Hl7Error::data_type(position, reason)]);
            return Ok(None);
        }
        // A report is also matched by its results.
        let mut described = body.clone();
        if !element.is_empty() {
            described.insert(element.to_owned(), Value::Array(grown(&[])));
        }
        let item = Item { resource_type, names, body: &described, aliases: &[], action };
        let lookup = self.items.claim(writer, &item, LookupScope::NAMES).await?;
        if resource_type == "AllergyIntolerance"
            && action != Action::Create
            && (item.numbers().next().is_none() || !matches!(lookup, Lookup::Found(_)))
            && self.items.is_in_merged_record(writer, &item).await?
        {
            let reason = "the allergy in a merged record is unchanged; expected its number (IAM-7) \
                          or that record's patient number";
            writer.record_skipped([Hl7Error::data_type(position, reason)]);
        }
        let mut found = match lookup {
            Lookup::Found(found) => found,
            // These segments accompany an admission or results, which must not be delayed. A new
            // item is therefore created even if the match is ambiguous.
            Lookup::New | Lookup::Ambiguous => {
                // New results of a misfiled report are misfiled too.
                if resource_type == "DiagnosticReport" {
                    self.items.check_not_removed(writer, &item).await?;
                }
                vec![self.items.create(writer, &item).await?]
            }
        };
        let (located, status) = (found.remove(0), status_of(&body));
        let body = if item.is_status_only(located.body()) { status.clone() } else { body };
        let id = located.id.clone();
        if let Some(draft) = self.describe(writer, resource_type, located, body, position) {
            draft.order = if draft.order == 0 { order } else { draft.order };
            let more = grown(list(&draft.body, element));
            if !more.is_empty() {
                draft.body.insert(element.to_owned(), Value::Array(more));
            }
        }
        for other in found {
            self.describe(writer, resource_type, other, status.clone(), position);
        }
        Ok(Some(id))
    }

    /// Applies a segment's content to an item. Returns `None` if a later message has already
    /// described the item.
    fn describe(
        &mut self,
        writer: &ResourceBuilder<'_>,
        resource_type: &str,
        located: Located,
        body: Map<String, Value>,
        position: MessagePosition,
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
        overlay(writer, &mut draft.body, body);
        draft.position = Some(position);
        self.drafts.push(draft);
        self.drafts.last_mut()
    }

    /// Creates the directory resources that the drafts refer to, and returns the drafts that differ
    /// from their stored versions.
    pub(super) async fn into_changed(
        mut self,
        writer: &ResourceBuilder<'_>,
    ) -> Result<Vec<Draft>, SubmitError> {
        let mut known = BTreeSet::new();
        let mut wanted = BTreeSet::new();
        for draft in &self.drafts {
            draft.before.iter().for_each(|before| references(before, &mut known));
            draft.body.values().for_each(|value| references(value, &mut wanted));
        }
        let renamed = writer.ensure_directory_entries(known, wanted).await?;
        let source = format!("{SOURCE_URI}{}", writer.sender());
        let labels = std::mem::take(&mut self.labels);
        let mut changed = Vec::new();
        for mut draft in self.drafts {
            draft.body.values_mut().for_each(|value| rename(value, &renamed));
            draft.keep_in_owner_record(self.items.patient());
            if draft.takes_message_labels() {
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

/// Returns the status elements of a converted resource. A status change also applies them to
/// related resources, such as the other tests of a cancelled order.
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

/// Collects every reference in a value.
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

/// Maps references to their replacements. `None` means that the reference cannot be resolved and is
/// removed.
pub(super) type ReferenceRewrites = BTreeMap<String, Option<String>>;

pub(super) fn rename(value: &mut Value, renamed: &ReferenceRewrites) {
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

impl ResourceBuilder<'_> {
    /// Returns the sender, percent-encoded for use in a URN.
    pub(super) fn sender(&self) -> String {
        utf8_percent_encode(self.source.as_str(), URN_ENCODE_SET).to_string()
    }
}
