//! Acknowledged events survive when ingest or the database is killed.

use crate::support::crashes::on_port;
use crate::support::{FEEDS, SOURCES, ingest_on, plain, store_plain};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::load::{Load, assert_accounts_agree, assert_gapless};
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};
use hooks_testkit::process::Signal;
use hooks_testkit::{TIMEOUT, port, until};
use std::net::SocketAddr;

#[tokio::test]
async fn acknowledged_events_survive_kill_9_of_ingest() {
    let db = TestDb::create().await;
    let config = ConfigFile::write(SOURCES);
    let victim_port = port::free();
    let other_port = port::free();
    let _other = on_port(&config, &db, other_port).start_ready(TIMEOUT).await;
    let mut victim = on_port(&config, &db, victim_port)
        .start_ready(TIMEOUT)
        .await;

    let addresses = [victim_port, other_port].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
    let load = Load::start(&addresses, 16, &FEEDS);
    for _ in 0..5 {
        load.wait_accepted(150).await;
        victim.signal(Signal::Kill);
        victim.wait_exit(TIMEOUT).await;
        victim = on_port(&config, &db, victim_port)
            .start_ready(TIMEOUT)
            .await;
    }
    load.wait_accepted(150).await;
    let sent = load.end().await;

    assert!(assert_accounts_agree(&db, &sent).await >= 900);
    assert_gapless(&db).await;
}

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

/// After a restart, the primary shows events that the standby may not have. Their duplicates must
/// wait for it.
#[tokio::test]
async fn duplicate_is_not_acknowledged_without_the_synchronous_standby() {
    let primary = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&primary).await;
    let url = db.url_for("ingest");
    let relay = ingest_on(db, &url, SOURCES).await;
    store_plain(&relay, "a").await;

    relay
        .db
        .execute("alter system set synchronous_standby_names = '*'", &[])
        .await;
    relay.db.execute("select pg_reload_conf()", &[]).await;

    let waits = "select from pg_stat_activity
        where application_name = 'hooks-ingest writer' and wait_event = 'SyncRep'";
    let writer_waits = async || !relay.db.query(waits, &[]).await.is_empty();
    // The setting takes effect a little later.
    let is_rejected = async || {
        relay
            .post_signed("plain", &plain("a", b"{}"), b"{}")
            .await
            .status
            != 200
    };
    tokio::select! {
        () = until(TIMEOUT, "the writer to wait", writer_waits) => {}
        () = until(TIMEOUT, "no more acknowledgements", is_rejected) => {
            panic!("the writer did not wait")
        }
    }
}
