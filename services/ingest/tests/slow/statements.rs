//! Runs the SQL statements on the migrated database, as the role that uses them.

use crate::support::statements::append;
use hooks_testkit::db::TestDb;
use tokio_postgres::Client;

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
