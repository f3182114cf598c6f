//! Tests join and leave events of virtual visits in any order, and the resulting visit length.

use AttendanceChange::{Ended, Joined, Left};
use schema_fhir::Resource;
use schema_fhir::visit::{Attendance, AttendanceChange, apply_attendance, with_length};
use schema_types::time::{MICROS_PER_MINUTE, Timestamp};
use serde_json::{Value, json};

const DOCTOR: Option<&str> = Some("Practitioner/d");

fn event((who, change, minute): (Option<&str>, AttendanceChange, i64)) -> Attendance {
    let begin = Timestamp::from_unix_seconds(1_795_392_000);
    Attendance {
        who: who.map(str::to_owned),
        change,
        at: begin.plus_micros(minute * MICROS_PER_MINUTE),
    }
}

fn visit(events: &[(Option<&str>, AttendanceChange, i64)]) -> Value {
    let mut encounter = json!({
        "resourceType": "Encounter",
        "status": "planned",
        "class": { "code": "VR" },
        "subject": { "reference": "Patient/p" },
    });
    for one in events {
        encounter = apply_attendance(&encounter, &event(*one)).unwrap();
        encounter = with_length(&encounter).unwrap_or(encounter);
        assert_eq!(Resource::from_value(encounter.clone()).unwrap().validate(), []);
    }
    encounter
}

#[test]
fn length_covers_only_time_connected_together() {
    let events = [
        (None, Joined, 0),
        (DOCTOR, Joined, 5),
        (None, Left, 12),
        (None, Joined, 15),
        (DOCTOR, Left, 30),
        (None, Left, 31),
    ];
    let whole = visit(&events);
    assert_eq!(whole["length"]["value"], 22, "from 5 to 12 and from 15 to 30");
    assert_eq!(whole["participant"].as_array().unwrap().len(), 3, "one for each connection");
    assert_eq!(whole["status"], "in-progress", "a participant may reconnect");
    let statuses: Vec<&Value> =
        whole["statusHistory"].as_array().unwrap().iter().map(|one| &one["status"]).collect();
    assert_eq!(statuses, ["planned", "arrived"]);
    assert_eq!(whole["period"]["start"], "2026-11-23T00:00:00Z");
}

#[test]
fn duplicate_and_reordered_events_give_the_same_length() {
    let events = [
        (None, Joined, 0),
        (DOCTOR, Joined, 5),
        (None, Left, 12),
        (None, Joined, 15),
        (DOCTOR, Left, 30),
        (None, Left, 31),
    ];
    // Enumerate all 720 permutations of the six events by decoding `number` in the factorial number
    // system.
    for number in 0..720 {
        let (mut left, mut rest, mut mixed) = (events.to_vec(), number, Vec::new());
        while !left.is_empty() {
            mixed.push(left.remove(rest % left.len()));
            rest /= left.len() + 1;
        }
        if number % 40 == 0 {
            mixed.extend(mixed.clone());
        }
        assert_eq!(visit(&mixed)["length"]["value"], 22, "{mixed:?}");
    }
}

#[test]
fn ending_the_visit_disconnects_all_participants() {
    let over = visit(&[(None, Joined, 0), (DOCTOR, Joined, 1), (None, Ended, 20)]);
    assert_eq!((&over["status"], &over["length"]["value"]), (&json!("finished"), &json!(19)));
    assert_eq!(over["period"]["end"], "2026-11-23T00:20:00Z");
    let again = apply_attendance(&over, &event((None, Ended, 25))).unwrap();
    assert_eq!(again["period"]["end"], "2026-11-23T00:20:00Z", "the visit had already ended");
}

#[test]
fn overlapping_devices_are_merged_and_late_events_are_applied() {
    let events = [(None, Joined, 0), (DOCTOR, Joined, 0), (DOCTOR, Joined, 5), (DOCTOR, Left, 10)];
    let mut there = visit(&events);
    for event_after in [(None, Ended, 30), (None, Left, 20), (None, Joined, 25)] {
        there = apply_attendance(&there, &event(event_after)).unwrap();
    }
    assert_eq!(with_length(&there).unwrap()["length"]["value"], 25, "0 to 20 and 25 to 30");
}

#[test]
fn computed_length_overrides_the_submitted_length() {
    let typed = |participant: Value| {
        json!({
            "resourceType": "Encounter",
            "status": "finished",
            "class": { "code": "VR" },
            "length": { "value": 60, "code": "min" },
            "participant": participant,
        })
    };
    let doctor = |start: &str, end: &str| {
        let period = json!({ "start": start, "end": end });
        json!({ "individual": { "reference": "Practitioner/d" }, "period": period })
    };
    let times = json!([
        doctor("2026-11-23T10:00:00+01:00", "2026-11-23T10:10:30+01:00"),
        doctor("2026-11-23T09:05:00Z", "2026-11-23T09:20:59Z"),
    ]);
    assert_eq!(with_length(&typed(times.clone())).unwrap()["length"]["value"], 20);
    assert_eq!(with_length(&typed(json!([]))), None, "nothing is known");
    let mut in_person = typed(times);
    in_person["class"]["code"] = json!("AMB");
    assert_eq!(with_length(&in_person), None);
}
