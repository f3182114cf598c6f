//! Hides the patients on a bed board whom the caller may not access. The facility tracks who
//! occupies each bed, but only the patient's record determines who may see that.

use std::collections::{BTreeMap, BTreeSet};

use actors_core::purpose::WithheldData;
use actors_facility::Facility;
use actors_facility::command::{BedBoard, Command, Occupancy, Occupant, Read, Reply};
use actors_patient::Patient;
use actors_runtime::{Attachments, Outcome, SubmitError};
use schema_types::ids::EntityId;

use crate::context::{Caller, Gateway};
use crate::disclosure::Disclosure;
use crate::receipt::Disclosed;
use crate::renewed_snapshot::RenewedSnapshot;

const OPERATION: &str = "facility-bed-board";

/// Returns the bed board of a facility and the occupants who must not be identified. The audit
/// record lists the other occupants. `source` is the interface used.
///
/// # Errors
/// Returns [`SubmitError`] if the facility denies access or a record cannot be read.
pub async fn bed_board(
    gateway: &Gateway,
    caller: &Caller,
    source: &'static str,
    facility: &EntityId,
) -> Result<Disclosed<(BedBoard, OccupantVisibility)>, SubmitError> {
    let (board, mut disclosure) = read_board(gateway, caller, source, facility).await?;
    let unnamed = OccupantVisibility::of(gateway, &mut disclosure, &board).await?;
    disclosure.release((board, unnamed)).await
}

/// Returns the bed board for a response that identifies no occupant.
///
/// # Errors
///
/// Fails if access is denied, the board cannot be read or the access cannot be audited.
pub async fn board_for_counts(
    gateway: &Gateway,
    caller: &Caller,
    facility: &EntityId,
) -> Result<BedBoard, SubmitError> {
    let (board, disclosure) = read_board(gateway, caller, "api", facility).await?;
    Ok(disclosure.release(board).await?.into_inner())
}

/// Reads the bed board. The facility authorises the access and audits a denial. The returned
/// disclosure audits a successful response.
async fn read_board(
    gateway: &Gateway,
    caller: &Caller,
    source: &'static str,
    facility: &EntityId,
) -> Result<(BedBoard, Disclosure), SubmitError> {
    let disclosure = Disclosure::new(gateway, caller, facility.clone(), OPERATION).via(source);
    let question = Command::Read(Read::BedBoard);
    let envelope = gateway.envelope(caller, &disclosure.origin(), facility.clone(), question);
    let attachments = Attachments { recorded: true, ..Attachments::default() };
    let outcome = gateway.runtime.submit::<Facility>(envelope, attachments).await?;
    let Outcome::Done { reply: Reply::BedBoard(board), .. } = outcome else {
        return Err(SubmitError::OutcomeUnknown);
    };
    Ok((board, disclosure))
}

/// The occupants of a bed board whose identity is hidden from the caller, and the surviving records
/// of visible occupants who were merged since they were assigned a bed.
#[derive(Debug, Default)]
pub struct OccupantVisibility {
    hidden: BTreeSet<Occupant>,
    joined: BTreeMap<EntityId, EntityId>,
}

impl OccupantVisibility {
    /// Hides occupants whom the caller may not access, whose encounter has a security label
    /// withheld from the caller, or who are erased. Hides all occupants if the purpose does not
    /// require identities. Adds the others to the disclosure.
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
                Box::pin(gateway.runtime.cached_state::<Patient>(&snapshot, patient)).await?;
            let permit = disclosure.check_state(patient, &record.state).filter(|permit| {
                record.sequence > 0
                    && permit.withheld().withheld_by_purpose() != Some(WithheldData::Identity)
                    && !permit.withheld().hides_encounter(&occupant.encounter)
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

    /// Returns whether an occupant may be identified.
    #[must_use]
    pub fn names(&self, occupant: &Occupant) -> bool {
        !self.hidden.contains(occupant)
    }

    /// Returns the record into which an occupant's record was merged, if any.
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
