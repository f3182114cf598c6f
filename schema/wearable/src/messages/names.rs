//! The member names that different gateways use for the same fields. Comparison ignores case,
//! spaces and punctuation.

use serde_json::{Map, Value};

pub(super) const DEVICES: [&str; 9] = [
    "device",
    "deviceid",
    "deviceserial",
    "serialnumber",
    "serial",
    "monitorid",
    "monitor",
    "sensorid",
    "id",
];
pub(super) const SEQUENCES: [&str; 5] = ["seq", "sequence", "sequencenumber", "seqno", "counter"];
pub(super) const TIMES: [&str; 9] = [
    "ts",
    "time",
    "timestamp",
    "measuredat",
    "effectivetime",
    "datetime",
    "observedat",
    "t",
    "recordedat",
];
pub(super) const BATTERIES: [&str; 4] = ["bat", "battery", "batterypercent", "batterylevel"];
pub(super) const VALUES: [&str; 9] = [
    "v",
    "values",
    "measurements",
    "vitals",
    "vitalsigns",
    "observations",
    "readings",
    "data",
    "metrics",
];
/// Member names that identify the patient. Record numbers come first, because the other members may
/// contain a name or the gateway's own id.
pub(super) const PATIENTS: [&str; 8] = [
    "mrn",
    "patientmrn",
    "medicalrecordnumber",
    "patient",
    "patientid",
    "pid",
    "subject",
    "subjectid",
];
/// Envelope objects, whose members describe a message.
pub(super) const ENVELOPES: [&str; 5] = ["header", "headers", "meta", "metadata", "context"];
pub(super) const RESULTS: [&str; 2] = ["value", "val"];
/// Numbers that describe the gateway or its connection.
pub(super) const HOUSEKEEPING: [&str; 16] = [
    "rssi",
    "snr",
    "lqi",
    "signal",
    "uptime",
    "fw",
    "firmware",
    "version",
    "ver",
    "qos",
    "channel",
    "id",
    "messageid",
    "msgid",
    "ward",
    "bed",
];
pub(super) const KINDS: [&str; 6] = ["name", "code", "type", "metric", "kind", "parameter"];

/// Normalises a name for comparison.
pub(super) fn normalise_name(name: &str) -> String {
    let letters = name.chars().filter(|letter| letter.is_alphanumeric());
    letters.flat_map(char::to_lowercase).collect()
}

/// Returns the member that matches the earliest entry of `names`.
pub(super) fn first<'a>(members: &'a Map<String, Value>, names: &[&str]) -> Option<&'a Value> {
    names.iter().find_map(|requested| {
        members.iter().find(|(name, _)| normalise_name(name) == *requested).map(|(_, value)| value)
    })
}

/// The member with the time of a reading.
pub(super) fn time(members: &Map<String, Value>) -> Option<&Value> {
    let other = || members.iter().find(|(name, _)| is_like_time(name)).map(|(_, value)| value);
    first(members, &TIMES).or_else(other)
}

/// Whether a member that is not among [`TIMES`] is named like a time, such as `eventTime`.
fn is_like_time(name: &str) -> bool {
    let name = normalise_name(name);
    let is_dated = ["time", "timestamp", "date", "utc"].iter().any(|end| name.ends_with(end));
    let is_measured = ["measure", "effective", "event", "sample", "observ", "record", "captur"];
    let is_measured = is_measured.iter().any(|start| name.starts_with(start));
    name.starts_with("timestamp") || is_measured && (is_dated || name.ends_with("at"))
}

/// Returns whether a member is message metadata rather than patient data.
pub(super) fn describes_message(name: &str) -> bool {
    let name = normalise_name(name);
    let lists: [&[&str]; 6] = [&DEVICES, &SEQUENCES, &TIMES, &BATTERIES, &PATIENTS, &ENVELOPES];
    lists.iter().any(|list| list.contains(&name.as_str())) || is_like_time(&name)
}
