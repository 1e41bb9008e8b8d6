//! Listeners that catch up read from a standby (`read_database_url`). They get the same events as
//! from the primary.

use crate::support::standby::{IN_USE, StandbyApp, TINY_RING};
use crate::support::{Setup, fresh_event, sequences};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};

#[tokio::test]
async fn primary_replaces_a_standby_that_does_not_respond() {
    let app = StandbyApp::start().await;
    app.append(10).await;
    app.until_used(10).await;

    app.standby.stop(StopMode::Fast).await;
    app.listen_from_start(10).await;
    app.until_unused("cannot connect").await;

    app.standby.start_again().await;
    app.until_used(10).await;

    app.link.blackhole().await;
    app.listen_from_start(10).await;
    app.until_unused("").await;

    app.link.pass().await;
    app.until_used(10).await;
}

/// As on Aurora, whose storage has no WAL to ask about.
#[tokio::test]
async fn primary_replaces_the_standby_if_it_refuses_the_wal_functions() {
    let app = StandbyApp::start().await;
    app.append(5).await;
    app.until_used(5).await;

    let revoke = "revoke execute on function pg_current_wal_flush_lsn, pg_current_wal_lsn, \
        pg_last_wal_replay_lsn, pg_walfile_name from public";
    let primary = app.primary.superuser_client(app.relay.db.name()).await;
    primary.batch_execute(revoke).await.expect("revoke");
    app.append(2).await;

    let pages_of_standby = app.pages.fired();
    app.listen_from_start(7).await;
    assert_eq!(app.pages.fired(), pages_of_standby);
    app.until_unused("").await;
}

#[tokio::test]
async fn promoted_standby_is_not_used() {
    let app = StandbyApp::start().await;
    app.append(5).await;
    app.until_used(5).await;

    app.standby.promote().await;
    let promoted = app.standby.superuser_client(app.relay.db.name()).await;
    let foreign = NewEvent {
        provider_id: Some("foreign"),
        ..fresh_event()
    };
    for _ in 0..3 {
        foreign
            .append_on(&promoted)
            .await
            .expect("the promoted server accepts events of its own");
    }
    app.append(2).await;

    let mut stream = app.relay.listen("/subscribe/render?since=0").await;
    let messages = stream.collect_until(7, TIMEOUT).await;
    assert!(
        messages
            .iter()
            .all(|message| !message.data.contains("foreign")),
        "{messages:?}"
    );
    app.until_unused("").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_of_another_cluster_is_not_used() {
    let (primary, other) = tokio::join!(
        Cluster::start(ClusterOptions::default()),
        Cluster::start(ClusterOptions::default())
    );
    let db = TestDb::on(&primary).await;
    let other_db = TestDb::on(&other).await;

    // Its position in the WAL is ahead, so it looks as if it had caught up.
    let ahead = "create table filler as select 1; select pg_switch_wal(); drop table filler;
        select pg_switch_wal()";
    for _ in 0..4 {
        other_db
            .client()
            .await
            .batch_execute(ahead)
            .await
            .expect("written");
    }
    let standby = other.standby().await;

    let setup = Setup {
        settings: TINY_RING,
        ..Setup::default()
    };
    let mut config = setup.config(&db.url_for("subscribe"));
    config.common.read_database_url = Some(
        other_db
            .after_failover_to(&standby)
            .url_for("subscribe")
            .into(),
    );
    let relay = setup.start_configured(db, config).await;
    for _ in 0..20 {
        relay.writer.append(&fresh_event()).await;
    }

    let mut stream = relay.listen("/subscribe/render?since=0").await;
    assert_eq!(
        sequences(&mut stream, 20).await,
        (1..=20).collect::<Vec<_>>()
    );
    relay.wait_metric(IN_USE, |value| value == 0.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_that_lacks_an_erasure_is_not_read() {
    let app = StandbyApp::start().await;
    app.append(20).await;
    app.until_used(20).await;

    let replay = app.standby.superuser_client("postgres").await;
    replay
        .batch_execute("select pg_wal_replay_pause()")
        .await
        .expect("pause the replay");
    crate::support::erasure::erase(&app.relay, 2..=19).await;

    let response = app.relay.get("/subscribe/render/events/2/body").await;
    assert_eq!(response.status, 410);
    let mut stream = app.relay.listen("/subscribe/render?since=0").await;
    assert_eq!(sequences(&mut stream, 2).await, [1, 20]);
}
