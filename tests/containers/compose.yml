# Adds a webhook receiver for pushed events to the stack.
services:
  receiver:
    image: hooks-test-tools:${HOOKS_TAG:-dev}
    build:
      context: .
      dockerfile: tests/containers/Dockerfile
      target: tools
    init: true
    command: ["receiver", "0.0.0.0:8090"]
    ports:
      - "127.0.0.1:${RECEIVER_PORT:-8090}:8090"
    healthcheck:
      test: ["CMD", "curl", "-sSf", "-o", "/dev/null", "http://127.0.0.1:8090/ledger"]
      # As for the services. Each check starts a process in the container, which is not cheap.
      interval: 5s
      retries: 30
