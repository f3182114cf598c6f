//! Tests that bytes from a faulty or malicious peer cause an error, never a panic, and that the
//! error does not quote them.

use std::sync::LazyLock;

use super::sample_values::Seed;
use super::*;

/// One encoded message of each kind.
static MESSAGES: LazyLock<Vec<Vec<u8>>> = LazyLock::new(|| {
    let seed = Seed::plain();
    let attached = attachments(&seed);
    let mut messages = Vec::new();
    for command in patient::commands(&seed) {
        let sent = envelope(&seed, EntityKind::Patient, command);
        messages.push(encode_submit::<Patient>(&sent, &attached).unwrap());
    }
    for command in device::commands(&seed) {
        let sent = envelope(&seed, EntityKind::Device, command);
        messages.push(encode_submit::<Device>(&sent, &attached).unwrap());
    }
    messages.push(encode_record(&drafts(&seed)[2], &rows(&seed)).unwrap());
    let done = |reply| Outcome::Done { reply, sequence: 1 };
    messages.extend(patient::replies(&seed).into_iter().map(|reply| answer(Ok(done(reply)))));
    messages.extend(group::messages(&seed));
    messages.extend(errors().into_iter().map(|error| answer::<()>(Err(error))));
    messages
});

/// Runs every decoder on the bytes and discards the results.
fn read_all_ways(bytes: &[u8]) {
    drop(decode_submit_response::<Patient>(bytes));
    drop(decode_submit_response::<Device>(bytes));
    drop(decode_submit_response::<Facility>(bytes));
    drop(decode_record_response(bytes));
    group::read_all_ways(bytes);
    if let Ok((_, body)) = framing::open(bytes, REMOTE_CALL_BYTES_MAX) {
        read_body_all_ways(body);
    }
}

fn read_body_all_ways(body: &[u8]) {
    drop(call::read_submit::<Patient>(body));
    drop(call::read_submit::<Device>(body));
    drop(call::read_submit::<Facility>(body));
    drop(call::read_record(body));
    drop(framing::read::<Failure>(body));
    group::read_body_all_ways(body);
}

proptest! {
    #[test]
    fn random_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        read_all_ways(&bytes);
        read_body_all_ways(&bytes);
    }

    #[test]
    fn a_message_truncated_at_any_point_is_rejected(which in any::<usize>(), at in any::<usize>()) {
        let message = &MESSAGES[which % MESSAGES.len()];
        let cut = &message[..at % message.len()];
        prop_assert_eq!(framing::open(cut, REMOTE_CALL_BYTES_MAX), Err(Fault::Length));
        if let Some(body) = cut.get(6..) {
            read_body_all_ways(body);
        }
    }

    #[test]
    fn flipped_bits_never_panic(
        which in any::<usize>(),
        flips in prop::collection::vec((any::<usize>(), 0_u8..8), 1..6),
    ) {
        let mut message = MESSAGES[which % MESSAGES.len()].clone();
        for (at, bit) in flips {
            let at = at % message.len();
            message[at] ^= 1 << bit;
        }
        read_all_ways(&message);
        read_body_all_ways(&message[6..]);
    }
}

#[test]
fn trailing_bytes_are_rejected() {
    let mut message = MESSAGES[0].clone();
    message.push(0xc0);
    assert_eq!(framing::open(&message, REMOTE_CALL_BYTES_MAX), Err(Fault::Length));
}

/// Deeply nested lists in an unknown field.
#[test]
fn deep_nesting_is_rejected() {
    let mut body = vec![0x81, 0xa1, b'z'];
    body.extend(std::iter::repeat_n(0x91, 1_000_000));
    read_body_all_ways(&body);
    assert_eq!(framing::read::<Failure>(&body), Err(Fault::Body));
}

/// A declared length that exceeds available memory must not cause an allocation.
#[test]
fn a_declared_length_allocates_nothing() {
    for marker in [0xdd, 0xdf, 0xdb, 0xc6] {
        let body = [marker, 0xff, 0xff, 0xff, 0xff];
        assert!(framing::read::<Vec<u64>>(&body).is_err());
        assert!(framing::read::<schema_types::ids::MessageDigest>(&body).is_err());
        assert!(framing::read::<String>(&body).is_err());
        read_body_all_ways(&body);
    }
}

#[test]
fn types_with_invariants_are_validated() {
    let body = |value: &dyn Fn() -> Vec<u8>| value();
    let written = |value: &(&str, u8, &str)| rmp_serde::to_vec(value).unwrap();
    type Id = schema_types::ids::EntityId;
    for (key, kind) in [("a b", 1), ("", 1), ("ok", 0), ("ok", 9)] {
        let bytes = body(&|| written(&("t", kind, key)));
        assert_eq!(framing::read::<Id>(&bytes), Err(Fault::Body), "{key:?} {kind}");
    }
    let id = framing::read::<Id>(&written(&("t", 2, "ok"))).unwrap();
    assert_eq!(id, Id::new(id.tenant().clone(), EntityKind::Device, "ok"));
    assert_eq!(framing::read::<ErrorCode>(b"\xa7MED-X-1"), Err(Fault::Body));
    let short = rmp_serde::to_vec(&[1_u8; 31]).unwrap();
    assert!(framing::read::<schema_types::ids::MessageDigest>(&short).is_err());
    let twice = rmp_serde::to_vec(&[Seed::plain().result(); 2]).unwrap();
    assert!(framing::read::<schema_types::score::Scores>(&twice).is_err());
    let empty = rmp_serde::to_vec(&std::collections::BTreeMap::from([(8_u16, [0_u8; 0])])).unwrap();
    assert!(framing::read::<schema_types::history::Measures>(&empty).is_err());
}

#[test]
fn errors_do_not_quote_undecodable_input_phi_1() {
    let faults = [
        Fault::Length,
        Fault::Version(9),
        Fault::Unexpected(9),
        Fault::Body,
        Fault::Contradiction,
        Fault::TooLarge(9),
    ];
    assert_covers!(
        faults,
        Fault::Length,
        Fault::Version(_),
        Fault::Unexpected(_),
        Fault::Body,
        Fault::Contradiction,
        Fault::TooLarge(_),
    );
    let canary = rmp_serde::to_vec("CANARY").unwrap();
    let fault = call::read_submit::<Patient>(&canary).unwrap_err();
    assert_eq!(fault, Fault::Body);
    for text in faults.map(|fault| format!("{fault} {:?}", fault.into_submit_error())) {
        assert!(!text.contains("CANARY"));
    }
}
