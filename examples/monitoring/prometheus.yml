# Scrapes a cluster that was made with `balsa up --expose-metrics` and `balsa join` (docs/how-to/monitoring.md).
# Replace CONTROL_PLANE with the address of one, and put `token` and `ca.crt` of rbac.yaml's Secret beside this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # The cluster lists its targets, each with the labels `job` and `node`.
  - job_name: kubernetes
    scheme: https
    authorization: &token {type: Bearer, credentials_file: token}
    tls_config: &ca {ca_file: ca.crt}
    http_sd_configs: &targets
      # Repeat this entry for the other control planes, or name their balancer.
      - url: https://CONTROL_PLANE:6443/balsa/v1/targets
        refresh_interval: 15s
        authorization: *token
        tls_config: *ca
    relabel_configs:
      - {source_labels: [job], regex: etcd, action: drop}
    metric_relabel_configs:
      # Controllers and scheduler share a process, so both ports show the series of both.
      - source_labels: [job, __name__]
        regex: kube-controller-manager;scheduler_.*|kube-scheduler;workqueue_.*
        action: drop

  # The store's metrics port speaks plain HTTP, so it must not get the token.
  - job_name: etcd
    http_sd_configs: *targets
    relabel_configs:
      - {source_labels: [job], regex: etcd, action: keep}
