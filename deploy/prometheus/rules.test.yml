# promtool test rules rules.test.yml
rule_files: [rules.yml]
evaluation_interval: 1m
tests:
  - name: silence of everything is an alarm
    interval: 1m
    input_series: []
    alert_rule_test:
      - eval_time: 2m
        alertname: HooksServiceAbsent
      - eval_time: 5m
        alertname: HooksServiceAbsent
        exp_alerts:
          - exp_labels: {severity: page, job: hooks, service: ingest}
            exp_annotations:
              summary: Prometheus has no target for ingest
              action: "Check that the service runs and that Prometheus looks for it under this name."
          - exp_labels: {severity: page, job: hooks, service: subscribe}
            exp_annotations:
              summary: Prometheus has no target for subscribe
              action: "Check that the service runs and that Prometheus looks for it under this name."
          - exp_labels: {severity: page, job: hooks, service: push-worker}
            exp_annotations:
              summary: Prometheus has no target for push-worker
              action: "Check that the service runs and that Prometheus looks for it under this name."
          - exp_labels: {severity: page, job: hooks, service: inspector}
            exp_annotations:
              summary: Prometheus has no target for inspector
              action: "Check that the service runs and that Prometheus looks for it under this name."
      - eval_time: 5m
        alertname: HooksDatabaseAbsent
        exp_alerts:
          - exp_labels: {severity: page, job: hooks-postgres}
            exp_annotations: {summary: No metrics from the database, action: "Check that PostgreSQL and its exporter run."}
      - eval_time: 15m
        alertname: HooksDiskNoData
        exp_alerts:
          - exp_labels: {severity: ticket, job: hooks-postgres-node, mountpoint: /var/lib/postgresql}
            exp_annotations:
              summary: No metrics about the database's disk
              action: "Check node_exporter on the database's machine, and the mount point in these rules."

  - name: the last inspector of two is gone, and PostgreSQL's exporter has lost it
    interval: 1m
    input_series:
      - {series: 'up{job="hooks", service="inspector", instance="d"}', values: '1x5 0x20'}
      - {series: 'up{job="hooks", service="ingest", instance="a"}', values: '1x5 0x20'}
      - {series: 'up{job="hooks", service="ingest", instance="b"}', values: '1x25'}
      - {series: 'pg_up{job="hooks-postgres"}', values: '1x5 0x20'}
    alert_rule_test:
      - eval_time: 10m
        alertname: HooksServiceDown
        exp_alerts:
          - exp_labels: {severity: page, service: inspector}
            exp_annotations:
              summary: Prometheus cannot reach any inspector
              action: "Check that the service runs and that Prometheus can reach its admin port."
      - eval_time: 10m
        alertname: HooksDatabaseAbsent
        exp_alerts:
          - exp_labels: {severity: page, job: hooks-postgres}
            exp_annotations: {summary: No metrics from the database, action: "Check that PostgreSQL and its exporter run."}

  - name: everybody answers, but not what the alarms live on
    interval: 1m
    input_series:
      - {series: 'up{job="hooks", service="push-worker", instance="c"}', values: '1x20'}
      - {series: 'pg_up{job="hooks-postgres"}', values: '1x20'}
    alert_rule_test:
      - eval_time: 10m
        alertname: HooksDeliveriesNoData
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: No push-worker reports the lag of subscriptions
              action: "Read the log of a push-worker, and check that these rules match the running build."
      - eval_time: 10m
        alertname: HooksMaintenanceNoData
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: No push-worker reports when maintenance has last completed
              action: "Check that these rules match the running build. Look at /metrics of a push-worker."
      - eval_time: 10m
        alertname: HooksDatabaseQueriesNoData
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: postgres_exporter responds, but without the metrics of postgres-queries.yaml
              action: "Start it with --extend.query-path=postgres-queries.yaml, as a role that has pg_monitor."

  - name: a healthy installation is quiet
    interval: 1m
    input_series:
      - {series: 'up{job="hooks", service="ingest", instance="a"}', values: '1x60'}
      - {series: 'up{job="hooks", service="subscribe", instance="b"}', values: '1x60'}
      - {series: 'up{job="hooks", service="push-worker", instance="c"}', values: '1x60'}
      - {series: 'up{job="hooks", service="inspector", instance="d"}', values: '1x60'}
      - {series: 'pg_up{job="hooks-postgres"}', values: '1x60'}
      - {series: 'hooks_ready{service="ingest", instance="a", condition="database"}', values: '1x60'}
      - {series: 'hooks_ingest_requests_total{source="github", outcome="stored"}', values: '0+60x60'}
      # A failover of half a minute, in which nothing was lost.
      - {series: 'hooks_ingest_outage_seconds{instance="a"}', values: '0x49 32 0x9'}
      - {series: 'hooks_ingest_outage_webhooks_total{outcome="stored"}', values: '0x49 101x10'}
      - {series: 'hooks_ingest_outage_webhooks_total{outcome="expired"}', values: '0x60'}
      - {series: 'hooks_ingest_requests_total{source="github", outcome="bad_signature"}', values: '0+1x60'}
      - {series: 'hooks_push_lag_seconds{instance="c", subscription="shop"}', values: '3x60'}
      - {series: 'hooks_push_pending_events{instance="c"}', values: '20x60'}
      - {series: 'hooks_push_superseded_total{instance="c"}', values: '4x60'}
      - {series: 'hooks_pg_notify_queue_usage', values: '0.001x60'}
      - {series: 'hooks_pg_replication_replay_lag_seconds{application_name="standby"}', values: '1x60'}
      - {series: 'node_filesystem_avail_bytes{job="hooks-postgres-node", mountpoint="/var/lib/postgresql"}', values: '500000000000x60'}
      - {series: 'node_filesystem_size_bytes{job="hooks-postgres-node", mountpoint="/var/lib/postgresql"}', values: '1000000000000x60'}
    alert_rule_test:
      - {eval_time: 50m, alertname: HooksServiceAbsent}
      - {eval_time: 50m, alertname: HooksServiceDown}
      - {eval_time: 50m, alertname: HooksNotReady}
      - {eval_time: 50m, alertname: HooksIngestCannotStore}
      - {eval_time: 55m, alertname: HooksWebhooksDropped}
      - {eval_time: 50m, alertname: HooksIngestUnavailable}
      - {eval_time: 50m, alertname: HooksRefusalsHigh}
      - {eval_time: 50m, alertname: HooksSubscriptionLagging}
      - {eval_time: 50m, alertname: HooksDeliveriesNoData}
      - {eval_time: 50m, alertname: HooksBacklogGrows}
      - {eval_time: 50m, alertname: HooksClaimsSuperseded}
      - {eval_time: 50m, alertname: HooksReplicationLag}
      - {eval_time: 50m, alertname: HooksNotifyQueueFills}
      - {eval_time: 50m, alertname: HooksDatabaseAbsent}
      - {eval_time: 50m, alertname: HooksDatabaseQueriesNoData}
      - {eval_time: 50m, alertname: HooksDiskFills}
      - {eval_time: 50m, alertname: HooksDiskNoData}

  - name: maintenance starts late, runs once, and stops
    interval: 1m
    input_series:
      - {series: 'up{job="hooks", service="push-worker", instance="a"}', values: '1x240'}
      - {series: 'hooks_push_maintenance_completed_timestamp_seconds{instance="a"}', values: '0x19 1200x220'}
      - {series: 'hooks_push_maintenance_deadline_timestamp_seconds{instance="a"}', values: '0x19 12000x220'}
      # A worker that has never reached the database.
      - {series: 'hooks_push_maintenance_completed_timestamp_seconds{instance="b"}', values: '0x240'}
      - {series: 'hooks_push_maintenance_deadline_timestamp_seconds{instance="b"}', values: '0x240'}
    alert_rule_test:
      - {eval_time: 5m, alertname: HooksMaintenanceLate}
      - eval_time: 15m
        alertname: HooksMaintenanceLate
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: Maintenance has never completed
              action: "Expired data is not deleted. Check that the maintenance job runs, and read its log. See docs/operate/retention.md."
      - {eval_time: 3h, alertname: HooksMaintenanceLate}
      - {eval_time: 3h, alertname: HooksMaintenanceNoData}
      - eval_time: 4h
        alertname: HooksMaintenanceLate
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: Maintenance has not completed since 1970-01-01 00:20:00 +0000 UTC
              action: "Expired data is not deleted. Check that the maintenance job runs, and read its log. See docs/operate/retention.md."

  - name: ingest without its database
    interval: 1m
    input_series:
      - {series: 'hooks_ready{service="ingest", instance="a", condition="database"}', values: '1x10 0x20'}
      - {series: 'hooks_ready{service="ingest", instance="a", condition="schema"}', values: '1x30'}
      - {series: 'hooks_ingest_requests_total{source="github", outcome="stored"}', values: '0+60x10 600x20'}
      - {series: 'hooks_ingest_requests_total{source="github", outcome="unavailable"}', values: '0x10 0+60x20'}
      - {series: 'hooks_ingest_outage_seconds{instance="a"}', values: '0x10 60+60x19'}
      - {series: 'hooks_ingest_outage_webhooks_total{outcome="expired"}', values: '0x15 3x14'}
    alert_rule_test:
      - eval_time: 12m
        alertname: HooksIngestCannotStore
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: Ingest at a has been unable to store events for 2m 0s
              action: "Run hooksctl doctor to see why. Do not restart ingest: it holds webhooks in memory."
      - {eval_time: 15m, alertname: HooksWebhooksDropped}
      - eval_time: 16m
        alertname: HooksWebhooksDropped
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: Ingest has dropped webhooks, or could not hold them, while it was unable to store events
              action: "The event ingest.recovered on hooks.system names their sources. Resend them at providers that do not retry."
      - eval_time: 16m
        alertname: HooksNotReady
        exp_alerts:
          - exp_labels: {severity: page, service: ingest, instance: a, condition: database}
            exp_annotations:
              summary: "ingest at a is not ready: database"
              action: Its /readyz explains why.
      - eval_time: 25m
        alertname: HooksIngestUnavailable
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: Ingest responds to 100% of its requests with 503
              action: "Check the database first, then hooks_ingest_budget_used_bytes."

  - name: a secret that was changed at one end
    interval: 1m
    input_series:
      - {series: 'hooks_ingest_requests_total{source="github", outcome="stored"}', values: '0+10x60'}
      - {series: 'hooks_ingest_requests_total{source="stripe", outcome="bad_signature"}', values: '0+10x60'}
    alert_rule_test:
      - eval_time: 40m
        alertname: HooksRefusalsHigh
        exp_alerts:
          - exp_labels: {severity: ticket, source: stripe}
            exp_annotations:
              summary: 100% of the requests to stripe are rejected
              action: Run hooksctl sources explain stripe to see what is wrong with the newest one.

  - name: bodies over the limit
    interval: 1m
    input_series:
      - {series: 'hooks_ingest_requests_total{source="mail", outcome="too_large"}', values: '0+10x60'}
    alert_rule_test:
      - eval_time: 40m
        alertname: HooksRefusalsHigh
        exp_alerts:
          - exp_labels: {severity: ticket, source: mail}
            exp_annotations:
              summary: 100% of the requests to mail are rejected
              action: Run hooksctl sources explain mail to see what is wrong with the newest one.

  - name: one receiver fails for twenty minutes, another for three
    interval: 1m
    input_series:
      - {series: 'hooks_push_failing_seconds{instance="c", subscription="shop"}', values: '0+60x20 stale'}
      - {series: 'hooks_push_failing_seconds{instance="d", subscription="shop"}', values: '0+60x20 stale'}
      - {series: 'hooks_push_failing_seconds{instance="c", subscription="crm"}', values: '_x3 0+60x3 stale'}
    alert_rule_test:
      - eval_time: 6m
        alertname: HooksSubscriptionFailing
        exp_alerts:
          - exp_labels: {severity: page, subscription: shop}
            exp_annotations:
              summary: Every request of the subscription shop has failed for 6m 0s
              action: Run hooksctl subscriptions show 'shop' to see why.
      - eval_time: 22m
        alertname: HooksSubscriptionFailing
        exp_alerts: []

  - name: nobody takes what is due, claims are superseded, deliveries are given up
    interval: 1m
    input_series:
      - {series: 'hooks_push_lag_seconds{instance="c", subscription="shop"}', values: '0+60x60'}
      - {series: 'hooks_push_lag_seconds{instance="c", subscription="retrying"}', values: '0+60x60'}
      - {series: 'hooks_push_lagging{instance="c", subscription="shop", limited_by="workers"}', values: '_x14 1x40'}
      - {series: 'hooks_push_claimable_deliveries{instance="c"}', values: '10x60'}
      - {series: 'hooks_push_claims_total{instance="c"}', values: '7x60'}
      - {series: 'hooks_push_pending_events{instance="c"}', values: '9000+100x90'}
      - {series: 'hooks_push_superseded_total{instance="c"}', values: '0+2x60'}
      - {series: 'hooks_push_lost_to_ceiling_total{instance="c"}', values: '0x20 1x40'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HooksSubscriptionLagging
        exp_alerts:
          - exp_labels: {severity: page, subscription: shop}
            exp_annotations:
              summary: The subscription shop is 15m 0s behind
              action: "Run hooksctl subscriptions show 'shop' to see what limits it."
      - eval_time: 15m
        alertname: HooksDeliveriesUnclaimed
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: 10 deliveries could start, but no push-worker claims any
              action: "Check that push-workers are ready, and read their logs."
      - eval_time: 60m
        alertname: HooksBacklogGrows
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: 15000 events are in the backlog, and the number is growing
              action: "Run hooksctl subscriptions list to see which subscriptions they wait for."
      - eval_time: 45m
        alertname: HooksClaimsSuperseded
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: 60 attempts in half an hour ended after another worker had taken over
              action: "Look for stalled workers (CPU limits, network failures), then raise push.lease."
      - eval_time: 30m
        alertname: HooksDeliveriesGivenUp
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: A delivery was given up because every worker that claimed it died
              action: Run hooksctl deliveries list --state given-up. The event is still stored.

  - name: the database's standby, queue and disk
    interval: 1m
    input_series:
      - {series: 'hooks_pg_replication_replay_lag_seconds{application_name="standby"}', values: '0+10x60'}
      - {series: 'hooks_pg_replication_count_standbys', values: '1x20 0x40'}
      - {series: 'hooks_pg_notify_queue_usage', values: '0.2x60'}
      - {series: 'hooks_pg_replication_slot_retained_bytes{slot_name="gone"}', values: '0+1000000000x60'}
      - {series: 'hooks_pg_oldest_transaction_seconds', values: '0+60x60'}
      - {series: 'hooks_subscribe_listen_healthy{instance="b"}', values: '0x60'}
      - {series: 'hooks_ingest_heads_raised_total{instance="a"}', values: '0x20 1x40'}
      - {series: 'node_filesystem_avail_bytes{job="hooks-postgres-node", mountpoint="/var/lib/postgresql"}', values: '500000000000-1000000000x400'}
      - {series: 'node_filesystem_size_bytes{job="hooks-postgres-node", mountpoint="/var/lib/postgresql"}', values: '1000000000000x400'}
    alert_rule_test:
      - eval_time: 20m
        alertname: HooksReplicationLag
        exp_alerts:
          - exp_labels: {severity: page, application_name: standby}
            exp_annotations:
              summary: The standby standby is 3m 20s behind
              action: "If replication is asynchronous and the primary fails now, the newest events are lost."
      - eval_time: 30m
        alertname: HooksNoStandby
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: No standby is replicating
              action: With synchronous replication, hooks accepts no events until a standby is back.
      - eval_time: 20m
        alertname: HooksNotifyQueueFills
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: The NOTIFY queue is 20% full
              action: "End the oldest transaction of a listening session (see backend_xmin in pg_stat_activity)."
      - eval_time: 40m
        alertname: HooksReplicationSlotHoldsWal
        exp_alerts:
          - exp_labels: {severity: page, slot_name: gone}
            exp_annotations:
              summary: The replication slot gone retains 37.25GiB of WAL
              action: Restore its standby or drop the slot before the disk is full.
      - eval_time: 50m
        alertname: HooksOldTransaction
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: A transaction has been open for 50m 0s
              action: "End it. If it is a report, run it on a replica."
      - eval_time: 20m
        alertname: HooksListenDown
        exp_alerts:
          - exp_labels: {severity: ticket, instance: b}
            exp_annotations:
              summary: b has no LISTEN connection
              action: Behind a transaction pooler, set listen_database_url. hooksctl doctor shows the cause.
      - eval_time: 30m
        alertname: HooksHeadsRaised
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: Ingest detected a promoted or restored database and raised the event numbers
              action: "A standby was promoted or a backup restored. With asynchronous replication, events may be lost. See docs/operate/postgresql.md#fail-over-to-a-standby."
      - eval_time: 5h
        alertname: HooksDiskFills
        exp_alerts:
          - exp_labels: {severity: page, job: hooks-postgres-node, mountpoint: /var/lib/postgresql}
            exp_annotations:
              summary: The database's disk is almost full, or will be full within a day
              action: "Shorten the retention and run hooks-push-worker --maintain-once, or enlarge the disk."

  - name: lasting problems and a stale evaluation
    interval: 1m
    input_series:
      - series: 'hooks_inspector_problems{kind="retrying", severity="warning"}'
        values: 1x70
      - series: 'hooks_inspector_problems{kind="paused", severity="warning"}'
        values: 1x70
      - series: 'hooks_inspector_problems{kind="failing", severity="error"}'
        values: 1x70
      - series: 'hooks_inspector_problems{kind="no_matches", severity="notice"}'
        values: 1x70
      - series: hooks_inspector_evaluation_timestamp_seconds
        values: 0+60x30 1800x40
    alert_rule_test:
      - eval_time: 30m
        alertname: HooksProblemLasts
      - eval_time: 30m
        alertname: HooksEvaluationStale
      - eval_time: 70m
        alertname: HooksProblem
        exp_alerts:
          - exp_labels: {severity: ticket, kind: retrying}
            exp_annotations:
              summary: "The relay has a problem: retrying"
              action: Run hooksctl status.
      - eval_time: 70m
        alertname: HooksProblemLasts
        exp_alerts:
          - exp_labels: {severity: ticket, kind: paused}
            exp_annotations:
              summary: "A problem has lasted over an hour: paused"
              action: Run hooksctl status.
      - eval_time: 70m
        alertname: HooksEvaluationStale
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: "No inspector checks for problems"
              action: Check that an inspector runs, and read its log.
