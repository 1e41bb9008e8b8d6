//! Runs the SQL statements on the migrated database, as the role that uses them.

use crate::support::statements::append;
use hooks_ingest::store;
use hooks_postgres::number_parameters;
use hooks_testkit::db::TestDb;
use tokio_postgres::Row;
use tokio_postgres::error::SqlState;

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
        "select from subscriptions",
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
