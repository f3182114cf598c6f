# Prometheus settings for monitoring Medulla. Add them to your own configuration.
rule_files:
  - rules.yml

scrape_configs:
  - job_name: medulla
    scrape_interval: 15s
    scheme: https
    tls_config:
      ca_file: /etc/prometheus/medulla/authority.pem
      cert_file: /etc/prometheus/medulla/client-prometheus.pem
      key_file: /etc/prometheus/medulla/client-prometheus.key
    static_configs:
      - targets: [node-a.example:8443, node-b.example:8443, node-c.example:8443]
