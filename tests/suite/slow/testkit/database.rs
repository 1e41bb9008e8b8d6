//! Tests the kit's databases: they are migrated and have the services' roles.

use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::until;
use std::time::Duration;

#[tokio::test]
async fn dropping_a_test_db_drops_its_database_but_not_the_cluster() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let name = db.name().to_owned();

    drop(db);

    let admin = cluster.superuser_client("postgres").await;
    until(
        Duration::from_secs(10),
        "the database to be dropped",
        async || {
            admin
                .query("select 1 from pg_database where datname = $1", &[&name])
                .await
                .expect("query")
                .is_empty()
        },
    )
    .await;
}
