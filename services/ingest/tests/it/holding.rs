//! After its 503, a webhook stays in memory and is stored when the database returns.

use crate::support::holding::{Outage, counts, ids, report};
use crate::support::{
    SECRET, bare, event_count, hub, plain, post, wait_for_body_bytes, wait_for_metric,
};
use futures_util::future::join_all;
use hooks_core::Clock;
use hooks_core::config::Service;
use hooks_core::service::Addresses;
use hooks_ingest::dependencies::Dependencies;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawConnection, exchange, get};
use hooks_testkit::process::Signal;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::Program;
use hooks_testkit::sign::{self, Headers, STANDARD_WEBHOOKS_SECRET};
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
async fn every_webhook_is_held_except_interactions() {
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
        ("no-id", sign::slack(SECRET, sign::now(), b"once"), b"once"),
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
async fn webhooks_are_held_for_days_by_default() {
    let db = TestDb::create().await;
    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let file = ConfigFile::write(&format!(
        "database_url: {}
ingest: {{commit_deadline: 1s}}
sources:
  lab: {{verifier: gitlab_signing_token, secret: {STANDARD_WEBHOOKS_SECRET}}}
  hub: {{verifier: github, secret: {SECRET}}}",
        proxy.url(&url)
    ));
    let config = hooks_core::config::load(&file.path(), Service::Ingest).expect("valid");
    let (clock, hand) = Clock::fixed(time::OffsetDateTime::now_utc());
    let dependencies = Dependencies {
        clock,
        ..Dependencies::default()
    };
    let ingest = hooks_ingest::app::build(config, &Addresses::free(), dependencies)
        .await
        .expect("started");
    until(TIMEOUT, "ingest to be ready", async || {
        get(ingest.runtime.admin_address, "/readyz", &[])
            .await
            .status
            == 200
    })
    .await;

    proxy.refuse().await;
    proxy.cut().await;
    for (source, headers) in [("lab", plain("push", b"{}")), ("hub", hub("push", b"{}"))] {
        let response = exchange(ingest.runtime.address, &post(source, &headers, b"{}")).await;
        assert_eq!(response.status, 503);
    }
    hand.set(hand.get() + time::Duration::days(5));
    proxy.pass().await;

    assert_eq!(counts(&report(&db).await), [2, 0, 0].map(Some));
    assert_eq!(ids(&db, "lab").await, ["push"]);
    assert_eq!(ids(&db, "hub").await, ["push"]);
}

/// The second retry still waits for its response when the database returns.
#[tokio::test]
async fn fresh_retry_replaces_its_held_copy_but_an_older_request_does_not() {
    let outage = Outage::prepare("").await;
    let now = sign::now();
    let signed = |id, at| sign::standard_webhooks(STANDARD_WEBHOOKS_SECRET, id, at, b"{}");

    outage.begin().await;
    for (id, age) in [("a", 200), ("b", 200), ("a", 100), ("a", 150)] {
        outage.reject("plain", &signed(id, now - age), b"{}").await;
    }
    outage.wait_for_held(2).await;

    // The gauge is updated only when a request is counted.
    let admin = outage.relay.ingest().admin().await;
    let memory_in_use = async || {
        outage.relay.post("nobody", &[], b"").await;
        let metrics = get(admin, "/metrics", &[]).await.text();
        let is_gauge = |line: &&str| line.starts_with("hooks_ingest_budget_used_bytes ");
        metrics.lines().find(is_gauge).map(str::to_owned)
    };
    let before = memory_in_use().await;

    let padding = vec![("X-Padding".into(), "makes the retry larger".into())];
    let retry = post("plain", &[signed("b", now), padding].concat(), b"{}");
    let mut waiting = RawConnection::connect(outage.relay.address(Program::Ingest)).await;
    waiting.send(&retry).await.expect("send");
    until(TIMEOUT, "the retry to arrive", async || {
        memory_in_use().await != before
    })
    .await;

    assert_eq!(counts(&outage.end().await), [2, 0, 0].map(Some));
    let ages = format!(
        "select string_agg(provider_id || ' '
            || ({now} - extract(epoch from provider_timestamp)::bigint), ', ' order by sequence)
        from events where source = 'plain'"
    );
    outage.relay.db.wait_for(&ages, "a 100, b 0").await;
}

#[tokio::test]
async fn webhooks_whose_provider_retries_are_dropped_first() {
    let outage = Outage::prepare("byte_budget: 1MiB").await;
    outage.begin().await;

    // Three of these fit into half of the budget.
    let body = |id: &str| format!(r#"{{"id":"{id}","text":"{}"}}"#, "x".repeat(150_000));
    let reject = async |source: &str, id: &str| {
        let body = body(id).into_bytes();
        let headers = match source {
            "pay" => sign::stripe(SECRET, sign::now(), &body),
            _ => plain(id, &body),
        };
        outage.reject(source, &headers, &body).await;
    };

    // Stripe retries, GitLab doesn't, and nothing is known about the sender of `plain`.
    for (source, id) in [("pay", "p"), ("plain", "u"), ("lab", "1"), ("lab", "2")] {
        reject(source, id).await;
    }
    outage.wait_for_outcome("no_capacity", 1).await;

    // This one can never fit, so it costs no other webhook.
    let huge = vec![b'x'; 530_000];
    outage.reject("lab", &plain("huge", &huge), &huge).await;
    outage.wait_for_outcome("no_capacity", 2).await;

    assert_eq!(counts(&outage.end().await), [3, 2, 0].map(Some));
    assert_eq!(ids(&outage.relay.db, "lab").await, ["1", "2"]);
    assert_eq!(ids(&outage.relay.db, "plain").await, ["u"]);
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
