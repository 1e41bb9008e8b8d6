# The images of hooks, one target each: ingest, subscribe, push-worker, inspector, hooksctl. The target all-in-one
# runs all services in one container.
#
#   docker build -f deploy/Dockerfile --target ingest -t hooks-ingest .
#
# BINARIES selects the programs: `source` compiles them here; `prebuilt` uses those that `.ci/package` copied to
# target/package, and needs no compiler image; `archive` uses a release's archives, unpacked in target/package/amd64 and
# arm64. PROFILE is Cargo's: `dist`, or `dev`, which compiles faster and runs slower.
ARG BINARIES=source

FROM docker.io/library/rust:1.100-bookworm AS source
WORKDIR /src
COPY . .
ARG PROFILE=dist
# The cache mounts keep downloaded crates and compiled dependencies for the next build.
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/src/target \
    cargo build --profile "$PROFILE" --locked \
    && mkdir -p /out/doc \
    && cp LICENSE-* /out/doc/ \
    && cd "target/$([ "$PROFILE" = dev ] && echo debug || echo "$PROFILE")" \
    && cp hooks-ingest hooks-subscribe hooks-push-worker hooks-inspector hooksctl /out/

FROM scratch AS prebuilt
COPY target/package/ /out/

FROM scratch AS archive
ARG TARGETARCH
COPY target/package/${TARGETARCH}/bin/ /out/
COPY target/package/${TARGETARCH}/share/doc/hooks/ /out/doc/

FROM ${BINARIES} AS binaries

FROM docker.io/library/debian:bookworm-slim AS runtime
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ca-certificates \
    && rm -rf /var/lib/apt/lists/* /var/cache/apt/* \
    && groupadd --system --gid 10001 hooks \
    && useradd --system --uid 10001 --gid 10001 --home-dir /nonexistent --shell /usr/sbin/nologin hooks \
    && install -d -o 10001 -g 10001 -m 700 /var/lib/hooks/dev /var/lib/hooks/home
COPY --from=binaries /out/doc/ /usr/share/doc/hooks/
USER 10001:10001
WORKDIR /etc/hooks
ENV HOOKS_CONFIG=/etc/hooks/hooks.yaml HOOKS_LOG_FORMAT=json
STOPSIGNAL SIGTERM

# Schedulers restart unhealthy containers, so these checks only ask whether the process responds. Compose does not
# restart them and checks readiness instead (docker-compose.yml).
FROM runtime AS ingest
COPY --from=binaries /out/hooks-ingest /usr/local/bin/
ENV HOOKS_LISTEN=0.0.0.0:8080 HOOKS_ADMIN_LISTEN=0.0.0.0:9080
EXPOSE 8080 9080
HEALTHCHECK --interval=10s --timeout=5s --start-period=20s CMD ["hooks-ingest", "--healthcheck"]
ENTRYPOINT ["hooks-ingest"]

FROM runtime AS subscribe
COPY --from=binaries /out/hooks-subscribe /usr/local/bin/
ENV HOOKS_LISTEN=0.0.0.0:8081 HOOKS_ADMIN_LISTEN=0.0.0.0:9081
EXPOSE 8081 9081
HEALTHCHECK --interval=10s --timeout=5s --start-period=20s CMD ["hooks-subscribe", "--healthcheck"]
ENTRYPOINT ["hooks-subscribe"]

FROM runtime AS inspector
COPY --from=binaries /out/hooks-inspector /usr/local/bin/
ENV HOOKS_LISTEN=0.0.0.0:8082 HOOKS_ADMIN_LISTEN=0.0.0.0:9082
EXPOSE 8082 9082
HEALTHCHECK --interval=10s --timeout=5s --start-period=20s CMD ["hooks-inspector", "--healthcheck"]
ENTRYPOINT ["hooks-inspector"]

FROM runtime AS push-worker
COPY --from=binaries /out/hooks-push-worker /usr/local/bin/
ENV HOOKS_LISTEN=0.0.0.0:8083 HOOKS_ADMIN_LISTEN=0.0.0.0:9083
EXPOSE 8083 9083
HEALTHCHECK --interval=10s --timeout=5s --start-period=20s CMD ["hooks-push-worker", "--healthcheck"]
ENTRYPOINT ["hooks-push-worker"]

FROM runtime AS hooksctl
COPY --from=binaries /out/hooksctl /usr/local/bin/
ENV HOOKS_LOG_FORMAT=text
ENTRYPOINT ["hooksctl"]

# The last target is the default, for platforms that cannot select one.
FROM runtime AS all-in-one
USER root
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends nginx s6 \
    && rm -rf /var/lib/apt/lists/* /var/cache/apt/* \
    && ln -s /usr/share/hooks/start /usr/local/bin/hooks-start
USER 10001:10001
COPY --from=binaries /out/hooks* /usr/local/bin/
COPY deploy/all-in-one/ /usr/share/hooks/
# `start` selects the configuration file. Few arenas and threads keep the container small on hosts with many cores.
ENV HOOKS_CONFIG= HOOKS_ENVIRONMENT=production MALLOC_ARENA_MAX=2 TOKIO_WORKER_THREADS=2
EXPOSE 8080
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["/usr/share/hooks/healthcheck"]
ENTRYPOINT ["hooks-start"]
