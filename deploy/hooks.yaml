# yaml-language-server: $schema=../docs/reference/hooks.schema.json
# The development configuration that docker-compose.yml mounts. For production, start from deploy/hooks.production.yaml.
#
# Each source receives the webhooks of one provider. You can also add sources in the console, without this file.
# ${NAME} and ${NAME:-default} come from the environment of the service that needs them. To check a change, run:
#   docker compose run --rm hooksctl sources check
#   docker compose restart                            # applies it

skew_window: 5m
retention: 30d

sources:
  # `hooksctl send demo` and the compose profile `demo` send here.
  demo:
    verifier: standard_webhooks
    secret: ${DEMO_WEBHOOK_SECRET}

  # `docker compose run --rm secrets show GITHUB_WEBHOOK_SECRET` prints the secret to enter at GitHub.
  github:
    verifier: github
    secret: ${GITHUB_WEBHOOK_SECRET}

  # Another provider, with its secret in the file .secrets/stripe:
  # stripe:
  #   verifier: stripe
  #   secret_file: /run/secrets/stripe

push:
  # Development only: allows push to host.docker.internal and to private networks. By default, push-workers send only to
  # public addresses, so that a subscription cannot attack internal services.
  allow_destinations: [private]
  # Store up to 1 KiB of error responses. Off by default, because they can contain personal data.
  record_error_responses: true
