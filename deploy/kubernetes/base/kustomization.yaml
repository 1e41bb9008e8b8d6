apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# An overlay must define the following (see deploy/kubernetes/example): the ConfigMaps hooks-config (hooks.yaml) and
# hooks-database (URLs without passwords), the Secrets hooks-database-passwords, hooks-secret-keys and
# hooks-provider-secrets, and the names of the images. Keep the example's `max_connections`, unless your database
# allows more than 100 connections.
resources:
  - migrate.yaml
  - ingest.yaml
  - subscribe.yaml
  - inspector.yaml
  - push-worker.yaml
  - maintenance.yaml
  - autoscaling.yaml
  - network.yaml
