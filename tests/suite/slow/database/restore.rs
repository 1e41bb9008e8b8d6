//! No number is used twice after a restore, and nobody takes the gap for events.

use crate::support::restore::OLD;
use crate::support::{shop_relay, store_event, whole_relay};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::relay::{ADMIN, Program};

/// The head stays the same here, as after a promotion that nobody noticed before the numbers were
/// raised.
#[tokio::test]
async fn caches_forget_the_events_that_the_log_has_lost() {
    let relay = whole_relay(OLD).await;
    relay
        .add_subscription("old", "first", &["--where", "n?"])
        .await;
    let mut stream = relay.listen(ADMIN, "old").await;

    for body in [r#"{"n": 1}"#, r#"{"n": 2}"#] {
        store_event(&relay, "old", &[], body.as_bytes()).await;
    }
    relay.ctl(&["replay", "old/1", "--listeners"]).await;
    stream.collect_until(3, TIMEOUT).await;
    relay
        .db
        .wait_for(
            "select count(*) from deliveries where state <> 'delivered'",
            "0",
        )
        .await;

    let lose = "delete from events where sequence = 2;
        delete from deliveries where sequence = 2;
        delete from replay_requests;
        delete from replay_head;
        insert into replay_head default values;
        select raise_heads(true)";
    relay
        .db
        .client()
        .await
        .batch_execute(lose)
        .await
        .expect("lost");

    let next = store_event(&relay, "old", &[], br#"{"n": 3}"#).await;
    assert_eq!(stream.next_message(TIMEOUT).await.sequence(), next);

    let messages = relay
        .listen(ADMIN, "old?since=0")
        .await
        .collect_until(2, TIMEOUT)
        .await;
    assert_eq!(
        messages
            .iter()
            .map(|message| message.sequence())
            .collect::<Vec<_>>(),
        [1, next]
    );

    relay.ctl(&["replay", "old/1", "--listeners"]).await;
    assert_eq!(stream.next_message(TIMEOUT).await.json()["replay"], true);

    relay
        .add_subscription("old", "second", &["--where", "n?", "--after", "0"])
        .await;
    let created = "select array_agg(sequence order by sequence) from deliveries d
        join subscriptions s on s.id = subscription_id where name = 'second'";
    relay.db.wait_for(created, &format!("{{1,{next}}}")).await;
}

#[tokio::test]
async fn doctor_reports_a_source_whose_time_is_in_the_future() {
    let relay = whole_relay(OLD).await;
    relay
        .db
        .execute(
            "update source_heads set last_received_at = now() + interval '10 days'
             where source = 'old'",
            &[],
        )
        .await;

    let doctor = relay.try_ctl_on_database(&["doctor"]).await.stdout;

    assert!(
        doctor.contains("old: an event was stored while"),
        "{doctor}"
    );
}

#[tokio::test]
async fn migrate_raises_the_sequences_that_logical_replication_leaves_behind() {
    // `migrate` takes the roles, which all databases of a cluster share.
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let relay = crate::support::github_relay("")
        .database(TestDb::on(&cluster).await)
        .start(&[Program::Ingest, Program::Inspector])
        .await;
    relay.add_subscription("one", "first", &[]).await;
    relay.add_subscription("one", "second", &[]).await;

    let as_in_a_copy = "alter sequence audit_id_seq restart";
    relay.db.execute(as_in_a_copy, &[]).await;

    let pause = relay
        .try_ctl_with(&["subscriptions", "pause", "first"], &[])
        .await;
    assert!(
        pause.code() != 0 && !pause.stderr.contains("request contains"),
        "{pause:?}"
    );
    let doctor = relay.try_ctl_on_database(&["doctor", "--json"]).await;
    assert!(doctor.stdout.contains("audit_id_seq"), "{doctor:?}");

    let migrate = relay
        .try_ctl_on_database(&["migrate", "--take-roles"])
        .await
        .expect_success();
    assert_eq!(
        migrate.stdout.matches("raised the sequence").count(),
        1,
        "{migrate:?}"
    );
    relay.ctl(&["subscriptions", "pause", "first"]).await;
    relay
        .try_ctl_on_database(&["migrate", "--check"])
        .await
        .expect_success();
}

/// Every test's database is a clone of a template.
#[tokio::test]
async fn template_clone_and_vacuum_full_raise_no_numbers() {
    let relay = shop_relay().start(&[Program::Ingest]).await;
    assert_eq!(store_event(&relay, "shop", &[], b"1").await, 1);

    let rewrite = "vacuum full database_identity, log_state, source_heads";
    relay.db.execute(rewrite, &[]).await;

    assert_eq!(store_event(&relay, "shop", &[], b"2").await, 2);
}

#[tokio::test]
async fn unreadable_identifiers_do_not_stop_ingest() {
    // `migrate` takes the roles, which all databases of a cluster share.
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let relay = shop_relay().database(db).start(&[Program::Ingest]).await;

    for hide in [
        "revoke execute on function pg_walfile_name from public",
        "refresh materialized view database_identity with no data",
    ] {
        relay.db.execute(hide, &[]).await;
    }
    assert_eq!(store_event(&relay, "shop", &[], b"1").await, 1);
    assert_eq!(store_event(&relay, "shop", &[], b"2").await, 2);

    let doctor = relay.try_ctl_on_database(&["doctor", "--json"]).await;
    assert!(doctor.stdout.contains("id cannot be read"), "{doctor:?}");

    let migrate = ["migrate", "--take-roles"];
    relay.try_ctl_on_database(&migrate).await.expect_success();
    assert!(store_event(&relay, "shop", &[], b"3").await > 1_000_000);
}

#[tokio::test]
async fn alert_after_a_restore_does_not_wait_for_a_webhook() {
    let db = TestDb::create().await;
    db.execute("refresh materialized view database_identity", &[])
        .await;

    let alert = "select store_system_event('shop', 'problem.opened', 'evt_1', '{}', 1, null)";
    let sequence: Option<i64> = db.query_one(alert, &[]).await.get(0);

    assert!(sequence > Some(1_000_000), "{sequence:?}");
}
