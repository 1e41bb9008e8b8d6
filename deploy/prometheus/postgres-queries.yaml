# Queries for postgres_exporter (--extend.query-path=postgres-queries.yaml). Its role needs pg_monitor.
hooks_pg_replication:
  # Standbys share a name by default, and a duplicate series would fail the whole scrape.
  query: |
    select application_name, coalesce(extract(epoch from max(replay_lag)), 0)::float8 as replay_lag_seconds
    from pg_stat_replication group by application_name
  metrics:
    - application_name: {usage: LABEL, description: "Name of the standby"}
    - replay_lag_seconds: {usage: GAUGE, description: "Replication lag in seconds"}
hooks_pg_replication_count:
  query: "select count(*)::float8 as standbys from pg_stat_replication"
  metrics:
    - standbys: {usage: GAUGE, description: "Number of replicating standbys"}
hooks_pg_replication_slot:
  query: |
    select slot_name, pg_wal_lsn_diff(case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_lsn() end,
      restart_lsn)::float8 as retained_bytes
    from pg_replication_slots where restart_lsn is not null
  metrics:
    - slot_name: {usage: LABEL, description: "Name of the slot"}
    - retained_bytes: {usage: GAUGE, description: "WAL retained for the slot"}
hooks_pg_notify_queue:
  query: "select pg_notification_queue_usage()::float8 as usage"
  metrics:
    - usage: {usage: GAUGE, description: "Used part of the NOTIFY queue, 0 to 1"}
hooks_pg_oldest_transaction:
  query: |
    select coalesce(max(extract(epoch from clock_timestamp() - xact_start)), 0)::float8 as seconds
    from pg_stat_activity where backend_type = 'client backend' and backend_xmin is not null
  metrics:
    - seconds: {usage: GAUGE, description: "Age of the oldest transaction that holds a snapshot"}
