//! Tests of database maintenance: partitions and retention.

use crate::support::maintenance::{OLD_AUDIT_ROW, YAML, count, open, run, settings, store};
use hooks_push_worker::maintenance::{self, Error, MaintenanceSettings, RunResult, STATEMENTS};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::process;
use time::OffsetDateTime;

#[tokio::test]
async fn every_statement_prepares_on_the_migrated_database() {
    let db = TestDb::create().await;
    let connection = open(&db).await;

    for sql in STATEMENTS
        .iter()
        .chain(hooks_core::sources::RETENTION_STATEMENTS)
    {
        connection
            .statement(*sql)
            .await
            .unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));
    }
    db.assert_new_columns_are_ignored(STATEMENTS.iter().map(|sql| sql.text))
        .await;
}

#[tokio::test]
async fn events_are_deleted_after_the_retention_of_their_source() {
    let db = TestDb::create().await;
    for (source, age) in [("short", "9 days"), ("long", "9 days"), ("short", "2 days")] {
        store(&db, source, age, 3).await;
    }
    store(&db, "long", "70 days", 3).await;
    store(&db, "kept", "400 days", 3).await;
    store(&db, "brief", "3 hours", 2).await;
    store(&db, "brief", "1 hour", 1).await;

    // This event prevents the partition from being dropped, even if three hours ago was yesterday.
    store(&db, "kept", "3 hours", 1).await;
    store(&db, "gone_from_the_file", "33 days", 3).await;

    let connection = open(&db).await;
    let report = run(&connection).await;

    assert_eq!(
        count(&db, "short").await,
        3,
        "the older three are deleted: {report:?}"
    );
    assert_eq!(
        count(&db, "long").await,
        3,
        "those of 70 days ago are deleted"
    );
    assert_eq!(count(&db, "kept").await, 4);
    assert_eq!(count(&db, "brief").await, 1, "deleted within the day");
    assert_eq!(
        count(&db, "gone_from_the_file").await,
        0,
        "the top-level retention applies"
    );
    assert!(
        report.partitions_dropped.len() >= 2 && report.events >= 5,
        "{report:?}"
    );

    let again = run(&connection).await;
    assert!(again.is_empty(), "nothing is left to do: {again:?}");
}

#[tokio::test]
async fn maintain_once_deletes_expired_events_and_exits() {
    let db = TestDb::create().await;
    store(&db, "brief", "3 hours", 2).await;
    // This event prevents the partition from being dropped, even if three hours ago was yesterday.
    store(&db, "kept", "3 hours", 1).await;
    store(&db, "brief", "0 days", 1).await;
    let config = ConfigFile::write(&YAML.replace(
        "postgres://nobody@localhost/none",
        &db.url_for("push_worker"),
    ));
    let args = [
        "--maintain-once",
        "--config",
        &config.path().display().to_string(),
    ];

    let rejected = process::run("hooks-push-worker", &args, &[], b"").await;
    assert_eq!(rejected.code(), 1);
    assert!(
        rejected
            .stderr
            .contains("set HOOKS_MAINTENANCE_DATABASE_URL"),
        "{}",
        rejected.stderr
    );
    assert_eq!(count(&db, "brief").await, 3);

    let env = [(
        "HOOKS_MAINTENANCE_DATABASE_URL",
        &*db.url_for("maintenance"),
    )];
    let done = process::run("hooks-push-worker", &args, &env, b"")
        .await
        .expect_success();
    assert!(done.stdout.contains("2 events deleted"), "{}", done.stdout);
    assert_eq!(count(&db, "brief").await, 1);
}

#[tokio::test]
async fn sequences_continue_after_all_events_are_deleted() {
    let db = TestDb::create().await;
    store(&db, "short", "20 days", 5).await;
    store(&db, "short", "19 days", 5).await;

    let connection = open(&db).await;
    run(&connection).await;

    assert_eq!(count(&db, "short").await, 0);

    let days: i64 = db
        .query_one(
            "select count(*) from event_days where source = 'short'",
            &[],
        )
        .await
        .get(0);
    assert_eq!(days, 0);

    let head: i64 = db
        .query_one(
            "select last_sequence from source_heads where source = 'short'",
            &[],
        )
        .await
        .get(0);
    assert_eq!(head, 10, "the next number is 11");

    store(&db, "short", "0 days", 1).await;
    let next: i64 = db
        .query_one(
            "select max(sequence) from events where source = 'short'",
            &[],
        )
        .await
        .get(0);
    assert_eq!(next, 11);
}

#[tokio::test]
async fn only_one_process_runs_maintenance_at_a_time() {
    let db = TestDb::create().await;
    let first = open(&db).await;
    let second = open(&db).await;
    store(&db, "short", "20 days", 1).await;

    let settings = settings();
    let (a, b) = tokio::join!(
        maintenance::run_once(&first, &settings),
        maintenance::run_once(&second, &settings)
    );

    let dropped = [a, b].map(|outcome| match outcome.expect("no error") {
        RunResult::Done(report) => report.partitions_dropped.len(),
        RunResult::Busy => 0,
    });
    assert_eq!(dropped.iter().sum::<usize>(), 1);

    let holder = db.client().await;
    holder
        .execute("select pg_advisory_lock($1)", &[&0x686f_6f6b_735f_6d74_i64])
        .await
        .expect("lock");
    assert!(matches!(
        maintenance::run_once(&first, &settings).await,
        Ok(RunResult::Busy)
    ));
}

#[tokio::test]
async fn expired_rows_are_deleted() {
    let db = TestDb::create().await;
    let client = db.client().await;
    client
        .batch_execute(
            "insert into tokens (id, name, kind, scopes, secret_hash, expires_at)
             select gen_random_uuid(), 'n', 'listener', '{}', sha256(n::text::bytea),
                 now() - n * interval '20 days'
             from generate_series(1, 2) n;
             insert into replay_requests (number, source, sequence, received_at, requested_at)
             values (1, 'a', 1, now(), now() - interval '2 hours'),
                 (2, 'a', 1, now(), now());
             insert into replay_requests
             values (3, 'a', 1, now(), now() - interval '2 hours', gen_random_uuid(),
                 gen_random_uuid(), '');
             insert into forward_results (source, sequence, token_id, client_id, reported_at, target,
                 is_replay, is_signed, duration_ms, status)
             select 'a', 1, gen_random_uuid(), gen_random_uuid(), now() - n * interval '20 hours',
                 '', false, false, 1, 200
             from generate_series(1, 2) n;
             insert into service_instances
             values (gen_random_uuid(), 'x', '1', '', now(), now() - interval '1 hour'),
                 (gen_random_uuid(), 'x', '1', '', now(), now());
             insert into listeners
             values (gen_random_uuid(), gen_random_uuid(), gen_random_uuid(), 'a', now(), 0,
                 now() - interval '1 hour');
             insert into handshakes (source, kind, outcome) select 'a', 'k', 'o'
                 from generate_series(1, 25)",
        )
        .await
        .expect("rows");

    let report = run(&open(&db).await).await;

    assert_eq!(report.tokens, 1);
    assert_eq!(report.replay_requests, 2);
    assert_eq!(report.forward_results, 1);
    assert_eq!(report.stale_instances, 2);
    assert_eq!(report.handshakes, 5);
}

#[tokio::test]
async fn nothing_is_deleted_while_the_clocks_differ_by_an_hour() {
    let db = TestDb::create().await;
    store(&db, "short", "20 days", 1).await;
    db.execute(OLD_AUDIT_ROW, &[]).await;
    let connection = open(&db).await;
    let clocks: [fn() -> OffsetDateTime; 2] = [
        || OffsetDateTime::now_utc() + time::Duration::HOUR,
        || OffsetDateTime::now_utc() - time::Duration::HOUR,
    ];

    for clock in clocks {
        let failed = maintenance::run_once(
            &connection,
            &MaintenanceSettings {
                clock,
                ..settings()
            },
        )
        .await;
        assert!(
            matches!(failed, Err(Error::Clock { minutes: 59..=60 })),
            "{failed:?}"
        );
    }
    assert!(
        db.query("select from last_maintenance", &[])
            .await
            .is_empty()
    );

    let report = run(&connection).await;
    assert_eq!(report.partitions_dropped.len(), 1);
    assert_eq!(report.audit, 1);
}
