//! SIGHUP and SIGTERM.

use crate::stage::{FEEDS, SOURCES, Stage, TIMEOUT, hub, plain, post, round_trip};
use hooks_testkit::db::TestDb;
use hooks_testkit::gate::Gate;
use hooks_testkit::http::{RawConnection, exchange, get};
use hooks_testkit::load::Load;
use hooks_testkit::process::Signal;
use hooks_testkit::proxy::{At, Proxy};
use hooks_testkit::until;
use std::time::{Duration, Instant};

#[tokio::test]
async fn sighup_applies_changed_sources_and_keeps_connections() {
    let stage = Stage::start().await;
    let mut connection = RawConnection::connect(stage.address).await;
    let fresh = |id: &str| post("fresh", &hub(id, b"1"), b"1");
    assert_eq!(round_trip(&mut connection, &fresh("d")).await.status, 404);
    // The body of a request to an unknown source is not read, so the connection closes.
    let mut connection = RawConnection::connect(stage.address).await;
    assert_eq!(
        round_trip(&mut connection, &post("plain", &plain("m", b"1"), b"1"))
            .await
            .status,
        202
    );
    let with_fresh = format!(
        "{}
  fresh: {{verifier: github, secret: s3cret-of-the-tests, dedupe_window: off}}",
        SOURCES.replace(
            "  chat: {verifier: slack, secret: s3cret-of-the-tests}\n",
            ""
        )
    );
    stage.config.rewrite(&with_fresh);
    stage.service.signal(Signal::Hup);
    stage
        .service
        .wait_log("configuration read again", TIMEOUT)
        .await;
    assert_eq!(round_trip(&mut connection, &fresh("d")).await.status, 200);
    let gone = exchange(stage.address, &post("chat", &vec![], b"{}")).await;
    assert_eq!(gone.status, 404);
    let head = stage
        .db
        .query("select from source_heads where source = 'fresh'", &[])
        .await;
    assert_eq!(head.len(), 1);
    // `hooksctl doctor` compares this hash.
    let hash = hex::encode(&<sha2::Sha256 as sha2::Digest>::digest(with_fresh.as_bytes())[..8]);
    until(
        TIMEOUT,
        "the instance to report the new configuration's hash",
        async || {
            let rows = stage
                .db
                .query("select config_hash from service_instances", &[])
                .await;
            let hashes: Vec<String> = rows.iter().map(|row| row.get(0)).collect();
            if hashes == [hash.clone()] {
                Ok(())
            } else {
                Err(hashes)
            }
        },
    )
    .await;
}

#[tokio::test]
async fn invalid_configuration_is_logged_and_ignored_on_sighup() {
    let stage = Stage::start().await;
    for (yaml, expected) in [
        ("sources: [", "not valid YAML"),
        (
            "sources:\n  plain: {verifier: nonsense, secret: x}\n",
            "nonsense",
        ),
        (
            "sources:\n  plain: {verifier: github, secret: ''}\n",
            "sources.plain.secret",
        ),
    ] {
        stage.config.rewrite(yaml);
        stage.service.signal(Signal::Hup);
        let line = stage.service.wait_log(expected, TIMEOUT).await;
        assert!(
            line.contains("the changed configuration is not used"),
            "{line}"
        );
    }
    assert_eq!(stage.post("hub", &hub("d", b"1"), b"1").await.status, 200);
    stage.service.wait_ready(TIMEOUT).await;
}

#[tokio::test]
async fn sigterm_under_load_completes_open_requests_and_exits_0() {
    let stage = Stage::start().await;
    let load = Load::start(&[stage.address], 16, &FEEDS);
    load.wait_accepted(200).await;
    let start = Instant::now();
    stage.service.signal(Signal::Term);
    let status = stage.service.wait_exit(TIMEOUT).await;
    assert_eq!(status.code(), Some(0));
    let alive = stage.db.query("select from service_instances", &[]).await;
    assert_eq!(
        alive.len(),
        0,
        "a stopped service must not look like one that has crashed"
    );
    // A busy connection must close between two requests, not when the drain times out.
    assert!(
        start.elapsed() < Duration::from_secs(10),
        "{:?}",
        start.elapsed()
    );
    assert!(stage.finish_load(load).await >= 200);
}

#[tokio::test]
async fn sigterm_waits_for_a_running_commit_and_accepts_no_new_connections() {
    let db = TestDb::create().await;
    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let through = proxy.url(&url);
    let stage = Stage::on(db, &through, SOURCES).await;
    let gate = Gate::closed();
    let trip = proxy.hold_when(At::commit(), gate.clone());
    let mut connection = RawConnection::connect(stage.address).await;
    connection
        .send(&post("plain", &plain("m", b"1"), b"1"))
        .await
        .expect("send");
    trip.wait(TIMEOUT).await;
    let admin = stage.service.admin().await;
    stage.service.signal(Signal::Term);
    until(TIMEOUT, "the port to be closed", async || {
        RawConnection::try_connect(stage.address).await.is_err()
    })
    .await;
    let ready = get(admin, "/readyz", &[]).await;
    assert_eq!(ready.status, 503);
    assert!(ready.text().contains("stopping"), "{}", ready.text());
    assert_eq!(stage.service.try_status(), None);
    gate.open();
    assert_eq!(connection.recv().await.expect("a response").status, 202);
    assert_eq!(stage.service.wait_exit(TIMEOUT).await.code(), Some(0));
    assert_eq!(stage.count("plain").await, 1);
}

#[tokio::test]
async fn idle_connections_do_not_delay_shutdown() {
    let stage = Stage::start().await;
    let mut used = RawConnection::connect(stage.address).await;
    assert_eq!(
        round_trip(&mut used, &post("plain", &plain("m", b"1"), b"1"))
            .await
            .status,
        202
    );
    let mut fresh = RawConnection::connect(stage.address).await;
    // A response on a later connection proves that the previous one was accepted.
    assert_eq!(get(stage.address, "/healthz", &[]).await.status, 200);
    let start = Instant::now();
    stage.service.signal(Signal::Term);
    assert_eq!(stage.service.wait_exit(TIMEOUT).await.code(), Some(0));
    assert!(
        start.elapsed() < Duration::from_secs(10),
        "{:?}",
        start.elapsed()
    );
    assert!(used.closed_within(TIMEOUT).await && fresh.closed_within(TIMEOUT).await);
}
