//! The health of feeds (LOSS-1). Whatever runs a feed, a task of this node or another process,
//! reports a stall here and repeats the report while it lasts. The node that got the report counts
//! it in `medulla_feeds_stalled`, and stores it so that the console of every node shows it.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use actors_runtime::SubmitError;
use actors_store::{KeyRange, Mutation, RangeQuery, keys};
use bytes::Bytes;
use schema_types::error_code::ErrorCode;
use schema_types::ids::TenantId;
use schema_types::time::{MICROS_PER_MINUTE, Timestamp};
use serde::{Deserialize, Serialize};

use crate::error::ApiError;
use crate::gateway::Gateway;

/// Seconds between two reports of one stall.
pub const REPORT_SECONDS: u64 = 30;
/// Stalled feeds of one node, and of one tenant (LIM-1).
pub const STALLED_FEEDS_MAX: usize = 256;
/// Bytes of the name of a feed, and of the reason of a stall (LIM-1).
pub const TEXT_BYTES_MAX: usize = 512;
/// How long a report is valid, microseconds. The feed may have been removed since.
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

/// The stalls that were reported to this node. They are in memory too, because a store that is
/// unavailable is one reason for a stall.
#[derive(Default)]
pub(crate) struct StalledFeeds(Mutex<Stalls>);

impl StalledFeeds {
    fn valid(&self, now: Timestamp) -> MutexGuard<'_, Stalls> {
        // The map is consistent between statements.
        let mut stalls = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        stalls.retain(|_, stall| stall.is_valid(now));
        stalls
    }
}

fn key(gateway: &Gateway, feed: &str) -> Bytes {
    keys::index(INDEX, gateway.tenant.as_str()).text(feed).finish()
}

/// Reports why a feed is stalled, or with `None` that it works. Neither text may contain patient
/// data (PHI-1).
///
/// # Errors
/// When a limit is exceeded, or the store does not accept the report. This node shows it even then.
pub async fn report(gateway: &Gateway, feed: &str, reason: Option<&str>) -> Result<(), ApiError> {
    if feed.is_empty() || feed.len().max(reason.map_or(0, str::len)) > TEXT_BYTES_MAX {
        let expected =
            format!("feed is required; feed and stalled have at most {TEXT_BYTES_MAX} bytes");
        return Err(ApiError::bad_request(expected));
    }
    let (now, name) = (gateway.runtime.now(), (gateway.tenant.clone(), feed.to_owned()));
    let Some(reason) = reason else {
        gateway.registry.feeds.valid(now).remove(&name);
        return Ok(gateway.runtime.write_counts(vec![Mutation::clear(key(gateway, feed))]).await?);
    };
    let stall = Stall { feed: feed.to_owned(), reason: reason.to_owned(), reported_at: now };
    {
        let mut stalls = gateway.registry.feeds.valid(now);
        if stalls.len() >= STALLED_FEEDS_MAX && !stalls.contains_key(&name) {
            let reason = format!("more than {STALLED_FEEDS_MAX} feeds are stalled");
            return Err(ApiError::new(ErrorCode::EntityLimit, reason));
        }
        stalls.insert(name, stall.clone());
    }
    let expired = stored(gateway).await?.into_iter().filter(|one| !one.is_valid(now));
    let expired = expired.filter(|one| one.feed != feed);
    let mut rows: Vec<_> = expired.map(|one| Mutation::clear(key(gateway, &one.feed))).collect();
    // Texts and a number always serialise.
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

/// The number of stalled feeds that report to this node.
pub(crate) fn count(gateway: &Gateway) -> usize {
    gateway.registry.feeds.valid(gateway.runtime.now()).len()
}

/// The stalled feeds of the tenant on all nodes, with their reasons.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn stalled(gateway: &Gateway) -> Result<BTreeMap<String, String>, SubmitError> {
    let mut stalls = stored(gateway).await?;
    let now = gateway.runtime.now();
    let local = gateway.registry.feeds.valid(now);
    let local = local.iter().filter(|((tenant, _), _)| *tenant == gateway.tenant);
    stalls.extend(local.map(|(_, stall)| stall.clone()));
    Ok(stalls
        .into_iter()
        .filter(|one| one.is_valid(now))
        .map(|one| (one.feed, one.reason))
        .collect())
}
