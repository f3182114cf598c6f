//! Records a reviewer's decision that two similar records belong to different people, so that they
//! are not proposed as duplicates again. Nothing is merged or unmerged.

use actors_core::{Effect, IndexEntry};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};

use super::pending_decision::PendingDecision;
use super::{CommandError, DecideResult};
use crate::state::is_known;

pub(super) fn decide_not_duplicate(
    draft: &mut PendingDecision<'_>,
    other: EntityId,
) -> DecideResult {
    if !is_known(draft.base) {
        return Err(CommandError::invalid(ErrorCode::PatientUnknown, "there is no such patient"));
    }
    if other == *draft.context.entity || other.kind() != EntityKind::Patient {
        return Err(CommandError::invalid(
            ErrorCode::BadRequest,
            "the other record must be a different patient",
        ));
    }
    draft.push_effect(Effect::PutIndex(IndexEntry::Apart { other }));
    Ok(())
}
