//! Golden tests of the wire format. A change to these bytes changes the protocol between releases.
//! Messages written by a release must remain readable; see the rules in the documentation of
//! [`crate::remote`].

use super::sample_values::Seed;
use super::*;

/// Decodes lower-case hexadecimal digits, ignoring whitespace.
fn bytes(digits: &str) -> Vec<u8> {
    hex::decode(digits.split_whitespace().collect::<String>()).unwrap()
}

fn lines(bytes: &[u8]) -> String {
    bytes.chunks(48).map(hex::encode).collect::<Vec<_>>().join("\n")
}

fn assert_golden(written: &[u8], golden: &str) {
    assert!(written == bytes(golden), "the form changed; it is now\n{}\n", lines(written));
}

#[test]
fn a_call_matches_its_golden_bytes() {
    let seed = Seed::plain();
    let observations = patient::commands(&seed).remove(2);
    let sent = envelope(&seed, EntityKind::Patient, observations);
    let written = encode_submit::<Patient>(&sent, &attachments(&seed)).unwrap();
    let golden = include_str!("golden/submit-observations.hex");
    assert_golden(&written, golden);
    assert_eq!(submitted::<Patient>(&bytes(golden)).envelope, sent);

    let associate = device::commands(&seed).remove(1);
    let sent = envelope(&seed, EntityKind::Device, associate);
    let written = encode_submit::<Device>(&sent, &Attachments::default()).unwrap();
    let golden = include_str!("golden/submit-associate.hex");
    assert_golden(&written, golden);
    assert_eq!(submitted::<Device>(&bytes(golden)).envelope, sent);

    let audit = draft(&seed, AuditOutcome::Denied(ErrorCode::PurposeRefused));
    let written = encode_record(&audit, &rows(&seed)).unwrap();
    let golden = include_str!("golden/record.hex");
    assert_golden(&written, golden);
    assert_eq!(recorded(&bytes(golden)).audit, audit);
}

#[test]
fn group_calls_match_their_golden_bytes() {
    let seed = Seed::plain();
    let [prepare, prepared, settle, commit] = group::samples(&seed);
    assert_golden(&prepare, include_str!("golden/prepare.hex"));
    assert_golden(&prepared, include_str!("golden/answer-prepared.hex"));
    assert_golden(&settle, include_str!("golden/settle.hex"));
    assert_golden(&commit, include_str!("golden/commit.hex"));
}

#[test]
fn a_response_matches_its_golden_bytes() {
    let seed = Seed::plain();
    let reply = facility::replies(&seed).remove(3);
    let done = Outcome::Done { reply: reply.clone(), sequence: 9 };
    let golden = include_str!("golden/answer-census.hex");
    assert_golden(&answer(Ok(done)), golden);
    let received = decode_submit_response::<Facility>(&bytes(golden)).unwrap();
    assert_eq!(received.into_reply(), Some(reply));

    let overloaded = SubmitError::Overloaded { what: "store queue", retry_after_ms: 123 };
    let golden = include_str!("golden/answer-overloaded.hex");
    assert_golden(&answer::<()>(Err(overloaded.clone())), golden);
    assert_eq!(decode_record_response(&bytes(golden)), Err(overloaded));

    let rejected = errors().remove(0);
    let golden = include_str!("golden/answer-rejected.hex");
    assert_golden(&answer::<()>(Err(rejected.clone())), golden);
    assert_eq!(decode_record_response(&bytes(golden)), Err(rejected));
}
