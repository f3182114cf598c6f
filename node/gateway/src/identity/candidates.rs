//! Loads the candidates for patient matching: the patients who share an identifier with an input.
//! Records that are merged with each other form a single candidate.

use std::sync::Arc;

use actors_matching::identity::demographics::Traits;
use actors_matching::identity::{Candidate, PatientIdentifier, Subject};
use actors_patient::matching::{intent_at, person};
use actors_patient::state::has_person;
use actors_patient::{Patient, State};
use actors_runtime::SubmitError;
use actors_runtime::load::Loaded;
use schema_types::ids::{EntityId, qualified_name};
use schema_types::patient::{Demographics, Identifier};

use super::lookup::entity_exists;
use super::resolve::{Description, PatientResolver};
use super::{CANDIDATES_MAX, MERGED_RECORDS_MAX};

/// One record of a candidate.
pub(super) struct Record {
    pub(super) id: EntityId,
    loaded: Arc<Loaded<State>>,
    identifiers: Vec<PatientIdentifier>,
}

impl Record {
    pub(super) fn demographics(&self) -> &Demographics {
        &self.loaded.state.demographics
    }

    pub(super) fn is_merged_away(&self) -> bool {
        self.loaded.state.merged_into.is_some()
    }

    /// Returns the authority under which the record has an identifier's value.
    pub(super) fn authority_of(&self, identifier: &PatientIdentifier) -> Option<&str> {
        let own = self.identifiers.iter().filter(|own| own.has_value_of(identifier));
        own.max_by_key(|own| own.is_same(identifier)).map(PatientIdentifier::authority)
    }

    fn carries(&self, identifier: &PatientIdentifier) -> bool {
        self.identifiers.iter().any(|own| own.is_same(identifier))
    }
}

fn is_retired(records: &[Record], record: &Record) -> bool {
    records.iter().any(|other| other.loaded.state.links.contains_key(&record.id))
}

/// The patients that match the identifiers of one input.
pub(super) struct CandidateRecords<'a> {
    resolver: &'a PatientResolver<'a>,
    input: Description<'a>,
    /// The records of each patient, starting with the record that was found first.
    patients: Vec<Vec<Record>>,
}

impl<'a> CandidateRecords<'a> {
    pub(super) const fn new(resolver: &'a PatientResolver<'a>, input: Description<'a>) -> Self {
        Self { resolver, input, patients: Vec::new() }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.patients.is_empty()
    }

    /// Adds a record and all records merged with it.
    pub(super) async fn add(&mut self, first: EntityId) -> Result<(), SubmitError> {
        let (runtime, snapshot) = (&self.resolver.gateway.runtime, self.resolver.snapshot);
        let (mut records, mut pending) = (Vec::<Record>::new(), vec![first]);
        while let Some(id) = pending.pop().filter(|_| records.len() < MERGED_RECORDS_MAX) {
            if self.patients.iter().flatten().chain(&records).any(|record| record.id == id) {
                continue;
            }
            let loaded = runtime.cached_state::<Patient>(snapshot, &id).await?;
            pending.extend(loaded.state.links.keys().cloned());
            // Follow the merge only if the surviving record still links back. After an unmerge, the
            // retired record's `merged_into` is cleared only later.
            if let Some((into, _)) = &loaded.state.merged_into
                && runtime
                    .cached_state::<Patient>(snapshot, into)
                    .await?
                    .state
                    .links
                    .contains_key(&id)
            {
                pending.push(into.clone());
            }
            let identifiers = self.identifiers_of(&id, &loaded.state.demographics);
            records.push(Record { id, loaded, identifiers });
        }
        if !records.is_empty() {
            self.patients.push(records);
        }
        Ok(())
    }

    fn identifiers_of(&self, id: &EntityId, record: &Demographics) -> Vec<PatientIdentifier> {
        let is_compared = |one: &&Identifier| {
            let is_stated = |own: &Identifier| !own.is_of_person() && own.value == one.value;
            one.is_of_person() || self.input.identifiers.iter().any(is_stated)
        };
        let authorities = &self.resolver.knowledge.authorities;
        let parse = |one: &Identifier| {
            let authority = match one.system.is_empty() {
                true => self.implied_authority(id, record),
                false => authorities.canonical_name(&one.system),
            };
            PatientIdentifier::new(one, authority)
        };
        record.identifiers.iter().filter(is_compared).map(parse).collect()
    }

    /// Returns the authority for a record's identifiers that specify none: the facility in the
    /// record's key.
    fn implied_authority(&self, id: &EntityId, record: &Demographics) -> String {
        let resolver = self.resolver;
        let bare = || record.identifiers.iter().filter(|one| one.system.is_empty());
        let is_named_after = |own: &&Identifier| {
            let assigner = resolver.assigner(own);
            let key = |one: &Identifier| qualified_name(assigner, one.value.expose());
            bare().any(|one| resolver.gateway.patient(&key(one)) == *id)
        };
        if let Some(own) = self.input.identifiers.iter().find(is_named_after) {
            return resolver.authority_of(own);
        }
        let facility = |one: &Identifier| {
            id.key().strip_suffix(one.value.expose().as_str())?.strip_suffix('.')
        };
        let facility = bare().find_map(facility);
        facility.map(|name| resolver.knowledge.authorities.canonical_name(name)).unwrap_or_default()
    }

    pub(super) fn candidates(&self) -> Vec<Candidate> {
        let candidate = |records: &Vec<Record>| Candidate {
            identifiers: records.iter().flat_map(|one| one.identifiers.iter().cloned()).collect(),
            records: records.iter().map(|one| Traits::from(&person(one.demographics()))).collect(),
            intent: intent_at(records[0].demographics(), self.input.intent, self.input.stated_at),
        };
        self.patients.iter().map(candidate).collect()
    }

    pub(super) fn records(&self, candidate: usize) -> impl Iterator<Item = &Demographics> {
        self.patients[candidate].iter().map(Record::demographics)
    }

    pub(super) fn is_merged(&self, candidate: usize) -> bool {
        self.patients[candidate].len() > 1
    }

    /// Returns the candidate's record that an input is addressed to. This is the record with the
    /// primary identifier, so that an unmerge leaves the input with the right person.
    pub(super) fn carrier(&self, candidate: usize, subject: &Subject, primary: usize) -> &Record {
        let records = &self.patients[candidate];
        let carriers = records.iter().filter(|one| one.carries(&subject.identifiers[primary]));
        carriers.min_by_key(|one| is_retired(records, one)).unwrap_or(&records[0])
    }

    pub(super) fn survivor(&self, candidate: usize) -> &Record {
        let records = &self.patients[candidate];
        records.iter().find(|one| !is_retired(records, one)).unwrap_or(&records[0])
    }

    /// Returns whether an identifier belongs to other records and not to this one.
    pub(super) fn belongs_elsewhere(&self, identifier: &PatientIdentifier, id: &EntityId) -> bool {
        let mut carriers =
            self.patients.iter().flatten().filter(|one| one.carries(identifier)).peekable();
        carriers.peek().is_some() && carriers.all(|one| one.id != *id)
    }
}

/// Returns the placeholder record whose key is `number`, as created when a monitor refers to an
/// unknown `Patient/4711`. Returns `None` once the record has demographics or identifiers, or has
/// been merged.
pub(super) async fn find_placeholder_record(
    resolver: &PatientResolver<'_>,
    number: &str,
) -> Result<Option<EntityId>, SubmitError> {
    let patient = resolver.gateway.patient(number);
    if !entity_exists(resolver.snapshot, &patient).await? {
        return Ok(None);
    }
    let loaded =
        resolver.gateway.runtime.cached_state::<Patient>(resolver.snapshot, &patient).await?;
    let state = &loaded.state;
    let is_nameless = !has_person(state) && state.demographics.identifiers.is_empty();
    Ok((is_nameless && state.merged_into.is_none()).then_some(patient))
}

/// Returns the key for a new record. A record retains its key when the identifier that the key was
/// derived from is removed, so the next holder of that identifier gets the key with a suffix.
pub(super) async fn free_key(
    resolver: &PatientResolver<'_>,
    key: EntityId,
    number: &Identifier,
) -> Result<EntityId, SubmitError> {
    let (gateway, snapshot) = (resolver.gateway, resolver.snapshot);
    let mut candidate = key.clone();
    for suffix in 2..=CANDIDATES_MAX {
        if !entity_exists(snapshot, &candidate).await? {
            break;
        }
        let loaded = gateway.runtime.cached_state::<Patient>(snapshot, &candidate).await?;
        let identifiers = &loaded.state.demographics.identifiers;
        if identifiers.is_empty() || identifiers.iter().any(|one| one.value == number.value) {
            break;
        }
        candidate = gateway.patient(&format!("{}.{suffix}", key.key()));
    }
    Ok(candidate)
}
