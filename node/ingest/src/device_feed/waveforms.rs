//! The newest part of each curve that a device sends, in memory: what somebody at a screen looks
//! at. The whole curve is in the record of the patient. In a cluster a node knows what came through
//! it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, PoisonError};

use schema_types::clinical::{Observation, ObservationValue};
use schema_types::ids::EntityId;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};

/// Devices with curves (LIM-1); the one that was heard of least recently makes room.
const DEVICES_MAX: usize = 256;
/// Curves of a device.
const CURVES_MAX: usize = 12;
/// Samples of a curve: half a minute at 500 a second.
const SAMPLES_MAX: usize = 15_000;

/// Samples that came together.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Stretch {
    pub(crate) begins_at: Timestamp,
    pub(crate) period_micros: i64,
    /// The patient whom the message named.
    pub(crate) patient: Option<EntityId>,
    /// `None`: nothing was measured.
    pub(crate) samples: Vec<Option<f32>>,
}

impl Stretch {
    /// When its last sample ends.
    pub(crate) fn ends_at(&self) -> Timestamp {
        let count = i64::try_from(self.samples.len()).unwrap_or(i64::MAX);
        self.begins_at.plus_micros(self.period_micros.saturating_mul(count))
    }
}

/// A curve, oldest stretch first.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Curve {
    pub(crate) code: String,
    pub(crate) display: String,
    pub(crate) unit: String,
    pub(crate) stretches: VecDeque<Stretch>,
}

#[derive(Debug, Default)]
struct Held {
    heard_at: Timestamp,
    curves: BTreeMap<String, Curve>,
}

/// The curves of all devices.
#[derive(Debug, Default)]
pub(crate) struct Waveforms(Mutex<BTreeMap<EntityId, Held>>);

impl Waveforms {
    /// Takes the curves among observations.
    pub(crate) fn note<'a>(&self, observations: impl IntoIterator<Item = &'a Observation>) {
        for observation in observations {
            let Some(device) = &observation.device else { continue };
            let Some((unit, stretch)) = stretch(observation) else { continue };
            // A curve is whole between statements.
            let mut devices = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            if devices.len() >= DEVICES_MAX && !devices.contains_key(device) {
                let oldest = devices.iter().min_by_key(|(_, held)| held.heard_at);
                if let Some(oldest) = oldest.map(|(device, _)| device.clone()) {
                    devices.remove(&oldest);
                }
            }
            let held = devices.entry(device.clone()).or_default();
            held.heard_at = held.heard_at.max(stretch.ends_at());
            let code = &observation.code;
            if held.curves.len() >= CURVES_MAX && !held.curves.contains_key(&code.code) {
                continue;
            }
            let curve = held.curves.entry(code.code.clone()).or_default();
            let (name, display) = (code.code.clone(), code.display.clone());
            (curve.code, curve.display, curve.unit) = (name, display, unit);
            curve.add(stretch);
        }
    }

    /// What is known of a device, from a time on.
    pub(crate) fn of(&self, device: &EntityId, since: Option<Timestamp>) -> Vec<Curve> {
        let devices = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let curves = devices.get(device).map(|held| held.curves.values().cloned());
        let mut curves: Vec<Curve> = curves.into_iter().flatten().collect();
        for curve in &mut curves {
            curve.stretches.retain(|one| since.is_none_or(|since| one.begins_at >= since));
        }
        curves
    }
}

impl Curve {
    fn add(&mut self, stretch: Stretch) {
        // What comes twice is there once, and what comes late takes its place.
        let place = self.stretches.partition_point(|one| one.begins_at < stretch.begins_at);
        if self.stretches.get(place).is_some_and(|one| one.begins_at == stretch.begins_at) {
            return;
        }
        self.stretches.insert(place, stretch);
        let mut count: usize = self.stretches.iter().map(|one| one.samples.len()).sum();
        while count > SAMPLES_MAX && self.stretches.len() > 1 {
            count -= self.stretches.pop_front().map_or(0, |one| one.samples.len());
        }
    }
}

/// The samples of an observation with their unit; `None`: it is no curve with a known rate.
fn stretch(observation: &Observation) -> Option<(String, Stretch)> {
    let ObservationValue::Sampled { origin, period_ms, factor, data } = &observation.value else {
        return None;
    };
    let number = |text: String| text.parse::<f32>().ok().filter(|number| number.is_finite());
    let (zero, factor) = (number(origin.value.to_string())?, number(factor.to_string())?);
    let micros = (*period_ms * schema_types::Decimal::from(1_000)).round();
    let period_micros = i64::try_from(micros).ok().filter(|micros| *micros > 0)?;
    let samples = data.split_ascii_whitespace().rev().take(SAMPLES_MAX);
    let samples = samples.map(|one| number(one.to_owned()).map(|one| zero + one * factor));
    let mut samples: Vec<Option<f32>> = samples.collect();
    samples.reverse();
    let left_out = data.split_ascii_whitespace().count() - samples.len();
    let begins_at = observation.effective_at;
    let left_out = i64::try_from(left_out).unwrap_or_default();
    let begins_at = begins_at.plus_micros(period_micros.saturating_mul(left_out));
    let is_short = period_micros <= 10 * MICROS_PER_SECOND;
    let patient = observation.details.named_patient.clone();
    let stretch = Stretch { begins_at, period_micros, patient, samples };
    (is_short && !stretch.samples.is_empty()).then(|| (origin.unit.clone(), stretch))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stretch(second: i64, count: usize) -> Stretch {
        let begins_at = Timestamp::from_unix_seconds(second);
        Stretch { begins_at, period_micros: 2_000, patient: None, samples: vec![Some(1.0); count] }
    }

    #[test]
    fn a_curve_keeps_its_newest_part_in_order() {
        let mut curve = Curve::default();
        for second in [0, 2, 1, 1] {
            curve.add(stretch(second, 500));
        }
        let seconds = |curve: &Curve| -> Vec<i64> {
            curve.stretches.iter().map(|one| one.begins_at.unix_micros() / 1_000_000).collect()
        };
        assert_eq!(seconds(&curve), [0, 1, 2]);
        (3..100).for_each(|second| curve.add(stretch(second, 500)));
        assert_eq!(seconds(&curve), (70..100).collect::<Vec<_>>());
    }
}
