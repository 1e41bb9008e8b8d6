//! After its 503, a webhook stays in memory and is stored when the database returns.

use crate::support::holding::{Outage, counts, ids, report};
use crate::support::{SECRET, bare, event_count, hub, post, wait_for_body_bytes, wait_for_metric};
use futures_util::future::join_all;
use hooks_testkit::http::RawConnection;
use hooks_testkit::process::Signal;
use hooks_testkit::relay::Program;
use hooks_testkit::sign::{self, Headers};
use hooks_testkit::{TIMEOUT, until};

#[tokio::test]
async fn held_webhooks_are_stored_once_and_before_newer_ones() {
    let outage = Outage::prepare("").await;
    let relay = &outage.relay;

    outage.begin().await;
    for id in ["first", "second", "first"] {
        outage.reject_github("hub", id).await;
    }

    let mut impatient = RawConnection::connect(relay.address(Program::Ingest)).await;
    impatient
        .send(&post("hub", &hub("hung-up", b"x"), b"x"))
        .await
        .expect("send");
    drop(impatient);
    outage.wait_for_held(3).await;

    let outage_end: time::OffsetDateTime = relay.db.query_one("select now()", &[]).await.get(0);
    outage.proxy.pass().await;

    assert_eq!(outage.accept_github("newer").await, 4);
    assert_eq!(
        outage.accept_github("second").await,
        2,
        "a retry is a duplicate"
    );
    assert_eq!(
        ids(&relay.db, "hub").await,
        ["first", "second", "hung-up", "newer"]
    );
    let backdated_events = relay
        .db
        .query("select from events where received_at < $1", &[&outage_end])
        .await;
    assert!(backdated_events.is_empty());

    let report = report(&relay.db).await;
    assert!(
        matches!(counts(&report), [Some(3..), Some(0), Some(0)]),
        "{report}"
    );
    let text = report["text"].as_str().expect("a text");
    assert!(
        text.contains("the database is unreachable")
            && text.contains("This process lost no webhook.")
            && !text.contains("may have"),
        "{text}"
    );

    outage.wait_for_held(0).await;
    wait_for_metric(relay, "hooks_ingest_outage_seconds", 0.0).await;
    wait_for_body_bytes(relay, 0).await;
}

#[tokio::test]
async fn interactions_and_requests_that_are_retried_with_a_new_signature_are_not_held() {
    let outage = Outage::prepare("").await;
    outage.begin().await;
    let with_key = [bare(b"keyed"), vec![("Idempotency-Key".into(), "k".into())]].concat();
    let slack_event = br#"{"event_id":"Ev1"}"#;
    let slash_command = b"command=%2Fdeploy";
    let requests: [(&str, Headers, &[u8]); 9] = [
        ("bare", with_key, b"keyed"),
        ("unique", bare(b"unique"), b"unique"),
        (
            "chat",
            sign::slack(SECRET, sign::now(), slack_event),
            slack_event,
        ),
        ("bare", bare(b"anonymous"), b"anonymous"),
        (
            "chat",
            sign::slack(SECRET, sign::now(), slash_command),
            slash_command,
        ),
        (
            "chat-no-window",
            sign::slack(SECRET, sign::now(), slash_command),
            slash_command,
        ),
        (
            "no-retries",
            sign::slack(SECRET, sign::now(), b"once"),
            b"once",
        ),
        ("command", hub("c", b"c"), b"c"),
        ("no-window", hub("n", b"n"), b"n"),
    ];

    join_all(
        requests
            .iter()
            .map(|(source, headers, body)| outage.reject(source, headers, body)),
    )
    .await;

    outage.wait_for_outcome("not_held", 3).await;
    let report = outage.end().await;
    assert_eq!(counts(&report), [6, 0, 3].map(Some));

    let stored = outage
        .relay
        .db
        .query(
            "select body from events where source <> 'hooks.system' order by body",
            &[],
        )
        .await;
    assert_eq!(
        stored.iter().map(|row| row.get(0)).collect::<Vec<&[u8]>>(),
        [
            &b"anonymous"[..],
            b"keyed",
            b"n",
            b"once",
            b"unique",
            slack_event
        ]
    );

    let text = report["text"].as_str().expect("a text");
    for part in [
        "could not hold 3",
        "chat (1), chat-no-window (1), command (1) between 20",
        "delivery log",
    ] {
        assert!(text.contains(part), "{text}");
    }
}

#[tokio::test]
async fn webhook_is_dropped_after_hold_for() {
    let outage = Outage::prepare("hold_for: 2s").await;

    outage.begin().await;
    outage.reject_github("hub", "expired").await;
    outage.wait_for_outcome("expired", 1).await;
    wait_for_body_bytes(&outage.relay, 0).await;

    assert_eq!(counts(&outage.end().await), [0, 1, 0].map(Some));
    assert_eq!(event_count(&outage.relay, "hub").await, 0);
}

#[tokio::test]
async fn held_webhooks_are_stored_if_the_database_returns_after_sigterm() {
    let outage = Outage::prepare("").await;
    let db = &outage.relay.db;
    let service = outage.relay.ingest();

    outage.begin().await;
    outage.reject_github("hub", "held").await;

    service.signal(Signal::Term);
    until(TIMEOUT, "the port to close", async || {
        tokio::net::TcpStream::connect(outage.relay.address(Program::Ingest))
            .await
            .is_err()
    })
    .await;

    assert_eq!(counts(&outage.end().await), [1, 0, 0].map(Some));
    assert!(service.wait_exit(TIMEOUT).await.success());
    assert_eq!(ids(db, "hub").await, ["held"]);
}
