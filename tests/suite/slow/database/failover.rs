//! Failover to a standby that has not received the last commits. Sequence numbers stay unique, and
//! listeners that have seen lost events are notified. A standby that has not followed the new
//! primary still has the lost events, but nobody reads them.

use crate::support::{SOURCES, STREAMING, listen, make_token, signed};
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{exchange, request};
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::sign::borrowed;
use hooks_testkit::sse::Stream;
use hooks_testkit::{TIMEOUT, until};
use std::net::SocketAddr;

/// Sends an event until it is accepted, and returns its sequence number.
async fn store(ingest: SocketAddr, id: &str) -> i64 {
    let bytes = request("POST", "/ingest/one", &borrowed(&signed(id, b"{}")), b"{}");
    until(TIMEOUT, &format!("{id} to be accepted"), async || {
        let response = exchange(ingest, &bytes).await;
        let number = response
            .header("x-hooks-sequence")
            .and_then(|text| text.parse().ok());
        number.ok_or(response.status)
    })
    .await
}

/// Reads `count` events and returns their sequence numbers.
async fn read_sequences(stream: &mut Stream, count: usize) -> Vec<i64> {
    let messages = stream.collect_until(count, TIMEOUT).await;
    messages.iter().map(|message| message.sequence()).collect()
}

/// Stores events 1 to 8, of which the standby receives only the first five.
async fn store_and_lose(
    ingest_at: SocketAddr,
    primary: &Cluster,
    standby: &Cluster,
    replication: &Proxy,
) {
    for n in 1..=5 {
        assert_eq!(store(ingest_at, &format!("kept-{n}")).await, n);
    }
    standby.caught_up_with(primary, TIMEOUT).await;

    replication.refuse().await;
    replication.cut().await;
    for n in 6..=8 {
        assert_eq!(store(ingest_at, &format!("lost-{n}")).await, n);
    }
}

#[tokio::test]
async fn listener_that_has_seen_lost_events_is_notified_and_gets_all_new_events() {
    let primary = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&primary).await;
    make_token(&db).await;

    let replication = Proxy::to(primary.address()).await;
    let standby = primary.standby_via(replication.addr()).await;
    let link = Proxy::to(primary.address()).await;
    let relay = Relay::builder(SOURCES)
        .database_via(db, |url| link.url(url))
        .start(&STREAMING)
        .await;
    let ingest_at = relay.address(Program::Ingest);
    let subscribe_at = relay.address(Program::Subscribe);

    store_and_lose(ingest_at, &primary, &standby, &replication).await;
    let mut open_stream = listen(subscribe_at, "one", 0).await;
    let sequences = read_sequences(&mut open_stream, 8).await;
    assert_eq!(sequences, (1..=8).collect::<Vec<_>>());

    primary.stop(StopMode::Immediate).await;
    standby.promote().await;
    link.retarget(standby.address());
    link.cut().await;
    relay
        .subscribe()
        .wait_log("the log became shorter", TIMEOUT)
        .await;

    let mut reconnected_stream = listen(subscribe_at, "one", 8).await;
    reconnected_stream
        .collect_until_comment("ahead of log", TIMEOUT)
        .await;

    let raised = store(ingest_at, "lost-6").await;
    assert!(raised > 1_000_005, "{raised}");
    assert_eq!(
        reconnected_stream.next_message(TIMEOUT).await.sequence(),
        raised
    );
    assert_eq!(
        open_stream.next_message(TIMEOUT).await.sequence(),
        raised,
        "the stream that stayed open gets it too"
    );

    assert_eq!(store(ingest_at, "new").await, raised + 1);
    assert_eq!(
        reconnected_stream.next_message(TIMEOUT).await.sequence(),
        raised + 1
    );

    let mut new_stream = listen(subscribe_at, "one", 3).await;
    let sequences = read_sequences(&mut new_stream, 4).await;
    assert_eq!(sequences, [4, 5, raised, raised + 1]);

    let promoted = relay.db.after_failover_to(&standby);
    let periods = "select count(*) from missing_periods
        where cause = 'promotion' and since < listed_from
            and since >= (select received_at from events where source = 'one' and sequence = 5)";
    promoted.wait_for(periods, "1").await;
}

#[tokio::test]
async fn lost_events_are_not_read_from_a_standby_of_the_old_primary() {
    let primary = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&primary).await;
    make_token(&db).await;

    let replication = Proxy::to(primary.address()).await;
    let standby = primary.standby_via(replication.addr()).await;
    let read_standby = primary.standby().await;
    let read_link = Proxy::to(read_standby.address()).await;
    let link = Proxy::to(primary.address()).await;

    // With such a small ring, listeners read from the standby.
    let yaml = SOURCES.replace("keepalive", "ring_bytes: 1KiB, keepalive");
    let relay = Relay::builder(&yaml)
        .database_via(db, |url| link.url(url))
        .start(&[Program::Ingest])
        .await;
    let ingest_at = relay.address(Program::Ingest);

    store_and_lose(ingest_at, &primary, &standby, &replication).await;
    // The WAL of the old primary stays longer than that of the new one, so its length does not give
    // the standby away.
    relay
        .db
        .execute(
            "select pg_logical_emit_message(false, 'test', repeat('x', 20000000))",
            &[],
        )
        .await;
    read_standby.caught_up_with(&primary, TIMEOUT).await;

    primary.stop(StopMode::Immediate).await;
    standby.promote().await;
    link.retarget(standby.address());
    link.cut().await;

    let url = relay.db.url_for("subscribe");
    let subscribe = relay
        .launch(Program::Subscribe)
        .env("HOOKS_SUBSCRIBE_READ_DATABASE_URL", read_link.url(&url))
        .start_ready(TIMEOUT)
        .await;
    let raised = store(ingest_at, "new-1").await;
    assert!(raised > 1_000_005, "{raised}");
    assert_eq!(store(ingest_at, "new-2").await, raised + 1);

    let mut stream = listen(subscribe.address().await, "one", 3).await;
    let sequences = read_sequences(&mut stream, 4).await;
    assert_eq!(sequences, [4, 5, raised, raised + 1]);
    subscribe
        .wait_log("no event of the primary's timeline", TIMEOUT)
        .await;
}
