//! `medulla export`: FHIR bulk export of a node's resources to files, as a consistent snapshot.

use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use http_body_util::BodyExt;
use hyper::Method;
use hyper::body::Bytes;
use serde_json::{Value, json};

use crate::client::http::{HttpRequest, with_query};
use crate::client::remote::{Api, Remote, failure_from_response};
use crate::failure::Failure;
use crate::screen::Screen;

/// The default purpose of use: health care operations.
const PURPOSE: &str = "HOPERAT";

/// Export all FHIR resources of a node to files, one per resource type
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Example:\n  medulla export --out ./export\n  medulla export --out ./new --type \
        Patient,Observation --since 2026-01-31\n  medulla ingest ./export --to \
        http://127.0.0.1:8080/fhir\n\nAll files reflect the same point in time, regardless of \
        writes during the export."
)]
pub struct ExportArguments {
    /// The folder for the files; created if it does not exist
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Only resources of these types
    #[arg(long = "type", value_name = "TYPES")]
    types: Option<String>,
    /// Only resources changed since this time
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Only members of this Group
    #[arg(long, value_name = "ID")]
    group: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the export fails at the node or a file cannot be downloaded or written.
pub async fn run(arguments: ExportArguments, screen: Screen) -> Result<(), Failure> {
    let ExportArguments { out, types, since, group, remote } = arguments;
    let wrong =
        |error: &std::io::Error| Failure::failed(format!("{}: {}", out.display(), error.kind()));
    std::fs::create_dir_all(&out).map_err(|error| wrong(&error))?;
    let api = remote.api(PURPOSE)?;
    let path = match group {
        Some(id) => format!("/fhir/Group/{}/$export", crate::client::http::percent_encode(&id)),
        None => "/fhir/$export".to_owned(),
    };
    let path = with_query(&path, &[("_type", types), ("_since", since)]);
    let begun =
        api.http.ask(HttpRequest::get(path)).await.map_err(|error| api.unreachable(&error))?;
    let status = begun.header("content-location").map(path_of).map(str::to_owned);
    let status = status.ok_or_else(|| failure_from_response(&begun))?;
    let manifest = manifest(&api, &status, &screen).await?;
    let (mut resources, mut files) = (0, 0);
    for list in ["output", "deleted"] {
        let listed = manifest[list].as_array().into_iter().flatten();
        for (number, file) in listed.enumerate() {
            let of = file["type"].as_str().unwrap_or("Resource");
            let name = match list {
                "deleted" => format!("deleted.{number}.ndjson"),
                _ => format!("{of}.{number}.ndjson"),
            };
            let url = file["url"].as_str().unwrap_or_default();
            let target = std::fs::File::create(out.join(&name)).map_err(|error| wrong(&error))?;
            let lines = fetch(&api, path_of(url), target).await?;
            if file["count"].as_u64().is_some_and(|count| count != lines) {
                // The counts can differ, because consent can be withdrawn or a record erased during
                // the download.
                screen.note(format!(
                    "{name}: only {lines} of {} resources are still accessible",
                    file["count"]
                ));
            }
            screen.say(format!("{name}: {lines}"));
            (resources, files) = (resources + lines, files + 1);
        }
    }
    let ended = HttpRequest::new(Method::DELETE, status, Bytes::new());
    api.http.ask(ended).await.map_err(|error| api.unreachable(&error))?;
    let at = &manifest["transactionTime"];
    screen.say(format!("{resources} resources in {files} files, as of {at}"));
    screen.result(&json!({ "resources": resources, "files": files, "transaction_time": at }));
    Ok(())
}

/// Returns the path of a FHIR URL of the node.
fn path_of(url: &str) -> &str {
    url.find("/fhir/").map_or(url, |at| &url[at..])
}

/// Polls the export status until the files are ready, and returns the manifest.
async fn manifest(api: &Api, status: &str, screen: &Screen) -> Result<Value, Failure> {
    loop {
        let answer = api.http.ask(HttpRequest::get(status)).await;
        let answer = answer.map_err(|error| api.unreachable(&error))?;
        match answer.status {
            200 => {
                let malformed = |_| Failure::failed("the node's response is not JSON");
                return serde_json::from_slice(&answer.body).map_err(malformed);
            }
            202 => {
                if let Some(progress) = answer.header("x-progress") {
                    screen.note(progress);
                }
                let pause = answer.retry_after().unwrap_or(Duration::from_secs(1));
                tokio::time::sleep(pause).await;
            }
            _ => return Err(failure_from_response(&answer)),
        }
    }
}

/// Streams a file to `target` and returns its number of lines.
async fn fetch(api: &Api, path: &str, mut target: std::fs::File) -> Result<u64, Failure> {
    let response = api.http.open(HttpRequest::get(path)).await;
    let response = response.map_err(|error| api.unreachable(&error))?;
    if response.status() != 200 {
        return Err(Failure::failed(format!(
            "a file download was rejected: HTTP status {}",
            response.status()
        )));
    }
    let (mut body, mut lines) = (response.into_body(), 0);
    while let Some(frame) = body.frame().await {
        let cut = |_| Failure::failed("the connection broke during a file download; try again");
        let Ok(bytes) = frame.map_err(cut)?.into_data() else { continue };
        lines += u64::try_from(bytes.iter().filter(|byte| **byte == b'\n').count()).unwrap_or(0);
        target.write_all(&bytes).map_err(|error| Failure::failed(error.kind().to_string()))?;
    }
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_is_extracted_from_a_node_url() {
        assert_eq!(path_of("https://h:1/fhir/$export-status/1"), "/fhir/$export-status/1");
    }
}
