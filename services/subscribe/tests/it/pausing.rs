//! Paused sources, and configuration changes while streams are open.

use crate::support::replays::request_replay;
use crate::support::{
    QUICK, Setup, TestApp, Writer, configured, fresh_event, now, sequences, signed_event,
};
use hooks_core::service::RunningService as _;
use hooks_subscribe::config::SubscribeConfig;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::sse::{SseItem, StreamEnd};
use hooks_testkit::{TIMEOUT, until};

const PAUSED: &str = "verifier: standard_webhooks, skew_window: 5m, paused: true";
const REPLAYS: &str = "hooks_subscribe_replays_total{source=\"render\"}";

fn config_with(relay: &TestApp, verifier: &'static str) -> SubscribeConfig {
    Setup {
        verifier,
        ..Setup::default()
    }
    .config(&relay.db.url_for("subscribe"))
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_source_sends_nothing_until_resumed() {
    let relay = TestApp::start().await;
    let mut live = relay.listen("/subscribe/render").await;
    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut live, 1).await, [1]);

    relay
        .running
        .reload(&config_with(&relay, PAUSED))
        .await
        .expect("reload");
    let mut fresh = relay.listen("/subscribe/render?since=0").await;
    let stale = signed_event(Some(now() - time::Duration::hours(1)));
    relay.writer.append(&stale).await;

    // Only keepalives arrive while the source is paused.
    for stream in [&mut live, &mut fresh] {
        for _ in 0..3 {
            assert_eq!(
                stream.next(TIMEOUT).await,
                SseItem::Comment("keepalive".to_owned())
            );
        }
    }

    relay
        .running
        .reload(&config_with(&relay, Setup::default().verifier))
        .await
        .expect("reload");
    assert_eq!(sequences(&mut live, 1).await, [2]);
    assert_eq!(sequences(&mut fresh, 1).await, [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn reload_cuts_streams_of_removed_sources_and_adds_new_ones() {
    let relay = Setup {
        sources: &["render", "github"],
        ..Setup::default()
    }
    .start()
    .await;
    let mut github = relay.listen("/subscribe/github").await;
    let mut render = relay.listen("/subscribe/render").await;

    let changed = configured(&["render", "stripe"], QUICK, &relay.db.url_for("subscribe"));
    relay.running.reload(&changed).await.expect("reload");

    assert_eq!(github.to_end(TIMEOUT).await.1, StreamEnd::Cut);
    assert_eq!(relay.get("/subscribe/github").await.status, 404);
    assert_eq!(relay.get("/subscribe/stripe").await.status, 403);

    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut render, 1).await, [1]);
}

/// The pause keeps the replays waiting in memory.
#[tokio::test(flavor = "multi_thread")]
async fn waiting_replay_survives_a_new_server_unless_that_lacks_its_event() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let mut relay = Setup::default().start_on(TestDb::on(&cluster).await).await;
    let mut stream = relay.listen("/subscribe/render").await;
    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut stream, 1).await, [1]);

    let paused = config_with(&relay, PAUSED);
    relay.running.reload(&paused).await.expect("reload");
    request_replay(&relay, "render", 1).await;
    relay.wait_metric(REPLAYS, |count| count == 1.0).await;

    // For the service, taking the snapshot is an ordinary restart.
    let snapshot = cluster.snapshot().await;
    relay.writer = Writer::new(&relay.db).await;
    relay.writer.append(&fresh_event()).await;
    request_replay(&relay, "render", 2).await;
    relay.wait_metric(REPLAYS, |count| count == 2.0).await;

    cluster.restore(&snapshot).await;
    relay.writer = Writer::new(&relay.db).await;
    let other_event = NewEvent {
        provider_id: Some("after-restore"),
        ..fresh_event()
    };
    assert_eq!(relay.writer.append(&other_event).await, 2);

    // A new listener makes the service look at the new server.
    until(TIMEOUT, "a connection", async || {
        relay.get("/subscribe/render/count").await.status == 200
    })
    .await;
    relay.listen("/subscribe/render").await;
    let resumed = config_with(&relay, Setup::default().verifier);
    relay.running.reload(&resumed).await.expect("reload");

    let replay = stream.next_message(TIMEOUT).await.json();
    assert!(
        replay["replay"] == true && replay["sequence"] == 1,
        "{replay}"
    );
    let event = stream.next_message(TIMEOUT).await.json();
    assert_eq!(event["provider_id"], "after-restore", "{event}");
    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut stream, 1).await, [3]);
}
