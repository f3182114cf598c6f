//! `Record` elements: one value of a given type, time and device.

use std::collections::BTreeMap;
use std::str::FromStr as _;

use chrono::{DateTime, FixedOffset, NaiveDate};
use schema_conversion::strip_empty_json;
use schema_types::Decimal;
use serde_json::{Value, json};

use super::element::Element;
use super::{sleep, types};
use crate::day::{Amount, Day, Sample};
use crate::observation::{MeasurementContext, When, instant, observation, quantity};
use crate::parts::{DeviceInfo, PersonPartsBuilder};
use crate::skipped::{Problem, SkippedItems};
use crate::unit::ucum;

const QUANTITY: &str = "HKQuantityTypeIdentifier";
const CATEGORY: &str = "HKCategoryTypeIdentifier";
pub(super) const PRESSURE: &str = "HKQuantityTypeIdentifierBloodPressure";

/// The key by which values are grouped into one Observation. A group with only a few values gets
/// one Observation per value instead.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    kind: String,
    unit: String,
    maker: DeviceInfo,
    is_typed: bool,
    day: NaiveDate,
}

/// Records, by type, device and day.
#[derive(Default)]
pub(super) struct Records {
    days: BTreeMap<Key, Vec<Sample>>,
    pressures: BTreeMap<(DeviceInfo, DateTime<FixedOffset>), [Option<Sample>; 2]>,
    nights: sleep::Nights,
    events: Vec<(String, String, DeviceInfo, Sample)>,
    left: SkippedItems,
}

/// Parses a time in Apple's format: `2026-01-05 07:50:00 +0100`.
pub(super) fn time(text: &str) -> Option<DateTime<FixedOffset>> {
    let text = text.trim();
    let apple = DateTime::parse_from_str(text, "%Y-%m-%d %H:%M:%S %z");
    apple.or_else(|_| DateTime::parse_from_rfc3339(text)).ok()
}

/// Parses a number, preserving its digits.
pub(super) fn number(text: &str) -> Option<Decimal> {
    let text = text.trim();
    Decimal::from_str(text).or_else(|_| Decimal::from_scientific(text)).ok()
}

/// Parses the `device` attribute: `<<HKDevice: 0x..>, name:Apple Watch, manufacturer:Apple Inc.,
/// ...>`.
pub(super) fn parse_device(element: &Element) -> DeviceInfo {
    // Editors wrap long values, so fields can be separated by any whitespace.
    let device = element.attribute("device").split_whitespace().collect::<Vec<_>>().join(" ");
    let of = |name: &str| {
        let (_, after) = device.split_once(&format!(", {name}:")).unwrap_or_default();
        let value = after.split(", ").next().unwrap_or_default();
        value.trim_end_matches('>').trim().to_owned()
    };
    DeviceInfo {
        name: element.attribute("sourceName").trim().to_owned(),
        manufacturer: of("manufacturer"),
        model: of("hardware"),
        version: String::new(),
    }
}

impl Records {
    pub(super) fn add_record(&mut self, element: &Element, place: String) {
        if let Err(problem) = self.classify_record(element, &place) {
            self.left.push(problem.within(&place));
        }
    }

    fn classify_record(&mut self, element: &Element, place: &str) -> Result<(), Problem> {
        let kind = element.attribute("type");
        let read = |name| {
            let at = time(element.attribute(name));
            at.ok_or_else(|| Problem::value(name, "is not a time with a time zone"))
        };
        let (start, end) = (read("startDate")?, read("endDate")?);
        if end < start {
            return Err(Problem::value("endDate", "is before startDate"));
        }
        let maker = parse_device(element);
        let sample = |value| Sample { start, end, value, place: place.to_owned() };
        if let Some(event) = kind.strip_prefix(CATEGORY) {
            let value = element.attribute("value").to_owned();
            if event == "SleepAnalysis" {
                return self.nights.add_stage(&value, maker, sample(Decimal::ZERO));
            }
            self.events.push((event.to_owned(), value, maker, sample(Decimal::ZERO)));
            return Ok(());
        }
        let name = kind.strip_prefix(QUANTITY);
        let name = name.or_else(|| kind.strip_prefix("HKDataType"));
        let name = name.filter(|name| !name.is_empty());
        let name = name.ok_or_else(|| Problem::kind("type", "is not an Apple Health type"))?;
        let value = number(element.attribute("value"));
        let value = value.ok_or_else(|| Problem::value("value", "is not a number"))?;
        let unit = ucum(element.attribute("unit"));
        let value = if unit == "%" { percent(value) } else { value };
        let is_typed = matches!(element.metadata("HKWasUserEntered"), "1" | "true");
        if kind.starts_with(PRESSURE) {
            let pair = self.pressures.entry((maker, start)).or_default();
            let place = usize::from(name.ends_with("Diastolic"));
            if let Some(one) = pair.get_mut(place) {
                *one = Some(sample(value));
            }
            return Ok(());
        }
        let day = start.date_naive();
        let key = Key { kind: name.to_owned(), unit, maker, is_typed, day };
        self.days.entry(key).or_default().push(sample(value));
        Ok(())
    }

    pub(super) fn add(self, parts: &mut PersonPartsBuilder) {
        for (key, samples) in self.days {
            let about = about(parts, &key.maker, key.is_typed);
            let (kind, code) = types::quantity(&key.kind, &key.unit);
            let is_counted = key.unit == "{count}" && !kind.counted.is_empty();
            let unit = if is_counted { kind.counted } else { &key.unit };
            let day = Day {
                name: &format!("{}|{}|{}", key.kind, key.maker.name, key.maker.model),
                code: &code,
                category: kind.category,
                unit,
                amount: kind.amount,
                is_whole_day: kind.amount == Amount::Sum,
                samples,
            };
            day.add(parts, &about);
        }
        for ((maker, at), pair) in self.pressures {
            add_pressure(parts, &maker, at, pair);
        }
        self.nights.add(parts);
        for (name, value, maker, sample) in self.events {
            let about = about(parts, &maker, false);
            let text = value.trim_start_matches("HKCategoryValue");
            let own = format!("{CATEGORY}{name}");
            let more = json!({ "valueCodeableConcept": { "text": text } });
            let when = When::During(sample.start, sample.end);
            let resource =
                observation(types::healthkit_concept(&own, None), "survey", &when, &about, more);
            let name = format!("{name}|{value}|{}|{}", maker.name, instant(sample.start));
            parts.push(&name, sample.place, resource);
        }
        self.left.finish().into_iter().for_each(|left| parts.record_skipped(left));
    }
}

pub(super) fn about(
    parts: &mut PersonPartsBuilder,
    maker: &DeviceInfo,
    is_typed: bool,
) -> MeasurementContext {
    let device = parts.device(maker);
    let method = if is_typed { "entered by the user" } else { "" };
    MeasurementContext { subject: parts.owner.link.clone(), device, method }
}

/// Converts a fraction to a percentage, preserving its digits. Apple writes `0.97` with the unit
/// `%`.
fn percent(value: Decimal) -> Decimal {
    if value > Decimal::ONE {
        return value;
    }
    let moved = value
        .scale()
        .checked_sub(2)
        .and_then(|scale| Decimal::try_from_i128_with_scale(value.mantissa(), scale).ok());
    moved.unwrap_or_else(|| (value * Decimal::ONE_HUNDRED).normalize())
}

/// Adds a blood pressure with both components. A missing component gets a data-absent reason.
fn add_pressure(
    parts: &mut PersonPartsBuilder,
    maker: &DeviceInfo,
    at: DateTime<FixedOffset>,
    pair: [Option<Sample>; 2],
) {
    let about = about(parts, maker, false);
    let place = pair.iter().flatten().map(|sample| sample.place.clone()).collect::<Vec<_>>();
    let component = |(name, sample): (&str, &Option<Sample>)| {
        let value = sample.as_ref().map(|sample| quantity(sample.value, "mm[Hg]"));
        let absent = sample.is_none().then(absent);
        let (_, code) = types::quantity(name, "mm[Hg]");
        json!({ "code": code, "valueQuantity": value, "dataAbsentReason": absent })
    };
    let names = ["BloodPressureSystolic", "BloodPressureDiastolic"];
    let components: Vec<Value> = names.into_iter().zip(&pair).map(component).collect();
    let more = strip_empty_json(json!({ "component": components }));
    let resource =
        observation(types::pressure(), "vital-signs", &When::During(at, at), &about, more);
    let name = format!("BloodPressure|{}|{}", maker.name, instant(at));
    parts.push(&name, place.join(" and "), resource);
}

fn absent() -> Value {
    let system = "http://terminology.hl7.org/CodeSystem/data-absent-reason";
    schema_conversion::concept(system, "unknown", "")
}
