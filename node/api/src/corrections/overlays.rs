//! Finds overlays: records whose source messages describe more than one person. Earlier releases
//! linked such messages by a shared secondary identifier, a reused medical record number or a
//! reused placeholder identifier.

use std::collections::BTreeSet;

use actors_patient::Event;
use actors_patient::corrections::is_split_off;
use actors_patient::evolve::evolve;
use actors_patient::matching::{Intent, contradiction_for, person_of};
use actors_runtime::load::JournalRow;
use node_files::import::archived_table_people;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity::{self, Authorities};
use node_hl7::message::archived_person;
use schema_types::audit::AuditDraft;
use schema_types::ids::{EntityId, MessageDigest, SourceId};
use schema_types::patient::{
    Demographics, DemographicsPatch, FieldUpdate, Identifier, PatientState, Registration,
};
use schema_types::time::Timestamp;

use super::record::scan;
use super::repeats::accepted_messages;

/// The identifier types of medical record numbers in HL7 table 0203. An identifier without a type
/// may also be a medical record number.
const RECORD_NUMBERS: [&str; 4] = ["MR", "PI", "PT", ""];

/// A source message of a record.
#[derive(Clone)]
pub(crate) struct Message {
    pub digest: MessageDigest,
    pub(crate) source: SourceId,
    pub(crate) received_at: Timestamp,
    /// Whether the message has no demographics, and was therefore attributed to the person whose
    /// name the record showed when it arrived.
    pub(crate) is_inferred: bool,
}

/// One of the people in a record.
#[derive(Default)]
pub(crate) struct Person {
    state: PatientState,
    /// How this person differs from the first person.
    pub(crate) reason: Option<String>,
    pub(crate) messages: Vec<Message>,
}

impl Person {
    pub(crate) const fn demographics(&self) -> &Demographics {
        &self.state.demographics
    }
}

/// A source message with the demographics that it states about the patient.
#[derive(Clone)]
struct Statement {
    message: Message,
    /// The position of the message in the journal.
    sequence: u64,
    patch: Option<DemographicsPatch>,
    /// Whether the message's name or birth date was applied to the record.
    is_applied: bool,
    /// Whether the sender declared that the identifiers belong to one person.
    is_merge: bool,
    /// The changes that the message may make to demographics. Unlike a registration, a row of an
    /// imported table cannot correct a name or a birth date.
    intent: Intent,
}

/// Returns the people that a record's messages describe, or an empty list unless there are several.
/// Reads the entire journal and, for a suspect record, also the archived messages.
pub(crate) async fn people(gateway: &Gateway, patient: &EntityId) -> Result<Vec<Person>, ApiError> {
    let mut statements = Vec::new();
    let mut seen = BTreeSet::new();
    let mut collect = |row: &JournalRow<Event>| {
        let Some(digest) = row.record.message else { return };
        let statement = statement(row, digest);
        if seen.insert(digest) || statement.patch.is_some() {
            statements.push(statement);
        }
    };
    let corrections = scan(gateway, patient, &mut collect).await?.state.corrections;
    statements.retain(|one| !is_split_off(&corrections, &one.message.digest));
    let mut statements = with_table_rows(gateway, statements).await?;
    let knowledge = identity::knowledge(gateway).await?;
    if assign(&statements, &knowledge.authorities).0.len() < 2 {
        return Ok(Vec::new());
    }
    for (digest, audit) in accepted_messages(gateway, patient).await? {
        if !seen.contains(&digest) && !is_split_off(&corrections, &digest) {
            statements.push(repeat(digest, audit));
        }
    }
    statements.sort_by_key(|statement| statement.sequence);
    for statement in &mut statements {
        if let Some(archived) = archived_person(gateway, statement.message.digest).await? {
            (statement.patch, statement.is_merge) = (Some(archived.patch), archived.is_merge);
        }
    }
    statements.retain(|one| one.patch.is_some() || seen.contains(&one.message.digest));
    let (mut people, assigned) = assign(&statements, &knowledge.authorities);
    if people.len() < 2 {
        return Ok(Vec::new());
    }
    for (statement, index) in statements.into_iter().zip(assigned) {
        let message = Message { is_inferred: statement.patch.is_none(), ..statement.message };
        let Some(person) = people.get_mut(index) else { continue };
        if person.messages.last().is_none_or(|last| last.digest != message.digest) {
            person.messages.push(message);
        }
    }
    Ok(people)
}

/// Replaces the single `Statement` of an imported tabular file with one for each person in its
/// rows.
async fn with_table_rows(
    gateway: &Gateway,
    statements: Vec<Statement>,
) -> Result<Vec<Statement>, ApiError> {
    let mut all = Vec::with_capacity(statements.len());
    for statement in statements {
        let Message { source, digest, .. } = &statement.message;
        let rows = archived_table_people(gateway, source, *digest).await?;
        if rows.is_empty() {
            all.push(statement);
            continue;
        }
        for (index, patch) in rows.into_iter().enumerate() {
            let is_applied = statement.is_applied && index == 0;
            let (patch, intent) = (Some(patch), Intent::Reference);
            all.push(Statement { patch, is_applied, intent, ..statement.clone() });
        }
    }
    Ok(all)
}

fn statement(row: &JournalRow<Event>, digest: MessageDigest) -> Statement {
    let patch = row.events.iter().rev().find_map(|event| {
        let Event::DemographicsStated { patch, .. } = event else { return None };
        let mut patch = patch.clone();
        // The journal event also lists the name and birth date that the message replaced. Remove
        // them, because they may be another person's.
        patch.details.other_names.clear();
        patch.details.other_birth_dates.clear();
        (patch != DemographicsPatch::default()).then_some(patch)
    });
    let is_applied = patch.as_ref().is_some_and(|patch| {
        matches!(patch.name, FieldUpdate::Set(_)) || matches!(patch.birth_date, FieldUpdate::Set(_))
    });
    let (source, received_at) = (row.record.source.clone(), row.record.recorded_at);
    let message = Message { digest, source, received_at, is_inferred: false };
    let sequence = row.record.sequence;
    Statement { message, sequence, patch, is_applied, is_merge: false, intent: Intent::Update }
}

/// Builds the statement of a message that changed nothing and is therefore not in the journal.
fn repeat(digest: MessageDigest, audit: AuditDraft) -> Statement {
    let AuditDraft { source, at: received_at, sequence, .. } = audit;
    let message = Message { digest, source, received_at, is_inferred: false };
    let intent = Intent::Update;
    Statement { message, sequence, patch: None, is_applied: false, is_merge: false, intent }
}

/// Groups the statements by person. Returns the people and, for each statement, the index of its
/// person.
fn assign(statements: &[Statement], authorities: &Authorities) -> (Vec<Person>, Vec<usize>) {
    let (mut people, mut assigned) = (Vec::<Person>::new(), Vec::new());
    // The person whose name the record showed at the time.
    let mut current = 0;
    for statement in statements {
        let Some(patch) = &statement.patch else {
            assigned.push(current);
            continue;
        };
        let difference =
            |person: &Person| difference(person.demographics(), patch, statement, authorities);
        let shared = |index: &usize| {
            let own = people.get(*index).map_or(&[][..], |one| &one.demographics().identifiers);
            (patch.identifiers.iter().filter(|one| own.contains(one)).count(), *index == current)
        };
        let matching = people.iter().enumerate().filter(|(_, one)| difference(one).is_none());
        let index = matching.map(|(index, _)| index).max_by_key(shared).unwrap_or(people.len());
        if index == people.len() {
            let reason = people.first().and_then(difference);
            people.push(Person { reason, ..Person::default() });
        }
        if let Some(person) = people.get_mut(index) {
            let (registration, patch) = (Registration::Provisional, patch.clone());
            let stated_at = statement.message.received_at;
            evolve(
                &mut person.state,
                &Event::DemographicsStated { registration, patch, stated_at },
            );
        }
        if statement.is_applied {
            current = index;
        }
        assigned.push(index);
    }
    (people, assigned)
}

/// Returns the reason why a statement cannot describe a person, or `None` if it can.
fn difference(
    known: &Demographics,
    patch: &DemographicsPatch,
    statement: &Statement,
    authorities: &Authorities,
) -> Option<String> {
    let demographic = contradiction_for(known, &person_of(patch), statement.intent);
    let demographic = demographic.map(|found| found.reason().to_owned());
    let is_record_number = |one: &&Identifier| RECORD_NUMBERS.contains(&one.type_code.trim());
    let theirs = || patch.identifiers.iter().filter(is_record_number);
    let differs = |number: &Identifier| {
        let is_same_system = |one: &&Identifier| authorities.are_same(&one.system, &number.system);
        let own = || known.identifiers.iter().filter(is_record_number).filter(is_same_system);
        let is_shared =
            theirs().filter(is_same_system).any(|one| own().any(|own| own.value == one.value));
        own().next().is_some() && !is_shared
    };
    let numbered = (!statement.is_merge && theirs().any(differs)).then(|| {
        "a different medical record number from the same assigning authority, without a merge"
            .to_owned()
    });
    let reasons: Vec<String> = demographic.into_iter().chain(numbered).collect();
    (!reasons.is_empty()).then(|| reasons.join("; "))
}
