//! The catalogue of HealthKit types and their codes. An unlisted type is stored under its HealthKit
//! code.

use schema_conversion::coding;
use serde_json::{Value, json};

use crate::day::Amount;
use crate::observation::LOINC;

/// The code system of HealthKit type identifiers.
const HEALTHKIT: &str = "http://developer.apple.com/documentation/healthkit";

/// The definition of a quantity type.
#[derive(Debug, Clone, Copy)]
pub(super) struct Kind {
    /// The name after `HKQuantityTypeIdentifier`.
    name: &'static str,
    pub(super) amount: Amount,
    pub(super) category: &'static str,
    /// The UCUM annotation for the counted item, used if the unit is `count`.
    pub(super) counted: &'static str,
    /// LOINC codes with their displays.
    codes: &'static [(&'static str, &'static str)],
}

const fn sum(
    name: &'static str,
    counted: &'static str,
    codes: &'static [(&'static str, &'static str)],
) -> Kind {
    Kind { name, amount: Amount::Sum, category: "activity", counted, codes }
}

const fn level(
    name: &'static str,
    category: &'static str,
    codes: &'static [(&'static str, &'static str)],
) -> Kind {
    Kind { name, amount: Amount::Level, category, counted: "{count}", codes }
}

const STEPS: &[(&str, &str)] = &[("55423-8", "Number of steps in unspecified time Pedometer")];
const WALKED: &[(&str, &str)] = &[("55430-3", "Walking distance unspecified time Pedometer")];
const SATURATION: &[(&str, &str)] = &[
    ("2708-6", "Oxygen saturation in Arterial blood"),
    ("59408-5", "Oxygen saturation in Arterial blood by Pulse oximetry"),
];

const KINDS: [Kind; 45] = [
    sum("StepCount", "{steps}", STEPS),
    sum("DistanceWalkingRunning", "", WALKED),
    sum("DistanceSwimming", "", &[("93816-7", "Swimming distance unspecified time")]),
    sum("DistanceCycling", "", &[]),
    sum("DistanceWheelchair", "", &[]),
    sum("ActiveEnergyBurned", "", &[("41981-2", "Calories burned")]),
    sum("BasalEnergyBurned", "", &[]),
    sum("FlightsClimbed", "{flight}", &[("100304-5", "Flights climbed [#] Reporting Period")]),
    sum("PushCount", "{push}", &[("96502-0", "Number of wheelchair pushes per time period")]),
    sum("SwimmingStrokeCount", "{stroke}", &[]),
    sum("AppleExerciseTime", "", &[("55411-3", "Exercise duration")]),
    sum("AppleStandTime", "", &[]),
    sum("AppleMoveTime", "", &[]),
    sum("TimeInDaylight", "", &[]),
    sum("DietaryEnergyConsumed", "", &[("9052-2", "Calorie intake total")]),
    sum("DietaryWater", "", &[("8999-5", "Fluid intake oral Estimated")]),
    sum("NumberOfTimesFallen", "{fall}", &[]),
    sum("NumberOfAlcoholicBeverages", "{beverage}", &[]),
    level("HeartRate", "vital-signs", &[("8867-4", "Heart rate")]),
    level("RestingHeartRate", "vital-signs", &[("40443-4", "Heart rate --resting")]),
    level("WalkingHeartRateAverage", "vital-signs", &[]),
    level("HeartRateRecoveryOneMinute", "procedure", &[]),
    level(
        "HeartRateVariabilitySDNN",
        "vital-signs",
        &[("80404-7", "R-R interval.standard deviation (Heart rate variability)")],
    ),
    level("OxygenSaturation", "vital-signs", SATURATION),
    level("RespiratoryRate", "vital-signs", &[("9279-1", "Respiratory rate")]),
    level("BodyTemperature", "vital-signs", &[("8310-5", "Body temperature")]),
    level("BasalBodyTemperature", "vital-signs", &[("8310-5", "Body temperature")]),
    level("AppleSleepingWristTemperature", "exam", &[]),
    level("BodyMass", "vital-signs", &[("29463-7", "Body weight")]),
    level("Height", "vital-signs", &[("8302-2", "Body height")]),
    level("BodyMassIndex", "vital-signs", &[("39156-5", "Body mass index (BMI) [Ratio]")]),
    level("BodyFatPercentage", "exam", &[("41982-0", "Percentage of body fat Measured")]),
    level("LeanBodyMass", "exam", &[("91557-9", "Lean body weight")]),
    level("WaistCircumference", "exam", &[]),
    level("BloodPressureSystolic", "vital-signs", &[("8480-6", "Systolic blood pressure")]),
    level("BloodPressureDiastolic", "vital-signs", &[("8462-4", "Diastolic blood pressure")]),
    level("PeripheralPerfusionIndex", "exam", &[]),
    level("ForcedExpiratoryVolume1", "procedure", &[("20150-9", "FEV1")]),
    level("ForcedVitalCapacity", "procedure", &[("19870-5", "Forced vital capacity")]),
    level("PeakExpiratoryFlowRate", "procedure", &[]),
    level("SixMinuteWalkTestDistance", "exam", &[("64098-7", "Six minute walk test")]),
    level("VO2Max", "activity", &[]),
    level("WalkingSpeed", "exam", &[]),
    level("EnvironmentalAudioExposure", "social-history", &[]),
    level("HeadphoneAudioExposure", "social-history", &[]),
];

const PRESSURE: &str = "Blood pressure panel with all children optional";

/// Returns the definition and code of a quantity type. `unit` is a UCUM code.
pub(super) fn quantity(name: &str, unit: &str) -> (Kind, Value) {
    if name == "BloodGlucose" {
        let code = match unit {
            "mmol/L" => ("15074-8", "Glucose [Moles/volume] in Blood"),
            _ => ("2339-0", "Glucose [Mass/volume] in Blood"),
        };
        return (level("BloodGlucose", "laboratory", &[]), concept(&[code], name));
    }
    let known = KINDS.iter().find(|kind| kind.name == name).copied();
    // Unlisted dietary and distance types are cumulative. Other unlisted types are treated as
    // point-in-time values.
    let is_eaten = name.starts_with("Dietary") || name.starts_with("Distance");
    let kind = known.unwrap_or(match is_eaten {
        true => sum("", "{count}", &[]),
        false => level("", "activity", &[]),
    });
    (kind, concept(kind.codes, name))
}

fn concept(codes: &[(&str, &str)], name: &str) -> Value {
    let own = format!("HKQuantityTypeIdentifier{name}");
    let words = codes.is_empty().then(|| words(name));
    let codes = codes.iter().map(|(code, display)| coding(LOINC, code, display));
    let codes: Vec<Value> = codes.chain([coding(HEALTHKIT, &own, "")]).collect();
    json!({ "coding": codes, "text": words })
}

/// Splits a camel-case name into words: `AppleStandTime` becomes `Apple Stand Time`.
fn words(name: &str) -> String {
    let mut words = String::new();
    let mut was_small = false;
    for letter in name.chars() {
        if letter.is_uppercase() && was_small {
            words.push(' ');
        }
        was_small = letter.is_lowercase();
        words.push(letter);
    }
    words
}

/// Returns the code of the blood pressure panel.
pub(super) fn pressure() -> Value {
    json!({ "coding": [coding(LOINC, "85354-9", PRESSURE)] })
}

/// Returns a concept with the HealthKit code and, if given, a LOINC code.
pub(super) fn healthkit_concept(name: &str, loinc: Option<(&str, &str)>) -> Value {
    let plain = name.trim_start_matches("HKCategoryTypeIdentifier").trim_start_matches("HK");
    let words = loinc.is_none().then(|| words(plain));
    let loinc = loinc.map(|(code, display)| coding(LOINC, code, display));
    let codes: Vec<Value> = loinc.into_iter().chain([coding(HEALTHKIT, name, "")]).collect();
    json!({ "coding": codes, "text": words })
}
