//! Sends every FHIR file of the public corpus through the router. Each is accepted or rejected with
//! a code, none causes a server error, and resending stores no duplicates.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use node_gateway::config::IngestLimits;
use serde_json::{Value, json};

use super::world::{Node, TREATS, bundle};

/// The number of resources in one batch, as a loader would send them.
const BATCH_ENTRIES: usize = 200;

#[expect(clippy::disallowed_methods, reason = "the corpus path is an environment variable")]
fn corpus() -> PathBuf {
    PathBuf::from(std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS is set"))
}

fn gunzip(path: &Path) -> Vec<u8> {
    let packed = std::fs::File::open(path).unwrap();
    let mut bytes = Vec::new();
    flate2::read::GzDecoder::new(packed).read_to_end(&mut bytes).unwrap();
    bytes
}

/// Returns the JSON documents in a file: the file itself, one per line, or the members of an
/// archive.
fn texts(path: &Path) -> Vec<Vec<u8>> {
    let name = path.display().to_string();
    if name.ends_with(".tar.gz") {
        let bytes = gunzip(path);
        let mut archive = tar::Archive::new(&bytes[..]);
        let mut found = Vec::new();
        for entry in archive.entries().unwrap() {
            let mut entry = entry.unwrap();
            let is_json = entry.path().unwrap().extension().is_some_and(|end| end == "json");
            let mut bytes = Vec::new();
            entry.read_to_end(&mut bytes).unwrap();
            found.extend(is_json.then_some(bytes));
        }
        return found;
    }
    if name.ends_with(".ndjson.gz") {
        let bytes = gunzip(path);
        let lines = bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        return lines.map(<[u8]>::to_vec).collect();
    }
    if name.ends_with(".json.gz") { vec![gunzip(path)] } else { vec![std::fs::read(path).unwrap()] }
}

fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    let mut entries: Vec<PathBuf> =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    entries.sort();
    for path in entries {
        let name = path.display().to_string();
        let wanted = [".json", ".json.gz", ".ndjson.gz", ".tar.gz"];
        if path.is_dir() {
            files(&path, found);
        } else if wanted.iter().any(|end| name.ends_with(end)) {
            found.push(path);
        }
    }
}

type Table = BTreeMap<String, usize>;

fn count(table: &mut Table, status: &str, outcome: &Value) {
    let diagnostics = outcome.pointer("/issue/0/diagnostics").and_then(Value::as_str);
    let row = match diagnostics {
        Some(text) => {
            // Remove digits such as array indexes, so that equal reasons are counted together.
            let plain: String = text.chars().filter(|c| !c.is_ascii_digit()).take(110).collect();
            let code = text.split([' ', ':']).next().unwrap_or_default();
            format!("{} {code} {plain}", &status[..3])
        }
        None => status[..3].to_owned(),
    };
    *table.entry(row).or_default() += 1;
}

/// Sends a document as a client would: bundles to the base URL, and other resources by id or,
/// without one, by type.
async fn send(node: &Node, text: &[u8], table: &mut Table) {
    let plain = text.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(text);
    let parsed: Value = serde_json::from_slice(plain).unwrap_or(Value::Null);
    let part = |name: &str| parsed[name].as_str().unwrap_or_default().to_owned();
    let (resource_type, id, kind) = (part("resourceType"), part("id"), part("type"));
    let is_processed = ["transaction", "batch", "collection"].contains(&kind.as_str());
    let (method, path) = match (resource_type.as_str(), id.as_str()) {
        ("Bundle", _) if is_processed => ("POST", "/fhir".to_owned()),
        ("", _) => ("POST", "/fhir".to_owned()),
        (_, "") => ("POST", format!("/fhir/{resource_type}")),
        (_, _) => ("PUT", format!("/fhir/{resource_type}/{id}")),
    };
    let Ok(_) = path.parse::<axum::http::Uri>() else {
        return count(table, "not sent", &Value::Null);
    };
    let answer = node.send(method, &path, TREATS, text.to_vec()).await;
    let entries = answer.list("/entry");
    if path != "/fhir" || entries.is_empty() {
        // A resource without an id is created again each time.
        let is_nameless = method == "POST" && answer.status == 201;
        let status = if is_nameless { "new" } else { answer.status.as_str() };
        return count(table, status, &answer.json);
    }
    for entry in entries {
        let status = entry.pointer("/response/status").and_then(Value::as_str).unwrap();
        count(table, status, &entry["response"]["outcome"]);
    }
}

async fn send_file(node: &Node, path: &Path, table: &mut Table) {
    let texts = texts(path);
    let is_loose = path.display().to_string().ends_with(".ndjson.gz")
        && !texts.first().is_some_and(|text| text.windows(8).any(|part| part == b"\"Bundle\""));
    if !is_loose {
        for text in texts {
            send(node, &text, table).await;
        }
        return;
    }
    for chunk in texts.chunks(BATCH_ENTRIES) {
        let entries: Vec<Value> = chunk
            .iter()
            .map(|text| {
                let resource: Value = serde_json::from_slice(text).unwrap();
                let part = |name: &str| resource[name].as_str().unwrap().to_owned();
                let url = format!("{}/{}", part("resourceType"), part("id"));
                json!({ "resource": resource, "request": { "method": "PUT", "url": url } })
            })
            .collect();
        let body = bundle("batch", &entries).to_string();
        send(node, body.as_bytes(), table).await;
    }
}

async fn load(node: &Node, files: &[PathBuf], shows: bool) -> Table {
    let mut all = Table::new();
    for path in files {
        let mut table = Table::new();
        send_file(node, path, &mut table).await;
        if shows {
            println!("{}", path.file_name().unwrap().display());
        }
        for (row, number) in table {
            if shows {
                println!("  {number:6} {row}");
            }
            *all.entry(row).or_default() += number;
        }
    }
    all
}

async fn twice(folders: &[&str]) {
    let corpus = corpus();
    for folder in folders {
        // The official examples are tagged as test data.
        let node =
            Node::with(IngestLimits { accepts_test_data: true, ..IngestLimits::default() }).await;
        let mut found = Vec::new();
        files(&corpus.join(folder), &mut found);
        // Load directory resources first, as loaders do, because they are referenced by identifier.
        found.sort_by_key(|path| !path.display().to_string().contains("Information"));
        let first = load(&node, &found, true).await;
        println!("{folder}: {first:#?}");
        assert!(first.keys().all(|row| !row.starts_with('5')), "nothing fails");
        let second = load(&node, &found, false).await;
        println!("{folder} again: {second:#?}");
        // The bundles in this folder create resources that have neither an id nor a UUID.
        let is_named = *folder != "fhir-negative";
        assert!(!is_named || !second.contains_key("201"), "no second copy");
        let verified = node.get("/api/v1/audit/verify").await.expect(200);
        assert_eq!(verified.at("/ok"), true);
    }
}

#[schema_testing::requires(corpus)]
#[tokio::test]
async fn synthea_and_examples_load_once() {
    twice(&["fhir-synthea", "fhir-r4-examples", "fhir-bulk", "devices-fhir"]).await;
}

#[schema_testing::requires(corpus)]
#[tokio::test]
async fn mimic_loads_once() {
    twice(&["fhir-mimic-demo"]).await;
}

#[schema_testing::requires(corpus)]
#[tokio::test]
async fn invalid_resources_are_rejected_with_codes() {
    twice(&["fhir-negative", "fhir-eob", "fhir-measure-patients"]).await;
}
