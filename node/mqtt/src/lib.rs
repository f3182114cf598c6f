//! Measurements of device gateways over MQTT 3.1.1. The node subscribes with QoS 1 in a session
//! that the broker keeps, and acknowledges a message when what it says is durable, or when it waits
//! in quarantine (ACK-1). What comes twice is stored once.
//!
//! | module | what it does |
//! |---|---|
//! | `topic` | which topics are read, and which device a topic names |
//! | `connection` | the socket, with TLS |
//! | `packet_limit` | bounds the size of a packet without ending the connection |
//! | `health` | whether the feed is stalled |
//! | `feed` | the session: subscribing, and acknowledging in order |
//! | `work` | one message, until it is stored |

mod connection;
mod feed;
mod health;
mod packet_limit;
mod topic;
mod work;

use std::sync::Arc;

use node_client::tls::TlsConfig;

pub use feed::{Feed, FeedCounters};
pub use topic::{Topic, TopicError};

/// A broker.
#[derive(Clone)]
pub struct BrokerConfig {
    /// The name of the source: what comes from here is its traffic.
    pub name: String,
    /// `host:port`.
    pub address: String,
    /// How the broker proves who it is; `None`: plain text.
    pub tls: Option<Arc<TlsConfig>>,
    /// Under which name the broker keeps the session; no other client may have it.
    pub client_id: String,
    /// User name and password; an empty name: none.
    pub credentials: (String, String),
    /// What is read.
    pub topics: Vec<Topic>,
}

impl std::fmt::Debug for BrokerConfig {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "BrokerConfig({} at {})", self.name, self.address)
    }
}
