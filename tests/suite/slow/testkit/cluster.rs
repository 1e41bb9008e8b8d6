//! Tests the kit's PostgreSQL clusters: start, stop, recovery and replication.

use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};

async fn count(db: &TestDb) -> i64 {
    db.query_one("select count(*) from t", &[]).await.get(0)
}

#[tokio::test]
async fn tests_share_one_cluster_with_separate_databases() {
    let first = Cluster::shared().await;
    let second = Cluster::shared().await;
    assert_eq!(first.port(), second.port());

    let a = TestDb::empty_on(&first).await;
    let b = TestDb::empty_on(&second).await;
    a.execute("create table t()", &[]).await;
    b.execute("create table t()", &[]).await;

    assert_eq!(count(&a).await, 0);
}

#[tokio::test]
async fn cluster_restarts_with_its_port_and_data_after_every_kind_of_stop() {
    let cluster = Cluster::start(ClusterOptions::default().with("work_mem", "5MB")).await;
    let port = cluster.port();
    let db = TestDb::empty_on(&cluster).await;
    let work_mem: String = db.query_one("show work_mem", &[]).await.get(0);
    assert_eq!(work_mem, "5MB");

    db.execute("create table t(n int)", &[]).await;
    for mode in [Some(StopMode::Fast), Some(StopMode::Immediate), None] {
        db.execute("insert into t values (1)", &[]).await;
        match mode {
            Some(mode) => cluster.stop(mode).await,
            None => cluster.kill_9().await,
        }
        cluster.start_again().await;
    }

    assert_eq!(count(&db).await, 3);
    assert_eq!(cluster.port(), port);
}

#[tokio::test]
async fn promoted_standby_keeps_replayed_rows_and_accepts_writes() {
    let primary = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::empty_on(&primary).await;
    db.execute("create table t(n int)", &[]).await;
    let standby = primary.standby().await;
    db.execute("insert into t values (1)", &[]).await;
    standby.caught_up_with(&primary, TIMEOUT).await;

    primary.stop(StopMode::Immediate).await;
    let client = standby.superuser_client(db.name()).await;
    let rejected = client
        .execute("insert into t values (2)", &[])
        .await
        .expect_err("a standby is read-only");
    assert_eq!(rejected.code().map(|code| code.code()), Some("25006"));

    standby.promote().await;
    client
        .execute("insert into t values (2)", &[])
        .await
        .expect("the new primary takes writes");

    let rows: i64 = client
        .query_one("select count(*) from t", &[])
        .await
        .expect("count")
        .get(0);
    assert_eq!(rows, 2);
}
