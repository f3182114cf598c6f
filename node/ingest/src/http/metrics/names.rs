//! What each metric says, for `# HELP`; the page adds the full stop. A metric that is not here gets
//! a sentence made of its name: the tests of the binary refuse that.

/// What names without an entry begin with.
pub(super) const UNDESCRIBED: &str = "Not described: ";

/// Connections between nodes that came to nothing: one metric for each cause.
const FAULTS: [(&str, &str); 3] = [
    ("medulla_peer_fault_", "Connections between nodes that failed or ended"),
    ("medulla_raft_fault_", "Connections between nodes for Raft that failed or ended"),
    ("medulla_store_fault_", "Connections to the store that failed or ended"),
];

/// The sentence for a metric.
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

/// Names in order, with their sentences.
const HELP: [(&str, &str); 119] = [
    ("medulla_audit_feed_failures_total", "Times that the audit repository took nothing"),
    ("medulla_audit_feed_records_total", "Audit records that the repository took"),
    (
        "medulla_cluster_audit_heads_anchored_total",
        "Heads of audit logs that the cluster remembers",
    ),
    (
        "medulla_cluster_audit_heads_contradicted_total",
        "Heads of audit logs that contradict what the cluster remembers",
    ),
    ("medulla_cluster_calls_forwarded_total", "Calls that this node passed on to the owner"),
    ("medulla_cluster_calls_lost_total", "Calls whose answer did not come back"),
    ("medulla_cluster_calls_unreached_total", "Calls that did not reach the owner"),
    ("medulla_cluster_leads", "Whether this node leads the cluster's control plane"),
    (
        "medulla_cluster_lease_renewals_failed_total",
        "Times that this node could not renew its lease",
    ),
    ("medulla_cluster_lease_renewals_total", "Times that this node renewed its lease"),
    (
        "medulla_cluster_log_applied",
        "Entries of the control plane's log that this node has applied",
    ),
    ("medulla_cluster_nodes_alive", "Nodes that live, as this node knows the cluster"),
    (
        "medulla_cluster_proposals_refused_total",
        "Steps that the control plane refused to this leader",
    ),
    ("medulla_cluster_shards_dropped_total", "Shards that this node gave up"),
    ("medulla_cluster_shards_not_open", "Shards of the cluster that nobody serves"),
    ("medulla_cluster_shards_owned", "Shards that this node serves"),
    ("medulla_cluster_steps_failed_total", "Steps of hand-offs that failed and are tried again"),
    ("medulla_cluster_steps_total", "Steps of hand-offs that this node did"),
    ("medulla_feeds_stalled", "Feeds (MQTT, Kafka, folder, bucket) that cannot make progress"),
    ("medulla_http_body_bytes_total", "Bytes of HTTP requests"),
    ("medulla_http_duplicates_total", "Input over HTTP that had been taken before"),
    ("medulla_http_quarantined_total", "Input over HTTP that was put into quarantine"),
    ("medulla_http_requests_failed_total", "HTTP requests answered with 5xx"),
    ("medulla_http_requests_overloaded_total", "HTTP requests answered with 429"),
    ("medulla_http_requests_panicked_total", "HTTP requests whose handler failed"),
    ("medulla_http_requests_refused_total", "HTTP requests answered with 4xx, but 429"),
    ("medulla_http_requests_total", "HTTP requests that were answered"),
    (
        "medulla_mllp_buffered_peak_bytes",
        "The most bytes of unfinished messages that one connection ever held",
    ),
    ("medulla_mllp_connections_closed_total", "Connections for HL7 v2 that ended"),
    ("medulla_mllp_connections_opened_total", "Connections for HL7 v2 that were accepted"),
    ("medulla_mllp_connections_refused_total", "Connections for HL7 v2 that found no room"),
    ("medulla_mllp_messages_accepted_total", "Messages of HL7 v2 that took effect"),
    ("medulla_mllp_messages_quarantined_total", "Messages of HL7 v2 that were put into quarantine"),
    (
        "medulla_mllp_messages_refused_total",
        "Messages of HL7 v2 that the sender was asked to send again",
    ),
    ("medulla_mllp_messages_repeated_total", "Messages of HL7 v2 that had taken effect before"),
    ("medulla_mllp_received_bytes_total", "Bytes of HL7 v2 received"),
    ("medulla_mllp_sent_bytes_total", "Bytes of HL7 v2 sent"),
    ("medulla_mqtt_failures_total", "Failed connections and refused subscriptions over MQTT"),
    ("medulla_mqtt_messages_total", "Messages of devices over MQTT that took effect"),
    ("medulla_mqtt_quarantined_total", "Messages of devices over MQTT put into quarantine"),
    ("medulla_mqtt_repeats_total", "Messages of devices over MQTT that had taken effect before"),
    ("medulla_peer_answers_refused_total", "Answers of other nodes that could not be read"),
    ("medulla_peer_answers_unmatched_total", "Answers of other nodes that belonged to no call"),
    ("medulla_peer_batch_sent_bytes_total", "Bytes sent to other nodes"),
    ("medulla_peer_batches_received_total", "Packages received of other nodes"),
    ("medulla_peer_batches_sent_total", "Packages sent to other nodes"),
    ("medulla_peer_batches_stale_total", "Packages of connections that had ended"),
    ("medulla_peer_calls_answered_total", "Calls to other nodes that were answered"),
    ("medulla_peer_calls_late_total", "Calls to other nodes that were not answered in time"),
    (
        "medulla_peer_calls_lost_total",
        "Calls to other nodes whose connection ended before the answer",
    ),
    ("medulla_peer_calls_overloaded_total", "Calls to other nodes that found no room"),
    ("medulla_peer_calls_refused_total", "Calls to other nodes that were refused"),
    ("medulla_peer_calls_total", "Calls to other nodes"),
    ("medulla_peer_dials_total", "Connections that this node tried to make"),
    ("medulla_peer_handlers_failed_total", "Calls of other nodes whose handler failed"),
    ("medulla_peer_replies_refused_total", "Answers to other nodes that could not be sent"),
    ("medulla_peer_requests_late_total", "Calls of other nodes that came too late to be served"),
    ("medulla_peer_requests_refused_total", "Calls of other nodes that were refused"),
    ("medulla_peer_requests_total", "Calls of other nodes"),
    ("medulla_peer_sessions_ended_total", "Connections between nodes that ended"),
    ("medulla_peer_sessions_opened_total", "Connections between nodes that were opened"),
    ("medulla_ready", "Whether this node takes work"),
    ("medulla_rpc_calls_overloaded_total", "Calls over RPC that found no room"),
    ("medulla_rpc_calls_total", "Calls over RPC"),
    ("medulla_rpc_connections_refused_total", "Connections for RPC that found no room"),
    ("medulla_rpc_connections_total", "Connections for RPC that were accepted"),
    ("medulla_rpc_logins_total", "Logins over RPC"),
    ("medulla_rpc_pushes_total", "Messages sent to subscribers"),
    ("medulla_rpc_slow_subscribers_total", "Subscribers that were ended because they took nothing"),
    ("medulla_runtime_audit_records_total", "Audit records written"),
    ("medulla_runtime_batches_committed_total", "Transactions that are durable"),
    ("medulla_runtime_batches_failed_total", "Transactions that failed"),
    ("medulla_runtime_commands_accepted_total", "Commands that took effect"),
    ("medulla_runtime_commands_in_flight", "Commands in work"),
    ("medulla_runtime_commands_in_flight_limit", "Commands that may be in work at once"),
    ("medulla_runtime_commands_overloaded_total", "Commands that found no room"),
    ("medulla_runtime_commands_rejected_total", "Commands that their entity refused"),
    ("medulla_runtime_commands_repeated_total", "Commands that had taken effect before"),
    ("medulla_runtime_commit_queue_units", "Decisions that wait for a place in a transaction"),
    ("medulla_runtime_entities_activated_total", "Entities loaded into memory"),
    ("medulla_runtime_entities_failed_total", "Entities that failed and were started again"),
    ("medulla_runtime_entities_passivated_total", "Entities put out of memory"),
    ("medulla_runtime_entities_refused_total", "Entities that found no room in memory"),
    ("medulla_runtime_entities_reloaded_total", "Entities read again after a failed transaction"),
    ("medulla_runtime_events_recorded_total", "Events written to journals"),
    (
        "medulla_runtime_group_marks_renewed_total",
        "Times that transactions of other nodes were no longer waited for",
    ),
    (
        "medulla_runtime_group_members_held_total",
        "Entities held for transactions that other nodes put together",
    ),
    ("medulla_runtime_outbox_delivered_total", "Messages between entities that took effect"),
    ("medulla_runtime_outbox_queue_messages", "Messages between entities that wait in memory"),
    (
        "medulla_runtime_outbox_refused_total",
        "Messages between entities that their receiver refused",
    ),
    ("medulla_runtime_resident_devices", "Devices in memory"),
    ("medulla_runtime_resident_facilities", "Facilities in memory"),
    ("medulla_runtime_resident_patients", "Patients in memory"),
    ("medulla_runtime_rows_committed_total", "Rows that durable transactions wrote or cleared"),
    ("medulla_runtime_shards_lost_total", "Shards that turned out to be another node's"),
    ("medulla_runtime_snapshots_written_total", "Snapshots of entities written"),
    ("medulla_runtime_store_is_full", "1 while the disk has no room for writes; reading goes on"),
    ("medulla_runtime_timers_fired_total", "Timers that fired"),
    ("medulla_runtime_units_committed_total", "Decisions in transactions that are durable"),
    ("medulla_store_batches_total", "Log records of the store, each with several transactions"),
    ("medulla_store_checkpoints_total", "Checkpoints of the store"),
    ("medulla_store_commits_total", "Transactions that the store made durable"),
    ("medulla_store_compactions_total", "Merges of the store's files"),
    (
        "medulla_store_conflicts_total",
        "Transactions that the store refused, since something they read had changed",
    ),
    ("medulla_store_log_bytes_total", "Bytes written to the store's log"),
    ("medulla_store_log_syncs_total", "Times that the store's log was made durable"),
    (
        "medulla_store_overlay_bytes",
        "Bytes that the store keeps in memory until its next checkpoint",
    ),
    ("medulla_store_read_versions_total", "Read versions that FoundationDB gave"),
    ("medulla_store_reads_total", "Reads sent to FoundationDB"),
    ("medulla_store_remote_connected", "Whether this node has a connection to its store"),
    ("medulla_store_remote_connections_total", "Connections that this node made to its store"),
    ("medulla_store_retries_total", "Tries beyond the first that FoundationDB was asked"),
    ("medulla_store_run_bytes", "Bytes of the store's files"),
    (
        "medulla_store_unknown_answered_total",
        "Transactions of which nobody could say what became of them",
    ),
    (
        "medulla_store_unknown_total",
        "Tries of transactions that ended without a word of what became of them",
    ),
    ("medulla_trace_spans_dropped_total", "Spans that found no room"),
    ("medulla_trace_spans_exported_total", "Spans that the collector took"),
    ("medulla_trace_spans_lost_total", "Spans that the collector did not take"),
    ("medulla_trace_spans_recorded_total", "Spans of traced requests"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_in_order_and_sentences_have_no_full_stop() {
        assert!(HELP.is_sorted_by(|one, next| one.0 < next.0));
        assert!(HELP.iter().all(|(_, help)| !help.ends_with('.')));
        assert_eq!(
            help("medulla_peer_fault_no_certificate_total"),
            "Connections between nodes that failed or ended: no certificate"
        );
        assert!(help("medulla_nothing").starts_with(UNDESCRIBED));
    }
}
