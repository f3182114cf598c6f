//! Counters of the MLLP gateway. Metric names contain no patient data (PHI-1).

use std::sync::atomic::{AtomicU64, Ordering};

use actors_runtime::metrics::{Counter, Latency};

use crate::message::{Disposition, ProcessedMessage};

/// The counters of the MLLP gateway since startup.
#[derive(Debug, Default)]
pub struct Counters {
    /// Connections that were accepted.
    pub connections_opened: Counter,
    /// Connections that ended.
    pub connections_closed: Counter,
    /// Connections rejected for lack of capacity.
    pub connections_refused: Counter,
    /// Messages that were applied.
    pub messages_accepted: Counter,
    /// Duplicate messages.
    pub messages_repeated: Counter,
    /// Messages and other fragments that were quarantined.
    pub messages_quarantined: Counter,
    /// Messages rejected with a request to resend.
    pub messages_refused: Counter,
    /// Bytes read.
    pub received_bytes: Counter,
    /// Bytes written.
    pub sent_bytes: Counter,
    /// The time from receiving a complete frame to writing its acknowledgement.
    pub answers: Latency,
    /// The peak number of bytes of incomplete messages buffered by one connection.
    buffered_bytes_peak: AtomicU64,
}

impl Counters {
    /// Returns the metric names and values in a stable order.
    #[must_use]
    pub fn snapshot(&self) -> Vec<(&'static str, u64)> {
        vec![
            ("medulla_mllp_connections_opened_total", self.connections_opened.get()),
            ("medulla_mllp_connections_closed_total", self.connections_closed.get()),
            ("medulla_mllp_connections_refused_total", self.connections_refused.get()),
            ("medulla_mllp_messages_accepted_total", self.messages_accepted.get()),
            ("medulla_mllp_messages_repeated_total", self.messages_repeated.get()),
            ("medulla_mllp_messages_quarantined_total", self.messages_quarantined.get()),
            ("medulla_mllp_messages_refused_total", self.messages_refused.get()),
            ("medulla_mllp_received_bytes_total", self.received_bytes.get()),
            ("medulla_mllp_sent_bytes_total", self.sent_bytes.get()),
            ("medulla_mllp_buffered_peak_bytes", self.buffered_bytes_peak()),
        ]
    }

    /// Returns the peak number of bytes of incomplete messages buffered by one connection.
    #[must_use]
    pub fn buffered_bytes_peak(&self) -> u64 {
        self.buffered_bytes_peak.load(Ordering::Relaxed)
    }

    pub(super) fn record_buffered(&self, bytes: usize) {
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        self.buffered_bytes_peak.fetch_max(bytes, Ordering::Relaxed);
    }

    pub(super) fn note(&self, received: &ProcessedMessage) {
        let counter = match received.disposition {
            Disposition::Accepted => &self.messages_accepted,
            Disposition::Duplicate => &self.messages_repeated,
            Disposition::Quarantined { .. } => &self.messages_quarantined,
            Disposition::Refused { .. } => &self.messages_refused,
        };
        counter.add(1);
    }
}
