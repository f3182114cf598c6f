//! Sends every HL7 v2 file of the public corpus through the gateway. Each message is accepted or
//! quarantined, and resending it changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use actors_runtime::query;
use node_hl7::message::{Disposition, receive_file};
use schema_fhir_r4::validate::{Severity, Validation, validate};
use schema_wire::journal::StoredBody;
use serde_json::Value;

use crate::mllp::world::{World, person};

#[expect(clippy::disallowed_methods, reason = "the corpus path is an environment variable")]
pub(crate) fn corpus() -> PathBuf {
    PathBuf::from(std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS is set"))
}

fn gunzip(path: &Path) -> Vec<u8> {
    let packed = std::fs::File::open(path).unwrap();
    let mut bytes = Vec::new();
    flate2::read::GzDecoder::new(packed).read_to_end(&mut bytes).unwrap();
    bytes
}

/// Collects the name and content of every file under `folder`, sorted by name. Archives are
/// unpacked.
pub(crate) fn files(folder: &Path, found: &mut Vec<(String, Vec<u8>)>) {
    let mut entries: Vec<PathBuf> =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    entries.sort();
    for path in entries {
        let name = path.display().to_string();
        if path.is_dir() {
            files(&path, found);
        } else if name.ends_with(".tar.gz") {
            let bytes = gunzip(&path);
            let mut archive = tar::Archive::new(&bytes[..]);
            for entry in archive.entries().unwrap() {
                let (mut entry, mut bytes) = (entry.unwrap(), Vec::new());
                entry.read_to_end(&mut bytes).unwrap();
                found.push((format!("{name}/{}", entry.path().unwrap().display()), bytes));
            }
        } else if name.ends_with(".hl7.gz") {
            found.push((name, gunzip(&path)));
        } else if !name.ends_with(".tsv") && !name.ends_with(".gz") {
            found.push((name, std::fs::read(&path).unwrap()));
        }
    }
    found.retain(|(_, bytes)| !bytes.is_empty());
}

/// Sends all files and returns the number of messages per disposition.
async fn send_all(world: &World, files: &[(String, Vec<u8>)]) -> BTreeMap<String, usize> {
    let mut table = BTreeMap::new();
    for (_, bytes) in files {
        for received in receive_file(&world.gateway, &person(), bytes).await {
            let row = match received.disposition {
                Disposition::Accepted => "accepted".to_owned(),
                Disposition::Duplicate => "duplicate".to_owned(),
                Disposition::Quarantined { code, .. } => format!("quarantined {code}"),
                Disposition::Refused { code } => format!("failed {code}"),
            };
            *table.entry(row).or_default() += 1;
        }
    }
    table
}

#[schema_testing::requires(corpus)]
#[tokio::test]
async fn every_corpus_message_is_accepted_or_quarantined() {
    let corpus = corpus();
    for folder in ["hl7v2", "adt-stream"] {
        let mut all = Vec::new();
        files(&corpus.join(folder), &mut all);
        let world = World::new().await;
        let first = send_all(&world, &all).await;
        println!("{folder}: {} files, {first:#?}", all.len());
        let mut reasons = BTreeMap::<String, usize>::new();
        for kept in world.quarantined().await {
            let place = kept.location.split('[').next().unwrap_or_default();
            let row = format!("{} {place}: {}", kept.code, kept.reason);
            *reasons.entry(row).or_default() += 1;
        }
        println!("distinct in quarantine: {reasons:#?}");
        assert!(first["accepted"] > 50, "{folder}");
        assert!(first.keys().all(|row| !row.starts_with("failed")), "{folder}: {first:?}");
        let second = send_all(&world, &all).await;
        // The samples reuse record numbers, so a message that conflicted at first can match after
        // later updates and merges.
        let count = |table: &BTreeMap<String, usize>, row| table.get(row).copied().unwrap_or(0);
        let conflicts = [&first, &second].map(|table| count(table, "quarantined MED-PAT-008"));
        let matched = count(&second, "accepted");
        assert_eq!(matched + conflicts[1], conflicts[0], "{folder}: nothing else is new");
        let quarantined = |table: &BTreeMap<String, usize>| -> usize {
            table.iter().filter(|(row, _)| row.starts_with("quarantined")).map(|(_, n)| n).sum()
        };
        assert_eq!(quarantined(&first), quarantined(&second) + matched, "{folder}");
        let (made, problems) = problems(&world).await;
        println!("{folder}: resources {made:#?}");
        assert!(made.get("Encounter").is_some_and(|count| *count > 10), "{folder}");
        assert!(problems.is_empty(), "{folder}: {problems:#?}");
        world.verify_audit().await;
    }
}

/// Returns the number of resources of each type.
pub(crate) async fn made(world: &World) -> BTreeMap<String, usize> {
    let (made, problems) = problems(world).await;
    assert!(problems.is_empty(), "{problems:#?}");
    made.into_iter().map(|(kind, count)| (kind.to_owned(), count)).collect()
}

/// Returns the number of resources converted from messages, and their FHIR validation issues.
async fn problems(world: &World) -> (BTreeMap<&'static str, usize>, BTreeMap<String, usize>) {
    const MADE: [&str; 22] = [
        "Account",
        "AllergyIntolerance",
        "Appointment",
        "ChargeItem",
        "Communication",
        "Condition",
        "Coverage",
        "DiagnosticReport",
        "DocumentReference",
        "Encounter",
        "Goal",
        "Immunization",
        "Location",
        "MedicationAdministration",
        "MedicationDispense",
        "MedicationRequest",
        "Organization",
        "Practitioner",
        "Procedure",
        "RelatedPerson",
        "ServiceRequest",
        "Specimen",
    ];
    let (mut made, mut problems) = (BTreeMap::new(), BTreeMap::new());
    let gateway = &world.gateway;
    for kind in MADE {
        let (mut owners, mut after) = (BTreeSet::new(), None);
        loop {
            let snapshot = gateway.runtime.snapshot().await.unwrap();
            let page = query::resources_of_type(&*snapshot, &gateway.tenant, kind, after, 1_000);
            let page = page.await.unwrap();
            owners.extend(page.entities);
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        for owner in owners {
            let snapshot = gateway.runtime.snapshot().await.unwrap();
            for stored in query::resources_of_entity(&*snapshot, &owner, kind).await.unwrap() {
                let StoredBody::Json(body) = stored.body else { continue };
                let body: Value = serde_json::from_slice(body.expose()).unwrap();
                *made.entry(kind).or_default() += 1;
                for issue in validate(&body, &Validation::default()) {
                    if issue.severity == Severity::Error {
                        let place = issue.expression.split('[').next().unwrap_or_default();
                        *problems.entry(format!("{place}: {}", issue.words)).or_default() += 1;
                    }
                }
            }
        }
    }
    (made, problems)
}
