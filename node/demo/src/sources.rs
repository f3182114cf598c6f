//! Builds one patient's record from eight kinds of source system and demonstrates provenance: the
//! original bytes of every source can be retrieved from the record.

mod files;
mod image;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use chrono::{DateTime, Utc};
use files::{FileTransport, SourceFile};
use hyper::Method;
use node_cli::client::delivery::DeliveryOutcome;
use node_cli::client::http::{HttpRequest, percent_encode, with_query};
use node_cli::client::mllp::Mllp;
use node_cli::client::remote::{Api, failure_from_response};
use node_cli::commands::typed::read;
use node_cli::failure::Failure;
use node_cli::screen::{Colour, Screen, Table};
use schema_api::file::FileTaken;
use schema_api::patient::OriginalMessage;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

/// The patient's key. This patient is not part of the generated day.
pub(super) const PATIENT: &str = "NORTHGATE.S000001";
/// The number of digest characters to print.
const DIGEST_SHOWN: usize = 12;

/// Sends one file of each kind and prints the resources created from it.
///
/// # Errors
/// Fails if a file is rejected or its stored original differs from the bytes sent.
pub(super) async fn show(
    api: &Api,
    mllp: &str,
    now: DateTime<Utc>,
    screen: &Screen,
) -> Result<(), Failure> {
    let names = json!({ "name": crate::generator::FACILITY, "same_as": files::RECORDS });
    api.post("/api/v1/authorities".to_owned(), &names).await?;
    let table = json!({ "table": files::MAPPING });
    api.post("/api/v1/sources/diary".to_owned(), &table).await?;
    screen.say("\none patient, from every kind of source:");
    let mut overview = Table::new(&["from", "format", "became", "bytes"]);
    let files = files::files(now);
    for file in &files {
        let became = send(api, mllp, file).await?;
        let digest = hex::encode(Sha256::digest(&file.bytes));
        verify_original(api, &digest, file).await?;
        let digest = digest.get(..DIGEST_SHOWN).unwrap_or_default().to_owned();
        overview.row([file.source.to_owned(), file.kind.to_owned(), became, digest]);
    }
    overview.print(screen);
    let count = files.len();
    let good = screen.paint(Colour::Green, "sources traced");
    screen.say(format!("{good}: the original bytes of all {count} sources were retrieved"));
    Ok(())
}

/// Sends a file and returns a summary of the resulting resources.
async fn send(api: &Api, mllp: &str, file: &SourceFile) -> Result<String, Failure> {
    let refused = |reason: &str| Failure::failed(format!("{}: {reason}", file.source));
    match &file.way {
        FileTransport::Mllp => match Mllp::new(mllp.to_owned(), false).deliver(&file.bytes).await {
            DeliveryOutcome::Accepted | DeliveryOutcome::Duplicate => {
                Ok("Patient, Encounter".to_owned())
            }
            DeliveryOutcome::Quarantined(reason) | DeliveryOutcome::Failed(reason) => {
                Err(refused(&reason))
            }
        },
        FileTransport::Fhir(path) => {
            let method = if path.ends_with("/fhir") { Method::POST } else { Method::PUT };
            let mut question = HttpRequest::new(method, *path, Bytes::from(file.bytes.clone()));
            question.content_type = "application/fhir+json";
            api.ask(question).await?;
            let sent: Value = serde_json::from_slice(&file.bytes).unwrap_or_default();
            let entries = sent["entry"].as_array().cloned().unwrap_or_default();
            let kinds = entries.iter().map(|entry| &entry["resource"]["resourceType"]);
            let kinds: Vec<&str> = kinds.filter_map(Value::as_str).collect();
            let own = sent["resourceType"].as_str().unwrap_or_default();
            Ok(if kinds.is_empty() { own.to_owned() } else { summarise_types(kinds.into_iter()) })
        }
        FileTransport::File(format) => {
            let parameters =
                [("format", Some((*format).to_owned())), ("source", Some(file.source.to_owned()))];
            let path = with_query("/api/v1/files", &parameters);
            let question = HttpRequest::new(Method::POST, path, Bytes::from(file.bytes.clone()));
            let taken: FileTaken = read(&api.ask(question).await?)?;
            if let Some(left) = taken.left_out.first() {
                return Err(refused(&format!("{} at {}", left.reason, left.location)));
            }
            let kinds = taken.resources.iter().filter_map(|one| one.resource.split('/').next());
            Ok(summarise_types(kinds))
        }
    }
}

/// Summarises resource types with their counts, for example `2 Observation, Condition`.
fn summarise_types<'a>(kinds: impl Iterator<Item = &'a str>) -> String {
    let mut counts: Vec<(&str, usize)> = Vec::new();
    for kind in kinds {
        match counts.iter_mut().find(|(known, _)| *known == kind) {
            Some((_, count)) => *count += 1,
            None => counts.push((kind, 1)),
        }
    }
    let words = counts.iter().map(|(kind, count)| match count {
        1 => (*kind).to_owned(),
        count => format!("{count} {kind}"),
    });
    words.collect::<Vec<_>>().join(", ")
}

/// Fetches the bytes that the node stored for a file. Images come from the image archive, not from
/// the patient's messages.
async fn fetch_original(api: &Api, digest: &str, file: &SourceFile) -> Result<Vec<u8>, Failure> {
    if matches!(file.way, FileTransport::File("dicom")) {
        let answer = api.http.ask(HttpRequest::get(image::wado_path())).await;
        let answer = answer.map_err(|error| api.unreachable(&error))?;
        return if answer.status == 200 {
            Ok(answer.body.to_vec())
        } else {
            Err(failure_from_response(&answer))
        };
    }
    let path = format!("/api/v1/patients/{}/messages/{digest}", percent_encode(PATIENT));
    let found: OriginalMessage = read(&api.get(path).await?)?;
    STANDARD.decode(&found.raw_base64).map_err(|error| Failure::failed(error.to_string()))
}

async fn verify_original(api: &Api, digest: &str, file: &SourceFile) -> Result<(), Failure> {
    if fetch_original(api, digest, file).await? == file.bytes {
        return Ok(());
    }
    Err(Failure::failed(format!(
        "{}: the stored original differs from the bytes sent",
        file.source
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_are_counted_in_their_order() {
        let kinds = ["Patient", "Observation", "Observation"];
        assert_eq!(summarise_types(kinds.into_iter()), "Patient, 2 Observation");
    }
}
