//! A retention deletes only what somebody has clearly asked it to delete.

use crate::support::pages::{assert_has, page};
use crate::support::remedies::submit;
use crate::support::{PUSHING, store_event, with_sources};
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::{Output, run};
use hooks_testkit::relay::{ADMIN, Relay};
use serde_json::json;
use time::{Duration, OffsetDateTime};

const READINGS: &str = "write `180d` for months, or `360s` for minutes";
const AMBIGUOUS: &str = "select coalesce(
    string_agg(concat_ws(':', source, key, written), ' ' order by source nulls first, key), '')
    from ambiguous_periods";
const OLD_AUDIT_ROW: &str =
    "insert into audit (at, actor, action, subject) values ('2000-01-01', 'a', 'b', 'c')";

/// A `hooks.yaml` with `settings`, and with the sources `door` and `own`. `own` has `own_keys`.
fn file(settings: &str, own_keys: &str) -> String {
    format!(
        "{settings}\nsources:\n  door: {{verifier: generic_api_key, secret: {}}}\n  \
         own: {{verifier: publish, {own_keys}}}",
        crate::support::KEY
    )
}

/// Starts a relay, and waits until its services have recorded their retentions.
async fn start(yaml: &str) -> Relay {
    let relay = Relay::builder(yaml).with_admin().start(&PUSHING).await;
    wait_for_records(&relay).await;
    relay
}

async fn restart(relay: Relay, yaml: &str) -> Relay {
    let relay = relay.restart(yaml).await;
    wait_for_records(&relay).await;
    relay
}

/// A service records its retentions before its first heartbeat.
async fn wait_for_records(relay: &Relay) {
    let services = "select count(distinct service) from service_instances";
    relay.db.wait_for(services, "3").await;
}

async fn store_old(db: &TestDb, source: &str, days: i64, copies: i64) {
    let event = NewEvent {
        received_at: Some(OffsetDateTime::now_utc() - Duration::days(days)),
        ..NewEvent::of(source)
    };
    db.append_copies(&event, copies).await;
}

/// Runs maintenance with the relay's file, and returns what has old rows afterwards.
async fn maintain(relay: &Relay, flag: &str) -> String {
    let path = relay.config.path().display().to_string();
    let url = relay.db.url_for("maintenance");
    let env = [("HOOKS_MAINTENANCE_DATABASE_URL", url.as_str())];
    run("hooks-push-worker", &[flag, "--config", &path], &env, b"")
        .await
        .expect_success();

    let old = "select coalesce(string_agg(name, ' ' order by name), '') from (
        select source from events where received_at < now() - interval '1 day'
        union select 'audit' from audit where at < now() - interval '1 day') old (name)";
    relay.db.query_one(old, &[]).await.get(0)
}

async fn ctl(relay: &Relay, command: &str) -> Output {
    let args: Vec<&str> = command.split(' ').collect();
    relay.try_ctl_with(&args, &[]).await
}

#[track_caller]
fn assert_refused(output: &Output, parts: &[&str]) {
    assert!(!output.status.success(), "{output:?}");
    assert_has(&output.stderr, parts);
}

async fn retention_of(relay: &Relay, source: &str) -> String {
    let shown = relay
        .hooksctl(ADMIN)
        .json(&["sources", "show", source])
        .await;
    shown[0]["retention"].as_str().expect("a text").to_owned()
}

#[tokio::test]
async fn missing_key_keeps_the_recorded_retention_until_one_is_written() {
    let keeping = "retention: 1y\npush: {history: forever}\ninspector: {audit_retention: forever}";
    let mut relay = start(&file(keeping, "retention: forever")).await;
    store_old(&relay.db, "door", 40, 1).await;
    store_old(&relay.db, "own", 400, 1).await;
    relay.db.execute(OLD_AUDIT_ROW, &[]).await;

    for settings in ["", "retention: ${NOT_SET:-30d}"] {
        relay = restart(relay, &file(settings, "")).await;
        assert_eq!(maintain(&relay, "--maintain-once").await, "audit door own");
        assert_eq!(
            maintain(&relay, "--force-retention").await,
            "audit door own"
        );
    }
    assert_eq!(retention_of(&relay, "door").await, "365d");
    assert_has(&page(&relay, "/sources/own").await, &["Retention Forever"]);
    assert_has(
        &relay
            .try_ctl_on_database(&["doctor", "--json"])
            .await
            .stdout,
        &["`push.history` stays forever", "own stays forever"],
    );

    let shortened = "retention: 30 days\ninspector: {audit_retention: 1y}";
    let relay = restart(relay, &file(shortened, "")).await;
    assert_eq!(maintain(&relay, "--maintain-once").await, "own");

    let relay = restart(relay, &file(shortened, "retention: 4w")).await;
    assert_eq!(maintain(&relay, "--maintain-once").await, "");
}

#[tokio::test]
async fn source_that_returns_to_the_file_keeps_its_last_retention() {
    let relay = start(&file("retention: 1y", "")).await;
    store_old(&relay.db, "own", 40, 1).await;

    let without_it = with_sources("  door: {verifier: publish}");
    let relay = restart(relay, &format!("retention: 7d\n{without_it}")).await;
    let relay = restart(relay, &file("retention: 7d", "")).await;

    assert_eq!(maintain(&relay, "--maintain-once").await, "own");
}

#[tokio::test]
async fn services_start_with_an_ambiguous_period_and_delete_nothing_by_it() {
    let ambiguous = "retention: 6m\npush: {history: 6m, backlog_limit: 6m}\n\
        inspector: {audit_retention: 6m}";
    let relay = start(&file(ambiguous, "retention: 12m")).await;
    store_old(&relay.db, "door", 200, 1).await;
    store_old(&relay.db, "own", 200, 1).await;
    relay.db.execute(OLD_AUDIT_ROW, &[]).await;
    store_event(&relay, "door", &[], b"{}").await;

    let found = "inspector.audit_retention:6m push.backlog_limit:6m push.history:6m retention:6m \
        own:retention:12m";
    relay.db.wait_for(AMBIGUOUS, found).await;
    assert_eq!(
        maintain(&relay, "--force-retention").await,
        "audit door own"
    );
    assert_refused(
        &ctl(&relay, "sources check").await,
        &["5 errors", ":1: retention:", "own.retention:", READINGS],
    );

    let corrected = "retention: 6mo\npush: {history: 6mo}\ninspector: {audit_retention: 6mo}";
    let relay = restart(relay, &file(corrected, "retention: 12mo")).await;
    relay.db.wait_for(AMBIGUOUS, "").await;
    assert_eq!(maintain(&relay, "--maintain-once").await, "own");
}

#[tokio::test]
async fn ambiguous_period_is_refused_in_requests_and_deletes_nothing_in_a_row() {
    let relay = start(&file("", "")).await;
    for command in [
        "sources add shop --verifier publish --retention 6m",
        "events erase --containing ada --until 6m --yes",
    ] {
        assert_refused(&ctl(&relay, command).await, &[READINGS]);
    }

    let add = ctl(&relay, "sources add shop --verifier publish --retention 4w").await;
    add.expect_success();
    let stored = "select settings ->> 'retention' from sources where name = 'shop'";
    relay.db.wait_for(stored, "28d").await;

    let change = json!({"retention": "6m"});
    let response = relay
        .call(ADMIN, "PATCH", "/api/sources/shop", change)
        .await;
    assert_eq!(response.status, 400);
    assert_has(&response.text(), &[READINGS]);
    let form = submit(&relay, "/sources/shop/settings", "retention=6m").await;
    assert_has(&form, &["180d", "360s"]);

    // An inspector of the previous release saves this.
    let save = r#"update sources set settings = '{"retention": "6m"}', retention = '6 minutes'
        where name = 'shop'"#;
    relay.db.execute(save, &[]).await;
    store_old(&relay.db, "shop", 40, 1).await;
    assert_eq!(maintain(&relay, "--maintain-once").await, "shop");
    relay.db.wait_for(AMBIGUOUS, "shop:retention:6m").await;
    assert_refused(&ctl(&relay, "sources check shop").await, &[READINGS]);

    let pause = ctl(&relay, "sources update shop --set paused=true").await;
    pause.expect_success();
    let correct = ctl(&relay, "sources update shop --retention 180d").await;
    correct.expect_success();
    relay.db.wait_for(AMBIGUOUS, "").await;
}

#[tokio::test]
async fn migration_marks_the_minutes_that_were_recorded_before_it() {
    let relay = start(&file("", "")).await;
    relay.stop().await;

    let before_migration = r#"
        drop view ambiguous_periods;
        alter table sources drop has_own_retention, drop ambiguous_retention;
        alter table retention_settings drop ambiguous_retention;
        delete from schema_versions where version = 109;
        insert into sources (name, retention) values ('removed', '6 minutes'), ('brief', '2 hours');
        insert into sources (name, verifier, settings, retention, deleted_at)
        values ('deleted', '"publish"', '{"retention": "60m"}', '1 hour', now())"#;
    let migration = include_str!("../../../../migrations/0109_record_written_retention.sql");
    let completion = "update schema_versions set completed_at = now()";
    let client = relay.db.client().await;
    for sql in [before_migration, migration, completion] {
        client.batch_execute(sql).await.expect(sql);
    }

    for source in ["removed", "brief", "deleted"] {
        store_old(&relay.db, source, 10, 1).await;
    }
    assert_eq!(maintain(&relay, "--maintain-once").await, "deleted removed");
    let marked = "select string_agg(ambiguous_retention, ' ' order by name) from sources";
    relay.db.wait_for(marked, "60m 6m").await;
}

#[tokio::test]
async fn commands_ask_before_stored_events_expire() {
    let relay = start(&file("", "")).await;
    let add = ctl(&relay, "sources add shop --verifier publish --retention 1y").await;
    add.expect_success();
    store_old(&relay.db, "shop", 100, 3).await;
    store_old(&relay.db, "shop", 10, 2).await;

    for (command, events) in [
        ("sources update shop --retention 7d", "5 stored events"),
        ("sources update shop --unset retention", "3 stored events"),
    ] {
        assert_refused(&ctl(&relay, command).await, &[events, "--yes"]);
    }
    let harmless = ctl(&relay, "sources update shop --retention 6mo").await;
    harmless.expect_success();

    ctl(&relay, "sources rm shop --yes").await.expect_success();
    let restore = "sources add shop --verifier publish --restore --retention 30d";
    for command in ["sources update shop --retention 30d", restore] {
        assert_refused(&ctl(&relay, command).await, &["3 stored events", "--yes"]);
    }
    assert_eq!(retention_of(&relay, "shop").await, "180d");

    let confirmed = ctl(&relay, &format!("{restore} --yes")).await;
    assert_has(&confirmed.expect_success().stderr, &["3 stored events"]);
    assert_eq!(retention_of(&relay, "shop").await, "30d");
}

#[tokio::test]
async fn form_asks_before_stored_events_expire() {
    let relay = start(&file("", "")).await;
    let add = ctl(&relay, "sources add shop --verifier publish").await;
    add.expect_success();
    store_old(&relay.db, "shop", 10, 2).await;

    let path = "/sources/shop/settings";
    let form = "verifier=publish&retention=1w&paused=true&verify_token=private-t0ken";
    let question = submit(&relay, path, form).await;
    assert_has(&question, &["from 30d to 7d expires 2 stored events"]);
    assert!(!question.contains("private-t0ken"), "{question}");
    assert_eq!(retention_of(&relay, "shop").await, "30d");

    let hidden_fields: Vec<String> = question
        .split(r#"<input type="hidden" name=""#)
        .skip(1)
        .filter_map(|input| Some(input.split_once(r#"">"#)?.0.replace(r#"" value=""#, "=")))
        .collect();
    submit(&relay, path, &hidden_fields.join("&")).await;

    let saved = "select (settings ->> 'retention', paused) from sources where name = 'shop'";
    relay.db.wait_for(saved, "(7d,t)").await;
}
