//! Remote patient monitoring plans, as defined by a resource: the expected results, their schedules
//! and patient-specific limits. Missing results are handled elsewhere.

use std::collections::BTreeMap;

use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};

use crate::measure::Measure;
use crate::time::Timestamp;

/// The remote monitoring plan that a resource defines. It is empty for most resources.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MonitoringPlan {
    /// The time zone of the plan's local times: an IANA name, or an offset such as `+01:00`; may be
    /// empty.
    pub zone: String,
    /// Whether the resource specifies no time zone, in which case the patient's time zone takes
    /// precedence.
    pub is_zone_assumed: bool,
    /// The expected results.
    pub expected: Vec<ExpectedResult>,
    /// Limits that trigger a notification when crossed.
    pub limits: Vec<PersonalLimit>,
}

impl MonitoringPlan {
    /// Returns whether the plan specifies nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        let has_zone = !self.zone.is_empty() && !self.is_zone_assumed;
        self.expected.is_empty() && self.limits.is_empty() && !has_zone
    }
}

/// A result that is expected on a recurring schedule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedResult {
    /// The kind of result.
    pub what: ResultKind,
    /// The schedule.
    pub rhythm: Rhythm,
    /// The grace period after the due time, in minutes, before a missing result is reported.
    pub grace_minutes: u32,
    /// The start of the schedule, or [`Timestamp::MIN`] if unspecified.
    pub from: Timestamp,
    /// The end of the schedule, exclusive.
    pub until: Timestamp,
}

/// A kind of result.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ResultKind {
    /// A value of a known measure.
    Measure(Measure),
    /// A result with this LOINC code.
    Code(String),
}

impl ResultKind {
    /// Returns a short name: the measure's label, or the code.
    #[must_use]
    pub fn label(&self) -> &str {
        match self {
            Self::Measure(measure) => measure.label(),
            Self::Code(code) => code,
        }
    }
}

/// The schedule of an expected result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rhythm {
    /// At these instants, in order.
    Instants(Vec<Timestamp>),
    /// Once per interval of this many minutes; never 0.
    Minutes(u32),
    /// A calendar schedule in the patient's time zone.
    Calendar(CalendarRhythm),
}

/// A schedule that repeats by day, week or month.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CalendarRhythm {
    /// The repeat interval, as a number of `unit`s; never 0.
    pub every: u16,
    /// The unit.
    pub unit: CalendarUnit,
    /// A bit mask of weekdays, where bit 0 is Monday. 0 means any day.
    pub weekdays: u8,
    /// The time windows within a day, in order. Empty means any time.
    pub parts: Vec<DayPart>,
    /// The number of results per occurrence; never 0.
    pub count: u16,
}

/// A unit of the calendar.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CalendarUnit {
    /// From midnight to midnight.
    Day,
    /// Seven days.
    Week,
    /// A calendar month, from its first day to its last.
    Month,
}

/// A time window in local time, in minutes since midnight. If the window starts on the previous
/// day, its start is greater than its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DayPart {
    /// The start of the window in which a result is accepted.
    pub from_minute: u16,
    /// The end of the window, when the result is due; at most 1440.
    pub until_minute: u16,
}

/// A patient-specific limit for a measure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PersonalLimit {
    /// The measure.
    pub measure: Measure,
    /// The comparison that defines a violation.
    pub sign: LimitSign,
    /// The threshold, in the unit of the measure.
    pub value: Decimal,
    /// The number of consecutive values that must violate the limit; never 0.
    pub times: u8,
}

/// The comparison that defines which values violate a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LimitSign {
    /// Values greater than the limit.
    Above,
    /// Values greater than or equal to the limit.
    AtLeast,
    /// Values less than the limit.
    Below,
    /// Values less than or equal to the limit.
    AtMost,
}

impl PersonalLimit {
    /// Returns whether a value violates the limit.
    #[must_use]
    pub fn is_crossed_by(&self, value: Decimal) -> bool {
        match self.sign {
            LimitSign::Above => value > self.value,
            LimitSign::AtLeast => value >= self.value,
            LimitSign::Below => value < self.value,
            LimitSign::AtMost => value <= self.value,
        }
    }
}

/// An active monitoring plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptPlan {
    /// The plan as defined by the resource.
    pub plan: MonitoringPlan,
    /// The time from which these results are expected.
    pub since: Timestamp,
    /// For each expected result that is identified by a code (`ResultKind::Code`), the latest
    /// effective time at which it was seen.
    pub seen: BTreeMap<String, Timestamp>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_is_crossed_according_to_its_sign() {
        let crossed = |sign, value: i64| {
            let limit = Decimal::from(160);
            let limit =
                PersonalLimit { measure: Measure::SystolicPressure, sign, value: limit, times: 2 };
            limit.is_crossed_by(Decimal::from(value))
        };
        let all = |value| {
            [LimitSign::Above, LimitSign::AtLeast, LimitSign::Below, LimitSign::AtMost]
                .map(|sign| crossed(sign, value))
        };
        assert_eq!(all(161), [true, true, false, false]);
        assert_eq!(all(160), [false, true, false, true]);
        assert_eq!(all(159), [false, false, true, true]);
    }

    #[test]
    fn plan_with_only_an_assumed_zone_is_empty() {
        let zone = "Europe/Berlin".to_owned();
        let mut plan = MonitoringPlan { zone, is_zone_assumed: true, ..MonitoringPlan::default() };
        assert!(plan.is_empty());
        plan.is_zone_assumed = false;
        assert!(!plan.is_empty());
    }
}
