//! Tests live console pages: values update automatically, and viewing a patient creates one audit
//! record however often the page is refreshed by the server (AUD-1).

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::Value;

use crate::{Served, medulla, text};

const ADMISSION: &str = "MSH|^~\\&|ADT|NORTH|||20260102080000||ADT^A01|1|P|2.5.1\r\
    PID|1||4711^^^NORTH^MR||Brook^Ada||19751210|F\rPV1|1|I|ICU1^1^2^NORTH\r";
const VITALS: &str = "MSH|^~\\&|MONITOR|NORTH|||20260102080100||ORU^R01|2|P|2.5.1\r\
    PID|1||4711^^^NORTH^MR\rOBR|1|||VITALS|||20260102080100\r\
    OBX|1|NM|8867-4^Heart rate^LN||141|/min|||||F|||20260102080100\r";

/// The read timeout, which makes an idle stream fail the test instead of blocking it.
const SILENCE: Duration = Duration::from_secs(60);

fn ask(node: &Served, path: &str) -> TcpStream {
    let address = node.http.strip_prefix("http://").unwrap();
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(SILENCE)).unwrap();
    let head = "x-medulla-purpose: HOPERAT\r\nx-medulla-principal: officer\r\n";
    write!(stream, "GET {path} HTTP/1.1\r\nhost: {address}\r\n{head}connection: close\r\n\r\n")
        .unwrap();
    stream
}

fn body(node: &Served, path: &str) -> String {
    let mut answer = Vec::new();
    ask(node, path).read_to_end(&mut answer).unwrap();
    let answer = text(&answer);
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    answer.split_once("\r\n\r\n").unwrap().1.to_owned()
}

fn send(node: &Served, folder: &std::path::Path, message: &str) {
    let file = folder.join("message.hl7");
    std::fs::write(&file, message).unwrap();
    let sent =
        medulla(&["ingest", file.to_str().unwrap(), "--to", &format!("mllp://{}", node.mllp)]);
    assert_eq!(sent.status.code(), Some(0), "{}", text(&sent.stderr));
}

/// Counts the console user's audit records for the patient.
fn looks(node: &Served) -> usize {
    let path = "/api/v1/audit/records?user=dev:anonymous&patient=NORTH.4711&limit=500";
    let response: Value = serde_json::from_str(&body(node, path)).unwrap();
    let records = response["records"].as_array().unwrap();
    records.iter().filter(|record| record["entity"] == "patient/NORTH.4711").count()
}

#[test]
fn open_chart_updates_live_and_is_audited_as_one_access() {
    let folder = tempfile::tempdir().unwrap();
    let node = Served::start(&folder.path().join("data"));
    send(&node, folder.path(), ADMISSION);
    let before = looks(&node);
    let chart = body(&node, "/console/patient/NORTH.4711");
    let (_, rest) = chart.split_once("data-view=\"").unwrap();
    let view = rest.split('"').next().unwrap();
    assert_eq!(looks(&node), before + 1, "a page's requests are one access");

    let at = format!("/console/live?at=/console/patient/NORTH.4711&view={view}");
    let mut lines = BufReader::new(ask(&node, &at)).lines().map(Result::unwrap);
    let first = lines.find(|line| line.starts_with("data: {")).unwrap();
    assert!(!first.contains("141"), "{first}");
    send(&node, folder.path(), VITALS);
    assert!(lines.any(|line| line.starts_with("data: {") && line.contains("141")));
    assert_eq!(looks(&node), before + 1, "the page is still the same access");
    body(&node, "/console/patient/NORTH.4711");
    assert_eq!(looks(&node), before + 2, "reopening is a new access");
}
