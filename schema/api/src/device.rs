//! Devices: their state, patient association, reporting interval and sample ingestion.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::value::{Time, present};

/// A device.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Device {
    /// The device key.
    pub device: String,
    /// The patient that the device is associated with.
    pub association: Option<Association>,
    /// Previous patients, oldest first.
    pub past_associations: Vec<PastAssociation>,
    /// Number of samples received.
    pub samples: u64,
    /// Number of late or duplicate batches.
    pub out_of_order: u64,
    /// The highest sequence number.
    pub last_sequence: Option<u64>,
    /// The open gaps, each as the first and last missing sequence number.
    pub gaps: Vec<(u64, u64)>,
    /// Number of sequence numbers that were ever missing.
    pub missed: u64,
    /// The offset of the device's clock, in microseconds.
    pub clock_offset_micros: i64,
    /// When the last batch was received.
    pub last_received_at: Option<Time>,
    /// The expected interval between batches, in seconds; 0 disables inactivity detection.
    pub interval_seconds: i64,
    /// When the device became inactive.
    pub silent_since: Option<Time>,
    /// The battery charge, in percent.
    pub battery_percent: Option<u8>,
    /// The number of FHIR resources about the device.
    pub resources: usize,
}

/// The patient of a device.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Association {
    /// The patient.
    pub patient: String,
    /// The start of the association.
    pub since: Time,
}

/// A previous patient of a device.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PastAssociation {
    /// The patient.
    pub patient: String,
    /// Start of the period.
    pub from: Time,
    /// End of the period.
    pub to: Time,
}

/// Associates a device with a patient.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AssociateRequest {
    /// Key or identifier of the patient.
    pub patient: String,
    /// The start of the association. Defaults to now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Time>,
}

/// Dissociates a device from its patient.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DissociateRequest {
    /// The end of the association. Defaults to now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Time>,
}

/// The patient of a device after a change.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Associated {
    /// The device.
    pub device: String,
    /// The previous patient. This and the following fields are absent for a duplicate request whose
    /// original response is no longer stored.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub previous: Option<Option<String>>,
    /// The patient that the device is now associated with.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub association: Option<Option<Association>>,
}

/// The reporting interval of a device.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct IntervalRequest {
    /// The interval between batches, in seconds; 0 disables inactivity detection.
    pub seconds: u64,
}

/// The new reporting interval of a device.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Interval {
    /// The device.
    pub device: String,
    /// Seconds between two batches.
    pub interval_seconds: i64,
}

/// The latest section of a device's waveforms, as drawn on a bedside monitor.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Strip {
    /// The device.
    pub device: String,
    /// The duration shown, in seconds.
    pub seconds: i64,
    /// The waveforms, from top to bottom.
    pub curves: Vec<StripCurve>,
    /// The drawing, as SVG.
    pub svg: String,
}

/// One waveform of a strip.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct StripCurve {
    /// The code of the measured quantity.
    pub code: String,
    /// The display name of the measured quantity.
    pub display: String,
    /// The unit.
    pub unit: String,
    /// The lowest value that is shown.
    pub lowest: f32,
    /// The highest value that is shown.
    pub highest: f32,
    /// When the last sample was taken.
    pub ends_at: Time,
    /// The continuous segments of the waveform. Each point has the milliseconds since the start of
    /// the strip, and the lowest and highest value at that point.
    pub parts: Vec<Vec<(i64, f32, f32)>>,
}

/// A batch of samples.
#[derive(Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SamplesRequest {
    /// The time according to the device's clock, in RFC 3339 format.
    pub device_time: Time,
    /// The sequence number of the batch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<u64>,
    /// Whether the device stored the samples before sending them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_and_forwarded: Option<bool>,
    /// The battery charge, in percent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub battery_percent: Option<u8>,
    /// FHIR Observations without id and subject.
    pub observations: Vec<Value>,
}

/// The result of a batch.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SamplesTaken {
    /// The device.
    pub device: String,
    /// The order of the batch relative to earlier batches. This and the following fields are absent
    /// for a duplicate request whose original response is no longer stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["next", "restarted", "filled-gap", "repeated", null]))]
    pub order: Option<String>,
    /// The number of sequence numbers skipped immediately before this batch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missed: Option<u64>,
    /// The offset of the device's clock, in microseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_offset_micros: Option<i64>,
    /// The patient; null if there is none.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub patient: Option<Option<String>>,
    /// The number of observations forwarded to the patient's record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forwarded: Option<u32>,
    /// The number of observations stored with the device because it had no patient.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept: Option<u32>,
}

/// The preferred name for [`SamplesTaken`].
pub type SamplesResult = SamplesTaken;
