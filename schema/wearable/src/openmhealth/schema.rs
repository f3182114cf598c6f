//! The catalogue of single-value schemas, each with its member, units and codes. Other schemas are
//! converted member by member.

use crate::day::Amount;

use super::{Members, SchemaId};

/// A schema's requirements for the effective time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct TimeRule {
    pub(super) is_required: bool,
    /// Whether an interval is required rather than an instant.
    pub(super) is_interval: bool,
    /// Whether an exact time is required, as in IEEE 1752.1. A part of the day is then rejected as
    /// too imprecise.
    pub(super) is_exact: bool,
}

/// A schema with one value.
#[derive(Debug)]
pub(super) struct Measure {
    name: &'static str,
    /// The member with the value.
    pub(super) member: &'static str,
    /// The allowed units, as the schema spells them.
    pub(super) units: &'static [&'static str],
    pub(super) category: &'static str,
    pub(super) amount: Amount,
    /// LOINC codes with their display text.
    pub(super) codes: &'static [(&'static str, &'static str)],
    /// The first major version in which the time is required. 0 means never.
    timed_from: u32,
    /// The first major version in which the time must be an interval.
    interval_from: u32,
}

const MASS: &[&str] =
    &["fg", "pg", "ng", "ug", "mg", "g", "kg", "Metric Ton", "gr", "oz", "lb", "Ton"];
const LENGTH: &[&str] = &["fm", "pm", "nm", "um", "mm", "cm", "m", "km", "in", "ft", "yd", "mi"];
const DURATION: &[&str] = &["ps", "ns", "us", "ms", "sec", "min", "h", "d", "wk", "Mo", "yr"];
const TEMPERATURE: &[&str] = &["K", "F", "C"];
const SATURATION: &[(&str, &str)] = &[
    ("2708-6", "Oxygen saturation in Arterial blood"),
    ("59408-5", "Oxygen saturation in Arterial blood by Pulse oximetry"),
];
const STEPS: &[(&str, &str)] = &[("55423-8", "Number of steps in unspecified time Pedometer")];
const BMI: &[(&str, &str)] = &[("39156-5", "Body mass index (BMI) [Ratio]")];
const SLEEP: &[(&str, &str)] = &[("93832-4", "Sleep duration")];

type Codes = &'static [(&'static str, &'static str)];

const fn level(
    name: &'static str,
    member: &'static str,
    units: &'static [&'static str],
    category: &'static str,
    codes: Codes,
    timed_from: u32,
) -> Measure {
    let amount = Amount::Level;
    Measure { name, member, units, category, amount, codes, timed_from, interval_from: u32::MAX }
}

const fn sum(
    name: &'static str,
    member: &'static str,
    units: &'static [&'static str],
    codes: Codes,
    from: u32,
) -> Measure {
    Measure {
        name,
        member,
        units,
        category: "activity",
        amount: Amount::Sum,
        codes,
        timed_from: from,
        interval_from: from,
    }
}

const MEASURES: [Measure; 24] = [
    level(
        "heart-rate",
        "heart_rate",
        &["beats/min"],
        "vital-signs",
        &[("8867-4", "Heart rate")],
        2,
    ),
    level(
        "respiratory-rate",
        "respiratory_rate",
        &["breaths/min"],
        "vital-signs",
        &[("9279-1", "Respiratory rate")],
        2,
    ),
    level("oxygen-saturation", "oxygen_saturation", &["%"], "vital-signs", SATURATION, 2),
    level(
        "body-temperature",
        "body_temperature",
        TEMPERATURE,
        "vital-signs",
        &[("8310-5", "Body temperature")],
        3,
    ),
    level("body-weight", "body_weight", MASS, "vital-signs", &[("29463-7", "Body weight")], 2),
    level("body-height", "body_height", LENGTH, "vital-signs", &[("8302-2", "Body height")], 2),
    level("body-mass-index", "body_mass_index", &["kg/m2", "kg/m^2"], "vital-signs", BMI, 2),
    level(
        "body-fat-percentage",
        "body_fat_percentage",
        &["%"],
        "exam",
        &[("41982-0", "Percentage of body fat Measured")],
        2,
    ),
    level("ambient-temperature", "ambient_temperature", TEMPERATURE, "social-history", &[], 0),
    level("ambient-sound", "ambient_sound", &["dB"], "social-history", &[], 1),
    level("ambient-light", "ambient_light", &["lx", "lux"], "social-history", &[], 1),
    level("pace", "pace", &["min/mi", "min/km"], "activity", &[], 1),
    level("speed", "speed", &["m/s", "km/h"], "activity", &[], 1),
    level("rr-interval", "rr_interval", &["ms"], "vital-signs", &[], 1),
    level("heart-rate-variability", "heart_rate_variability", &["ms"], "vital-signs", &[], 1),
    level("ventilation-cycle-time", "ventilation_cycle_time", &["sec"], "vital-signs", &[], 1),
    level("inspiratory-time", "inspiratory_time", &["sec"], "vital-signs", &[], 0),
    level("expiratory-time", "expiratory_time", &["sec"], "vital-signs", &[], 0),
    level("minute-volume", "minute_volume", &["mL/min", "L/min"], "vital-signs", &[], 0),
    level("breath-carbon-monoxide", "breath_carbon_monoxide", &["ppm"], "exam", &[], 0),
    sum("step-count", "step_count", &["steps"], STEPS, 2),
    sum("calories-burned", "kcal_burned", &["kcal"], &[("41981-2", "Calories burned")], 2),
    sum("minutes-moderate-activity", "minutes_moderate_activity", &["min"], &[], u32::MAX),
    sum("sleep-duration", "sleep_duration", &["sec", "min", "h"], SLEEP, 2),
];

const TOTAL_SLEEP: Measure = sum("total-sleep-time", "total_sleep_time", DURATION, SLEEP, 1);

/// Schemas that describe a fragment of other schemas rather than a measurement.
const PIECES: [&str; 9] = [
    "time-frame",
    "time-interval",
    "schema-id",
    "header",
    "data-point",
    "medication",
    "systolic-blood-pressure",
    "diastolic-blood-pressure",
    "geoposition-unit-value",
];

/// A schema with several values: its name, its required members and their units.
type Required = (&'static str, &'static [&'static str], &'static [&'static str]);
const SEVERAL: [Required; 6] = [
    ("acceleration", &["acceleration_x", "acceleration_y"], &["m/s^2"]),
    ("orientation", &["angular_velocity_x", "angular_velocity_y"], &["rad/s"]),
    (
        "magnetic-force",
        &["magnetic_field_strength_x", "magnetic_field_strength_y"],
        &["pT", "nT", "uT", "mT", "T"],
    ),
    ("geoposition", &["latitude", "longitude"], &["deg"]),
    ("physical-activity", &["activity_name"], &[]),
    ("sleep-episode", &[], &[]),
];

/// The first major version of each schema that uses the time format of IEEE 1752.1.
const EXACT_FROM: [(&str, u32); 8] = [
    ("acceleration", 2),
    ("blood-glucose", 4),
    ("blood-pressure", 4),
    ("body-fat-percentage", 2),
    ("body-height", 2),
    ("body-mass-index", 3),
    ("body-temperature", 4),
    ("body-weight", 3),
];

/// Returns the definition of a single-value schema.
pub(super) fn measure(schema: &SchemaId) -> Option<&'static Measure> {
    static TOTAL: Measure = TOTAL_SLEEP;
    static ALL: [Measure; 24] = MEASURES;
    ALL.iter().chain([&TOTAL]).find(|measure| measure.name == schema.name)
}

pub(super) fn is_fragment_schema(schema: &SchemaId) -> bool {
    let name = schema.name.as_str();
    PIECES.contains(&name) || name.contains("unit-value")
}

/// Returns the required members and their allowed units. An empty unit list allows any recognised
/// unit.
pub(super) fn required(schema: &SchemaId) -> (&'static [&'static str], &'static [&'static str]) {
    let known = SEVERAL.iter().find(|(name, ..)| *name == schema.name);
    known.map_or((&[], &[]), |(_, members, units)| (members, units))
}

/// Returns the time requirements of a schema version.
pub(super) fn time_rule(schema: &SchemaId) -> TimeRule {
    let major = schema.major();
    let exact = EXACT_FROM.iter().find(|(name, _)| *name == schema.name);
    let is_exact = schema.namespace == "ieee" || exact.is_some_and(|(_, from)| major >= *from);
    let (timed_from, interval_from) = match (measure(schema), schema.name.as_str()) {
        (Some(measure), _) => (measure.timed_from, measure.interval_from),
        (None, "blood-glucose" | "blood-pressure") => (3, u32::MAX),
        (None, "physical-activity") => (0, u32::MAX),
        (None, "sleep-episode") => (1, 1),
        (None, _) => (1, u32::MAX),
    };
    TimeRule {
        is_required: timed_from > 0 && major >= timed_from && major != u32::MAX,
        is_interval: major >= interval_from && major != u32::MAX,
        is_exact,
    }
}

/// Infers the schema of a body that has no header.
pub(super) fn infer_schema(body: &Members) -> Option<SchemaId> {
    static ALL: [Measure; 24] = MEASURES;
    let known = ALL.iter().find(|measure| body.contains_key(measure.member));
    let others = [
        ("systolic_blood_pressure", "blood-pressure"),
        ("blood_glucose", "blood-glucose"),
        ("total_sleep_time", "total-sleep-time"),
        ("activity_name", "physical-activity"),
        ("acceleration_x", "acceleration"),
        ("angular_velocity_x", "orientation"),
        ("magnetic_field_strength_x", "magnetic-force"),
        ("latitude", "geoposition"),
        ("medication_dispensed", "pharmacy-medication-dispensing"),
        ("reason_for_missing_dose", "reason-single-medication-dose-not-taken"),
        ("schedule", "medication-prescription"),
        ("dose", "single-medication-dose-taken"),
        ("quantity_type", "hk-quantity-sample"),
        ("category_type", "hk-category-sample"),
    ];
    let other = others.iter().find(|(member, _)| body.contains_key(*member));
    let name = known.map(|measure| measure.name).or(other.map(|(_, name)| *name))?;
    let namespace = if name.starts_with("hk-") { "granola" } else { "omh" };
    // The version cannot be inferred, so no version-specific rules apply.
    let (namespace, name) = (namespace.to_owned(), name.to_owned());
    Some(SchemaId { namespace, name, version: String::new() })
}
