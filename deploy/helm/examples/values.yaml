# Copy this file, and replace its values. ../values.yaml describes all others.
host: hooks.example.com

# A published chart already names its images, so delete this section if you use one.
image:
  # HOOKS_IMAGE from the notes of a release, or your own registry.
  repository: registry.example.com/hooks

database:
  host: postgres.example.com
  name: hooks
  user: hooks

ingress:
  tlsSecretName: hooks-tls
