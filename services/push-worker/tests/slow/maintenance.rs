//! Tests of database maintenance: partitions and retention.

use crate::support::maintenance::{
    OLD_AUDIT_ROW, YAML, config, count, open, run, settings, store, target,
};
use hooks_core::Secret;
use hooks_core::config::Retention;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::service::{Addresses, RunningService as _};
use hooks_push_worker::app;
use hooks_push_worker::dependencies::Dependencies;
use hooks_push_worker::maintenance::{self, Error, MaintenanceSettings, RunResult};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::process::Signal;
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};
use std::time::Duration;

#[tokio::test]
async fn every_run_reads_the_retention_of_managed_sources_or_deletes_nothing() {
    let db = TestDb::create().await;
    store(&db, "billing", "40 days", 3).await;
    let create = r#"insert into sources (name, verifier, settings)
        values ('billing', '"github"', '{"retention": "60d"}')"#;
    db.execute(create, &[]).await;

    let connection = open(&db).await;
    run(&connection).await;
    assert_eq!(
        count(&db, "billing").await,
        3,
        "its own retention applies, not the top-level one"
    );

    db.execute(
        r#"update sources set settings = '{"retention": "7d"}', retention = '7 days'"#,
        &[],
    )
    .await;
    store(&db, "short", "20 days", 1).await;
    db.execute("alter view managed_sources rename to unreadable", &[])
        .await;
    let failed = maintenance::run_once(&connection, &settings()).await;
    assert!(matches!(failed, Err(Error::Sources(_))), "{failed:?}");
    assert_eq!(count(&db, "billing").await, 3);
    assert_eq!(count(&db, "short").await, 1);

    db.execute("alter view unreadable rename to managed_sources", &[])
        .await;
    run(&connection).await;
    assert_eq!(count(&db, "billing").await, 0);
    assert_eq!(count(&db, "short").await, 0);
}

#[tokio::test]
async fn sighup_runs_maintenance_with_the_changed_retention() {
    let db = TestDb::create().await;
    store(&db, "short", "20 days", 1).await;
    store(&db, "long", "20 days", 1).await;
    let yaml = YAML.replace(
        "postgres://nobody@localhost/none",
        &db.url_for("push_worker"),
    );
    let file = ConfigFile::write(&yaml);

    let launch = Program::PushWorker.launch(&file);
    let launch = launch.env("HOOKS_MAINTENANCE_DATABASE_URL", db.url_for("maintenance"));
    let worker = launch.start_ready(TIMEOUT).await;
    until(TIMEOUT, "the first run", async || {
        count(&db, "short").await == 0
    })
    .await;
    assert_eq!(count(&db, "long").await, 1);

    file.rewrite(&yaml.replace("60d", "7d"));
    worker.signal(Signal::Hup);
    until(TIMEOUT, "the second run", async || {
        count(&db, "long").await == 0
    })
    .await;
}

#[tokio::test]
async fn partitions_are_created_for_a_log_that_is_ahead_of_the_clock() {
    let db = TestDb::create().await;
    run(&open(&db).await).await;
    db.execute(
        "update source_heads set last_received_at = now() + interval '1 day'",
        &[],
    )
    .await;

    let report = run(&open(&db).await).await;
    assert_eq!(report.partitions_created.len(), 1, "{report:?}");

    db.execute(
        "update source_heads set last_received_at = now() + interval '3000 days'",
        &[],
    )
    .await;
    let report = run(&open(&db).await).await;
    assert_eq!(
        report.partitions_created.len(),
        9,
        "the days around it, not the years between: {report:?}"
    );
}

#[tokio::test]
async fn partition_is_dropped_after_its_reader_has_finished() {
    let db = TestDb::create().await;
    store(&db, "short", "20 days", 2).await;
    let reader = db.client().await;
    reader
        .batch_execute("begin; select count(*) from events")
        .await
        .expect("a reader");

    let connection = open(&db).await;
    let report = run(&connection).await;
    assert_eq!(report.partitions_postponed.len(), 1, "{report:?}");

    let complete_runs = async || db.query("select from last_maintenance", &[]).await.len();
    assert_eq!(complete_runs().await, 0, "a blocked run is not complete");

    reader
        .batch_execute("select count(*) from events; commit")
        .await
        .expect("the reader goes on");
    let pending: i64 = db
        .query_one(
            "select count(*) from pg_inherits where inhdetachpending",
            &[],
        )
        .await
        .get(0);
    assert_eq!(pending, 1, "the detach was interrupted half-way");

    let report = run(&connection).await;
    assert_eq!(report.partitions_dropped.len(), 1, "{report:?}");
    assert_eq!(complete_runs().await, 1);
}

#[tokio::test]
async fn detached_partition_is_dropped_in_the_next_round() {
    let db = TestDb::create().await;
    store(&db, "short", "20 days", 2).await;
    let name: String = db
        .query_one(
            "select 'events_' || to_char((now() - interval '20 days') at time zone 'UTC',
             'YYYYMMDD')",
            &[],
        )
        .await
        .get(0);
    db.execute(&format!("alter table events detach partition {name}"), &[])
        .await;

    let report = run(&open(&db).await).await;
    assert_eq!(report.partitions_dropped.len(), 1);
}

#[tokio::test]
async fn sessions_and_audit_rows_are_deleted_after_their_retention() {
    let db = TestDb::create().await;
    let client = db.client().await;
    client
        .batch_execute(
            "insert into users (id, email, name, role, password_hash)
             values ('00000000-0000-0000-0000-000000000001', 'a@example.com', 'A', 'admin', 'x');
             insert into sessions (id, user_id, secret_hash, expires_at)
             select gen_random_uuid(), '00000000-0000-0000-0000-000000000001', sha256('x'),
                 now() + age
             from unnest(array['-1 second', '1 hour']::interval[]) age;
             insert into invites (id, code_hash, role, expires_at)
             select gen_random_uuid(), sha256(age::text::bytea), 'member', now() - age
             from unnest(array['31 days', '29 days']::interval[]) age;
             insert into pairings (id, device_hash, user_code, requested_scopes, expires_at)
             select gen_random_uuid(), sha256(age::text::bytea), age::text, '{}', now() - age
             from unnest(array['25 hours', '23 hours']::interval[]) age;
             insert into idempotency_keys (key_hash, request_hash, created_at)
             select sha256(age::text::bytea), sha256('x'), now() - age
             from unnest(array['25 hours', '23 hours']::interval[]) age;
             insert into attempt_totals
             select '', '', 360, now() - age, 1, 0, 0, 1, now(), now()
                 from unnest(array['9 days', '7 days 6 hours']::interval[]) age;
             insert into counted_batches (worker, number, added_at)
             select age::text, 1, now() - age
                 from unnest(array['9 days', '7 days']::interval[]) age;
             insert into samples (series, subject, at, value)
             select 'event_count', 'a', now() - age, 1
                 from unnest(array['9 days', '7 days']::interval[]) age;
             insert into audit (at, actor, action, subject)
             select now() - age, 'a', 'b', 'c'
                 from unnest(array['91 days', '89 days']::interval[]) age",
        )
        .await
        .expect("rows");

    let mut kept = settings();
    kept.config.audit_retention = Retention::For(Duration::from_secs(90 * 86_400)).into();
    let RunResult::Done(report) = maintenance::run_once(&open(&db).await, &kept)
        .await
        .expect("a round")
    else {
        panic!("no other process runs maintenance")
    };

    assert_eq!(report.sign_ins, 3);
    assert_eq!(report.audit, 1);

    for table in [
        "sessions",
        "invites",
        "pairings",
        "idempotency_keys",
        "attempt_totals",
        "counted_batches",
        "samples",
        "audit",
    ] {
        let left: i64 = db
            .query_one(&format!("select count(*) from {table}"), &[])
            .await
            .get(0);
        assert_eq!(left, 1, "{table}");
    }

    let mut forever = settings();
    forever.config.audit_retention = Retention::Forever.into();
    maintenance::run_once(&open(&db).await, &forever)
        .await
        .expect("a round");
    assert_eq!(
        db.query_one("select count(*) from audit", &[])
            .await
            .get::<_, i64>(0),
        1
    );
}

#[tokio::test]
async fn nothing_runs_on_the_schema_of_another_build() {
    let db = TestDb::create().await;
    let newer = "insert into schema_versions (version, oldest_build) values (1000, 1000)";
    db.execute(newer, &[]).await;

    let result = maintenance::run_once(&open(&db).await, &settings()).await;

    let error = result.expect_err("the schema is too new").to_string();
    assert!(error.contains("start a newer build"), "{error}");
}

#[tokio::test]
async fn role_that_does_not_own_the_tables_is_rejected() {
    let db = TestDb::create().await;
    let rejected = maintenance::open(&target(&db.url_for("push_worker"))).await;
    let Err(error @ Error::NotOwner { .. }) = rejected else {
        panic!("{rejected:?}")
    };
    assert!(
        error.to_string().contains("HOOKS_MAINTENANCE_DATABASE_URL"),
        "{error}"
    );
}

#[tokio::test]
async fn worker_repeats_maintenance_at_the_configured_interval() {
    let db = TestDb::create().await;
    let mut config = config();
    config.common.database_url = Secret::from(db.url_for("push_worker"));
    config.maintenance_url = Some(Secret::from(db.url_for("maintenance")));
    config.push.maintenance_every = Duration::from_millis(100);
    let dependencies = Dependencies::real().expect("valid variables for spans");
    let keyring = Keyring::parse(&Keyring::mint("k1")).expect("a key");

    let running = app::build(config, keyring, &Addresses::free(), dependencies)
        .await
        .expect("starts");
    for _ in 0..2 {
        db.execute(
            "insert into audit (at, actor, action, subject) values ('2000-01-01', 'a', 'b', 'c')",
            &[],
        )
        .await;
        until(TIMEOUT, "the next run", async || {
            db.query("select from audit", &[]).await.is_empty()
        })
        .await;
    }
    running.stop().await;
}

#[tokio::test]
async fn worker_runs_maintenance_at_startup_or_reports_missing_privileges() {
    for (role, note) in [
        ("maintenance", ""),
        (
            "push_worker",
            "maintenance: off: hooks_push_worker does not own",
        ),
    ] {
        let db = TestDb::create().await;
        store(&db, "short", "20 days", 1).await;
        let mut config = config();
        config.common.database_url = Secret::from(db.url_for("push_worker"));
        config.maintenance_url = Some(Secret::from(db.url_for(role)));
        let dependencies = Dependencies::real().expect("valid variables for spans");
        let keyring = Keyring::parse(&Keyring::mint("k1")).expect("a key");

        let running = app::build(config, keyring, &Addresses::free(), dependencies)
            .await
            .expect("starts");
        until(TIMEOUT, "the first round", async || {
            let gone = count(&db, "short").await == 0;
            let notes = running.runtime.readiness.notes().join("; ");
            let done = if note.is_empty() {
                gone
            } else {
                !gone && notes.contains(note)
            };
            if done && running.runtime.readiness.is_ready() {
                Ok(())
            } else {
                Err(notes)
            }
        })
        .await;
        running.stop().await;
    }
}

#[tokio::test]
async fn failing_or_slow_step_does_not_stop_the_others() {
    for fault in ["raise 'broken'", "perform pg_sleep(600)"] {
        let db = TestDb::create().await;
        for (source, age) in [
            ("short", "12 days"),
            ("render", "12 days"),
            ("kept", "12 days"),
            ("render", "10 days"),
        ] {
            store(&db, source, age, 1).await;
        }
        let script = format!(
            "create function fault() returns trigger language plpgsql as $$ begin {fault}; end $$;
             create trigger fault before delete on events for each row when (old.source = 'short')
                 execute function fault();
             alter table replay_requests rename to missing;
             {OLD_AUDIT_ROW}"
        );
        db.client()
            .await
            .batch_execute(&script)
            .await
            .expect("faults");

        let connection = open(&db).await;
        let hurried = MaintenanceSettings {
            step_limit: Duration::from_secs(4),
            ..settings()
        };

        // On a busy machine, healthy steps can reach this limit too.
        until(TIMEOUT, "the other steps", async || {
            assert!(maintenance::run_once(&connection, &hurried).await.is_err());
            count(&db, "render").await == 0 && db.query("select from audit", &[]).await.is_empty()
        })
        .await;

        assert_eq!(count(&db, "short").await, 1);
        assert!(
            db.query("select from last_maintenance", &[])
                .await
                .is_empty()
        );
    }
}

#[tokio::test]
async fn step_that_is_out_of_time_is_continued_by_the_next_run() {
    let db = TestDb::create().await;
    store(&db, "short", "20 days", 1).await;
    db.execute(OLD_AUDIT_ROW, &[]).await;
    let connection = open(&db).await;

    let failed = maintenance::run_once(
        &connection,
        &MaintenanceSettings {
            step_limit: Duration::ZERO,
            ..settings()
        },
    )
    .await;
    assert!(matches!(failed, Err(Error::OutOfTime)), "{failed:?}");

    let report = run(&connection).await;
    assert_eq!(report.partitions_dropped.len(), 1);
    assert_eq!(report.audit, 0);
}

#[tokio::test]
async fn last_day_of_a_quiet_source_is_forgotten_after_its_next_event() {
    for other in ["kept", "render"] {
        let db = TestDb::create().await;
        store(&db, "short", "20 days", 2).await;
        store(&db, other, "20 days", 1).await;
        let rows = "update event_days set last_sequence = null;
            insert into duplicates (source, sequence, received_at, count, latest)
            select source, sequence, received_at, 1, '{}' from events where source = 'short';
            insert into search_terms (source, slice, last_sequence, terms, format)
            values ('short', -1, 2, '', 3), ('short', -1, 3, '', 3);
            insert into search_words select source, slice, last_sequence, terms from search_terms";
        db.client().await.batch_execute(rows).await.expect("rows");
        let connection = open(&db).await;
        let left = async |table: &str| {
            db.query(&format!("select from {table} where source = 'short'"), &[])
                .await
                .len()
        };

        run(&connection).await;
        assert_eq!(left("events").await, 0);
        assert_eq!(left("duplicates").await, 0);
        assert_eq!(left("event_days").await, 1);

        db.execute(
            "update event_days set last_sequence = 2 where source = 'short'",
            &[],
        )
        .await;
        store(&db, "short", "0 days", 1).await;
        run(&connection).await;
        assert_eq!(left("events").await, 1);
        assert_eq!(left("search_terms").await, 1);
        assert_eq!(left("search_words").await, 1);
        assert_eq!(left("event_days").await, 1);
    }
}
