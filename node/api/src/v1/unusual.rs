//! `GET /api/v1/audit/unusual`: access anomalies, found by comparing a user's accesses on one day
//! with the same user's previous 90 days. This module does not detect the anomalies; it describes
//! them and links to the audit records.

use std::sync::Arc;

use actors_runtime::access_anomalies::{
    self, AccessCategory, DAYS_RETAINED, Day, UtcOffsetFn, day_and_hour,
};
use actors_store::Snapshot;
use axum::extract::State;
use axum::response::Response;
use node_gateway::access_anomalies::{
    AccessAnomalyKind, DetectedAnomaly, east, find_anomalies, may_be_anomalous,
};
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::json::instant;
use node_rest::access::{admit, page_of};
use node_rest::app::App;
use node_rest::limits::ANOMALY_RECORDS_MAX;
use node_rest::request::{RequestHead, time_parameter};
use node_rest::response::{ApiResult, finish};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use schema_api::unusual::{Unusual, UnusualList};
use schema_types::audit::AuditDraft;
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_SECOND, Timestamp};

/// `GET /api/v1/audit/unusual?at=`.
pub(crate) async fn get_unusual(State(app): State<Arc<App>>, head: RequestHead) -> Response {
    finish(Box::pin(unusual(&app, &head)).await)
}

async fn unusual(app: &App, head: &RequestHead) -> ApiResult<UnusualList> {
    head.only(&["at", "after", "limit"])?;
    let (gateway, now) = (&app.gateway, app.gateway.runtime.now());
    let at = time_parameter(head, "at")?.unwrap_or(now);
    admit(app, head, gateway.facility("audit"), "audit-unusual").await?;
    let east = east(gateway);
    let complete =
        gateway.runtime.update_access_statistics(&east, None, ANOMALY_RECORDS_MAX).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let (day, _) = day_and_hour(at, east(at));
    let from = start_of_local_day(day, &east);
    let to = start_of_local_day(day + 1, &east).min(now.max(from));
    let (mut people, mut busy) = (0, Vec::new());
    let take = |who: String, today: Day| {
        people += 1;
        if may_be_anomalous(&today) {
            busy.push((who, today));
        }
    };
    access_anomalies::for_each_user(&*snapshot, &gateway.tenant, day, take).await?;
    let mut findings = Vec::new();
    for (who, today) in busy {
        let before = days_before(&*snapshot, gateway, day, &who).await?;
        let anomalies = find_anomalies(&today, &before).into_iter();
        findings.extend(anomalies.map(|one| anomaly_to_api(&who, &one, before.len(), day, &east)));
    }
    findings.sort_by_key(place);
    let (findings, next) = page_of(app, head, findings, place).await?;
    Ok(UnusualList { from: instant(from), to: instant(to), people, findings, next, complete })
}

/// Returns a sort key that orders findings by descending count.
fn place(one: &Unusual) -> String {
    format!("{:010} {} {}", u32::MAX - one.times, one.principal, one.words)
}

/// Returns the start of a local day.
fn start_of_local_day(day: i64, east: &UtcOffsetFn) -> Timestamp {
    let utc = Timestamp::from_unix_micros(day.saturating_mul(MICROS_PER_DAY));
    // The UTC offset may change during the night, so use the offset at local midnight rather than
    // at midnight UTC.
    let near = utc.plus_micros(-east(utc) * MICROS_PER_SECOND);
    utc.plus_micros(-east(near) * MICROS_PER_SECOND)
}

/// Returns the preceding days on which the user was active.
async fn days_before(
    snapshot: &dyn Snapshot,
    gateway: &Gateway,
    day: i64,
    who: &str,
) -> Result<Vec<Day>, ApiError> {
    let mut before = Vec::new();
    for number in day - DAYS_RETAINED..day {
        let known = access_anomalies::day_of(snapshot, (&gateway.tenant, number, who)).await?;
        if known != Day::default() {
            before.push(known);
        }
    }
    Ok(before)
}

fn anomaly_to_api(
    who: &str,
    finding: &DetectedAnomaly,
    days: usize,
    day: i64,
    east: &UtcOffsetFn,
) -> Unusual {
    let DetectedAnomaly { kind, times, usual } = finding;
    let charts = format!("opened {} charts", times.count);
    let hour =
        |hour: u8| start_of_local_day(day, east).plus_micros(i64::from(hour) * MICROS_PER_HOUR);
    let (mut from, mut to) = (start_of_local_day(day, east), start_of_local_day(day + 1, east));
    let (word, words, more) = match kind {
        AccessAnomalyKind::Charts => ("charts", charts, "&counted=charts".to_owned()),
        AccessAnomalyKind::Elsewhere(home) => {
            let ward = home.rsplit('/').next().filter(|ward| !ward.is_empty()).unwrap_or(home);
            let more = format!("&counted=charts&outside={}", encode_query_value(home));
            ("elsewhere", format!("{charts} outside {ward}"), more)
        }
        AccessAnomalyKind::Denied => {
            let words = format!("was denied {} times", times.count);
            ("denied", words, "&counted=denials".to_owned())
        }
        AccessAnomalyKind::Purpose(purpose) => {
            let more = format!("&counted=charts&purpose={}", encode_query_value(purpose));
            ("purpose", format!("{charts} for {}", purpose_display_text(purpose)), more)
        }
        AccessAnomalyKind::Hours(first, end) => {
            (from, to) = (hour(*first), hour(*end));
            let words = format!("{charts} between {first:02}:00 and {end:02}:00");
            ("hours", words, "&counted=charts".to_owned())
        }
    };
    let [from, to] = [from, to].map(|at| encode_query_value(instant(at).as_str()));
    let user = encode_query_value(who);
    Unusual {
        kind: word.to_owned(),
        principal: who.to_owned(),
        words,
        times: times.count,
        usual: *usual,
        days,
        since: instant(times.first()),
        until: instant(times.last()),
        records: format!("/api/v1/audit/records?user={user}&from={from}&to={to}{more}"),
    }
}

fn purpose_display_text(purpose: &str) -> &str {
    match purpose {
        "TREAT" => "treatment",
        "ETREAT" => "emergency treatment",
        "HOPERAT" => "hospital operations",
        "HSYSADMIN" => "system administration",
        "HRESCH" => "research",
        "PATRQT" => "a patient's request",
        "HPAYMT" => "payment",
        other => other,
    }
}

/// The characters to percent-encode: all except the unreserved ones of RFC 3986.
const QUERY_ESCAPE_SET: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Percent-encodes text for a URL query.
pub(super) fn encode_query_value(text: &str) -> String {
    utf8_percent_encode(text, QUERY_ESCAPE_SET).to_string()
}

/// The filter for the audit report that a finding links to.
pub(super) struct RecordFilter {
    counted: Option<AccessCategory>,
    /// The user's activity on that day and usual ward. If set, only accesses to the charts of
    /// patients outside that ward match.
    outside: Option<(Day, String)>,
}

impl RecordFilter {
    /// Builds the filter from the `counted` and `outside` parameters.
    pub(super) async fn of(
        app: &App,
        head: &RequestHead,
        from: Timestamp,
    ) -> Result<Self, ApiError> {
        let counted = match head.parameter("counted") {
            None => None,
            Some("charts") => Some(AccessCategory::Chart),
            Some("denials") => Some(AccessCategory::Denial),
            Some(_) => return Err(ApiError::bad_request("counted must be charts or denials")),
        };
        let outside = match (head.parameter("outside"), head.parameter("user")) {
            (None, _) => None,
            (Some(_), None) => {
                return Err(ApiError::bad_request("parameter outside requires parameter user"));
            }
            (Some(place), Some(user)) => {
                let (gateway, east) = (&app.gateway, east(&app.gateway));
                let (day, _) = day_and_hour(from, east(from));
                let snapshot = gateway.runtime.snapshot().await?;
                let day =
                    access_anomalies::day_of(&*snapshot, (&gateway.tenant, day, user)).await?;
                Some((day, place.to_owned()))
            }
        };
        Ok(Self { counted, outside })
    }

    pub(super) fn has(&self, record: &AuditDraft) -> bool {
        let counts = self.counted.is_none_or(|wanted| AccessCategory::of(record) == Some(wanted));
        let is_outside = |(day, place): &(Day, String)| {
            AccessCategory::of(record) == Some(AccessCategory::Chart)
                && day.is_outside(record.entity.hash(), place)
        };
        counts && self.outside.as_ref().is_none_or(is_outside)
    }
}
