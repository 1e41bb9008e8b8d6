//! Each request on a shared connection must be stored with its own head.

use crate::support::connections::{assert_heads_are_exact, marked};
use crate::support::{SECRET, event_count, plain, post, round_trip, start_ingest, wait_for_metric};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{RawConnection, request};
use hooks_testkit::relay::Program;
use hooks_testkit::sign::{self, now};

#[tokio::test]
async fn heads_stay_exact_on_a_connection_with_mixed_requests() {
    let relay = start_ingest().await;
    let challenge = br#"{"challenge":"x","type":"url_verification"}"#;
    let others: Vec<(Vec<u8>, u16)> = vec![
        (request("GET", "/healthz", &[], b""), 200),
        (request("GET", "/nowhere", &[], b""), 404),
        (request("POST", "/ingest/nobody", &[("X-A", "1")], b""), 404),
        (request("POST", "/ingest/hub", &[], b"unsigned"), 401),
        (request("GET", "/ingest/hub", &[], b""), 405),
        (
            post("chat", &sign::slack(SECRET, now(), challenge), challenge),
            200,
        ),
        (post("plain", &plain("m", b"{}"), b"{}"), 202),
        (request("HEAD", "/healthz", &[], b""), 200),
    ];

    let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
    let mut stored = 0;
    for (bytes, status) in others {
        let is_head = bytes.starts_with(b"HEAD");
        connection.send(&bytes).await.expect("send");
        let body = if is_head {
            hooks_testkit::http::Body::None
        } else {
            hooks_testkit::http::Body::Declared
        };
        let response = connection
            .recv_within(TIMEOUT, body)
            .await
            .expect("a response");
        assert_eq!(
            response.status,
            status,
            "{}",
            String::from_utf8_lossy(&bytes)
        );

        stored += 1;
        let id = format!("d-{stored}");
        let response = round_trip(&mut connection, &post("hub", &marked(&id, b"1"), b"1")).await;
        assert_eq!((response.status, response.sequence()), (200, stored));
    }

    assert_heads_are_exact(&relay, stored).await;
    wait_for_metric(&relay, "hooks_ingest_inexact_heads_total", 0.0).await;
}

/// The service does not read the body of a request to an unknown source. It must not parse that
/// body as a new request.
#[tokio::test]
async fn unread_body_closes_the_connection() {
    let relay = start_ingest().await;
    let hidden = post("hub", &marked("hidden", b"1"), b"1");

    for path in ["/ingest/nobody", "/nowhere"] {
        let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        let response = round_trip(&mut connection, &request("POST", path, &[], &hidden)).await;

        assert_eq!(response.status, 404, "{path}");
        assert_eq!(response.header("connection"), Some("close"), "{path}");
        assert!(connection.closed_within(TIMEOUT).await, "{path}");
    }

    assert_eq!(event_count(&relay, "hub").await, 0);
}

#[tokio::test]
async fn pipelined_requests_are_answered_in_order_and_keep_their_heads() {
    let relay = start_ingest().await;
    let mut bytes = Vec::new();
    for number in 1..=40 {
        let id = format!("d-{number}");
        bytes.extend(request("GET", "/healthz", &[], b""));
        bytes.extend(post("hub", &marked(&id, id.as_bytes()), id.as_bytes()));
    }

    let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
    connection.send(&bytes).await.expect("send");

    for number in 1..=40 {
        assert_eq!(connection.recv().await.expect("a response").text(), "ok\n");
        let response = connection.recv().await.expect("a response");
        assert_eq!((response.status, response.sequence()), (200, number));
    }

    assert_heads_are_exact(&relay, 40).await;
    let mixed = "select count(*) from events where body <> convert_to(provider_id, 'UTF8')";
    assert_eq!(relay.db.query_one(mixed, &[]).await.get::<_, i64>(0), 0);
}
