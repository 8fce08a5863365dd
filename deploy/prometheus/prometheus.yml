# Scrapes the nodes of one cluster. Metrics are served over plain HTTP on the admin listener (`listen.admin`).
# Do not expose it publicly: allow only Prometheus and operators.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files:
  - eunoe.rules.yml
# No notifications are sent until you configure an Alertmanager here.
# docs/operations/alerts.md has a runbook for each alert.
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["10.0.0.9:9093"]
scrape_configs:
  - job_name: eunoe
    static_configs:
      # List your nodes here, and update the list when you add one.
      - targets: ["10.0.0.1:7402", "10.0.0.2:7402", "10.0.0.3:7402"]
  # The node exporter on the same machines. It is the only source for the disk space alert.
  - job_name: node
    static_configs:
      - targets: ["10.0.0.1:9100", "10.0.0.2:9100", "10.0.0.3:9100"]
