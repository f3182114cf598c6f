//! The health of feeds: MQTT brokers, Kafka topics, and watched folders and buckets.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of a feed, as reported by the process that runs it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FeedReport {
    /// The name of the feed, without patient data.
    pub feed: String,
    /// The reason why the feed is stalled, without patient data; null if the feed is working. A
    /// stall expires after five minutes unless it is reported again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stalled: Option<String>,
}

/// A feed that cannot make progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StalledFeed {
    /// The name of the feed.
    pub feed: String,
    /// The reason why the feed is stalled; null for callers who may not see the source systems.
    pub reason: Option<String>,
}
