//! Resolves the patient described by an input to a record: looks up the candidates and calls the
//! identity decision of `actors-matching` (ID-1). Every input format resolves its patients here.

use actors_matching::identity::demographics::Traits;
use actors_matching::identity::{
    self, Contradiction, Decision, IdentifierKind, Intent, PatientIdentifier, Subject,
};
use actors_patient::matching::{contradiction_for, intent_at, needs_survivor, person_of};
use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use schema_types::ids::{EntityId, EntityKind, qualified_name};
use schema_types::patient::{DemographicsPatch, Identifier};
use schema_types::time::Timestamp;

use super::CANDIDATES_MAX;
use super::candidates::{CandidateRecords, find_placeholder_record, free_key};
use super::registry::SourceCatalog;
use crate::context::Gateway;

/// The patient description in an input.
#[derive(Clone, Copy)]
pub struct Description<'a> {
    /// The identifiers that may match a record, with the preferred one first.
    pub identifiers: &'a [Identifier],
    /// The demographics that the input specifies.
    pub patch: &'a DemographicsPatch,
    /// The operation that the input requests for the patient.
    pub intent: Intent,
    /// The source timestamp of the description.
    pub stated_at: Timestamp,
}

/// The record that an input refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResolvedPatient {
    /// The record that has the identifier, or the record to create.
    pub patient: EntityId,
    /// The record into which `patient` was merged, or `patient` itself.
    pub survivor: EntityId,
    /// Whether the record exists.
    pub is_known: bool,
    /// The index of the identifier from which the key of a new record is derived.
    pub primary: usize,
    /// The authority under which the record has that identifier's value; empty if unknown.
    pub authority: String,
    /// Whether the demographics are those of another record in the same merge. They must not be
    /// applied to this record, or an unmerge could not restore it.
    pub describes_merged_record: bool,
    /// Whether the demographics contradict those of the survivor of a merge.
    pub differs_from_survivor: bool,
    /// Record numbers of the input that belong to other records. They are not added to this one.
    pub foreign_numbers: Vec<Identifier>,
    /// Possible duplicates that also match identifiers of the input.
    pub others: Vec<EntityId>,
}

/// The resolved record, or the reason the input conflicts with the matching records.
pub(super) type Resolution = Result<ResolvedPatient, Contradiction>;

/// Finds records for the inputs of one facility.
pub struct PatientResolver<'a> {
    /// The gateway of the tenant.
    pub gateway: &'a Gateway,
    /// The snapshot from which records are read.
    pub snapshot: &'a dyn Snapshot,
    /// The tenant's assigning authorities and source systems.
    pub knowledge: &'a SourceCatalog,
    /// The default assigning authority for identifiers without one (MSH-4). Empty if unknown.
    pub facility: &'a str,
}

impl PatientResolver<'_> {
    /// Resolves the patient that an input refers to.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub fn resolve<'r>(
        &'r self,
        input: Description<'r>,
    ) -> BoxFuture<'r, Result<Resolution, SubmitError>> {
        // Boxed to erase the type, because the futures that await this one are at the compiler's
        // depth limit.
        self.decide(input).boxed()
    }

    async fn decide(&self, input: Description<'_>) -> Result<Resolution, SubmitError> {
        let mut subject = self.subject(input);
        let Some(primary) = subject.primary() else { return Ok(Err(Contradiction::Unconfirmed)) };
        let mut found = CandidateRecords::new(self, input);
        let order = std::iter::once(primary)
            .chain((0..subject.identifiers.len()).filter(|at| *at != primary));
        for at in order {
            if subject.identifiers[at].is_placeholder() && at != primary {
                continue;
            }
            let carriers = self.carriers(&input.identifiers[at]).await?;
            if carriers.len() > CANDIDATES_MAX {
                if at == primary {
                    return Ok(Err(Contradiction::Ambiguous));
                }
                subject.identifiers[at].mark_as_placeholder();
                continue;
            }
            for carrier in carriers {
                found.add(carrier).await?;
            }
        }
        if found.is_empty() {
            let value = input.identifiers[primary].value.expose();
            if let Some(patient) = find_placeholder_record(self, value).await? {
                return Ok(Ok(ResolvedPatient::plain(patient, true, primary)));
            }
        }
        let (matched, review) = match identity::decide(&subject, &found.candidates()) {
            Decision::Conflict(contradiction) => return Ok(Err(contradiction)),
            Decision::Match { candidate, review } => (Some(candidate), review),
            Decision::NewPatient { review } => (None, review),
        };
        let mut resolved = match matched {
            Some(candidate) => matched_record(&found, candidate, primary, &subject, input),
            None => {
                let number = &input.identifiers[primary];
                let key = free_key(self, self.key_of(number), number).boxed().await?;
                let authority = self.authority_of(number);
                ResolvedPatient { authority, ..ResolvedPatient::plain(key, false, primary) }
            }
        };
        resolved.others =
            review.into_iter().map(|at| found.carrier(at, &subject, primary).id.clone()).collect();
        let numbers = input.identifiers.iter().zip(&subject.identifiers);
        let is_foreign = |(_, one): &(&Identifier, &PatientIdentifier)| {
            one.kind().is_record_number() && found.belongs_elsewhere(one, &resolved.patient)
        };
        resolved.foreign_numbers = numbers.filter(is_foreign).map(|(one, _)| one.clone()).collect();
        Ok(Ok(resolved))
    }

    /// Fast path for result messages: if all record numbers match the same single record, returns
    /// it without loading it. The actor then makes the identity decision in the commit. If it
    /// rejects the command, the caller uses [`Self::resolve`], which also considers merged records.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn sole_matching_record(
        &self,
        identifiers: &[Identifier],
    ) -> Result<Option<ResolvedPatient>, SubmitError> {
        let mut sole: Option<EntityId> = None;
        for identifier in identifiers {
            let parsed = PatientIdentifier::new(identifier, String::new());
            if !parsed.kind().is_record_number() {
                continue;
            }
            let rows = self.rows(identifier).await?;
            let mut exact = rows.into_iter().filter(|row| self.is_exact(identifier, row));
            let (Some((_, carrier)), false) = (exact.next(), parsed.is_placeholder()) else {
                return Ok(None);
            };
            if exact.any(|(_, other)| other != carrier)
                || *sole.get_or_insert_with(|| carrier.clone()) != carrier
            {
                return Ok(None);
            }
        }
        Ok(sole.map(|patient| ResolvedPatient::plain(patient, true, 0)))
    }

    /// Returns the contradiction, if any, between an input and a record that its sender selected,
    /// for example with a search condition. `selects` returns whether an identifier value was used
    /// for that selection.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn verify(
        &self,
        patient: &EntityId,
        input: Description<'_>,
        selects: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<Option<Contradiction>, SubmitError> {
        let state = self
            .gateway
            .runtime
            .cached_state::<actors_patient::Patient>(self.snapshot, patient)
            .await?;
        let stored = state.state.demographics.identifiers.iter();
        // If the input has an identifier with the same value as a stored one, use the input's,
        // because it may specify another authority.
        let is_stated = |one: &Identifier| input.identifiers.iter().any(|b| b.value == one.value);
        let selected = stored.filter(|one| selects(one.value.expose()) && !is_stated(one));
        let identifiers: Vec<Identifier> = selected.chain(input.identifiers).cloned().collect();
        let input = Description { identifiers: &identifiers, ..input };
        let mut found = CandidateRecords::new(self, input);
        found.add(patient.clone()).await?;
        let subject = self.subject(input);
        Ok(found.candidates().iter().find_map(|candidate| identity::verify(&subject, candidate)))
    }

    fn subject(&self, input: Description<'_>) -> Subject {
        let parse = |one: &Identifier| PatientIdentifier::new(one, self.authority_of(one));
        let identifiers = input.identifiers.iter().map(parse).collect();
        Subject { identifiers, traits: Traits::from(&person_of(input.patch)) }
    }

    /// Returns the assigning authority of an identifier as given in the input.
    pub(super) fn assigner<'i>(&'i self, identifier: &'i Identifier) -> &'i str {
        if identifier.system.is_empty() { self.facility } else { &identifier.system }
    }

    /// Returns the canonical name of the assigning authority of an input's identifier.
    pub(super) fn authority_of(&self, identifier: &Identifier) -> String {
        let authorities = &self.knowledge.authorities;
        authorities
            .canonical_name(&authorities.root_within(self.assigner(identifier), self.facility))
    }

    fn key_of(&self, identifier: &Identifier) -> EntityId {
        let assigner = match identifier.system.is_empty() {
            true => self.facility.to_owned(),
            false => self.knowledge.authorities.stored_system(&identifier.system, self.facility),
        };
        self.gateway.patient(&qualified_name(&assigner, identifier.value.expose()))
    }

    /// Returns the index rows of patients with an identifier's value. Account, visit and member
    /// numbers are indexed as `authority#TYPE` and match only identifiers of such a type.
    async fn rows(&self, identifier: &Identifier) -> Result<Vec<(String, EntityId)>, SubmitError> {
        let value = identifier.value.expose();
        let mut rows =
            query::by_identifier_with_system(self.snapshot, &self.gateway.tenant, value).await?;
        rows.retain_mut(|(system, entity)| {
            let is_of_person = |type_code: &str| {
                Identifier { type_code: type_code.to_owned(), ..identifier.clone() }.is_of_person()
            };
            let typed = system.rfind('#').filter(|at| !is_of_person(&system[at + 1..]));
            system.truncate(typed.unwrap_or(system.len()));
            entity.kind() == EntityKind::Patient && (typed.is_none() || !identifier.is_of_person())
        });
        Ok(rows)
    }

    /// Returns the records that may have an identifier.
    async fn carriers(&self, identifier: &Identifier) -> Result<Vec<EntityId>, SubmitError> {
        let mut rows = self.rows(identifier).await?;
        for spelling in PatientIdentifier::new(identifier, String::new()).spellings() {
            if spelling != *identifier.value.expose() {
                let respelled = Identifier { value: spelling.into(), ..identifier.clone() };
                rows.extend(self.rows(&respelled).await?);
            }
        }
        // Senders name the issuer of a national identifier in many ways, so such an identifier
        // matches under any authority.
        let is_open = identifier.system.is_empty()
            || IdentifierKind::of(identifier) == IdentifierKind::National;
        rows.retain(|row| is_open || row.0.is_empty() || self.is_exact(identifier, row));
        if rows.len() > CANDIDATES_MAX && rows.iter().any(|row| self.is_exact(identifier, row)) {
            let is_record_number = IdentifierKind::of(identifier).is_record_number();
            rows.retain(|row| !is_record_number || self.is_exact(identifier, row));
        }
        let mut carriers: Vec<EntityId> = rows.into_iter().map(|(_, entity)| entity).collect();
        carriers.sort();
        carriers.dedup();
        Ok(carriers)
    }

    /// Returns whether an index row has the same authority as an identifier. A row without an
    /// authority belongs to the facility in the record's key.
    fn is_exact(&self, identifier: &Identifier, (system, entity): &(String, EntityId)) -> bool {
        if system.is_empty() {
            return *entity == self.key_of(identifier);
        }
        let authorities = &self.knowledge.authorities;
        authorities
            .are_same(&authorities.root_within(self.assigner(identifier), self.facility), system)
    }
}

fn matched_record(
    found: &CandidateRecords<'_>,
    candidate: usize,
    primary: usize,
    subject: &Subject,
    input: Description<'_>,
) -> ResolvedPatient {
    let (carrier, survivor) =
        (found.carrier(candidate, subject, primary), found.survivor(candidate));
    let person = person_of(input.patch);
    let is_merged = found.is_merged(candidate);
    // After a merge, an update must not give one record the name of the other.
    let differs = |record: &schema_types::patient::Demographics| {
        let intent = if is_merged {
            Intent::Reference
        } else {
            intent_at(record, input.intent, input.stated_at)
        };
        contradiction_for(record, &person, intent).is_some()
    };
    let describes_other =
        found.records(candidate).any(|record| record.name.value.is_some() && !differs(record));
    let is_left_to_gateway = input.intent == Intent::Reference
        && carrier.is_merged_away()
        && needs_survivor(carrier.demographics(), &person);
    ResolvedPatient {
        survivor: survivor.id.clone(),
        authority: carrier.authority_of(&subject.identifiers[primary]).unwrap_or_default().into(),
        describes_merged_record: is_left_to_gateway
            || is_merged && describes_other && differs(carrier.demographics()),
        differs_from_survivor: is_merged && differs(survivor.demographics()),
        ..ResolvedPatient::plain(carrier.id.clone(), true, primary)
    }
}

impl ResolvedPatient {
    fn plain(patient: EntityId, is_known: bool, primary: usize) -> Self {
        Self {
            survivor: patient.clone(),
            patient,
            is_known,
            primary,
            authority: String::new(),
            describes_merged_record: false,
            differs_from_survivor: false,
            foreign_numbers: Vec::new(),
            others: Vec::new(),
        }
    }
}
