# For compose. With systemd, list your hosts instead; for Kubernetes, see ../helm/examples/pod-monitor.yaml.
# The rules need job="hooks" with a label `service`, job="hooks-postgres" and job="hooks-postgres-node".
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [rules.yml]
scrape_configs:
  - job_name: hooks
    # The name of a compose service resolves to all its containers.
    dns_sd_configs:
      - {names: [ingest], type: A, port: 9080}
      - {names: [subscribe], type: A, port: 9081}
      - {names: [inspector], type: A, port: 9082}
      - {names: [push-worker], type: A, port: 9083}
    relabel_configs:
      - {source_labels: [__meta_dns_name], target_label: service}
  - job_name: hooks-postgres
    static_configs: [{targets: ["postgres-exporter:9187"]}]
  - job_name: hooks-postgres-node
    static_configs: [{targets: ["node-exporter:9100"]}]
