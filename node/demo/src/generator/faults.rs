//! Injects the faults that occur between hospital systems: delayed, reordered, duplicated and
//! malformed messages.

use super::fhir::Call;
use super::random::Random;

const MINUTE: i64 = 60;
/// Messages per thousand that are delayed by minutes to hours.
pub(crate) const LATE_PER_THOUSAND: u64 = 40;
/// Messages per thousand that are overtaken by the next message.
const OVERTAKEN_PER_THOUSAND: u64 = 10;
/// Messages per thousand that are sent again unchanged.
pub(crate) const REPEATED_PER_THOUSAND: u64 = 15;
/// Messages per thousand that are first sent in malformed form.
pub(crate) const BROKEN_PER_THOUSAND: u64 = 10;

/// Returns a random delivery delay, in seconds.
pub(crate) fn delay(random: &mut Random) -> i64 {
    match random.below(1_000) {
        0..LATE_PER_THOUSAND => random.between(5 * MINUTE, 180 * MINUTE),
        number if number < LATE_PER_THOUSAND + OVERTAKEN_PER_THOUSAND => {
            random.between(2 * MINUTE, 8 * MINUTE)
        }
        _ => random.between(2, 25),
    }
}

/// Returns a malformed variant of a valid message, which the node must reject and quarantine.
pub(crate) fn broken_message(random: &mut Random, good: &[u8], control_id: &str) -> Vec<u8> {
    let text = String::from_utf8_lossy(good).into_owned();
    let mut segments: Vec<Vec<String>> = text
        .split_terminator('\r')
        .map(|segment| segment.split('|').map(str::to_owned).collect())
        .collect();
    // MSH-n is at index n - 1, because MSH-1 is the field separator itself.
    set(&mut segments, "MSH", 9, control_id);
    match random.below(9) {
        0 => drop(segments.remove(0)),
        1 => set(&mut segments, "MSH", 8, "ADT^A99"),
        2 => set(&mut segments, "MSH", 8, ""),
        3 => set(&mut segments, "MSH", 1, "^^\\&"),
        4 => set(&mut segments, "MSH", 11, "9.9"),
        5 => segments.retain(|segment| segment.first().is_none_or(|name| name != "PID")),
        6 => set(&mut segments, "PID", 3, ""),
        7 => set(&mut segments, "MSH", 10, "T"),
        _ => set(&mut segments, "PID", 0, "P!D"),
    }
    join(&segments)
}

/// Sets a field in every segment called `name`, extending the segment if necessary.
fn set(segments: &mut [Vec<String>], name: &str, field: usize, value: &str) {
    let named = segments.iter_mut().filter(|one| one.first().is_some_and(|first| first == name));
    for segment in named {
        if segment.len() <= field {
            segment.resize(field + 1, String::new());
        }
        segment[field] = value.to_owned();
    }
}

fn join(segments: &[Vec<String>]) -> Vec<u8> {
    let mut text = segments.iter().map(|one| one.join("|")).collect::<Vec<_>>().join("\r");
    text.push('\r');
    text.into_bytes()
}

/// Messages per thousand whose control ID is reused by a different message.
pub(crate) const REUSED_PER_THOUSAND: u64 = 2;

/// Returns the message with the same control ID but different content: MSH-11 is set to `T`
/// (training).
pub(crate) fn reused_control_id(good: &[u8]) -> Vec<u8> {
    String::from_utf8_lossy(good).replacen("|P|2.5.1", "|T|2.5.1", 1).into_bytes()
}

/// Returns a malformed variant of a valid request.
pub(crate) fn broken_call(random: &mut Random, good: &Call) -> Call {
    let mut broken = good.clone();
    broken.key = format!("{}-broken", good.key);
    if random.chance(500) {
        broken.body.truncate(good.body.len() / 2);
    } else {
        let text = String::from_utf8_lossy(&good.body);
        broken.body = text.replace("\"status\":\"final\"", "\"status\":\"Final\"").into_bytes();
    }
    broken
}
