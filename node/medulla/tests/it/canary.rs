//! Tests PHI-1 on the `medulla` binary. A canary patient with unique values is sent through every
//! gateway, in valid and malformed input. All of the node's output is then searched for those
//! values.

mod collector;
mod gateways;
mod lake;
mod scan;

use std::fs::File;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Command;

use collector::Collector;
use scan::{hits_in, hits_under};

use crate::{Served, last_json, medulla, text};

/// A marker in every text field of the canary patient: identifier, name, street, note, device and
/// message.
pub(crate) const CANARY: &str = "ZZCANARY";
/// The canary patient's birth date and phone number.
pub(crate) const BORN: &str = "1961-05-04";
pub(crate) const BORN_HL7: &str = "196105040317";
pub(crate) const PHONE: &str = "41790004711";
pub(crate) const SECRETS: [&str; 4] = [CANARY, BORN, BORN_HL7, PHONE];

/// Starts a node with full logging and tracing and no limit on core file size.
fn start(folder: &Path, collector: &Collector) -> Served {
    let log = File::create(folder.join("log")).unwrap();
    let mut command = Command::new("sh");
    command
        .args(["-c", "ulimit -c unlimited; exec \"$0\" \"$@\"", env!("CARGO_BIN_EXE_medulla")])
        .args(["serve", "--insecure-dev", "--log", "trace", "--data", "data"])
        .args(["--mllp", "127.0.0.1:0", "--http", "127.0.0.1:0", "--rpc", "127.0.0.1:0"])
        .args(["--otlp", &collector.url, "--traces-per-million", "1000000"])
        .current_dir(folder)
        .stderr(log);
    Served::run(command)
}

#[test]
fn node_output_contains_no_patient_data_phi_1() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let collector = Collector::start();
    let node = start(folder, &collector);
    gateways::good(&node);
    gateways::broken(&node);

    let metrics = gateways::get(&node, "/metrics");
    assert!(metrics.body.contains("medulla_http_requests_total"), "{}", metrics.body);
    assert_eq!(hits_in(metrics.body.as_bytes()), Vec::<&str>::new(), "metrics");
    let remote = ["--purpose", "TREAT", "--to", &node.http, "--json"];
    let printed = medulla(&[&["patient", "show", "ZZCANARY1"][..], &remote].concat());
    assert!(text(&printed.stdout).contains("ZZCANARY family"), "{}", text(&printed.stderr));
    let copy = folder.join("copy");
    let (data, copy) = (folder.join("data"), copy.to_str().unwrap());
    let saved = medulla(&["backup", "--data", data.to_str().unwrap(), "--out", copy, "--json"]);
    assert_eq!(last_json(&saved)["ok"], true, "{}", text(&saved.stderr));

    let traces = collector.received_after(&["mllp.message", "http.request", "rpc.call"]);
    assert_eq!(hits_in(&traces), Vec::<&str>::new(), "traces");
    lake::wait_for_refused_purpose(&data.join("lake"));
    let ended = node.signal("ABRT");
    assert_eq!((ended.signal(), ended.core_dumped()), (Some(6), false), "no core file");
    let log = std::fs::read_to_string(folder.join("log")).unwrap();
    assert!(log.contains(" TRACE "), "everything was logged: {log}");
    assert_eq!(lake::hits(&data.join("lake")), Vec::<String>::new());
    lake::remove_what_is_about_people(&data.join("lake"));
    // Search the log, the data directory and the backup.
    assert_eq!(hits_under(folder), Vec::<String>::new());
}
