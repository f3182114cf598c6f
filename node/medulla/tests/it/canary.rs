//! PHI-1 on the program that users run: somebody who cannot be mistaken goes through every
//! gateway, in good input and in broken; then everything that a node leaves behind is searched.

mod collector;
mod lake;
mod scan;
mod ways;

use std::fs::File;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Command;

use collector::Collector;
use scan::{hits_in, hits_under};

use crate::{Served, last_json, medulla, text};

/// Stands in every text about the person: number, name, street, note, device, message.
pub(crate) const CANARY: &str = "ZZCANARY";
/// When the person was born and how to call.
pub(crate) const BORN: &str = "1961-05-04";
pub(crate) const BORN_HL7: &str = "196105040317";
pub(crate) const PHONE: &str = "41790004711";
pub(crate) const SECRETS: [&str; 4] = [CANARY, BORN, BORN_HL7, PHONE];

/// Everything is logged and traced, and the shell allows core files of any size.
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
fn nothing_that_a_node_leaves_behind_tells_of_a_patient_phi_1() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let collector = Collector::start();
    let node = start(folder, &collector);
    ways::good(&node);
    ways::broken(&node);

    let metrics = ways::get(&node, "/metrics");
    assert!(metrics.body.contains("medulla_http_requests_total"), "{}", metrics.body);
    assert_eq!(hits_in(metrics.body.as_bytes()), Vec::<&str>::new(), "metrics");
    let remote = ["--purpose", "TREAT", "--to", &node.http, "--json"];
    let shown = medulla(&[&["patient", "show", "ZZCANARY1"][..], &remote].concat());
    assert!(text(&shown.stdout).contains("ZZCANARY family"), "{}", text(&shown.stderr));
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
    // The log, the data directory and the backup.
    assert_eq!(hits_under(folder), Vec::<String>::new());
}
