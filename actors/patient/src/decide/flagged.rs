//! Results that no limit here is known for, but that their sender flags as critical (`LL`, `HH`,
//! `AA`): one alert per code (PAT-2), ended by a later result without such a flag. Values of known
//! measures are judged in [`super::critical`].

use actors_core::RecordForm;
use schema_types::Decimal;
use schema_types::clinical::{Code, Observation, ObservationStatus, ObservationValue};
use schema_types::ids::ObservationId;
use schema_types::patient::{AlertCondition, Severity};
use schema_types::time::Timestamp;

use super::alerts::{self, Finding, Standing};
use super::draft::Draft;
use crate::limits::{FLAGGED_CODE_CHARACTERS_MAX, OPEN_ALERTS_MAX};

/// A result without a measured value.
#[derive(Debug)]
pub(super) struct Flagged {
    condition: AlertCondition,
    observation: ObservationId,
    observed_at: Timestamp,
    trigger: Decimal,
    is_critical: bool,
    is_withdrawn: bool,
}

impl Flagged {
    /// What there is to judge of an observation; nothing of one whose value is measured.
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

/// The code, or what people call it, in letters that an alert's id may have.
fn name_of(code: &Code) -> String {
    let text = if code.code.is_empty() { &code.display } else { &code.code };
    let plain = |character: char| if character.is_ascii_alphanumeric() { character } else { '-' };
    text.chars().map(plain).take(FLAGGED_CODE_CHARACTERS_MAX).collect()
}

pub(super) fn judge(draft: &mut Draft<'_>, results: Vec<Flagged>) {
    if draft.form < RecordForm::Second {
        return;
    }
    for result in results {
        let Flagged { condition, observation, observed_at, trigger, is_critical, .. } = result;
        let open = draft.alerts().get(&condition);
        let is_about = open.is_some_and(|alert| alert.observation.as_ref() == Some(&observation));
        let is_later = open.is_some_and(|alert| observed_at > alert.observed_at);
        let has_room = open.is_some() || draft.alerts().len() < OPEN_ALERTS_MAX;
        if is_critical && has_room {
            let severity = Some(Severity::Critical);
            let observation = Some(observation);
            let finding = Finding { condition, severity, observed_at, trigger, observation };
            alerts::judge(draft, finding, Standing::Newest);
        } else if is_about || (is_later && !result.is_withdrawn) {
            alerts::end(draft, &condition);
        }
    }
}
