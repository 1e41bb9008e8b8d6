//! Tests the kit's webhook receiver.

use hooks_testkit::gate::Gate;
use hooks_testkit::http::{RawConnection, RawResponse, exchange, request};
use hooks_testkit::receiver::{Certificate, Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

#[tokio::test]
async fn requests_on_one_connection_are_recorded_byte_for_byte() {
    let receiver = Receiver::start().await;
    let mut connection = RawConnection::connect(receiver.address()).await;
    let first = b"POST /a?x=%2f HTTP/1.1\r\nhOST: h\r\nX-A:  1 \r\nx-a: \xff\r\n\
            Content-Length: 3\r\n\r\n\x00\xffz";
    let second =
        b"POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n2\r\n\
            ab\r\n1\r\nc\r\n0\r\n\r\n";

    connection.send(first).await.expect("send");
    assert_eq!(connection.recv().await.expect("answer").status, 200);
    connection.send(second).await.expect("send");
    assert_eq!(connection.recv().await.expect("interim answer").status, 100);
    assert_eq!(connection.recv().await.expect("answer").status, 200);

    let requests = receiver.wait_for(2, TIMEOUT).await;
    assert_eq!(
        [&requests[0].head.raw[..], &requests[0].body].concat(),
        first
    );
    assert_eq!(requests[0].method(), "POST");
    assert_eq!(requests[0].target(), "/a?x=%2f");
    assert_eq!(requests[0].path(), "/a");
    assert_eq!(
        requests[0].head.header_all("x-a"),
        [b"1".as_slice(), b"\xff"]
    );
    assert_eq!(requests[1].body, b"abc");
    assert_eq!(requests[1].chunks, [b"ab".to_vec(), b"c".to_vec()]);
    assert_eq!(requests[0].connection, 1);
    assert_eq!(requests[1].connection, 1);
}

#[tokio::test]
async fn scripts_are_used_in_turn_and_the_last_repeats() {
    let receiver = Receiver::start().await;
    let scripts = [
        Script::status(500),
        Script::redirect("/b"),
        Script::status(201).body("x").header("A", "b"),
    ];
    receiver.respond_in_turn("/a", scripts);
    receiver.respond_elsewhere(Script::status(404));

    let mut responses = Vec::new();
    for _ in 0..4 {
        let response = exchange(receiver.address(), &request("POST", "/a", &[], b"1")).await;
        responses.push((response.status, response.text()));
    }

    let expected = [(500, ""), (302, ""), (201, "x"), (201, "x")]
        .map(|(status, body)| (status, body.to_owned()));
    assert_eq!(responses, expected);

    let elsewhere = exchange(receiver.address(), &request("GET", "/b", &[], b"")).await;
    assert_eq!(elsewhere.status, 404);
}

#[tokio::test]
async fn gate_holds_responses_back_and_disconnects_are_counted() {
    let receiver = Receiver::start().await;
    let gate = Gate::closed();
    receiver.respond("/a", Script::status(204).after(gate.clone()));

    let mut stays = RawConnection::connect(receiver.address()).await;
    let mut leaves = RawConnection::connect(receiver.address()).await;
    for connection in [&mut stays, &mut leaves] {
        connection
            .send(&request("POST", "/a", &[], b"x"))
            .await
            .expect("send");
    }
    until(TIMEOUT, "both requests to wait at the gate", async || {
        gate.waiting() == 2
    })
    .await;
    assert_eq!(receiver.in_flight(), 2);
    assert_eq!(receiver.peak_in_flight(), 2);

    drop(leaves);
    until(TIMEOUT, "the hang-up to be counted", async || {
        receiver.hang_ups() == 1
    })
    .await;

    gate.open();
    assert_eq!(stays.recv().await.expect("answer").status, 204);
    until(TIMEOUT, "nothing to be in flight", async || {
        receiver.in_flight() == 0
    })
    .await;
}

/// Sends a request to which the receiver responds with `script`.
async fn response_to(receiver: &Receiver, script: Script) -> std::io::Result<RawResponse> {
    receiver.respond("/a", script);

    let mut connection = RawConnection::connect(receiver.address()).await;
    connection
        .send(&request("POST", "/a", &[], b"x"))
        .await
        .expect("send");
    connection.recv().await
}

#[tokio::test]
async fn responses_can_be_broken_in_every_way() {
    let receiver = Receiver::start().await;
    let query = |script| response_to(&receiver, script);
    let kind = |error: std::io::Error| error.kind();

    assert_eq!(
        query(Script::close()).await.map_err(kind).err(),
        Some(std::io::ErrorKind::ConnectionAborted)
    );
    assert_eq!(
        query(Script::reset()).await.map_err(kind).err(),
        Some(std::io::ErrorKind::ConnectionReset)
    );

    let garbage = query(Script::bytes("what\r\n\r\n")).await;
    assert_eq!(garbage.expect("something").status, 0);

    let truncated = query(Script::status(200).body("abc").truncated(10))
        .await
        .expect("a head");
    assert!(!truncated.complete);
    assert_eq!(truncated.text(), "abc");

    let dripped = query(
        Script::status(200)
            .body("slow")
            .drip(Duration::from_micros(100)),
    )
    .await
    .expect("a response");
    assert!(dripped.complete);
    assert_eq!(dripped.text(), "slow");

    let early_response = query(Script::status(413).unread()).await;
    assert_eq!(early_response.expect("a response").status, 413);
}

#[tokio::test]
async fn endless_response_ends_when_the_client_disconnects_and_hang_never_responds() {
    let receiver = Receiver::start().await;
    receiver.respond(
        "/endless",
        Script::endless("tick", Duration::from_millis(1)),
    );
    receiver.respond("/hang", Script::hang());

    let mut reader = RawConnection::connect(receiver.address()).await;
    reader
        .send(&request("GET", "/endless", &[], b""))
        .await
        .expect("send");
    reader.recv_head(TIMEOUT).await.expect("a head");
    for _ in 0..3 {
        assert_eq!(reader.recv_chunk().await.expect("a chunk"), b"tick");
    }

    drop(reader);
    until(TIMEOUT, "the hang-up to be counted", async || {
        receiver.hang_ups() == 1
    })
    .await;

    let mut waiting = RawConnection::connect(receiver.address()).await;
    waiting
        .send(&request("GET", "/hang", &[], b""))
        .await
        .expect("send");
    receiver.wait_for(2, TIMEOUT).await;
    assert!(!waiting.closed_within(Duration::from_millis(50)).await);
}

#[tokio::test]
async fn only_clients_that_trust_the_certificate_can_connect() {
    for (certificate, connects) in [
        (Certificate::self_signed(&["localhost"]), true),
        (Certificate::self_signed(&["elsewhere.example"]), false),
        (Certificate::expired(&["localhost"]), false),
    ] {
        let mut trusted = rustls::RootCertStore::empty();
        trusted
            .add(certificate.der())
            .expect("a certificate can be trusted");
        let receiver = Receiver::start_tls(certificate).await;
        let connector = TlsConnector::from(Arc::new(client_config(trusted)));

        let tcp = TcpStream::connect(receiver.address())
            .await
            .expect("connect");
        let name = "localhost".try_into().expect("a name");
        let Ok(mut stream) = connector.connect(name, tcp).await else {
            assert!(!connects, "could not connect to {}", receiver.url("/"));
            assert_eq!(receiver.requests().len(), 0);
            continue;
        };
        assert!(connects, "connected to {}", receiver.url("/"));

        stream
            .write_all(&request("POST", "/a", &[("Connection", "close")], b"x"))
            .await
            .expect("send");
        receiver.wait_for(1, TIMEOUT).await;
        assert!(receiver.url("/a").starts_with("https://localhost:"));
    }
}

fn client_config(trusted: rustls::RootCertStore) -> rustls::ClientConfig {
    let provider = hooks_testkit::tls_provider();
    rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring knows the default versions")
        .with_root_certificates(trusted)
        .with_no_client_auth()
}
