//! What a client without credentials can cost ingest, subscribe and the inspector by the way it
//! uses connections.

use crate::support::connections::{COMPLETE_HEAD, SOURCES, metric, services, used_connection};
use crate::support::{KEY, SECRET, post_with_key, shop_relay, signed, store_event, whole_relay};
use futures_util::future::join_all;
use hooks_testkit::http::{RawConnection, exchange, request};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::sign::borrowed;
use hooks_testkit::{TIMEOUT, until};

const PARTIAL_HEAD: &[u8] = b"GET /nowhere HTTP/1.1\r\nHost: localhost\r\nX-Long: ";

#[tokio::test(flavor = "multi_thread")]
async fn every_head_has_a_time_limit() {
    let relay = whole_relay(SOURCES).await;

    let checks = services(&relay).map(async |(service, _)| {
        let mut first = RawConnection::connect(service.address().await).await;
        let mut second = used_connection(service).await;
        let mut pipelined = used_connection(service).await;
        let mut idle = used_connection(service).await;

        idle.send(b"\r\n").await.expect("send");
        first.send(PARTIAL_HEAD).await.expect("send");
        second.send(PARTIAL_HEAD).await.expect("send");
        pipelined
            .send(&[COMPLETE_HEAD, PARTIAL_HEAD].concat())
            .await
            .expect("send");
        assert_eq!(pipelined.recv().await.expect("a response").status, 404);

        for mut stalled in [first, second, pipelined] {
            let response = stalled
                .recv_within(TIMEOUT, hooks_testkit::http::Body::Declared)
                .await
                .expect("a response");
            assert_eq!(response.status, 408);
            assert_eq!(response.text(), "the request head took too long\n");
            assert!(stalled.closed_within(TIMEOUT).await);
        }

        // The limit starts with the first byte, which an empty line is not.
        idle.send(COMPLETE_HEAD).await.expect("send");
        assert_eq!(idle.recv().await.expect("a response").status, 404);
        assert_eq!(metric(service, "hooks_http_slow_heads_total").await, 3);
    });
    join_all(checks).await;
}

#[tokio::test]
async fn last_response_of_a_reused_connection_says_so() {
    let relay = whole_relay(SOURCES).await;
    let post = |rest: &str| format!("POST /nowhere HTTP/1.1\r\nHost: localhost\r\n{rest}");
    let chunked = |body: &str| post(&format!("Transfer-Encoding: chunked\r\n\r\n{body}"));
    let cases = [
        (
            "GET /<a> HTTP/1.1\r\nHost: localhost\r\n\r\n".to_owned(),
            400,
        ),
        (post(&("X: y\r\n".repeat(120) + "\r\n")), 431),
        (post("Content-Length: many\r\n\r\n"), 400),
        (post("Transfer-Encoding: gzip\r\n\r\n"), 400),
        (post("Content-Length: 2\r\n\r\nx"), 404),
        (
            post("Connection: upgrade\r\nUpgrade: websocket\r\n\r\n"),
            404,
        ),
        (chunked("1\r\nx\r\n"), 404),
        (chunked("xyz\r\n"), 404),
        (chunked("0\r\nTrailer: x\r\n\r\n"), 404),
    ];

    for (service, _) in services(&relay) {
        for (request, status) in &cases {
            let mut connection = used_connection(service).await;
            connection.send(request.as_bytes()).await.expect("send");

            let response = connection.recv().await.expect(request);
            assert_eq!(response.status, *status, "{request}");
            assert_eq!(response.header("connection"), Some("close"), "{request}");
        }
    }

    // The stream never ends, so the next request would get no response.
    let token = format!("Bearer {ADMIN}");
    let live = request(
        "HEAD",
        "/api/events/live",
        &[("Authorization", &token)],
        b"",
    );
    let mut connection = used_connection(relay.inspector()).await;
    connection.send(&live).await.expect("send");

    let head = connection.recv_head(TIMEOUT).await.expect("a head");
    assert_eq!(head.header("connection"), Some("close"), "{head:?}");
}

#[tokio::test]
async fn repeated_content_type_is_explained_to_the_sender_and_in_the_log() {
    let relay = shop_relay().start(&[Program::Ingest]).await;
    let json = ("Content-Type", "application/json");
    let headers = [json, json, ("User-Agent", "Careless/1.0")];

    let response = post_with_key(&relay, "shop", &headers, b"{}").await;
    assert_eq!(response.status, 400);
    assert!(response.text().contains("more than one Content-Type"));
    relay.ingest().wait_log("Careless/1.0", TIMEOUT).await;
}

/// A signed request as a proxy would send it, without the only byte of its body, `x`.
fn unfinished_upload(sender: &str, padding: usize, body: &[u8]) -> Vec<u8> {
    let mut headers = signed(sender, body);
    headers.push(("X-Forwarded-For".into(), sender.into()));
    headers.push(("X-Padding".into(), "p".repeat(padding)));

    let mut bytes = request("POST", "/ingest/hub", &borrowed(&headers), body);
    bytes.pop();
    bytes
}

#[tokio::test(flavor = "multi_thread")]
async fn sender_behind_a_proxy_displaces_only_its_own_requests_which_count_as_rejected() {
    let yaml = format!(
        "trusted_proxies: [127.0.0.1]\nsources: {{hub: {{verifier: github, secret: {SECRET}}}}}"
    );
    let relay = Relay::builder(&yaml).start(&[Program::Ingest]).await;

    // Ingest waits ten seconds for a body, so everything slow comes first.
    let large_upload = unfinished_upload("203.0.113.9", 120_000, b"x");
    let mut provider = used_connection(relay.ingest()).await;
    let mut attackers = Vec::new();
    for _ in 0..300 {
        attackers.push(used_connection(relay.ingest()).await);
    }

    // The proxy keeps this connection for others, after it has carried a request of the
    // unauthenticated client.
    let mut pooled = used_connection(relay.ingest()).await;
    let earlier = request(
        "GET",
        "/nowhere",
        &[("X-Forwarded-For", "203.0.113.9")],
        b"",
    );
    pooled.send(&earlier).await.expect("send");
    pooled.recv().await.expect("a response");

    // Each 64 KiB earn the provider another second.
    provider
        .send(&unfinished_upload("192.0.2.1", 0, &vec![b'x'; 3 << 20]))
        .await
        .expect("send");
    for attacker in &mut attackers {
        attacker.send(&large_upload).await.expect("send");
    }
    until(TIMEOUT, "the budget to be full", async || {
        metric(relay.ingest(), "hooks_http_connections_dropped_total").await > 1
    })
    .await;

    provider.send(b"x").await.expect("send");
    assert_eq!(provider.recv().await.expect("a response").status, 200);
    pooled.send(COMPLETE_HEAD).await.expect("send");
    assert_eq!(pooled.recv().await.expect("a response").status, 404);

    let rejected = "select (count(*) > 0)::text from rejected_requests
        where source = 'hub' and verdict = 'no_capacity'";
    relay.db.wait_for(rejected, "true").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_heads_displace_each_other_but_no_listener_or_new_request() {
    let relay = whole_relay(SOURCES).await;
    let mut listener = relay.listen(ADMIN, "shop").await;
    let stalled = [PARTIAL_HEAD, &[b'a'; 120_000]].concat();

    for (service, budget_mib) in services(&relay) {
        let before_kib = service.rss_kib();
        let mut attackers = Vec::new();
        for _ in 0..hooks_testkit::small_or_full(500, 1000) {
            let mut connection = used_connection(service).await;
            connection.send(&stalled).await.expect("send");
            attackers.push(connection);
        }

        until(TIMEOUT, "the oldest to be closed", async || {
            metric(service, "hooks_http_connections").await < 300
        })
        .await;
        assert!(metric(service, "hooks_http_connections_dropped_total").await > 0);
        assert!(attackers[0].closed_within(TIMEOUT).await || attackers[0].recv().await.is_ok());

        store_event(&relay, "shop", &[("X-API-Key", KEY)], b"{}").await;
        assert_eq!(relay.get(ADMIN, "/api/sources").await.status, 200);
        listener.next_message(TIMEOUT).await;

        let growth_mib = service.peak_kib().saturating_sub(before_kib) >> 10;
        println!("from {} MiB, grew by {growth_mib} MiB", before_kib >> 10);
        assert!(growth_mib < budget_mib + 16, "grew by {growth_mib} MiB");
    }
}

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
