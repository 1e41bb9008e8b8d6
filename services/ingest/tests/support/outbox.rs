//! An application's database with an outbox, and an ingest that reads it.

use super::{event_count, ingest_on};
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::ROLE_PASSWORD;
use hooks_testkit::process::run;
use hooks_testkit::relay::Relay;
use hooks_testkit::{TIMEOUT, until};
use tokio_postgres::Client;

pub const SOURCES: &str = "
sources:
  shop: {verifier: publish, body_size_limit: 1KiB}
  other: {verifier: publish}
  plain: {verifier: standard_webhooks, secret: whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw}
";

/// An application's database with an installed outbox.
pub async fn application(relay_db: &TestDb) -> TestDb {
    let db = TestDb::empty_on(relay_db.cluster()).await;
    db.execute(
        "alter default privileges revoke execute on functions from public",
        &[],
    )
    .await;

    install(&db).await;
    db.client()
        .await
        .batch_execute("create table orders (id bigserial primary key, item text)")
        .await
        .expect("orders");
    db
}

pub async fn install(db: &TestDb) {
    let create = format!("create role {} login password '{ROLE_PASSWORD}'", mover(db));
    // The role exists if the outbox is installed again.
    let _ = db.client().await.batch_execute(&create).await;

    run(
        "hooksctl",
        &[
            "admin",
            "install-outbox",
            "--database",
            &db.url(),
            "--mover",
            &mover(db),
        ],
        &[],
        b"",
    )
    .await
    .expect_success();
}

/// The role that moves the events of an application. It has no other rights.
pub fn mover(app: &TestDb) -> String {
    format!("mover_{}", app.name())
}

pub fn mover_url(app: &TestDb) -> String {
    app.url_for("ingest").replace("hooks_ingest", &mover(app))
}

pub fn yaml(app: &TestDb) -> String {
    format!(
        "outboxes:\n  app: {{database: '{}', publish: {{shop: [public]}}}}{SOURCES}",
        mover_url(app)
    )
}

/// Ingest, which moves the events of an application.
pub async fn start() -> (Relay, TestDb) {
    start_with(yaml).await
}

pub async fn start_with(yaml: impl Fn(&TestDb) -> String) -> (Relay, TestDb) {
    let relay_db = TestDb::create().await;
    let app = application(&relay_db).await;

    let url = relay_db.url_for("ingest");
    let relay = ingest_on(relay_db, &url, &yaml(&app)).await;
    may_publish(&app, 1).await;
    (relay, app)
}

/// Waits until ingest has written the rights.
pub async fn may_publish(app: &TestDb, sources: i64) {
    until(TIMEOUT, "the rights to publish", async || {
        let count: i64 = app
            .query_one("select count(*) from hooks.publish_sources", &[])
            .await
            .get(0);
        if count == sources { Ok(()) } else { Err(count) }
    })
    .await;
}

pub async fn publish(client: &Client, data: &str) -> String {
    client
        .query_one(&format!("select hooks.publish('shop', 'a', '{data}')"), &[])
        .await
        .expect("published")
        .get(0)
}

pub async fn wait_stored(relay: &Relay, count: i64) {
    until(TIMEOUT, &format!("{count} events"), async || {
        let now = event_count(relay, "shop").await;
        if now == count { Ok(()) } else { Err(now) }
    })
    .await;
}

pub async fn wait_empty(app: &TestDb) {
    until(TIMEOUT, "the outbox to be empty", async || {
        let left: i64 = app
            .query_one("select count(*) from hooks.outbox", &[])
            .await
            .get(0);
        if left == 0 { Ok(()) } else { Err(left) }
    })
    .await;
}

pub async fn wait_reported(relay: &Relay, problem: &str) {
    until(TIMEOUT, problem, async || {
        let all: String = relay
            .db
            .query_one("select concat(array_agg(problem)) from outboxes", &[])
            .await
            .get(0);
        if all.contains(problem) {
            Ok(())
        } else {
            Err(all)
        }
    })
    .await;
}

/// Publishes an event, and changes its row before ingest can see it.
pub async fn publish_changed(app: &TestDb, change: &str) {
    let client = app.client().await;
    client.batch_execute("begin").await.expect("begin");
    let id = publish(&client, "0").await;
    let sql = format!("update hooks.outbox set {change} where event_id = '{id}'; commit");
    client.batch_execute(&sql).await.expect(change);
}

/// The bodies of the stored events in their order.
pub async fn bodies(relay: &Relay) -> Vec<String> {
    let sql =
        "select convert_from(body, 'UTF8') from events where source = 'shop' order by sequence";
    relay
        .db
        .query(sql, &[])
        .await
        .iter()
        .map(|row| row.get(0))
        .collect()
}
