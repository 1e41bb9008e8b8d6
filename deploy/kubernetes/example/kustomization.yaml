# Copy this folder, edit it, and run:
#   kubectl apply -k deploy/kubernetes/example
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: hooks
resources:
  - namespace.yaml
  - ingress.yaml
  - ../base
# Replace registry.example.com/hooks with HOOKS_IMAGE from the notes of a release, or with your own registry.
images:
  - {name: hooks-ingest, newName: registry.example.com/hooks-ingest, newTag: 1.0.0}
  - {name: hooks-subscribe, newName: registry.example.com/hooks-subscribe, newTag: 1.0.0}
  - {name: hooks-inspector, newName: registry.example.com/hooks-inspector, newTag: 1.0.0}
  - {name: hooks-push-worker, newName: registry.example.com/hooks-push-worker, newTag: 1.0.0}
  - {name: hooks-hooksctl, newName: registry.example.com/hooks-hooksctl, newTag: 1.0.0}
configMapGenerator:
  # The generated name changes with the file, so a changed file triggers a rollout.
  - name: hooks-config
    files: [hooks.yaml]
  - name: hooks-database
    literals:
      - administrator=postgres://hooks@postgres.example.com:5432/hooks?sslmode=verify-full&sslrootcert=system&password_file=/run/secrets/hooks/database/administrator
      - ingest=postgres://hooks_ingest@postgres.example.com:5432/hooks?sslmode=verify-full&sslrootcert=system&password_file=/run/secrets/hooks/database/ingest
      - subscribe=postgres://hooks_subscribe@postgres.example.com:5432/hooks?sslmode=verify-full&sslrootcert=system&password_file=/run/secrets/hooks/database/subscribe
      - inspector=postgres://hooks_inspector@postgres.example.com:5432/hooks?sslmode=verify-full&sslrootcert=system&password_file=/run/secrets/hooks/database/inspector
      - push-worker=postgres://hooks_push_worker@postgres.example.com:5432/hooks?sslmode=verify-full&sslrootcert=system&password_file=/run/secrets/hooks/database/push_worker
      - maintenance=postgres://hooks_maintenance@postgres.example.com:5432/hooks?sslmode=verify-full&sslrootcert=system&password_file=/run/secrets/hooks/database/maintenance
# The Secrets are not listed here, so that nobody commits them. shared/docs/guides/kubernetes.md creates them.
