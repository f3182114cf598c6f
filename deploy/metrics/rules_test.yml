# For `promtool test rules`: a healthy cluster fires no alerts, and each fault fires the right one.
rule_files: [rules.yml]
evaluation_interval: 15s

tests:
  - name: three healthy nodes
    interval: 15s
    input_series:
      - { series: 'up{job="medulla",instance="a"}', values: '1x60' }
      - { series: 'up{job="medulla",instance="b"}', values: '1x60' }
      - { series: 'medulla_ready{job="medulla",instance="a"}', values: '1x60' }
      - { series: 'medulla_cluster_nodes_alive{job="medulla",instance="a"}', values: '2x60' }
      - { series: 'medulla_cluster_leads{job="medulla",instance="a"}', values: '1x60' }
      - { series: 'medulla_cluster_leads{job="medulla",instance="b"}', values: '0x60' }
      - { series: 'medulla_cluster_shards_not_open{job="medulla",instance="a"}', values: '0x60' }
      - { series: 'medulla_quarantine_waiting{job="medulla",instance="a"}', values: '0x60' }
      - { series: 'medulla_commit_duration_seconds_bucket{job="medulla",instance="a",le="0.5"}', values: '0+10x60' }
      - { series: 'medulla_commit_duration_seconds_bucket{job="medulla",instance="a",le="+Inf"}', values: '0+10x60' }
    alert_rule_test:
      - { eval_time: 10m, alertname: MedullaNodeDown, exp_alerts: [] }
      - { eval_time: 10m, alertname: MedullaNodeNotReady, exp_alerts: [] }
      - { eval_time: 10m, alertname: MedullaNodesMissing, exp_alerts: [] }
      - { eval_time: 10m, alertname: MedullaNoLeader, exp_alerts: [] }
      - { eval_time: 10m, alertname: MedullaShardsNotOpen, exp_alerts: [] }
      - { eval_time: 10m, alertname: MedullaCommitsSlow, exp_alerts: [] }
      - { eval_time: 10m, alertname: MedullaQuarantineWaits, exp_alerts: [] }

  - name: a node is down and there is no leader
    interval: 15s
    input_series:
      - { series: 'up{job="medulla",instance="a"}', values: '1x60' }
      - { series: 'up{job="medulla",instance="b"}', values: '1x4 0x56' }
      - { series: 'medulla_cluster_nodes_alive{job="medulla",instance="a"}', values: '2x4 1x56' }
      - { series: 'medulla_cluster_leads{job="medulla",instance="a"}', values: '0x60' }
      - { series: 'medulla_cluster_shards_not_open{job="medulla",instance="a"}', values: '0x4 8x56' }
    alert_rule_test:
      - eval_time: 5m
        alertname: MedullaNodeDown
        exp_alerts:
          - exp_labels: { severity: page, job: medulla, instance: b }
            exp_annotations:
              summary: b is not responding
              runbook: deploy/docs/operations/lose-a-node.md
      - eval_time: 5m
        alertname: MedullaNodesMissing
        exp_alerts:
          - exp_labels: { severity: page, job: medulla }
            exp_annotations:
              summary: "Live cluster nodes: 1, fewer than Prometheus monitors"
              runbook: deploy/docs/operations/lose-a-node.md
      - eval_time: 5m
        alertname: MedullaNoLeader
        exp_alerts:
          - exp_labels: { severity: page, job: medulla }
            exp_annotations:
              summary: "The control plane has 0 leaders, not one; shards cannot move"
              runbook: deploy/docs/operations/lose-the-quorum.md
      - eval_time: 5m
        alertname: MedullaShardsNotOpen
        exp_alerts:
          - exp_labels: { severity: page, job: medulla }
            exp_annotations:
              summary: "8 shards are unavailable; see `medulla shard list`"
              runbook: deploy/docs/operations/lose-a-node.md

  - name: slow acknowledgements, HTTP errors and quarantined messages
    interval: 15s
    input_series:
      - { series: 'medulla_mllp_answer_duration_seconds_bucket{job="medulla",instance="a",le="5"}', values: '0x200' }
      - { series: 'medulla_mllp_answer_duration_seconds_bucket{job="medulla",instance="a",le="10"}', values: '0+10x200' }
      - { series: 'medulla_mllp_answer_duration_seconds_bucket{job="medulla",instance="a",le="+Inf"}', values: '0+10x200' }
      - { series: 'medulla_quarantine_waiting{job="medulla",instance="a"}', values: '3x200' }
      - { series: 'medulla_http_request_duration_seconds_count{job="medulla",instance="a",route="/fhir",status="5xx"}', values: '0+2x200' }
      - { series: 'medulla_http_request_duration_seconds_count{job="medulla",instance="a",route="/fhir",status="2xx"}', values: '0+50x200' }
    alert_rule_test:
      - eval_time: 15m
        alertname: MedullaAcknowledgementsSlow
        exp_alerts:
          - exp_labels: { severity: page, instance: a }
            exp_annotations:
              summary: p99 ACK latency on a is 9.95s
              runbook: deploy/docs/operations/tracing.md
      - eval_time: 15m
        alertname: MedullaHttpFails
        exp_alerts:
          - exp_labels: { severity: page, instance: a }
            exp_annotations:
              summary: a fails more than 1 % of HTTP requests
              runbook: deploy/docs/operations/README.md
      - eval_time: 40m
        alertname: MedullaQuarantineWaits
        exp_alerts:
          - exp_labels: { severity: ticket, job: medulla }
            exp_annotations:
              summary: "3 messages are in quarantine; see `medulla quarantine list`"
              runbook: deploy/docs/operations/README.md
  - name: a stalled feed pages
    interval: 15s
    input_series:
      - { series: 'medulla_feeds_stalled{job="medulla",instance="a"}', values: '1x20' }
    alert_rule_test:
      - eval_time: 2m
        alertname: MedullaFeedStalled
        exp_alerts:
          - exp_labels: { severity: page, job: medulla, instance: a }
            exp_annotations:
              summary: 1 feeds on a are stalled; see the console
              runbook: deploy/runbooks/errors/MED-NODE-018.md
