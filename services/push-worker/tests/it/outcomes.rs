//! Conformance: what responses and failed requests lead to (services/push-worker/README.md,
//! "Conformance").

use crate::support::rig::{Delivery, LONG_WAIT, Rig, tester};
use futures_util::future::BoxFuture;
use hooks_inspector_domain::push::subscriptions;
use hooks_push_api::{ErrorKind, RetrySchedule, SubscriptionState};
use hooks_push_worker::attempt::sender::{OutgoingRequest, Response, SendError, Sender};
use hooks_push_worker::dependencies::Dependencies;
use hooks_testkit::receiver::{Certificate, Receiver, Script};
use hooks_testkit::{TIMEOUT, port, until};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc2822;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Whether the delivery is due after the first wait of [`LONG_WAIT`], allowing for jitter and the
/// duration of the test.
fn is_due_by_the_long_wait(row: &Delivery) -> bool {
    (150.0..=331.0).contains(&row.due_in) && row.due_reason == "schedule"
}

#[tokio::test]
async fn other_statuses_are_retried_according_to_the_schedule() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let statuses = [500, 502, 503, 408, 425, 429, 400, 401, 404, 301];
    let mut subscriptions = Vec::new();
    for status in statuses {
        let path = format!("/{status}");
        receiver.respond(&path, Script::status(status));
        subscriptions.push(rig.subscribe(&path, &receiver.url(&path)).await);
    }
    rig.events(1).await;

    let worker = rig.worker(LONG_WAIT).await;

    for subscription in &subscriptions {
        let (id, row) = rig.settled(subscription, "pending", 1).await;
        assert_eq!(row.counts(), ("pending", 1, 1));
        assert!(is_due_by_the_long_wait(&row), "{row:?}");
        assert_eq!(rig.history(&id).await, [(1, "http_error".into(), false)]);
    }
    worker.stop().await;
    assert_eq!(receiver.requests().len(), statuses.len());
}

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
async fn status_410_for_five_events_disables_the_subscription_and_is_reported() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(410));
    let subscription = rig.subscribe("gone", &receiver.url("/")).await;
    rig.events(5).await;

    let worker = rig.worker("").await;
    let given_up = "select count(*) from deliveries where failure = 'gone' and attempts = 1";
    rig.db.wait_for(given_up, "5").await;

    let operator = rig.operator().await;
    until(TIMEOUT, "the subscription to be disabled", async || {
        let seen = subscriptions::show(&operator, &subscription)
            .await
            .expect("there");
        let done = seen.state == SubscriptionState::Disabled
            && seen.state_reason.as_deref() == Some("gone");
        if done { Ok(()) } else { Err(seen) }
    })
    .await;

    let reports = until(TIMEOUT, "two system events", async || {
        let rows = rig
            .db
            .query(
                "select event_type, convert_from(body, 'UTF8') from events
                 where source = 'hooks.system'",
                &[],
            )
            .await;
        let mut reports: Vec<(String, String)> =
            rows.iter().map(|row| (row.get(0), row.get(1))).collect();
        reports.sort();
        if reports.len() == 2 {
            Ok(reports)
        } else {
            Err(reports)
        }
    })
    .await;
    assert_eq!(
        [reports[0].0.as_str(), reports[1].0.as_str()],
        ["delivery.failed", "subscription.disabled"]
    );
    assert!(
        reports
            .iter()
            .all(|(_, body)| body.contains(subscription.as_str()) && !body.contains("whsec_")),
        "{reports:?}"
    );
    let retry = "hooksctl deliveries retry --subscription gone --status 410";
    assert!(reports[1].1.contains(retry), "{reports:?}");

    rig.events(1).await;
    subscriptions::resume(&operator, &tester(), &subscription)
        .await
        .expect("it can be enabled again");
    receiver.respond("/", Script::status(200));
    receiver.wait_for(6, TIMEOUT).await;
    worker.stop().await;
}

#[tokio::test]
async fn retry_after_is_honoured_up_to_a_day() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let date = OffsetDateTime::now_utc() + Duration::from_secs(600);
    let date = date
        .format(&Rfc2822)
        .expect("a date")
        .replace("+0000", "GMT");
    let cases = [
        ("seconds", "120".to_owned(), 115.0..121.0, "retry_after"),
        ("date", date, 570.0..601.0, "retry_after"),
        (
            "absurd",
            "99999999".to_owned(),
            86_390.0..86_401.0,
            "retry_after",
        ),
        ("garbage", "soon".to_owned(), 0.5..5.6, "schedule"),
        ("decimal", "60.5".to_owned(), 30.0..61.0, "retry_after"),
    ];
    let mut all = Vec::new();
    for (name, value, expected, reason) in cases {
        let path = format!("/{name}");
        receiver.respond(&path, Script::status(503).header("Retry-After", value));
        all.push((
            rig.subscribe(name, &receiver.url(&path)).await,
            expected,
            reason,
        ));
    }
    for (name, status, reset_after, expected) in [
        ("discord", 429, "187.6", 150.0..188.0),
        ("unreadable", 429, "soon", 1_840.0..1_877.0),
        ("not-limited", 503, "187.6", 1_840.0..1_877.0),
    ] {
        let path = format!("/{name}");
        let script = Script::status(status).header("Retry-After", "1876");
        receiver.respond(&path, script.header("X-RateLimit-Reset-After", reset_after));
        all.push((
            rig.subscribe(name, &receiver.url(&path)).await,
            expected,
            "retry_after",
        ));
    }
    rig.events(1).await;

    let worker = rig.worker("").await;

    for (subscription, expected, reason) in all {
        let (_, row) = rig.settled(&subscription, "pending", 1).await;
        assert!(
            expected.contains(&row.due_in) && row.due_reason == reason,
            "{expected:?}: {row:?}"
        );
    }
    worker.stop().await;
}

#[tokio::test]
async fn redirects_are_not_followed() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    for status in [301, 302, 303, 307, 308] {
        let path = format!("/{status}");
        receiver.respond(
            &path,
            Script::status(status).header("Location", receiver.url("/good")),
        );
        rig.subscribe(&path, &receiver.url(&path)).await;
    }
    rig.events(1).await;

    let worker = rig.worker(LONG_WAIT).await;
    receiver.wait_for(5, TIMEOUT).await;
    until(TIMEOUT, "five rescheduled", async || {
        rig.count("pending").await == 5
    })
    .await;
    worker.stop().await;

    assert!(receiver.requests_to("/good").is_empty());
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
