//! Runs the SQL statements on the migrated database, as the role that uses them.

use hooks_core::db::number_parameters;
use hooks_ingest::store;
use hooks_testkit::db::TestDb;
use std::net::IpAddr;
use time::OffsetDateTime;
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Row};

#[tokio::test]
async fn every_statement_prepares_as_the_ingest_role() {
    let db = TestDb::create().await;
    let client = db.client_for("ingest").await;
    client
        .batch_execute("set search_path = pg_catalog")
        .await
        .expect("as in the service");
    let statements = store::STATEMENTS.iter().chain(store::recovery::STATEMENTS);
    for sql in statements.clone() {
        client
            .prepare(&number_parameters(sql.text))
            .await
            .unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));
    }
    db.assert_new_columns_are_ignored(statements.map(|sql| sql.text))
        .await;
}

#[tokio::test]
async fn append_once_prepares_for_the_days_that_exist() {
    let db = TestDb::create().await;
    let client = db.client_for("ingest").await;
    let rows = client
        .query(&number_parameters(store::LOG_DAYS.text), &[&3i64])
        .await
        .expect("days");
    let days: Vec<hooks_core::timing::day::Day> = rows.iter().map(|row| row.get("day")).collect();
    assert_eq!(days.len(), 2, "today and yesterday: {days:?}");
    client
        .prepare(&number_parameters(&store::append_once(&days)))
        .await
        .expect("prepares");
}

/// Appends `count` events of `source` with the given window, in a transaction that stays open.
async fn append(client: &Client, source: &str, window_seconds: i64, count: usize) -> Vec<Row> {
    client
        .batch_execute("set plan_cache_mode = force_generic_plan; begin")
        .await
        .expect("begin");
    client
        .query(&number_parameters(store::LOCK_HEADS.text), &[&vec![source]])
        .await
        .expect("lock the heads");
    let ids: Vec<String> = (0..count).map(|n| format!("evt_{n}")).collect();
    let keys: Vec<Vec<u8>> = ids.iter().map(|id| id.clone().into_bytes()).collect();
    let none: Vec<Option<String>> = vec![None; count];
    let no_time: Vec<Option<OffsetDateTime>> = vec![None; count];
    let nobody: Vec<Option<IpAddr>> = vec![None; count];
    let bytes: Vec<&[u8]> = vec![b"x"; count];
    client
        .query(
            &number_parameters(store::APPEND.text),
            &[
                &vec![source; count],
                &ids,
                &keys,
                &vec![window_seconds; count],
                &none,
                &none,
                &no_time,
                &vec!["POST"; count],
                &bytes,
                &bytes,
                &vec![true; count],
                &nobody,
                &bytes,
                &bytes,
                &vec![None::<i64>; count],
                &vec![false; count],
            ],
        )
        .await
        .expect("append")
}

/// Otherwise the first sequence numbers of a source could be out of commit order.
#[tokio::test]
async fn new_source_is_locked_before_it_gets_sequence_numbers() {
    let db = TestDb::create().await;
    let first = db.client_for("ingest").await;
    let second = db.client_for("ingest").await;
    let numbers = |rows: Vec<Row>| {
        rows.iter()
            .map(|row| row.get("sequence"))
            .collect::<Vec<i64>>()
    };
    first.batch_execute("begin").await.expect("begin");
    first
        .query(&number_parameters(store::LOCK_HEADS.text), &[&vec!["new"]])
        .await
        .expect("lock the heads");
    second
        .batch_execute("set lock_timeout = '100ms'")
        .await
        .expect("set");
    let error = second
        .query(&number_parameters(store::LOCK_HEADS.text), &[&vec!["new"]])
        .await
        .expect_err("it is locked");
    assert_eq!(
        error.code(),
        Some(&SqlState::LOCK_NOT_AVAILABLE),
        "{error:?}"
    );
    first.batch_execute("rollback").await.expect("rollback");
    assert_eq!(numbers(append(&second, "new", 0, 2).await), [1, 2]);
}

/// Counts the partitions of `events` that the open transaction of `client` has locked.
async fn locked_partitions(db: &TestDb, client: &Client) -> i64 {
    let pid: i32 = client
        .query_one("select pg_backend_pid()", &[])
        .await
        .expect("a pid")
        .get(0);
    let sql = "select count(distinct c.oid) from pg_locks l join pg_class c on c.oid = l.relation
        where l.pid = $1 and c.relkind = 'r' and c.relname like 'events\\_2%'";
    db.query_one(sql, &[&pid]).await.get(0)
}

/// The cost of a batch must not depend on the length of the log.
#[tokio::test]
async fn append_locks_only_the_partitions_of_its_window() {
    let db = TestDb::create().await;
    let client = db.client().await;
    client
        .batch_execute(
            "select create_events_partition((now() at time zone 'UTC')::date - n)
             from generate_series(2, 400) n;
             insert into source_heads (source, last_sequence, last_received_at)
                values ('busy', 7, now()), ('idle', 7, now() - interval '100 days'),
                    ('new', 0, 'epoch'), ('ahead', 7, now() + interval '3 days')",
        )
        .await
        .expect("four hundred partitions");

    let partitions: i64 = client
        .query_one(
            "select count(*) from pg_inherits where inhparent = 'events'::regclass",
            &[],
        )
        .await
        .expect("count")
        .get(0);
    assert!(partitions >= 400, "{partitions}");

    let day = 86_400;
    for (source, window, max_locked) in [
        ("busy", 0, 2),
        ("busy", 300, 2),
        ("busy", day, 2),
        ("busy", 3 * day, 4),
        ("new", day, 2),
        ("idle", day, 3),
        ("ahead", day, 6),
    ] {
        let ingest = db.client_for("ingest").await;
        let rows = append(&ingest, source, window, 100).await;
        assert_eq!(rows.len(), 100);
        let locked = locked_partitions(&db, &ingest).await;
        assert!(
            locked <= max_locked,
            "{source} with {window} s: {locked} partitions, not {max_locked}"
        );
        ingest.batch_execute("rollback").await.expect("rollback");
    }
}

#[tokio::test]
async fn ingest_can_create_partitions_only_for_days_around_today() {
    let db = TestDb::create().await;
    let client = db.client_for("ingest").await;
    let open = async |ahead: i32| {
        let sql = "select ensure_events_partition((now() at time zone 'UTC')::date + $1::int)";
        client
            .query_one(sql, &[&ahead])
            .await
            .map(|row| row.get::<_, bool>(0))
    };

    assert!(!open(-1).await.expect("yesterday"), "it is there");
    assert!(open(8).await.expect("eight days ahead"));

    for ahead in [-2, 9, 100_000] {
        let error = open(ahead).await.expect_err("a day too far away");
        assert_eq!(
            error.code(),
            Some(&SqlState::INVALID_PARAMETER_VALUE),
            "{ahead}: {error:?}"
        );
    }
}

/// Limits the damage if an attacker takes over ingest.
#[tokio::test]
async fn ingest_role_cannot_modify_events_or_read_other_tables() {
    let db = TestDb::create().await;
    let client = db.client_for("ingest").await;

    for forbidden in [
        "update events set body = ''",
        "delete from events",
        "truncate events",
        "drop table events",
        "delete from source_heads",
        "delete from event_days",
        "insert into log_state (timeline) values ('x')",
        "select from tokens",
        "select from replay_requests",
        "select from push_subscriptions",
        "select from deliveries",
        "select from duplicates",
        "insert into audit (actor, action, subject) values ('x', 'x', 'x')",
        "insert into schema_versions values (99, 99)",
        "create table hooks_relay.mine ()",
    ] {
        let error = client.batch_execute(forbidden).await.expect_err(forbidden);
        assert_eq!(
            error.code().map(|code| code.code()),
            Some("42501"),
            "{forbidden}: {error:?}"
        );
    }
}
