# The whole relay on one machine, for development:
#
#   docker compose up --build                   # ends with a sign-in link and the first steps
#   docker compose --profile demo up            # plus a demo provider that sends a signed event every few seconds
#   docker compose up --scale push-worker=4     # more push-workers
#   docker compose run --rm hooksctl send demo
#   docker compose run --rm secrets show GITHUB_WEBHOOK_SECRET
#
# The default passwords, token and webhook secrets below are placeholders. The first start generates the real ones
# (deploy/compose-secrets.sh), unless you set your own in `.env` (see .env.example). For production, add
# deploy/docker-compose.production.yml: its services refuse to start with the defaults.
# To pull a release instead of building, set HOOKS_IMAGE and HOOKS_TAG, and run `docker compose up --no-build`.
# Building the images needs BuildKit. Works with Compose v2 and 1.29.

x-build: &build
  context: .
  dockerfile: deploy/Dockerfile
  args:
    BINARIES: ${HOOKS_BINARIES:-source}
    PROFILE: dev

# Docker keeps a container's log for ever unless it has a limit.
x-logging: &logging
  driver: json-file
  options: {max-size: 10m, max-file: "5"}

x-service: &service
  logging: *logging
  restart: unless-stopped
  init: false
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Longer than push.drain, which the push-worker may need to stop.
  stop_grace_period: 45s
  depends_on:
    migrate:
      condition: service_completed_successfully

x-readiness: &readiness
  interval: 5s
  timeout: 5s
  retries: 6
  start_period: 30s

# Under SELinux, `z` labels a file so that containers may read it. Other systems ignore it.
x-config: &config ${HOOKS_CONFIG_FILE:-./deploy/hooks.yaml}:/etc/hooks/hooks.yaml:ro,z

# The files for `secret_file: /run/secrets/NAME`. Only ingest and hooksctl get them.
x-secrets: &secrets ${HOOKS_SECRETS_FOLDER:-./.secrets}:/run/secrets:ro,z

# Each program starts through this script, which replaces the placeholders with the secrets in the volume `links`.
x-script: &script ./deploy/compose-secrets.sh:/compose-secrets.sh:ro,z
x-generated: &generated links:/var/lib/hooks/dev:ro

# The name of this machine in containers. Docker Desktop has it already; Linux needs this.
x-host: &host
  - host.docker.internal:host-gateway

# For sign-in links and advice. There are no links in production, or if HOOKS_BIND is not a loopback address.
x-local: &local
  HOOKS_COMPOSE_BIND: ${HOOKS_BIND:-127.0.0.1}
  HOOKS_DEV_FOLDER: /var/lib/hooks/dev
  HOOKS_DEV_INGEST_URL: http://localhost:${INGEST_PORT:-8080}
  HOOKS_DEV_INSPECTOR_URL: http://localhost:${INSPECTOR_PORT:-8082}

services:
  postgres:
    image: ${POSTGRES_IMAGE:-docker.io/library/postgres:17}
    restart: unless-stopped
    logging: *logging
    environment:
      POSTGRES_USER: hooks
      POSTGRES_DB: hooks
      # Indexes on text then stay valid when an image brings another C library.
      POSTGRES_INITDB_ARGS: --lc-collate=C
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-development-only-postgres}
      # The images' default up to 17. From 18 on the default is another path, outside the volume.
      PGDATA: /var/lib/postgresql/data
    volumes:
      - postgres:/var/lib/postgresql/data
    ports:
      - "127.0.0.1:${POSTGRES_PORT:-5433}:5432"
    shm_size: 256m
    # Fast shutdown: PostgreSQL closes connections instead of waiting for them.
    stop_signal: SIGINT
    stop_grace_period: 60s
    healthcheck:
      # Over TCP, because the temporary server during initialisation listens only on a socket.
      test: ["CMD", "pg_isready", "--quiet", "--host=127.0.0.1", "--username=hooks", "--dbname=hooks"]
      interval: 2s
      timeout: 5s
      retries: 30
      start_period: 60s

  # Generates the secrets. It has PostgreSQL's image, because it also changes the administrator's password there.
  secrets:
    image: ${POSTGRES_IMAGE:-docker.io/library/postgres:17}
    entrypoint: [bash, /compose-secrets.sh]
    command: [generate]
    restart: "on-failure:3"
    logging: *logging
    environment:
      HOOKS_ENVIRONMENT: ${HOOKS_ENVIRONMENT:-development}
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:-development-only-postgres}
      HOOKS_BOOTSTRAP_TOKEN: ${HOOKS_BOOTSTRAP_TOKEN:-hk_development-only-bootstrap-token}
      DEMO_WEBHOOK_SECRET: ${DEMO_WEBHOOK_SECRET:-whsec_ZGV2ZWxvcG1lbnQtb25seS1kZW1vLXNlY3JldA==}
      GITHUB_WEBHOOK_SECRET: ${GITHUB_WEBHOOK_SECRET:-development-only-github}
    volumes: [*script, "links:/var/lib/hooks/dev"]
    # The image would otherwise leave an unused volume here.
    tmpfs: [/var/lib/postgresql/data]
    depends_on:
      postgres:
        condition: service_healthy

  migrate:
    image: ${HOOKS_IMAGE:-hooks}-hooksctl:${HOOKS_TAG:-dev}
    build:
      <<: *build
      target: hooksctl
    entrypoint: [bash, /compose-secrets.sh, run, hooksctl]
    command: ["migrate"]
    restart: "on-failure"
    logging: *logging
    environment: &administration
      HOOKS_ENVIRONMENT: ${HOOKS_ENVIRONMENT:-development}
      HOOKS_DATABASE_URL: postgres://hooks:${POSTGRES_PASSWORD:-development-only-postgres}@postgres:5432/hooks
      # Every run sets the roles' passwords. To change them: edit them here, run `migrate`, restart the services.
      HOOKS_INGEST_PASSWORD: ${HOOKS_INGEST_PASSWORD:-development-only-ingest}
      HOOKS_SUBSCRIBE_PASSWORD: ${HOOKS_SUBSCRIBE_PASSWORD:-development-only-subscribe}
      HOOKS_PUSH_WORKER_PASSWORD: ${HOOKS_PUSH_WORKER_PASSWORD:-development-only-push-worker}
      HOOKS_INSPECTOR_PASSWORD: ${HOOKS_INSPECTOR_PASSWORD:-development-only-inspector}
      HOOKS_MAINTENANCE_PASSWORD: ${HOOKS_MAINTENANCE_PASSWORD:-development-only-maintenance}
      HOOKS_REPORTS_PASSWORD: ${HOOKS_REPORTS_PASSWORD:-}
      HOOKS_BOOTSTRAP_TOKEN: ${HOOKS_BOOTSTRAP_TOKEN:-hk_development-only-bootstrap-token}
    volumes: [*script, *generated]
    depends_on:
      postgres:
        condition: service_healthy
      secrets:
        condition: service_completed_successfully

  ingest:
    <<: *service
    # In production, an ingest that holds webhooks tries to store them for 120 s.
    stop_grace_period: 135s
    image: ${HOOKS_IMAGE:-hooks}-ingest:${HOOKS_TAG:-dev}
    build:
      <<: *build
      target: ingest
    entrypoint: [bash, /compose-secrets.sh, run, hooks-ingest]
    environment:
      HOOKS_ENVIRONMENT: ${HOOKS_ENVIRONMENT:-development}
      HOOKS_LOG_LEVEL: ${HOOKS_LOG_LEVEL:-}
      HOOKS_LOG_FORMAT: ${HOOKS_LOG_FORMAT:-text}
      # The collector for spans; empty for none (docs/operate/monitoring.md).
      OTEL_EXPORTER_OTLP_ENDPOINT: ${OTEL_EXPORTER_OTLP_ENDPOINT:-}
      HOOKS_INGEST_DATABASE_URL: postgres://hooks_ingest:${HOOKS_INGEST_PASSWORD:-development-only-ingest}@postgres:5432/hooks
      HOOKS_SECRET_KEYS: ${HOOKS_SECRET_KEYS:-development-only:ZGV2ZWxvcG1lbnQtb25seS1rZXktMzItYnl0ZXMhISE=}
      HOOKS_ACCEPT_NEW_KEY: ${HOOKS_ACCEPT_NEW_KEY:-}
      # Only ingest needs the secrets of the sources in hooks.yaml. Put further ones into .secrets/.
      DEMO_WEBHOOK_SECRET: ${DEMO_WEBHOOK_SECRET:-whsec_ZGV2ZWxvcG1lbnQtb25seS1kZW1vLXNlY3JldA==}
      GITHUB_WEBHOOK_SECRET: ${GITHUB_WEBHOOK_SECRET:-development-only-github}
    volumes: [*config, *secrets, *script, *generated]
    ports:
      - "${HOOKS_BIND:-127.0.0.1}:${INGEST_PORT:-8080}:8080"
    healthcheck:
      <<: *readiness
      test: ["CMD", "hooks-ingest", "--healthcheck", "ready"]

  subscribe:
    <<: *service
    image: ${HOOKS_IMAGE:-hooks}-subscribe:${HOOKS_TAG:-dev}
    build:
      <<: *build
      target: subscribe
    entrypoint: [bash, /compose-secrets.sh, run, hooks-subscribe]
    environment:
      HOOKS_ENVIRONMENT: ${HOOKS_ENVIRONMENT:-development}
      HOOKS_LOG_LEVEL: ${HOOKS_LOG_LEVEL:-}
      HOOKS_LOG_FORMAT: ${HOOKS_LOG_FORMAT:-text}
      HOOKS_SUBSCRIBE_READ_DATABASE_URL: ${HOOKS_SUBSCRIBE_READ_DATABASE_URL:-}
      HOOKS_SUBSCRIBE_DATABASE_URL: postgres://hooks_subscribe:${HOOKS_SUBSCRIBE_PASSWORD:-development-only-subscribe}@postgres:5432/hooks
    volumes: [*config, *script, *generated]
    ports:
      - "${HOOKS_BIND:-127.0.0.1}:${SUBSCRIBE_PORT:-8081}:8081"
    healthcheck:
      <<: *readiness
      test: ["CMD", "hooks-subscribe", "--healthcheck", "ready"]

  push-worker:
    <<: *service
    image: ${HOOKS_IMAGE:-hooks}-push-worker:${HOOKS_TAG:-dev}
    build:
      <<: *build
      target: push-worker
    entrypoint: [bash, /compose-secrets.sh, run, hooks-push-worker]
    environment:
      HOOKS_COMPOSE_BIND: ${HOOKS_BIND:-127.0.0.1}
      HOOKS_ENVIRONMENT: ${HOOKS_ENVIRONMENT:-development}
      HOOKS_LOG_LEVEL: ${HOOKS_LOG_LEVEL:-}
      HOOKS_LOG_FORMAT: ${HOOKS_LOG_FORMAT:-text}
      # The collector for spans; empty for none (docs/operate/monitoring.md).
      OTEL_EXPORTER_OTLP_ENDPOINT: ${OTEL_EXPORTER_OTLP_ENDPOINT:-}
      HOOKS_PUSH_WORKER_DATABASE_URL: postgres://hooks_push_worker:${HOOKS_PUSH_WORKER_PASSWORD:-development-only-push-worker}@postgres:5432/hooks
      HOOKS_MAINTENANCE_DATABASE_URL: postgres://hooks_maintenance:${HOOKS_MAINTENANCE_PASSWORD:-development-only-maintenance}@postgres:5432/hooks
      HOOKS_SECRET_KEYS: ${HOOKS_SECRET_KEYS:-development-only:ZGV2ZWxvcG1lbnQtb25seS1rZXktMzItYnl0ZXMhISE=}
      HOOKS_ACCEPT_NEW_KEY: ${HOOKS_ACCEPT_NEW_KEY:-}
    volumes: [*config, *script, *generated]
    extra_hosts: *host
    # Publishes no port, so that it can be scaled.
    healthcheck:
      <<: *readiness
      test: ["CMD", "hooks-push-worker", "--healthcheck", "ready"]

  inspector:
    <<: *service
    image: ${HOOKS_IMAGE:-hooks}-inspector:${HOOKS_TAG:-dev}
    build:
      <<: *build
      target: inspector
    entrypoint: [bash, /compose-secrets.sh, run, hooks-inspector]
    environment:
      <<: *local
      HOOKS_ENVIRONMENT: ${HOOKS_ENVIRONMENT:-development}
      HOOKS_LOG_LEVEL: ${HOOKS_LOG_LEVEL:-}
      HOOKS_LOG_FORMAT: ${HOOKS_LOG_FORMAT:-text}
      HOOKS_DEV_SUBSCRIBE_URL: http://localhost:${SUBSCRIBE_PORT:-8081}
      HOOKS_INSPECTOR_READ_DATABASE_URL: ${HOOKS_INSPECTOR_READ_DATABASE_URL:-}
      HOOKS_INSPECTOR_DATABASE_URL: postgres://hooks_inspector:${HOOKS_INSPECTOR_PASSWORD:-development-only-inspector}@postgres:5432/hooks
      HOOKS_SECRET_KEYS: ${HOOKS_SECRET_KEYS:-development-only:ZGV2ZWxvcG1lbnQtb25seS1rZXktMzItYnl0ZXMhISE=}
      HOOKS_ACCEPT_NEW_KEY: ${HOOKS_ACCEPT_NEW_KEY:-}
    volumes: [*config, *script, "links:/var/lib/hooks/dev"]
    extra_hosts: *host
    ports:
      - "${HOOKS_BIND:-127.0.0.1}:${INSPECTOR_PORT:-8082}:8082"
    healthcheck:
      <<: *readiness
      test: ["CMD", "hooks-inspector", "--healthcheck", "ready"]

  # Prints a sign-in link and the first steps once the services are ready.
  welcome:
    image: ${HOOKS_IMAGE:-hooks}-hooksctl:${HOOKS_TAG:-dev}
    # `migrate` builds or pulls this image.
    pull_policy: never
    command: ["open", "--welcome"]
    environment:
      <<: *local
      HOOKS_ENVIRONMENT: ${HOOKS_ENVIRONMENT:-development}
      HOOKS_INSPECTOR: http://inspector:8082
    volumes: ["links:/var/lib/hooks/dev"]
    depends_on:
      ingest: {condition: service_healthy}
      subscribe: {condition: service_healthy}
      push-worker: {condition: service_healthy}
      inspector: {condition: service_healthy}

  # `docker compose --profile demo up`: a provider that sends signed events.
  demo:
    image: ${HOOKS_IMAGE:-hooks}-hooksctl:${HOOKS_TAG:-dev}
    profiles: [demo]
    restart: unless-stopped
    logging: *logging
    entrypoint: [bash, /compose-secrets.sh, run, /bin/sh, -c]
    command: ["while hooksctl send demo || sleep 1; do sleep \"$$DEMO_INTERVAL\"; done"]
    stop_grace_period: 1s
    environment:
      HOOKS_INGEST: http://ingest:8080
      GITHUB_WEBHOOK_SECRET: ${GITHUB_WEBHOOK_SECRET:-development-only-github}
      DEMO_INTERVAL: ${DEMO_INTERVAL:-5}
      DEMO_WEBHOOK_SECRET: ${DEMO_WEBHOOK_SECRET:-whsec_ZGV2ZWxvcG1lbnQtb25seS1kZW1vLXNlY3JldA==}
    volumes: [*config, *secrets, *script, *generated]
    depends_on:
      ingest:
        condition: service_healthy

  # `docker compose run --rm hooksctl …`: the command line, with access to the services and the database.
  hooksctl:
    image: ${HOOKS_IMAGE:-hooks}-hooksctl:${HOOKS_TAG:-dev}
    profiles: [tools]
    entrypoint: [bash, /compose-secrets.sh, run, hooksctl]
    environment:
      <<: [*administration, *local]
      # For profiles and the positions of `forward`.
      HOME: /var/lib/hooks/home
      HOOKS_SERVER: http://subscribe:8081
      HOOKS_INSPECTOR: http://inspector:8082
      HOOKS_INGEST: http://ingest:8080
      # If this is empty, it uses the bootstrap token, but only in development.
      HOOKS_TOKEN: ${HOOKS_TOKEN:-}
      HOOKS_SECRET_KEYS: ${HOOKS_SECRET_KEYS:-development-only:ZGV2ZWxvcG1lbnQtb25seS1rZXktMzItYnl0ZXMhISE=}
      DEMO_WEBHOOK_SECRET: ${DEMO_WEBHOOK_SECRET:-whsec_ZGV2ZWxvcG1lbnQtb25seS1kZW1vLXNlY3JldA==}
      GITHUB_WEBHOOK_SECRET: ${GITHUB_WEBHOOK_SECRET:-development-only-github}
    volumes: [*config, *secrets, *script, "links:/var/lib/hooks/dev", "hooksctl:/var/lib/hooks/home"]
    extra_hosts: *host

volumes:
  postgres:
  # The sign-in links and the generated secrets, as in the folder of `hooksctl dev`. It has neither in production.
  links:
  hooksctl:
