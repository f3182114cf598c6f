//! Replay of quarantined messages, and file ingestion.

use node_hl7::message::{Disposition, ReplayOutcome, receive_file, replay};
use schema_hl7::mllp::encode_frame;
use schema_types::error_code::ErrorCode;
use schema_types::measure::Measure;

use crate::mllp::world::{World, adt, heart_rate, join, msh, person};

fn unlink() -> Vec<u8> {
    join(&[
        &msh("ADT^A37", "U1"),
        "EVN|A37|20261122083000",
        "PID|1||1^^^NORTH^MR",
        "PID|2||2^^^NORTH^MR",
    ])
}

fn merge() -> Vec<u8> {
    join(&[
        &msh("ADT^A40", "M1"),
        "EVN|A40|20261121083000",
        "PID|1||1^^^NORTH^MR",
        "MRG|2^^^NORTH^MR",
    ])
}

async fn try_again(world: &World, repaired: Option<Vec<u8>>) -> ReplayOutcome {
    let record = world.quarantined().await.remove(0);
    replay(&world.gateway, &person(), record, repaired).await.unwrap()
}

#[tokio::test]
async fn replay_succeeds_once_its_precondition_is_met() {
    let world = World::new().await;
    let mut client = world.client().await;
    assert_eq!(client.exchange(&unlink()).await.code(), "MED-PAT-005");
    let too_early = try_again(&world, None).await;
    assert!(matches!(too_early, ReplayOutcome::Refused { code: ErrorCode::PatientLink, .. }));
    assert_eq!(client.exchange(&merge()).await.msa(), ("AA", "M1"));
    assert_eq!(try_again(&world, None).await, ReplayOutcome::Accepted);
    assert!(world.state("NORTH.1").await.links.is_empty());
    let record = world.quarantined().await.remove(0);
    assert_eq!((record.attempts, record.resolution.as_str()), (2, "taken"));
    assert!(record.resolved_at.is_some());
    let again = try_again(&world, None).await;
    assert!(matches!(again, ReplayOutcome::Refused { code: ErrorCode::QuarantineUnknown, .. }));
    assert_eq!(client.exchange(&unlink()).await.msa(), ("AA", "U1"), "the sender's own retry");
    let records = world.trail(&world.gateway.facility("quarantine")).await;
    let operations: Vec<&str> =
        records.iter().map(|entry| entry.record.operation.as_str()).collect();
    assert_eq!(operations[0], "quarantine mllp");
    assert_eq!(operations[1..], ["quarantine replay"; 3]);
    world.verify_audit().await;
}

#[tokio::test]
async fn replay_of_an_item_resent_in_the_meantime_is_a_duplicate() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.exchange(&unlink()).await;
    client.exchange(&merge()).await;
    assert_eq!(client.exchange(&unlink()).await.msa(), ("AA", "U1"));
    assert_eq!(try_again(&world, None).await, ReplayOutcome::Duplicate);
}

#[tokio::test]
async fn replay_with_repaired_bytes_is_accepted() {
    let world = World::new().await;
    world.client().await.exchange(&heart_rate("", "R1", "80")).await;
    let still_wrong = try_again(&world, Some(heart_rate("", "R1", "81"))).await;
    assert!(matches!(still_wrong, ReplayOutcome::Refused { code: ErrorCode::Hl7FieldMissing, .. }));
    let repaired = heart_rate("4711", "R1", "80");
    assert_eq!(try_again(&world, Some(repaired.clone())).await, ReplayOutcome::Accepted);
    let state = world.state("NORTH.4711").await;
    assert_eq!(state.measures[&Measure::HeartRate].len(), 1);
    assert_eq!(world.quarantined().await[0].resolution, "taken, repaired");
    let ack = world.client().await.exchange(&repaired).await;
    assert_eq!(ack.msa(), ("AA", "R1"), "a duplicate of the repaired message");
    let records = world.trail(&world.gateway.patient("NORTH.4711")).await;
    assert_eq!(records[0].record.principal.as_str(), "tester", "the repairing user");
}

#[tokio::test]
async fn truncated_frame_is_never_replayed_as_a_complete_message() {
    let world = World::new().await;
    let mut client = world.client().await;
    let whole = heart_rate("4711", "R1", "80");
    // The truncated frame is still decodable: it has the first result but not the following
    // segment.
    let longer = [&whole[..], b"OBX|2|NM|59408-5^SpO2^LN||91|%|||||F\r"].concat();
    client.send(&encode_frame(&longer)[..=whole.len()]).await;
    client.send(&encode_frame(&adt("A01", "C2"))).await;
    assert_eq!(client.answer().await.unwrap().code(), "MED-HL7-003");
    let refused = try_again(&world, None).await;
    assert!(matches!(refused, ReplayOutcome::Refused { code: ErrorCode::Hl7Frame, .. }));
    let wrong = try_again(&world, Some(heart_rate("", "R1", "80"))).await;
    assert!(matches!(wrong, ReplayOutcome::Refused { code: ErrorCode::Hl7FieldMissing, .. }));
    let refused = try_again(&world, None).await;
    assert!(matches!(refused, ReplayOutcome::Refused { code: ErrorCode::Hl7Frame, .. }), "still");
    assert_eq!(try_again(&world, Some(longer)).await, ReplayOutcome::Accepted);
    assert_eq!(world.state("NORTH.4711").await.observations_total, 2);
}

#[tokio::test]
async fn replay_while_the_store_is_full_records_no_attempt() {
    let world = World::new().await;
    world.client().await.exchange(&heart_rate("", "R1", "80")).await;
    world.store.fail_next_commit(actors_store::CommitError::NoSpace);
    let not_now = try_again(&world, Some(heart_rate("4711", "R1", "80"))).await;
    assert!(matches!(not_now, ReplayOutcome::NotNow { code: ErrorCode::DiskFull, .. }));
    assert_eq!(world.quarantined().await[0].attempts, 1);
}

#[tokio::test]
async fn messages_of_a_file_are_processed_independently() {
    let world = World::new().await;
    let file = [
        b"EVN|A01\r\n".to_vec(),
        adt("A01", "C1"),
        heart_rate("", "R1", "80"),
        heart_rate("4711", "R2", "80"),
        heart_rate("4711", "R2", "80"),
    ]
    .concat();
    let received = receive_file(&world.gateway, &person(), &file).await;
    let codes: Vec<Option<ErrorCode>> = received
        .iter()
        .map(|one| match one.disposition {
            Disposition::Quarantined { code, .. } | Disposition::Refused { code } => Some(code),
            Disposition::Accepted | Disposition::Duplicate => None,
        })
        .collect();
    let wrong =
        [Some(ErrorCode::Hl7NotAMessage), None, Some(ErrorCode::Hl7FieldMissing), None, None];
    assert_eq!(codes, wrong);
    assert_eq!(received[4].disposition, Disposition::Duplicate);
    let recorded: u32 = received
        .iter()
        .flat_map(|one| one.changes.expose())
        .map(|(_, changes)| changes.observations_recorded)
        .sum();
    assert_eq!(recorded, 1);
    let channels: Vec<String> =
        world.quarantined().await.into_iter().map(|record| record.channel).collect();
    assert_eq!(channels, ["file", "file"]);
}
