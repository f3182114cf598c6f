//! DEV-3: a backlog keeps its timestamps, and a clock that was set back is corrected only after
//! confirmation.

use actors_core::{Decision, Effect, Notice};
use actors_device::Device;
use schema_types::device::{DeviceNotice, SampleSummary};
use schema_types::ids::EntityId;
use schema_types::patient::PatientNotice;
use schema_types::time::Timestamp;

use crate::support::{Harness, at, batch, notices, observation, patient};

fn send(harness: &mut Harness, device_seconds: i64, received: i64) -> Decision<Device> {
    let summary = SampleSummary { device_time: at(device_seconds), ..batch(None, received) };
    harness.record_with(summary, vec![observation("a", device_seconds)])
}

fn routed(decision: &Decision<Device>) -> (EntityId, Timestamp) {
    let [(to, PatientNotice::DeviceObservations { observations, .. })] = &*notices(decision) else {
        panic!("one notice");
    };
    (to.clone(), observations[0].effective_at)
}

fn moved_device() -> Harness {
    let mut harness = Harness::default();
    harness.associate("p1", 0);
    harness.associate("p2", 9_990);
    harness
}

#[test]
fn dev_3_a_backlog_keeps_its_times_id_1() {
    for (is_heard, age, spacing) in [(true, 3_600, 60), (false, 3_600, 60), (false, 60, 1)] {
        let mut harness = moved_device();
        if is_heard {
            harness.record(SampleSummary { device_time: at(5_000), ..batch(None, 5_000) });
        }
        for number in 0..40 {
            let measured = 10_000 - age + number * spacing;
            let decision = send(&mut harness, measured, 10_000 + number / 10);
            assert_eq!(routed(&decision), (patient("p1"), at(measured)), "{age} {number}");
        }
        assert_eq!(routed(&send(&mut harness, 10_004, 10_005)).0, patient("p2"));
        assert_eq!(harness.state.clock_step, None);
        harness.assert_replay();
    }
}

#[test]
fn dev_3_constant_lag_confirms_a_clock_step_and_reattributes_values() {
    let mut harness = moved_device();
    harness.record(batch(None, 9_995));
    send(&mut harness, 6_400, 10_000);
    assert_eq!(routed(&send(&mut harness, 6_430, 10_030)).1, at(6_430), "not confirmed yet");
    let confirmed = send(&mut harness, 6_460, 10_060);
    assert_eq!(routed(&confirmed), (patient("p2"), at(10_060)));
    let Effect::Send { notice: Notice::Device(DeviceNotice::Reattribute(scope)), .. } =
        &confirmed.effects[0]
    else {
        panic!("a recall");
    };
    assert_eq!((&scope.holder, scope.shift_micros), (&patient("p1"), 3_600_000_000));
    assert_eq!((scope.from, scope.to), (at(6_400), at(6_430).plus_micros(1)));
    harness.assert_replay();
}

#[test]
fn dev_3_real_time_backlog_is_attributed_to_previous_patient_id_1() {
    let mut harness = moved_device();
    for second in 0..30 {
        let decision = send(&mut harness, 9_100 + second, 10_000 + second);
        assert_eq!(routed(&decision), (patient("p1"), at(9_100 + second)), "{second}");
    }
    assert_eq!(routed(&send(&mut harness, 10_031, 10_032)).0, patient("p2"));
    assert_eq!(harness.state.clock_step, None);
}

#[test]
fn dev_3_a_steady_gateway_delay_changes_no_patient_id_1() {
    let mut harness = Harness::default();
    harness.associate("p1", 0);
    for second in (1_000..1_100).step_by(10) {
        send(&mut harness, second - 8, second);
    }
    assert_eq!(harness.state.clock_offset_micros, -8_000_000);
    harness.associate("p2", 1_100);
    assert_eq!(routed(&send(&mut harness, 1_095, 1_103)), (patient("p1"), at(1_095)));
    assert_eq!(routed(&send(&mut harness, 1_101, 1_109)), (patient("p2"), at(1_109)));
}
