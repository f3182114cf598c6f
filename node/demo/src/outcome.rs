//! Checks the node's state after the simulated day: compares its census with the expected census
//! and collects totals for the summary.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use node_cli::client::http::{percent_encode, with_query};
use node_cli::client::remote::Api;
use node_cli::commands::formatting::{at, list};
use node_cli::failure::Failure;
use serde_json::Value;

use crate::generator::{FACILITY, Generated};
use crate::limits::{SETTLE_INTERVAL_MS, SETTLE_SECONDS_MAX, SUMMARY_CONCURRENCY};
use crate::live::parse_ward_counts;

/// Totals over all patients, as reported by the node.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct StoredTotals {
    pub(crate) patients: u64,
    pub(crate) observations: u64,
    /// The number of recorded model results.
    pub(crate) scores: u64,
    /// The number of alerts raised.
    pub(crate) alerts: u64,
    pub(crate) open_alerts: u64,
}

/// Fetches the facility's census by ward at the given second of the simulated day.
pub(crate) async fn census(
    api: &Api,
    generated: &Generated,
    second: i64,
) -> Result<BTreeMap<String, u64>, Failure> {
    let path = format!("/api/v1/facilities/{FACILITY}/census");
    let time = generated.calendar.fhir(second);
    let answer = api.get(with_query(&path, &[("at", Some(time))])).await?;
    Ok(parse_ward_counts(&answer))
}

/// Compares the node's hourly census with the expected census and returns the differences, if any.
/// Retries for a while, because patient actors notify the facility of their encounters only after
/// their own commit.
pub(crate) async fn census_differences(
    api: &Api,
    generated: &Generated,
) -> Result<Vec<String>, Failure> {
    let looks = SETTLE_SECONDS_MAX * 1_000 / SETTLE_INTERVAL_MS;
    let mut differences = Vec::new();
    for _ in 0..looks {
        differences = differences_now(api, generated).await?;
        if differences.is_empty() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(SETTLE_INTERVAL_MS)).await;
    }
    Ok(differences)
}

async fn differences_now(api: &Api, generated: &Generated) -> Result<Vec<String>, Failure> {
    const HOUR: i64 = 3_600;
    let path = format!("/api/v1/facilities/{FACILITY}/census-series");
    let time = |second| Some(generated.calendar.fhir(second));
    let span = generated.span_seconds;
    let parameters =
        [("from", time(HOUR)), ("to", time(span)), ("step-minutes", Some("60".to_owned()))];
    let answer = api.get(with_query(&path, &parameters)).await?;
    let hours = list(&answer, "/hours");
    let mut differences = Vec::new();
    let mut second = HOUR;
    for hour in hours {
        let (truth, found) = (generated.oracle.census(second), parse_ward_counts(hour));
        if truth != found {
            let hour = second / HOUR;
            differences.push(format!("hour {hour}: expected {truth:?}, node reports {found:?}"));
        }
        second += HOUR;
    }
    if second <= span {
        differences.push(format!("the node returned {} of {} hours", hours.len(), span / HOUR));
    }
    Ok(differences)
}

/// Queries every patient on the node and sums the counts.
pub(crate) async fn fetch_totals(api: &Api) -> Result<StoredTotals, Failure> {
    let parameters = [("limit", Some("1000".to_owned()))];
    let patients = api.list("/api/v1/patients", &parameters, "patients").await?;
    let ask = |patient: Value| async move {
        let id = percent_encode(patient.as_str().unwrap_or_default());
        let view = api.get(format!("/api/v1/patients/{id}")).await?;
        let timeline = api.get(format!("/api/v1/patients/{id}/timeline")).await?;
        Ok::<_, Failure>((view, timeline))
    };
    let mut answers =
        futures::stream::iter(patients).map(ask).buffer_unordered(SUMMARY_CONCURRENCY);
    let mut held = StoredTotals::default();
    while let Some(answer) = answers.next().await {
        let (view, timeline) = answer?;
        let number = |pointer: &str| view.pointer(pointer).and_then(Value::as_u64).unwrap_or(0);
        held.patients += 1;
        held.observations += number("/counts/observations");
        held.alerts += number("/counts/alerts");
        held.open_alerts += count(list(&view, "/alerts/open"), |_| true);
        // Count only the record's own items. Records merged into it are queried separately.
        held.scores += count(list(&timeline, "/items"), |item| {
            at(item, "/kind") == "score" && item.get("record").is_none()
        });
    }
    Ok(held)
}

fn count(items: &[Value], wanted: impl Fn(&Value) -> bool) -> u64 {
    u64::try_from(items.iter().filter(|item| wanted(item)).count()).unwrap_or(u64::MAX)
}
