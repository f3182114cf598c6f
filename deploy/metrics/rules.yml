# Alert rules for Prometheus. `job="medulla"` is the job of prometheus.yml beside this file.
# Severity `page`: somebody must act now; `ticket`: somebody must act on a working day.
groups:
  - name: medulla-cluster
    rules:
      - alert: MedullaNodeDown
        expr: up{job="medulla"} == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: deploy/runbooks/lose-a-node.md
      - alert: MedullaNodeNotReady
        expr: medulla_ready == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} takes no work; /ready says why"
          runbook: deploy/runbooks/README.md
      - alert: MedullaNodesMissing
        expr: max by (job) (medulla_cluster_nodes_alive) < count by (job) (up{job="medulla"})
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "The cluster has {{ $value }} living nodes, fewer than are watched"
          runbook: deploy/runbooks/lose-a-node.md
      - alert: MedullaNoLeader
        expr: sum by (job) (medulla_cluster_leads) != 1
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} nodes lead the control plane, not one: nothing is planned"
          runbook: deploy/runbooks/lose-the-quorum.md
      - alert: MedullaShardsNotOpen
        expr: max by (job) (medulla_cluster_shards_not_open) > 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "Nobody serves {{ $value }} shards; `medulla shard list` says what they wait for"
          runbook: deploy/runbooks/lose-a-node.md
      - alert: MedullaLeaseNotRenewed
        expr: rate(medulla_cluster_lease_renewals_failed_total[1m]) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} cannot commit to the store; on all nodes it is the store"
          runbook: deploy/runbooks/lose-a-node.md
      - alert: MedullaStoreDisconnected
        expr: medulla_store_remote_connected == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has no connection to its store"
          runbook: deploy/runbooks/replace-a-disk.md
      - alert: MedullaAuditLogContradicted
        expr: increase(medulla_cluster_audit_heads_contradicted_total[1h]) > 0
        labels: { severity: page }
        annotations:
          summary: "An audit log is not the one that the cluster remembers: altered or rolled back"
          runbook: deploy/runbooks/secure-a-node.md
      - alert: MedullaStrangersBetweenNodes
        expr: >-
          sum by (instance) (increase(medulla_peer_faults_total{fault=~"not_tls|no_certificate|foreign_authority|expired|wrong_identity|unknown_peer"}[10m])) > 5
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} refuses connections of other nodes: look at their certificates"
          runbook: deploy/runbooks/form-a-cluster.md

  - name: medulla-work
    rules:
      - alert: MedullaCommitsFail
        expr: rate(medulla_runtime_batches_failed_total[5m]) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} cannot make data durable: senders have to repeat"
          runbook: deploy/runbooks/replace-a-disk.md
      - alert: MedullaCommitsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(medulla_commit_duration_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "One commit of a hundred takes more than {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          runbook: deploy/runbooks/look-at-traces.md
      - alert: MedullaAcknowledgementsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(medulla_mllp_answer_duration_seconds_bucket[5m]))) > 5
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "Senders of HL7 v2 wait {{ $value | humanizeDuration }} for {{ $labels.instance }}"
          runbook: deploy/runbooks/look-at-traces.md
      - alert: MedullaReceiverAway
        expr: min by (job, receiver) (medulla_outbound_sound) == 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.receiver }} acknowledges no HL7 v2; `medulla receiver list` says why"
          runbook: node/OUTBOUND.md
      - alert: MedullaHttpFails
        expr: >-
          sum by (instance) (rate(medulla_http_request_duration_seconds_count{status="5xx",route!~"/ready|/health"}[5m]))
          > 0.01 * sum by (instance) (rate(medulla_http_request_duration_seconds_count[5m]))
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} fails more than one HTTP request of a hundred"
          runbook: deploy/runbooks/README.md
      - alert: MedullaOverloaded
        expr: rate(medulla_runtime_commands_overloaded_total[5m]) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} turns work away for want of room"
          runbook: deploy/runbooks/errors/MED-NODE-001.md
      - alert: MedullaFilesRunOut
        expr: process_open_fds{job="medulla"} > 0.8 * process_max_fds{job="medulla"}
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} files and sockets open, near its limit"
          runbook: deploy/runbooks/README.md

  - name: medulla-data
    rules:
      - alert: MedullaQuarantineWaits
        expr: max by (job) (medulla_quarantine_waiting) > 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} messages could not be taken and wait: `medulla quarantine list`"
          runbook: deploy/runbooks/README.md
      - alert: MedullaSendersSilent
        expr: >-
          sum by (job) (increase(medulla_mllp_messages_accepted_total[30m])) == 0
          and sum by (job) (medulla_mllp_connections_opened_total - medulla_mllp_connections_closed_total) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "Systems are connected and no HL7 v2 message came for half an hour"
          runbook: deploy/runbooks/README.md
      - alert: MedullaFeedStalled
        expr: medulla_feeds_stalled > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} feeds of {{ $labels.instance }} are stalled; the console says why"
          runbook: deploy/runbooks/errors/MED-NODE-018.md
      - alert: MedullaAuditFeedStuck
        expr: increase(medulla_audit_feed_failures_total[15m]) > 0 unless increase(medulla_audit_feed_records_total[15m]) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The audit repository takes no records of {{ $labels.instance }}; they wait"
          runbook: deploy/runbooks/secure-a-node.md
