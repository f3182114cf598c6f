//! Every bound of one patient, with its unit and reason. What would pass one is rejected with
//! `EntityLimit` or, for histories, leaves the live state (the journal keeps all).

use schema_types::measure::Measure;
use schema_types::patient::{AlertCondition, Severity};
use schema_types::score::ScoreModel;
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE};

/// Stays of one patient.
pub const ENCOUNTERS_MAX: usize = 4_096;
/// Movements of one stay. A long stay with a daily update for a year stays below.
pub const MOVEMENTS_MAX: usize = 512;
/// Former names of one patient that are compared, and former birth dates.
pub const OTHER_NAMES_MAX: usize = actors_matching::limits::OTHER_NAMES_MAX;
/// Identifiers of one patient.
pub const IDENTIFIERS_MAX: usize = 128;
/// Observations in one command.
pub const OBSERVATIONS_MAX: usize = 10_000;
/// Resource writes in one command.
pub const WRITES_MAX: usize = 10_000;
/// FHIR resources of one patient, deleted ones included.
pub const RESOURCES_MAX: usize = 100_000;
/// Devices that measure one patient at the same time.
pub const DEVICES_MAX: usize = 64;
/// How long before a hospital stay a device may have been associated and still end with it,
/// microseconds. One that the patient had for longer is a home device.
pub const DEVICE_BEFORE_STAY_MICROS_MAX: i64 = MICROS_PER_DAY;
/// The longest gap between two stays that continue each other, such as an emergency visit and the
/// admission that follows; microseconds.
pub const STAY_GAP_MICROS_MAX: i64 = MICROS_PER_HOUR;
/// Corrections of one record, including reverts. At the limit only reverts are accepted.
pub const CORRECTIONS_MAX: usize = 1_024;
/// Items and source messages in all corrections of one record.
pub const CORRECTED_ITEMS_MAX: usize = 100_000;
/// Records retired into one patient.
pub const LINKS_MAX: usize = 32;
/// Open alerts: every model, every device, and every measure as critical, missing and beyond a
/// limit of the patient's own at once.
pub const OPEN_ALERTS_MAX: usize = 256;
/// Resources of one patient that say something of monitoring at home.
pub const PLANS_MAX: usize = 64;
/// How long before its time a result counts as the one that is expected then, microseconds.
pub const EARLY_MICROS_MAX: i64 = 4 * MICROS_PER_HOUR;
/// Times of an expected result that are looked at to find the next one: those of two months with
/// one in each hour.
pub const WINDOWS_MAX: usize = 2_048;
/// Characters of the code that names a flagged result.
pub const FLAGGED_CODE_CHARACTERS_MAX: usize = 40;
/// Resolved alerts that the live state remembers.
pub const RESOLVED_ALERTS_MAX: usize = 32;

/// Values of one measure in the live state, on each of the two timelines (present and
/// future-dated): one value in a quarter of an hour for 16 hours, which is longer than a spot
/// value's validity, and far more laboratory values than a week brings.
pub const HISTORY_VALUES_MAX: usize = 64;
/// How much older than the newest value of its measure a value may be, microseconds. Creatinine
/// baselines reach back 7 days; one more day lets late results find their baseline. The newest
/// value is kept whatever its age.
pub const HISTORY_MICROS_MAX: i64 = 8 * MICROS_PER_DAY;
const _: () = assert!(HISTORY_MICROS_MAX > actors_risk::limits::BASELINE_MICROS_MAX);

/// How far a clock may be ahead before that is worth a word, microseconds.
pub const CLOCK_AHEAD_MICROS: i64 = 2 * MICROS_PER_MINUTE;
/// How far after its arrival an observation may be dated before it counts as future-dated,
/// microseconds. Within it the source's clock or time zone is wrong, and the value is of now.
pub const FUTURE_TOLERANCE_MICROS: i64 = 24 * MICROS_PER_HOUR;
/// How much older than the current result a late result may be and still raise an alert,
/// microseconds. Older ones are recorded and page nobody.
pub const LATE_ALERT_MICROS_MAX: i64 = 24 * MICROS_PER_HOUR;
/// Instants in the past at which one command runs each model again, the newest ones.
pub const LATE_INSTANTS_MAX: usize = 64;

/// Results in a row below the threshold that end an alert from a score or vital sign.
pub const CALM_RESULTS_NEEDED: u32 = 2;
/// The same for a laboratory value and for a device: one good result is the end of it.
pub const CALM_RESULTS_NEEDED_SINGLE: u32 = 1;

/// How long a critical alert waits for an answer before it is escalated, microseconds.
pub const ESCALATION_MICROS_CRITICAL: i64 = 5 * MICROS_PER_MINUTE;
/// The same for a warning.
pub const ESCALATION_MICROS_WARNING: i64 = 30 * MICROS_PER_MINUTE;
/// How often one alert is escalated where no call list says it.
pub const ESCALATIONS_MAX: u32 = 3;
/// How many times longer than a critical alert a warning waits before each step of a call list.
pub const WARNING_PACE: i64 = ESCALATION_MICROS_WARNING / ESCALATION_MICROS_CRITICAL;
/// Steps of a call list.
pub const CALL_STEPS_MAX: usize = 12;
/// Characters of a name or role on a call list.
pub const WHOM_CHARACTERS_MAX: usize = 80;
/// The latest step of a call list, minutes.
pub const CALL_MINUTES_MAX: u32 = 24 * 60;
/// Calls that an alert remembers, the newest ones.
pub const CALLS_MAX: usize = 32;
/// How long an alert can be muted, microseconds.
pub const MUTE_MICROS_MAX: i64 = 4 * MICROS_PER_HOUR;
/// By how many points a score must rise to end the time for which its alert is muted.
pub const WORSE_POINTS: u32 = 2;
/// Characters of the reason for which an alert is muted.
pub const REASON_CHARACTERS_MAX: usize = 200;
/// An answer within so many microseconds counts as one in time.
pub const ANSWER_MICROS: i64 = 5 * MICROS_PER_MINUTE;

/// Values in one notice from a retired record to its survivor; more go in several.
pub const CONTRIBUTION_VALUES_MAX: usize = 512;
/// Stays in one notice from a retired record to its survivor; more go in several.
pub const PARTS_STAYS_MAX: usize = 16;
/// Depth of records retired into records retired into this one.
pub const LINK_DEPTH_MAX: usize = 8;

/// How long an alert of this severity waits for an answer, microseconds.
#[must_use]
pub const fn escalation_micros(severity: Severity) -> i64 {
    match severity {
        Severity::Warning => ESCALATION_MICROS_WARNING,
        Severity::Critical => ESCALATION_MICROS_CRITICAL,
    }
}

/// How many results in a row below the threshold end an alert of this condition.
#[must_use]
pub const fn calm_results_needed(condition: &AlertCondition) -> u32 {
    match condition {
        AlertCondition::Score(_) => CALM_RESULTS_NEEDED,
        AlertCondition::CriticalValue(measure) if is_vital_sign(*measure) => CALM_RESULTS_NEEDED,
        AlertCondition::CriticalValue(_)
        | AlertCondition::DeviceSilent(_)
        | AlertCondition::FlaggedResult(_)
        | AlertCondition::OverdueResult(_)
        | AlertCondition::PersonalLimit(_) => CALM_RESULTS_NEEDED_SINGLE,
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
