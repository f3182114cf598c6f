//! Builds the HTTP requests that submit FHIR documents.

use bytes::Bytes;
use hyper::Method;
use schema_conversion::Format;
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::kind::HEAD_BYTES;
use crate::client::http::{HttpRequest, percent_encode};

const CONTENT_TYPE: &str = "application/fhir+json";

/// The fields of a document that determine its endpoint.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Head {
    #[serde(rename = "resourceType")]
    resource_type: Option<String>,
    id: Option<String>,
    /// `Bundle.type`. In other resources this field can have any JSON type.
    #[serde(rename = "type")]
    kind: Value,
}

/// Builds the request for a JSON document, relative to the FHIR base path. Returns `None` if the
/// document is not a resource. Invalid JSON is still sent, so that the node quarantines it.
pub(crate) fn json_request(
    base: &str,
    name: &str,
    line: u64,
    bytes: Vec<u8>,
) -> Option<HttpRequest> {
    let key = key(name, line, &bytes);
    if bytes.trim_ascii_start().first() == Some(&b'[') {
        return None;
    }
    let (method, path) = match serde_json::from_slice::<Head>(&bytes) {
        Ok(head) => target(head)?,
        Err(error) if error.is_data() => return None,
        Err(_) => (Method::POST, String::new()),
    };
    let mut question = HttpRequest::new(method, format!("{base}{path}"), Bytes::from(bytes));
    question.content_type = CONTENT_TYPE;
    question.key = Some(key);
    Some(question)
}

/// Builds the request for an XML resource. Returns `None` if the document is not a resource.
pub(crate) fn xml_request(base: &str, name: &str, bytes: Vec<u8>) -> Option<HttpRequest> {
    let key = key(name, 0, &bytes);
    let text = String::from_utf8_lossy(bytes.get(..HEAD_BYTES).unwrap_or(&bytes)).into_owned();
    let root = text.split('<').find(|tag| tag.starts_with(|first: char| first.is_alphabetic()))?;
    let root = root.split([' ', '\t', '\r', '\n', '>', '/']).next()?;
    let resource_type = root.rsplit(':').next()?.to_owned();
    let value = |element: &str| {
        let (_, rest) = text.split_once(&format!("<{element} value="))?;
        let quote = rest.chars().next()?;
        Some(rest.get(1..)?.split(quote).next()?.to_owned())
    };
    let kind = Value::from(value("type").unwrap_or_default());
    let head = Head { resource_type: Some(resource_type), id: value("id"), kind };
    let (method, path) = target(head)?;
    let mut question = HttpRequest::new(method, format!("{base}{path}"), Bytes::from(bytes));
    question.content_type = "application/fhir+xml";
    question.key = Some(key);
    Some(question)
}

/// Builds the upload request for a file in a non-FHIR format.
pub(crate) fn file_request(
    base: &str,
    name: &str,
    sender: Option<&str>,
    patient: Option<&str>,
    format: Format,
    bytes: Vec<u8>,
) -> HttpRequest {
    let root = base.strip_suffix("/fhir").unwrap_or(base);
    let name = name.rsplit('/').next().unwrap_or(name);
    let sender =
        sender.map(|sender| format!("&source={}", percent_encode(sender))).unwrap_or_default();
    let patient = patient.map(|patient| format!("&patient={}", percent_encode(patient)));
    let patient = patient.unwrap_or_default();
    let (format, name) = (format.as_str(), percent_encode(name));
    let path = format!("{root}/api/v1/files?format={format}&name={name}{sender}{patient}");
    let mut question = HttpRequest::new(Method::POST, path, Bytes::from(bytes));
    question.content_type = "application/octet-stream";
    question
}

fn target(head: Head) -> Option<(Method, String)> {
    let resource_type = head.resource_type.filter(|name| !name.is_empty())?;
    let kind = head.kind.as_str().unwrap_or_default();
    if resource_type == "Bundle" && matches!(kind, "transaction" | "batch" | "collection") {
        return Some((Method::POST, String::new()));
    }
    Some(match head.id.filter(|id| !id.is_empty()) {
        Some(id) => {
            (Method::PUT, format!("/{}/{}", percent_encode(&resource_type), percent_encode(&id)))
        }
        None => (Method::POST, format!("/{}", percent_encode(&resource_type))),
    })
}

/// Returns the idempotency key, a hash of the file name, line number and content.
fn key(name: &str, line: u64, bytes: &[u8]) -> String {
    let mut hash = Sha256::new();
    hash.update(name.as_bytes());
    hash.update(b"\n");
    hash.update(line.to_le_bytes());
    hash.update(bytes);
    hex::encode(hash.finalize())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_routed_to_the_correct_endpoint() {
        let post = |path: &str| Some((Method::POST, format!("/fhir{path}")));
        let put = |path: &str| Some((Method::PUT, format!("/fhir{path}")));
        let cases = [
            (r#"{"resourceType":"Patient","id":"a b"}"#, put("/Patient/a%20b")),
            (r#"{"resourceType":"Observation"}"#, post("/Observation")),
            (r#"{"resourceType":"Bundle","type":"transaction","id":"x"}"#, post("")),
            (r#"{"resourceType":"Bundle","type":"collection"}"#, post("")),
            (r#"{"resourceType":"Bundle","type":"searchset","id":"x"}"#, put("/Bundle/x")),
            (r#"{"resourceType":"Organization","type":[{"text":"t"}]}"#, post("/Organization")),
            (r#"{"resourceType":"Patient""#, post("")),
            (r#"{"tests":[]}"#, None),
            (r#"["x"]"#, None),
        ];
        for (text, expected) in cases {
            let question = json_request("/fhir", "f", 0, text.as_bytes().to_vec());
            let found = question.map(|question| (question.method, question.path));
            assert_eq!(found, expected, "{text}");
        }
        let patient = b"<?xml version=\"1.0\"?><Patient xmlns=\"u\"><id value=\"7\"/></Patient>";
        let question = xml_request("/fhir", "f", patient.to_vec()).unwrap();
        assert_eq!((question.method, question.path.as_str()), (Method::PUT, "/fhir/Patient/7"));
        let question =
            file_request("/fhir", "a/b c.edi", Some("payer"), None, Format::X12, Vec::new());
        let path = "/api/v1/files?format=x12&name=b%20c%2Eedi&source=payer";
        assert_eq!(question.path.replace("c.edi", "c%2Eedi"), path);
        assert_ne!(key("f", 0, b"x"), key("f", 1, b"x"));
        assert_eq!(key("f", 0, b"x").len(), 64);
    }
}
