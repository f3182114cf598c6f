//! Sends the canary patient through every gateway: HL7 v2 over MLLP, FHIR, the HTTP API with its
//! devices and queries, and the actor RPC API. Errors for malformed input must not quote the input.

use std::io::{Read, Write};
use std::net::TcpStream;

use node_client::{Client, ClientConfig, NewObservation};
use serde_json::{Value, json};

use super::scan::hits_in;
use super::{BORN, BORN_HL7, PHONE};
use crate::{Served, medulla, text};

const FHIR: &str = "application/fhir+json";
const JSON: &str = "application/json";
const AT: &str = "2026-06-01T10:00:00Z";

pub(super) struct Answer {
    status: u16,
    pub(super) body: String,
}

pub(super) fn get(node: &Served, path: &str) -> Answer {
    ask(node, "GET", path, &[], "")
}

/// Sends one HTTP request on a new connection.
fn ask(node: &Served, method: &str, path: &str, headers: &[&str], body: &str) -> Answer {
    let address = node.http.trim_start_matches("http://");
    let headers: String = headers.iter().map(|header| format!("{header}\r\n")).collect();
    let length = body.len();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n{headers}\
         content-length: {length}\r\n\r\n{body}"
    );
    let answer = exchange(address, request.as_bytes());
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or((&answer, ""));
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    Answer { status: status.unwrap_or(0), body: body.to_owned() }
}

/// Sends bytes and reads until the node closes the connection.
fn exchange(address: &str, bytes: &[u8]) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    let mut answer = Vec::new();
    // After an early rejection the connection may already be closed. Use the bytes read so far.
    let _refused = stream.write_all(bytes).and_then(|()| stream.read_to_end(&mut answer));
    text(&answer)
}

/// Sends one message in an MLLP frame and returns the ACK.
fn send(node: &Served, message: &str) -> String {
    let mut stream = TcpStream::connect(&node.mllp).unwrap();
    stream.write_all(format!("\x0b{message}\x1c\r").as_bytes()).unwrap();
    let (mut answer, mut byte) = (Vec::new(), [0]);
    while !answer.ends_with(b"\x1c\r") && stream.read(&mut byte).unwrap() == 1 {
        answer.push(byte[0]);
    }
    text(&answer)
}

fn hl7(kind: &str, name: &str, rest: &str) -> String {
    format!(
        "MSH|^~\\&|ADT|H|MEDULLA|H|20260601||{kind}|{name}|P|2.5.1\rEVN|A01|20260601100000\r\
         PID|1||ZZCANARY1^^^H^MR||ZZCANARY family^ZZCANARY given||{BORN_HL7}|F|||\
         ZZCANARY street 7^^Bern||{PHONE}\r{rest}"
    )
}

fn patient() -> Value {
    json!({
        "resourceType": "Patient", "id": "ZZCANARY2", "birthDate": BORN,
        "identifier": [{"system": "urn:ids", "value": "ZZCANARY2"}],
        "name": [{"family": "ZZCANARY family"}], "telecom": [{"system": "phone", "value": PHONE}],
        "text": {"status": "generated", "div": "<div>ZZCANARY note</div>"},
    })
}

fn heart_rate() -> Value {
    json!({
        "resourceType": "Observation", "status": "final", "effectiveDateTime": AT,
        "code": {"coding": [{"system": "http://loinc.org", "code": "8867-4"}]},
        "valueQuantity": {"value": 190, "system": "http://unitsofmeasure.org", "code": "/min"},
        "note": [{"text": "ZZCANARY note"}],
    })
}

fn of_patient(mut observation: Value) -> Value {
    observation["subject"] = json!({"reference": "Patient/ZZCANARY2"});
    observation
}

/// Sends valid input, all of which must be accepted.
pub(super) fn good(node: &Served) {
    let stay = "PV1|1|I|W1^R1^B1^H||||ZZCANARY doctor||||||||||||ZZCANARY3\r";
    let result = "OBR|1|||X^Note^L|||202606011000\r\
        OBX|1|TX|X^Note^L||ZZCANARY text|||||F|||202606011001\r\
        OBX|2|NM|2823-3^Potassium^LN||7.9|mmol/L^^UCUM|||||F|||202606011001\r";
    for message in
        [hl7("ADT^A01^ADT_A01", "ZZCANARY4", stay), hl7("ORU^R01^ORU_R01", "ZZCANARY5", result)]
    {
        let answer = send(node, &message);
        assert!(answer.contains("MSA|AA|"), "{answer}");
    }
    let bundle = json!({"resourceType": "Bundle", "type": "transaction", "entry": [{
        "resource": of_patient(heart_rate()),
        "request": {"method": "POST", "url": "Observation", "ifNoneExist": "identifier=ZZCANARY6"},
    }]});
    let batch = json!({
        "sequence": 1, "device_time": AT, "stored_and_forwarded": true,
        "observations": [heart_rate()],
    });
    let associated = json!({"patient": "ZZCANARY2"});
    let query = json!({"query": "key = 'ZZCANARY2'"});
    let posts = [
        (("PUT", "/fhir/Patient/ZZCANARY2"), FHIR, patient()),
        (("POST", "/fhir/Observation"), FHIR, of_patient(heart_rate())),
        (("POST", "/fhir"), FHIR, bundle),
        (("POST", "/api/v1/devices/ZZCANARY7/associate"), JSON, associated),
        (("POST", "/api/v1/devices/ZZCANARY7/samples"), JSON, batch),
        (("POST", "/api/v1/query"), JSON, query),
    ];
    for (number, ((method, path), kind, body)) in posts.into_iter().enumerate() {
        let kind = format!("content-type: {kind}");
        let key = format!("idempotency-key: ZZCANARY8{number}");
        let headers = [&kind, "x-medulla-purpose: TREAT", &key];
        let answer = ask(node, method, path, &headers, &body.to_string());
        assert!((200..300).contains(&answer.status), "{method} {path}: {}", answer.body);
    }
    for path in [
        "/fhir/Patient?identifier=urn:ids%7CZZCANARY2&family=ZZCANARY",
        "/fhir/Patient/ZZCANARY2/$everything",
        "/api/v1/patients/ZZCANARY2/timeline",
        "/api/v1/audit/patients/ZZCANARY2",
    ] {
        let answer = ask(node, "GET", path, &["x-medulla-purpose: TREAT"], "");
        assert_eq!(answer.status, 200, "{path}: {}", answer.body);
    }
    over_rpc(node);
}

#[tokio::main(flavor = "current_thread")]
async fn over_rpc(node: &Served) {
    let config = ClientConfig { address: node.rpc.clone().unwrap(), ..ClientConfig::default() };
    let client = Client::connect(config).await.unwrap();
    let rate = || NewObservation::quantity("8867-4", 185.into(), "/min", 1_780_000_000_000_000);
    let named = rate().with_command_id("ZZCANARY9");
    client.observe("ZZCANARY2", named).await.unwrap();
    client.read("ZZCANARY2").await.unwrap();
    let wrong = NewObservation { unit: "ZZCANARY".to_owned(), ..rate() };
    let refused = client.observe("ZZCANARY2", wrong).await.unwrap_err();
    assert!(hits_in(refused.to_string().as_bytes()).is_empty(), "{refused}");
    let refused = client.query("key = 'ZZCANARY2' and ZZCANARY > (", 5).await.unwrap_err();
    assert!(hits_in(refused.to_string().as_bytes()).is_empty(), "{refused}");
}

/// Sends malformed input. All of it must be rejected, and no response may quote it.
pub(super) fn broken(node: &Served) {
    let messages = [
        hl7("ZZCANARY^A01", "ZZCANARY11", ""),
        hl7("ORU^R01^ORU_R01", "ZZCANARY12", "OBX|1|NM|8867-4^^LN||ZZCANARY|/min|||||F\r"),
        "PID|1||ZZCANARY1\r".to_owned(),
        "MSH|ZZCANARY".to_owned(),
    ];
    for message in messages {
        let answer = send(node, &message);
        assert!(answer.contains("MSA|"), "{answer}");
        let error_segments = answer.split('\r').filter(|line| line.starts_with("ERR"));
        error_segments.for_each(|line| assert!(hits_in(line.as_bytes()).is_empty(), "{line}"));
    }
    let half = "{\"resourceType\": \"Patient\", \"id\": \"ZZCANARY13\", \"name\": ZZCANARY";
    let wrong_date = patient().to_string().replace(BORN, "ZZCANARY");
    let wrong_type = patient().to_string().replace("Patient", "ZZCANARY");
    let requests = [
        (("PUT", "/fhir/Patient/ZZCANARY13"), half),
        (("PUT", "/fhir/Patient/ZZCANARY2"), &wrong_date),
        (("POST", "/fhir/Patient"), &wrong_type),
        (("POST", "/fhir/ZZCANARY"), "{}"),
        (("GET", "/fhir/Patient?family=ZZCANARY&birthdate=ZZCANARY"), ""),
        (("GET", "/fhir/Patient/ZZCANARY14"), ""),
        (("GET", "/api/v1/patients/ZZCANARY14"), ""),
        (("POST", "/api/v1/devices/ZZCANARY7/samples"), "{\"device_time\": \"ZZCANARY\"}"),
        (("POST", "/api/v1/query"), "{\"query\": \"ZZCANARY = (\"}"),
        (("ZZCANARY", "/ZZCANARY"), ""),
    ];
    for ((method, path), body) in requests {
        let headers = ["content-type: application/json", "x-medulla-purpose: ZZCANARY"];
        let answer = ask(node, method, path, &headers, body);
        assert!(answer.status >= 400, "{method} {path}: {}", answer.body);
        assert!(hits_in(answer.body.as_bytes()).is_empty(), "{method} {path}: {}", answer.body);
    }
    for address in [node.http.trim_start_matches("http://"), &node.mllp, node.rpc.as_ref().unwrap()]
    {
        // Input in no known protocol gets no response, so do not wait for one.
        let mut stream = TcpStream::connect(address).unwrap();
        stream.write_all(b"ZZCANARY in no protocol at all\r\n\r\n\x1c\r").unwrap();
    }
    let replayed = medulla(&["quarantine", "list", "--to", &node.http, "--json"]);
    assert!(text(&replayed.stdout).contains("items"), "{}", text(&replayed.stderr));
}
