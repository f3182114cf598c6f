//! Checks the conversion result and acknowledgement of each file in the public corpus at
//! `MEDULLA_CORPUS`.

use std::fs;
use std::path::PathBuf;

use schema_conversion::Part;
use serde_json::Value;

use crate::{errors, reading};

#[expect(clippy::disallowed_methods, reason = "an environment variable locates the corpus")]
pub(crate) fn corpus() -> PathBuf {
    let root = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS should be set");
    PathBuf::from(root).join("x12")
}

/// Returns every corpus file with its relative path.
pub(crate) fn files() -> Vec<(String, Vec<u8>)> {
    let corpus = corpus();
    let (mut folders, mut found) = (vec![corpus.clone()], Vec::new());
    while let Some(folder) = folders.pop() {
        for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            let name = path.strip_prefix(&corpus).unwrap().to_string_lossy().into_owned();
            found.push((name, fs::read(&path).unwrap()));
        }
    }
    found.sort();
    found
}

/// Summarises a part as its main resource and amounts.
fn summary(part: &Part) -> String {
    if let Some(left) = part.left.first() {
        return format!("left out {} at {}", left.code, left.place);
    }
    let answer = part.drafts.iter().rfind(|draft| draft.resource_type() == "ClaimResponse");
    let is_status = part.drafts.last().unwrap().resource_type() == "Task";
    let main = answer.filter(|_| is_status).or(part.drafts.last()).unwrap();
    let resource = main.resource.expose();
    let text = |pointer: &str| match resource.pointer(pointer) {
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
        None => "-".to_owned(),
    };
    let kind = text("/resourceType");
    let pointers: &[&str] = match kind.as_str() {
        "Claim" => &["/identifier/0/value", "/total/value"],
        "ExplanationOfBenefit" => {
            &["/identifier/1/value", "/total/0/amount/value", "/total/2/amount/value"]
        }
        "PaymentReconciliation" => &["/outcome", "/paymentAmount/value"],
        "ClaimResponse" => &["/outcome", "/request/identifier/value"],
        "Coverage" => &["/status", "/type/coding/0/code", "/subscriberId"],
        "CoverageEligibilityRequest" => &["/identifier/0/value", "/item/0/category/coding/0/code"],
        "CoverageEligibilityResponse" => &["/outcome", "/insurance/0/inforce"],
        _ => &["/status", "/identifier/0/value"],
    };
    let values: Vec<String> = pointers.iter().map(|pointer| text(pointer)).collect();
    format!("{kind} {}", values.join(" "))
}

#[schema_testing::requires(corpus)]
#[test]
fn every_file_converts_to_the_expected_summary() {
    let mut found = String::new();
    for (name, bytes) in files() {
        let parts = schema_x12::read(&bytes, &reading()).unwrap();
        let wrong: Vec<String> = parts.iter().flat_map(errors).collect();
        assert_eq!(wrong, [""; 0], "{name}");
        let answers = schema_x12::acknowledge(&bytes, &reading(), 1).unwrap();
        let verdicts: Vec<String> =
            answers.iter().map(|answer| format!("{:?}", answer.verdict)).collect();
        found += &format!("{name}: {}\n", verdicts.join(" "));
        for part in &parts {
            found += &format!("  {}\n", summary(part));
        }
    }
    let expected = include_str!("corpus.txt");
    for (line, expected) in found.lines().zip(expected.lines()) {
        assert_eq!(line, expected);
    }
    assert_eq!(found.lines().count(), expected.lines().count());
}

#[schema_testing::requires(corpus)]
#[test]
fn part_can_be_reparsed_from_its_own_bytes() {
    for (name, bytes) in files() {
        for part in schema_x12::read(&bytes, &reading()).unwrap() {
            let again = schema_x12::read(part.bytes.expose(), &reading()).unwrap();
            let plain = |part: &Part| -> Vec<Value> {
                part.drafts.iter().map(|draft| draft.resource.expose().clone()).collect()
            };
            let again: Vec<Vec<Value>> = again.iter().map(plain).collect();
            assert!(again.contains(&plain(&part)), "{name} {}", part.place);
            let others = again.len() - 1;
            // A single claim payment also yields the overall payment, with the details that are
            // available.
            assert!(others == 0 || (others == 1 && name.contains("835")), "{name}");
        }
    }
}

#[schema_testing::requires(corpus)]
#[test]
fn acknowledgement_matches_the_one_in_the_corpus() {
    let read = |requested: &str| files().into_iter().find(|(name, _)| name == requested);
    let (_, sent) = read("pyx12/834_ls_le_ls.txt").unwrap();
    let (_, expected) = read("pyx12/834_ls_le_ls_5010.999.txt").unwrap();
    let own = schema_x12::acknowledge(&sent, &reading(), 1).unwrap();
    let ack_lines = |text: &str| -> Vec<String> {
        let lines = text.lines().map(str::to_owned);
        lines.filter(|line| line.starts_with("AK") || line.starts_with("IK")).collect()
    };
    assert_eq!(ack_lines(own[0].text.expose()), ack_lines(&String::from_utf8(expected).unwrap()));
}
