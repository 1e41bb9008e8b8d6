//! Outages of the database or the network while clients read. Every client must still get each
//! event of the table exactly once and in order.

use crate::support::outages::{SOURCES, under_load};
use crate::support::{QUICK, Setup, TestApp, Writer, configured, fresh_event, mint, sequences};
use hooks_core::service::{Addresses, RunningService as _};
use hooks_subscribe::app::{Dependencies, build};
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::http::{self, RawResponse};
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};
use hooks_testkit::proxy::{Direction, Proxy};
use hooks_testkit::sse::{SseItem, Stream, StreamEnd};
use hooks_testkit::{TIMEOUT, until};
use std::net::SocketAddr;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn no_event_is_lost_when_listen_is_cut_repeatedly() {
    let settings = "subscribe: {keepalive: 300ms, stall_timeout: 30s}\n";
    let relay = Setup {
        sources: &SOURCES,
        settings,
        ..Setup::default()
    }
    .start()
    .await;
    let admin = relay.db.client().await;

    under_load(relay, async |_| {
        let cut = "select pg_terminate_backend(pid) from pg_stat_activity
            where datname = current_database() and application_name = 'hooks-subscribe-listen'";
        admin.execute(cut, &[]).await.expect("cut LISTEN");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_event_is_lost_when_connections_are_slow_and_cut() {
    let db = TestDb::create().await;
    let proxy = Proxy::to_database(&db.url_for("subscribe")).await;
    proxy.delay_between(Duration::ZERO, Duration::from_millis(20));
    let url = proxy.url(&db.url_for("subscribe"));
    let settings = "subscribe: {keepalive: 300ms, stall_timeout: 30s, ring_bytes: 64KiB}\n";
    let relay = Setup {
        sources: &SOURCES,
        settings,
        ..Setup::default()
    }
    .start_via(db, &url)
    .await;

    under_load(relay, async |_| proxy.cut().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_event_is_lost_when_postgres_restarts() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let settings = "subscribe: {keepalive: 300ms, stall_timeout: 30s}\n";
    let relay = Setup {
        sources: &SOURCES,
        settings,
        ..Setup::default()
    }
    .start_on(db)
    .await;

    under_load(relay, async |round| {
        let mode = if round % 2 == 0 {
            StopMode::Fast
        } else {
            StopMode::Immediate
        };
        cluster.stop(mode).await;
        cluster.start_again().await;
    })
    .await;
}

async fn readyz(address: std::net::SocketAddr) -> (u16, String) {
    let response = http::get(address, "/readyz", &[]).await;
    (response.status, response.text())
}

#[tokio::test(flavor = "multi_thread")]
async fn service_starts_without_database_and_recovers() {
    let db = TestDb::create().await;
    let url = db.url_for("subscribe");
    let proxy = Proxy::to_database(&url).await;
    proxy.refuse().await;
    let token = mint(&db, "listener", &["render"]).await;
    let writer = Writer::new(&db).await;
    writer.append_quietly(&fresh_event()).await;

    let config = configured(&["render"], QUICK, &proxy.url(&url));
    let running = build(config, &Addresses::free(), Dependencies::default())
        .await
        .expect("build");
    let relay = TestApp {
        db,
        running,
        token,
        writer,
    };

    let (status, text) = readyz(relay.running.runtime.admin_address).await;
    assert_eq!(status, 503, "{text}");
    assert_eq!(relay.get("/healthz").await.status, 200);

    let response = relay.get("/subscribe/render").await;
    assert_eq!(response.status, 503);
    assert_eq!(
        response.text(),
        "the database cannot be reached, try again\n"
    );
    assert!(response.header("retry-after").is_some());
    // The name may be that of a managed source.
    assert_eq!(relay.get("/subscribe/nowhere").await.status, 503);

    until(TIMEOUT, "a reason in /readyz", async || {
        let (status, text) = readyz(relay.running.runtime.admin_address).await;
        if status == 503 && text.contains("database: cannot connect") {
            Ok(())
        } else {
            Err(text)
        }
    })
    .await;

    proxy.pass().await;
    until(TIMEOUT, "readiness", async || {
        let seen = readyz(relay.running.runtime.admin_address).await;
        if seen == (200, "ready\n".to_owned()) {
            Ok(())
        } else {
            Err(seen)
        }
    })
    .await;
    let mut stream = relay.listen("/subscribe/render?since=0").await;
    assert_eq!(sequences(&mut stream, 1).await, [1]);
}

/// Requests a stream like an `EventSource`.
async fn connect(address: SocketAddr, token: &str) -> Result<Stream, RawResponse> {
    let bearer = format!("Bearer {token}");
    let headers = [("Accept", "text/event-stream"), ("Authorization", &*bearer)];
    Stream::connect(address, "/subscribe/render", &headers).await
}

#[tokio::test(flavor = "multi_thread")]
async fn stream_requested_during_an_outage_starts_afterwards() {
    let db = TestDb::create().await;
    let url = db.url_for("subscribe");
    let proxy = Proxy::to_database(&url).await;
    let dependencies = Dependencies {
        max_waiting_streams: 2,
        ..Dependencies::default()
    };
    let relay = Setup {
        dependencies,
        ..Setup::default()
    }
    .start_via(db, &proxy.url(&url))
    .await;
    relay.writer.append_quietly(&fresh_event()).await;

    proxy.refuse().await;
    proxy.cut().await;
    let address = relay.running.runtime.address;
    let token = relay.token.clone();
    let good = tokio::spawn(async move { connect(address, &token).await });
    let unknown = tokio::spawn(async move { connect(address, "hk_stranger").await });
    relay
        .wait_metric("hooks_subscribe_held_streams", |held| held == 2.0)
        .await;

    // Only two streams may wait. The third one is cut in a way that makes an EventSource reconnect.
    let mut third = connect(address, &relay.token)
        .await
        .expect("the head of a stream");
    let comment = SseItem::Comment("the database cannot be reached, try again".to_owned());
    assert_eq!(third.to_end(TIMEOUT).await, (vec![comment], StreamEnd::Cut));

    proxy.pass().await;
    let mut stream = good.await.expect("a task").expect("a stream");
    assert_eq!(sequences(&mut stream, 1).await, [1]);
    assert_eq!(
        unknown.await.expect("a task").expect_err("rejected").status,
        401
    );
    relay
        .wait_metric("hooks_subscribe_held_streams", |held| held == 0.0)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stream_held_too_long_is_cut_instead_of_getting_503() {
    let db = TestDb::create().await;
    let url = db.url_for("subscribe");
    let proxy = Proxy::to_database(&url).await;
    let dependencies = Dependencies {
        max_stream_wait: Duration::from_millis(100),
        ..Dependencies::default()
    };
    let relay = Setup {
        dependencies,
        ..Setup::default()
    }
    .start_via(db, &proxy.url(&url))
    .await;

    proxy.refuse().await;
    proxy.cut().await;

    let mut stream = connect(relay.running.runtime.address, &relay.token)
        .await
        .expect("the head of a stream");
    let before_the_default = Dependencies::default().max_stream_wait * 3 / 4;
    assert_eq!(stream.to_end(before_the_default).await.1, StreamEnd::Cut);

    // A request without a token is rejected without the database.
    let headers = [("Accept", "text/event-stream")];
    let rejected =
        Stream::connect(relay.running.runtime.address, "/subscribe/render", &headers).await;
    assert_eq!(rejected.expect_err("rejected").status, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn hanging_database_connections_are_replaced() {
    let db = TestDb::create().await;
    let url = db.url_for("subscribe");
    let silent = Proxy::to_database(&url).await;
    let relay = Setup::default().start_via(db, &silent.url(&url)).await;
    let mut stream = relay.listen("/subscribe/render").await;
    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut stream, 1).await, [1]);

    silent.blackhole().await;
    relay.writer.append(&fresh_event()).await;
    until(TIMEOUT, "readiness to go", async || {
        let (status, text) = readyz(relay.running.runtime.admin_address).await;
        if status == 503 { Ok(()) } else { Err(text) }
    })
    .await;

    // Old connections keep hanging until the service drops them; new ones work.
    silent.pass().await;
    let mut after = relay.listen("/subscribe/render?since=1").await;
    assert_eq!(sequences(&mut after, 1).await, [2]);
    assert_eq!(sequences(&mut stream, 1).await, [2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn readyz_reports_a_missing_schema() {
    let cluster = Cluster::shared().await;
    let db = TestDb::empty_on(&cluster).await;
    let config = configured(&["render"], QUICK, &db.url());

    let running = build(config, &Addresses::free(), Dependencies::default())
        .await
        .expect("build");
    until(TIMEOUT, "the missing schema in /readyz", async || {
        let (status, text) = readyz(running.runtime.admin_address).await;
        if status == 503 && text.contains("hooksctl migrate") {
            Ok(())
        } else {
            Err(text)
        }
    })
    .await;

    running.stop().await;
}

/// Reading the body takes longer than an ordinary statement may.
#[tokio::test(flavor = "multi_thread")]
async fn large_body_passes_a_slow_network() {
    let db = TestDb::create().await;
    let proxy = Proxy::to_database(&db.url_for("subscribe")).await;
    let url = proxy.url(&db.url_for("subscribe"));
    let relay = Setup::default().start_via(db, &url).await;
    let event = NewEvent {
        body: vec![b'x'; 14 << 20],
        ..fresh_event()
    };
    relay.writer.append_quietly(&event).await;

    proxy.throttle(Direction::ToClient);
    let response = relay.get("/subscribe/render/events/1/body").await;

    assert_eq!(response.status, 200);
    assert!(response.body == event.body, "the body differs");
}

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
