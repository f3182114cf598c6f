//! Tests the console as a browser uses it: pages with their content security policy, CSRF
//! protection of forms, and mandatory sign-in on a secured node.

mod people;
mod session;

use std::io::{Read, Write};
use std::net::TcpStream;

use crate::secured::{PASSWORD, Site};
use crate::{Served, medulla, text};

const ADMISSION: &str = "MSH|^~\\&|ADT|NORTH|||20260102080000||ADT^A01|1|P|2.5.1\r\
    PID|1||4711^^^NORTH^MR||<b>Brook</b>^Ada||19751210|F\rPV1|1|I|ICU1^1^2^NORTH\r";
const VITALS: &str = "MSH|^~\\&|MONITOR|NORTH|||20260102080100||ORU^R01|2|P|2.5.1\r\
    PID|1||4711^^^NORTH^MR\rOBR|1|||VITALS|||20260102080100\r\
    OBX|1|NM|8867-4^Heart rate^LN||141|/min|||||F|||20260102080100\r\
    OBX|2|NM|8480-6^Systolic blood pressure^LN||82|mm[Hg]|||||F|||20260102080100\r";

/// Sends a request and returns the complete response.
fn exchange(node: &Served, request: &str, headers: &str, body: &str) -> String {
    let address = node.http.strip_prefix("http://").unwrap();
    let mut stream = TcpStream::connect(address).unwrap();
    let length = body.len();
    let head = format!("{request} HTTP/1.1\r\nhost: {address}\r\ncontent-length: {length}\r\n");
    write!(stream, "{head}{headers}connection: close\r\n\r\n{body}").unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).unwrap();
    text(&response)
}

fn page(node: &Served, path: &str) -> String {
    let html = exchange(node, &format!("GET /console/{path}"), "", "");
    assert!(html.starts_with("HTTP/1.1 200"), "{path}: {html}");
    assert!(!html.contains("cannot be shown"), "{path}: {html}");
    html
}

#[test]
fn every_page_shows_the_stored_data() {
    let folder = tempfile::tempdir().unwrap();
    let node = Served::start(&folder.path().join("data"));
    for (name, message) in [("admission", ADMISSION), ("vitals", VITALS)] {
        let file = folder.path().join(format!("{name}.hl7"));
        std::fs::write(&file, message).unwrap();
        let to = format!("mllp://{}", node.mllp);
        let sent = medulla(&["ingest", file.to_str().unwrap(), "--to", &to]);
        assert_eq!(sent.status.code(), Some(0), "{}", text(&sent.stderr));
    }
    let chart = page(&node, "patient/4711");
    // HTML in a patient name is escaped.
    assert!(chart.contains("&lt;B&gt;BROOK&lt;/B&gt;") && !chart.contains("<B>BROOK"), "{chart}");
    assert!(chart.contains("default-src 'none'") && !chart.contains(" style="), "{chart}");
    assert!(chart.contains("141") && chart.contains("Pulse"), "{chart}");
    assert!(page(&node, "wards").contains("ICU1"));
    assert!(!page(&node, "wall?ward=ICU1").contains("BROOK"), "wall displays omit names");
    assert!(page(&node, "find?q=ada").contains("BROOK"));
    for path in ["", "alerts", "population", "sources", "nodes", "shards", "audit"] {
        page(&node, path);
    }
    let results = page(&node, "query?q=heart_rate%20%3E%20140");
    assert!(results.contains("NORTH.4711"), "{results}");

    // Submit the form that acknowledges an alert, both from another site and from the page itself.
    let list = page(&node, "alerts");
    let field = |name: &str| {
        let prefix = format!("name=\"{name}\" value=\"");
        let (_, rest) = list.split_once(&prefix).unwrap();
        rest.split('"').next().unwrap().to_owned()
    };
    let form = format!("patient={}&alert={}&to=/console/alerts", field("patient"), field("alert"));
    let cross_origin = "origin: https://elsewhere.example\r\n";
    let denied = exchange(&node, "POST /console/do/take-alert", cross_origin, &form);
    assert!(denied.starts_with("HTTP/1.1 403"), "{denied}");
    let accepted = exchange(&node, "POST /console/do/take-alert", "", &form);
    assert!(
        accepted.contains("location: /console/alerts\r") && accepted.contains("=done."),
        "{accepted}"
    );
    assert!(page(&node, "alerts").contains("dev:anonymous"), "the acknowledging user is shown");

    let items = page(&node, "corrections?patient=4711");
    let item = items.split("name=\"item\" value=\"").nth(1).unwrap().split('"').next().unwrap();
    let form = format!("to=/console/corrections&kind=retract&patient=4711&reason=x&item={item}");
    assert!(exchange(&node, "POST /console/do/correct", "", &form).contains("Removed (1)"));
    assert!(page(&node, "corrections?overlays=1").contains("No corrections"));
    exchange(&node, "POST /console/do/correct", "", &format!("{form}&confirmed=yes"));
    assert!(page(&node, "corrections").contains("Retract, 1\u{a0}item"));
}

#[test]
fn secured_node_requires_sign_in() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    site.admit("NORTH", "n1");
    site.admit("SOUTH", "s1");
    let (status, head, _) = site.exchange("GET", "/console/patient/n1", "", "");
    assert_eq!(status, 303);
    assert!(head.contains("/console/sign-in?to="), "{head}");

    let name = site.name();
    let sign_in = |code: &str| {
        let to = "%2Fconsole%2Fpatient%2Fn1";
        let form = format!("name=ada&password={}&code={code}&to={to}", PASSWORD.replace(' ', "+"));
        site.exchange("POST", "/console/sign-in", &format!("origin: https://{name}\r\n"), &form)
    };
    let (status, head, body) = sign_in("000000");
    assert_eq!(status, 401, "{body}");
    assert!(
        !head.contains("set-cookie") && body.contains("Incorrect name, password or code"),
        "{head}"
    );
    let (status, head, body) = sign_in(&site.code("ada"));
    assert_eq!(status, 303, "{body}");
    assert!(head.contains("location: /console/patient/n1"), "{head}");
    let (_, cookie) = head.split_once("set-cookie: ").unwrap();
    let cookie = cookie.split(';').next().unwrap();
    assert!(head.contains("HttpOnly") && head.contains("SameSite=Strict"), "{head}");

    let cookies = format!("cookie: {cookie}\r\n");
    let (status, _, html) = site.exchange("GET", "/console/patient/n1", &cookies, "");
    assert_eq!(status, 200, "{html}");
    assert!(html.contains("ada") && html.contains("Sign out"), "{html}");
    // The usual access rules apply, and a missing record gets the same message as a denied one.
    for closed in ["s1", "nobody"] {
        let path = format!("/console/patient/{closed}");
        let (status, _, html) = site.exchange("GET", &path, &cookies, "");
        assert_eq!(status, 404);
        assert!(html.contains("You may not open this record"), "{html}");
    }
    let (_, _, html) = site.exchange("GET", "/console/patient/s1", &cookies, "");
    let (_, proof) = html.split_once("name=\"proof\" value=\"").unwrap();
    let proof = proof.split('"').next().unwrap();
    let form = format!("proof={proof}&reason=found+collapsed&to=/console/patient/s1");
    let (status, head, _) = site.exchange("POST", "/console/emergency", &cookies, &form);
    assert_eq!(status, 303);
    let (_, opened) = head.split_once("set-cookie: ").unwrap();
    let opened = format!("cookie: {}\r\n", opened.split(';').next().unwrap());
    assert_eq!(site.exchange("GET", "/console/patient/s1", &opened, "").0, 200);
    // The cookie is valid only for the console. A form also needs its page's CSRF token.
    let (_, value) = cookie.split_once('=').unwrap();
    let bearer = format!("authorization: Bearer {value}\r\n");
    assert_eq!(site.exchange("GET", "/api/v1/patients/n1", &bearer, "").0, 401);
    assert_eq!(site.exchange("GET", "/api/v1/patients/n1", &cookies, "").0, 401);
    assert_eq!(site.exchange("POST", "/console/sign-out", &cookies, "").0, 403);
}
