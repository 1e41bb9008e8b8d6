//! Filters of subscriptions: which events get a delivery, and which filter decides while it
//! changes.

use crate::support::filters::{delivered, set_filter, settle, subscribe};
use crate::support::rig::{Rig, tester};
use hooks_core::db::PROTOCOL_VERSION;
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
