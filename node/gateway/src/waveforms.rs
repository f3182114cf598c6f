//! An in-memory buffer of the latest part of each device waveform, for live display. The complete
//! waveform is in the patient's record. In a cluster, a node buffers only the waveforms that it
//! received itself.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, PoisonError};

use schema_types::clinical::{Observation, ObservationValue};
use schema_types::ids::EntityId;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};

/// Maximum number of devices with buffered waveforms (LIM-1). The least recently active device is
/// evicted.
const DEVICES_MAX: usize = 256;
/// Maximum number of waveforms per device.
const WAVEFORMS_MAX: usize = 12;
/// Maximum number of samples per waveform: 30 seconds at 500 Hz.
const SAMPLES_MAX: usize = 15_000;

/// A segment of consecutive samples that were received together.
#[derive(Debug, Clone, PartialEq)]
pub struct WaveformSegment {
    /// The time of the first sample.
    pub begins_at: Timestamp,
    /// The interval between samples, in microseconds.
    pub period_micros: i64,
    /// The patient that the message specified.
    pub patient: Option<EntityId>,
    /// The samples, with `None` where nothing was measured.
    pub samples: Vec<Option<f32>>,
}

impl WaveformSegment {
    /// Returns the time at which the last sample ends.
    pub fn ends_at(&self) -> Timestamp {
        let count = i64::try_from(self.samples.len()).unwrap_or(i64::MAX);
        self.begins_at.plus_micros(self.period_micros.saturating_mul(count))
    }
}

/// A waveform, with its segments in chronological order.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct BufferedWaveform {
    /// The code of the measured signal.
    pub code: String,
    /// The display text of the code.
    pub display: String,
    /// The unit of the samples.
    pub unit: String,
    /// The segments, oldest first.
    pub stretches: VecDeque<WaveformSegment>,
}

#[derive(Debug, Default)]
struct DeviceWaveforms {
    heard_at: Timestamp,
    curves: BTreeMap<String, BufferedWaveform>,
}

/// The buffered waveforms of all devices.
#[derive(Debug, Default)]
pub struct Waveforms(Mutex<BTreeMap<EntityId, DeviceWaveforms>>);

impl Waveforms {
    /// Buffers the observations that are waveforms.
    pub fn note<'a>(&self, observations: impl IntoIterator<Item = &'a Observation>) {
        for observation in observations {
            let Some(device) = &observation.device else { continue };
            let Some((unit, stretch)) = stretch(observation) else { continue };
            // A panic cannot leave a waveform inconsistent, so a poisoned lock is safe to use.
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
            if held.curves.len() >= WAVEFORMS_MAX && !held.curves.contains_key(&code.code) {
                continue;
            }
            let curve = held.curves.entry(code.code.clone()).or_default();
            let (name, display) = (code.code.clone(), code.display.clone());
            (curve.code, curve.display, curve.unit) = (name, display, unit);
            curve.add(stretch);
        }
    }

    /// Returns the buffered waveforms of a device, from `since` onwards.
    pub fn of(&self, device: &EntityId, since: Option<Timestamp>) -> Vec<BufferedWaveform> {
        let devices = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let curves = devices.get(device).map(|held| held.curves.values().cloned());
        let mut curves: Vec<BufferedWaveform> = curves.into_iter().flatten().collect();
        for curve in &mut curves {
            curve.stretches.retain(|one| since.is_none_or(|since| one.begins_at >= since));
        }
        curves
    }
}

impl BufferedWaveform {
    fn add(&mut self, stretch: WaveformSegment) {
        // Ignore a duplicate segment, and insert a late one in time order.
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

/// Returns the unit and samples of an observation, or `None` if it is not a waveform with a known
/// sampling rate.
fn stretch(observation: &Observation) -> Option<(String, WaveformSegment)> {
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
    let stretch = WaveformSegment { begins_at, period_micros, patient, samples };
    (is_short && !stretch.samples.is_empty()).then(|| (origin.unit.clone(), stretch))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stretch(second: i64, count: usize) -> WaveformSegment {
        let begins_at = Timestamp::from_unix_seconds(second);
        WaveformSegment {
            begins_at,
            period_micros: 2_000,
            patient: None,
            samples: vec![Some(1.0); count],
        }
    }

    #[test]
    fn waveform_retains_its_latest_segments_in_order() {
        let mut curve = BufferedWaveform::default();
        for second in [0, 2, 1, 1] {
            curve.add(stretch(second, 500));
        }
        let seconds = |curve: &BufferedWaveform| -> Vec<i64> {
            curve.stretches.iter().map(|one| one.begins_at.unix_micros() / 1_000_000).collect()
        };
        assert_eq!(seconds(&curve), [0, 1, 2]);
        (3..100).for_each(|second| curve.add(stretch(second, 500)));
        assert_eq!(seconds(&curve), (70..100).collect::<Vec<_>>());
    }
}
