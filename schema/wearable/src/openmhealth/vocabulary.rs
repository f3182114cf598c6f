//! Members with a fixed vocabulary.

use super::Members;
use crate::skipped::Problem;

const MEALS: &[&str] = &[
    "fasting",
    "not fasting",
    "before meal",
    "after meal",
    "before breakfast",
    "after breakfast",
    "before lunch",
    "after lunch",
    "before dinner",
    "after dinner",
    "2 hours postprandial",
    "not related to meals",
    "with meal",
    "with food",
];
const BODY_LOCATIONS: &[&str] = &[
    "left ankle",
    "right ankle",
    "left hip",
    "right hip",
    "left thigh",
    "right thigh",
    "left thorax",
    "middle left thorax",
    "left upper arm",
    "right upper arm",
    "left wrist",
    "right wrist",
    "oral",
    "rectal",
    "vaginal",
    "vagina",
    "axillary",
    "otic",
    "tympanic",
    "wrist",
    "chest",
    "temporal",
    "temporal artery",
    "finger",
    "forehead",
    "toe",
];
const FLUIDS: &[&str] = &[
    "whole blood",
    "capillary blood",
    "plasma",
    "serum",
    "interstitial fluid",
    "tears",
    "lacrimal fluid",
    "breath",
    "saliva",
    "sweat",
    "urine",
];
const POSTURES: &[&str] = &["sitting", "lying down", "standing", "semi-recumbent"];

/// Statistics with their codes in FHIR.
const STATISTICS: [(&str, &str); 17] = [
    ("average", "average"),
    ("count", "count"),
    ("maximum", "maximum"),
    ("median", "median"),
    ("minimum", "minimum"),
    ("standard deviation", "std-dev"),
    ("sum", "sum"),
    ("variance", "variance"),
    ("20th percentile", "20-percent"),
    ("80th percentile", "80-percent"),
    ("lower quartile", "4-lower"),
    ("upper quartile", "4-upper"),
    ("quartile deviation", "4-dev"),
    ("1st quintile", "5-1"),
    ("2nd quintile", "5-2"),
    ("3rd quintile", "5-3"),
    ("4th quintile", "5-4"),
];

/// Returns the allowed values of a member, or `None` if any value is allowed.
fn allowed_values(member: &str) -> Option<&'static [&'static str]> {
    Some(match member {
        "temporal_relationship_to_meal" => MEALS,
        "temporal_relationship_to_sleep" => &["before sleeping", "during sleep", "on waking"],
        "temporal_relationship_to_physical_activity" => {
            &["at rest", "active", "before exercise", "after exercise", "during exercise"]
        }
        "measurement_location" | "sensor_body_location" => BODY_LOCATIONS,
        "specimen_source" | "blood_specimen_type" => FLUIDS,
        "body_posture" | "position_during_measurement" => POSTURES,
        "reported_activity_intensity" => &["light", "moderate", "vigorous"],
        "descriptive_statistic_denominator" => &["d", "wk", "Mo", "episode", "meal", "session"],
        _ => return None,
    })
}

/// Rejects values that are not in their member's vocabulary.
pub(super) fn check(body: &Members) -> Result<(), Problem> {
    for (name, value) in body {
        let Some(words) = allowed_values(name) else { continue };
        if !value.as_str().is_some_and(|word| words.contains(&word)) {
            return Err(Problem::value(
                name.as_str(),
                "has a value that the schema does not allow",
            ));
        }
    }
    Ok(())
}

/// The FHIR code of a `descriptive_statistic`.
pub(super) fn statistic(body: &Members) -> Result<Option<&'static str>, Problem> {
    const NAME: &str = "descriptive_statistic";
    let Some(word) = body.get(NAME) else { return Ok(None) };
    let known = STATISTICS.iter().find(|(known, _)| word.as_str() == Some(known));
    let known =
        known.ok_or_else(|| Problem::value(NAME, "is not a statistic that the schema defines"))?;
    Ok(Some(known.1))
}
