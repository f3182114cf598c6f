//! Tests the `/metrics` page of a cluster node: every metric has a description, and the Grafana
//! dashboards and alert rules use only metrics that exist. `.ci/run` uses promtool to check that
//! Prometheus can parse the page and the rules.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use super::{ADMISSION, Served, medulla, text};

/// A store process that is killed when it is dropped.
struct Store(Child, String);

impl Store {
    fn start(folder: &Path) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_medulla"));
        command.args(["store", "--listen", "127.0.0.1:0", "--data"]).arg(folder.join("store"));
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let address = line.trim().strip_prefix("listening store=").unwrap().to_owned();
        Self(child, address)
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Starts a node with every feature that has metrics: a cluster, a remote store, RPC and an audit
/// repository.
fn node(folder: &Path, store: &Store, repository: &TcpListener) -> Served {
    let certificates = folder.join("certificates");
    let made = medulla(&["cert", "dev", "--out", certificates.to_str().unwrap()]);
    assert!(made.status.success(), "{}", text(&made.stderr));
    let feed = format!(
        "[audit_feed]\naddress = \"{}\"\nauthorities = \"{}\"\n",
        repository.local_addr().unwrap(),
        certificates.join("authority.pem").display()
    );
    std::fs::write(folder.join("node.toml"), feed).unwrap();
    let free = || TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let mut command = Command::new(env!("CARGO_BIN_EXE_medulla"));
    command
        .args(["serve", "--insecure-dev", "--form", "--log", "warn"])
        .args(["--mllp", "127.0.0.1:0", "--http", "127.0.0.1:0", "--rpc", "127.0.0.1:0"])
        .args(["--peer", &free(), "--raft", &free()])
        .args(["--store", &format!("tcp://{}", store.1)])
        .arg("--config")
        .arg(folder.join("node.toml"))
        .arg("--data")
        .arg(folder.join("node"))
        .stderr(Stdio::null());
    Served::run(command)
}

fn page(node: &Served) -> String {
    let address = node.http.trim_start_matches("http://");
    let mut stream = TcpStream::connect(address).unwrap();
    let request = format!("GET /metrics HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).unwrap();
    text(&answer)
}

const VITALS: &str = "MSH|^~\\&|M|F1|||20260102040000+0000||ORU^R01|2|P|2.5.1\r\
    PID|1||77^^^F1^MR\rOBR|1|||V|||20260102040000+0000\r\
    OBX|1|NM|8480-6^Systolic blood pressure^LN||60|mm[Hg]|||||F|||20260102040000+0000\r";

/// Returns the words in `text` that look like metric names.
fn asked_for(text: &str) -> BTreeSet<&str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    let is_name = |word: &&str| word.starts_with("medulla_") || word.starts_with("process_");
    words.filter(is_name).collect()
}

#[test]
fn dashboards_and_rules_use_only_exported_metrics() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::start(folder.path());
    let repository = TcpListener::bind("127.0.0.1:0").unwrap();
    let node = node(folder.path(), &store, &repository);
    let file = folder.path().join("a.hl7");
    std::fs::write(&file, format!("{ADMISSION}{VITALS}")).unwrap();
    let sent = ["ingest", file.to_str().unwrap(), "--to", &format!("mllp://{}", node.mllp)];
    assert_eq!(medulla(&sent).status.code(), Some(0));
    let queried = medulla(&["patient", "show", "77", "--purpose", "TREAT", "--to", &node.http]);
    assert_eq!(queried.status.code(), Some(0), "{}", text(&queried.stderr));

    // A cluster node accepts messages shortly before its lease is confirmed, so poll until it
    // reports that it is ready.
    let mut pages = (0..10_000).map(|_| page(&node));
    let page = pages.find(|page| page.contains("\nmedulla_ready 1\n")).unwrap();
    assert!(!page.contains("Not described"), "{page}");
    assert!(!page.contains("Fontaine") && !page.contains("patients/77"), "PHI-1");
    for wanted in [
        "medulla_http_request_duration_seconds_count{route=\"/api/v1/patients/{id}\",\
         method=\"GET\",status=\"2xx\"} 1",
        "medulla_mllp_answer_duration_seconds_count 2",
        "medulla_quarantine_waiting 0",
        "medulla_alerts_open_patients 1",
        "medulla_ready 1",
    ] {
        assert!(page.lines().any(|line| line == wanted), "{wanted}\n{page}");
    }
    let samples = page.lines().filter(|line| !line.starts_with('#'));
    let exported: BTreeSet<&str> =
        samples.filter_map(|line| line.split(['{', ' ']).next()).collect();
    let metrics = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/metrics");
    for name in ["rules.yml", "cluster.json", "patients-and-messages.json"] {
        let file = std::fs::read_to_string(metrics.join(name)).unwrap();
        let queried = asked_for(&file);
        assert!(queried.len() > 10, "{name} queries {queried:?}");
        // Only nodes with outbound receivers export outbound metrics.
        let is_exported = |name: &&&str| !name.starts_with("medulla_outbound_");
        let missing: Vec<_> = queried.difference(&exported).filter(is_exported).collect();
        assert!(missing.is_empty(), "{name} queries {missing:?}, which no node exports");
    }
}
