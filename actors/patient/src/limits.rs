//! Per-patient limits, with their units and rationale. A command that exceeds a limit is rejected
//! with `EntityLimit`, except for histories, whose oldest entries are dropped from the live state
//! and remain in the journal.

use schema_types::measure::Measure;
use schema_types::patient::{AlertCondition, Severity};
use schema_types::score::ScoreModel;
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE};

/// Maximum number of encounters per patient.
pub const ENCOUNTERS_MAX: usize = 4_096;
/// Maximum number of ADT events per encounter. This allows for a year-long encounter with daily
/// updates.
pub const MOVEMENTS_MAX: usize = 512;
/// Maximum number of former names, and of former birth dates, compared per patient.
pub const OTHER_NAMES_MAX: usize = actors_matching::limits::OTHER_NAMES_MAX;
/// Maximum number of identifiers per patient.
pub const IDENTIFIERS_MAX: usize = 128;
/// Maximum number of observations per command.
pub const OBSERVATIONS_MAX: usize = 10_000;
/// Maximum number of resource writes per command.
pub const WRITES_MAX: usize = 10_000;
/// Maximum number of FHIR resources per patient, including deleted resources.
pub const RESOURCES_MAX: usize = 100_000;
/// Maximum number of devices associated with one patient at the same time.
pub const DEVICES_MAX: usize = 64;
/// How long before an encounter a device may have been associated and still be dissociated when the
/// encounter ends, in microseconds. A device associated for longer is considered a home device.
pub const DEVICE_LEAD_MICROS_MAX: i64 = MICROS_PER_DAY;
/// Maximum gap between two encounters that count as continuous, such as an emergency visit and the
/// following admission, in microseconds.
pub const ENCOUNTER_GAP_MICROS_MAX: i64 = MICROS_PER_HOUR;
/// Maximum number of corrections per record, including reverts. At the limit only reverts are
/// accepted.
pub const CORRECTIONS_MAX: usize = 1_024;
/// Maximum number of affected resources and source messages across all corrections of one record.
pub const CORRECTED_ITEMS_MAX: usize = 100_000;
/// Maximum number of records merged into one patient.
pub const LINKS_MAX: usize = 32;
/// Maximum number of open alerts. This allows for simultaneous alerts for every model, every
/// device, and every measure as critical, overdue and beyond a personal limit.
pub const OPEN_ALERTS_MAX: usize = 256;
/// Maximum number of resources with a home monitoring plan per patient.
pub const PLANS_MAX: usize = 64;
/// How long before its due time a result still counts as the expected result, in microseconds.
pub const EARLY_MICROS_MAX: i64 = 4 * MICROS_PER_HOUR;
/// Maximum number of windows examined to find the next due time: enough for two months of hourly
/// results.
pub const WINDOWS_MAX: usize = 2_048;
/// Maximum number of characters in the code that identifies a flagged result.
pub const FLAGGED_CODE_CHARACTERS_MAX: usize = 40;
/// Maximum number of resolved alerts retained in the live state.
pub const RESOLVED_ALERTS_MAX: usize = 32;

/// Maximum number of values per measure in the live state, on each of the two timelines (present
/// and future-dated). This covers one value every 15 minutes for 16 hours, which exceeds the time
/// for which a vital sign reading counts as current, and far more than a week of laboratory values.
pub const HISTORY_VALUES_MAX: usize = 64;
/// Maximum age of a value relative to the latest value of its measure, in microseconds. Creatinine
/// baselines look back 7 days, and one more day lets late results find their baseline. The latest
/// value is retained regardless of its age.
pub const HISTORY_MICROS_MAX: i64 = 8 * MICROS_PER_DAY;
const _: () = assert!(HISTORY_MICROS_MAX > actors_risk::limits::BASELINE_MICROS_MAX);

/// How far a source's clock may be ahead before it is flagged, in microseconds.
pub const CLOCK_AHEAD_MICROS: i64 = 2 * MICROS_PER_MINUTE;
/// How far after its arrival an observation may be dated before it counts as future-dated, in
/// microseconds. Within this tolerance the source's clock or time zone is assumed to be wrong, and
/// the value is treated as current.
pub const FUTURE_TOLERANCE_MICROS: i64 = 24 * MICROS_PER_HOUR;
/// How much older than the current result a late result may be and still raise an alert, in
/// microseconds. Older results are recorded without an alert.
pub const LATE_ALERT_MICROS_MAX: i64 = 24 * MICROS_PER_HOUR;
/// Maximum number of past instants at which one command recomputes each model. The most recent
/// instants are used.
pub const LATE_INSTANTS_MAX: usize = 64;

/// The number of consecutive results below the threshold that resolve a score or vital sign alert.
pub const NORMAL_RESULTS_NEEDED: u32 = 2;
/// The number of normal results that resolve an alert for a laboratory value or a device.
pub const NORMAL_RESULTS_NEEDED_SINGLE: u32 = 1;

/// How long a critical alert waits for a response before it is escalated, in microseconds.
pub const ESCALATION_MICROS_CRITICAL: i64 = 5 * MICROS_PER_MINUTE;
/// How long a warning waits for a response before it is escalated, in microseconds.
pub const ESCALATION_MICROS_WARNING: i64 = 30 * MICROS_PER_MINUTE;
/// Maximum number of escalations of an alert that has no call list.
pub const ESCALATIONS_MAX: u32 = 3;
/// The factor by which a warning waits longer than a critical alert before each step of a call
/// list.
pub const WARNING_DELAY_FACTOR: i64 = ESCALATION_MICROS_WARNING / ESCALATION_MICROS_CRITICAL;
/// Maximum number of steps in a call list.
pub const CALL_STEPS_MAX: usize = 12;
/// Maximum number of characters in a name or role on a call list.
pub const RECIPIENT_CHARACTERS_MAX: usize = 80;
/// Maximum delay of a call list step, in minutes.
pub const CALL_MINUTES_MAX: u32 = 24 * 60;
/// Maximum number of calls retained per alert. The most recent calls are retained.
pub const CALLS_MAX: usize = 32;
/// Maximum duration of a mute, in microseconds.
pub const MUTE_MICROS_MAX: i64 = 4 * MICROS_PER_HOUR;
/// The number of points by which a score must rise to end the mute of its alert.
pub const WORSE_POINTS: u32 = 2;
/// Maximum number of characters in the reason for muting an alert.
pub const REASON_CHARACTERS_MAX: usize = 200;
/// A response to an alert within this many microseconds counts as timely.
pub const TIMELY_RESPONSE_MICROS: i64 = 5 * MICROS_PER_MINUTE;

/// Maximum number of values per `Notice` from a retired record to its survivor. More values are
/// split across several messages.
pub const CONTRIBUTION_VALUES_MAX: usize = 512;
/// Maximum number of encounters per `Notice` from a retired record to its survivor. More encounters
/// are split across several messages.
pub const PARTS_ENCOUNTERS_MAX: usize = 16;
/// Maximum depth of a chain of merged records.
pub const LINK_DEPTH_MAX: usize = 8;

/// Returns how long an alert of this severity waits for a response, in microseconds.
#[must_use]
pub const fn escalation_micros(severity: Severity) -> i64 {
    match severity {
        Severity::Warning => ESCALATION_MICROS_WARNING,
        Severity::Critical => ESCALATION_MICROS_CRITICAL,
    }
}

/// Returns the number of consecutive results below the threshold that resolve an alert with this
/// condition.
#[must_use]
pub const fn normal_results_needed(condition: &AlertCondition) -> u32 {
    match condition {
        AlertCondition::Score(_) => NORMAL_RESULTS_NEEDED,
        AlertCondition::CriticalValue(measure) if is_vital_sign(*measure) => NORMAL_RESULTS_NEEDED,
        AlertCondition::CriticalValue(_)
        | AlertCondition::DeviceSilent(_)
        | AlertCondition::FlaggedResult(_)
        | AlertCondition::OverdueResult(_)
        | AlertCondition::PersonalLimit(_) => NORMAL_RESULTS_NEEDED_SINGLE,
    }
}

const fn is_vital_sign(measure: Measure) -> bool {
    matches!(
        measure,
        Measure::RespiratoryRate
            | Measure::OxygenSaturation
            | Measure::SystolicPressure
            | Measure::DiastolicPressure
            | Measure::MeanPressure
            | Measure::HeartRate
            | Measure::BodyTemperature
            | Measure::Consciousness
            | Measure::GlasgowComaScale
    )
}

const _: () =
    assert!(OPEN_ALERTS_MAX >= ScoreModel::ALL.len() + 3 * Measure::ALL.len() + DEVICES_MAX);
