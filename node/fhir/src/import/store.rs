//! Stores NDJSON lines as batch Bundles. A resource with an id is written with PUT, and one without
//! an id is created. Rejected lines are quarantined and reported by line number.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actors_runtime::SubmitError;
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use node_repository::bundle::responses::EntryResult;
use node_repository::media_type::FHIR_JSON;
use node_repository::rejection::{RequestTarget, keep};
use node_rest::app::App;
use schema_fhir::FhirError;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{MessageDigest, SourceId};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::lines::Line;
use crate::body::RawWrite;
use crate::write::process_bundle;

/// Maximum number of rejected lines listed in a response (LIM-1). Further lines are still counted
/// and quarantined.
const LISTED_REJECTIONS_MAX: usize = 1_000;
/// Number of rejected lines after which an import stops, unless it has stored more lines than it
/// rejected (LIM-1). Each rejected line costs a quarantine write, however short it is.
const REJECTED_LINES_MAX: u64 = 2_000;
/// Maximum number of retries for a batch while the node is overloaded.
const TRIES_MAX: usize = 100;

/// A rejected line.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct RejectedLine {
    /// The 0-based index of the input file. Always 0 for a request body.
    pub(super) input: usize,
    pub(super) line: u64,
    pub(super) words: String,
}

/// The numbers of stored and rejected lines.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct ImportCounts {
    /// The number of stored resources by type, including those that already existed.
    pub(super) types: BTreeMap<String, u64>,
    pub(super) refused: u64,
    pub(super) named: Vec<RejectedLine>,
}

impl ImportCounts {
    fn record_rejection(&mut self, line: (usize, u64), words: String) {
        self.refused += 1;
        if self.named.len() < LISTED_REJECTIONS_MAX {
            self.named.push(RejectedLine { input: line.0, line: line.1, words });
        }
    }

    /// Fails if more than `REJECTED_LINES_MAX` lines were rejected and they outnumber the stored
    /// lines. `next` is the input and line to be stored next.
    fn check_rejected(&self, next: (usize, u64)) -> Result<(), ApiError> {
        if self.refused <= REJECTED_LINES_MAX.max(self.types.values().sum()) {
            return Ok(());
        }
        let reason = format!(
            "the import stopped before line {} of input {}: {} lines were rejected, more than were \
             stored; see the quarantine",
            next.1,
            next.0 + 1,
            self.refused
        );
        Err(ApiError::new(ErrorCode::FhirTooLarge, reason))
    }
}

/// The resource type and id of a line. All other content is ignored.
#[derive(Deserialize)]
struct Head {
    #[serde(rename = "resourceType")]
    resource_type: Option<String>,
    id: Option<String>,
}

/// Stores import batches on behalf of a caller.
pub(super) struct Importer {
    pub(super) app: Arc<App>,
    pub(super) caller: Caller,
    pub(super) base_url: String,
    /// The idempotency key, which ensures that a resent batch is applied only once (ONCE-1).
    pub(super) key: Option<String>,
}

impl Importer {
    /// Stores lines of an input and updates the counts.
    ///
    /// # Errors
    /// Fails if too many lines were rejected, or on an error after which the lines can be resent.
    pub(super) async fn store(
        &self,
        input: usize,
        lines: Vec<Line>,
        counted: &mut ImportCounts,
    ) -> Result<(), ApiError> {
        counted.check_rejected((input, lines.first().map_or(0, |line| line.number)))?;
        let mut sound = Vec::with_capacity(lines.len());
        for line in lines {
            match serde_json::from_slice::<Head>(&line.text) {
                Ok(Head { resource_type: Some(of), id }) => sound.push((line, of, id)),
                Ok(_) | Err(_) => {
                    let description = "the line is not a FHIR resource in JSON";
                    let error = ApiError::new(ErrorCode::FhirSyntax, description);
                    self.quarantine(&line.text, error).await?;
                    counted.record_rejection((input, line.number), description.to_owned());
                }
            }
        }
        // If an entire batch is rejected, split it in half and retry, down to single lines.
        let mut waiting = vec![sound];
        while let Some(mut part) = waiting.pop() {
            if part.is_empty() {
                continue;
            }
            match self.send(&part).await {
                Ok(results) => self.count(input, &part, &results, counted).await?,
                Err(error) if !error.concerns_content() => return Err(error),
                Err(error) if part.len() == 1 => {
                    let line = part.first().map_or(0, |(line, _, _)| line.number);
                    counted.record_rejection(
                        (input, line),
                        format!("{}: {}", error.code, error.message),
                    );
                }
                Err(_) => {
                    let later = part.split_off(part.len() / 2);
                    waiting.extend([later, part]);
                }
            }
        }
        Ok(())
    }

    /// Submits one batch, retrying while the node is overloaded.
    async fn send(
        &self,
        part: &[(Line, String, Option<String>)],
    ) -> Result<Vec<EntryResult>, ApiError> {
        let raw = batch(part);
        let key = self
            .key
            .as_ref()
            .map(|key| format!("{key} {}", hex::encode(MessageDigest::of(&raw).0)));
        let sent = RawWrite {
            method: "POST".to_owned(),
            target: "/fhir".to_owned(),
            media_type: Some(FHIR_JSON.to_owned()),
            if_match: None,
            if_none_exist: None,
            prefer: Some("return=minimal".to_owned()),
            key,
            caller: self.caller.clone(),
            raw: raw.into(),
            is_cut: false,
        };
        let mut tries = 0;
        loop {
            match Box::pin(process_bundle(&self.app, &sent, &self.base_url)).await {
                Err(error) if error.code == ErrorCode::Overloaded && tries < TRIES_MAX => {
                    tries += 1;
                    let pause = error.retry_after_ms.unwrap_or(100);
                    tokio::time::sleep(Duration::from_millis(pause)).await;
                }
                result => return Ok(result?.entries),
            }
        }
    }

    /// Writes rejected input to the quarantine.
    async fn quarantine(&self, raw: &[u8], error: ApiError) -> Result<(), ApiError> {
        let source = SourceId::new(format!("fhir:{}", self.caller.principal));
        let target = RequestTarget::new("POST", "/fhir").at(&self.base_url);
        let gateway = &self.app.gateway;
        let error = keep(gateway, &self.caller, &source, &target, raw, FHIR_JSON, error).await;
        if error.quarantine.is_none() { Err(error) } else { Ok(()) }
    }

    /// Counts the responses to a batch. Every line is either stored or quarantined; otherwise the
    /// import fails at this batch (LOSS-1).
    async fn count(
        &self,
        input: usize,
        part: &[(Line, String, Option<String>)],
        results: &[EntryResult],
        counted: &mut ImportCounts,
    ) -> Result<(), ApiError> {
        if results.len() < part.len() {
            return Err(SubmitError::OutcomeUnknown.into());
        }
        for (entry, result) in part.iter().zip(results) {
            let (line, of, _) = entry;
            let EntryResult::Rejected(rejection) = result else {
                *counted.types.entry(of.clone()).or_default() += 1;
                continue;
            };
            let problem =
                rejection.problems.first().cloned().unwrap_or_else(|| {
                    FhirError::new(rejection.code, "", rejection.message.clone())
                });
            let (code, reason) = (problem.code, problem.to_string());
            let error = ApiError::new(code, format!("line {}: {reason}", line.number));
            if error.status >= 500 || error.status == 429 {
                return Err(error);
            }
            if !error.concerns_content() && code != ErrorCode::AccessDenied {
                // Batch processing quarantines only entries with invalid content, so quarantine
                // this entry here.
                let error = ApiError::new(ErrorCode::FhirBundle, &reason);
                self.quarantine(&batch(std::slice::from_ref(entry)), error).await?;
            }
            counted.record_rejection((input, line.number), reason);
        }
        Ok(())
    }
}

/// Builds a batch Bundle from lines.
fn batch(part: &[(Line, String, Option<String>)]) -> Vec<u8> {
    let mut raw = br#"{"resourceType":"Bundle","type":"batch","entry":["#.to_vec();
    for (index, (line, of, id)) in part.iter().enumerate() {
        let request = match id {
            Some(id) => json!({ "method": "PUT", "url": format!("{of}/{id}") }),
            None => json!({ "method": "POST", "url": of }),
        };
        raw.extend_from_slice(if index == 0 { b"{\"resource\":" } else { b",{\"resource\":" });
        raw.extend_from_slice(&line.text);
        raw.extend_from_slice(format!(",\"request\":{request}}}").as_bytes());
    }
    raw.extend_from_slice(b"]}");
    raw
}
