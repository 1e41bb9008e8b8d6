//! A migration that waits for a lock does not stop the running services (migrations/README.md).

use hooks_testkit::db::TestDb;
use hooks_testkit::{TIMEOUT, until};

#[tokio::test]
async fn migration_that_waits_for_a_table_lets_services_use_it() {
    let db = TestDb::create().await;
    let reader = db.client().await;
    let migration = db.client().await;
    reader
        .batch_execute("begin; select from audit")
        .await
        .expect("a long transaction");

    let locking = migration.batch_execute("begin; select lock_for_migration('audit')");
    let meanwhile = async {
        let waiting = "select exists (select from pg_stat_activity
            where datname = current_database() and wait_event in ('relation', 'PgSleep'))";
        let is_waiting = async || db.query_one(waiting, &[]).await.get::<_, bool>(0);
        until(TIMEOUT, "the migration waits", is_waiting).await;

        db.execute(
            "insert into audit (actor, action, subject) values ('a', 'b', 'c')",
            &[],
        )
        .await;
        reader.batch_execute("commit").await.expect("commit");
    };
    tokio::join!(locking, meanwhile).0.expect("the lock");

    let competing_lock = reader
        .batch_execute("begin; lock table audit in access share mode nowait")
        .await;
    assert!(competing_lock.is_err());
}
