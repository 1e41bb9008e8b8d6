//! Readers never skip a committed event. Several ingests commit to several sources with random
//! delays, while readers follow each source. In the end, every reader must have read exactly the
//! events in the table.

use crate::support::commit_order::Traffic;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};
use hooks_testkit::proxy::Proxy;
use hooks_testkit::{TIMEOUT, small_or_full, until};

#[tokio::test]
async fn readers_miss_nothing_without_notifications() {
    let db = TestDb::create().await;
    let traffic = Traffic::start(db, "off").await;

    let events = small_or_full(250, 800);
    traffic.load.wait_accepted(events).await;

    assert!(traffic.settle().await >= events);
}

#[tokio::test]
async fn readers_miss_nothing_when_the_listen_connection_is_cut_repeatedly() {
    let db = TestDb::create().await;
    let url = db.url_for("subscribe");
    let listening = Proxy::to_database(&url).await;
    let proxied_url = listening.url(&url);
    let traffic = Traffic::start(db, &proxied_url).await;

    let rounds = small_or_full(3, 8);
    for round in 1..=rounds {
        traffic.load.wait_accepted(100).await;

        // Wait until both subscribes are connected, so that each cut hits both.
        until(TIMEOUT, "both LISTEN connections", async || {
            listening.connections() >= 2
        })
        .await;

        listening.cut().await;
        until(TIMEOUT, "new LISTEN connections", async || {
            listening.accepted() >= 2 * (round + 1)
        })
        .await;
    }

    assert!(traffic.settle().await >= 100 * rounds as usize);
}

#[tokio::test]
async fn readers_miss_nothing_when_postgresql_restarts() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let url = db.url_for("subscribe");
    let traffic = Traffic::start(db, &url).await;

    let events = small_or_full(80, 250);
    for mode in [StopMode::Fast, StopMode::Immediate] {
        traffic.load.wait_accepted(events).await;
        cluster.stop(mode).await;
        traffic.load.wait_failed(24).await;
        cluster.start_again().await;
    }
    traffic.load.wait_accepted(events).await;

    assert!(traffic.settle().await >= 3 * events);
}
