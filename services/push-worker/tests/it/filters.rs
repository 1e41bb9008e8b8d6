//! Filters of subscriptions: which events get a delivery, and which filter decides while it
//! changes.

use crate::support::again;
use crate::support::filters::{delivered, set_filter, settle, subscribe};
use crate::support::rig::{Rig, SOURCE, settings_context, tester};
use hooks_core::db::PROTOCOL_VERSION;
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_domain::push::subscriptions;
use hooks_push_worker::store::{self, CursorMove};
use hooks_testkit::http::get;
use hooks_testkit::receiver::Receiver;
use serde_json::json;
use std::collections::BTreeSet;

#[tokio::test]
async fn only_matching_events_get_a_delivery() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let few = subscribe(
        &rig,
        "few",
        &receiver.url("/few"),
        json!({"body": {"n": {"$in": [3, 7]}}}),
    )
    .await;
    let none = subscribe(&rig, "none", &receiver.url("/none"), json!("type=push")).await;
    let all = rig.subscribe("all", &receiver.url("/all")).await;
    rig.events(10).await;

    let worker = rig.worker("").await;
    settle(&rig).await;

    assert_eq!(delivered(&rig, &few).await, BTreeSet::from([4, 8]));
    assert_eq!(delivered(&rig, &none).await, BTreeSet::new());
    assert_eq!(delivered(&rig, &all).await.len(), 10);
    let requests = |path| receiver.requests_to(path).len();
    assert_eq!(requests("/few"), 2);
    assert_eq!(requests("/none"), 0);
    assert_eq!(requests("/all"), 10);

    let metrics = get(worker.0.runtime.admin_address, "/metrics", &[])
        .await
        .text();
    for line in ["{subscription=\"few\"} 8\n", "{subscription=\"none\"} 10\n"] {
        assert!(
            metrics.contains(&format!("hooks_push_filtered_out_total{line}")),
            "{metrics}"
        );
    }
    worker.stop().await;
}

#[tokio::test]
async fn unreadable_events_are_recorded_only_as_far_as_the_cursor_moves() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let id = subscribe(&rig, "one", "http://127.0.0.1:9/", json!("n=1")).await;
    rig.events(1_004).await;
    let erased = "insert into erased_events (source, sequence, day) values ($1, 2, current_date)";
    rig.db.execute(erased, &[&SOURCE]).await;
    let waiting = store::list_filtered_subscriptions(&connection, PROTOCOL_VERSION, &[], &[])
        .await
        .expect("subscriptions");

    // The subscription has room for all matches but the last.
    let received_at = time::OffsetDateTime::now_utc();
    let matching = Vec::from_iter((3..=1_003).map(|sequence| store::MatchingEvent {
        sequence,
        received_at,
        key_hash: None,
    }));
    let unreadable = [1, 2, 1_004].map(|sequence| store::UnreadableEvent {
        sequence,
        received_at,
    });
    let recorded_from = async |old_cursor| {
        let moves = [CursorMove {
            subscription: &id,
            filter_id: waiting[0].filter_id,
            old_cursor,
            new_cursor: 1_004,
            is_caught_up: true,
            matching: &matching,
            unreadable: &unreadable,
        }];
        store::store_matches(
            &connection,
            PROTOCOL_VERSION,
            waiting[0].log_version,
            &moves,
        )
        .await
        .expect("a response");

        let recorded = "select array(select sequence from unreadable_events)";
        rig.db.query_one(recorded, &[]).await.get::<_, Vec<i64>>(0)
    };

    assert!(
        recorded_from(7).await.is_empty(),
        "the cursor was elsewhere"
    );
    assert_eq!(recorded_from(0).await, [1]);
}

#[tokio::test]
async fn events_are_not_passed_under_another_filter_cursor_or_state() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let id = subscribe(&rig, "one", "http://127.0.0.1:9/", json!({"type": "a"})).await;
    rig.events(2).await;
    let filter = async || {
        let waiting = store::list_filtered_subscriptions(&connection, PROTOCOL_VERSION, &[], &[])
            .await
            .expect("subscriptions");
        waiting.first().map(|subscription| subscription.filter_id)
    };
    let old = filter().await.expect("a filter");
    set_filter(&rig, &id, json!({"type": "b"})).await;
    let new = filter().await.expect("a filter");

    let at = time::OffsetDateTime::now_utc();
    let log_version = rig.db.query_one("select log_version()", &[]).await.get(0);
    let pass = async |filter_id, old_cursor, protocol| {
        let matching = &[store::MatchingEvent {
            sequence: 1,
            received_at: at,
            key_hash: None,
        }];
        let passing = CursorMove {
            subscription: &id,
            filter_id,
            old_cursor,
            new_cursor: 2,
            is_caught_up: true,
            matching,
            unreadable: &[],
        };
        store::store_matches(&connection, protocol, log_version, &[passing])
            .await
            .expect("a response")
            .len()
    };

    assert_eq!(
        pass(old, 0, PROTOCOL_VERSION).await,
        0,
        "the filter has changed"
    );
    assert_eq!(
        pass(new, 1, PROTOCOL_VERSION).await,
        0,
        "the cursor was elsewhere"
    );
    assert_eq!(
        pass(new, 0, PROTOCOL_VERSION - 1).await,
        0,
        "the protocol is older"
    );

    rig.db.execute("update log_state set floor = 1", &[]).await;
    assert_eq!(pass(new, 0, PROTOCOL_VERSION).await, 0, "another log");
    rig.db.execute("update log_state set floor = 0", &[]).await;

    subscriptions::pause(&rig.operator().await, &tester(), &id, None)
        .await
        .expect("paused");
    assert_eq!(pass(new, 0, PROTOCOL_VERSION).await, 0, "paused");
    assert_eq!(filter().await, None, "paused");

    subscriptions::resume(&rig.operator().await, &tester(), &id)
        .await
        .expect("resumed");
    let client = rig.db.client().await;
    client
        .batch_execute("begin; select from subscription_cursors for update")
        .await
        .expect("a lock");
    assert_eq!(
        pass(new, 0, PROTOCOL_VERSION).await,
        0,
        "the cursor is locked"
    );

    client.batch_execute("rollback").await.expect("unlocked");
    assert_eq!(delivered(&rig, &id).await, BTreeSet::new());
    assert_eq!(pass(new, 0, PROTOCOL_VERSION).await, 1);
    assert_eq!(
        pass(new, 0, PROTOCOL_VERSION).await,
        0,
        "another worker was faster"
    );
    assert_eq!(delivered(&rig, &id).await, BTreeSet::from([1]));
}

#[tokio::test]
async fn replay_respects_the_filter_even_if_it_is_unreadable() {
    let rig = Rig::new().await;
    let operator = rig.operator().await;
    let url = "http://127.0.0.1:9/";
    let matching = subscribe(&rig, "matching", url, json!({"body": {"n": 0}})).await;
    let other = subscribe(&rig, "other", url, json!({"body": {"n": 1}})).await;
    rig.events(1).await;
    rig.db
        .execute("update subscription_cursors set cursor = 1", &[])
        .await;
    let replay = async |push| {
        again::replay(&operator, SOURCE, 1, push)
            .await
            .expect("replayed")
    };

    let replayed = replay(ReplayTargets::All).await;
    let left_out = replayed.iter().filter(|result| result.filtered_out == [1]);
    assert_eq!(Vec::from_iter(left_out.map(|result| &result.id)), [&other]);
    assert_eq!(delivered(&rig, &matching).await, BTreeSet::from([1]));

    // A provider that requests a redelivery means everybody who had the event.
    rig.db.age_events(SOURCE, "1 day").await;
    let redelivered = rig
        .db
        .query_one("select record_duplicate($1, 1, 'github')", &[&SOURCE])
        .await;
    assert!(redelivered.get::<_, bool>(0));
    assert_eq!(delivered(&rig, &other).await, BTreeSet::new());

    let replayed = replay(ReplayTargets::Only(vec![other.clone()])).await;
    assert_eq!(replayed[0].deliveries.len(), 0);
    assert_eq!(replayed[0].filtered_out, [1]);

    rig.db
        .execute(
            r#"update subscriptions set filter = '{"$unknown": 1}'"#,
            &[],
        )
        .await;
    for result in replay(ReplayTargets::All).await {
        assert_eq!(result.filtered_out, [1]);
    }
    assert_eq!(delivered(&rig, &other).await, BTreeSet::new());
}

#[tokio::test]
async fn at_most_a_thousand_deliveries_wait_for_their_first_attempt() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let id = subscribe(
        &rig,
        "one",
        &receiver.url("/"),
        json!({"body": {"n": {"$gt": 100}}}),
    )
    .await;
    subscriptions::update(
        &rig.operator().await,
        &settings_context(),
        &id,
        &serde_json::from_value(json!({"max_in_flight": 100})).expect("settings"),
    )
    .await
    .expect("changed");
    let events = hooks_testkit::small_or_full(1_900, 2_500);
    rig.many_events(events).await;
    rig.db
        .client()
        .await
        .batch_execute(
            "create table open_deliveries (most bigint);
             create function note_open() returns trigger language plpgsql security definer
             set search_path from current as
                 $$begin
                     insert into open_deliveries select count(*) from deliveries
                         where state = 'pending';
                     return null;
                 end$$;
             create trigger note_open after insert on deliveries execute function note_open()",
        )
        .await
        .expect("a trigger");

    let worker = rig.worker("").await;
    settle(&rig).await;

    assert_eq!(
        delivered(&rig, &id).await,
        (101..=i64::from(events)).collect()
    );
    assert_eq!(
        receiver.requests().len(),
        events as usize - 100,
        "each once"
    );

    let limit: i64 = rig
        .db
        .query_one("select max(most) from open_deliveries", &[])
        .await
        .get(0);
    assert!(limit <= 1_000, "{limit}");
    worker.stop().await;
}
