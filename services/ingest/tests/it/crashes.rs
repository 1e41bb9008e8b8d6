//! Acknowledged events survive when the database is killed.

use crate::support::crashes::on_port;
use crate::support::{FEEDS, SOURCES};
use hooks_testkit::TIMEOUT;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::load::{Load, assert_accounts_agree, assert_gapless};
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};

#[tokio::test]
async fn acknowledged_events_survive_a_database_crash() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let config = ConfigFile::write(&format!("ingest: {{commit_deadline: 1s}}{SOURCES}"));
    let service = on_port(&config, &db, 0).start_ready(TIMEOUT).await;

    let load = Load::start(&[service.address().await], 16, &FEEDS);
    for round in 0..4 {
        load.wait_accepted(150).await;
        if round % 2 == 0 {
            cluster.stop(StopMode::Immediate).await;
        } else {
            cluster.kill_9().await;
        }
        load.wait_failed(16).await;
        cluster.start_again().await;
    }
    load.wait_accepted(150).await;
    let sent = load.end().await;

    assert!(assert_accounts_agree(&db, &sent).await >= 750);
    assert_gapless(&db).await;
}
