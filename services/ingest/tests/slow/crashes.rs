//! Acknowledged events survive when ingest or the database is killed.

use crate::support::crashes::on_port;
use crate::support::{FEEDS, SOURCES, ingest_on, plain, store_plain};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::load::{Load, assert_accounts_agree, assert_gapless};
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::process::Signal;
use hooks_testkit::proxy::{At, Cut, Proxy, is_commit};
use hooks_testkit::{TIMEOUT, port, until};
use std::net::SocketAddr;

/// Two processes write to the same sources while commits are cut, one process is killed again and
/// again, and a synchronous standby replaces the primary.
#[tokio::test]
async fn acknowledged_events_survive_kills_cut_commits_and_a_failover_together() {
    let primary = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&primary).await;
    let standby = primary.standby().await;
    db.execute("alter system set synchronous_standby_names = '*'", &[])
        .await;
    db.execute("select pg_reload_conf()", &[]).await;
    let synchronous = "select from pg_stat_replication where sync_state = 'sync'";
    until(TIMEOUT, "a synchronous standby", async || {
        db.query(synchronous, &[]).await.len() == 1
    })
    .await;

    let (variable, url) = db.env_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let config = ConfigFile::write(SOURCES);
    let start = async |port| {
        on_port(&config, &db, port)
            .env(&variable, proxy.url(&url))
            .start_ready(TIMEOUT)
            .await
    };
    let ports = [port::free(), port::free()];
    let mut victim = start(ports[0]).await;
    let _other = start(ports[1]).await;

    let trips = [Cut::Before, Cut::AfterForwarding, Cut::AfterResponse].map(|cut| {
        let sometimes = |sql: &str| is_commit(sql) && rand::random_ratio(1, 40);
        proxy.cut_when(At::sql(sometimes).always(), cut)
    });

    let local = |port| SocketAddr::from(([127, 0, 0, 1], port));
    let load = Load::start(&ports.map(local), 16, &FEEDS);
    for round in 0..4 {
        load.wait_accepted(200).await;
        if round == 2 {
            primary.kill_9().await;
            standby.promote().await;
            proxy.retarget(local(standby.port()));
            proxy.cut().await;
            load.wait_accepted(200).await;
        }

        victim.signal(Signal::Kill);
        victim.wait_exit(TIMEOUT).await;
        victim = start(ports[0]).await;
    }

    for trip in &trips {
        trip.wait(TIMEOUT).await;
    }
    let sent = load.end().await;

    let db = db.after_failover_to(&standby);
    assert!(assert_accounts_agree(&db, &sent).await >= 1000);

    let gaps = "select step - 1 from (
            select sequence - lag(sequence, 1, 0)
                over (partition by source order by sequence) as step
            from events) e
        where step <> 1";
    let gaps: Vec<i64> = db
        .query(gaps, &[])
        .await
        .iter()
        .map(|row| row.get(0))
        .collect();

    let skipped = "select (upper(numbers) - lower(numbers)) from sequence_gaps
        where source = any('{plain,hub}') order by source";
    let skipped: Vec<i64> = db
        .query(skipped, &[])
        .await
        .iter()
        .map(|row| row.get(0))
        .collect();

    assert!(
        gaps.iter().all(|gap| skipped.contains(gap)) && gaps.len() == FEEDS.len(),
        "the only gap of each source is that of the failover"
    );
}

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
