//! `receive`: prints requests and answers them.

use crate::support::relay::assert_says;
use crate::support::screen;
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{exchange, request};
use hooks_testkit::process::{Launch, Service, Signal, run};
use std::net::SocketAddr;

async fn start(args: &[&str]) -> (Service, SocketAddr) {
    let receiver = Launch::binary("hooksctl")
        .arg("receive")
        .args(args.iter().copied())
        .start();

    let line = receiver
        .wait_log("Listening on http://localhost:", TIMEOUT)
        .await;
    let rest = line.split_once("localhost:").expect("an address").1;
    let port: u16 = rest
        .split(',')
        .next()
        .and_then(|port| port.parse().ok())
        .expect("a port");
    (receiver, ([127, 0, 0, 1], port).into())
}

#[tokio::test]
async fn requests_are_printed_and_answered_with_the_status() {
    let (receiver, address) = start(&["0", "--status", "503"]).await;
    let headers = [
        ("Connection", "close"),
        ("X-Hooks-Source", "demo"),
        ("X-Hooks-Sequence", "7"),
    ];
    let post = request(
        "POST",
        "/webhooks?a=1",
        &headers,
        b"{\"n\":1}\nsecond\x1b[2J",
    );

    assert_eq!(exchange(address, &post).await.status, 503);

    receiver
        .wait_log("POST /webhooks?a=1  demo/7  18 B", TIMEOUT)
        .await;
    receiver.wait_log("          {\"n\":1}", TIMEOUT).await;
    receiver.wait_log("second\\u{1b}[2J", TIMEOUT).await;

    receiver.signal(Signal::Int);
    assert_eq!(receiver.wait_exit(TIMEOUT).await.code(), Some(130));
}

#[tokio::test]
async fn json_contains_headers_and_the_whole_body() {
    let (receiver, address) = start(&["0", "--json"]).await;
    let put = request(
        "PUT",
        "/x",
        &[("Connection", "close"), ("X-One", "1")],
        b"\xff",
    );

    assert_eq!(exchange(address, &put).await.status, 200);

    let line = receiver.wait_log("\"method\":\"PUT\"", TIMEOUT).await;
    let shown: serde_json::Value = serde_json::from_str(&line).expect("JSON");
    assert_eq!(shown["path"].as_str(), Some("/x"));
    assert_eq!(shown["body_base64"].as_str(), Some("/w=="));
    let headers = shown["headers"].as_array().expect("a list");
    assert!(
        headers.contains(&serde_json::json!(["x-one", "1"])),
        "{line}"
    );
}

#[tokio::test]
async fn taken_port_and_wrong_status_are_errors() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = taken.local_addr().expect("its address").port().to_string();

    let output = run("hooksctl", &["receive", &port], &[], b"").await;
    assert_says(&output, 1, &[&port, "choose another port"]);

    let output = run("hooksctl", &["receive", "0", "--status", "99"], &[], b"").await;
    assert_says(&output, 2, &["--status"]);
}

#[tokio::test]
async fn long_body_continues_below_its_request() {
    let port = hooks_testkit::port::free();
    let receiver = Launch::binary("hooksctl")
        .args(["receive", &port.to_string()])
        .terminal(screen::COLUMNS)
        .start();
    receiver.wait_log("Listening on", TIMEOUT).await;

    let body = "x".repeat(70) + "end";
    exchange(
        ([127, 0, 0, 1], port).into(),
        &request("POST", "/", &[("Connection", "close")], body.as_bytes()),
    )
    .await;

    receiver.wait_log("end", TIMEOUT).await;
    assert!(screen::shown(&receiver).ends_with("x\n          end"));
}
