//! Delivers one FHIR request to the node, with retries, and interprets the response.

use schema_api::file::FileTaken;
use serde::Deserialize;
use serde_json::Value;

use crate::client::http::{Http, HttpRequest, HttpResponse, TransportError};
use crate::client::mllp::code_in;
use crate::client::retry;

/// Maximum number of response bytes searched for an error code.
const CODE_BYTES_MAX: usize = 64 * 1024;

/// The outcome of sending one message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeliveryOutcome {
    /// The node accepted the message.
    Accepted,
    /// The node had already accepted the message.
    Duplicate,
    /// Quarantined by the node, with the error code.
    Quarantined(String),
    /// Neither accepted nor quarantined, with the reason.
    Failed(String),
}

/// The outcome of sending a document, with the error codes of any rejected entries.
#[derive(Debug, PartialEq, Eq)]
pub struct Delivered {
    /// The outcome for the document.
    pub fate: DeliveryOutcome,
    /// The error codes of the rejected entries.
    pub refused_entries: Vec<String>,
    /// The node's message explaining why it rejected the document or its first rejected entry.
    pub reason: Option<String>,
}

/// Sends a document, retrying with backoff if the node is busy or the connection breaks. If only
/// some entries of a bundle need a retry, the entire bundle is resent. Its idempotency key prevents
/// the accepted entries from being applied twice (ONCE-1).
pub async fn deliver(http: &Http, question: HttpRequest) -> Delivered {
    let mut tried = 0;
    loop {
        let (wait, reason) = match http.ask(question.clone()).await {
            Ok(answer) if answer.is_transient() => {
                let reason = code_of(&answer).unwrap_or_else(|| format!("HTTP {}", answer.status));
                (retry::wait_before(tried, answer.retry_after()), reason)
            }
            Ok(answer) if question.key.is_some() && has_retryable_entries(&answer) => {
                match retry::wait_before(tried, answer.retry_after()) {
                    None => return interpret_response(&answer),
                    wait => (wait, String::new()),
                }
            }
            Ok(answer) => return interpret_response(&answer),
            Err(TransportError::Malformed) => return failed(TransportError::Malformed.to_string()),
            Err(error) => (retry::wait_before(tried, None), error.to_string()),
        };
        let Some(wait) = wait else { return failed(reason) };
        tried += 1;
        tokio::time::sleep(wait).await;
    }
}

fn failed(reason: String) -> Delivered {
    Delivered { fate: DeliveryOutcome::Failed(reason), refused_entries: Vec::new(), reason: None }
}

fn interpret_response(answer: &HttpResponse) -> Delivered {
    let is_kept = answer.header("x-medulla-quarantine").is_some();
    let is_done = (200..300).contains(&answer.status);
    if !is_done {
        let code = code_of(answer).unwrap_or_else(|| format!("HTTP {}", answer.status));
        let outcome = serde_json::from_slice::<Value>(&answer.body).unwrap_or_default();
        let reason = reason_in(&outcome);
        return Delivered {
            fate: rejection_outcome(is_kept, code),
            refused_entries: Vec::new(),
            reason,
        };
    }
    if let Ok(taken) = serde_json::from_slice::<FileTaken>(&answer.body) {
        let fate =
            if taken.duplicate { DeliveryOutcome::Duplicate } else { DeliveryOutcome::Accepted };
        let reason = taken.left_out.first();
        let reason =
            reason.map(|left| format!("{} at {}: {}", left.code, left.location, left.reason));
        let refused_entries = taken.left_out.into_iter().map(|left| left.code).collect();
        return Delivered { fate, refused_entries, reason };
    }
    let responses = responses(&answer.body);
    let total = responses.len();
    let refused_ones: Vec<EntryResponse> =
        responses.into_iter().filter(EntryResponse::is_refused).collect();
    let reason = refused_ones.first().and_then(|response| reason_in(&response.outcome));
    let is_waiting = refused_ones.iter().any(EntryResponse::is_retryable);
    let codes: Vec<String> = refused_ones.into_iter().map(EntryResponse::code).collect();
    let fate = match codes.first() {
        // Some entries are neither accepted nor quarantined.
        Some(code) if is_waiting => DeliveryOutcome::Failed(code.clone()),
        Some(code) if codes.len() == total => rejection_outcome(is_kept, code.clone()),
        Some(_) | None if answer.header("x-medulla-duplicate") == Some("true") => {
            DeliveryOutcome::Duplicate
        }
        Some(_) | None => DeliveryOutcome::Accepted,
    };
    Delivered { fate, refused_entries: codes, reason }
}

const fn rejection_outcome(is_kept: bool, code: String) -> DeliveryOutcome {
    if is_kept { DeliveryOutcome::Quarantined(code) } else { DeliveryOutcome::Failed(code) }
}

/// Returns the message of the first issue of an OperationOutcome.
fn reason_in(outcome: &Value) -> Option<String> {
    let issue = outcome.pointer("/issue/0/diagnostics").or_else(|| outcome.get("message"));
    issue.and_then(Value::as_str).map(str::to_owned)
}

fn code_of(answer: &HttpResponse) -> Option<String> {
    let head = answer.body.get(..CODE_BYTES_MAX).unwrap_or(&answer.body);
    code_in(&String::from_utf8_lossy(head))
}

#[derive(Deserialize)]
struct Bundle {
    #[serde(default)]
    entry: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    response: Option<EntryResponse>,
}

#[derive(Deserialize)]
struct EntryResponse {
    #[serde(default)]
    status: String,
    #[serde(default)]
    outcome: Value,
}

impl EntryResponse {
    fn is_refused(&self) -> bool {
        self.status.starts_with(['4', '5'])
    }

    /// Returns whether the entry may be accepted on a retry.
    fn is_retryable(&self) -> bool {
        self.status.starts_with("429") || self.status.starts_with("503")
    }

    fn code(self) -> String {
        code_in(&self.outcome.to_string()).unwrap_or(self.status)
    }
}

/// Returns the responses to the entries of a bundle.
fn responses(body: &[u8]) -> Vec<EntryResponse> {
    let Ok(bundle) = serde_json::from_slice::<Bundle>(body) else { return Vec::new() };
    bundle.entry.into_iter().filter_map(|entry| entry.response).collect()
}

fn has_retryable_entries(answer: &HttpResponse) -> bool {
    answer.status == 200 && responses(&answer.body).iter().any(EntryResponse::is_retryable)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use hyper::Method;
    use hyper::header::{HeaderMap, HeaderValue};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;
    use crate::client::http::{BaseUrl, Identity};

    #[test]
    fn responses_are_classified() {
        let answer = |status: u16, header: Option<(&'static str, &'static str)>, body: &str| {
            let mut headers = HeaderMap::new();
            if let Some((name, value)) = header {
                headers.insert(name, HeaderValue::from_static(value));
            }
            let body = Bytes::copy_from_slice(body.as_bytes());
            interpret_response(&HttpResponse { status, headers, body })
        };
        assert_eq!(answer(201, None, "").fate, DeliveryOutcome::Accepted);
        assert_eq!(
            answer(200, Some(("x-medulla-duplicate", "true")), "").fate,
            DeliveryOutcome::Duplicate
        );
        let outcome = r#"{"issue":[{"diagnostics":"MED-FHIR-002 at Patient.name: no list"}]}"#;
        let kept = answer(422, Some(("x-medulla-quarantine", "7")), outcome).fate;
        assert_eq!(kept, DeliveryOutcome::Quarantined("MED-FHIR-002".to_owned()));
        assert_eq!(answer(412, None, "").fate, DeliveryOutcome::Failed("HTTP 412".to_owned()));
        let batch = r#"{"resourceType":"Bundle","entry":[{"response":{"status":"201 Created"}},
            {"response":{"status":"422",
            "outcome":{"issue":[{"diagnostics":"MED-FHIR-002 x"}]}}}]}"#;
        let delivered = answer(200, None, batch);
        assert_eq!(delivered.fate, DeliveryOutcome::Accepted);
        assert_eq!(delivered.refused_entries, ["MED-FHIR-002"]);
        assert_eq!(delivered.reason.as_deref(), Some("MED-FHIR-002 x"));
        let all = batch.replace("201 Created", "422");
        let kept = answer(200, Some(("x-medulla-quarantine", "7")), &all).fate;
        assert_eq!(kept, DeliveryOutcome::Quarantined("422".to_owned()), "no part was ingested");
        let waiting = answer(200, None, &batch.replace("\"422\"", "\"429\""));
        assert_eq!(waiting.fate, DeliveryOutcome::Failed("MED-FHIR-002".to_owned()));
    }

    /// Serves the given response bodies in order, and returns the requests received.
    async fn answering(listener: TcpListener, bodies: Vec<String>) -> Vec<String> {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut seen = Vec::new();
        for body in bodies {
            let mut request = String::new();
            while !request.ends_with("{}") {
                let mut piece = [0; 4_096];
                let read = stream.read(&mut piece).await.unwrap();
                request.push_str(std::str::from_utf8(&piece[..read]).unwrap());
            }
            seen.push(request);
            let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", body.len());
            stream.write_all(format!("{head}{body}").as_bytes()).await.unwrap();
        }
        seen
    }

    #[tokio::test]
    async fn bundle_with_retryable_entries_is_resent() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let base = format!("http://{}/fhir", listener.local_addr().unwrap());
        let answer = |status: &str| {
            format!(
                r#"{{"entry":[{{"response":{{"status":"201 Created"}}}},
                {{"response":{{"status":"{status}"}}}}]}}"#
            )
        };
        let bodies = vec![answer("429 Too Many Requests"), answer("201 Created")];
        let server = tokio::spawn(answering(listener, bodies));
        let http = Http::new(BaseUrl::parse(&base).unwrap(), Identity::default());
        let mut question = HttpRequest::new(Method::POST, "/fhir", Bytes::from_static(b"{}"));
        question.key = Some("k-1".to_owned());
        let delivered = deliver(&http, question).await;
        assert_eq!(
            (delivered.fate, delivered.refused_entries.len()),
            (DeliveryOutcome::Accepted, 0)
        );
        let seen = server.await.unwrap();
        assert_eq!(seen.len(), 2);
        assert!(seen.iter().all(|request| request.contains("idempotency-key: k-1")), "{seen:?}");
    }
}
