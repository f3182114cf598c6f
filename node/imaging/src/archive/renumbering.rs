//! Finds a patient's medical record numbers that were replaced, for example by ADT^A47. A record
//! only accumulates identifiers, so their order is read from its journal.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use actors_patient::{Event, Patient};
use actors_runtime::blob;
use actors_runtime::load::{JournalReader, JournalRow};
use node_gateway::error::ApiError;
use schema_dicom::SameAuthority;
use schema_types::ids::EntityId;
use schema_types::patient::{Identifier, Registration};

use super::Archive;
use crate::limits::RENUMBERED_PATIENTS_MAX;

/// The current and replaced record numbers of a patient who has several from one assigning
/// authority, as of a journal sequence number.
#[derive(Clone, Default)]
struct History {
    candidates: Vec<Identifier>,
    current: Vec<Identifier>,
    replaced: Vec<Identifier>,
    sequence: u64,
}

/// A cache of histories, so that a request reads only the new part of a journal.
#[derive(Default)]
pub(crate) struct Renumberings(Mutex<BTreeMap<EntityId, History>>);

impl Renumberings {
    fn get(&self, patient: &EntityId) -> Option<History> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(patient).cloned()
    }

    fn put(&self, patient: &EntityId, history: History) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= RENUMBERED_PATIENTS_MAX && !known.contains_key(patient) {
            known.pop_first();
        }
        known.insert(patient.clone(), history);
    }
}

impl Archive {
    /// Returns the `identifiers` that had been replaced as of a sequence number. The journal is
    /// read only if one assigning authority has several record numbers.
    pub(super) async fn replaced_numbers(
        &self,
        patient: &EntityId,
        sequence: u64,
        identifiers: &[Identifier],
        same: &SameAuthority,
    ) -> Result<Vec<Identifier>, ApiError> {
        let has_rival =
            |one: &&Identifier| identifiers.iter().any(|it| are_competing(one, it, same));
        let candidates: Vec<Identifier> = identifiers.iter().filter(has_rival).cloned().collect();
        if candidates.is_empty() {
            return Ok(Vec::new());
        }
        let known = self.renumberings.get(patient);
        let known = known.filter(|it| it.candidates == candidates && it.sequence <= sequence);
        let mut history = known.unwrap_or_else(|| History { candidates, ..History::default() });
        if history.sequence < sequence {
            let mut reader = JournalReader::within(patient, (history.sequence + 1, sequence));
            loop {
                let snapshot = self.gateway.runtime.snapshot().await?;
                let Some(rows) = reader.next_page::<Patient>(&*snapshot).await? else { break };
                for row in &rows {
                    self.fold_numbers(&mut history, row, same).await?;
                }
            }
            history.sequence = sequence;
            self.renumberings.put(patient, history.clone());
        }
        Ok(history.replaced)
    }

    /// Applies a journal row to the history. A registration with a new number replaces the numbers
    /// that it omits. Only a message with an MRG segment can reinstate a replaced number, because
    /// other senders may be out of date.
    async fn fold_numbers(
        &self,
        history: &mut History,
        row: &JournalRow<Event>,
        same: &SameAuthority,
    ) -> Result<(), ApiError> {
        for event in &row.events {
            let (stated, is_registration) =
                if let Event::DemographicsStated { registration, patch, .. } = event {
                    (&patch.identifiers, *registration == Registration::Registered)
                } else if let Event::CorrectionRecorded { identity: Some(identity), .. } = event {
                    (&identity.demographics.identifiers, false)
                } else {
                    continue;
                };
            let is_stated = |one: &Identifier| stated.iter().any(|it| it.value == one.value);
            for number in stated {
                if !history.candidates.contains(number) || history.current.contains(number) {
                    continue;
                }
                let is_former = history.replaced.iter().any(|one| one.value == number.value);
                let is_new =
                    !is_former && history.current.iter().all(|it| it.value != number.value);
                let replaces = (is_new && is_registration && !number.system.is_empty())
                    || self.declares_change(row).await?;
                if is_former && !replaces {
                    continue;
                }
                if replaces {
                    let is_omitted =
                        |one: &Identifier| are_competing(one, number, same) && !is_stated(one);
                    history.replaced.retain(|one| one.value != number.value);
                    history.replaced.extend(history.current.extract_if(.., |one| is_omitted(one)));
                }
                history.current.push(number.clone());
            }
        }
        Ok(())
    }

    /// Whether the source message of a row has an MRG segment.
    async fn declares_change(&self, row: &JournalRow<Event>) -> Result<bool, ApiError> {
        let Some(digest) = row.record.message else { return Ok(false) };
        let snapshot = self.gateway.runtime.snapshot().await?;
        let message = blob::read_archive(&*snapshot, digest).await?.unwrap_or_default();
        let mut segments = message.split(|byte| matches!(byte, b'\r' | b'\n'));
        Ok(segments.any(|segment| segment.starts_with(b"MRG|")))
    }
}

/// Whether two identifiers are different record numbers of the same type and authority.
fn are_competing(one: &Identifier, other: &Identifier, same: &SameAuthority) -> bool {
    let kind = |identifier: &Identifier| match identifier.type_code.as_str() {
        "" | "MR" | "MRT" => Some("MR"),
        "PI" => Some("PI"),
        "PT" => Some("PT"),
        _ => None,
    };
    one.value != other.value
        && kind(one).is_some()
        && kind(one) == kind(other)
        && (one.system == other.system || same(&one.system, &other.system))
}
