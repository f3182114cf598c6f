//! An acknowledged message is stored or quarantined in full (LOSS-1).

use actors_store::CommitError;
use schema_hl7::limits::{NOTE_CHARACTERS_MAX, WARNINGS_MAX};

use crate::mllp::world::{PID, PV1, World, join, msh};

#[tokio::test]
async fn resources_that_do_not_fit_one_commit_are_stored_in_several_loss_1() {
    let world = World::new().await;
    let reaction = "x".repeat(900_000);
    let allergies: Vec<String> =
        (0..13).map(|at| format!("AL1|{at}|DA|D{at}^Drug {at}^L||^{reaction}")).collect();
    let header = msh("ADT^A28", "C1");
    let mut segments = vec![&*header, PID];
    segments.extend(allergies.iter().map(String::as_str));
    let mut client = world.client().await;
    let ack = client.exchange(&join(&segments)).await;
    assert_eq!((ack.msa().0, ack.code()), ("AA", ""), "{}", ack.0);
    assert_eq!(world.resources("NORTH.4711", "AllergyIntolerance").await.len(), allergies.len());
    assert_eq!(client.exchange(&join(&segments)).await.field("MSA", 3), "duplicate");
}

#[tokio::test]
async fn a_failure_before_the_resources_is_retried_in_full_loss_1() {
    let world = World::new().await;
    let mut client = world.client().await;
    let message = join(&[&msh("ADT^A01", "C1"), PID, PV1, "AL1|1|FA|KIWI^Kiwi^L"]);
    // The first commit creates the locations that the encounter refers to.
    world.store.fail_next_commit(CommitError::NoSpace);
    let first = client.exchange(&message).await;
    assert!(matches!(first.msa().0, "AA" | "AR"), "{}", first.0);
    assert_eq!(client.exchange(&message).await.msa().0, "AA");
    let stay = world.resources("NORTH.4711", "Encounter").await.remove(0);
    assert!(stay["location"][0]["location"]["reference"].is_string(), "{stay}");
}

#[tokio::test]
async fn skipped_content_is_quarantined_and_reported_loss_1() {
    let result = ["OBR|1||F1|LIP^Lipase^L|||20261120080000", "OBX|1|NM|LIP^Lipase^L||40|U/L|||||F"];
    let long_note = format!("NTE|1||{}", "x".repeat(NOTE_CHARACTERS_MAX + 1));
    let remarks = vec!["OBX|1|ST|N^Note^L||Seen||||||?"; WARNINGS_MAX];
    let many: Vec<String> = (0..2_001).map(|at| format!("AL1|{at}|DA|D{at}^Drug^L")).collect();
    let cases = [
        ("ORU^R01", [&result[..], &[&*long_note]].concat()),
        ("ADT^A28", vec!["AL1|1|DA||SV|Anaphylaxis"]),
        ("ADT^A28", many.iter().map(String::as_str).collect()),
        ("DFT^P03", [&remarks[..], &["FT1|2|T1||no date||CG|X^Visit"]].concat()),
        ("DFT^P03", vec!["FT1|1|T1||20261119||PY|PAY^Payment|||1|50"]),
        ("ORU^R01", [&result[..], &["FT1|1|T1||20261119||CG|X^Visit"]].concat()),
        ("ADT^A28", vec!["PV1|1|I", "allergic to latex"]),
    ];
    for (kind, segments) in cases {
        let world = World::new().await;
        let message = join(&[&[&*msh(kind, "C1"), PID], &segments[..]].concat());
        let ack = world.client().await.exchange(&message).await;
        assert!(ack.msa().0 == "AA" && ack.0.contains("; quarantine "), "{kind}: {}", ack.0);
        assert_eq!(world.raw(&world.quarantined().await[0]).await, message);
    }
}
