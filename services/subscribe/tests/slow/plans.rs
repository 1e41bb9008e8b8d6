//! Checks the statements on the migrated schema: the service's own role can prepare each of them,
//! and with four hundred partitions none plans more than two.

use crate::support::plans::connection;
use hooks_postgres::number_parameters;
use hooks_subscribe::store::statements;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;

/// The number of partitions in the plan of a statement.
async fn partitions(connection: &hooks_postgres::Connection, name: &str, values: &str) -> usize {
    let statement = statements()
        .into_iter()
        .find(|sql| sql.name == name)
        .expect("a known statement");
    let prepare = format!("prepare looked_at as {}", number_parameters(statement.text));
    connection.batch_execute(&prepare).await.expect("prepare");
    let explain = format!("explain (costs off) execute looked_at({values})");
    let rows = connection.query(&explain, &[]).await.expect("explain");
    connection
        .batch_execute("deallocate looked_at")
        .await
        .expect("deallocate");
    let lines: Vec<String> = rows.iter().map(|row| row.get(0)).collect();
    let scans = lines
        .iter()
        .filter(|line| line.contains("Scan") && line.contains("on events_2"))
        .count();
    assert!(scans >= 1, "{name}: {lines:#?}");
    scans
}

#[tokio::test(flavor = "multi_thread")]
async fn no_statement_plans_more_than_two_of_four_hundred_partitions() {
    let db = TestDb::create().await;
    db.execute(
        "select create_events_partition((date '2025-01-01') + day) from generate_series(0, 399) day",
        &[],
    )
    .await;
    let count: i64 = db
        .query_one("select count(*) from pg_inherits", &[])
        .await
        .get(0);
    assert!(count >= 400);
    let connection = connection(&db).await;
    let day = "timestamptz '2025-06-01 00:00Z', timestamptz '2025-06-02 00:00Z'";
    let cases = [
        (
            "log::PAGE",
            format!("'render', 749999, null, 5, {day}, 1000, 100000"),
        ),
        (
            "log::PAGE",
            format!("'render', 749999, timestamptz '2025-06-01 12:00Z', 5, {day}, 1000, 100000"),
        ),
        (
            "log::NEWEST",
            format!("'render', 749999, 5, {day}, 1000, 100000"),
        ),
        ("log::EVENTS", format!("749999, 'render', array[5], {day}")),
        (
            "list::LIST_CHOSEN",
            format!("'render', 0, 9, {day}, null, null, null, array[5]"),
        ),
        ("stored_body::BODY", format!("1000, 'render', 5, {day}")),
        ("log::FIRST_AFTER", format!("'render', 5, {day}")),
        (
            "list::LIST_NEWEST",
            format!("'render', 0, 9, {day}, null, null, null, 50"),
        ),
        (
            "list::LIST_NEWEST",
            format!("'render', 0, 9, {day}, 'msg_1', null, null, 50"),
        ),
        (
            "list::LIST_OLDEST",
            format!("'render', 0, 9, {day}, null, null, 'ping', 50"),
        ),
    ];
    for (name, values) in cases {
        let scans = partitions(&connection, name, &values).await;
        assert!(scans <= 2, "{name} reads {scans} partitions");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn provider_id_filter_uses_the_index() {
    let db = TestDb::create().await;
    db.append_copies(&NewEvent::of("render"), 5_000).await;
    db.execute("update events set provider_id = 'msg_' || sequence", &[])
        .await;
    db.execute("analyze events", &[]).await;
    let connection = connection(&db).await;
    let list = hooks_subscribe::store::statements()
        .into_iter()
        .find(|sql| sql.name == "list::LIST_NEWEST")
        .expect("the statement");
    let look = number_parameters(list.text);
    connection
        .batch_execute(&format!("prepare look as {look}"))
        .await
        .expect("prepare");
    let today = time::OffsetDateTime::now_utc().date();
    let explain = format!(
        "explain (costs off) execute look('render', 0, 9000, '{today} 00:00Z', '{today} 23:59Z', 'msg_1', null, null, 50)"
    );
    let rows = connection.query(&explain, &[]).await.expect("explain");
    let plan: Vec<String> = rows.iter().map(|row| row.get(0)).collect();
    let condition = plan
        .iter()
        .find(|line| line.contains("Index Cond"))
        .expect("an index");
    assert!(condition.contains("provider_id"), "{plan:#?}");
}
