# Prometheus alert rules. `job="medulla"` is the job defined in prometheus.yml in this directory.
# Severity `page` requires immediate action; `ticket` requires action on a working day.
groups:
  - name: medulla-cluster
    rules:
      - alert: MedullaNodeDown
        expr: up{job="medulla"} == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          runbook: deploy/docs/operations/lose-a-node.md
      - alert: MedullaNodeNotReady
        expr: medulla_ready == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is not ready; see /ready for the reason"
          runbook: deploy/docs/operations/README.md
      - alert: MedullaNodesMissing
        expr: max by (job) (medulla_cluster_nodes_alive) < count by (job) (up{job="medulla"})
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "Live cluster nodes: {{ $value }}, fewer than Prometheus monitors"
          runbook: deploy/docs/operations/lose-a-node.md
      - alert: MedullaNoLeader
        expr: sum by (job) (medulla_cluster_leads) != 1
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "The control plane has {{ $value }} leaders, not one; shards cannot move"
          runbook: deploy/docs/operations/lose-the-quorum.md
      - alert: MedullaShardsNotOpen
        expr: max by (job) (medulla_cluster_shards_not_open) > 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} shards are unavailable; see `medulla shard list`"
          runbook: deploy/docs/operations/lose-a-node.md
      - alert: MedullaLeaseNotRenewed
        expr: rate(medulla_cluster_lease_renewals_failed_total[1m]) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} cannot commit; if all nodes fail, check the store"
          runbook: deploy/docs/operations/lose-a-node.md
      - alert: MedullaStoreDisconnected
        expr: medulla_store_remote_connected == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has no connection to its store"
          runbook: deploy/docs/operations/replace-a-disk.md
      - alert: MedullaAuditLogContradicted
        expr: increase(medulla_cluster_audit_heads_contradicted_total[1h]) > 0
        labels: { severity: page }
        annotations:
          summary: "An audit log contradicts the cluster's anchor: it was altered or rolled back"
          runbook: deploy/docs/operations/secure-a-node.md
      - alert: MedullaStrangersBetweenNodes
        expr: >-
          sum by (instance) (increase(medulla_peer_faults_total{fault=~"not_tls|no_certificate|foreign_authority|expired|wrong_identity|unknown_peer"}[10m])) > 5
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} rejects peer connections; check their certificates"
          runbook: deploy/docs/operations/form-a-cluster.md

  - name: medulla-work
    rules:
      - alert: MedullaCommitsFail
        expr: rate(medulla_runtime_batches_failed_total[5m]) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} fails to commit data; senders must retry"
          runbook: deploy/docs/operations/replace-a-disk.md
      - alert: MedullaCommitsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(medulla_commit_duration_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "p99 commit latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          runbook: deploy/docs/operations/tracing.md
      - alert: MedullaAcknowledgementsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(medulla_mllp_answer_duration_seconds_bucket[5m]))) > 5
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "p99 ACK latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          runbook: deploy/docs/operations/tracing.md
      - alert: MedullaReceiverAway
        expr: min by (job, receiver) (medulla_outbound_sound) == 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.receiver }} sends no HL7 v2 ACKs; see `medulla receiver list`"
          runbook: deploy/docs/guides/outbound-hl7.md
      - alert: MedullaHttpFails
        expr: >-
          sum by (instance) (rate(medulla_http_request_duration_seconds_count{status="5xx",route!~"/ready|/health"}[5m]))
          > 0.01 * sum by (instance) (rate(medulla_http_request_duration_seconds_count[5m]))
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} fails more than 1 % of HTTP requests"
          runbook: deploy/docs/operations/README.md
      - alert: MedullaOverloaded
        expr: rate(medulla_runtime_commands_overloaded_total[5m]) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is overloaded and rejects requests"
          runbook: deploy/runbooks/errors/MED-NODE-001.md
      - alert: MedullaFilesRunOut
        expr: process_open_fds{job="medulla"} > 0.8 * process_max_fds{job="medulla"}
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} open file descriptors, near its limit"
          runbook: deploy/docs/operations/README.md

  - name: medulla-data
    rules:
      - alert: MedullaQuarantineWaits
        expr: max by (job) (medulla_quarantine_waiting) > 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} messages are in quarantine; see `medulla quarantine list`"
          runbook: deploy/docs/operations/README.md
      - alert: MedullaSendersSilent
        expr: >-
          sum by (job) (increase(medulla_mllp_messages_accepted_total[30m])) == 0
          and sum by (job) (medulla_mllp_connections_opened_total - medulla_mllp_connections_closed_total) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "Senders are connected, but no HL7 v2 message was accepted for 30 minutes"
          runbook: deploy/docs/operations/README.md
      - alert: MedullaFeedStalled
        expr: medulla_feeds_stalled > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} feeds on {{ $labels.instance }} are stalled; see the console"
          runbook: deploy/runbooks/errors/MED-NODE-018.md
      - alert: MedullaAuditFeedStuck
        expr: increase(medulla_audit_feed_failures_total[15m]) > 0 unless increase(medulla_audit_feed_records_total[15m]) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The audit repository accepts no records from {{ $labels.instance }}"
          runbook: deploy/docs/operations/secure-a-node.md
