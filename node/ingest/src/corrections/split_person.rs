//! The identities of the two records after a split.

use std::collections::BTreeSet;

use actors_patient::Event;
use actors_patient::evolve::evolve;
use actors_patient::matching::{contradiction, person};
use schema_fhir::render::{ResourceVersion, render_patient};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, MessageDigest, qualified_name};
use schema_types::patient::{
    Demographics, Identifier, IdentityDetails, PatientState, RecordIdentity, Registration,
};
use schema_types::privacy::AccessMarks;
use serde_json::Value;

use super::record::{Item, Record, Version};
use super::{key, refused};
use crate::error::ApiError;
use crate::fhir::exchange::derived_id;
use crate::fhir::identified::name_by_uri;
use crate::gateway::Gateway;
use crate::hl7::archived_person;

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

/// A source message with the demographics that the journal has of it.
pub(super) struct Statement {
    pub(super) message: MessageDigest,
    pub(super) events: Vec<Event>,
}

/// The person who is split off.
pub(super) struct Person {
    /// The statements of demographics, in the order of arrival.
    events: Vec<Event>,
    /// The key that the first HL7 v2 message would have given to a new record.
    key: Option<String>,
    demographics: Demographics,
}

impl Person {
    /// The journal has only what a message changed, so HL7 v2 messages are read again.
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

    /// Ensures that neither person has the other's name or birth date as a former one, by which
    /// later messages would match the wrong record.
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

    /// The record to create for this person.
    pub(super) fn new_record(&self, gateway: &Gateway, source: &EntityId, id: &str) -> EntityId {
        let named = self.key.as_deref().map(|key| gateway.patient(key));
        let named = named.filter(|named| named != source);
        named.unwrap_or_else(|| gateway.patient(&derived_id(&[b"Patient", id.as_bytes()])))
    }

    /// Rejects a split after which a record would be unidentified or misleadingly named.
    pub(super) fn check(
        &self,
        gateway: &Gateway,
        (source, remaining): (&EntityId, &Demographics),
        target: &Record,
    ) -> Result<(), ApiError> {
        let is_anonymous =
            |one: &Demographics| one.identifiers.is_empty() && one.name.value.is_none();
        if is_anonymous(remaining) {
            return Err(refused("no remaining message identifies the person of this record"));
        }
        if is_anonymous(&self.demographics) && is_anonymous(&target.state.demographics) {
            return Err(refused("none of these messages identifies a person: name a target"));
        }
        let is_key = |one: &Identifier| {
            gateway.patient(&qualified_name(&one.system, one.value.expose())) == *source
        };
        let has_key = |one: &Demographics| one.identifiers.iter().any(is_key);
        if has_key(&self.demographics) && !has_key(remaining) {
            let reason = "the record's key is this person's number: split off the other person";
            return Err(refused(reason));
        }
        if contradiction(&target.state.demographics, &person(&self.demographics)).is_some() {
            return Err(refused("these messages contradict the demographics of the target"));
        }
        Ok(())
    }

    /// The identity of the target record after it has received the messages.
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

/// The security labels of the whole person, for the target record. The journal does not show
/// whose they are, so both records get them.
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

/// The source record's Patient resource, if it has one that the split changes: the version before
/// the first selected message, with the remaining demographics.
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
    let registry = gateway.registry.current(gateway).await?;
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
