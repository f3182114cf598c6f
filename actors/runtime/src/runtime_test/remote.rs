//! Tests that a forwarded call has the same effect, audit record and response as a local call.

use std::fmt::Debug;

use actors_core::Envelope;
use actors_device::Device;
use actors_device::command as device;
use actors_facility::Facility;
use actors_facility::command as facility;
use actors_patient::Patient;
use actors_patient::command::{Command, Read};
use actors_store::{KeyRange, Mutation, RangeQuery, keys};
use bytes::Bytes;
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::facility::{BedKey, BedStatus};
use schema_types::ids::{CommandId, EntityId, EntityKind, PrincipalId, SourceId};

use super::cluster::Cluster;
use super::world::*;
use crate::cluster::remote::{
    decode_record_response, decode_submit_response, encode_record, encode_record_touching,
    encode_submit,
};
use crate::{Attachments, HostedEntity, Outcome, Runtime, SubmitError, trail};

/// Returns every row of the store.
async fn all_rows(runtime: &Runtime) -> Vec<(Bytes, Bytes)> {
    let all = RangeQuery::forward(KeyRange::prefix(b""), 10_000);
    let page = runtime.snapshot().await.unwrap().range(all).await.unwrap();
    assert!(page.items.len() < 10_000);
    page.items
}

/// Runs the same command locally and as an encoded call, on two independent runtimes, and compares
/// the results.
async fn both<E: HostedEntity>(
    here: &Runtime,
    there: &Runtime,
    make: impl Fn() -> (Envelope<E::Command>, Attachments),
) -> Result<(), SubmitError>
where
    E::Reply: PartialEq + Debug,
{
    let (envelope, attachments) = make();
    let bytes = encode_submit::<E>(&envelope, &attachments).unwrap();
    let near = here.submit::<E>(envelope, attachments).await;
    let far = decode_submit_response::<E>(&there.serve_call(&bytes).await);
    match (near, far) {
        (Ok(Outcome::Done { reply, sequence }), Ok(Outcome::Done { reply: b, sequence: d })) => {
            assert_eq!((reply, sequence), (b, d));
            Ok(())
        }
        (
            Ok(Outcome::Repeated { at, reply, sequence }),
            Ok(Outcome::Repeated { at: b, reply: c, sequence: d }),
        ) => {
            assert_eq!((at, reply, sequence), (b, c, d));
            Ok(())
        }
        (Err(near), Err(far)) => {
            assert_eq!(near, far);
            Err(near)
        }
        (near, far) => panic!("{near:?} here, {far:?} there"),
    }
}

fn once() -> Attachments {
    Attachments { once: true, ..Attachments::default() }
}

fn bed() -> facility::Command {
    let key = || "B".to_owned();
    facility::Command::SetBedStatus {
        bed: BedKey { ward: key(), room: key(), bed: key() },
        status: BedStatus::Dirty,
        at: schema_types::time::Timestamp::from_unix_micros(START),
    }
}

async fn do_everything(here: &Runtime, there: &Runtime) {
    let (p, now) = (patient("p1"), here.now());
    let to_patient = async |id: &str, command: Command, attached: fn() -> Attachments| {
        both::<Patient>(here, there, || (envelope(p.clone(), id, now, command.clone()), attached()))
            .await
    };
    to_patient("m1", admit("W1", "m1"), once).await.unwrap();
    to_patient("m1", admit("W1", "m1"), once).await.unwrap();
    let archived = || Attachments {
        archive: Some(Bytes::from_static(b"raw message")),
        rows: vec![Mutation::set(keys::meta("beside"), Bytes::from_static(b"row"))],
        ..once()
    };
    to_patient("m2", potassium(71, 1), archived).await.unwrap();
    to_patient("r1", Command::Read(Read::State), Attachments::default).await.unwrap();
    to_patient("r2", Command::Read(Read::State), Attachments::default).await.unwrap();
    let nobody = Command::Unmerge { retired: patient("p2"), at: now };
    let refused = to_patient("m3", nobody, once).await.unwrap_err();
    assert_eq!(refused.code(), ErrorCode::PatientLink);

    let pump = || id(EntityKind::Device, "pump");
    let associate = || device::Command::Associate { patient: patient("p1"), at: now };
    both::<Device>(here, there, || (envelope(pump(), "d1", now, associate()), once()))
        .await
        .unwrap();
    let house = || id(EntityKind::Facility, "h");
    both::<Facility>(here, there, || (envelope(house(), "f1", now, bed()), once())).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_forwarded_call_behaves_like_a_local_call_aud_1_once_1() {
    let (near, far) = (World::new(), World::new());
    let (here, there) = (near.start().await, far.start().await);
    do_everything(&here, &there).await;
    // Notices to other entities are delivered on both sides before they are compared.
    let (p, pump) = (patient("p1"), id(EntityKind::Device, "pump"));
    for runtime in [&here, &there] {
        until(async || state(runtime, &p).await.devices.contains_key(&pump)).await;
    }
    let records = async |runtime: &Runtime, entity: &EntityId| {
        let snapshot = runtime.snapshot().await.unwrap();
        let entries = trail::of_entity(&*snapshot, entity, 100).await.unwrap();
        let is_ours = |record: &AuditDraft| record.command_id.as_str() != "read";
        entries.into_iter().map(|entry| entry.record).filter(is_ours).collect::<Vec<_>>()
    };
    for entity in [p, pump, id(EntityKind::Facility, "h")] {
        let (a, b) = (records(&here, &entity).await, records(&there, &entity).await);
        assert!(!a.is_empty());
        assert_eq!(a, b);
    }
    assert!(verified_records(&there).await > 0);
}

#[tokio::test(start_paused = true)]
async fn a_served_call_leaves_the_same_rows() {
    let (near, far) = (World::new(), World::new());
    let (here, there) = (near.start().await, far.start().await);
    let now = here.now();
    for number in 0..4 {
        let make = || {
            let command = heart_rate(70 + i64::from(number), number);
            (envelope(patient("p1"), &format!("m{number}"), now, command), once())
        };
        both::<Patient>(&here, &there, make).await.unwrap();
    }
    assert_eq!(all_rows(&here).await, all_rows(&there).await);
}

pub(super) fn audit(runtime: &Runtime) -> AuditDraft {
    AuditDraft {
        at: runtime.now(),
        principal: PrincipalId::new("tester"),
        purpose: "TREAT".to_owned(),
        action: AuditAction::Read,
        entity: id(EntityKind::Facility, "h"),
        operation: "query".to_owned(),
        outcome: AuditOutcome::Done,
        source: SourceId::new("test"),
        command_id: CommandId::new("q1"),
        message: None,
        sequence: 0,
        events: 0,
        client: None,
    }
}

#[tokio::test(start_paused = true)]
async fn a_forwarded_record_is_stored_like_a_local_one_aud_1() {
    let (near, far) = (World::new(), World::new());
    let (here, there) = (near.start().await, far.start().await);
    let draft = audit(&here);
    let rows = vec![Mutation::set(keys::meta("kept"), Bytes::from_static(b"row"))];
    let bytes = encode_record(&draft, &rows).unwrap();
    here.record(draft.clone(), rows).await.unwrap();
    decode_record_response(&there.serve_call(&bytes).await).unwrap();
    let touched = [patient("p1"), patient("p2")];
    let bytes = encode_record_touching(&draft, &touched).unwrap();
    here.record_touching(draft, &touched).await.unwrap();
    decode_record_response(&there.serve_call(&bytes).await).unwrap();
    assert_eq!(all_rows(&here).await, all_rows(&there).await);
}

/// The first node learns only from the store that its shard has another owner.
#[tokio::test(start_paused = true)]
async fn a_record_follows_a_shard_that_has_just_moved_own_1_aud_1() {
    let cluster = Cluster::new(2, &[0, 1]).await;
    let (node, about) = (&cluster.nodes[0], cluster.patients(&[0]).remove(0));
    cluster.open(super::cluster::shard_of(&about), 1).await;
    let draft = AuditDraft { entity: about.clone(), ..audit(node) };
    node.record(draft, Vec::new()).await.unwrap();
    assert_eq!(cluster.records("q1", &[about]).await, [1]);
    cluster.is_sound().await;
}

#[tokio::test(start_paused = true)]
async fn invalid_calls_get_an_error_response_and_change_nothing() {
    let world = World::new();
    let runtime = world.start().await;
    let before = all_rows(&runtime).await;
    let answer = async |bytes: &[u8]| decode_record_response(&runtime.serve_call(bytes).await);
    let code = |answer: Result<(), SubmitError>| answer.unwrap_err().code();
    assert_eq!(code(answer(b"").await), ErrorCode::BadRequest);
    assert_eq!(code(answer(&[1, 17, 0, 0, 0, 1, 0xc0]).await), ErrorCode::BadRequest);
    assert_eq!(code(answer(&[9, 9, 9]).await), ErrorCode::NotAvailable);
    assert_eq!(code(answer(&[1, 99, 0, 0, 0, 0]).await), ErrorCode::NotAvailable);
    let an_answer = runtime.serve_call(b"").await;
    assert_eq!(code(answer(&an_answer).await), ErrorCode::NotAvailable);
    // A patient command addressed to a device.
    let stray = envelope(id(EntityKind::Device, "d"), "m1", runtime.now(), admit("W", "m1"));
    let stray = encode_submit::<Patient>(&stray, &once()).unwrap();
    assert_eq!(code(answer(&stray).await), ErrorCode::BadRequest);
    assert_eq!(all_rows(&runtime).await, before);
}
