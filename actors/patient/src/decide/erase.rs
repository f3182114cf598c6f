//! Erasure: destroys the record's encryption key, so that none of its data can be read again
//! (KEY-1). Erasure is rejected while the record may still be needed (PAT-11).

use actors_core::Effect;
use schema_types::clinical::ResourceMeta;
use schema_types::error_code::ErrorCode;
use schema_types::patient::EncounterStatus;

use super::pending_decision::PendingDecision;
use super::{CommandError, DecideResult};
use crate::state::{MONITORING_TIMER, is_known, timer_name};

/// The code of the FHIR `Flag` that prevents erasure, for example during a lawsuit or a retention
/// period.
pub const LEGAL_HOLD: &str = "legal-hold";

fn is_hold(meta: &ResourceMeta) -> bool {
    meta.key.resource_type == "Flag"
        && !meta.deleted
        && !["inactive", "entered-in-error"].contains(&meta.status.as_str())
        && meta.codes.iter().any(|code| code.code == LEGAL_HOLD)
}

pub(super) fn decide_erase(draft: &mut PendingDecision<'_>) -> DecideResult {
    let state = draft.base;
    if !is_known(state) {
        return Err(CommandError::invalid(ErrorCode::PatientUnknown, "there is no such patient"));
    }
    let is_open = |status| matches!(status, EncounterStatus::Open | EncounterStatus::Planned);
    let obstacles = [
        (state.resources.values().any(is_hold), "the record is under a legal hold"),
        (
            state.encounters.values().any(|stay| is_open(stay.status)),
            "an encounter is still open or planned",
        ),
        (!state.devices.is_empty(), "a device is still associated with the patient"),
        (
            !state.links.is_empty() || state.merged_into.is_some(),
            "the record is merged with another one: unmerge them first",
        ),
    ];
    if let Some((_, reason)) = obstacles.into_iter().find(|(stands, _)| *stands) {
        return Err(CommandError::invalid(ErrorCode::ErasureRefused, reason));
    }
    let monitoring = (!state.plans.is_empty()).then(|| MONITORING_TIMER.to_owned());
    let timers: Vec<_> = state.alerts.keys().map(timer_name).chain(monitoring).collect();
    timers.into_iter().for_each(|name| draft.push_effect(Effect::CancelTimer { name }));
    draft.push_effect(Effect::Erase);
    Ok(())
}
