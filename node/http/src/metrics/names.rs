//! The `# HELP` text of each metric. The encoder adds the full stop. An unlisted metric gets a
//! placeholder built from its name, which the binary's tests reject.

/// The prefix of the help text for metrics without an entry.
pub(super) const UNDESCRIBED: &str = "Not described: ";

/// Name prefixes and help texts for failed inter-node connections. There is one metric per cause.
const FAULTS: [(&str, &str); 3] = [
    ("medulla_peer_fault_", "Connections between nodes that failed or ended"),
    ("medulla_raft_fault_", "Connections between nodes for Raft that failed or ended"),
    ("medulla_store_fault_", "Connections to the store that failed or ended"),
];

/// Returns the help text for a metric.
pub(super) fn help(name: &str) -> String {
    if let Ok(place) = HELP.binary_search_by(|(known, _)| (*known).cmp(name)) {
        return HELP[place].1.to_owned();
    }
    let fault = FAULTS.iter().find_map(|(prefix, what)| Some((what, name.strip_prefix(*prefix)?)));
    match fault {
        Some((what, fault)) => {
            format!("{what}: {}", fault.trim_end_matches("_total").replace('_', " "))
        }
        None => format!("{UNDESCRIBED}{name}"),
    }
}

/// Metric names in sorted order, with their help texts.
const HELP: [(&str, &str); 119] = [
    ("medulla_audit_feed_failures_total", "Failed deliveries to the audit repository"),
    ("medulla_audit_feed_records_total", "Audit records accepted by the audit repository"),
    ("medulla_cluster_audit_heads_anchored_total", "Audit log heads anchored in the cluster"),
    (
        "medulla_cluster_audit_heads_contradicted_total",
        "Audit log heads that contradict those anchored in the cluster",
    ),
    ("medulla_cluster_calls_forwarded_total", "Calls that this node forwarded to the owner"),
    ("medulla_cluster_calls_lost_total", "Calls whose response was lost"),
    ("medulla_cluster_calls_unreached_total", "Calls that did not reach the owner"),
    ("medulla_cluster_leads", "Whether this node leads the cluster's control plane"),
    ("medulla_cluster_lease_renewals_failed_total", "Failed lease renewals by this node"),
    ("medulla_cluster_lease_renewals_total", "Lease renewals by this node"),
    (
        "medulla_cluster_log_applied",
        "Entries of the control plane's log that this node has applied",
    ),
    ("medulla_cluster_nodes_alive", "Live nodes in this node's view of the cluster"),
    (
        "medulla_cluster_proposals_refused_total",
        "Proposals by this leader that the control plane rejected",
    ),
    ("medulla_cluster_shards_dropped_total", "Shards released by this node"),
    ("medulla_cluster_shards_not_open", "Shards of the cluster that no node serves"),
    ("medulla_cluster_shards_owned", "Shards that this node serves"),
    ("medulla_cluster_steps_failed_total", "Shard hand-off steps that failed and will be retried"),
    ("medulla_cluster_steps_total", "Shard hand-off steps performed by this node"),
    ("medulla_feeds_stalled", "Feeds (MQTT, Kafka, folder, bucket) that cannot make progress"),
    ("medulla_http_body_bytes_total", "Bytes of HTTP requests"),
    ("medulla_http_duplicates_total", "Duplicate inputs received over HTTP"),
    ("medulla_http_quarantined_total", "Inputs received over HTTP that were quarantined"),
    ("medulla_http_requests_failed_total", "HTTP requests with a 5xx response"),
    ("medulla_http_requests_overloaded_total", "HTTP requests with a 429 response"),
    ("medulla_http_requests_panicked_total", "HTTP requests whose handler panicked"),
    ("medulla_http_requests_refused_total", "HTTP requests with a 4xx response other than 429"),
    ("medulla_http_requests_total", "Completed HTTP requests"),
    (
        "medulla_mllp_buffered_peak_bytes",
        "Peak bytes of incomplete messages buffered by one connection",
    ),
    ("medulla_mllp_connections_closed_total", "HL7 v2 connections closed"),
    ("medulla_mllp_connections_opened_total", "HL7 v2 connections accepted"),
    ("medulla_mllp_connections_refused_total", "HL7 v2 connections rejected for lack of capacity"),
    ("medulla_mllp_messages_accepted_total", "HL7 v2 messages applied"),
    ("medulla_mllp_messages_quarantined_total", "HL7 v2 messages quarantined"),
    ("medulla_mllp_messages_refused_total", "HL7 v2 messages rejected with a request to resend"),
    ("medulla_mllp_messages_repeated_total", "Duplicate HL7 v2 messages"),
    ("medulla_mllp_received_bytes_total", "Bytes of HL7 v2 received"),
    ("medulla_mllp_sent_bytes_total", "Bytes of HL7 v2 sent"),
    ("medulla_mqtt_failures_total", "Failed MQTT connections and rejected subscriptions"),
    ("medulla_mqtt_messages_total", "MQTT device messages applied"),
    ("medulla_mqtt_quarantined_total", "MQTT device messages quarantined"),
    ("medulla_mqtt_repeats_total", "Duplicate MQTT device messages"),
    ("medulla_peer_answers_refused_total", "Responses from other nodes that could not be read"),
    ("medulla_peer_answers_unmatched_total", "Responses from other nodes that matched no call"),
    ("medulla_peer_batch_sent_bytes_total", "Bytes sent to other nodes"),
    ("medulla_peer_batches_received_total", "Batches received from other nodes"),
    ("medulla_peer_batches_sent_total", "Batches sent to other nodes"),
    ("medulla_peer_batches_stale_total", "Batches from connections that had already ended"),
    ("medulla_peer_calls_answered_total", "Calls to other nodes that received a response"),
    ("medulla_peer_calls_late_total", "Calls to other nodes that timed out"),
    (
        "medulla_peer_calls_lost_total",
        "Calls to other nodes whose connection ended before the response",
    ),
    ("medulla_peer_calls_overloaded_total", "Calls to other nodes rejected for lack of capacity"),
    ("medulla_peer_calls_refused_total", "Calls to other nodes that were rejected"),
    ("medulla_peer_calls_total", "Calls to other nodes"),
    ("medulla_peer_dials_total", "Connection attempts by this node"),
    ("medulla_peer_handlers_failed_total", "Calls from other nodes whose handler failed"),
    ("medulla_peer_replies_refused_total", "Responses to other nodes that could not be sent"),
    (
        "medulla_peer_requests_late_total",
        "Calls from other nodes that arrived too late to be served",
    ),
    ("medulla_peer_requests_refused_total", "Calls from other nodes that were rejected"),
    ("medulla_peer_requests_total", "Calls from other nodes"),
    ("medulla_peer_sessions_ended_total", "Connections between nodes that ended"),
    ("medulla_peer_sessions_opened_total", "Connections between nodes that were opened"),
    ("medulla_ready", "Whether this node is ready to accept requests"),
    ("medulla_rpc_calls_overloaded_total", "RPC calls rejected for lack of capacity"),
    ("medulla_rpc_calls_total", "RPC calls"),
    ("medulla_rpc_connections_refused_total", "RPC connections rejected for lack of capacity"),
    ("medulla_rpc_connections_total", "RPC connections accepted"),
    ("medulla_rpc_logins_total", "Logins over RPC"),
    ("medulla_rpc_pushes_total", "Messages sent to subscribers"),
    (
        "medulla_rpc_slow_subscribers_total",
        "Subscribers disconnected because they did not read their messages",
    ),
    ("medulla_runtime_audit_records_total", "Audit records written"),
    ("medulla_runtime_batches_committed_total", "Transactions durably committed"),
    ("medulla_runtime_batches_failed_total", "Transactions that failed"),
    ("medulla_runtime_commands_accepted_total", "Commands applied"),
    ("medulla_runtime_commands_in_flight", "Commands in progress"),
    ("medulla_runtime_commands_in_flight_limit", "Maximum number of commands in progress"),
    ("medulla_runtime_commands_overloaded_total", "Commands rejected for lack of capacity"),
    ("medulla_runtime_commands_rejected_total", "Commands rejected by their entity"),
    ("medulla_runtime_commands_repeated_total", "Duplicate commands"),
    ("medulla_runtime_commit_queue_units", "Decisions queued for a transaction"),
    ("medulla_runtime_entities_activated_total", "Entities loaded into memory"),
    ("medulla_runtime_entities_failed_total", "Entities that failed and were restarted"),
    ("medulla_runtime_entities_passivated_total", "Entities evicted from memory"),
    ("medulla_runtime_entities_refused_total", "Entities not loaded for lack of memory capacity"),
    ("medulla_runtime_entities_reloaded_total", "Entities reloaded after a failed transaction"),
    ("medulla_runtime_events_recorded_total", "Events written to journals"),
    (
        "medulla_runtime_group_marks_renewed_total",
        "Times this node stopped waiting for transactions of other nodes",
    ),
    (
        "medulla_runtime_group_members_held_total",
        "Entities held for transactions coordinated by other nodes",
    ),
    ("medulla_runtime_outbox_delivered_total", "Messages between entities that were applied"),
    ("medulla_runtime_outbox_queue_messages", "Messages between entities queued in memory"),
    (
        "medulla_runtime_outbox_refused_total",
        "Messages between entities rejected by their receiver",
    ),
    ("medulla_runtime_resident_devices", "Devices in memory"),
    ("medulla_runtime_resident_facilities", "Facilities in memory"),
    ("medulla_runtime_resident_patients", "Patients in memory"),
    ("medulla_runtime_rows_committed_total", "Rows that durable transactions wrote or cleared"),
    ("medulla_runtime_shards_lost_total", "Shards found to be owned by another node"),
    ("medulla_runtime_snapshots_written_total", "Snapshots of entities written"),
    ("medulla_runtime_store_is_full", "1 while the disk is too full for writes; reads continue"),
    ("medulla_runtime_timers_fired_total", "Timers that fired"),
    ("medulla_runtime_units_committed_total", "Decisions in durably committed transactions"),
    ("medulla_store_batches_total", "Log records of the store, each with several transactions"),
    ("medulla_store_checkpoints_total", "Checkpoints of the store"),
    ("medulla_store_commits_total", "Transactions that the store made durable"),
    ("medulla_store_compactions_total", "Compactions of the store's files"),
    (
        "medulla_store_conflicts_total",
        "Transactions rejected by the store because data they read had changed",
    ),
    ("medulla_store_log_bytes_total", "Bytes written to the store's log"),
    ("medulla_store_log_syncs_total", "Times that the store's log was made durable"),
    (
        "medulla_store_overlay_bytes",
        "Bytes that the store buffers in memory until its next checkpoint",
    ),
    ("medulla_store_read_versions_total", "Read versions obtained from FoundationDB"),
    ("medulla_store_reads_total", "Reads sent to FoundationDB"),
    ("medulla_store_remote_connected", "Whether this node has a connection to its store"),
    ("medulla_store_remote_connections_total", "Connections that this node made to its store"),
    ("medulla_store_retries_total", "Retries of FoundationDB requests"),
    ("medulla_store_run_bytes", "Bytes of the store's files"),
    (
        "medulla_store_unknown_answered_total",
        "Transactions reported to the caller with an unknown outcome",
    ),
    ("medulla_store_unknown_total", "Transaction attempts that ended with an unknown outcome"),
    ("medulla_trace_spans_dropped_total", "Spans dropped for lack of capacity"),
    ("medulla_trace_spans_exported_total", "Spans accepted by the collector"),
    ("medulla_trace_spans_lost_total", "Spans not accepted by the collector"),
    ("medulla_trace_spans_recorded_total", "Spans of traced requests"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_sorted_and_help_has_no_full_stop() {
        assert!(HELP.is_sorted_by(|one, next| one.0 < next.0));
        assert!(HELP.iter().all(|(_, help)| !help.ends_with('.')));
        assert_eq!(
            help("medulla_peer_fault_no_certificate_total"),
            "Connections between nodes that failed or ended: no certificate"
        );
        assert!(help("medulla_nothing").starts_with(UNDESCRIBED));
    }
}
