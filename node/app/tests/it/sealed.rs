//! Tests KEY-1 on a complete node: its files contain no plaintext patient data, and an erased
//! patient cannot be recovered.

use std::path::{Path, PathBuf};

use actors_patient::Patient;
use actors_patient::command::{Command, Read, Reply};
use actors_runtime::SubmitError;
use node_app::Node;
use node_hl7::message::{self, Disposition};
use schema_env::Disk;
use schema_types::error_code::ErrorCode;

use crate::world::{DATA, World, caller, result};

/// A record number, name, street and free text that must not appear in any file.
pub(crate) const SECRETS: [&str; 5] =
    ["CANARY4711", "Kanarienvogel", "Singstrasse", "twittering", "MSGCANARY"];

fn admission() -> Vec<u8> {
    "MSH|^~\\&|ADT|H|MEDULLA|H|20260601||ADT^A31^ADT_A05|MSGCANARY1|P|2.5.1\r\
     EVN|A31|20260601100000\r\
     PID|1||CANARY4711^^^H^MR||Kanarienvogel^Ada||19610504|F|||Singstrasse 7^^Bern\r"
        .as_bytes()
        .to_vec()
}

fn report(control_id: &str) -> Vec<u8> {
    format!(
        "MSH|^~\\&|LIS|H|MEDULLA|H|20260601||ORU^R01^ORU_R01|{control_id}|P|2.5.1\r\
         PID|1||CANARY4711^^^H^MR\rOBR|1|||X^Note^L|||202606011000\r\
         OBX|1|TX|X^Note^L||twittering|||||F|||202606011001\r"
    )
    .into_bytes()
}

/// Returns the files in the data directory that contain a secret.
fn leaks(world: &World) -> Vec<PathBuf> {
    let mut folders = vec![PathBuf::from(DATA)];
    let (mut found, mut files) = (Vec::new(), 0);
    while let Some(folder) = folders.pop() {
        for name in world.disk.list(&folder).unwrap() {
            let path = folder.join(name);
            let bytes = world.disk.contents(&path).unwrap();
            files += 1;
            let has = |secret: &&str| {
                bytes.windows(secret.len()).any(|part| part.eq_ignore_ascii_case(secret.as_bytes()))
            };
            if SECRETS.iter().any(has) {
                found.push(path);
            }
        }
        if folder == Path::new(DATA) {
            folders.push(folder.join(node_app::layout::STORE_FOLDER));
        }
    }
    assert!(files > 3, "there are files to check");
    found
}

async fn take(node: &Node, raw: &[u8]) -> Disposition {
    message::receive(node.gateway(), &caller(), raw, "mllp").await.disposition
}

pub(crate) async fn ask(node: &Node, command: Command) -> Result<Reply, SubmitError> {
    let patient = node.gateway().patient("H.CANARY4711");
    node.gateway().ask::<Patient>(&caller(), patient, command).await
}

pub(crate) async fn observations(node: &Node) -> Option<u64> {
    match ask(node, Command::Read(Read::State)).await {
        Ok(Reply::State(state)) => Some(state.observations_total),
        _ => None,
    }
}

/// Writes a patient whose data contains `SECRETS`, and enough other data for the store to flush
/// sorted runs to disk.
pub(crate) async fn fill(node: &Node) {
    assert_eq!(take(node, &admission()).await, Disposition::Accepted);
    assert_eq!(take(node, &report("MSGCANARY2")).await, Disposition::Accepted);
    for number in 0..200_u32 {
        let raw = result(&format!("{}", number % 7), &format!("A{number}"), number % 60);
        assert_eq!(take(node, &raw).await, Disposition::Accepted);
    }
    // An invalid message, which is quarantined with its text.
    let broken = b"MSH|^~\\&|ADT|H|MEDULLA|H|20260601||ADT^A01^ADT_A01|MSGCANARY9|P|2.5.1\r\
        NK1|1|Kanarienvogel^Bert\r";
    let kept = take(node, broken).await;
    assert!(matches!(kept, Disposition::Quarantined { .. }), "{kept:?}");
}

#[tokio::test]
async fn no_file_contains_plaintext_patient_data_phi_1() {
    let world = World::new(41);
    let node = world.start().await.unwrap();
    fill(&node).await;
    assert_eq!(leaks(&world), Vec::<PathBuf>::new(), "while the node runs");
    node.stop().await;
    assert_eq!(leaks(&world), Vec::<PathBuf>::new());
    let node = world.start().await.unwrap();
    assert_eq!(observations(&node).await, Some(1), "the data is still readable");
    node.stop().await;
    let plain = node_app::NodeConfig::new(DATA);
    let refused = node_app::assemble(world.environment(), plain).await;
    assert_eq!(refused.err().map(|error| error.code()), Some(ErrorCode::KeysRefused));
}

#[tokio::test]
async fn erased_patient_is_gone_and_the_audit_log_verifies_key_1() {
    let world = World::new(42);
    let node = world.start().await.unwrap();
    fill(&node).await;
    node.stop().await;
    let before = world.fork(1);
    let node = world.start().await.unwrap();
    let erased = ask(&node, Command::Erase).await;
    assert!(matches!(erased, Ok(Reply::Done(_))), "{erased:?}");
    let again = ask(&node, Command::Erase).await.unwrap_err();
    assert_eq!(again.code(), ErrorCode::PatientUnknown);
    assert_eq!(observations(&node).await, None);
    // Resending the same messages has no effect. A new message creates a new record.
    assert_eq!(take(&node, &report("MSGCANARY2")).await, Disposition::Duplicate);
    assert_eq!(observations(&node).await, None);
    assert_eq!(take(&node, &report("MSGCANARY3")).await, Disposition::Accepted);
    assert_eq!(observations(&node).await, Some(1));
    node.stop().await;
    let report = world.check().await.unwrap();
    assert!(report.is_ok() && report.records() > 200, "{report:?}");

    // Combine a copy of the data from before the erasure with the current keys.
    for name in ["keyring", "root.key"] {
        let path = Path::new(DATA).join(name);
        let now = world.disk.contents(&path).unwrap();
        let file = before.disk.open(&path, schema_env::OpenMode::ReadWrite).unwrap();
        file.truncate(0).unwrap();
        file.write_at(0, &now).unwrap();
        file.sync_data().unwrap();
    }
    let node = before.start().await.unwrap();
    assert_eq!(observations(&node).await, None, "the data is unreadable");
    node.stop().await;
    assert!(before.check().await.unwrap().is_ok());
}

#[tokio::test]
async fn power_cut_during_erasure_leaves_the_patient_intact_or_gone_key_1() {
    let mut gone = 0;
    for after in 1..40 {
        let world = World::new(after);
        let node = world.start().await.unwrap();
        assert_eq!(take(&node, &report("MSGCANARY2")).await, Disposition::Accepted);
        world.disk.cut_power_after(after);
        let erased = ask(&node, Command::Erase).await;
        drop(node);
        world.disk.cut_power();
        world.disk.restart();
        let node = world.start().await.unwrap();
        let left = observations(&node).await;
        assert!(left == Some(1) || left.is_none(), "{after}: {left:?}");
        assert!(erased.is_err() || left.is_none(), "{after}: acknowledged and still there");
        gone += u32::from(left.is_none());
        node.stop().await;
    }
    assert!((2..39).contains(&gone), "{gone}");
}
