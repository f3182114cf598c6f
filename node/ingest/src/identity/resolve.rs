//! From the patient that an input describes to a record: looks up the candidates and calls the
//! identity decision of `actors-matching` (ID-1). Every format resolves its patients here.

use actors_matching::identity::{
    self, Contradiction, Decision, IdentifierKind, Intent, PatientIdentifier, Subject, Traits,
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
use super::candidates::{CandidateRecords, free_key, nameless_record};
use super::registry::Knowledge;
use crate::gateway::Gateway;

/// What an input states about its patient.
#[derive(Clone, Copy)]
pub(crate) struct Description<'a> {
    /// The identifiers that may lead to a record, the preferred one first.
    pub(crate) identifiers: &'a [Identifier],
    pub(crate) patch: &'a DemographicsPatch,
    pub(crate) intent: Intent,
    pub(crate) stated_at: Timestamp,
}

/// The record that an input is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ResolvedPatient {
    /// The record that carries the identifier, or the one to create.
    pub(crate) patient: EntityId,
    /// The same, or the record into which it was merged.
    pub(crate) survivor: EntityId,
    /// Whether the record exists.
    pub(crate) is_known: bool,
    /// The identifier after which a new record is named.
    pub(crate) primary: usize,
    /// The authority under which the record has that identifier's value; empty if unknown.
    pub(crate) authority: String,
    /// Whether the demographics are those of another record of the same merge. They must not be
    /// stated to this one, or an unmerge could not restore it.
    pub(crate) describes_merged_record: bool,
    /// The same for the survivor.
    pub(crate) differs_from_survivor: bool,
    /// Record numbers of the input that belong to other records. They are not added to this one.
    pub(crate) foreign_numbers: Vec<Identifier>,
    /// Possible duplicates to which identifiers of the input lead.
    pub(crate) others: Vec<EntityId>,
}

/// The record, or why the input conflicts with the records that it leads to.
pub(crate) type Resolution = Result<ResolvedPatient, Contradiction>;

/// Finds records for the inputs of one facility.
pub(crate) struct PatientResolver<'a> {
    pub(crate) gateway: &'a Gateway,
    pub(crate) snapshot: &'a dyn Snapshot,
    pub(crate) knowledge: &'a Knowledge,
    /// The authority of identifiers that name none (MSH-4); empty if unknown.
    pub(crate) facility: &'a str,
}

impl PatientResolver<'_> {
    /// Decides whom an input is about.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub(crate) fn resolve<'r>(
        &'r self,
        input: Description<'r>,
    ) -> BoxFuture<'r, Result<Resolution, SubmitError>> {
        // Type-erased: the futures that await this are at the compiler's depth limit.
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
            if let Some(patient) = nameless_record(self, value).await? {
                return Ok(Ok(ResolvedPatient::plain(patient, true, primary)));
            }
        }
        let (matched, review) = match identity::decide(&subject, &found.candidates()) {
            Decision::Conflict(contradiction) => return Ok(Err(contradiction)),
            Decision::Match { candidate, review } => (Some(candidate), review),
            Decision::NewPatient { review } => (None, review),
        };
        let mut resolved = match matched {
            Some(candidate) => matched_record(&found, (candidate, primary), (&subject, input)),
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

    /// The record of a result whose record numbers all lead to that one record, without loading
    /// it: the hot path. The actor makes the decision in the commit; if it rejects the command, the
    /// caller uses [`Self::resolve`], which also considers merged records.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub(crate) async fn sole_carrier(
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

    /// Why an input cannot be about a record that its sender has selected, for example by a search
    /// condition. `selects` tells which identifier values the sender used for that.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub(crate) async fn verify(
        &self,
        patient: &EntityId,
        input: Description<'_>,
        selects: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<Option<Contradiction>, SubmitError> {
        let state = self
            .gateway
            .runtime
            .known_state::<actors_patient::Patient>(self.snapshot, patient)
            .await?;
        let stored = state.state.demographics.identifiers.iter();
        // The input's own statement of a value has priority: it may name another authority.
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

    /// The authority of an identifier as the input names it.
    pub(super) fn assigner<'i>(&'i self, identifier: &'i Identifier) -> &'i str {
        if identifier.system.is_empty() { self.facility } else { &identifier.system }
    }

    /// One name for all aliases of the authority of an input's identifier.
    pub(super) fn authority_of(&self, identifier: &Identifier) -> String {
        let authorities = &self.knowledge.authorities;
        authorities.one_name(&authorities.root_within(self.assigner(identifier), self.facility))
    }

    fn key_of(&self, identifier: &Identifier) -> EntityId {
        let assigner = match identifier.system.is_empty() {
            true => self.facility.to_owned(),
            false => self.knowledge.authorities.kept_system(&identifier.system, self.facility),
        };
        self.gateway.patient(&qualified_name(&assigner, identifier.value.expose()))
    }

    /// The index rows of patients with the value of an identifier. Account, visit and member
    /// numbers are indexed as `authority#TYPE`, and are found only by a number of such a type.
    async fn rows(&self, identifier: &Identifier) -> Result<Vec<(String, EntityId)>, SubmitError> {
        let value = identifier.value.expose();
        let mut rows = query::identified(self.snapshot, &self.gateway.tenant, value).await?;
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

    /// The records that may carry an identifier.
    async fn carriers(&self, identifier: &Identifier) -> Result<Vec<EntityId>, SubmitError> {
        let mut rows = self.rows(identifier).await?;
        for spelling in PatientIdentifier::new(identifier, String::new()).spellings() {
            if spelling != *identifier.value.expose() {
                let respelled = Identifier { value: spelling.into(), ..identifier.clone() };
                rows.extend(self.rows(&respelled).await?);
            }
        }
        // A national register has many names.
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

    /// Whether an index row has the authority of an identifier. A row without an authority belongs
    /// to the facility that the record is named after.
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
    (candidate, primary): (usize, usize),
    (subject, input): (&Subject, Description<'_>),
) -> ResolvedPatient {
    let (carrier, survivor) =
        (found.carrier(candidate, subject, primary), found.survivor(candidate));
    let person = person_of(input.patch);
    let is_merged = found.is_merged(candidate);
    // After a merge, an update must not rename one record to the other.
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
