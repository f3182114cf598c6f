//! The demographics and identifiers of the two patient records after a split.

use std::collections::BTreeSet;

use actors_patient::Event;
use actors_patient::evolve::evolve;
use actors_patient::matching::{contradiction, person};
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity;
use node_gateway::ids::derived_id;
use node_hl7::message::archived_person;
use node_repository::identifier::name_by_uri;
use schema_fhir::render::{ResourceVersion, render_patient};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, MessageDigest, qualified_name};
use schema_types::patient::{
    Demographics, Identifier, IdentityDetails, PatientState, RecordIdentity, Registration,
};
use schema_types::privacy::AccessMarks;
use serde_json::Value;

use super::record::{Item, Record, Version};
use super::{correction_error, key};

/// The elements of a Patient resource that the demographics determine.
const DEMOGRAPHIC_ELEMENTS: [&str; 8] = [
    "identifier",
    "name",
    "birthDate",
    "gender",
    "address",
    "telecom",
    "deceasedBoolean",
    "deceasedDateTime",
];

/// A source message with the demographics that the journal recorded from it.
pub(super) struct Statement {
    pub(super) message: MessageDigest,
    pub(super) events: Vec<Event>,
}

/// The person who is split off.
pub(super) struct Person {
    /// The demographics events, in order of arrival.
    events: Vec<Event>,
    /// The record key that a new record would have received from the first HL7 v2 message.
    key: Option<String>,
    demographics: Demographics,
}

impl Person {
    /// Reconstructs the person from the messages. The journal contains only what each message
    /// changed, so HL7 v2 messages are parsed again.
    pub(super) async fn read(
        gateway: &Gateway,
        statements: Vec<Statement>,
    ) -> Result<Self, ApiError> {
        let (mut events, mut key) = (Vec::new(), None);
        for statement in statements {
            let archived = archived_person(gateway, statement.message).await?;
            if let Some(archived) = archived {
                let is_first = key.is_none();
                key.get_or_insert(archived.key);
                if is_first || !statement.events.is_empty() {
                    let (patch, stated_at) = (archived.patch, archived.stated_at);
                    let registration = Registration::Provisional;
                    events.push(Event::DemographicsStated { registration, patch, stated_at });
                }
            }
            events.extend(statement.events);
        }
        let mut state = PatientState::default();
        events.iter().for_each(|event| evolve(&mut state, event));
        Ok(Self { events, key, demographics: state.demographics })
    }

    /// Ensures that neither person has the other's name or birth date as a former value, which
    /// would make later messages match the wrong record.
    pub(super) fn separate_from(&mut self, remaining: &mut Demographics) {
        let remove = |details: &mut IdentityDetails, other: &Demographics| {
            details.other_names.retain(|name| other.name.value.as_ref() != Some(name));
            details.other_birth_dates.retain(|date| other.birth_date.value.as_ref() != Some(date));
        };
        remove(&mut remaining.details, &self.demographics);
        remove(&mut self.demographics.details, remaining);
        for event in &mut self.events {
            if let Event::DemographicsStated { patch, .. } = event {
                remove(&mut patch.details, remaining);
            }
        }
    }

    /// Returns the ID of the record to create for this person.
    pub(super) fn new_record(&self, gateway: &Gateway, source: &EntityId, id: &str) -> EntityId {
        let named = self.key.as_deref().map(|key| gateway.patient(key));
        let named = named.filter(|named| named != source);
        named.unwrap_or_else(|| gateway.patient(&derived_id(&[b"Patient", id.as_bytes()])))
    }

    /// Rejects a split that would leave a record without identifying data, leave the source record
    /// keyed by the other person's identifier, or contradict the target's demographics.
    pub(super) fn check(
        &self,
        gateway: &Gateway,
        source: &EntityId,
        remaining: &Demographics,
        target: &Record,
    ) -> Result<(), ApiError> {
        let is_anonymous =
            |one: &Demographics| one.identifiers.is_empty() && one.name.value.is_none();
        if is_anonymous(remaining) {
            return Err(correction_error(
                "no remaining message identifies the person of this record",
            ));
        }
        if is_anonymous(&self.demographics) && is_anonymous(&target.state.demographics) {
            return Err(correction_error(
                "none of these messages identifies a person: specify a target",
            ));
        }
        let is_key = |one: &Identifier| {
            gateway.patient(&qualified_name(&one.system, one.value.expose())) == *source
        };
        let has_key = |one: &Demographics| one.identifiers.iter().any(is_key);
        if has_key(&self.demographics) && !has_key(remaining) {
            let reason = "the record's key is this person's number: split off the other person";
            return Err(correction_error(reason));
        }
        if contradiction(&target.state.demographics, &person(&self.demographics)).is_some() {
            return Err(correction_error(
                "these messages contradict the demographics of the target",
            ));
        }
        Ok(())
    }

    /// Returns the demographics and registration status of the target record after it has received
    /// the messages.
    pub(super) fn identity_in(&self, target: &Record) -> RecordIdentity {
        let mut state = PatientState {
            registration: target.state.registration.max(Registration::Provisional),
            demographics: target.state.demographics.clone(),
            ..PatientState::default()
        };
        self.events.iter().for_each(|event| evolve(&mut state, event));
        RecordIdentity { registration: state.registration, demographics: state.demographics }
    }
}

/// Returns the patient-level security labels for the target record. The journal does not show to
/// which person they apply, so both records get them.
pub(super) fn person_labels(
    source: &Record,
    target: &Record,
) -> Option<(ResourceKey, AccessMarks)> {
    let own = key("Patient", target.entity.key());
    let labels = source.labels(&key("Patient", source.entity.key()));
    let labels: BTreeSet<String> = labels.into_iter().chain(target.labels(&own)).collect();
    let marks = AccessMarks { labels: labels.into_iter().collect(), consent: None };
    (!marks.is_empty()).then_some((own, marks))
}

/// Returns the source record's Patient resource, if it has one that the split changes. The result
/// is the version before the first selected message, with the remaining demographics.
pub(super) async fn patient_resource(
    gateway: &Gateway,
    source: &Record,
    selected: &BTreeSet<MessageDigest>,
    identity: &RecordIdentity,
) -> Result<Option<(Item, Vec<String>)>, ApiError> {
    let key = key("Patient", source.entity.key());
    let Some(current) = source.item(gateway, &key, None).await? else { return Ok(None) };
    let versions = source.versions.get(&key).map_or(&[][..], Vec::as_slice);
    let is_selected = |one: &Version| one.message.is_some_and(|of| selected.contains(&of));
    let Some(first_selected) = versions.iter().position(is_selected) else { return Ok(None) };
    let earlier = match versions[..first_selected].last() {
        Some(version) => source.item(gateway, &key, Some(version.number)).await?,
        None => None,
    };
    let is_unchanged_since = |item: &Item| {
        let written_at = versions.iter().find(|one| one.number == item.version).map(|one| one.at);
        written_at.is_some_and(|at| last_stated_at(&identity.demographics) <= at)
    };
    let labels = source.labels(&key);
    if let Some(item) = earlier.as_ref().filter(|item| is_unchanged_since(item)) {
        return Ok(Some((item.clone(), labels)));
    }
    let mut demographics = identity.demographics.clone();
    let registry = identity::knowledge(gateway).await?;
    name_by_uri(&registry.authorities, &mut demographics.identifiers);
    let version = ResourceVersion { number: 0, updated_at: gateway.runtime.now() };
    let mut rendered = render_patient(&key.id, &demographics, version);
    let base = earlier.as_ref().and_then(Item::body).and_then(Value::as_object);
    if let Some(members) = rendered.as_object_mut() {
        members.shift_remove("meta");
        let is_kept = |name: &str| name != "text" && !DEMOGRAPHIC_ELEMENTS.contains(&name);
        let kept = base.into_iter().flatten().filter(|(name, _)| is_kept(name));
        members.extend(kept.map(|(name, value)| (name.clone(), value.clone())));
    }
    let mut item = current;
    item.edit(|body| *body = rendered);
    Ok(Some((item, labels)))
}

fn last_stated_at(person: &Demographics) -> schema_types::time::Timestamp {
    let texts = [&person.birth_date, &person.address, &person.phone].map(|one| one.stated_at);
    let others = [person.name.stated_at, person.sex.stated_at, person.deceased_at.stated_at];
    texts.into_iter().chain(others).max().unwrap_or_default()
}
