//! Prevents a leader without a majority from blocking elections. In openraft 0.9 a leader sends
//! heartbeats indefinitely, and nodes that receive them refuse to vote. With five voters, a leader
//! may reach too few nodes to commit but still reach one node whose vote the others need. That
//! would block elections forever (openraft issue 2080).

use std::time::Duration;

use tokio::time::Instant;

use crate::core::Core;
use crate::raft_types::Metrics;

/// The time without acknowledgement from a majority after which a leader stops sending heartbeats,
/// in multiples of the maximum election timeout.
pub(crate) const QUORUM_LOSS_TIMEOUTS: u64 = 2;
/// The time for which a leader without a majority pauses its heartbeats so that the other nodes can
/// hold an election, in multiples of the maximum election timeout. Afterwards the leader sends
/// another heartbeat, in case the majority is reachable again but has not elected a leader.
const HEARTBEAT_PAUSE_TIMEOUTS: u64 = 8;

/// Tracks when a leader without a majority last sent a heartbeat.
#[derive(Debug, Default)]
pub(crate) struct Heartbeats {
    spoke_at: Option<Instant>,
}

impl Heartbeats {
    /// Enables or disables this node's heartbeats until the next call.
    pub(crate) async fn update_sending(&mut self, core: &Core, metrics: &Metrics) {
        let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
        let leads = metrics.current_leader == Some(metrics.id);
        // A leader that is no longer a voter stops sending heartbeats, so that a voter can take
        // over.
        let votes = voters.contains(&metrics.id);
        let is_followed = !leads || core.has_recent_quorum_ack(metrics, &voters);
        core.raft.runtime_config().heartbeat(!leads || (votes && is_followed));
        if is_followed {
            self.spoke_at = None;
            return;
        }
        let timeout = Duration::from_millis(core.options.config.election_timeout_ms_max);
        let pause =
            timeout.saturating_mul(u32::try_from(HEARTBEAT_PAUSE_TIMEOUTS).unwrap_or(u32::MAX));
        // Send the first heartbeat immediately, because a leader that has just started has received
        // no acknowledgements yet.
        if votes && self.spoke_at.is_none_or(|spoke_at| spoke_at.elapsed() >= pause) {
            self.spoke_at = Some(Instant::now());
            if let Err(fatal) = core.raft.trigger().heartbeat().await {
                tracing::debug!(%fatal, "could not send a heartbeat to the followers");
            }
        }
    }
}
