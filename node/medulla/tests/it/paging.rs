//! Tests notifications to a site's paging system: they follow the ward's call list, are retried
//! with the same idempotency key after a failure, and are recorded on the alert.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::process::{Command, Stdio};

use serde_json::Value;

use super::{ADMISSION, Served, last_json, medulla};

const LACTATE: &str = "MSH|^~\\&|LAB|F1|||20260102040000+0000||ORU^R01|2|P|2.5.1\r\
    PID|1||77^^^F1^MR\rOBR|1|||V|||20260102040000+0000\r\
    OBX|1|NM|2524-7^Lactate^LN||6.2|mmol/L|||||F|||20260102040000+0000\r";

/// Accepts one notification and responds with `status`. Returns its idempotency key and body.
fn call(pager: &TcpListener, status: &str) -> (String, Value) {
    let (stream, _) = pager.accept().unwrap();
    let mut reader = BufReader::new(stream);
    let (mut name, mut length) = (String::new(), 0);
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).unwrap();
        match line.trim_end().split_once(": ") {
            Some(("Idempotency-Key", value)) => name = value.to_owned(),
            Some(("Content-Length", value)) => length = value.parse().unwrap(),
            Some(_) => {}
            None if line.trim_end().is_empty() => break,
            None => assert_eq!(line.trim_end(), "POST /calls HTTP/1.1"),
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).unwrap();
    let answer = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n");
    reader.into_inner().write_all(answer.as_bytes()).unwrap();
    (name, serde_json::from_slice(&body).unwrap())
}

#[test]
fn paging_system_receives_the_recipient_to_call() {
    let folder = tempfile::tempdir().unwrap();
    let pager = TcpListener::bind("127.0.0.1:0").unwrap();
    let paging = format!("[paging]\nurl = \"http://{}/calls\"\n", pager.local_addr().unwrap());
    std::fs::write(folder.path().join("node.toml"), paging).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_medulla"));
    command
        .args(["serve", "--insecure-dev", "--mllp", "127.0.0.1:0", "--http", "127.0.0.1:0"])
        .args(["--log", "error", "--config"])
        .arg(folder.path().join("node.toml"))
        .arg("--data")
        .arg(folder.path().join("node"))
        .stderr(Stdio::null());
    let node = Served::run(command);
    let set = medulla(&["alert", "set-call-list", "F1", "0=pager:Sister", "--to", &node.http]);
    assert_eq!(set.status.code(), Some(0));
    let file = folder.path().join("a.hl7");
    std::fs::write(&file, format!("{ADMISSION}{LACTATE}")).unwrap();
    let sent = ["ingest", file.to_str().unwrap(), "--to", &format!("mllp://{}", node.mllp)];
    assert_eq!(medulla(&sent).status.code(), Some(0));

    let calls = ["503 Busy", "200 OK"].map(|status| call(&pager, status));
    let names: BTreeSet<&String> = calls.iter().map(|(name, _)| name).collect();
    assert_eq!(names.len(), 1, "the same call is retried");
    let (_, payload) = &calls[1];
    assert_eq!(
        (&payload["whom"], &payload["condition"]),
        (&"Sister".into(), &"critical-lactate".into())
    );
    assert!(!payload.to_string().contains("Fontaine"), "no patient is identified (PHI-1)");

    let list = ["alert", "list", "--json", "--to", &node.http];
    let mut lists = (0..10_000).map(|_| last_json(&medulla(&list)));
    let delivered = |list: &Value| list["alerts"][0]["calls"][0]["outcome"] == "delivered";
    assert!(lists.any(|list| delivered(&list)));
}
