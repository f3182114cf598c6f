//! Alerts for results that have no built-in limit but that the sender flags as critical (`LL`,
//! `HH`, `AA`). There is one alert per code (PAT-2), resolved by a later result without such a
//! flag. Values of recognised measures are evaluated in [`super::critical`].

use actors_core::RecordFormat;
use schema_types::Decimal;
use schema_types::clinical::{Code, Observation, ObservationStatus, ObservationValue};
use schema_types::ids::ObservationId;
use schema_types::patient::{AlertCondition, Severity};
use schema_types::time::Timestamp;

use super::alerts::{self, AlertInput, ResultRecency};
use super::pending_decision::PendingDecision;
use crate::limits::{FLAGGED_CODE_CHARACTERS_MAX, OPEN_ALERTS_MAX};

/// A result that is not a value of a recognised measure.
#[derive(Debug)]
pub(super) struct FlaggedResult {
    condition: AlertCondition,
    observation: ObservationId,
    observed_at: Timestamp,
    trigger: Decimal,
    is_critical: bool,
    is_withdrawn: bool,
}

impl FlaggedResult {
    /// Extracts the data to evaluate from an observation. Returns `None` for a value of a
    /// recognised measure.
    pub(super) fn of(observation: &Observation) -> Option<Self> {
        if observation.measured.is_some() {
            return None;
        }
        let trigger = match &observation.value {
            ObservationValue::Quantity(quantity) => quantity.value,
            ObservationValue::Coded(_)
            | ObservationValue::Text(_)
            | ObservationValue::Sampled { .. }
            | ObservationValue::Absent(_) => Decimal::ZERO,
        };
        let is_withdrawn = observation.status == ObservationStatus::Withdrawn;
        Some(Self {
            condition: AlertCondition::FlaggedResult(name_of(&observation.code)),
            observation: observation.id.clone(),
            observed_at: observation.effective_at,
            trigger,
            is_critical: observation.details.abnormality().is_critical() && !is_withdrawn,
            is_withdrawn,
        })
    }
}

/// Returns the code, or its display text if the code is empty, restricted to the characters allowed
/// in an alert id.
fn name_of(code: &Code) -> String {
    let text = if code.code.is_empty() { &code.display } else { &code.code };
    let plain = |character: char| if character.is_ascii_alphanumeric() { character } else { '-' };
    text.chars().map(plain).take(FLAGGED_CODE_CHARACTERS_MAX).collect()
}

pub(super) fn evaluate_flagged(draft: &mut PendingDecision<'_>, results: Vec<FlaggedResult>) {
    if draft.form < RecordFormat::Second {
        return;
    }
    for result in results {
        let FlaggedResult { condition, observation, observed_at, trigger, is_critical, .. } =
            result;
        let open = draft.alerts().get(&condition);
        let is_about = open.is_some_and(|alert| alert.observation.as_ref() == Some(&observation));
        let is_later = open.is_some_and(|alert| observed_at > alert.observed_at);
        let has_room = open.is_some() || draft.alerts().len() < OPEN_ALERTS_MAX;
        if is_critical && has_room {
            let severity = Some(Severity::Critical);
            let observation = Some(observation);
            let finding = AlertInput { condition, severity, observed_at, trigger, observation };
            alerts::evaluate_alert(draft, finding, ResultRecency::Newest);
        } else if is_about || (is_later && !result.is_withdrawn) {
            alerts::end(draft, &condition);
        }
    }
}
