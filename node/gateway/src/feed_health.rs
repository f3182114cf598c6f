//! Feed health monitoring (LOSS-1). The task or external process that runs a feed reports a stall
//! here, and repeats the report while the stall lasts. The node that receives the report counts it
//! in `medulla_feeds_stalled`, and stores it so that the console of every node shows it.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use actors_runtime::SubmitError;
use actors_store::{KeyRange, Mutation, RangeQuery, keys};
use bytes::Bytes;
use schema_types::error_code::ErrorCode;
use schema_types::ids::TenantId;
use schema_types::time::{MICROS_PER_MINUTE, Timestamp};
use serde::{Deserialize, Serialize};

use crate::context::Gateway;
use crate::error::ApiError;

/// Interval between reports of one stall, in seconds.
pub const REPORT_SECONDS: u64 = 30;
/// Maximum number of stalled feeds per node, and per tenant (LIM-1).
pub const STALLED_FEEDS_MAX: usize = 256;
/// Maximum length of a feed name or a stall reason, in bytes (LIM-1).
pub const TEXT_BYTES_MAX: usize = 512;
/// Time for which a report is valid, in microseconds. Reports expire because the feed may have been
/// removed.
const EXPIRY_MICROS: i64 = 5 * MICROS_PER_MINUTE;
const INDEX: &str = "stalled-feeds";

#[derive(Clone, Serialize, Deserialize)]
struct Stall {
    feed: String,
    reason: String,
    reported_at: Timestamp,
}

impl Stall {
    fn is_valid(&self, now: Timestamp) -> bool {
        now.micros_since(self.reported_at) < EXPIRY_MICROS
    }
}

type Stalls = BTreeMap<(TenantId, String), Stall>;

/// The stalls that were reported to this node. They are also held in memory, because an unavailable
/// store is one cause of a stall.
#[derive(Default)]
pub(crate) struct StalledFeeds(Mutex<Stalls>);

impl StalledFeeds {
    fn valid(&self, now: Timestamp) -> MutexGuard<'_, Stalls> {
        // A panic cannot leave the map inconsistent, so a poisoned lock is safe to use.
        let mut stalls = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        stalls.retain(|_, stall| stall.is_valid(now));
        stalls
    }
}

fn key(gateway: &Gateway, feed: &str) -> Bytes {
    keys::index(INDEX, gateway.tenant.as_str()).text(feed).finish()
}

/// Reports the reason why a feed is stalled, or `None` if it is healthy. Neither string may contain
/// patient data (PHI-1).
///
/// # Errors
/// Fails if a limit is exceeded or the report cannot be stored. This node shows the stall even if
/// it cannot be stored.
pub async fn report(gateway: &Gateway, feed: &str, reason: Option<&str>) -> Result<(), ApiError> {
    if feed.is_empty() || feed.len().max(reason.map_or(0, str::len)) > TEXT_BYTES_MAX {
        let expected = format!(
            "feed is required; feed and stalled must each be at most {TEXT_BYTES_MAX} bytes"
        );
        return Err(ApiError::bad_request(expected));
    }
    let (now, name) = (gateway.runtime.now(), (gateway.tenant.clone(), feed.to_owned()));
    let Some(reason) = reason else {
        gateway.shared.get::<StalledFeeds>().valid(now).remove(&name);
        return Ok(gateway.runtime.write_counts(vec![Mutation::clear(key(gateway, feed))]).await?);
    };
    let stall = Stall { feed: feed.to_owned(), reason: reason.to_owned(), reported_at: now };
    {
        let mut stalls = gateway.shared.get::<StalledFeeds>().valid(now);
        if stalls.len() >= STALLED_FEEDS_MAX && !stalls.contains_key(&name) {
            let reason = format!("more than {STALLED_FEEDS_MAX} feeds are stalled");
            return Err(ApiError::new(ErrorCode::EntityLimit, reason));
        }
        stalls.insert(name, stall.clone());
    }
    let expired = stored(gateway).await?.into_iter().filter(|one| !one.is_valid(now));
    let expired = expired.filter(|one| one.feed != feed);
    let mut rows: Vec<_> = expired.map(|one| Mutation::clear(key(gateway, &one.feed))).collect();
    // Serialising strings and a number cannot fail.
    rows.push(Mutation::set(key(gateway, feed), serde_json::to_vec(&stall).unwrap_or_default()));
    Ok(gateway.runtime.write_counts(rows).await?)
}

async fn stored(gateway: &Gateway) -> Result<Vec<Stall>, SubmitError> {
    let prefix = keys::index(INDEX, gateway.tenant.as_str()).finish();
    let snapshot = gateway.runtime.snapshot().await?;
    let query = RangeQuery::forward(KeyRange::prefix(&prefix), STALLED_FEEDS_MAX);
    let rows = query.read(&*snapshot).await?;
    let damaged = |_| SubmitError::Damaged { place: "stalled feed".to_owned() };
    rows.iter().map(|(_, row)| serde_json::from_slice(row).map_err(damaged)).collect()
}

/// Returns the number of stalled feeds that report to this node.
pub fn count(gateway: &Gateway) -> usize {
    gateway.shared.get::<StalledFeeds>().valid(gateway.runtime.now()).len()
}

/// Returns the tenant's stalled feeds on all nodes, with their reasons.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn stalled(gateway: &Gateway) -> Result<BTreeMap<String, String>, SubmitError> {
    let mut stalls = stored(gateway).await?;
    let now = gateway.runtime.now();
    let local = gateway.shared.get::<StalledFeeds>().valid(now);
    let local = local.iter().filter(|((tenant, _), _)| *tenant == gateway.tenant);
    stalls.extend(local.map(|(_, stall)| stall.clone()));
    Ok(stalls
        .into_iter()
        .filter(|one| one.is_valid(now))
        .map(|one| (one.feed, one.reason))
        .collect())
}
