//! Access control: accepted tokens, and the status and text of each rejection.

use crate::support::{TestApp, fresh_event, listen_with, sequences};
use hooks_core::service::RunningService as _;
use hooks_testkit::http::{Body, RawConnection, exchange, request};
use hooks_testkit::{TIMEOUT, until};

#[tokio::test(flavor = "multi_thread")]
async fn larger_cursor_wins_and_invalid_ones_are_rejected_after_the_token_check() {
    let relay = TestApp::start().await;
    for _ in 0..5 {
        relay.writer.append_quietly(&fresh_event()).await;
    }

    let good = [
        ("/subscribe/render", "", 1),
        ("/subscribe/render?since=", "", 1),
        ("/subscribe/render?since=2", "", 3),
        ("/subscribe/render?since=2", "4", 5),
        ("/subscribe/render?since=3", "1", 4),
        ("/subscribe/render?since=3", "-9", 4),
        ("/subscribe/render?other=x&since=1", "", 2),
    ];
    for (path, last, first) in good {
        let mut stream = listen_with(&relay, path, &[("Last-Event-ID", last)])
            .await
            .expect("a stream");
        assert_eq!(sequences(&mut stream, 1).await, [first], "{path} {last}");
    }

    let bad = [
        (
            "/subscribe/render?since=x",
            "",
            "invalid cursor: since: `x` is neither a sequence number nor `latest`\n",
        ),
        (
            "/subscribe/render?since=-1",
            "",
            "invalid cursor: since: `-1` is neither a sequence number nor `latest`\n",
        ),
        (
            "/subscribe/render?since=1",
            "x",
            "invalid cursor: Last-Event-ID: `x` is not a sequence number\n",
        ),
    ];
    for (path, last, text) in bad {
        let response = listen_with(&relay, path, &[("Last-Event-ID", last)])
            .await
            .expect_err("rejected");
        assert_eq!((response.status, response.text().as_str()), (400, text));
        assert_eq!(relay.get_as(path, None).await.status, 401);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn other_methods_get_405_even_without_a_token() {
    let relay = TestApp::start().await;

    for method in ["POST", "PUT", "DELETE", "OPTIONS", "PATCH"] {
        for path in [
            "/subscribe/render",
            "/subscribe/nowhere",
            "/subscribe/render/events/1/body",
        ] {
            let response = exchange(
                relay.running.runtime.address,
                &request(method, path, &[], b""),
            )
            .await;
            assert_eq!(
                (response.status, response.text().as_str()),
                (405, "method not allowed\n"),
                "{method}"
            );
            assert_eq!(response.header("allow"), Some("GET"));
        }
    }

    let mut connection = RawConnection::connect(relay.running.runtime.address).await;
    connection
        .send(&request("HEAD", "/subscribe/render", &[], b""))
        .await
        .expect("send");
    let response = connection
        .recv_within(TIMEOUT, Body::None)
        .await
        .expect("a response");
    assert_eq!(response.status, 405);
    assert_eq!(response.header("allow"), Some("GET"));

    let response = relay.get("/nowhere").await;
    assert_eq!(
        (response.status, response.text().as_str()),
        (404, "not found\n")
    );
    assert_eq!(relay.get("/healthz").await.text(), "ok\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn request_id_is_echoed_or_generated() {
    let relay = TestApp::start().await;

    let get = request(
        "GET",
        "/subscribe/nowhere",
        &[("X-Request-Id", "mine-1")],
        b"",
    );
    let response = exchange(relay.running.runtime.address, &get).await;
    assert_eq!(response.header("x-request-id"), Some("mine-1"));

    let generated = relay.get("/healthz").await;
    assert!(
        generated
            .header("x-request-id")
            .is_some_and(|id| id.starts_with("req_") && id.len() == 30)
    );

    let get = request("GET", "/healthz", &[("X-Request-Id", "two words")], b"");
    let generated = exchange(relay.running.runtime.address, &get).await;
    assert!(
        generated
            .header("x-request-id")
            .is_some_and(|id| id.starts_with("req_")),
        "{generated:?}"
    );

    let stream = relay.listen("/subscribe/render").await;
    assert!(stream.head().header("x-request-id").is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn listeners_and_token_use_are_written_to_the_database() {
    let relay = TestApp::start().await;
    relay.writer.append_quietly(&fresh_event()).await;

    let mut stream = relay.listen("/subscribe/render").await;
    sequences(&mut stream, 1).await;

    until(TIMEOUT, "the listener's row", async || {
        let rows = relay
            .db
            .query(
                "select source, cursor, t.last_used_at is not null
                from listeners l join tokens t on t.id = l.token_id",
                &[],
            )
            .await;
        let seen: Vec<(String, i64, bool)> = rows
            .iter()
            .map(|row| (row.get(0), row.get(1), row.get(2)))
            .collect();
        if seen == [("render".to_owned(), 1, true)] {
            Ok(())
        } else {
            Err(seen)
        }
    })
    .await;

    let TestApp { db, running, .. } = relay;
    running.stop().await;

    let left: i64 = db
        .query_one("select count(*) from listeners", &[])
        .await
        .get(0);
    assert_eq!(left, 0);
    let alive: i64 = db
        .query_one("select count(*) from service_instances", &[])
        .await
        .get(0);
    assert_eq!(alive, 0);
}
