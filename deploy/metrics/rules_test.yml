# `promtool test rules`: a healthy cluster alarms nobody, and each trouble the one who can end it.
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

  - name: a node is lost, and nobody leads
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
              summary: b does not answer
              runbook: deploy/runbooks/lose-a-node.md
      - eval_time: 5m
        alertname: MedullaNodesMissing
        exp_alerts:
          - exp_labels: { severity: page, job: medulla }
            exp_annotations:
              summary: The cluster has 1 living nodes, fewer than are watched
              runbook: deploy/runbooks/lose-a-node.md
      - eval_time: 5m
        alertname: MedullaNoLeader
        exp_alerts:
          - exp_labels: { severity: page, job: medulla }
            exp_annotations:
              summary: "0 nodes lead the control plane, not one: nothing is planned"
              runbook: deploy/runbooks/lose-the-quorum.md
      - eval_time: 5m
        alertname: MedullaShardsNotOpen
        exp_alerts:
          - exp_labels: { severity: page, job: medulla }
            exp_annotations:
              summary: "Nobody serves 8 shards; `medulla shard list` says what they wait for"
              runbook: deploy/runbooks/lose-a-node.md

  - name: senders wait, and what they sent is refused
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
              summary: Senders of HL7 v2 wait 9.95s for a
              runbook: deploy/runbooks/look-at-traces.md
      - eval_time: 15m
        alertname: MedullaHttpFails
        exp_alerts:
          - exp_labels: { severity: page, instance: a }
            exp_annotations:
              summary: a fails more than one HTTP request of a hundred
              runbook: deploy/runbooks/README.md
      - eval_time: 40m
        alertname: MedullaQuarantineWaits
        exp_alerts:
          - exp_labels: { severity: ticket, job: medulla }
            exp_annotations:
              summary: "3 messages could not be taken and wait: `medulla quarantine list`"
              runbook: deploy/runbooks/README.md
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
              summary: 1 feeds of a are stalled; the console says why
              runbook: deploy/runbooks/errors/MED-NODE-018.md
