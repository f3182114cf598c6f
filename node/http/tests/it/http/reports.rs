//! Audit log reports, and the accounting of disclosures for one patient.

use axum::body::Body;
use node_auth::Directory;
use node_auth::directory::{Account, Recipient, Rights};
use node_http::server::serve;
use schema_env::fake::SeededRng;
use schema_env::real::TcpNetwork;
use schema_env::{Clock, Network};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::oneshot;

use super::world::{Answer, NOW_MICROS, Node};

/// Creates a node on which three users have accessed two patients for various purposes, one second
/// apart.
async fn visited() -> Node {
    let node = Node::new().await;
    node.register("p1").await;
    node.register("p2").await;
    let looks = [
        ("nurse:ada", "TREAT", "/api/v1/patients/p1"),
        ("lab:kim", "HRESCH", "/api/v1/patients/p2"),
        ("nurse:ada", "TREAT", "/api/v1/patients/p2/timeline"),
        ("clerk:eve", "HMARKT", "/api/v1/patients/p1"),
        ("lab:kim", "HRESCH", "/api/v1/patients/p1/timeline"),
        ("lab:kim", "HRESCH", "/fhir/Observation?patient=p1"),
    ];
    for (who, purpose, path) in looks {
        node.advance_seconds(1);
        let headers = [("x-medulla-principal", who), ("x-medulla-purpose", purpose)];
        let status = if purpose == "HMARKT" { 403 } else { 200 };
        node.send("GET", path, &headers, Body::empty()).await.expect(status);
    }
    node.advance_seconds(1);
    node
}

type IsWanted = fn(&Value) -> bool;

const SPAN: &str = "from=2026-11-22T00:00:00Z&to=2026-11-23T00:00:07Z";

/// Collects the records from all pages of a report.
async fn report(node: &Node, question: &str) -> Vec<Value> {
    let (mut records, mut after) = (Vec::new(), String::new());
    loop {
        let path = format!("/api/v1/audit/records?{SPAN}&limit=3{question}{after}");
        let page = node.get(&path).await.expect(200);
        assert_eq!(page.at("/complete"), true);
        records.extend(page.list("/records").iter().cloned());
        let Some(next) = page.at("/next").as_str() else {
            assert_eq!(page.at("/total"), records.len(), "{question}");
            return records;
        };
        after = format!("&after={next}");
    }
}

#[tokio::test]
async fn a_report_is_sorted_and_filtered_by_time_patient_user_and_action() {
    let node = visited().await;
    let all = report(&node, "").await;
    assert!(all.len() >= 8, "{all:?}");
    assert!(all.is_sorted_by_key(|record| record["at"].as_str()));
    let elements = [
        ("time", "at"),
        ("patient", "entity"),
        ("user", "principal"),
        ("action", "action"),
        ("operation", "operation"),
        ("purpose", "purpose"),
        ("outcome", "outcome"),
    ];
    for (sort, field) in elements {
        let sorted = report(&node, &format!("&sort={sort}")).await;
        let mut reversed = report(&node, &format!("&sort={sort}&order=descending")).await;
        reversed.reverse();
        assert_eq!(sorted, reversed, "{sort}");
        assert_eq!(sorted.len(), all.len());
        assert!(sorted.is_sorted_by_key(|record| record[field].as_str()), "{sort}: {sorted:?}");
    }
    let chosen: [(&str, IsWanted); 4] = [
        ("&patient=MRN-p1", |record| record["entity"] == "patient/p1"),
        ("&user=lab:kim", |record| record["principal"] == "lab:kim"),
        ("&action=R", |record| record["action"] == "R"),
        ("&outcome=denied&user=clerk:eve", |record| record["outcome"] == "denied"),
    ];
    for (question, is_wanted) in chosen {
        let found = report(&node, question).await;
        let wanted: Vec<Value> = all.iter().filter(|one| is_wanted(one)).cloned().collect();
        assert!(!wanted.is_empty() && found == wanted, "{question}: {found:?}");
    }
    node.get("/api/v1/audit/records?sort=colour").await.refused(400, "MED-NODE-013");
    let nosy = [("x-medulla-principal", "clerk:eve")];
    let path = "/api/v1/audit/records";
    node.send("GET", path, &nosy, Body::empty()).await.refused(403, "MED-AUTH-001");
}

/// The site's auditor, on a node whose directory lists the laboratory as a recipient.
struct Auditor {
    node: Node,
    token: String,
}

impl Auditor {
    async fn new(node: Node) -> Self {
        let password = "correct horse battery";
        let rights = Rights { roles: vec!["auditor".to_owned()], ..Rights::default() };
        let udo = Account::new("udo".to_owned(), password, rights, &SeededRng::new(4)).unwrap();
        let laboratory = Recipient {
            principal: "lab:kim".to_owned(),
            name: "Kim Laboratories".to_owned(),
            address: "1 Retort Road, Springfield".to_owned(),
        };
        let directory = Directory {
            account: vec![udo.clone()],
            recipient: vec![laboratory],
            ..Directory::default()
        };
        let node = node.guarded(directory);
        let seconds = u64::try_from(node.clock.wall_unix_micros() / 1_000_000).unwrap();
        let code = udo.code_at(seconds).unwrap();
        let body = json!({ "name": "udo", "password": password, "code": code }).to_string();
        let answer = node.send("POST", "/auth/login", &[], body).await.expect(200);
        let token = format!("Bearer {}", answer.at("/access_token").as_str().unwrap());
        Self { node, token }
    }

    async fn ask(&self, method: &str, question: &str, body: &Value) -> Answer {
        let path = format!("/api/v1/audit/patients/p1/disclosures{question}");
        let headers = [("authorization", self.token.as_str()), ("x-medulla-purpose", "HOPERAT")];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.node.send(method, &path, &headers, body).await
    }

    async fn listed(&self, question: &str) -> Vec<Value> {
        let answer = self.ask("GET", question, &Value::Null).await.expect(200);
        assert_eq!(answer.at("/complete"), true);
        answer.list("/disclosures").to_vec()
    }
}

#[tokio::test]
async fn accounting_lists_when_to_whom_what_and_why_data_was_disclosed() {
    let node = visited().await;
    // The person's second record was also accessed before it was merged.
    node.post("/api/v1/patients/p1/merge", &json!({ "retired": "p2" })).await.expect(200);
    let auditor = Auditor::new(node).await;
    let listed = auditor.listed("").await;
    // Accesses for treatment and denied accesses are not disclosures.
    let laboratory = json!({
        "principal": "lab:kim",
        "recipient": "Kim Laboratories",
        "address": "1 Retort Road, Springfield",
        "what": ["Observation", "the history of the record", "the record as it was then"],
        "why": "research",
        "first": "2026-11-23T00:00:02Z",
        "last": "2026-11-23T00:00:06Z",
        "times": 3,
    });
    assert_eq!(listed, [laboratory]);

    let told = json!({
        "recipient": "County Health Department", "address": "2 Main Street", "at": "2024-03-01",
        "what": "a positive test for measles", "why": "report that the law asks for",
    });
    auditor.ask("POST", "", &json!({ "recipient": "x", "why": "y" })).await.expect(400);
    auditor.ask("POST", "", &told).await.expect(200);
    let listed = auditor.listed("?from=2024-01-01&to=2025-01-01").await;
    assert_eq!(listed.len(), 1, "{listed:?}");
    for name in ["recipient", "address", "why"] {
        assert_eq!(listed[0][name], told[name]);
    }
    assert_eq!(
        (&listed[0]["what"][0], &listed[0]["first"]),
        (&told["what"], &json!("2024-03-01T00:00:00Z"))
    );

    let silence = json!({
        "recipient": "lab:kim", "why": "letter of the police", "suspended_until": "2026-11-24",
    });
    auditor.ask("POST", "", &silence).await.expect(200);
    assert_eq!(auditor.listed("").await.len(), 1, "a suspended disclosure is omitted");
    auditor.node.clock.set_wall_unix_micros(NOW_MICROS + 25 * 3_600 * 1_000_000);
    let late = Auditor::new(auditor.node).await;
    assert_eq!(late.listed("").await.len(), 2, "the suspension has expired");
}

#[tokio::test]
async fn client_network_address_is_audited() {
    let node = Node::new().await;
    node.register("p1").await;
    let listener = TcpNetwork.listen("127.0.0.1:0").await.unwrap();
    let address = listener.local_address().unwrap();
    let (stop, stopped) = oneshot::channel::<()>();
    let ending = async move { drop(stopped.await) };
    let served = tokio::spawn(serve(listener, node.router.clone(), ending));
    let mut stream = TcpStream::connect(address).await.unwrap();
    let head = "host: x\r\nx-medulla-purpose: TREAT\r\nconnection: close\r\n\r\n";
    let request = format!("GET /fhir/Patient/p1 HTTP/1.1\r\n{head}");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    let trail = node.get("/api/v1/audit/patients/p1").await.expect(200);
    // The first request was made without a network connection.
    assert_eq!(
        (trail.at("/records/0/client"), trail.at("/records/1/client")),
        (&Value::Null, &json!("127.0.0.1"))
    );
    let events = node.get("/api/v1/audit/export?limit=1000").await.expect(200);
    let network = json!({ "address": "127.0.0.1", "type": "2" });
    let agents =
        events.list("/entry").iter().flat_map(|one| one["resource"]["agent"].as_array().unwrap());
    assert_eq!(agents.filter(|agent| agent["network"] == network).count(), 1);
    stop.send(()).unwrap();
    served.await.unwrap();
}
