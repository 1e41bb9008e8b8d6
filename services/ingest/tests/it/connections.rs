//! Each request on a shared connection must be stored with its own head.

use crate::support::connections::{assert_heads_are_exact, marked};
use crate::support::{event_count, hub, post, start_ingest};
use hooks_testkit::http::{RawConnection, exchange};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};

#[tokio::test]
async fn request_sent_byte_by_byte_is_stored() {
    let relay = start_ingest().await;
    let bytes = post("hub", &marked("d-1", b"a body"), b"a body");

    let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
    for piece in bytes.chunks(1) {
        connection.send(piece).await.expect("send");
        tokio::task::yield_now().await;
    }

    assert_eq!(connection.recv().await.expect("a response").status, 200);
    assert_heads_are_exact(&relay, 1).await;
}

#[tokio::test]
async fn ambiguous_request_gets_400_and_closes_the_connection() {
    let relay = start_ingest().await;
    let hidden = post("hub", &marked("hidden", b"1"), b"1");
    let two_lengths =
        b"POST /ingest/hub HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nContent-Length: 5\r\n\r\n"
            .to_vec();
    let both = b"POST /ingest/hub HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\
        Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n"
        .to_vec();
    let folded =
        b"POST /ingest/hub HTTP/1.1\r\nHost: x\r\nX-A: 1\r\n 2\r\nContent-Length: 0\r\n\r\n"
            .to_vec();
    let bad_chunk =
        b"POST /ingest/hub HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n"
            .to_vec();

    for ambiguous in [two_lengths, both, folded, bad_chunk] {
        let shown = String::from_utf8_lossy(&ambiguous).into_owned();
        let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        connection
            .send(&[&ambiguous[..], &hidden].concat())
            .await
            .expect("send");
        let response = connection
            .recv()
            .await
            .unwrap_or_else(|error| panic!("{error}: {shown}"));

        assert_eq!(response.status, 400, "{shown}");
        assert!(connection.closed_within(TIMEOUT).await, "{shown}");
    }

    assert_eq!(
        event_count(&relay, "hub").await,
        0,
        "the hidden request must not be handled"
    );
}

#[tokio::test]
async fn disconnected_client_leaves_a_complete_event_or_none() {
    let relay = start_ingest().await;
    let body = vec![b'x'; 100_000];
    let bytes = post("hub", &hub("whole", &body), &body);

    let mut cut = RawConnection::connect(relay.address(Program::Ingest)).await;
    cut.send(&bytes[..bytes.len() - 1]).await.expect("send");
    cut.reset();

    let mut half = RawConnection::connect(relay.address(Program::Ingest)).await;
    half.send(&bytes[..bytes.len() - 1]).await.expect("send");
    half.finish().await.expect("finish");
    drop(half);

    let mut whole = RawConnection::connect(relay.address(Program::Ingest)).await;
    whole.send(&bytes).await.expect("send");
    whole.finish().await.expect("finish");
    until(TIMEOUT, "the event", async || {
        event_count(&relay, "hub").await == 1
    })
    .await;
    drop(whole);

    let row = relay
        .db
        .query_one(
            "select length(body), body_sha256 = sha256(body) from events",
            &[],
        )
        .await;
    assert_eq!(row.get::<_, i32>(0), 100_000);
    assert!(row.get::<_, bool>(1));

    let duplicate = exchange(relay.address(Program::Ingest), &bytes).await;
    assert_eq!((duplicate.status, duplicate.sequence()), (200, 1));
}
