//! Hides patients on a bed board whom the reader may not see: a facility knows who is in which bed,
//! only the patient's record knows who may be told.

use std::collections::{BTreeMap, BTreeSet};

use actors_core::purpose::Needless;
use actors_facility::Facility;
use actors_facility::command::{BedBoard, Command, Occupancy, Occupant, Read, Reply};
use actors_patient::Patient;
use actors_runtime::{Attachments, Outcome, SubmitError};
use schema_types::ids::EntityId;

use crate::disclosure::{Disclosed, Disclosure};
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::gateway::{Caller, Gateway};

const OPERATION: &str = "facility-bed-board";

/// The bed board of a facility, and the occupants who must not be named. The audit record lists
/// the others; `source` is the interface.
///
/// # Errors
/// [`SubmitError`] when the facility refuses or a record cannot be read.
pub async fn bed_board(
    gateway: &Gateway,
    caller: &Caller,
    (source, facility): (&'static str, &EntityId),
) -> Result<Disclosed<(BedBoard, Unnamed)>, SubmitError> {
    let (board, mut disclosure) = read_board(gateway, caller, (source, facility)).await?;
    let unnamed = Unnamed::of(gateway, &mut disclosure, &board).await?;
    disclosure.release((board, unnamed)).await
}

/// The bed board for an answer that names no occupant.
pub(crate) async fn board_for_counts(
    gateway: &Gateway,
    caller: &Caller,
    facility: &EntityId,
) -> Result<BedBoard, SubmitError> {
    let (board, disclosure) = read_board(gateway, caller, ("api", facility)).await?;
    Ok(disclosure.release(board).await?.into_inner())
}

/// The facility judges the access and records a refusal. The disclosure records an answer.
async fn read_board(
    gateway: &Gateway,
    caller: &Caller,
    (source, facility): (&'static str, &EntityId),
) -> Result<(BedBoard, Disclosure), SubmitError> {
    let disclosure = Disclosure::new(gateway, caller, (facility.clone(), OPERATION)).via(source);
    let question = Command::Read(Read::BedBoard);
    let envelope = gateway.envelope(caller, &disclosure.origin(), facility.clone(), question);
    let attachments = Attachments { recorded: true, ..Attachments::default() };
    let outcome = gateway.runtime.submit::<Facility>(envelope, attachments).await?;
    let Outcome::Done { reply: Reply::BedBoard(board), .. } = outcome else {
        return Err(SubmitError::OutcomeUnknown);
    };
    Ok((board, disclosure))
}

/// Occupants of a bed board of whom somebody is told no more than that they are there, and the
/// records into which those of others were retired since they lie there.
#[derive(Debug, Default)]
pub struct Unnamed {
    hidden: BTreeSet<Occupant>,
    joined: BTreeMap<EntityId, EntityId>,
}

impl Unnamed {
    /// Those whom the caller may not see, whose stay has a label that the caller may not see, who
    /// are erased, and everybody when the purpose does without names. Adds the others to the
    /// disclosure.
    async fn of(
        gateway: &Gateway,
        disclosure: &mut Disclosure,
        board: &BedBoard,
    ) -> Result<Self, SubmitError> {
        let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
        let mut unnamed = Self::default();
        for occupant in occupants(board) {
            let patient = &occupant.patient;
            let record =
                Box::pin(gateway.runtime.known_state::<Patient>(&snapshot, patient)).await?;
            let permit = disclosure.check_state(patient, &record.state).filter(|permit| {
                record.sequence > 0
                    && permit.withheld().needless() != Some(Needless::Identity)
                    && !permit.withheld().hides_stay(&occupant.encounter)
            });
            let Some(permit) = permit else {
                unnamed.hidden.insert(occupant.clone());
                continue;
            };
            disclosure.add(&permit);
            if let Some((into, _)) = &record.state.merged_into {
                unnamed.joined.insert(patient.clone(), into.clone());
            }
        }
        Ok(unnamed)
    }

    /// Whether an occupant is named.
    #[must_use]
    pub fn names(&self, occupant: &Occupant) -> bool {
        !self.hidden.contains(occupant)
    }

    /// The record into which that of an occupant was retired.
    #[must_use]
    pub fn merged_into(&self, occupant: &Occupant) -> Option<&EntityId> {
        self.joined.get(&occupant.patient)
    }
}

fn occupants(board: &BedBoard) -> impl Iterator<Item = &Occupant> {
    let in_beds = board.beds.values().flat_map(|entry| {
        let inside = match &entry.occupancy {
            Occupancy::Free(_) => &[],
            Occupancy::Occupied(occupant) => std::slice::from_ref(occupant),
            Occupancy::Conflict(occupants) => &occupants[..],
        };
        inside.iter().chain(&entry.reserved_for)
    });
    in_beds.chain(board.without_bed.values().flatten())
}
