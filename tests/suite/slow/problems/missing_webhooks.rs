//! The warning that webhooks may be missing. `database/failover.rs` has the promotion.

use crate::support::{post_with_key, shop_relay, store_event, with_sources};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::process::Signal;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::{ADMIN, Program, Relay};

const CAUSES: &str = "select coalesce(string_agg(cause, ','), '') from missing_periods";

/// Starts a relay, cuts it off from its database, and sends a webhook that gets a 503.
async fn relay_in_outage(hold_for: &str) -> (Relay, Proxy) {
    let sources = with_sources("  shop: {verifier: generic_api_key, secret: KEY}");
    let yaml = format!("ingest: {{commit_deadline: 1s, hold_for: {hold_for}}}\n{sources}");
    let db = TestDb::create().await;
    let link = Proxy::to_database(&db.url()).await;
    let relay = Relay::builder(&yaml)
        .with_admin()
        .database_via(db, |url| link.url(url))
        .start(&[Program::Ingest])
        .await;
    relay
        .db
        .wait_for("select count(*) from service_instances", "1")
        .await;

    link.refuse().await;
    link.cut().await;
    assert_eq!(post_with_key(&relay, "shop", &[], b"{}").await.status, 503);
    (relay, link)
}

/// Does what maintenance does after a long outage.
async fn forget_processes(db: &TestDb) {
    db.execute(
        "update service_instances set seen_at = now() - interval '6 minutes'",
        &[],
    )
    .await;
    db.execute("delete from service_instances", &[]).await;
}

async fn age_periods(db: &TestDb, by: &str) {
    let sql = format!("update missing_periods set listed_from = listed_from - interval '{by}'");
    db.execute(&sql, &[]).await;
}

/// Writes the first heartbeat of an ingest process, which is named by its `version`.
async fn start_process(db: &TestDb, name: &str) {
    let sql =
        "insert into service_instances (id, service, version, config_hash, started_at, seen_at)
        values (gen_random_uuid(), 'ingest', $1, '', now(), now())";
    db.execute(sql, &[&name]).await;
}

/// Lets a minute pass without a heartbeat.
async fn pass_a_minute(db: &TestDb) {
    let processes = "update service_instances
        set started_at = started_at - interval '1 minute', seen_at = seen_at - interval '1 minute'";
    let periods = "update missing_periods
        set since = since - interval '1 minute', until = until - interval '1 minute'";
    db.execute(processes, &[]).await;
    db.execute(periods, &[]).await;
    age_periods(db, "1 minute").await;
}

#[tokio::test]
async fn period_of_a_vanished_ingest_lasts_until_it_is_replaced() {
    let db = TestDb::create().await;
    start_process(&db, "survivor").await;
    start_process(&db, "cut off").await;
    pass_a_minute(&db).await;

    let heartbeat = "update service_instances set seen_at = now() where version = 'survivor'";
    db.execute(heartbeat, &[]).await;
    let is_open = "select until is null from missing_periods";
    db.wait_for(is_open, "true").await;

    start_process(&db, "replacement").await;
    db.wait_for(is_open, "false").await;
}

#[tokio::test]
async fn ingest_that_keeps_crashing_alerts_once() {
    let mut relay = shop_relay().start(&[]).await;
    for _ in 0..4 {
        start_process(&relay.db, "crashing").await;
        pass_a_minute(&relay.db).await;
    }
    let listed = "select count(*) from listed_missing_periods";
    relay.db.wait_for(listed, "3").await;

    relay.start(&[Program::Inspector]).await;
    relay.db.evaluate_alerts(2).await;
    let alerts = "select count(*) from events
        where encode(body, 'escape') like '%An ingest process vanished%'";
    relay.db.wait_for(alerts, "1").await;
}

#[tokio::test]
async fn only_ingest_that_is_killed_in_an_outage_is_reported_for_a_day() {
    let (mut relay, link) = relay_in_outage("1h").await;
    relay.ingest().signal(Signal::Kill);
    relay.ingest().wait_exit(TIMEOUT).await;
    let age = "update service_instances set seen_at = now() - interval '1 minute'";
    relay.db.execute(age, &[]).await;

    link.pass().await;
    relay.start(&[Program::Ingest, Program::Inspector]).await;
    relay.db.wait_for(CAUSES, "vanished").await;

    age_periods(&relay.db, "30 seconds").await;
    let problems = relay.get(ADMIN, "/api/problems").await.text();
    assert!(
        problems.contains("An ingest process vanished"),
        "{problems}"
    );

    age_periods(&relay.db, "1 day").await;
    let problems = relay.get(ADMIN, "/api/problems").await.text();
    assert!(!problems.contains("webhooks_missing"), "{problems}");
}

#[tokio::test]
async fn ingest_that_survives_a_long_outage_is_not_reported() {
    let (relay, link) = relay_in_outage("1h").await;
    forget_processes(&relay.db).await;
    relay.db.wait_for(CAUSES, "vanished").await;

    link.pass().await;
    let reports = "select count(*) from events where event_type = 'ingest.recovered'";
    relay.db.wait_for(reports, "1").await;
    relay.db.wait_for(CAUSES, "").await;
}

#[tokio::test]
async fn webhook_that_was_not_held_is_reported() {
    let (relay, link) = relay_in_outage("off").await;
    link.pass().await;
    relay.db.wait_for(CAUSES, "dropped").await;
}

#[tokio::test]
async fn clean_stop_is_not_reported() {
    let relay = shop_relay().start(&[Program::Ingest]).await;
    store_event(&relay, "shop", &[], b"{}").await;

    relay.ingest().signal(Signal::Term);
    relay.ingest().wait_exit(TIMEOUT).await;
    forget_processes(&relay.db).await;
    start_process(&relay.db, "restarted").await;
    relay.db.wait_for(CAUSES, "").await;
}

#[tokio::test]
async fn restore_is_recorded_once_although_heartbeats_race_with_raising_the_heads() {
    let db = TestDb::create().await;
    let restore = "delete from missing_periods; refresh materialized view database_identity";
    // This fires the same trigger as a heartbeat.
    let heartbeat = "delete from service_instances where false";
    let ingest = db.client().await;

    for round in 0..40 {
        ingest.batch_execute(restore).await.expect(restore);

        // A new connection has to plan each step, which leaves time between the steps.
        let other = db.client().await;
        let raise = format!("select pg_sleep({round} / 5000.0), raise_heads()");
        tokio::try_join!(other.batch_execute(heartbeat), ingest.batch_execute(&raise))
            .expect("both statements");

        let causes = "select string_agg(cause, ' ') from missing_periods";
        let causes: String = db.query_one(causes, &[]).await.get(0);
        assert_eq!(causes, "restore", "round {round}");
    }
}
