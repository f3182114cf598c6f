//! Sleep: stage durations summed per night, from noon to noon.

use std::collections::BTreeMap;

use chrono::{NaiveDate, TimeDelta};
use schema_conversion::coding;
use schema_types::Decimal;
use serde_json::{Value, json};

use super::record::about;
use super::types;
use crate::day::Sample;
use crate::observation::{LOINC, When, instant, observation, quantity};
use crate::parts::{DeviceInfo, PersonPartsBuilder};
use crate::skipped::Problem;

/// Each stage's Apple name, whether it is sleep, and its LOINC code and display text.
const STAGES: [(&str, bool, (&str, &str)); 7] = [
    ("InBed", false, ("", "In bed")),
    ("Awake", false, ("", "Awake")),
    ("Asleep", true, ("", "Asleep")),
    ("AsleepUnspecified", true, ("", "Asleep")),
    ("AsleepCore", true, ("93830-8", "Light sleep duration")),
    ("AsleepDeep", true, ("93831-6", "Deep sleep duration")),
    ("AsleepREM", true, ("93829-0", "REM sleep duration")),
];

/// Stages by device and night.
#[derive(Default)]
pub(super) struct Nights {
    stages: BTreeMap<(DeviceInfo, NaiveDate), Vec<(usize, Sample)>>,
}

impl Nights {
    pub(super) fn add_stage(
        &mut self,
        value: &str,
        maker: DeviceInfo,
        sample: Sample,
    ) -> Result<(), Problem> {
        let name = value.trim_start_matches("HKCategoryValueSleepAnalysis");
        let stage = STAGES.iter().position(|(known, ..)| *known == name);
        let stage = stage.ok_or_else(|| Problem::value("value", "is not a sleep stage"))?;
        // A night belongs to the day on which it ends.
        let night = (sample.start + TimeDelta::hours(12)).date_naive();
        let stages = self.stages.entry((maker, night)).or_default();
        if !stages.contains(&(stage, sample.clone())) {
            stages.push((stage, sample));
        }
        Ok(())
    }

    pub(super) fn add(self, parts: &mut PersonPartsBuilder) {
        for ((maker, _), stages) in self.stages {
            let samples = || stages.iter().map(|(_, sample)| sample);
            let (Some(start), Some(end)) =
                (samples().map(|one| one.start).min(), samples().map(|one| one.end).max())
            else {
                continue;
            };
            let about = about(parts, &maker, false);
            let mut asleep = TimeDelta::zero();
            let mut components: Vec<Value> = Vec::new();
            for (index, (_, is_sleep, (loinc, display))) in STAGES.iter().enumerate() {
                let of_stage = stages.iter().filter(|(stage, _)| *stage == index);
                let lengths = of_stage.map(|(_, sample)| sample.end - sample.start);
                let length: TimeDelta = lengths.sum();
                if length.is_zero() {
                    continue;
                }
                asleep += if *is_sleep { length } else { TimeDelta::zero() };
                let codes = Some(json!([coding(LOINC, loinc, display)]));
                let mut code = json!({ "text": display });
                if let Some(codes) = codes.filter(|_| !loinc.is_empty()) {
                    code["coding"] = codes;
                }
                components.push(json!({ "code": code, "valueQuantity": minutes(length) }));
            }
            let sleep = types::healthkit_concept(
                "HKCategoryTypeIdentifierSleepAnalysis",
                Some(("93832-4", "Sleep duration")),
            );
            let value = Some(minutes(asleep)).filter(|_| !asleep.is_zero());
            let more = json!({ "valueQuantity": value, "component": components });
            let when = When::During(start, end);
            let resource = observation(sleep, "activity", &when, &about, more);
            let place = samples().next().map(|first| first.place.clone()).unwrap_or_default();
            let name = format!("SleepAnalysis|{}|{}", maker.name, instant(start));
            parts.push(&name, place, resource);
        }
    }
}

fn minutes(length: TimeDelta) -> Value {
    let minutes = Decimal::new(length.num_seconds(), 0) / Decimal::from(60);
    quantity(minutes.round_dp(2).normalize(), "min")
}
