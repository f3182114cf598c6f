//! Expected outcome of every HL7 v2 file in the public corpus. A table lists the resources that
//! each accepted file produces, and the reason and location for each rejection.

use std::collections::BTreeMap;

use node_hl7::message::{Disposition, receive_file};

use crate::mllp::corpus::{corpus, files, made};
use crate::mllp::world::{World, person};

/// Path of the table. Its columns are the file, the dispositions of its messages, and the
/// resources.
const EXPECTED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/mllp/expected.tsv");

#[schema_testing::requires(corpus)]
#[tokio::test]
async fn every_file_has_its_expected_result() {
    let corpus = corpus();
    let expected = std::fs::read_to_string(EXPECTED).unwrap();
    let mut all = Vec::new();
    files(&corpus.join("hl7v2"), &mut all);
    let root = format!("{}/", corpus.join("hl7v2").display());
    let mut table = String::new();
    for (name, bytes) in all {
        let world = World::new().await;
        let mut results = BTreeMap::<String, usize>::new();
        for received in receive_file(&world.gateway, &person(), &bytes).await {
            let result = match received.disposition {
                Disposition::Accepted => "taken".to_owned(),
                Disposition::Duplicate => "repeated".to_owned(),
                Disposition::Quarantined { code, .. } => format!("refused {code}"),
                Disposition::Refused { code } => format!("failed {code}"),
            };
            *results.entry(result).or_default() += 1;
        }
        for kept in world.quarantined().await {
            let key = format!("refused {}", kept.code);
            let count = results.remove(&key);
            let place = if kept.location.is_empty() { "message" } else { &kept.location };
            let is_part = kept.reason.starts_with("taken without");
            let how = if is_part { "without" } else { "refused" };
            *results.entry(format!("{how} {} at {place}", kept.code)).or_default() += 1;
            results.extend(count.filter(|count| *count > 1).map(|count| (key, count - 1)));
        }
        let counted = |(what, count): (&String, &usize)| match *count {
            1 => what.clone(),
            count => format!("{what} x{count}"),
        };
        let results: Vec<String> = results.iter().map(counted).collect();
        let resources: Vec<String> = made(&world).await.iter().map(counted).collect();
        world.stop().await;
        let name = name.strip_prefix(&root).unwrap_or(&name);
        table.push_str(&format!("{name}\t{}\t{}\n", results.join("; "), resources.join(", ")));
    }
    let differing: Vec<&str> =
        table.lines().filter(|line| !expected.lines().any(|known| known == *line)).collect();
    assert!(differing.is_empty(), "not as in expected.tsv:\n{}", differing.join("\n"));
    assert_eq!(table.lines().count(), expected.lines().count(), "files are missing");
}
