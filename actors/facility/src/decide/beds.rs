//! Bed status updates. The update with the latest timestamp applies, regardless of arrival order
//! (FAC-3).

use actors_core::{AuditDescription, Decision, Rejection};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::facility::{BedKey, BedStatus};
use schema_types::time::Timestamp;

use super::{single_event_decision, unchanged_decision};
use crate::Facility;
use crate::command::Reply;
use crate::event::Event;
use crate::limits::{BEDS_MAX, NAME_BYTES_MAX};
use crate::state::State;

pub(super) fn decide_set_bed_status(
    state: &State,
    bed: BedKey,
    status: BedStatus,
    at: Timestamp,
) -> Result<Decision<Facility>, Rejection> {
    let audit = AuditDescription::new(AuditAction::Update, "facility-bed-status");
    if bed.ward.is_empty() || bed.bed.is_empty() {
        let reason = "both the ward and the bed must be specified";
        return Err(Rejection::invalid(ErrorCode::BadRequest, reason, audit));
    }
    let longest = bed.ward.len().max(bed.room.len()).max(bed.bed.len());
    let is_new = !state.beds.contains_key(&bed);
    if longest > NAME_BYTES_MAX || (is_new && state.beds.len() >= BEDS_MAX) {
        let reason = format!(
            "a facility may have at most {BEDS_MAX} beds, with names of at most {NAME_BYTES_MAX} \
             bytes"
        );
        return Err(Rejection::invalid(ErrorCode::EntityLimit, reason, audit));
    }
    let reported = (at, restrictiveness(status));
    let known = state.beds.get(&bed).map(|(status, at)| (*at, restrictiveness(*status)));
    if known.is_some_and(|known| known >= reported) {
        return Ok(unchanged_decision(Reply::Done { changed: false }, audit));
    }
    Ok(single_event_decision(Event::BedStatusSet { bed, status, at }, audit))
}

/// Ranks a status by how restrictive it is. Of two updates with the same timestamp, the more
/// restrictive applies.
const fn restrictiveness(status: BedStatus) -> u8 {
    match status {
        BedStatus::Ready => 0,
        BedStatus::Reserved => 1,
        BedStatus::Cleaning => 2,
        BedStatus::Dirty => 3,
        BedStatus::Closed => 4,
        BedStatus::Blocked => 5,
    }
}
