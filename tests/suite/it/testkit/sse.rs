//! Tests the kit's SSE client: frames, comments, chunk boundaries and the end of the stream.

use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::sse::{ReadOutcome, SseItem, Stream, StreamEnd};
use std::time::Duration;

const HEAD: &str =
    "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n";

fn chunked(chunks: &[&str]) -> String {
    chunks
        .iter()
        .map(|chunk| format!("{:x}\r\n{chunk}\r\n", chunk.len()))
        .collect()
}

#[tokio::test]
async fn messages_and_comments_arrive_in_order_with_any_chunking() {
    let receiver = Receiver::start().await;
    let frames = [
        "id:7\nevent:a\ndata:{\"x\":1}\n\n",
        ": keep",
        "alive\ndata:two\n",
        "data:lines\n\n",
        "",
    ];
    receiver.respond("/s", Script::bytes(format!("{HEAD}{}", chunked(&frames))));

    let mut stream = Stream::open(receiver.address(), "/s", "hk_token").await;

    let first = stream.next_message(TIMEOUT).await;
    assert_eq!(first.sequence(), 7);
    assert_eq!(first.event.as_deref(), Some("a"));
    assert_eq!(first.json()["x"].as_i64(), Some(1));
    assert!(first.alone_in_chunk);
    assert_eq!(first.raw, frames[0].as_bytes());

    assert_eq!(
        stream.next(TIMEOUT).await,
        SseItem::Comment("keepalive".into())
    );

    let second = stream.next_message(TIMEOUT).await;
    assert_eq!(second.data, "two\nlines");
    assert!(!second.alone_in_chunk);
    assert_eq!(second.id, None);

    assert_eq!(stream.to_end(TIMEOUT).await, (vec![], StreamEnd::Clean));
    assert_eq!(
        receiver.requests()[0].header("authorization"),
        Some("Bearer hk_token")
    );
}

#[tokio::test]
async fn cut_and_silent_streams_are_distinguished() {
    let receiver = Receiver::start().await;

    receiver.respond(
        "/cut",
        Script::bytes(format!("{HEAD}{}", chunked(&[": x\n"]))),
    );
    let mut stream = Stream::open(receiver.address(), "/cut", "t").await;
    assert_eq!(
        stream.to_end(TIMEOUT).await,
        (vec![SseItem::Comment("x".into())], StreamEnd::Cut)
    );

    receiver.respond("/silent", Script::endless(": ", Duration::from_secs(60)));
    let mut stream = Stream::open(receiver.address(), "/silent", "t").await;
    assert_eq!(
        stream.try_next(Duration::from_millis(30)).await,
        ReadOutcome::Nothing
    );
}

#[tokio::test]
#[should_panic(expected = "an empty line ends no message")]
async fn empty_line_after_a_comment_panics() {
    let receiver = Receiver::start().await;
    receiver.respond(
        "/s",
        Script::bytes(format!("{HEAD}{}", chunked(&[": x\n\n"]))),
    );

    let mut stream = Stream::open(receiver.address(), "/s", "t").await;
    stream.to_end(TIMEOUT).await;
}

#[tokio::test]
async fn error_response_is_returned_with_its_body() {
    let receiver = Receiver::start().await;
    receiver.respond("/s", Script::status(403).body("forbidden"));

    let response = Stream::connect(receiver.address(), "/s", &[])
        .await
        .expect_err("no stream");

    assert_eq!(response.status, 403);
    assert_eq!(response.text(), "forbidden");
}
