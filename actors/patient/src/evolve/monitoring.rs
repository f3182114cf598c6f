//! Folds home monitoring plans: each resource's plan, its start time, and the latest time of each
//! result that a plan names by code. Values of recognised measures are looked up in their histories
//! instead.

use std::collections::BTreeMap;

use schema_types::clinical::{Observation, ObservationStatus, ResourceKey};
use schema_types::ids::EntityId;
use schema_types::patient::{KeptPlan, MonitoringPlan, ResultKind};
use schema_types::time::Timestamp;

use crate::state::State;

pub(super) fn evolve_monitoring_stated(
    state: &mut State,
    resource: &ResourceKey,
    plan: &MonitoringPlan,
    at: Timestamp,
) {
    let known = state.plans.remove(resource);
    if plan.is_empty() {
        return;
    }
    // The start time is reset only if the expected results change, not by other edits to the
    // resource.
    let is_same = |known: &&KeptPlan| known.plan.expected == plan.expected;
    let since = known.as_ref().filter(is_same).map_or(at, |known| known.since);
    let mut seen = known.map(|known| known.seen).unwrap_or_default();
    seen.retain(|code, _| expects_code(plan, code));
    state.plans.insert(resource.clone(), KeptPlan { plan: plan.clone(), since, seen });
}

pub(super) fn evolve_merged_plans(
    state: &mut State,
    from: &EntityId,
    plans: Option<&BTreeMap<ResourceKey, KeptPlan>>,
) {
    if let (Some(link), Some(plans)) = (state.links.get_mut(from), plans) {
        link.plans.clone_from(plans);
    }
}

/// Returns whether a plan expects results with the given code.
pub(crate) fn expects_code(plan: &MonitoringPlan, code: &str) -> bool {
    let is_it = |what: &ResultKind| matches!(what, ResultKind::Code(one) if one == code);
    plan.expected.iter().any(|expected| is_it(&expected.what))
}

/// Records the effective time of a result that a plan expects by code.
pub(crate) fn record_expected_result(state: &mut State, observation: &Observation) {
    if observation.status == ObservationStatus::Withdrawn {
        return;
    }
    let code = &observation.code.code;
    let joined = state.links.values_mut().flat_map(|link| link.plans.values_mut());
    for kept in state.plans.values_mut().chain(joined) {
        if expects_code(&kept.plan, code) {
            let seen = kept.seen.entry(code.clone()).or_insert(Timestamp::MIN);
            *seen = (*seen).max(observation.effective_at);
        }
    }
}
