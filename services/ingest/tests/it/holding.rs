//! After its 503, a webhook stays in memory and is stored when the database returns.

use crate::support::holding::{Outage, counts, ids, report};
use crate::support::{SECRET, hub, plain, post, wait_for_body_bytes, wait_for_metric};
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
use hooks_testkit::sign::STANDARD_WEBHOOKS_SECRET;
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
