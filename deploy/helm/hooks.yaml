# yaml-language-server: $schema=../../docs/reference/hooks.schema.json
# The chart's configuration. To change it, pass a copy with `--set-file config=hooks.yaml`.

# The chart sets PUBLIC_HOST to its value `host`.
public_url: https://${PUBLIC_HOST:-hooks.example.com}
# The addresses from which your ingress controller or load balancer connects.
trusted_proxies: [10.0.0.0/8]

# You can add sources in the console, or here. Each key of the Secret that `providerSecret` names is a file in this folder.
# sources:
#   github:
#     verifier: github
#     secret_file: /run/secrets/hooks/providers/github

# With these limits, all pods fit into PostgreSQL's default 100 connections (docs/operate/kubernetes.md).
# Ingest keeps its default.
subscribe:
  max_connections: 5
push:
  max_connections: 5
  # For receivers in the cluster: the range of its Services. Also label their namespaces with hooks-receivers=true.
  # allow_destinations: [10.96.0.0/12]
inspector:
  max_connections: 4
  secure_cookies: true
