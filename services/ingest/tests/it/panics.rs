//! Only a panic of the writers stops ingest. The push-worker's tests cover the exit that follows.

use crate::support::{SECRET, SOURCES, hub, post};
use futures_util::FutureExt as _;
use hooks_core::config::{self, Service};
use hooks_core::service::{Addresses, RunningService as _};
use hooks_ingest::app::{self, Running};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::exchange;
use hooks_testkit::{TIMEOUT, panics, sign, until};
use tokio::time::timeout;

async fn start(db: &TestDb) -> Running {
    let file = ConfigFile::write(&format!("database_url: {}{SOURCES}", db.url_for("ingest")));
    let config = config::load(&file.path(), Service::Ingest).expect("valid");
    let ingest = app::start(config, &Addresses::free())
        .await
        .expect("started");

    until(TIMEOUT, "readiness", async || {
        ingest.runtime.readiness.is_ready()
    })
    .await;
    ingest
}

async fn send_webhook(ingest: &Running) -> u16 {
    let request = post("hub", &hub("one", b"{}"), b"{}");
    exchange(ingest.runtime.address, &request).await.status
}

#[tokio::test]
async fn side_task_restarts_with_its_queue_and_ingest_keeps_running() {
    let db = TestDb::create().await;
    let ingest = start(&db).await;
    panics::in_this_test("hooks_ingest::side_tasks::handshakes");

    let body = br#"{"challenge":"x","type":"url_verification"}"#;
    let handshake = post("chat", &sign::slack(SECRET, sign::now(), body), body);
    for _ in 0..2 {
        exchange(ingest.runtime.address, &handshake).await;
    }

    // The panic loses the record of the first handshake.
    db.wait_for("select count(*) from handshakes", "1").await;
    assert_eq!(send_webhook(&ingest).await, 200);
    db.wait_for("select count(*) from events", "1").await;
    assert_eq!(ingest.runtime.essential.ended().now_or_never(), None);
    ingest.stop().await;
}

#[tokio::test]
async fn panic_of_the_writers_accepts_nothing_and_stops_ingest() {
    let db = TestDb::create().await;
    let ingest = start(&db).await;
    db.execute("alter table events add check (source <> 'hub')", &[])
        .await;
    panics::in_this_test("hooks_ingest::writer::batch_writer");

    assert_eq!(send_webhook(&ingest).await, 503);

    let ended = timeout(TIMEOUT, ingest.runtime.essential.ended()).await;
    assert_eq!(ended, Ok("writers"));
    timeout(TIMEOUT, ingest.stop()).await.expect("stopped");
}
