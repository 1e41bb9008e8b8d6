//! Conformance: what responses and failed requests lead to (services/push-worker/README.md,
//! "Conformance").

use crate::support::rig::{LONG_WAIT, Rig};
use futures_util::future::BoxFuture;
use hooks_push_api::{ErrorKind, RetrySchedule};
use hooks_push_worker::attempt::sender::{OutgoingRequest, Response, SendError, Sender};
use hooks_push_worker::dependencies::Dependencies;
use hooks_testkit::receiver::{Certificate, Receiver, Script};
use hooks_testkit::{TIMEOUT, port, until};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

#[tokio::test]
async fn timeouts_and_network_errors_are_retried() {
    let rig = Rig::new().await;
    let plain = Receiver::start().await;
    let tls = Receiver::start_tls(Certificate::self_signed(&["localhost"])).await;
    plain.respond("/hang", Script::hang());
    plain.respond(
        "/drip",
        Script::status(200).drip(Duration::from_millis(500)),
    );
    let cases = [
        ("hang", plain.url("/hang"), "timeout"),
        ("drip", plain.url("/drip"), "timeout"),
        (
            "refused",
            format!("http://127.0.0.1:{}/", port::free()),
            "network_error",
        ),
        ("certificate", tls.url("/"), "network_error"),
        (
            "name",
            "http://no-such-name.invalid/".to_owned(),
            "network_error",
        ),
    ];
    let mut all = Vec::new();
    for (name, url, outcome) in &cases {
        all.push((name, rig.subscribe(name, url).await, outcome));
    }
    rig.events(1).await;

    let settings = "lease: 12s, attempt_timeout: 5s, connect_timeout: 4s, margin: 1s, drain: 6s, \
        retry: {schedule: [300s]}";
    let worker = rig.worker(settings).await;

    for (name, subscription, outcome) in all {
        let (id, row) = rig.settled(&subscription, "pending", 1).await;
        assert_eq!(row.counts(), ("pending", 1, 1), "{name}");
        assert_eq!(
            rig.history(&id).await,
            [(1, (*outcome).into(), false)],
            "{name}"
        );

        let text: String = rig
            .db
            .query_one("select error from attempts where delivery_id = $1", &[&id])
            .await
            .get(0);
        assert!(!text.is_empty() && !text.contains("http"), "{name}: {text}");

        let kind: Option<ErrorKind> = rig
            .db
            .query_one(
                "select error_kind from attempts where delivery_id = $1",
                &[&id],
            )
            .await
            .get(0);
        let expected = match *name {
            "refused" => Some(ErrorKind::ConnectionRefused),
            "certificate" => Some(ErrorKind::Tls),
            "name" => Some(ErrorKind::Dns),
            _ => None,
        };
        assert_eq!(kind, expected, "{name}");
        assert!(
            *name != "certificate"
                || text.contains("trusted authority") && text.contains("SSL_CERT_FILE"),
            "{text}"
        );
    }
    worker.stop().await;
}

#[tokio::test]
async fn body_does_not_matter_after_a_2xx() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/truncated", Script::status(200).body("x").truncated(100));
    receiver.respond(
        "/undecodable",
        Script::status(200)
            .header("Content-Encoding", "gzip")
            .body("not gzip"),
    );
    receiver.respond(
        "/endless",
        Script::endless(vec![b'x'; 1024], Duration::from_millis(1)),
    );
    let mut subscriptions = Vec::new();
    for path in ["/truncated", "/undecodable", "/endless"] {
        subscriptions.push((path, rig.subscribe(path, &receiver.url(path)).await));
    }
    rig.events(1).await;

    let worker = rig.worker("").await;

    for (path, subscription) in &subscriptions {
        let (_, row) = rig.settled(subscription, "delivered", 1).await;
        assert_eq!(row.counts(), ("delivered", 1, 1), "{path}");
    }
    worker.stop().await;
    assert_eq!(receiver.requests().len(), 3, "once each");
}

#[tokio::test]
async fn success_statuses_neither_disable_nor_pause_the_subscription() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let target = "https://example.com/echo?key=s3cret";
    let limited = Script::status(429).header("Retry-After", "300");
    receiver.respond_in_turn(
        "/",
        [
            Script::status(410),
            limited,
            Script::redirect(target).body(target),
        ],
    );
    let settings = serde_json::json!({
        "success_statuses": [302, 410, 429],
        "ordered": true,
        "recorded_response_bytes": 99,
    });
    crate::support::credentials::subscribe(&rig, "one", &receiver.url("/"), settings).await;
    rig.events(3).await;

    let _worker = rig.worker(LONG_WAIT).await;
    crate::support::credentials::delivered(&rig, 3).await;

    let clean = "select from attempts where status > 299 and error is null and response is null";
    assert_eq!(rig.db.query(clean, &[]).await.len(), 3);
    assert_eq!(receiver.requests().len(), 3);
}

/// A sender that panics for one path.
struct Panicking(Arc<dyn Sender>);

impl Sender for Panicking {
    fn send<'a>(
        &'a self,
        outgoing: OutgoingRequest,
        addresses: Vec<SocketAddr>,
        deadline: Instant,
        cut: &'a CancellationToken,
    ) -> BoxFuture<'a, Result<Response, SendError>> {
        assert!(outgoing.url.path() != "/3", "a fault of the sender");
        self.0.send(outgoing, addresses, deadline, cut)
    }
}

#[tokio::test]
async fn panic_of_the_sender_affects_only_one_delivery() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let mut subscriptions = Vec::new();
    for n in 0..10 {
        subscriptions.push(
            rig.subscribe(&n.to_string(), &receiver.url(&format!("/{n}")))
                .await,
        );
    }
    rig.events(1).await;

    let change = |dependencies: Dependencies| Dependencies {
        wrap_sender: Arc::new(|sender| Arc::new(Panicking(sender))),
        ..dependencies
    };
    let worker = rig.worker_with(LONG_WAIT, change).await;

    for (n, subscription) in subscriptions.iter().enumerate() {
        let state = if n == 3 { "pending" } else { "delivered" };
        let (id, row) = rig.settled(subscription, state, 1).await;
        assert_eq!(row.counts(), (state, 1, 1));
        if n == 3 {
            assert_eq!(rig.history(&id).await, [(1, "unsendable".into(), false)]);
        }
    }
    worker.stop().await;
}

#[tokio::test]
async fn header_that_cannot_be_encoded_affects_only_one_delivery() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    rig.subscribe("one", &receiver.url("/")).await;
    for n in 0..10 {
        let value = if n == 3 { "a\u{1}b" } else { "ab" };
        rig.event(b"{}", &[("X-Odd", value)]).await;
    }

    let worker = rig.worker(LONG_WAIT).await;
    until(TIMEOUT, "nine delivered", async || {
        rig.count("delivered").await == 9
    })
    .await;

    let left = rig
        .db
        .query("select id from deliveries where state <> 'delivered'", &[])
        .await;
    let id: String = left[0].get(0);
    until(TIMEOUT, "the tenth to wait again", async || {
        rig.delivery(&id).await.unsent == 1
    })
    .await;
    assert_eq!(rig.delivery(&id).await.counts(), ("pending", 0, 0));

    let shown = hooks_inspector_domain::push::deliveries::show(
        &rig.operator().await,
        &id.as_str().into(),
        &RetrySchedule::default(),
        &Default::default(),
    )
    .await
    .expect("there");
    let reason = shown.queue.unsent_reason.unwrap_or_default();
    assert!(
        shown.attempt_history.is_empty() && reason.contains("X-Odd"),
        "{reason}"
    );
    worker.stop().await;
}
