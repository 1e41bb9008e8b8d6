# yaml-language-server: $schema=../../../shared/docs/reference/hooks.schema.json
public_url: https://hooks.example.com
trusted_proxies: [10.0.0.0/8]
sources:
  github:
    verifier: github
    secret_file: /run/secrets/hooks/providers/github

# With these limits, all pods fit into PostgreSQL's default 100 connections (shared/docs/guides/kubernetes.md).
# Ingest keeps its default.
subscribe:
  max_connections: 5
push:
  max_connections: 5
  # For receivers in the cluster: the range of its Services. Also label their namespaces with hooks-receivers=true.
  # allow_destinations: [10.96.0.0/12]
inspector:
  max_connections: 4
  hosts: [hooks.example.com]
  secure_cookies: true
