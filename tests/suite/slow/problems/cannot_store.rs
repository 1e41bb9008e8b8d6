//! `hooksctl doctor` and the overview say why ingest cannot store events, although the database
//! accepts no writes.

use crate::support::{post_with_key, store_event, with_sources};
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, port, until};
use serde_json::{Value, json};
use std::time::Duration;

/// When ingest notices that it cannot store events.
#[derive(Clone, Copy, PartialEq)]
enum Detection {
    OnWebhook,
    WhileIdle,
}

async fn wait_for_problems(relay: &Relay, expected: Value) {
    let description = format!("the overview to have {expected}");
    until(TIMEOUT, &description, async || {
        let overview = relay.get(ADMIN, "/api/overview").await;
        if overview.json()["store_problems"] == expected {
            Ok(())
        } else {
            Err(overview.text())
        }
    })
    .await;
}

/// Waits until a sign-in is rejected promptly, with these words.
///
/// Sign-ins are writes that anybody can cause. They must not use up the inspector's connections.
async fn wait_for_rejected_sign_in(relay: &Relay, words: &str) {
    until(
        TIMEOUT,
        "sign-ins to be rejected with the cause",
        async || {
            let sign_in = relay.sign_in("nobody");
            tokio::time::timeout(Duration::from_secs(5), sign_in)
                .await
                .is_ok_and(|response| response.text().contains(words))
        },
    )
    .await;
}

/// Checks that `problem` is reported in these `words` after the statements `cause`, and no longer
/// after the statements `cure`.
async fn assert_reported(
    cause: &[&str],
    cure: &[&str],
    detection: Detection,
    problem: &str,
    words: &str,
) {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let sources = "  shop: {verifier: generic_api_key, secret: KEY}\n";
    // The URL has a second host, which is down.
    let hosts = format!("{},127.0.0.1:{}", cluster.address(), port::free());
    let route = |url: &str| url.replace(&cluster.address().to_string(), &hosts);
    let relay = Relay::builder(&with_sources(sources))
        .database_via(TestDb::on(&cluster).await, route)
        .with_admin()
        .start(&Program::ALL)
        .await;
    let admin = relay.db.client().await;
    admin
        .batch_execute("set default_transaction_read_only = off")
        .await
        .expect("set");

    for statement in cause {
        admin.batch_execute(statement).await.expect(statement);
    }
    if detection == Detection::OnWebhook {
        assert_eq!(
            post_with_key(&relay, "shop", &[], b"held").await.status,
            503
        );
    }

    wait_for_problems(&relay, json!([problem])).await;
    if detection == Detection::WhileIdle {
        wait_for_rejected_sign_in(&relay, words).await;
    }

    let page = relay.get(ADMIN, "/").await.text();
    assert!(
        page.contains("Cannot store") && page.contains(&format!("events: {words}")),
        "{page}"
    );

    // Without access to the database, doctor has only ingest's word for it.
    for output in [
        relay.try_ctl_on_database(&["doctor", "--json"]).await,
        relay.try_ctl_with(&["doctor", "--json"], &[]).await,
    ] {
        let mentions = output
            .stdout
            .matches(&format!(" store events: {words}"))
            .count();
        assert_eq!(output.code(), 1, "{output:?}");
        assert_eq!(mentions, 1, "{output:?}");
    }

    for statement in cure {
        admin.batch_execute(statement).await.expect(statement);
    }
    wait_for_problems(&relay, json!([])).await;
    let doctor = relay.try_ctl_on_database(&["doctor"]).await;
    assert!(!doctor.stdout.contains("store events"), "{doctor:?}");
    store_event(&relay, "shop", &[], b"after").await;
}

const RELOAD: &str = "select pg_reload_conf()";

/// The container suite does this with a real disk.
#[tokio::test]
async fn full_disk_is_reported_until_there_is_room() {
    let fill = "create function public.no_room() returns trigger language plpgsql
        as $$ begin raise disk_full; end $$;
        create trigger no_room before insert on events
        for each row execute function public.no_room()";

    assert_reported(
        &[fill],
        &["drop trigger no_room on events"],
        Detection::OnWebhook,
        "disk_full",
        "the database's disk is full",
    )
    .await;
}

#[tokio::test]
async fn missing_right_is_reported() {
    let cause = "revoke insert on events from hooks_ingest";
    let cure = "grant insert on events to hooks_ingest";

    assert_reported(
        &[cause],
        &[cure],
        Detection::OnWebhook,
        "rejected",
        "the database rejects the statements",
    )
    .await;
}

#[tokio::test]
async fn read_only_primary_is_reported_before_a_webhook_arrives() {
    let cause = [
        "alter system set default_transaction_read_only = on",
        RELOAD,
    ];
    let cure = ["alter system reset default_transaction_read_only", RELOAD];

    assert_reported(
        &cause,
        &cure,
        Detection::WhileIdle,
        "read_only",
        "the database is read-only",
    )
    .await;
}

#[tokio::test]
async fn missing_synchronous_standby_is_reported_before_a_webhook_arrives() {
    let cause = ["alter system set synchronous_standby_names = '*'", RELOAD];
    let cure = ["alter system reset synchronous_standby_names", RELOAD];

    assert_reported(
        &cause,
        &cure,
        Detection::WhileIdle,
        "no_standby",
        "commits wait for a synchronous standby",
    )
    .await;
}

#[tokio::test]
async fn role_that_cannot_store_events_cannot_report_a_problem() {
    let db = TestDb::create().await;
    let claim = "set application_name = 'hooks-ingest cannot store: disk_full'";

    for (role, expected) in [("subscribe", 0), ("ingest", 1)] {
        let client = db.client_for(role).await;
        client.batch_execute(claim).await.expect("set");
        assert_eq!(
            db.query("select from store_problems", &[]).await.len(),
            expected,
            "{role}"
        );
    }
}
