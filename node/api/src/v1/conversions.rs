//! Converts clinical domain types to API types: values (preserving their precision), scores, alerts
//! and locations.

use std::str::FromStr;

use actors_patient::escalation::{self, NextEscalation};
use node_gateway::json::{instant, missing, observation_status};
use schema_api::Number;
use schema_api::alert::{Alert, Call, Muted, NextStep, Subject};
use schema_api::view::{self, Location, Measured, MissingPart, Score};
use schema_types::clinical::{self, Abnormality};
use schema_types::ids::EntityId;
use schema_types::measure::Measure;
use schema_types::patient::{
    self, AlertCondition, CallOutcome, CallWay, MeasuredValue, RangeStanding, ReferenceStanding,
    Severity,
};
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use schema_types::{Decimal, score};

/// Converts a decimal to a JSON number with exactly the same digits.
pub(crate) fn number(value: Decimal) -> Number {
    Number::from_str(&value.to_string()).expect("a formatted decimal is a valid JSON number")
}

/// Returns the comparator of a value that is only a bound, such as the `<` of `<2.0`.
pub(crate) fn sign(value: &MeasuredValue) -> Option<String> {
    let sign = value.statement.bound.sign();
    (!sign.is_empty()).then(|| sign.to_owned())
}

/// Converts a measured value, with its origin and its age at `now`.
pub(crate) fn measured_value_to_api(
    measure: Measure,
    value: &MeasuredValue,
    now: Timestamp,
) -> Measured {
    let flag = value.statement.abnormality.code();
    let word = |word: &str| (!word.is_empty()).then(|| word.to_owned());
    let provenance = clinical::Provenance::from(&value.provenance);
    Measured {
        measure: measure.label().to_owned(),
        value: number(value.value),
        unit: measure.unit().to_owned(),
        observed_at: instant(value.effective_at),
        recorded_at: instant(value.recorded_at),
        age_seconds: now.micros_since(value.effective_at).div_euclid(MICROS_PER_SECOND),
        observation: value.observation.as_str().to_owned(),
        future_dated: value.future_dated,
        status: observation_status(value.statement.status).to_owned(),
        comparator: sign(value),
        flag: word(flag),
        usual: value.usual.as_deref().map(reference_range_to_api),
        meaning: meaning(value.statement.abnormality, value.usual.as_deref()).map(str::to_owned),
        before: None,
        source: provenance.source.as_str().to_owned(),
        message: provenance.message.to_hex(),
        position: provenance.position,
    }
}

/// Converts the reference range that was reported with a value.
pub(crate) fn reference_range_to_api(usual: &ReferenceStanding) -> view::Usual {
    view::Usual { low: usual.low.map(number), high: usual.high.map(number) }
}

/// Returns the interpretation of a result. The laboratory's flag takes precedence over the
/// reference range, because the laboratory has more information. A flag that only marks a value as
/// off the instrument's scale has no interpretation.
pub(crate) fn meaning(
    reported: Abnormality,
    usual: Option<&ReferenceStanding>,
) -> Option<&'static str> {
    let standing = usual.map(|usual| usual.standing).unwrap_or_default();
    let word = match (reported, standing) {
        (Abnormality::CriticalLow, _) => "critically-low",
        (Abnormality::CriticalHigh, _) => "critically-high",
        (Abnormality::CriticalAbnormal, RangeStanding::Below) => "critically-low",
        (Abnormality::CriticalAbnormal, RangeStanding::Above) => "critically-high",
        (Abnormality::CriticalAbnormal, RangeStanding::Unknown | RangeStanding::Within) => {
            "critically-abnormal"
        }
        (Abnormality::Low, _) => "low",
        (Abnormality::High, _) => "high",
        (Abnormality::Normal, _) => "usual",
        (_, RangeStanding::Below) => "low",
        (_, RangeStanding::Above) => "high",
        (Abnormality::Abnormal, RangeStanding::Unknown | RangeStanding::Within) => "abnormal",
        (_, RangeStanding::Within) => "usual",
        (_, RangeStanding::Unknown) => return None,
    };
    Some(word)
}

/// Converts a location.
pub(crate) fn location(location: &clinical::Location) -> Location {
    let clinical::Location { facility, ward, room, bed } = location.clone();
    Location { facility, ward, room, bed }
}

/// Returns what an alert is about, such as a score model, a measure or a device.
fn subject(condition: &AlertCondition) -> Subject {
    let none = |kind: &str| Subject {
        kind: kind.to_owned(),
        model: None,
        measure: None,
        device: None,
        code: None,
    };
    match condition {
        AlertCondition::Score(model) => {
            Subject { model: Some(model.label().to_owned()), ..none("score") }
        }
        AlertCondition::CriticalValue(measure) => {
            Subject { measure: Some(measure.label().to_owned()), ..none("critical-value") }
        }
        AlertCondition::DeviceSilent(device) => {
            Subject { device: Some(device.key().to_owned()), ..none("device-silent") }
        }
        AlertCondition::FlaggedResult(code) => {
            Subject { code: Some(code.clone()), ..none("flagged-result") }
        }
        AlertCondition::OverdueResult(label) => {
            let is_measure = Measure::ALL.iter().any(|measure| measure.label() == label);
            let (measure, code) = (is_measure.then(|| label.clone()), Some(label.clone()));
            Subject { measure, code: code.filter(|_| !is_measure), ..none("overdue-result") }
        }
        AlertCondition::PersonalLimit(measure) => {
            Subject { measure: Some(measure.label().to_owned()), ..none("personal-limit") }
        }
    }
}

/// Returns the short name of an alert condition.
fn condition_name(condition: &AlertCondition) -> String {
    match condition {
        AlertCondition::Score(model) => model.label().to_owned(),
        AlertCondition::CriticalValue(measure) => format!("critical-{}", measure.label()),
        AlertCondition::DeviceSilent(device) => format!("device-silent {}", device.key()),
        AlertCondition::FlaggedResult(code) => format!("flagged-{code}"),
        AlertCondition::OverdueResult(label) => format!("overdue-{label}"),
        AlertCondition::PersonalLimit(measure) => format!("limit-{}", measure.label()),
    }
}

/// Converts an alert of a patient.
pub(crate) fn alert(patient: &EntityId, alert: &patient::Alert) -> Alert {
    let severity = match alert.severity {
        Severity::Warning => "warning",
        Severity::Critical => "critical",
    };
    Alert {
        id: alert.id.as_str().to_owned(),
        patient: patient.key().to_owned(),
        condition: condition_name(&alert.condition),
        about: subject(&alert.condition),
        severity: severity.to_owned(),
        status: alert.standing().to_owned(),
        raised_at: instant(alert.raised_at),
        observed_at: instant(alert.observed_at),
        changed_at: instant(alert.changed_at),
        escalations: alert.escalations,
        suppressed: alert.suppressed,
        acknowledged_by: alert.acknowledged_by.as_ref().map(|by| by.as_str().to_owned()),
        future_dated: alert.future_dated,
        trigger: number(alert.trigger),
        observation: alert.observation.as_ref().map(|one| one.as_str().to_owned()),
        acknowledged_at: alert.acknowledged_at.map(instant),
        raised_in: alert.raised_in.as_ref().map(location),
        muted: alert.muted.as_ref().filter(|_| alert.is_muted()).map(mute_to_api),
        has_call_list: !alert.call_list.is_empty(),
        calls: alert.calls.iter().map(call).collect(),
        next: escalation::next(alert).map(next_step),
    }
}

fn mute_to_api(mute: &patient::Mute) -> Muted {
    Muted {
        by: mute.by.as_str().to_owned(),
        reason: mute.reason.expose().clone(),
        since: instant(mute.since),
        until: instant(mute.until),
    }
}

/// Returns the name of a notification channel.
pub(crate) const fn call_way(way: CallWay) -> &'static str {
    match way {
        CallWay::Screen => "screen",
        CallWay::Pager => "pager",
    }
}

fn call(call: &patient::Call) -> Call {
    let outcome = match call.outcome {
        CallOutcome::Waiting => "waiting",
        CallOutcome::Delivered => "delivered",
        CallOutcome::Failed => "failed",
    };
    Call {
        at: instant(call.at),
        whom: (!call.whom.is_empty()).then(|| call.whom.clone()),
        way: call_way(call.way).to_owned(),
        by: call.by.as_ref().map(|by| by.as_str().to_owned()),
        outcome: outcome.to_owned(),
    }
}

fn next_step(next: NextEscalation<'_>) -> NextStep {
    let (at, what, whom) = match next {
        NextEscalation::Unmuted(at) => (at, "unmute", None),
        NextEscalation::Call(at, step) => (at, "call", step.map(|step| step.whom.clone())),
    };
    NextStep { at: instant(at), what: what.to_owned(), whom }
}

/// Converts the result of a score model to its summary.
pub(crate) fn score(score: &score::Score) -> Score {
    score_of(score, score.is_complete())
}

/// Like [`score`], but takes `complete` as an argument, because the per-parameter points of the
/// score may be unavailable.
pub(crate) fn score_of(score: &score::Score, complete: bool) -> Score {
    let without_points = score.parts.iter().filter_map(|part| {
        let missing = missing(part.points.err()?).to_owned();
        Some(MissingPart { parameter: part.parameter.to_owned(), missing })
    });
    Score {
        model: score.model.label().to_owned(),
        model_version: score.model_version,
        as_of: instant(score.as_of),
        minimum: number(score.minimum),
        maximum: number(score.maximum),
        complete,
        band: score.band.label().to_owned(),
        missing: without_points.collect(),
        patient: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn laboratory_flag_takes_precedence_over_reference_range() {
        let usual = |standing| ReferenceStanding { low: None, high: None, standing };
        let word = |flag, standing| meaning(Abnormality::from_code(flag), Some(&usual(standing)));
        assert_eq!(word("N", RangeStanding::Above), Some("usual"));
        assert_eq!(word("HH", RangeStanding::Above), Some("critically-high"));
        assert_eq!(word("A", RangeStanding::Below), Some("low"));
        assert_eq!(word("", RangeStanding::Above), Some("high"));
        assert_eq!(word("<", RangeStanding::Within), Some("usual"), "below the detection limit");
        assert_eq!(meaning(Abnormality::Unstated, None), None);
        assert_eq!(meaning(Abnormality::from_code("L"), None), Some("low"));
    }

    #[test]
    fn decimals_keep_their_digits() {
        assert_eq!(number("37.50".parse().unwrap()).to_string(), "37.50");
    }
}
