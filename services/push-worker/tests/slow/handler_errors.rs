//! What is stored of a handler's error.

use crate::support::credentials::{subscribe, test_request};
use crate::support::handler_errors::{ERROR, attempt_to, attempt_with, debug_page, recording};
use crate::support::rig::Rig;
use hooks_outgoing::handler_error::MAX_READ_BYTES;
use hooks_testkit::receiver::{Receiver, Script};
use serde_json::json;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

/// Responds to one request with an error, and then repeats `chunk` until the client disconnects.
async fn respond_endlessly(listener: TcpListener, chunk: String, pause: Duration) {
    let (mut stream, _) = listener.accept().await.expect("a connection");
    stream.read_u8().await.expect("a request");

    let beginning = format!("HTTP/1.1 500 Error\r\n\r\n{ERROR}\n");
    stream.write_all(beginning.as_bytes()).await.expect("sent");
    while stream.write_all(chunk.as_bytes()).await.is_ok() {
        tokio::time::sleep(pause).await;
    }
}

#[tokio::test]
async fn test_request_shows_the_error_of_a_long_debug_page() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/", debug_page());
    let subscription = subscribe(&rig, "one", &receiver.url("/"), json!({})).await;

    let _worker = rig.worker("").await;
    let test = test_request(&rig, &subscription).await;

    assert_eq!(test.response.expect("a response").0.trim(), ERROR);
}

#[tokio::test]
async fn status_that_counts_as_success_has_no_key() {
    let settings = json!({"recorded_response_bytes": 1024, "success_statuses": [409]});

    let attempt = attempt_with(Script::status(409).body(ERROR), settings).await;

    assert_eq!(attempt.response, ERROR);
    assert_eq!(attempt.key, None);
}

#[tokio::test]
async fn endless_or_slow_error_keeps_its_status_and_its_beginning() {
    for (lines, pause) in [(1000, Duration::ZERO), (1, Duration::from_millis(100))] {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}/", listener.local_addr().expect("an address"));
        let chunk = "  at handler\n".repeat(lines);
        tokio::spawn(respond_endlessly(listener, chunk, pause));

        let attempt = attempt_to(&url, recording()).await;

        assert_eq!(attempt.status, Some(500));
        assert!(attempt.response.starts_with(ERROR), "{attempt:?}");
    }
}

#[tokio::test]
async fn secret_that_straddles_a_limit_is_not_stored() {
    let secret = "SEKRET-of-the-billing-service";
    let settings = json!({"recorded_response_bytes": 1024, "headers": {"X-Api-Key": secret}});

    for (limit, opening, closing) in [
        (1024, "KeyError: wrong key\n", " "),
        (
            MAX_READ_BYTES,
            "<style>",
            "</style><pre>KeyError: wrong key ",
        ),
    ] {
        let padding = "x".repeat(limit - opening.len() - closing.len() - "SEKRET".len());
        let body = format!("{opening}{padding}{closing}{secret} was sent");

        let attempt = attempt_with(Script::status(500).body(body), settings.clone()).await;

        assert!(attempt.response.starts_with("KeyError"), "{attempt:?}");
        assert!(!attempt.response.contains("SEK"), "{attempt:?}");
    }
}

#[tokio::test]
async fn key_does_not_depend_on_the_path_of_the_url() {
    let receiver = Receiver::start().await;
    let mut keys = Vec::new();

    for path in ["/first-secret", "/second-secret"] {
        let body = format!("Cannot POST {path}");
        receiver.respond(path, Script::status(404).body(body.clone()));

        let attempt = attempt_to(&receiver.url(path), recording()).await;

        assert_eq!(attempt.response, body);
        keys.push(attempt.key.expect("a key"));
    }
    assert_eq!(keys[0], keys[1]);
}
