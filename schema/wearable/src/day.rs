//! Aggregates a day's values into one Observation. Clinicians usually want a total, such as the
//! distance walked, or a range, such as that of the heart rate. The individual values remain
//! available as `SampledData` if their times allow it.

use chrono::{DateTime, FixedOffset, TimeDelta};
use schema_types::Decimal;
use serde_json::{Value, json};

use crate::limits::{SERIES_POINTS_MAX, SINGLE_VALUES_A_DAY_MAX};
use crate::observation::{MeasurementContext, When, instant, observation, quantity, statistic};
use crate::parts::PersonPartsBuilder;

/// How values of a kind are aggregated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Amount {
    /// Cumulative values, which are summed: steps, energy, distance.
    Sum,
    /// Point-in-time values, such as heart rate or speed.
    Level,
}

/// One value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Sample {
    pub(crate) start: DateTime<FixedOffset>,
    pub(crate) end: DateTime<FixedOffset>,
    pub(crate) value: Decimal,
    pub(crate) place: String,
}

/// The values of one kind, device and day.
#[derive(Debug)]
pub(crate) struct Day<'a> {
    /// A name that distinguishes this combination of kind and device from the person's other
    /// measurements.
    pub(crate) name: &'a str,
    /// The `CodeableConcept`.
    pub(crate) code: &'a Value,
    pub(crate) category: &'a str,
    /// A UCUM code, or free text prefixed with `=`.
    pub(crate) unit: &'a str,
    pub(crate) amount: Amount,
    /// Whether cumulative values are summed for the day even if there are only a few.
    pub(crate) is_whole_day: bool,
    pub(crate) samples: Vec<Sample>,
}

impl Day<'_> {
    /// Adds the day's Observations to the `Part`s that are being built for the person.
    pub(crate) fn add(mut self, parts: &mut PersonPartsBuilder, about: &MeasurementContext) {
        // Remove duplicate samples.
        let facts = |sample: &Sample| (sample.start, sample.end, sample.value);
        self.samples.sort_by_key(facts);
        self.samples.dedup_by_key(|sample| facts(sample));
        let count = self.samples.len();
        let is_sum = self.amount == Amount::Sum && self.is_whole_day && count > 1;
        if is_sum || count > SINGLE_VALUES_A_DAY_MAX {
            return self.add_aggregate(parts, about);
        }
        let mut before = None;
        for sample in &self.samples {
            let repeats = if before == Some(sample.start) { "|again" } else { "" };
            before = Some(sample.start);
            let name = format!("{}|{}{repeats}", self.name, instant(sample.start));
            let value = json!({ "valueQuantity": quantity(sample.value, self.unit) });
            let when = When::During(sample.start, sample.end);
            let resource = observation(self.code.clone(), self.category, &when, about, value);
            parts.push(&name, sample.place.clone(), resource);
        }
    }

    fn add_aggregate(&self, parts: &mut PersonPartsBuilder, about: &MeasurementContext) {
        let (Some(first), Some(last)) = (self.samples.first(), self.samples.last()) else { return };
        let end = self.samples.iter().map(|sample| sample.end).max().unwrap_or(last.end);
        let when = When::During(first.start, end);
        let values = match self.amount {
            Amount::Sum => self.sum(),
            Amount::Level => self.level(),
        };
        let name = format!("{}|{}", self.name, instant(first.start));
        let place = format!("{} to {}", first.place, last.place);
        let resource = observation(self.code.clone(), self.category, &when, about, values);
        parts.push(&name, place, resource);
    }

    /// Returns the total and, if all samples have the same duration, the series of individual
    /// values.
    fn sum(&self) -> Value {
        let total = self.total().map(|total| quantity(total, self.unit));
        let length = self.samples.first().map(|first| first.end - first.start);
        let length = length.filter(|length| *length > TimeDelta::zero());
        let is_regular =
            self.samples.iter().all(|sample| Some(sample.end - sample.start) == length);
        let curve =
            length.filter(|_| is_regular).and_then(|length| self.sampled_data_component(length));
        let components: Vec<Value> = curve.into_iter().collect();
        json!({ "valueQuantity": total, "component": components })
    }

    /// Returns the mean, minimum, maximum, count and series as components. There is no main value,
    /// because a mean is not a measurement.
    fn level(&self) -> Value {
        let values = || self.samples.iter().map(|sample| sample.value);
        let scale = values().map(|value| value.scale()).max().unwrap_or_default();
        let count = Decimal::from(self.samples.len());
        let mean = self.total().and_then(|total| total.checked_div(count));
        let mean = mean.map(|mean| mean.round_dp(scale.max(1)));
        let one = |code, value: Option<Decimal>| {
            let value = value?;
            Some(json!({ "code": statistic(code), "valueQuantity": quantity(value, self.unit) }))
        };
        let counted = json!({
            "code": statistic("count"),
            "valueQuantity": quantity(count, "{count}"),
        });
        let mut components = vec![
            one("average", mean),
            one("minimum", values().min()),
            one("maximum", values().max()),
            Some(counted),
        ];
        components.push(self.sampled_data_component(self.step()));
        json!({ "component": components.into_iter().flatten().collect::<Vec<_>>() })
    }

    fn total(&self) -> Option<Decimal> {
        let mut values = self.samples.iter().map(|sample| sample.value);
        values.try_fold(Decimal::ZERO, Decimal::checked_add)
    }

    /// Returns the largest sampling period on which every value falls, or one minute if that would
    /// need too many points.
    fn step(&self) -> TimeDelta {
        let offsets = self.offsets();
        let step = offsets.iter().fold(0, |step, offset| common_divisor(step, *offset));
        let last = offsets.last().copied().unwrap_or_default();
        let is_short = step > 0 && last / step < SERIES_POINTS_MAX;
        if is_short { TimeDelta::milliseconds(step) } else { TimeDelta::minutes(1) }
    }

    /// Milliseconds since the first value.
    fn offsets(&self) -> Vec<i64> {
        let first = self.samples.first().map(|first| first.start).unwrap_or_default();
        self.samples.iter().map(|sample| (sample.start - first).num_milliseconds()).collect()
    }

    /// Builds the `SampledData` series, with `E` where nothing was measured. If several values fall
    /// on one point, the last is kept. Returns `None` if the values do not fit.
    fn sampled_data_component(&self, step: TimeDelta) -> Option<Value> {
        let step = step.num_milliseconds();
        let offsets = self.offsets();
        let last = offsets.last()?.checked_div(step)?;
        let is_sum = self.amount == Amount::Sum;
        let is_odd = offsets.windows(2).any(|pair| match pair {
            [one, next] => is_sum && (next == one || next % step != 0),
            _ => false,
        });
        if is_odd || last >= SERIES_POINTS_MAX {
            return None;
        }
        let mut places: Vec<Option<Decimal>> = vec![None; usize::try_from(last).ok()? + 1];
        for (offset, sample) in offsets.iter().zip(&self.samples) {
            *places.get_mut(usize::try_from(offset / step).ok()?)? = Some(sample.value);
        }
        let places = places.into_iter();
        let text =
            places.map(|value| value.map_or_else(|| "E".to_owned(), |value| value.to_string()));
        let mut origin = quantity(Decimal::ZERO, self.unit);
        origin["value"] = json!(0);
        // A component must not have the code of its Observation if the Observation also has a
        // value.
        let code = if is_sum { &json!({ "text": "over time" }) } else { self.code };
        Some(json!({
            "code": code,
            "valueSampledData": {
                "origin": origin,
                "period": step,
                "dimensions": 1,
                "data": text.collect::<Vec<_>>().join(" "),
            },
        }))
    }
}

const fn common_divisor(mut one: i64, mut other: i64) -> i64 {
    while other != 0 {
        (one, other) = (other, one % other);
    }
    one
}
