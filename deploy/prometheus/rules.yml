# Alerts. For every alert on hooks' own metrics, another one fires if the data is missing.
# `severity: page` wakes somebody up; `severity: ticket` can wait until morning. Tests: rules.test.yml.
groups:
  - name: hooks
    rules:
      - alert: HooksServiceAbsent
        # Prometheus has no target: its configuration is wrong, or no container has this name.
        expr: |
          absent(up{job="hooks", service="ingest"})
          or absent(up{job="hooks", service="subscribe"})
          or absent(up{job="hooks", service="push-worker"})
          or absent(up{job="hooks", service="inspector"})
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "Prometheus has no target for {{ $labels.service }}"
          action: "Check that the service runs and that Prometheus looks for it under this name."

      - alert: HooksServiceDown
        expr: max by (service) (up{job="hooks"}) == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Prometheus cannot reach any {{ $labels.service }}"
          action: "Check that the service runs and that Prometheus can reach its admin port."

      - alert: HooksNotReady
        expr: min by (service, instance, condition) (hooks_ready) == 0
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.service }} at {{ $labels.instance }} is not ready: {{ $labels.condition }}"
          action: "Its /readyz explains why."

      - alert: HooksIngestCannotStore
        # Ingest stays ready for five minutes of an outage. An ordinary failover is over before this fires.
        expr: max by (instance) (hooks_ingest_outage_seconds) > 60
        labels: {severity: page}
        annotations:
          summary: "Ingest at {{ $labels.instance }} has been unable to store events for {{ $value | humanizeDuration }}"
          action: "Run hooksctl doctor to see why. Do not restart ingest: it holds webhooks in memory."

      - alert: HooksWebhooksDropped
        expr: sum(increase(hooks_ingest_outage_webhooks_total{outcome!~"stored|duplicate"}[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Ingest has dropped webhooks, or could not hold them, while it was unable to store events"
          action: "The event ingest.recovered on hooks.system names their sources. Resend them at providers that do not retry."

      - alert: HooksIngestUnavailable
        # These events may not be stored. Providers retry, but only for hours rather than days.
        expr: |
          sum(rate(hooks_ingest_requests_total{outcome=~"unavailable|no_capacity"}[5m]))
            / sum(rate(hooks_ingest_requests_total[5m])) > 0.02
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Ingest responds to {{ $value | humanizePercentage }} of its requests with 503"
          action: "Check the database first, then hooks_ingest_budget_used_bytes."

      - alert: HooksRefusalsHigh
        # A secret that changed on one side only, a wrong clock, bodies over the limit, a loop, or an attacker.
        expr: |
          sum by (source) (rate(hooks_ingest_requests_total{source!="", outcome!~"stored|duplicate|challenge|unavailable|no_capacity"}[15m]))
            / sum by (source) (rate(hooks_ingest_requests_total{source!=""}[15m])) > 0.2
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.source }} are rejected"
          action: "Run hooksctl sources explain {{ $labels.source }} to see what is wrong with the newest one."

      - alert: HooksSubscriptionFailing
        expr: max by (subscription) (hooks_push_failing_seconds) > 300
        labels: {severity: page}
        annotations:
          summary: "Every request of the subscription {{ $labels.subscription }} has failed for {{ $value | humanizeDuration }}"
          action: "Run hooksctl subscriptions show '{{ $labels.subscription }}' to see why."

      - alert: HooksSubscriptionLagging
        # An event has waited 15 minutes for its first attempt. This ends when the wait is below five minutes.
        expr: max by (subscription) (hooks_push_lag_seconds) and on(subscription) hooks_push_lagging
        labels: {severity: page}
        annotations:
          summary: "The subscription {{ $labels.subscription }} is {{ $value | humanizeDuration }} behind"
          action: "Run hooksctl subscriptions show '{{ $labels.subscription }}' to see what limits it."

      - alert: HooksDeliveriesUnclaimed
        # This also covers retries, which do not make a subscription lag.
        expr: max(hooks_push_claimable_deliveries) > 0 and on() sum(rate(hooks_push_claims_total[5m])) == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} deliveries could start, but no push-worker claims any"
          action: "Check that push-workers are ready, and read their logs."

      - alert: HooksDeliveriesNoData
        # Workers respond, but cannot measure the lag, so the alerts above cannot fire.
        expr: absent(hooks_push_pending_events) and on() max(up{job="hooks", service="push-worker"}) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "No push-worker reports the lag of subscriptions"
          action: "Read the log of a push-worker, and check that these rules match the running build."

      - alert: HooksBacklogGrows
        expr: max(hooks_push_pending_events) > 10000 and deriv(max(hooks_push_pending_events)[30m:1m]) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} events are in the backlog, and the number is growing"
          action: "Run hooksctl subscriptions list to see which subscriptions they wait for."

      - alert: HooksClaimsSuperseded
        # Each one is a webhook that was sent twice: the lease is too short for slow receivers, or workers stall.
        expr: sum(increase(hooks_push_superseded_total[30m])) > 20
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} attempts in half an hour ended after another worker had taken over"
          action: "Look for stalled workers (CPU limits, network failures), then raise push.lease."

      - alert: HooksDeliveriesGivenUp
        expr: sum(increase(hooks_push_lost_to_ceiling_total[1h])) > 0
        labels: {severity: page}
        annotations:
          summary: "A delivery was given up because every worker that claimed it died"
          action: "Run hooksctl deliveries list --state given-up. The event is still stored."

      - alert: HooksMaintenanceLate
        # The workers read both times from the database. They are 0 until a run has completed, so that fires too.
        expr: |
          max(hooks_push_maintenance_completed_timestamp_seconds)
          and on() max(hooks_push_maintenance_deadline_timestamp_seconds) < time()
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Maintenance has {{ if eq $value 0.0 }}never completed{{ else }}not completed since {{ $value | humanizeTimestamp }}{{ end }}"
          action: "Expired data is not deleted. Check that the maintenance job runs, and read its log. See docs/operate/retention.md."

      - alert: HooksMaintenanceNoData
        # Workers respond, but do not report this metric, so the alert above cannot fire.
        expr: absent(hooks_push_maintenance_deadline_timestamp_seconds) and on() max(up{job="hooks", service="push-worker"}) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "No push-worker reports when maintenance has last completed"
          action: "Check that these rules match the running build. Look at /metrics of a push-worker."

      - alert: HooksProblem
        expr: |
          max by (kind) (hooks_inspector_problems{severity!="notice",
            kind!~"cannot_store|failing|lagging|no_worker",
            kind!~"paused|source_paused|needs_secret|backing_off|configurations_differ|rejecting"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The relay has a problem: {{ $labels.kind }}"
          action: "Run hooksctl status."

      - alert: HooksProblemLasts
        expr: |
          max by (kind) (hooks_inspector_problems{severity!="notice",
            kind=~"paused|source_paused|needs_secret|backing_off|configurations_differ|rejecting"}) > 0
        for: 65m
        labels: {severity: ticket}
        annotations:
          summary: "A problem has lasted over an hour: {{ $labels.kind }}"
          action: "Run hooksctl status."

      - alert: HooksEvaluationStale
        expr: |
          time() - max(hooks_inspector_evaluation_timestamp_seconds) > 300
          or absent(hooks_inspector_evaluation_timestamp_seconds)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "No inspector checks for problems"
          action: "Check that an inspector runs, and read its log."

      - alert: HooksListenDown
        # Everything still works by polling, but later.
        expr: min by (instance) (hooks_subscribe_listen_healthy) == 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has no LISTEN connection"
          action: "Behind a transaction pooler, set listen_database_url. hooksctl doctor shows the cause."

      - alert: HooksHeadsRaised
        expr: sum(increase(hooks_ingest_heads_raised_total[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Ingest detected a promoted or restored database and raised the event numbers"
          action: "A standby was promoted or a backup restored. With asynchronous replication, events may be lost. See docs/operate/postgresql.md#fail-over-to-a-standby."

  - name: hooks-database
    rules:
      # From postgres_exporter with deploy/prometheus/postgres-queries.yaml, and node_exporter.
      - alert: HooksDatabaseAbsent
        expr: absent(pg_up{job="hooks-postgres"}) or pg_up{job="hooks-postgres"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "No metrics from the database"
          action: "Check that PostgreSQL and its exporter run."

      - alert: HooksDatabaseQueriesNoData
        # The exporter runs without the queries that the alerts below need.
        expr: absent(hooks_pg_notify_queue_usage) and on() max(pg_up{job="hooks-postgres"}) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "postgres_exporter responds, but without the metrics of postgres-queries.yaml"
          action: "Start it with --extend.query-path=postgres-queries.yaml, as a role that has pg_monitor."

      - alert: HooksReplicationLag
        expr: max by (application_name) (hooks_pg_replication_replay_lag_seconds) > 30
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The standby {{ $labels.application_name }} is {{ $value | humanizeDuration }} behind"
          action: "If replication is asynchronous and the primary fails now, the newest events are lost."

      - alert: HooksNoStandby
        # Only if there was a standby within the last day.
        expr: (max_over_time(hooks_pg_replication_count_standbys[1d]) > 0) and hooks_pg_replication_count_standbys == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "No standby is replicating"
          action: "With synchronous replication, hooks accepts no events until a standby is back."

      - alert: HooksReplicationSlotHoldsWal
        expr: max by (slot_name) (hooks_pg_replication_slot_retained_bytes) > 20e9
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "The replication slot {{ $labels.slot_name }} retains {{ $value | humanize1024 }}B of WAL"
          action: "Restore its standby or drop the slot before the disk is full."

      - alert: HooksNotifyQueueFills
        # A session listens but does not read, often because it is idle in a transaction. If the queue is full, NOTIFY fails.
        expr: max(hooks_pg_notify_queue_usage) > 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The NOTIFY queue is {{ $value | humanizePercentage }} full"
          action: "End the oldest transaction of a listening session (see backend_xmin in pg_stat_activity)."

      - alert: HooksOldTransaction
        # Dead rows cannot be removed, so claims get slower.
        expr: max(hooks_pg_oldest_transaction_seconds) > 1800
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A transaction has been open for {{ $value | humanizeDuration }}"
          action: "End it. If it is a report, run it on a replica."

      - alert: HooksDiskFills
        expr: |
          predict_linear(node_filesystem_avail_bytes{job="hooks-postgres-node", mountpoint="/var/lib/postgresql"}[6h], 24 * 3600) < 0
          or node_filesystem_avail_bytes{job="hooks-postgres-node", mountpoint="/var/lib/postgresql"}
            / node_filesystem_size_bytes{job="hooks-postgres-node", mountpoint="/var/lib/postgresql"} < 0.1
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "The database's disk is almost full, or will be full within a day"
          action: "Shorten the retention and run hooks-push-worker --maintain-once, or enlarge the disk."

      - alert: HooksDiskNoData
        expr: absent(node_filesystem_avail_bytes{job="hooks-postgres-node", mountpoint="/var/lib/postgresql"})
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "No metrics about the database's disk"
          action: "Check node_exporter on the database's machine, and the mount point in these rules."
