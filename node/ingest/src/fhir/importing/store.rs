//! Stores lines as batches: with an id a resource is put under it, without one it is created. What
//! is refused goes into quarantine and is named by its line.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actors_runtime::SubmitError;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{MessageDigest, SourceId};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::lines::Line;
use crate::error::ApiError;
use crate::fhir::refuse::{RequestTarget, keep};
use crate::fhir::respond::FHIR_JSON;
use crate::fhir::take::{RawWrite, take};
use crate::gateway::Caller;
use crate::http::app::App;

/// Refused lines that an answer names (LIM-1); the others are counted, and in quarantine like them.
const NAMED_MAX: usize = 1_000;
/// Rejected lines after which an import stops, unless it has stored more than it rejected (LIM-1).
/// Each of them costs a write to the quarantine, however short it is.
const REJECTED_LINES_MAX: u64 = 2_000;
/// How often a batch is tried while the node is full.
const TRIES_MAX: usize = 100;

/// A line that was refused.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct RefusedLine {
    /// Which file, from 0; there is one in a body.
    pub(super) input: usize,
    pub(super) line: u64,
    pub(super) words: String,
}

/// What became of lines.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Counted {
    /// Stored resources by type, those included that were there already.
    pub(super) types: BTreeMap<String, u64>,
    pub(super) refused: u64,
    pub(super) named: Vec<RefusedLine>,
}

impl Counted {
    fn refuse(&mut self, line: (usize, u64), words: String) {
        self.refused += 1;
        if self.named.len() < NAMED_MAX {
            self.named.push(RefusedLine { input: line.0, line: line.1, words });
        }
    }

    /// Fails if most lines were rejected. `next` is the input and line to be stored next.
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

/// What a line begins with, whatever else is in it.
#[derive(Deserialize)]
struct Head {
    #[serde(rename = "resourceType")]
    resource_type: Option<String>,
    id: Option<String>,
}

/// Who imports.
pub(super) struct Importer {
    pub(super) app: Arc<App>,
    pub(super) caller: Caller,
    pub(super) base_url: String,
    /// Makes a batch that is sent again have one effect (ONCE-1).
    pub(super) key: Option<String>,
}

impl Importer {
    /// Stores the lines of an input, and counts them.
    ///
    /// # Errors
    /// When too many lines were rejected, or on a failure after which they can be sent again.
    pub(super) async fn store(
        &self,
        input: usize,
        lines: Vec<Line>,
        counted: &mut Counted,
    ) -> Result<(), ApiError> {
        counted.check_rejected((input, lines.first().map_or(0, |line| line.number)))?;
        let mut sound = Vec::with_capacity(lines.len());
        for line in lines {
            match serde_json::from_slice::<Head>(&line.text) {
                Ok(Head { resource_type: Some(of), id }) => sound.push((line, of, id)),
                Ok(_) | Err(_) => {
                    let words = "it is not a resource in JSON";
                    let error = ApiError::new(ErrorCode::FhirSyntax, words);
                    self.quarantine(&line.text, error).await?;
                    counted.refuse((input, line.number), words.to_owned());
                }
            }
        }
        // What is refused as a whole is tried in halves, until single lines are left.
        let mut waiting = vec![sound];
        while let Some(mut part) = waiting.pop() {
            if part.is_empty() {
                continue;
            }
            match self.send(&part).await {
                Ok(answer) => self.count(input, &part, &answer, counted).await?,
                Err(error) if !error.concerns_content() => return Err(error),
                Err(error) if part.len() == 1 => {
                    let line = part.first().map_or(0, |(line, _, _)| line.number);
                    counted.refuse((input, line), format!("{}: {}", error.code, error.message));
                }
                Err(_) => {
                    let later = part.split_off(part.len() / 2);
                    waiting.extend([later, part]);
                }
            }
        }
        Ok(())
    }

    /// One batch; waits while the node is full.
    async fn send(&self, part: &[(Line, String, Option<String>)]) -> Result<Value, ApiError> {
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
        let response = loop {
            match Box::pin(take(&self.app, sent.clone(), &self.base_url)).await {
                Err(error) if error.code == ErrorCode::Overloaded && tries < TRIES_MAX => {
                    tries += 1;
                    let pause = error.retry_after_ms.unwrap_or(100);
                    tokio::time::sleep(Duration::from_millis(pause)).await;
                }
                answered => break answered?,
            }
        };
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await;
        let body = body.map_err(|_| SubmitError::OutcomeUnknown)?;
        let answer = serde_json::from_slice(&body);
        Ok(answer.map_err(|_| SubmitError::OutcomeUnknown)?)
    }

    /// Puts input into quarantine.
    async fn quarantine(&self, raw: &[u8], error: ApiError) -> Result<(), ApiError> {
        let source = SourceId::new(format!("fhir:{}", self.caller.principal));
        let target = RequestTarget::new("POST", "/fhir").at(&self.base_url);
        let (gateway, raw) = (&self.app.gateway, (raw, FHIR_JSON));
        let error = keep(gateway, &self.caller, (&source, &target), raw, error).await;
        if error.quarantine.is_none() { Err(error) } else { Ok(()) }
    }

    /// Counts the responses to a batch. A line is stored or quarantined, or the import fails at its
    /// batch (LOSS-1).
    async fn count(
        &self,
        input: usize,
        part: &[(Line, String, Option<String>)],
        answer: &Value,
        counted: &mut Counted,
    ) -> Result<(), ApiError> {
        for (index, entry) in part.iter().enumerate() {
            let (line, of, _) = entry;
            let response = &answer["entry"][index]["response"];
            let status = response["status"].as_str().unwrap_or_default();
            if status.starts_with('2') {
                *counted.types.entry(of.clone()).or_default() += 1;
                continue;
            }
            let issue = &response["outcome"]["issue"][0];
            let words = issue["diagnostics"].as_str().or_else(|| issue["details"]["text"].as_str());
            let words = words.unwrap_or(status);
            let code = words.split([' ', ':']).next().and_then(ErrorCode::from_text);
            let Some(code) = code else { return Err(SubmitError::OutcomeUnknown.into()) };
            let error = ApiError::new(code, format!("line {}: {words}", line.number));
            if error.status >= 500 || error.status == 429 {
                return Err(error);
            }
            if !error.concerns_content() && code != ErrorCode::AccessDenied {
                // The batch quarantines only entries whose content is wrong.
                let error = ApiError::new(ErrorCode::FhirBundle, words);
                self.quarantine(&batch(std::slice::from_ref(entry)), error).await?;
            }
            counted.refuse((input, line.number), words.to_owned());
        }
        Ok(())
    }
}

/// The batch Bundle of some lines.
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
