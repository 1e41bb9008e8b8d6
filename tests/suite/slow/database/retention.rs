//! Retention and compaction beside running services.

use crate::support::{PUSHING, store_event, whole_relay, with_sources};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::http::{exchange, request};
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::process::{Output, Signal, run};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use time::{Duration, OffsetDateTime};

const DOOR: &str = "  door: {verifier: generic_api_key, secret: KEY, dedupe_window: 72h}";

/// A `hooks.yaml` in which all data has this retention.
fn keeping(retention: &str) -> String {
    format!(
        "retention: {retention}\ninspector: {{audit_retention: {retention}}}\n{}",
        with_sources(DOOR)
    )
}

async fn store_old(db: &TestDb, source: &str, copies: i64) {
    let received_at = Some(OffsetDateTime::now_utc() - Duration::days(10));
    let event = NewEvent {
        received_at,
        ..NewEvent::of(source)
    };
    db.append_copies(&event, copies).await;
}

async fn maintain(relay: &Relay, flag: &str, file: &ConfigFile) -> Output {
    let path = file.path().display().to_string();
    let url = relay.db.url_for("maintenance");
    let env = [("HOOKS_MAINTENANCE_DATABASE_URL", url.as_str())];
    run("hooks-push-worker", &[flag, "--config", &path], &env, b"")
        .await
        .expect_success()
}

/// A relay that keeps everything, with three old rows: two events and one in the audit log.
async fn relay_with_old_rows() -> Relay {
    let relay = Relay::builder(&keeping("forever"))
        .with_admin()
        .start(&PUSHING)
        .await;
    relay
        .db
        .wait_for("select count(*) from retention_settings", "4")
        .await;

    store_old(&relay.db, "door", 1).await;
    store_old(&relay.db, "hooks.system", 1).await;
    let audit =
        "insert into audit (at, actor, action, subject) values ('2000-01-01', 'a', 'b', 'c')";
    relay.db.execute(audit, &[]).await;
    relay
}

async fn old_rows(relay: &Relay) -> usize {
    let rows = "select from events where received_at < now() - interval '1 day'
        union all select from audit where at < now() - interval '1 day'";
    relay.db.query(rows, &[]).await.len()
}

#[tokio::test]
async fn stale_file_deletes_nothing_until_the_services_agree() {
    let relay = relay_with_old_rows().await;
    let short = ConfigFile::write(&keeping("60s"));
    let conflict = "the retention of door is 60s instead of forever";

    let path = short.path().display().to_string();
    let doctor = relay
        .try_ctl_on_database(&["doctor", "--json", "--config", &path])
        .await;
    assert!(doctor.stdout.contains(conflict), "{doctor:?}");

    let output = maintain(&relay, "--maintain-once", &short).await;
    assert!(output.stderr.contains(conflict), "{output:?}");
    assert_eq!(old_rows(&relay).await, 3);
    let doctor = relay.try_ctl_on_database(&["doctor", "--json"]).await;
    assert!(doctor.stdout.contains(conflict), "{doctor:?}");

    relay.config.rewrite(&keeping("60s"));
    for service in relay.services() {
        service.signal(Signal::Hup);
    }
    let kept_forever = "select count(*) from (select retention from sources
        union all select retention from retention_settings where name <> 'push.backlog_limit'
        ) recorded where retention is null";
    relay.db.wait_for(kept_forever, "0").await;

    let long = ConfigFile::write(&keeping("forever"));
    maintain(&relay, "--maintain-once", &long).await;
    assert_eq!(old_rows(&relay).await, 3);

    until(TIMEOUT, "a complete run without a conflict", async || {
        maintain(&relay, "--maintain-once", &short).await;
        let doctor = relay.try_ctl_on_database(&["doctor", "--json"]).await;
        old_rows(&relay).await == 0 && !doctor.stdout.contains("disagrees")
    })
    .await;
}

#[tokio::test]
async fn retention_can_be_shortened_without_the_services() {
    let relay = relay_with_old_rows().await;
    relay.stop().await;

    let short = ConfigFile::write(&keeping("60s"));
    maintain(&relay, "--force-retention", &short).await;

    assert_eq!(old_rows(&relay).await, 0);
}

#[tokio::test]
async fn lock_on_a_past_day_delays_neither_ingest_nor_push() {
    let relay = whole_relay(&format!("{DOOR}\n  own: {{verifier: publish}}")).await;
    let token = "hk_publisher_of_the_tests_0000000000000000000";
    relay.db.add_token(token, "publish", &["own"]).await;

    // The sources have been quiet since that day.
    store_old(&relay.db, "door", 1).await;
    store_old(&relay.db, "own", 1).await;
    relay.add_subscription("door", "plain", &[]).await;
    relay
        .add_subscription("door", "filtered", &["--where", "id=1"])
        .await;
    relay
        .add_subscription("door", "keyed", &["--ordering-key", "id"])
        .await;

    let name = "select tableoid::regclass::text from events where source = 'door'";
    let partition: String = relay.db.query_one(name, &[]).await.get(0);
    let vacuum = relay.db.client().await;
    let lock = format!("begin; lock table {partition} in access exclusive mode");
    vacuum.batch_execute(&lock).await.expect("the lock");

    let json = [("Content-Type", "application/json")];
    store_event(&relay, "door", &json, br#"{"id": 1}"#).await;
    relay.receiver.wait_for(3, TIMEOUT).await;

    let authorization = format!("Bearer {token}");
    let event = br#"{"type": "paid", "key": "twice", "data": {}}"#;
    let publish = request(
        "POST",
        "/publish/own",
        &[("Authorization", &authorization)],
        event,
    );
    for _ in 0..2 {
        let response = exchange(relay.address(Program::Ingest), &publish).await;
        assert_eq!(response.status, 200, "{}", response.text());
    }
}

#[tokio::test]
async fn day_is_not_compacted_while_a_subscription_sends_its_events() {
    let cluster = Cluster::start(ClusterOptions::default().with("autovacuum", "off")).await;
    let sources = format!("{DOOR}\n  brief: {{verifier: publish, retention: 1d}}");
    let relay = Relay::builder(&with_sources(&sources))
        .database(TestDb::on(&cluster).await)
        .with_admin()
        .start(&[Program::Ingest, Program::Inspector])
        .await;
    relay.add_subscription("door", "app", &[]).await;
    store_old(&relay.db, "door", 1).await;
    store_old(&relay.db, "brief", 6000).await;

    let output = maintain(&relay, "--maintain-once", &relay.config).await;

    assert!(
        output.stdout.contains("1 partitions to compact"),
        "{output:?}"
    );

    relay.ctl(&["subscriptions", "pause", "app"]).await;
    until(TIMEOUT, "the compaction", async || {
        // On a busy machine, it can reach its time limit.
        relay
            .db
            .execute("update partition_usage set timed_out_at = null", &[])
            .await;
        let output = maintain(&relay, "--maintain-once", &relay.config).await;
        output.stdout.contains("1 partitions compacted")
    })
    .await;
}
