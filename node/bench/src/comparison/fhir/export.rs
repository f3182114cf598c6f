//! Runs `$export` as a Bulk Data Access client does: starts the export, polls for the manifest and
//! downloads the files concurrently.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::stream::{self, TryStreamExt};
use schema_env::Clock;
use serde_json::Value;

use crate::error::BenchError;
use crate::http::{self, Connection};
use crate::report::{Report, as_float, ratio, rounded};

/// The number of files downloaded concurrently.
const FETCHED_AT_ONCE: usize = 4;
/// The interval between status polls, in milliseconds.
const POLL_INTERVAL_MS: u64 = 20;
/// The number of polls (half an hour) after which an export times out.
const POLLS_MAX: u32 = 90_000;
/// The export request, which covers all generated resource types.
const EXPORT: &str = "/fhir/$export?_type=Patient,Encounter,Observation";

fn failed(error: impl std::fmt::Display) -> BenchError {
    BenchError::outside("export", error)
}

/// Returns the path of a URL. The host is dropped, because it may resolve only for the node's own
/// clients.
fn path_of(address: &str) -> &str {
    let rest = address.split_once("://").map_or(address, |(_, rest)| rest);
    rest.find('/').and_then(|begin| rest.get(begin..)).unwrap_or("/")
}

/// Exports everything and reports the throughput.
///
/// # Errors
/// Returns [`BenchError::Outside`] if the node rejects a request.
pub(super) async fn run(address: &str, clock: &Arc<dyn Clock>) -> Result<Report, BenchError> {
    let began = clock.monotonic_micros();
    let manifest = manifest(address).await?;
    let prepared = clock.monotonic_micros();
    let files = manifest.get("output").and_then(Value::as_array).cloned().unwrap_or_default();
    let count = |file: &Value| file.get("count").and_then(Value::as_u64).unwrap_or(0);
    let resources: u64 = files.iter().map(count).sum();
    let lines = AtomicU64::new(0);
    stream::iter(files.iter().map(Ok))
        .try_for_each_concurrent(FETCHED_AT_ONCE, |file| {
            let url = file.get("url").and_then(Value::as_str).unwrap_or_default();
            fetch(address, path_of(url), &lines)
        })
        .await?;
    let ended = clock.monotonic_micros();
    let mut report = Report::default();
    report.set("resources", resources);
    report.set("lines", lines.into_inner());
    report.set("files", files.len());
    let rate = |micros: u64| ratio(resources.saturating_mul(1_000_000), micros);
    report.set("manifest_seconds", rounded(as_float(prepared - began) / 1e6));
    report.set("files_seconds", rounded(as_float(ended - prepared) / 1e6));
    report.set("manifest_resources_per_second", rate(prepared - began));
    report.set("files_resources_per_second", rate(ended - prepared));
    report.set("resources_per_second", rate(ended - began));
    Ok(report)
}

/// Starts an export and waits for its manifest.
async fn manifest(address: &str) -> Result<Value, BenchError> {
    let mut connection = Connection::open(address).await.map_err(failed)?;
    let headers = "accept: application/fhir+json\r\nprefer: respond-async\r\n";
    let kick_off =
        connection.exchange(&http::bare("GET", EXPORT, headers)).await.map_err(failed)?;
    let place = kick_off.location.as_deref().filter(|_| kick_off.status == 202);
    let place = http::get(path_of(place.ok_or_else(|| failed(kick_off.code()))?));
    for _ in 0..POLLS_MAX {
        let answer = connection.exchange(&place).await.map_err(failed)?;
        match answer.status {
            200 => return serde_json::from_slice(&answer.body).map_err(failed),
            202 => tokio::time::sleep(Duration::from_millis(POLL_INTERVAL_MS)).await,
            _ => return Err(failed(answer.code())),
        }
    }
    Err(failed("timed out waiting for the manifest"))
}

async fn fetch(address: &str, path: &str, lines: &AtomicU64) -> Result<(), BenchError> {
    let mut connection = Connection::open(address).await.map_err(failed)?;
    let (status, count) = connection.count_lines(&http::get(path)).await.map_err(failed)?;
    if status != 200 {
        return Err(failed(format!("{path}: http-{status}")));
    }
    lines.fetch_add(count, Ordering::Relaxed);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_what_follows_the_host() {
        assert_eq!(path_of("http://node:1/fhir/$export-status/1"), "/fhir/$export-status/1");
        assert_eq!(path_of("/fhir/a"), "/fhir/a");
        assert_eq!(path_of("http://node"), "/");
    }
}
