//! Limits for one body, for all bodies together, and for the number of headers.

use crate::support::limits::SMALL;
use crate::support::{event_count, hub, ingest_with, post, wait_for_body_bytes};
use hooks_core::config::DEFAULT_BODY_LIMIT;
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{RawConnection, exchange, request};
use hooks_testkit::relay::Program;
use hooks_testkit::sign::borrowed;

fn chunked(source: &str, id: &str, body: &[u8], size: usize) -> Vec<u8> {
    let mut headers = hub(id, body);
    headers.push(("Transfer-Encoding".into(), "chunked".into()));
    let mut bytes = request(
        "POST",
        &format!("/ingest/{source}"),
        &borrowed(&headers),
        b"",
    );

    for chunk in body.chunks(size) {
        bytes.extend(format!("{:x}\r\n", chunk.len()).bytes());
        bytes.extend([chunk, b"\r\n"].concat());
    }
    bytes.extend(b"0\r\n\r\n");
    bytes
}

#[tokio::test]
async fn content_length_over_the_limit_gets_413_before_the_body_is_sent() {
    let relay = ingest_with(SMALL).await;
    let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;

    connection
        .send(b"DELETE /ingest/small HTTP/1.1\r\nHost: x\r\nContent-Length: 1025\r\n\r\n")
        .await
        .expect("send");
    let response = connection
        .recv()
        .await
        .expect("a response though no byte of the body was sent");

    assert_eq!(
        (response.status, response.text()),
        (
            413,
            "request body too large: this source takes at most 1024 bytes\n".into()
        )
    );
    assert!(connection.closed_within(TIMEOUT).await);
}

#[tokio::test]
async fn chunked_body_over_the_limit_gets_413() {
    let relay = ingest_with(SMALL).await;
    let body = vec![b'x'; 1025];

    for size in [1025, 400, 1] {
        let response = exchange(
            relay.address(Program::Ingest),
            &chunked("small", "over", &body, size),
        )
        .await;
        assert_eq!(response.status, 413, "in chunks of {size}");

        let exact = exchange(
            relay.address(Program::Ingest),
            &chunked("small", &format!("d-{size}"), &body[..1024], size),
        )
        .await;
        assert_eq!(exact.status, 200, "in chunks of {size}");
    }

    let mut endless = RawConnection::connect(relay.address(Program::Ingest)).await;
    endless
        .send(
            b"POST /ingest/small HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n401\r\n",
        )
        .await
        .expect("send");
    endless.send(&body).await.expect("send");
    let response = endless
        .recv()
        .await
        .expect("a response though the body goes on");

    assert_eq!(response.status, 413);
    assert_eq!(event_count(&relay, "small").await, 3);
}

#[tokio::test]
async fn preset_and_source_set_the_body_limit() {
    let relay = ingest_with(SMALL).await;
    let body = vec![b'x'; (1 << 20) + 1];

    for (source, status) in [("usual", 413), ("hub", 200), ("large", 200)] {
        let response = relay.post_signed(source, &hub("d", &body), &body).await;
        assert_eq!(response.status, status, "{source}");
    }

    let length = relay
        .db
        .query_one("select length(body) from events where source = 'hub'", &[])
        .await;
    assert_eq!(length.get::<_, i32>(0), (1 << 20) + 1);
}

#[test]
fn no_preset_has_a_lower_limit_than_the_default() {
    for preset in hooks_verify::presets() {
        let alternatives = match preset.verifier.as_array() {
            Some(list) => list.as_slice(),
            None => std::slice::from_ref(preset.verifier),
        };

        for limit in alternatives
            .iter()
            .filter_map(|it| it["body_size_limit"].as_str())
        {
            let bytes = hooks_input::size::parse(limit).expect("a size");
            assert!(bytes >= DEFAULT_BODY_LIMIT, "{}", preset.name);
        }
    }
}

#[tokio::test]
async fn small_webhook_that_arrives_slowly_is_not_cut_for_large_uploads() {
    let relay = ingest_with(SMALL).await;
    let webhook = post("hub", &hub("small", b"1234"), b"1234");
    let (start, end) = webhook.split_at(webhook.len() - 1);
    let mut small = RawConnection::connect(relay.address(Program::Ingest)).await;
    small.send(start).await.expect("send");
    wait_for_body_bytes(&relay, 3).await;

    let upload = post("large", &Vec::new(), &vec![b'x'; 1_500_000]);
    let mut stalled = RawConnection::connect(relay.address(Program::Ingest)).await;
    let unfinished = &upload[..upload.len() - 1];
    stalled.send(unfinished).await.expect("send");
    wait_for_body_bytes(&relay, 3 + 1_499_999).await;
    exchange(relay.address(Program::Ingest), &upload).await;
    assert_eq!(stalled.recv().await.expect("a response").status, 503);

    small.send(end).await.expect("send");
    assert_eq!(small.recv().await.expect("a response").status, 200);
}

#[tokio::test]
async fn body_over_the_memory_budget_gets_413() {
    let relay = ingest_with(SMALL).await;
    let body = vec![b'x'; 2_500_000];

    for _ in 0..3 {
        let response = relay.post_signed("large", &hub("big", &body), &body).await;
        assert_eq!(response.status, 413);
    }

    let fits = vec![b'x'; 2_000_000];
    let response = relay.post_signed("large", &hub("fits", &fits), &fits).await;
    assert_eq!((response.status, response.sequence()), (200, 1));
}

#[tokio::test]
async fn more_than_96_headers_get_431() {
    let relay = ingest_with(SMALL).await;

    // Plus Host, Content-Length and the provider's three headers.
    for (count, status) in [(91, 200), (92, 431)] {
        let mut headers = hub(&format!("d-{count}"), b"1");
        headers.extend((0..count).map(|number| (format!("X-{number}"), "v".to_owned())));
        let response = relay.post_signed("hub", &headers, b"1").await;
        assert_eq!(response.status, status, "{} headers", count + 5);
    }

    let row = relay
        .db
        .query_one(
            "select exact,
        array_length(string_to_array(convert_from(headers, 'UTF8'), E'\\n'), 1)
        from events",
            &[],
        )
        .await;
    assert!(row.get::<_, bool>(0), "all headers are stored");
    assert_eq!(row.get::<_, i32>(1), 97, "all headers are stored");
}
