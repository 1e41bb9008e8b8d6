//! Startup problems: the service either exits immediately with a clear error, or waits and reports
//! the reason.

use crate::support::{SOURCES, launch, plain, post, start_ingest};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{exchange, get};
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};
use hooks_testkit::{TIMEOUT, until};

#[tokio::test]
async fn service_waits_for_a_database_that_is_down() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let config = ConfigFile::write(&format!("ingest: {{commit_deadline: 500ms}}{SOURCES}"));
    cluster.stop(StopMode::Fast).await;

    let service = launch(&config, &db.url_for("ingest")).start();
    service
        .wait_not_ready("database: cannot connect", TIMEOUT)
        .await;

    let address = service.address().await;
    let bytes = post("plain", &plain("m", b"1"), b"1");
    assert_eq!(exchange(address, &bytes).await.status, 503);
    assert_eq!(get(address, "/healthz", &[]).await.status, 200);
    service.wait_log("not ready", TIMEOUT).await;

    cluster.start_again().await;
    service.wait_ready(TIMEOUT).await;
    // It was held, so the retry is a duplicate.
    until(TIMEOUT, "the retry to be accepted", async || {
        exchange(address, &bytes).await.status == 200
    })
    .await;
}

#[tokio::test]
async fn wrong_password_is_reported_but_not_shown() {
    let db = TestDb::create().await;
    let config = ConfigFile::write(SOURCES);

    let service = launch(
        &config,
        &db.url_for("ingest")
            .replace(hooks_testkit::pg::ROLE_PASSWORD, "hunter2"),
    )
    .start();

    service
        .wait_not_ready("password authentication failed", TIMEOUT)
        .await;
    assert!(!service.logs().contains("hunter2"), "{}", service.logs());
}

#[tokio::test]
async fn wrong_schema_version_is_reported_with_a_fix() {
    let cluster = Cluster::shared().await;
    let empty = TestDb::empty_on(&cluster).await;
    let config = ConfigFile::write(SOURCES);
    let service = launch(&config, &empty.url()).start();
    service
        .wait_not_ready("run `hooksctl migrate`", TIMEOUT)
        .await;

    let relay = start_ingest().await;
    let versions = async |sql: &str| {
        relay.db.execute(sql, &[]).await;
    };

    versions("insert into schema_versions (version, oldest_build) values (9001, 9000)").await;
    relay
        .ingest()
        .wait_not_ready("start a newer build", TIMEOUT)
        .await;

    versions("delete from schema_versions where version > 9000").await;
    relay.ingest().wait_ready(TIMEOUT).await;

    versions("insert into schema_versions (version, oldest_build) values (9001, 1)").await;
    relay.ingest().wait_ready(TIMEOUT).await;

    versions("delete from schema_versions where version > 101").await;
    relay
        .ingest()
        .wait_not_ready("run `hooksctl migrate`", TIMEOUT)
        .await;
}

#[tokio::test]
async fn not_ready_if_tomorrows_partition_cannot_be_created() {
    let db = TestDb::create().await;
    let tomorrow = "to_char((now() at time zone 'UTC') + interval '1 day', 'YYYYMMDD')";
    let name: String = db
        .query_one(&format!("select 'events_' || {tomorrow}"), &[])
        .await
        .get(0);
    db.execute(&format!("drop table {name}"), &[]).await;
    db.execute(
        "revoke execute on function ensure_events_partition from hooks_ingest",
        &[],
    )
    .await;

    let config = ConfigFile::write(SOURCES);
    let service = launch(&config, &db.url_for("ingest")).start();
    service
        .wait_not_ready(
            "is missing and cannot be created: permission denied",
            TIMEOUT,
        )
        .await;

    let address = service.address().await;
    let response = exchange(address, &post("plain", &plain("m", b"1"), b"1")).await;
    assert_eq!(response.status, 202);

    db.execute(
        "grant execute on function ensure_events_partition to hooks_ingest",
        &[],
    )
    .await;
    service.wait_ready(TIMEOUT).await;
}
