//! What a client without credentials can cost ingest, subscribe and the inspector by the way it
//! uses connections.

use crate::support::connections::{SOURCES, metric, services, used_connection};
use crate::support::{KEY, shop_relay, store_event, whole_relay};
use hooks_testkit::http::{RawConnection, exchange, request};
use hooks_testkit::relay::{ADMIN, Program};
use hooks_testkit::{TIMEOUT, until};

#[tokio::test]
async fn huge_header_name_is_rejected_and_leaks_no_connection() {
    let relay = whole_relay(SOURCES).await;
    let name = "x".repeat(66_000);
    let attack = request("POST", "/ingest/shop", &[(&name, "1")], b"");

    for (service, _) in services(&relay) {
        let response = exchange(service.address().await, &attack).await;
        assert_eq!(response.status, 400);

        until(TIMEOUT, "the connection to be released", async || {
            metric(service, "hooks_http_connections").await == 0
        })
        .await;
    }
}

#[tokio::test]
async fn webhook_that_offers_an_upgrade_keeps_its_body() {
    let relay = shop_relay().start(&[Program::Ingest]).await;
    let offer = [("Connection", "upgrade"), ("Upgrade", "websocket")];
    store_event(&relay, "shop", &offer, b"paid").await;
    store_event(&relay, "shop", &offer, b"").await;

    let bodies = "select array_agg(convert_from(body, 'UTF8') order by sequence)::text from events";
    relay.db.wait_for(bodies, r#"{paid,""}"#).await;
}

#[tokio::test]
async fn connection_stays_open_after_a_chunked_webhook() {
    let relay = shop_relay().start(&[Program::Ingest]).await;
    let headers = [("X-Api-Key", KEY), ("Transfer-Encoding", "chunked")];
    let webhook = request("POST", "/ingest/shop", &headers, b"1\r\nx\r\n0\r\n\r\n");

    let mut connection = used_connection(relay.ingest()).await;
    for sequence in 1..=2 {
        connection.send(&webhook).await.expect("send");
        let response = connection.recv().await.expect("a response");
        assert_eq!(response.sequence(), sequence);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pipelined_requests_are_parsed_one_at_a_time() {
    let relay = whole_relay(SOURCES).await;
    // The first request of each connection waits for its token to be looked up.
    let blocker = relay.db.client().await;
    blocker
        .batch_execute("begin; lock table tokens")
        .await
        .expect("a lock");

    let waiting = format!(
        "GET /subscribe/shop HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {ADMIN}x\r\n\r\n"
    );
    let requests = [
        waiting.as_bytes(),
        &b"GET / HTTP/1.1\r\nHost:x\r\n\r\n".repeat(2000),
    ]
    .concat();

    let before_kib = relay.subscribe().rss_kib();
    let mut attackers = Vec::new();
    for _ in 0..100 {
        let mut connection = RawConnection::connect(relay.address(Program::Subscribe)).await;
        connection.send(&requests).await.expect("send");
        attackers.push(connection);
    }
    until(TIMEOUT, "all connections", async || {
        metric(relay.subscribe(), "hooks_http_connections").await >= 100
    })
    .await;

    let growth_mib = relay.subscribe().peak_kib().saturating_sub(before_kib) >> 10;
    assert!(growth_mib < 32, "grew by {growth_mib} MiB");
}
