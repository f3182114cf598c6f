//! Ingests measurements from device gateways over MQTT 3.1.1
//! (<https://docs.oasis-open.org/mqtt/mqtt/v3.1.1/mqtt-v3.1.1.html>). The node subscribes with QoS
//! 1 in a persistent session and acknowledges a message once its content is durably stored or
//! quarantined (ACK-1). Duplicates are stored only once.
//!
//! | module | what it does |
//! |---|---|
//! | `topic` | topic filters, and extraction of the device ID from a topic |
//! | `connection` | the socket, with TLS |
//! | `packet_limit` | bounds the size of a packet without ending the connection |
//! | `health` | stall detection |
//! | `feed` | the session: subscribing, and acknowledging in order |
//! | `work` | stores one message, with retries |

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

/// The configuration of a broker.
#[derive(Clone)]
pub struct BrokerConfig {
    /// The name of the source system to which this broker's traffic is attributed.
    pub name: String,
    /// The broker's address, as `host:port`.
    pub address: String,
    /// The TLS configuration that verifies the broker, or `None` for plaintext.
    pub tls: Option<Arc<TlsConfig>>,
    /// The client ID under which the broker stores the session. It must be unique among the
    /// broker's clients.
    pub client_id: String,
    /// The user name and password. No credentials are sent if the name is empty.
    pub credentials: (String, String),
    /// The topics to subscribe to.
    pub topics: Vec<Topic>,
}

impl std::fmt::Debug for BrokerConfig {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "BrokerConfig({} at {})", self.name, self.address)
    }
}
