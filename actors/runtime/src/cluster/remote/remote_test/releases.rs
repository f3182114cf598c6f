//! Compatibility tests between releases: additions from a newer release are ignored or rejected,
//! never misread.

use serde::Serialize;

use super::sample_values::Seed;
use super::*;

/// A current value with additional fields from a future release.
#[derive(Serialize)]
struct Newer<'a, T: Serialize> {
    #[serde(flatten)]
    today: &'a T,
    deadline_ms: u64,
    route: Vec<(&'a str, f64)>,
}

fn newer<T: Serialize>(today: &T) -> Newer<'_, T> {
    Newer { today, deadline_ms: 5, route: vec![("n1", 0.5), ("n2", 1.5)] }
}

#[derive(Debug, Serialize)]
enum NewerCommand {
    #[expect(dead_code, reason = "fields are only written")]
    ApplyAdt(u8),
    Transfuse {
        units: u8,
    },
}

#[test]
fn unknown_fields_are_ignored() {
    let seed = Seed::plain();
    for command in patient::commands(&seed) {
        let sent = envelope(&seed, EntityKind::Patient, command);
        let attached = attachments(&seed);
        let call_ref = call::SubmitCallRef { envelope: &sent, attachments: &attached };
        let form = CallMessageType::Submit(EntityKind::Patient);
        let bytes = framing::write(form, &newer(&call_ref), REMOTE_CALL_BYTES_MAX).unwrap();
        assert_eq!(submitted::<Patient>(&bytes).envelope, sent);
    }
    let failure = Failure::from(SubmitError::DiskFull);
    let bytes = rmp_serde::to_vec_named(&newer(&failure)).unwrap();
    assert_eq!(framing::read::<Failure>(&bytes), Ok(failure));
}

#[test]
fn an_unknown_command_is_rejected_entirely() {
    let seed = Seed::plain();
    let newer = envelope(&seed, EntityKind::Patient, NewerCommand::Transfuse { units: 2 });
    let attached = Attachments::default();
    let call_ref = call::SubmitCallRef { envelope: &newer, attachments: &attached };
    let form = CallMessageType::Submit(EntityKind::Patient);
    let bytes = framing::write(form, &call_ref, REMOTE_CALL_BYTES_MAX).unwrap();
    let (_, body) = framing::open(&bytes, REMOTE_CALL_BYTES_MAX).unwrap();
    assert_eq!(call::read_submit::<Patient>(body).unwrap_err(), Fault::Body);
    assert_eq!(Fault::Body.into_submit_error().code(), ErrorCode::BadRequest);
}

#[test]
fn a_missing_required_field_is_not_defaulted() {
    #[derive(Serialize)]
    struct NewerAttachments {
        once: bool,
        rows: Vec<u8>,
    }
    let bytes =
        rmp_serde::to_vec_named(&NewerAttachments { once: true, rows: Vec::new() }).unwrap();
    assert_eq!(framing::read::<Attachments>(&bytes).unwrap_err(), Fault::Body);
}

#[test]
fn an_unknown_version_or_message_type_is_reported() {
    let seed = Seed::plain();
    let audit = draft(&seed, AuditOutcome::Done);
    let mut bytes = encode_record(&audit, &[]).unwrap();
    bytes[1] = 99;
    assert_eq!(framing::open(&bytes, REMOTE_CALL_BYTES_MAX), Err(Fault::Unexpected(99)));
    bytes[0] = 2;
    let fault = framing::open(&bytes, REMOTE_CALL_BYTES_MAX).unwrap_err();
    assert_eq!(fault, Fault::Version(2));
    assert_eq!(fault.into_submit_error().code(), ErrorCode::NotAvailable);
    assert_eq!(decode_record_response(&bytes), Err(SubmitError::OutcomeUnknown));
}

/// A failure whose kind and code are unknown to this release.
#[derive(Serialize)]
struct NewerFailure {
    kind: &'static str,
    code: &'static str,
    transient: bool,
    details: Details,
}

#[derive(Serialize)]
struct Details {
    text: &'static str,
}

fn failure(kind: &'static str, code: &'static str, transient: bool) -> SubmitError {
    let failure = NewerFailure { kind, code, transient, details: Details { text: "why" } };
    let bytes = rmp_serde::to_vec_named(&failure).unwrap();
    framing::read::<Failure>(&bytes).unwrap().into()
}

#[test]
fn an_unknown_failure_is_handled_safely() {
    // The command may have taken effect, so only a retry with the same id is safe.
    assert_eq!(failure("quorum-lost", "MED-NODE-999", true), SubmitError::OutcomeUnknown);
    for (kind, code, expected, reason) in [
        ("quota", "MED-NODE-999", ErrorCode::NotAvailable, "MED-NODE-999: why"),
        ("rejected", "MED-PAT-999", ErrorCode::NotAvailable, "MED-PAT-999: why"),
        ("quota", "MED-PAT-006", ErrorCode::EntityLimit, "why"),
    ] {
        let SubmitError::Rejected(rejection) = failure(kind, code, false) else {
            panic!("not a refusal: {kind}");
        };
        assert_eq!((rejection.code, rejection.reason.as_str()), (expected, reason));
    }
    let error = failure("overloaded", "MED-NODE-001", true);
    let SubmitError::Overloaded { what, retry_after_ms } = error else { panic!("{error:?}") };
    assert_eq!((what, retry_after_ms), ("a limit of another node", crate::limits::RETRY_AFTER_MS));
}
