//! Workouts, daily activity summaries (the activity rings) and other elements of an export.

use chrono::NaiveDate;
use schema_types::Decimal;
use serde_json::{Value, json};

use super::element::Element;
use super::record::{about, number, parse_device, time};
use super::types;
use crate::observation::{MeasurementContext, When, instant, observation, quantity};
use crate::parts::PersonPartsBuilder;
use crate::skipped::Problem;
use crate::unit::ucum;

const EXERCISE: (&str, &str) = ("73985-4", "Exercise activity");
const DURATION: (&str, &str) = ("55411-3", "Exercise duration");

/// Adds an element other than `Record`.
pub(super) fn add(
    element: &Element,
    place: &str,
    parts: &mut PersonPartsBuilder,
) -> Result<(), Problem> {
    match element.name.as_str() {
        "Workout" => add_workout(element, place, parts),
        "ActivitySummary" => add_summary(element, place, parts),
        "ClinicalRecord" => Err(Problem::kind(
            "",
            "clinical records are FHIR files next to the export: send those files instead",
        )),
        name => Err(Problem::kind("", format!("the element {name} is not supported"))),
    }
}

fn add_workout(
    element: &Element,
    place: &str,
    parts: &mut PersonPartsBuilder,
) -> Result<(), Problem> {
    let read = |name| {
        time(element.attribute(name))
            .ok_or_else(|| Problem::value(name, "is not a time with a time zone"))
    };
    let (start, end) = (read("startDate")?, read("endDate")?);
    if end < start {
        return Err(Problem::value("endDate", "is before startDate"));
    }
    let activity = element.attribute("workoutActivityType");
    let activity = activity.trim_start_matches("HKWorkoutActivityType");
    let mut components = Vec::new();
    if let Some(duration) = quantity_attribute(element, "duration", "durationUnit") {
        components.push(json!({ "code": types::healthkit_concept("duration", Some(DURATION)),
                "valueQuantity": duration }));
    }
    let totals = [
        ("totalEnergyBurned", "totalEnergyBurnedUnit", "ActiveEnergyBurned"),
        ("totalDistance", "totalDistanceUnit", "DistanceWalkingRunning"),
    ];
    for (value, unit, kind) in totals {
        if let Some(quantity) =
            quantity_attribute(element, value, unit).filter(|one| one["value"] != json!(0))
        {
            let (_, code) = types::quantity(kind, "");
            components.push(json!({ "code": code, "valueQuantity": quantity }));
        }
    }
    let statistics = element.children.iter().filter(|child| child.name == "WorkoutStatistics");
    for one in statistics {
        let kind = one.attribute("type").trim_start_matches("HKQuantityTypeIdentifier");
        let (_, mut code) = types::quantity(kind, "");
        for (name, words) in
            [("sum", ""), ("average", "average"), ("minimum", "minimum"), ("maximum", "maximum")]
        {
            let Some(quantity) = quantity_attribute(one, name, "unit") else { continue };
            if !words.is_empty() {
                code["text"] = json!(format!("{kind}, {words}"));
            }
            components.push(json!({ "code": code, "valueQuantity": quantity }));
        }
    }
    let maker = parse_device(element);
    let about = about(parts, &maker, false);
    let more = json!({ "valueCodeableConcept": { "text": activity }, "component": components });
    let code = types::healthkit_concept("HKWorkoutTypeIdentifier", Some(EXERCISE));
    let resource = observation(code, "activity", &When::During(start, end), &about, more);
    let name = format!("Workout|{activity}|{}|{}", maker.name, instant(start));
    parts.push(&name, place.to_owned(), resource);
    Ok(())
}

fn quantity_attribute(element: &Element, value: &str, unit: &str) -> Option<Value> {
    Some(quantity(number(element.attribute(value))?, &ucum(element.attribute(unit))))
}

/// Adds a daily activity summary, which combines the data of phone and watch.
fn add_summary(
    element: &Element,
    place: &str,
    parts: &mut PersonPartsBuilder,
) -> Result<(), Problem> {
    let day = element.attribute("dateComponents").trim();
    if NaiveDate::parse_from_str(day, "%Y-%m-%d").is_err() {
        return Err(Problem::value("dateComponents", "is not a date"));
    }
    let energy = ucum(element.attribute("activeEnergyBurnedUnit"));
    let members = [
        ("activeEnergyBurned", energy.as_str(), "Active energy"),
        ("appleMoveTime", "min", "Moving"),
        ("appleExerciseTime", "min", "Exercise"),
        ("appleStandHours", "h", "Hours with standing"),
    ];
    let mut components = Vec::new();
    for (name, unit, words) in members {
        let value = number(element.attribute(name));
        let Some(value) = value.filter(|value| *value != Decimal::ZERO) else { continue };
        let mut code = types::healthkit_concept(name, None);
        code["text"] = json!(words);
        components.push(json!({ "code": code, "valueQuantity": quantity(value, unit) }));
    }
    // Skip empty summaries, which the export contains for days before the user had a watch.
    if components.is_empty() {
        return Ok(());
    }
    let about =
        MeasurementContext { subject: parts.owner.link.clone(), ..MeasurementContext::default() };
    let code = types::healthkit_concept("HKActivitySummary", None);
    let when = When::At(day.to_owned());
    let more = json!({ "component": components });
    let resource = observation(code, "activity", &when, &about, more);
    parts.push(&format!("ActivitySummary|{day}"), place.to_owned(), resource);
    Ok(())
}
