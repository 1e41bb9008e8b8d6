# Makes PostgreSQL accept only TLS. Its certificate comes from a CA that is created for this stack.
services:
  certificates:
    image: hooks-test-tools:${HOOKS_TAG:-dev}
    entrypoint: ["/bin/sh", "-ec"]
    command:
      - |
        cd /certificates; [ -s ca.crt ] && exit 0
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 7 -subj /CN=test-authority \
          -addext basicConstraints=critical,CA:true -addext keyUsage=critical,keyCertSign -keyout ca.key -out ca.crt
        openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=postgres -keyout server.key -out server.csr
        printf 'subjectAltName=DNS:postgres\nbasicConstraints=CA:false\n' > extensions
        openssl x509 -req -in server.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 7 -extfile extensions -out server.crt
        chmod 644 *
    volumes:
      - certificates:/certificates
  postgres:
    volumes:
      - certificates:/certificates:ro
      - ./tests/containers/tls.sh:/docker-entrypoint-initdb.d/tls.sh:ro
    depends_on:
      certificates:
        condition: service_completed_successfully
  migrate:
    environment:
      HOOKS_DATABASE_URL: postgres://hooks:development-only-postgres@postgres:5432/hooks?sslmode=verify-full&sslrootcert=/certificates/ca.crt
    volumes: &certificates
      - certificates:/certificates:ro
  ingest:
    environment:
      HOOKS_INGEST_DATABASE_URL: postgres://hooks_ingest:development-only-ingest@postgres:5432/hooks?sslmode=verify-full&sslrootcert=/certificates/ca.crt
    volumes: *certificates
  subscribe:
    environment:
      HOOKS_SUBSCRIBE_DATABASE_URL: postgres://hooks_subscribe:development-only-subscribe@postgres:5432/hooks?sslmode=require
    volumes: *certificates
  push-worker:
    environment:
      HOOKS_PUSH_WORKER_DATABASE_URL: postgres://hooks_push_worker:development-only-push-worker@postgres:5432/hooks?sslmode=verify-ca&sslrootcert=/certificates/ca.crt
      HOOKS_MAINTENANCE_DATABASE_URL: postgres://hooks_maintenance:development-only-maintenance@postgres:5432/hooks?sslmode=prefer
    volumes: *certificates
  inspector:
    environment:
      HOOKS_INSPECTOR_DATABASE_URL: postgres://hooks_inspector:development-only-inspector@postgres:5432/hooks?sslmode=prefer
volumes:
  certificates:
