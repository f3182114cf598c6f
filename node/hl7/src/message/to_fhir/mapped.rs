//! Converts message content other than ADT events and results, using the maps of
//! `schema-hl7-to-fhir`: orders, medication, vaccinations, appointments, documents, billing,
//! problems and referrals. The resources are written in the commit of the message's own command, so
//! patient matching, duplicate detection, acknowledgements and scores work as for any other
//! message. They are overlaid on the stored versions, because a message may contain only what
//! changed.

use std::collections::BTreeMap;
use std::sync::PoisonError;

use actors_patient::Patient;
use actors_patient::command::Command;
use actors_patient::decide::ReportPreview;
use actors_runtime::{SubmitError, load};
use node_gateway::ids::derived_id;
use node_repository::write::derived;
use schema_conversion::{DraftName, parse_draft_link};
use schema_fhir::extract::security_labels;
use schema_fhir::render::encounter_id;
use schema_hl7::message::{FieldPart, Segment};
use schema_hl7::time::SourceZone;
use schema_hl7::{Hl7Error, MessagePosition, SegmentName};
use schema_hl7_to_fhir::{Action, MappedResource, SiteResolver};
use schema_types::clinical::Location;
use schema_types::time::Timestamp;
use serde_json::{Map, Value, json};

use super::datatypes::{Mapping, compact};
use super::item_identity::{Item, is_grouped};
use super::item_lookup::{Items, Located, Lookup, LookupScope, conflict};
use super::json_merge::{absorb, fill, overlay};
use super::resource_set::{Draft, Drafts, ReferenceRewrites, rename, status_of};
use super::results::specimens_of;
use super::{ResourceBuilder, referenced_encounter, source_timestamp};
use crate::message::plan::PlannedCommand;
use crate::message::read::ReadableMessage;

impl SiteResolver for Mapping<'_> {
    fn zone(&self) -> SourceZone {
        self.zone
    }

    fn system(&self, namespace: &str, universal: &str) -> Option<String> {
        Mapping::system(self, namespace, universal)
    }

    fn practitioner(&self, person: &FieldPart<'_>) -> Option<Value> {
        Mapping::practitioner(self, person)
    }

    fn staff(&self, number: &str, authority: [&str; 2]) -> Option<Value> {
        self.doctor(number, &authority.map(str::to_owned), "", None)
    }

    fn place(&self, place: &FieldPart<'_>) -> Option<Value> {
        let name = |number: usize| place.component(number).subcomponent(1).value();
        let [ward, room, bed, facility] = [1, 2, 3, 4].map(name);
        let is_named = [&ward, &room, &bed, &facility].iter().any(|name| !name.is_empty());
        let facility = if facility.is_empty() { self.facility.to_owned() } else { facility };
        let place = Location { facility, ward, room, bed };
        is_named.then(|| Mapping::place(self, &place)).flatten()
    }
}

/// A mapped resource that has been assigned an id.
struct LocatedResource {
    resource: MappedResource,
    located: Located,
    /// Other stored resources to which its status change also applies, such as the other tests of a
    /// cancelled order.
    others: Vec<Located>,
}

/// The ids of the resources of a message, by type and name.
type IdsByName<'a> = BTreeMap<(&'a str, &'a DraftName), &'a str>;

/// Returns the item that a mapped resource describes, and where to look for it.
fn item_of(resource: &MappedResource) -> (Item<'_>, LookupScope<'_>) {
    let resource_type = resource.resource_type.as_str();
    let is_grouped = is_grouped(resource_type);
    let names = if is_grouped { &resource.numbers } else { &resource.names };
    let item = Item {
        resource_type,
        names: names.iter().map(DraftName::as_text).collect(),
        body: resource.stated.expose(),
        aliases: if is_grouped { &resource.apart } else { &[] },
        action: resource.action,
    };
    (item, LookupScope { suffix: resource.apart.first().filter(|_| is_grouped), searches: true })
}

/// Collects the `reference` string of every Reference in a JSON value, each with the Reference's
/// `identifier`.
fn collect_links<'a>(value: &'a Value, links: &mut BTreeMap<&'a str, Option<&'a Value>>) {
    match value {
        Value::Object(members) => {
            let reference = members.get("reference").and_then(Value::as_str);
            links.extend(reference.map(|text| (text, members.get("identifier"))));
            members.values().for_each(|member| collect_links(member, links));
        }
        Value::Array(items) => items.iter().for_each(|item| collect_links(item, links)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

impl ResourceBuilder<'_> {
    /// Records warnings for content that could not be converted to a resource.
    pub(super) fn record_skipped(&self, left: impl IntoIterator<Item = Hl7Error>) {
        let mut noted = self.left.lock().unwrap_or_else(PoisonError::into_inner);
        left.into_iter().for_each(|warning| warning.add_to(&mut noted));
    }

    /// Records that a segment has been converted or reported. Returns `false` if it was already
    /// recorded.
    pub(super) fn mark_read(&self, segment: &Segment<'_>) -> bool {
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        read.insert((segment.name(), segment.sequence()))
    }

    pub(super) fn mark_all_read(&self, segments: impl IntoIterator<Item = (SegmentName, usize)>) {
        self.read.lock().unwrap_or_else(PoisonError::into_inner).extend(segments);
    }

    /// Removes and returns the recorded warnings.
    pub(super) fn left(&self) -> Vec<Hl7Error> {
        std::mem::take(&mut *self.left.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Switches a planned command to its fallback patient if the identifiers match several records
    /// and the first one rejects the command, so that the resources go to the same record as the
    /// results.
    pub(super) async fn resolve_fallback_patient(
        &self,
        step: &mut PlannedCommand,
    ) -> Result<(), SubmitError> {
        if step.otherwise.is_none()
            || !matches!(step.command, Command::RecordObservations(_))
            || self.preview(&step.patient, step.command.clone()).await?.is_some()
        {
            return Ok(());
        }
        if let Some((_, patient, command)) = step.otherwise.take() {
            (step.patient, step.command) = (patient, command);
        }
        Ok(())
    }

    /// Adds the resources that the maps produce from a message for one patient.
    pub(super) async fn add_mapped_resources(
        &self,
        step: &mut PlannedCommand,
        reading: &ReadableMessage,
        mut drafts: Drafts,
        stay: Option<String>,
    ) -> Result<Drafts, SubmitError> {
        let header = &reading.header;
        let (kind, trigger) = (&*header.message_type, &*header.trigger);
        let maps = &self.gateway.limits.hl7_maps;
        let segments = maps.segments_of(kind, &reading.message, &step.named.pids);
        let mapped = maps.map(kind, trigger, &segments, &self.mapping);
        self.record_skipped(mapped.warnings);
        self.mark_all_read(mapped.read);
        let stay = match stay {
            Some(stay) => Some(stay),
            None => self.find_or_create_encounter(&mut drafts, step, &segments).await?,
        };
        self.add_unmapped(&mut drafts, step, reading, &segments, stay.as_deref()).await?;
        // In messages other than results and ADT events, the resources are the main content and
        // must not be lost if they are rejected. Results and ADT events are valid without them.
        let is_essential = !matches!(kind, "ADT" | "ORU" | "OUL");
        let mut all = Vec::with_capacity(mapped.resources.len());
        for (index, resource) in mapped.resources.into_iter().enumerate() {
            all.extend(
                self.locate_or_create(&mut drafts.items, resource, index, is_essential).await?,
            );
        }
        step.is_of_resources = !all.is_empty() && is_essential;
        for (specimen, order) in specimens_of(&segments, kind == "OUL") {
            let is_this = |one: &&LocatedResource| {
                one.resource.resource_type == "Specimen"
                    && one.resource.position == MessagePosition::segment("SPM", specimen)
            };
            if let Some(one) = all.iter().find(is_this) {
                drafts.add_specimen(order, &one.located.id);
            }
        }
        let mut ids = IdsByName::new();
        for LocatedResource { resource, located, .. } in &all {
            let key = |name| ((resource.resource_type.as_str(), name), located.id.as_str());
            ids.extend(resource.names.iter().map(key));
        }
        let stated_at = header.sent_at.unwrap_or(self.received_at);
        for LocatedResource { resource, located, .. } in &all {
            let renamed = self.links(&mut drafts.items, resource, &ids, &stay).await?;
            let [incoming, defaults] = [&resource.stated, &resource.defaults]
                .map(|elements| with_rewritten_references(elements.expose(), &renamed));
            let content =
                incoming.get("content").filter(|_| matches!(trigger, "T05" | "T06")).cloned();
            self.overlay_item(&mut drafts, resource, located, incoming, defaults, stated_at);
            append(&mut drafts, located, content);
            if resource.resource_type == "DocumentReference" {
                self.inherit_labels(&mut drafts, &located.id, &renamed).await?;
            }
        }
        // Apply status changes that affect several resources last, so that a resource's own
        // segments take precedence.
        for LocatedResource { resource, others, .. } in &all {
            for other in others {
                let status = status_of(resource.stated.expose());
                self.overlay_item(&mut drafts, resource, other, status, Map::new(), stated_at);
            }
        }
        Ok(drafts)
    }

    /// If a document has no confidentiality status (TXA-18), gives it the security labels of the
    /// document that it amends or replaces.
    async fn inherit_labels(
        &self,
        drafts: &mut Drafts,
        id: &str,
        links: &ReferenceRewrites,
    ) -> Result<(), SubmitError> {
        let draft = drafts.find("DocumentReference", id);
        let Some(draft) = draft.filter(|draft| !draft.body.contains_key("securityLabel")) else {
            return Ok(());
        };
        for link in links.values().flatten() {
            let Some(parent) = link.strip_prefix("DocumentReference/") else { continue };
            let place = ("DocumentReference", parent);
            let owner = derived::find_owner_entity(self.gateway, self.snapshot, place).await?;
            let Some(owner) = owner else { continue };
            let stored = derived::load_stored_body(self.snapshot, &owner, place).await?;
            if let Some(body) = stored.and_then(|stored| stored.body) {
                draft.label(security_labels(&body).iter());
            }
        }
        Ok(())
    }

    /// Adds the diagnoses, allergies, related persons, coverage and notes in one patient's
    /// segments.
    async fn add_unmapped(
        &self,
        drafts: &mut Drafts,
        step: &mut PlannedCommand,
        reading: &ReadableMessage,
        segments: &[Segment<'_>],
        stay: Option<&str>,
    ) -> Result<(), SubmitError> {
        let (maps, header) = (&self.gateway.limits.hl7_maps, &reading.header);
        let stay = stay.and_then(|stay| stay.strip_prefix("Encounter/")).unwrap_or_default();
        // With several patients, segments before the first PID cannot be attributed to any of them.
        let is_only = reading
            .message
            .segments()
            .filter(|one| one.is("PID"))
            .nth(step.named.pids.len())
            .is_none();
        let own = segments.iter().skip_while(|one| !is_only && !one.is("PID"));
        let own: Vec<Segment<'_>> = own.copied().collect();
        if !matches!(step.command, Command::ApplyAdt(_)) {
            let also =
                own.iter().filter(|one| maps.is_processed_as_adt(&header.message_type, one.name()));
            let also: Vec<Segment<'_>> = also.copied().collect();
            self.add_findings(drafts, &also, stay).await?;
        }
        self.add_notes(drafts, &mut step.command, &own, header.has_orc_after_obr(), stay).await
    }

    /// Returns the reference to the encounter in a message without results. The encounter is looked
    /// up by its number, or created from the data in the message.
    async fn find_or_create_encounter(
        &self,
        drafts: &mut Drafts,
        step: &PlannedCommand,
        segments: &[Segment<'_>],
    ) -> Result<Option<String>, SubmitError> {
        let Some(named) = &step.named.stay else { return Ok(None) };
        let Command::RecordObservations(report) = &step.command else { return Ok(None) };
        let patient = &step.patient;
        let state = load::load::<Patient>(self.snapshot, patient).await?.state;
        let state = ReportPreview::unchanged(state);
        let known = referenced_encounter(&state, Some(named), report.visit.as_ref());
        let stay = known.unwrap_or_else(|| named.clone());
        let id = encounter_id(patient.key(), stay.as_str());
        match derived::find_owner_entity(self.gateway, self.snapshot, ("Encounter", &id)).await? {
            Some(holder) if holder != *patient => return Ok(None),
            Some(_) => {}
            None => {
                let words = self.mapping.visit_details(segments);
                self.stay(drafts, patient, &stay, &state, words).await?;
            }
        }
        Ok(Some(format!("Encounter/{id}")))
    }

    /// Matches a resource to a stored item or assigns it a new id. Returns `None` if it only
    /// changes an item that is not stored.
    ///
    /// # Errors
    /// Returns `MED-PAT-010` if `is_essential` is set and the number does not identify exactly one
    /// item.
    async fn locate_or_create(
        &self,
        items: &mut Items,
        resource: MappedResource,
        index: usize,
        is_essential: bool,
    ) -> Result<Option<LocatedResource>, SubmitError> {
        for described in std::iter::once(&resource).chain(resource.otherwise.as_deref()) {
            let (item, reach) = item_of(described);
            match items.claim(self, &item, reach).await? {
                Lookup::Found(mut others) => {
                    let (resource, located) = (described.clone(), others.remove(0));
                    return Ok(Some(LocatedResource { resource, located, others }));
                }
                Lookup::Ambiguous if is_essential => {
                    return Err(conflict(format!(
                        "{}: the number does not identify one item; it matches several, or the \
                         stored item has a different drug, service or facility",
                        resource.position
                    )));
                }
                Lookup::Ambiguous | Lookup::New => {}
            }
        }
        if resource.is_change {
            if is_essential {
                items.check_not_removed(self, &item_of(&resource).0).await?;
            }
            return Ok(None);
        }
        let located = if resource.names.is_empty() {
            // Without a number, the id is derived from the message and the resource's position in
            // it.
            let (kind, owner) = (resource.resource_type.as_str(), items.patient().clone());
            let (message, place) = (self.writer.message(), index.to_string());
            let id = derived_id(&[
                kind.as_bytes(),
                owner.key().as_bytes(),
                &message.0,
                place.as_bytes(),
            ]);
            let known = derived::load_stored_body(self.snapshot, &owner, (kind, &id)).await?;
            Located { owner, id, known, meta: None }
        } else {
            items.check_not_removed(self, &item_of(&resource).0).await?;
            items.create(self, &item_of(&resource).0).await?
        };
        Ok(Some(LocatedResource { resource, located, others: Vec::new() }))
    }

    /// Resolves the links of a resource to references. A link that cannot be resolved maps to
    /// `None`.
    async fn links(
        &self,
        items: &mut Items,
        resource: &MappedResource,
        ids: &IdsByName<'_>,
        stay: &Option<String>,
    ) -> Result<ReferenceRewrites, SubmitError> {
        let mut links = BTreeMap::new();
        for elements in [&resource.stated, &resource.defaults] {
            elements.expose().values().for_each(|value| collect_links(value, &mut links));
        }
        let mut renamed = ReferenceRewrites::new();
        for (text, identifier) in links {
            let Some((kind, name)) = parse_draft_link(text) else { continue };
            let to = match (kind, ids.get(&(kind, &name))) {
                ("Patient", _) => Some(format!("Patient/{}", items.patient().key())),
                ("Encounter", _) => stay.clone(),
                (_, Some(id)) => Some(format!("{kind}/{id}")),
                (_, None) => self.target(items, resource, kind, &name, identifier).await?,
            };
            renamed.insert(text.to_owned(), to);
        }
        Ok(renamed)
    }

    /// Returns the reference to the stored item that a resource refers to by number. A dose also
    /// selects its prescription by the drug.
    async fn target(
        &self,
        items: &mut Items,
        resource: &MappedResource,
        resource_type: &str,
        name: &DraftName,
        identifier: Option<&Value>,
    ) -> Result<Option<String>, SubmitError> {
        const DRUG: &str = "medicationCodeableConcept";
        let name = name.as_text();
        let number = || json!({ "value": name.split_once('\n').map(|(_, value)| value) });
        let mut body = Map::new();
        body.insert("identifier".to_owned(), json!([identifier.cloned().unwrap_or_else(number)]));
        body.extend(resource.stated.expose().get(DRUG).map(|drug| (DRUG.to_owned(), drug.clone())));
        let (names, action) = (vec![name], Action::Change);
        let item = Item { resource_type, names, body: &body, aliases: &[], action };
        Ok(match items.find(self, &item, LookupScope { suffix: None, searches: true }).await? {
            Lookup::Found(found) => found.first().map(|one| format!("{resource_type}/{}", one.id)),
            // An addendum to a misfiled document is misfiled too.
            Lookup::New if resource_type == "DocumentReference" => {
                items.check_not_removed(self, &item).await?;
                None
            }
            Lookup::New | Lookup::Ambiguous => None,
        })
    }

    /// Overlays a message's content on an item. If the stored item has a later source timestamp,
    /// only missing elements are filled.
    fn overlay_item(
        &self,
        drafts: &mut Drafts,
        resource: &MappedResource,
        located: &Located,
        incoming: Map<String, Value>,
        defaults: Map<String, Value>,
        at: Timestamp,
    ) {
        let kind = resource.resource_type.as_str();
        let is_status_only = resource.is_refusal && located.body().is_some()
            || item_of(resource).0.is_status_only(located.body());
        let (incoming, defaults, ended) = match is_status_only {
            true => (status_of(&incoming), Map::new(), &[][..]),
            false => (incoming, defaults, &resource.ended[..]),
        };
        if let Some(same) = drafts.find(kind, &located.id) {
            absorb(&mut same.body, incoming);
            return fill(self, &mut same.body, defaults);
        }
        let mut draft = Draft::of_item(kind, located.clone());
        let fields = &mut draft.body;
        if source_timestamp::at(fields).is_some_and(|known| known > at) {
            fill(self, fields, incoming);
        } else {
            ended.iter().for_each(|name| drop(fields.shift_remove(name)));
            // A message that rejects a request without setting a status does not advance the source
            // timestamp, so that it does not make other messages look outdated.
            if !resource.is_refusal || incoming.contains_key("status") {
                source_timestamp::set(fields, at);
            }
            overlay(self, fields, incoming);
        }
        fill(self, fields, defaults);
        draft.position = Some(resource.position);
        drafts.push(Some(draft));
    }
}

/// Appends the `content` of an addendum to that of the stored document with the same number.
fn append(drafts: &mut Drafts, located: &Located, content: Option<Value>) {
    let Some((stored, content)) = located.body().zip(content) else { return };
    let Some(draft) = drafts.find("DocumentReference", &located.id) else { return };
    let parts = [&stored["content"], &content].into_iter().filter_map(Value::as_array).flatten();
    // A notification without content produces an attachment that has only a title. Such attachments
    // are not appended.
    let has_content =
        |one: &&Value| ["data", "url"].iter().any(|at| one["attachment"][at].is_string());
    let parts: Vec<&Value> = parts.filter(has_content).collect();
    if !parts.is_empty() {
        draft.body.insert("content".to_owned(), json!([]));
        absorb(&mut draft.body, Map::from_iter([("content".to_owned(), json!(parts))]));
    }
}

/// Returns the elements with their references rewritten and unresolved references removed.
pub(super) fn with_rewritten_references(
    elements: &Map<String, Value>,
    renamed: &ReferenceRewrites,
) -> Map<String, Value> {
    let mut value = Value::Object(elements.clone());
    rename(&mut value, renamed);
    match compact(value) {
        Some(Value::Object(elements)) => elements,
        Some(_) | None => Map::new(),
    }
}
