//! Attendance tracking for virtual visits: when each participant was connected, and for how long
//! patient and staff were connected together. Video platforms may deliver join and leave events
//! late, more than once and in any order.

use std::collections::BTreeSet;

use schema_types::time::{MICROS_PER_MINUTE, Timestamp};
use serde_json::{Map, Value, json};

use crate::extract::text;
use crate::time::{parse_date_time, render_instant};

const PARTICIPATION: &str = "http://terminology.hl7.org/CodeSystem/v3-ParticipationType";
const UNITS: &str = "http://unitsofmeasure.org";
/// In R4 a patient cannot be an Encounter participant, so the patient's connections use this
/// participation type and have no `individual`.
const PATIENT: &str = "SBJ";
/// Maximum number of connections stored per visit (LIM-1).
pub const CONNECTIONS_MAX: usize = 500;

/// A kind of change in the connection of a participant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttendanceChange {
    /// The participant connected.
    Joined,
    /// The participant disconnected, intentionally or not.
    Left,
    /// The visit ended for all participants.
    Ended,
}

/// A change in a participant's connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attendance {
    /// Reference to the participant, or `None` for the patient.
    pub who: Option<String>,
    /// The kind of change.
    pub change: AttendanceChange,
    /// The time of the change.
    pub at: Timestamp,
}

/// Whether an Encounter is a virtual visit.
#[must_use]
pub fn is_virtual(encounter: &Value) -> bool {
    text(encounter, "resourceType") == "Encounter"
        && encounter.pointer("/class/code").and_then(Value::as_str) == Some("VR")
}

/// A connection whose start or end may be unknown.
#[derive(Clone, Copy)]
struct Connection {
    from: Option<Timestamp>,
    until: Option<Timestamp>,
}

fn connection(participant: &Value) -> Connection {
    let edge = |name: &str| {
        let stated = participant.get("period").map(|period| text(period, name));
        stated.and_then(parse_date_time).map(|stated| stated.at)
    };
    Connection { from: edge("start"), until: edge("end") }
}

fn participants(encounter: &Value) -> &[Value] {
    encounter.get("participant").and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

fn participant_reference(participant: &Value) -> Option<&str> {
    participant.get("individual").map(|individual| text(individual, "reference"))
}

fn is_patient(participant: &Value) -> bool {
    let types = participant.get("type").and_then(Value::as_array).into_iter().flatten();
    let mut codings = types.filter_map(|kind| kind.get("coding")?.as_array()).flatten();
    participant_reference(participant).is_none()
        && codings.any(|coding| text(coding, "code") == PATIENT)
}

fn is_same_participant(participant: &Value, who: Option<&str>) -> bool {
    match who {
        None => is_patient(participant),
        Some(_) => participant_reference(participant) == who,
    }
}

/// Returns the Encounter with an attendance event applied. Applying the same event again changes
/// nothing. Returns `None` if there are too many connections.
#[must_use]
pub fn apply_attendance(encounter: &Value, attendance: &Attendance) -> Option<Value> {
    let mut changed = encounter.clone();
    let (who, at) = (attendance.who.as_deref(), attendance.at);
    match attendance.change {
        AttendanceChange::Joined => connect(&mut changed, who, Some(at), None),
        AttendanceChange::Left => connect(&mut changed, who, None, Some(at)),
        AttendanceChange::Ended => {}
    }
    advance(&mut changed, attendance);
    if text(&changed, "status") == "finished" {
        close_open_connections(&mut changed);
    }
    (participants(&changed).len() <= CONNECTIONS_MAX).then_some(changed)
}

/// Adds a start or end time to a participant's connections. All starts and ends are then paired
/// again, so that the order of events does not matter. Each end is paired with the latest open
/// start before it.
fn connect(
    encounter: &mut Value,
    who: Option<&str>,
    begin: Option<Timestamp>,
    end: Option<Timestamp>,
) {
    let Some(members) = encounter.as_object_mut() else { return };
    let list = members.entry("participant").or_insert_with(|| json!([]));
    let Some(list) = list.as_array_mut() else { return };
    let (own, mut others): (Vec<Value>, Vec<Value>) =
        std::mem::take(list).into_iter().partition(|one| is_same_participant(one, who));
    let known = own.iter().map(connection);
    // If a participant leaves and rejoins at the same instant, the leave sorts first.
    let edges = known.flat_map(|one| [one.until.map(|at| (at, 0)), one.from.map(|at| (at, 1))]);
    let added = [end.map(|at| (at, 0)), begin.map(|at| (at, 1))];
    let edges: BTreeSet<(Timestamp, u8)> = edges.chain(added).flatten().collect();
    let mut open = Vec::new();
    let mut connections = Vec::new();
    for (at, kind) in edges {
        match kind {
            0 => connections.push(Connection { from: open.pop(), until: Some(at) }),
            _ => open.push(at),
        }
    }
    connections.extend(open.into_iter().map(|from| Connection { from: Some(from), until: None }));
    connections.sort_by_key(|one| one.from.or(one.until));
    let mut described = own.into_iter().next().unwrap_or_else(|| match who {
        Some(reference) => json!({ "individual": { "reference": reference } }),
        None => json!({ "type": [{ "coding": [{ "system": PARTICIPATION, "code": PATIENT }] }] }),
    });
    others.extend(connections.into_iter().map(|one| {
        let mut period = json!({});
        for (name, at) in [("start", one.from), ("end", one.until)] {
            if let Some(at) = at {
                period[name] = json!(render_instant(at));
            }
        }
        described["period"] = period;
        described.clone()
    }));
    *list = others;
}

/// Closes all open connections at the end time of the visit.
fn close_open_connections(encounter: &mut Value) {
    let end = encounter.pointer("/period/end").and_then(Value::as_str).and_then(parse_date_time);
    let Some(end) = end.map(|stated| stated.at) else { return };
    let is_open = |one: &&Value| {
        let Connection { from, until } = connection(one);
        let is_identified = is_patient(one) || participant_reference(one).is_some();
        is_identified && until.is_none() && from.is_some_and(|from| from < end)
    };
    let there = participants(encounter).iter().filter(is_open);
    let there: BTreeSet<Option<String>> =
        there.map(|one| participant_reference(one).map(str::to_owned)).collect();
    for who in there {
        connect(encounter, who.as_deref(), None, Some(end));
    }
}

/// Advances the status when the first participant joins, when both patient and staff have joined,
/// and when the visit ends. Leaving does not end the visit, because the participant may rejoin. The
/// visit starts with the first connection, regardless of the planned time.
fn advance(encounter: &mut Value, attendance: &Attendance) {
    let before = text(encounter, "status").to_owned();
    let begins = participants(encounter).iter().filter_map(|one| connection(one).from);
    let begin = begins.min();
    let is_there = |of_patient: bool| {
        let mut side = participants(encounter).iter().filter(|one| is_patient(one) == of_patient);
        side.any(|one| connection(one).from.is_some())
    };
    let status = match (attendance.change, before.as_str()) {
        (_, "finished" | "cancelled" | "entered-in-error") => None,
        (AttendanceChange::Ended, _) => Some("finished"),
        (_, "planned" | "arrived" | "triaged") if is_there(true) && is_there(false) => {
            Some("in-progress")
        }
        (_, "planned") => Some("arrived"),
        (AttendanceChange::Joined | AttendanceChange::Left, _) => None,
    };
    let Some(members) = encounter.as_object_mut() else { return };
    if let Some(status) = status {
        append_status_history(members, &before, attendance.at);
        members.insert("status".to_owned(), json!(status));
    }
    let period = members.entry("period").or_insert_with(|| json!({}));
    let Some(period) = period.as_object_mut() else { return };
    if let Some(begin) = begin {
        period.insert("start".to_owned(), json!(render_instant(begin)));
    }
    match status {
        Some("finished") => {
            let end = begin.map_or(attendance.at, |begin| begin.max(attendance.at));
            period.insert("end".to_owned(), json!(render_instant(end)));
        }
        // Until the visit is finished, `end` is only the planned end, so it is removed.
        Some(_) => drop(period.shift_remove("end")),
        None => {}
    }
    if period.is_empty() {
        members.shift_remove("period");
    }
}

/// Appends the previous status to `statusHistory`. Events can arrive late, so the time is clamped
/// to keep the history in order.
fn append_status_history(members: &mut Map<String, Value>, before: &str, at: Timestamp) {
    let history = members.entry("statusHistory").or_insert_with(|| json!([]));
    let Some(history) = history.as_array_mut() else { return };
    let last = history.last().and_then(|last| last.pointer("/period/end")?.as_str());
    let since = last.and_then(parse_date_time).map(|stated| stated.at);
    let mut period = json!({ "end": render_instant(since.map_or(at, |since| since.max(at))) });
    if let Some(since) = since {
        period["start"] = json!(render_instant(since));
    }
    history.push(json!({ "status": before, "period": period }));
}

/// Returns the Encounter with `length` set to the whole minutes during which patient and staff were
/// both connected. If the patient's connections are not reported, only the staff's are used.
/// Returns `None` if this is not a virtual visit, no connection has both a start and an end, or the
/// length is already correct.
#[must_use]
pub fn with_length(encounter: &Value) -> Option<Value> {
    if !is_virtual(encounter) {
        return None;
    }
    let spans = |of_patient: bool| -> Vec<(Timestamp, Timestamp)> {
        let side = participants(encounter).iter().filter(|one| is_patient(one) == of_patient);
        let whole = side.map(connection).filter_map(|one| Some((one.from?, one.until?)));
        merge_spans(whole.filter(|(from, until)| until > from).collect())
    };
    let (patient, staff) = (spans(true), spans(false));
    if staff.is_empty() {
        return None;
    }
    let micros: i64 = if participants(encounter).iter().any(is_patient) {
        let both = staff.iter().flat_map(|one| patient.iter().map(move |other| (one, other)));
        both.map(|(one, other)| one.1.min(other.1).micros_since(one.0.max(other.0)).max(0)).sum()
    } else {
        staff.iter().map(|(from, until)| until.micros_since(*from)).sum()
    };
    let length = json!({
        "value": micros / MICROS_PER_MINUTE,
        "unit": "min",
        "system": UNITS,
        "code": "min",
    });
    if encounter.get("length") == Some(&length) {
        return None;
    }
    let mut changed = encounter.clone();
    changed.as_object_mut()?.insert("length".to_owned(), length);
    Some(changed)
}

/// Merges overlapping or adjacent spans. A participant may be connected from two devices.
fn merge_spans(mut spans: Vec<(Timestamp, Timestamp)>) -> Vec<(Timestamp, Timestamp)> {
    spans.sort_unstable();
    let mut joined: Vec<(Timestamp, Timestamp)> = Vec::with_capacity(spans.len());
    for (from, until) in spans {
        match joined.last_mut().filter(|last| last.1 >= from) {
            Some(last) => last.1 = last.1.max(until),
            None => joined.push((from, until)),
        }
    }
    joined
}
