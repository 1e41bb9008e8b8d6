//! Outages of the database or the network while clients read. Every client must still get each
//! event of the table exactly once and in order.

use crate::support::outages::{SOURCES, under_load};
use crate::support::{Setup, TestApp, fresh_event, sequences};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::sse::SseItem;

#[tokio::test(flavor = "multi_thread")]
async fn no_event_is_lost_without_listen() {
    let settings =
        "listen_database_url: \"off\"\nsubscribe: {keepalive: 300ms, stall_timeout: 30s}\n";
    let relay = Setup {
        sources: &SOURCES,
        settings,
        ..Setup::default()
    }
    .start()
    .await;

    under_load(relay, async |_| {}).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn open_stream_gets_keepalives_during_an_outage_and_continues() {
    let db = TestDb::create().await;
    let url = db.url_for("subscribe");
    let proxy = Proxy::to_database(&url).await;
    let relay = Setup::default().start_via(db, &proxy.url(&url)).await;
    let mut stream = relay.listen("/subscribe/render").await;
    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut stream, 1).await, [1]);

    proxy.refuse().await;
    proxy.cut().await;
    relay.writer.append(&fresh_event()).await;
    for _ in 0..4 {
        assert_eq!(
            stream.next(TIMEOUT).await,
            SseItem::Comment("keepalive".to_owned())
        );
    }

    proxy.pass().await;
    assert_eq!(sequences(&mut stream, 1).await, [2]);
    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut stream, 1).await, [3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn event_without_a_notification_arrives_while_another_source_is_busy() {
    let relay = TestApp::start().await;
    let mut stream = relay.listen("/subscribe/render").await;
    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut stream, 1).await, [1]);
    relay
        .wait_metric("hooks_subscribe_listen_healthy", |value| value == 1.0)
        .await;

    let busy = async {
        loop {
            relay
                .db
                .execute("select pg_notify('hooks', 'busy'), pg_sleep(0.02)", &[])
                .await;
        }
    };
    let quiet = async {
        for expected in [2, 3] {
            relay.writer.append_quietly(&fresh_event()).await;
            assert_eq!(sequences(&mut stream, 1).await, [expected]);
        }
    };

    tokio::select! {
        () = quiet => {}
        () = busy => {}
    }
}
