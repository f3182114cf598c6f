//! Tests of the wire format: calls and responses round-trip, and other input is rejected.

mod device;
mod facility;
mod golden;
mod group;
mod hostile;
mod patient;
mod releases;
mod sample_values;

use std::fmt::Debug;

use actors_core::{AuditDescription, Authority, Envelope, Header, Rejection};
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_store::{KeyRange, Mutation};
use bytes::Bytes;
use proptest::prelude::*;
use sample_values::{Seed, assert_covers};
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityKind, PrincipalId, SourceId};
use schema_types::phi::{Phi, expose_to_peer};

use super::call::{self, RecordCall};
use super::failure::Failure;
use super::framing::{self, CallMessageType, Fault};
use super::response::{self, Oversize};
use super::{
    decode_record_response, decode_submit_response, encode_record, encode_record_touching,
    encode_submit,
};
use crate::limits::REMOTE_CALL_BYTES_MAX;
use crate::{Attachments, HostedEntity, Outcome, Precondition, SubmitError, Urgency};

fn envelope<C>(seed: &Seed, kind: EntityKind, command: C) -> Envelope<C> {
    let header = Header {
        entity: seed.entity(kind),
        source: SourceId::new(seed.text.as_str()),
        command_id: CommandId::new("m1"),
        content: seed.digest(),
        principal: PrincipalId::new("tester"),
        purpose: "TREAT".to_owned(),
        authority: Authority::Unproven,
        client: None,
        now: seed.at(),
        message: seed.maybe(seed.digest()),
    };
    Envelope { header, command }
}

fn rows(seed: &Seed) -> Vec<Mutation> {
    let bytes = || Bytes::from(seed.text.clone());
    let (key, value) = (bytes(), bytes());
    let rows = vec![
        Mutation::set(bytes(), bytes()),
        Mutation::clear(bytes()),
        Mutation::ClearRange { range: KeyRange::prefix(&key) },
        Mutation::Add { key: key.clone(), delta: seed.signed },
        Mutation::SetVersionstampedKey { key: key.clone(), offset: 0, value: value.clone() },
        Mutation::SetVersionstampedValue { key, value, offset: 3 },
    ];
    assert_covers!(
        rows,
        Mutation::Set { .. },
        Mutation::Clear { .. },
        Mutation::ClearRange { .. },
        Mutation::Add { .. },
        Mutation::SetVersionstampedKey { .. },
        Mutation::SetVersionstampedValue { .. },
    );
    rows
}

fn attachments(seed: &Seed) -> Attachments {
    let key = || Bytes::from(seed.text.clone());
    let preconditions = vec![Precondition::Absent(key()), Precondition::Present(key())];
    assert_covers!(preconditions, Precondition::Absent(_), Precondition::Present(_));
    let urgencies = [Urgency::Bulk, Urgency::Routine, Urgency::Alarm];
    assert_covers!(urgencies, Urgency::Bulk, Urgency::Routine, Urgency::Alarm);
    Attachments {
        once: seed.flag,
        archive: seed.maybe(key()),
        rows: rows(seed),
        preconditions,
        urgency: urgencies[seed.pick % urgencies.len()],
        // This field is serialised only when true, because earlier releases do not have it.
        recorded: seed.pick.is_multiple_of(2),
    }
}

fn draft(seed: &Seed, outcome: AuditOutcome) -> AuditDraft {
    AuditDraft {
        at: seed.at(),
        principal: PrincipalId::new(seed.text.as_str()),
        purpose: "TREAT".to_owned(),
        action: AuditAction::ALL[seed.pick % AuditAction::ALL.len()],
        entity: seed.entity(EntityKind::Facility),
        operation: "test".to_owned(),
        outcome,
        source: SourceId::new("test"),
        command_id: CommandId::new("m1"),
        message: seed.maybe(seed.digest()),
        sequence: seed.number,
        events: 2,
        client: None,
    }
}

fn drafts(seed: &Seed) -> Vec<AuditDraft> {
    let code = ErrorCode::ALL[seed.pick % ErrorCode::ALL.len()];
    use AuditOutcome::{Denied, Done, Rejected, Repeated};
    let outcomes = [Done, Repeated, Denied(code), Rejected(code)];
    assert_covers!(outcomes, Done, Repeated, Denied(_), Rejected(_));
    outcomes.map(|outcome| draft(seed, outcome)).to_vec()
}

fn submitted<E: HostedEntity>(bytes: &[u8]) -> call::SubmitCall<E::Command> {
    let (form, body) = framing::open(bytes, REMOTE_CALL_BYTES_MAX).unwrap();
    assert_eq!(form, CallMessageType::Submit(E::KIND));
    call::read_submit::<E>(body).unwrap()
}

fn recorded(bytes: &[u8]) -> RecordCall {
    let (form, body) = framing::open(bytes, REMOTE_CALL_BYTES_MAX).unwrap();
    assert_eq!(form, CallMessageType::Record);
    call::read_record(body).unwrap()
}

fn commands_come_back<E: HostedEntity>(seed: &Seed, commands: Vec<E::Command>)
where
    E::Command: PartialEq,
{
    for command in commands {
        let client = seed.maybe([192, 0, 2, 7].into());
        let mut sent = envelope(seed, E::KIND, command);
        sent.header.client = client;
        let attached = attachments(seed);
        let call = submitted::<E>(&encode_submit::<E>(&sent, &attached).unwrap());
        assert_eq!(call.envelope, sent);
        assert_eq!(call.envelope.header.entity.hash(), sent.header.entity.hash());
        assert_eq!(format!("{:?}", call.attachments), format!("{attached:?}"));
    }
}

fn answer<T: serde::Serialize>(result: Result<T, SubmitError>) -> Vec<u8> {
    response::write(result, Oversize::Harmless)
}

fn replies_come_back<E: HostedEntity>(seed: &Seed, replies: Vec<E::Reply>)
where
    E::Reply: PartialEq + Clone + Debug,
{
    for reply in replies {
        let done = Outcome::Done { reply: reply.clone(), sequence: seed.number };
        match decode_submit_response::<E>(&answer(Ok(done))).unwrap() {
            Outcome::Done { reply: received, sequence } => {
                assert_eq!((received, sequence), (reply, seed.number));
            }
            Outcome::Repeated { .. } => panic!("another outcome"),
        }
    }
    let repeated = Outcome::<E::Reply>::Repeated { at: seed.at(), reply: None, sequence: 0 };
    let received = decode_submit_response::<E>(&answer(Ok(repeated))).unwrap();
    assert!(matches!(received, Outcome::Repeated { at, .. } if at == seed.at()));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn every_command_round_trips(seed in Seed::any()) {
        commands_come_back::<Patient>(&seed, patient::commands(&seed));
        commands_come_back::<Device>(&seed, device::commands(&seed));
        commands_come_back::<Facility>(&seed, facility::commands(&seed));
    }

    #[test]
    fn every_reply_round_trips(seed in Seed::any()) {
        replies_come_back::<Patient>(&seed, patient::replies(&seed));
        replies_come_back::<Device>(&seed, device::replies(&seed));
        replies_come_back::<Facility>(&seed, facility::replies(&seed));
    }

    #[test]
    fn records_round_trip(seed in Seed::any()) {
        for audit in drafts(&seed) {
            let audit = AuditDraft { client: seed.maybe([192, 0, 2, 7].into()), ..audit };
            let (rows, touched) = (rows(&seed), vec![seed.entity(EntityKind::Patient)]);
            let with_rows = recorded(&encode_record(&audit, &rows).unwrap());
            prop_assert_eq!(&with_rows.audit, &audit);
            prop_assert_eq!(with_rows.rows, rows);
            prop_assert!(with_rows.touched.is_empty());
            let touching = recorded(&encode_record_touching(&audit, &touched).unwrap());
            prop_assert_eq!(&touching.audit, &audit);
            prop_assert_eq!(touching.touched, touched);
            prop_assert!(touching.rows.is_empty());
        }
    }
}

fn errors() -> Vec<SubmitError> {
    let audit = AuditDescription::new(AuditAction::Update, "test");
    let errors = vec![
        Rejection::invalid(ErrorCode::PatientUnknown, "nobody", audit.clone()).into(),
        Rejection::denied(ErrorCode::PurposeRefused, "not for this", audit).into(),
        SubmitError::Overloaded { what: "store queue", retry_after_ms: 123 },
        SubmitError::CommandIdReused,
        SubmitError::Precondition,
        SubmitError::EntityFailed,
        SubmitError::OutcomeUnknown,
        SubmitError::StoreStopped { reason: "sync failed".to_owned() },
        SubmitError::DiskFull,
        SubmitError::Damaged { place: "segment 3".to_owned() },
        SubmitError::TooLarge { bytes: 77 },
        SubmitError::NotServed { shard: Some(9) },
        SubmitError::NotServed { shard: None },
        SubmitError::ShuttingDown,
    ];
    assert_covers!(
        errors,
        SubmitError::Rejected(_),
        SubmitError::Overloaded { .. },
        SubmitError::CommandIdReused,
        SubmitError::Precondition,
        SubmitError::EntityFailed,
        SubmitError::OutcomeUnknown,
        SubmitError::StoreStopped { .. },
        SubmitError::DiskFull,
        SubmitError::Damaged { .. },
        SubmitError::TooLarge { .. },
        SubmitError::NotServed { .. },
        SubmitError::ShuttingDown,
    );
    errors
}

#[test]
fn errors_round_trip_with_code_and_retry_hint() {
    for error in errors() {
        let received = decode_record_response(&answer::<()>(Err(error.clone()))).unwrap_err();
        assert_eq!(
            (received.code(), received.is_transient()),
            (error.code(), error.is_transient())
        );
        assert_eq!(received, error);
    }
}

#[test]
fn patient_data_are_written_for_a_peer_only_phi_1() {
    let name = Phi::new("CANARY".to_owned());
    let body = Wrapped { body: Phi::new(b"CANARY".to_vec()) };
    assert!(serde_json::to_string(&name).is_err());
    assert!(serde_json::to_string(&body).is_err());
    let inside = expose_to_peer(|| serde_json::to_string(&name)).unwrap();
    assert_eq!(inside, "\"CANARY\"");
    let behind_an_inner_scope = expose_to_peer(|| {
        expose_to_peer(|| ());
        serde_json::to_string(&body)
    });
    assert!(behind_an_inner_scope.is_ok());
    let left_by_panic = std::panic::catch_unwind(|| expose_to_peer(|| panic!("inside")));
    assert!(left_by_panic.is_err() && serde_json::to_string(&name).is_err());
    let elsewhere = expose_to_peer(|| {
        std::thread::scope(|scope| scope.spawn(|| serde_json::to_string(&name)).join())
    });
    assert!(elsewhere.unwrap().is_err(), "the scope is the thread's own");
    let again: Phi<String> = serde_json::from_str(&inside).unwrap();
    assert_eq!(again, name);
}

#[derive(serde::Serialize)]
struct Wrapped {
    #[serde(with = "schema_types::phi::raw")]
    body: Phi<Vec<u8>>,
}

#[test]
fn oversized_messages_are_neither_built_nor_accepted_lim_1() {
    let body = vec![7_u8; 1_000];
    assert_eq!(framing::write(CallMessageType::Record, &body, 1_000), Err(Fault::TooLarge(1_000)));
    let bytes = framing::write(CallMessageType::Record, &body, 4_000).unwrap();
    assert_eq!(framing::open(&bytes, bytes.len() - 1), Err(Fault::TooLarge(bytes.len() - 1)));
    assert!(framing::open(&bytes, bytes.len()).is_ok());
    let exact = framing::write(CallMessageType::Record, &body, bytes.len());
    assert_eq!(exact, Ok(bytes));
    let error = Fault::TooLarge(5).into_submit_error();
    assert_eq!(error.code(), ErrorCode::EntityLimit);
}
