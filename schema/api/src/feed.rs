//! The health of feeds: MQTT brokers, Kafka topics, and watched folders and buckets.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of a feed, as the process that runs it reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FeedReport {
    /// The name of the feed, without patient data.
    pub feed: String,
    /// Why the feed is stalled, without patient data. Null: it works. A stall expires after five
    /// minutes unless it is reported again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stalled: Option<String>,
}

/// A feed that cannot make progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StalledFeed {
    /// The name of the feed.
    pub feed: String,
    /// Why it is stalled. Null for callers who may not see the sources.
    pub reason: Option<String>,
}
