//! Tables with a row for each day.

use chrono::NaiveDate;
use schema_conversion::coding;
use schema_types::Decimal;
use serde_json::{Value, json};

use super::columns::{Columns, FITBIT};
use super::number_of;
use crate::observation::{LOINC, MeasurementContext, When, observation, quantity};
use crate::parts::PersonPartsBuilder;
use crate::skipped::Problem;

/// The totals that each become an Observation: column, unit, and LOINC code and display text.
const TOTALS: [(&str, &str, (&str, &str)); 6] = [
    ("totalsteps", "{steps}", ("41950-7", "Number of steps in 24 hour Measured")),
    ("steptotal", "{steps}", ("41950-7", "Number of steps in 24 hour Measured")),
    ("totaldistance", "km", ("41953-1", "Walking distance 24 hour Calculated")),
    ("calories", "kcal", ("41979-6", "Calories burned in 24 hour Calculated")),
    ("totalminutesasleep", "min", ("93832-4", "Sleep duration")),
    ("totaltimeinbed", "min", ("", "Time in bed")),
];

/// Activity time and distance by intensity, which become the components of one Observation.
const EFFORT: [(&str, &str, &str); 10] = [
    ("sedentaryminutes", "min", "Sedentary"),
    ("lightlyactiveminutes", "min", "Lightly active"),
    ("fairlyactiveminutes", "min", "Fairly active"),
    ("veryactiveminutes", "min", "Very active"),
    ("sedentaryactivedistance", "km", "Distance, sedentary"),
    ("lightactivedistance", "km", "Distance, lightly active"),
    ("moderatelyactivedistance", "km", "Distance, fairly active"),
    ("veryactivedistance", "km", "Distance, very active"),
    ("trackerdistance", "km", "Distance by the tracker"),
    ("loggedactivitiesdistance", "km", "Distance of logged activities"),
];

/// Adds the Observations for a daily row.
pub(super) fn add(
    parts: &mut PersonPartsBuilder,
    about: &MeasurementContext,
    columns: &Columns,
    row: &csv::StringRecord,
    place: &str,
    day: NaiveDate,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut value_of = |name: &str| -> Option<Decimal> {
        let column = columns.names.iter().position(|known| known == name)?;
        let text = row.get(column).filter(|text| !text.is_empty())?;
        let number = number_of(text);
        if number.is_none() {
            problems.push(Problem::value(name, "is not a number"));
        }
        number
    };
    let when = When::At(day.format("%Y-%m-%d").to_string());
    let own =
        |name: &str, words: &str| json!({ "coding": [coding(FITBIT, name, "")], "text": words });
    for (name, unit, (loinc, display)) in TOTALS {
        let Some(value) = value_of(name) else { continue };
        let code = match loinc {
            "" => own(name, display),
            loinc => json!({ "coding": [coding(LOINC, loinc, display)] }),
        };
        let name = if loinc.is_empty() { name } else { loinc };
        let more = json!({ "valueQuantity": quantity(value, unit) });
        let resource = observation(code, "activity", &when, about, more);
        parts.push(&format!("{name}|{day}"), place.to_owned(), resource);
    }
    let components = EFFORT.iter().filter_map(|(name, unit, words)| {
        let value = quantity(value_of(name)?, unit);
        Some(json!({ "code": own(name, words), "valueQuantity": value }))
    });
    let components: Vec<Value> = components.collect();
    if !components.is_empty() {
        let more = json!({ "component": components });
        let code = own("effort", "Time and distance by effort");
        let resource = observation(code, "activity", &when, about, more);
        parts.push(&format!("effort|{day}"), place.to_owned(), resource);
    }
    problems
}
