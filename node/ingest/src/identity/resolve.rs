//! From the identifiers in a message to the patient's record, whatever the order and the sender. A
//! new record is made only when no record has any of the identifiers.

use actors_patient::Patient;
use actors_patient::state::has_person;
use actors_runtime::{SubmitError, load, query};
use actors_store::tuple::{TupleReader, TupleWriter};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use schema_hl7::PatientIdentity;
use schema_types::ids::{EntityId, EntityKind, qualified_name};
use schema_types::patient::Identifier;

use super::named::is_known;
use super::registry::Knowledge;
use crate::gateway::Gateway;

/// Records that are looked at beside one patient.
const SUSPECTS_MAX: usize = 50;

/// The record that a message is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ResolvedPatient {
    /// The record, known or to be made.
    pub(crate) patient: EntityId,
    /// Whether a number led to it.
    pub(crate) is_known: bool,
    /// Other records to which numbers of the same message lead: one person or a mistake, which
    /// somebody has to look at.
    pub(crate) others: Vec<EntityId>,
}

/// Finds records for the messages of one facility.
pub(crate) struct PatientResolver<'a> {
    pub(crate) gateway: &'a Gateway,
    pub(crate) snapshot: &'a dyn Snapshot,
    pub(crate) knowledge: &'a Knowledge,
    /// MSH-4: whose numbers those without an authority are.
    pub(crate) facility: &'a str,
}

impl PatientResolver<'_> {
    /// The record of a person.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub(crate) async fn find(
        &self,
        person: &PatientIdentity,
    ) -> Result<ResolvedPatient, SubmitError> {
        let mut found: Vec<EntityId> = Vec::new();
        let mut by_value_alone: Vec<EntityId> = Vec::new();
        for number in &person.numbers {
            let (certain, possible) = self.by_number(number).await?;
            let is_new = |one: &EntityId| !found.contains(one);
            let certain: Vec<EntityId> = certain.into_iter().filter(is_new).collect();
            found.extend(certain);
            by_value_alone.extend(possible);
        }
        by_value_alone.dedup();
        if let ([], [only]) = (&found[..], &by_value_alone[..]) {
            found.push(only.clone());
        }
        if found.len() > 1 {
            found = Box::pin(self.in_use(found)).await?;
        }
        let mut found = found.into_iter();
        let known = found.next();
        let is_known = known.is_some();
        let patient = known.unwrap_or_else(|| self.gateway.patient(person.key.expose()));
        Ok(ResolvedPatient { patient, is_known, others: found.collect() })
    }

    /// Records that carry a number of one authority, and those that carry it of any when the
    /// message names none.
    async fn by_number(
        &self,
        number: &Identifier,
    ) -> Result<(Vec<EntityId>, Vec<EntityId>), SubmitError> {
        let value = number.value.expose();
        let (mut certain, mut possible) = (Vec::new(), Vec::new());
        let rows = query::identified(self.snapshot, &self.gateway.tenant, value).await?;
        for (system, entity) in rows {
            if entity.kind() != EntityKind::Patient {
                continue;
            }
            if self.is_of(number, &system, &entity) {
                certain.push(entity);
            } else if number.system.is_empty() || system.is_empty() {
                possible.push(entity);
            }
        }
        certain.dedup();
        if certain.is_empty() && possible.is_empty() {
            possible.extend(Box::pin(self.nameless(value)).await?);
        }
        Ok((certain, possible))
    }

    /// The record that was made under a bare number before anybody said whose it is: by a monitor
    /// that knew no more.
    async fn nameless(&self, number: &str) -> Result<Option<EntityId>, SubmitError> {
        let patient = self.gateway.patient(number);
        if !is_known(self.snapshot, &patient).await? {
            return Ok(None);
        }
        let state = load::load::<Patient>(self.snapshot, &patient).await?.state;
        let is_nameless = !has_person(&state) && state.demographics.identifiers.is_empty();
        Ok((is_nameless && state.merged_into.is_none()).then_some(patient))
    }

    /// Whether a number in a message is the one of a row. A row without an authority is of the
    /// facility that the record is named after.
    fn is_of(&self, number: &Identifier, system: &str, entity: &EntityId) -> bool {
        let stated = if number.system.is_empty() { self.facility } else { &number.system };
        let authorities = &self.knowledge.authorities;
        if system.is_empty() {
            let named = |by: &str| {
                *entity == self.gateway.patient(&qualified_name(by, number.value.expose()))
            };
            return named(stated) || (number.system.is_empty() && named(""));
        }
        let root = authorities.root_within(stated, self.facility);
        authorities.are_same(&root, system)
    }

    /// Leaves out records that were retired into another one of them.
    async fn in_use(&self, found: Vec<EntityId>) -> Result<Vec<EntityId>, SubmitError> {
        let mut in_use = Vec::new();
        for patient in &found {
            let loaded = load::load::<Patient>(self.snapshot, patient).await?;
            let into = loaded.state.merged_into.map(|(into, _)| into);
            if !into.is_some_and(|into| found.contains(&into)) {
                in_use.push(patient.clone());
            }
        }
        Ok(in_use)
    }
}

/// The rows that remember that one message called two records one person.
pub(crate) fn suspect_rows(one: &EntityId, other: &EntityId) -> [Mutation; 2] {
    [(one, other), (other, one)].map(|(first, second)| {
        let key = suspects_of(first).text(second.key()).finish();
        Mutation::set(key, Bytes::new())
    })
}

fn suspects_of(patient: &EntityId) -> TupleWriter {
    keys::index("patient-suspects", patient.tenant().as_str()).text(patient.key())
}

/// Records that messages called one person with this one.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn suspects(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
) -> Result<Vec<EntityId>, SubmitError> {
    let prefix = suspects_of(patient).finish();
    let rows = RangeQuery::forward(KeyRange::prefix(&prefix), SUSPECTS_MAX);
    let mut found = Vec::new();
    for (key, _) in snapshot.range(rows).await?.items {
        let name = TupleReader::new(&key[prefix.len()..]).text();
        let name = name.map_err(|_| SubmitError::Damaged { place: "index row".to_owned() })?;
        found.push(EntityId::new(patient.tenant().clone(), EntityKind::Patient, &name));
    }
    Ok(found)
}
