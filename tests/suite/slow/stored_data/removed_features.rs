//! What only 1.2.0 has stored: events of its outbox, the source `try`, the former ways to send an
//! event again, and values that have been renamed.

use super::upgrade::{Upgrade, ids_at, rows_as_text};
use hooks_testkit::relay::{Program, Relay};

async fn assert_returns(relay: &Relay, query: &str, expected: &str) {
    let row = relay.db.query_one(query, &[]).await;
    assert_eq!(row.get::<_, &str>(0), expected, "{query}");
}

#[tokio::test]
async fn data_of_features_that_only_1_2_0_had_is_converted() {
    let mut upgrade = Upgrade::migrate("1.2.0").await;
    assert_rows_are_converted(&upgrade.relay).await;

    upgrade.relay.start(&Program::ALL).await;
    let relay = &upgrade.relay;

    // Ingest had moved this event out of the outbox after the push-worker had stopped.
    assert_eq!(ids_at(relay, "/orders", 1).await, ["order-3"]);

    let response = relay.post("try?key=a-key-of-1.2.0", &[], b"{}").await;
    assert_eq!((response.status, response.sequence()), (202, 2));

    relay.ctl(&["audit", "list"]).await;
    let status = relay.try_ctl_with(&["status"], &[]).await;
    assert!(status.stdout.contains("2 more were given up"), "{status:?}");
}

async fn assert_rows_are_converted(relay: &Relay) {
    let outbox = "select nspname from pg_namespace where nspname = 'hooks'";
    assert_eq!(rows_as_text(&relay.db, outbox).await, [""; 0]);

    let replays = "
        select string_agg(sequence || ':' || (listener_id is not null), ' ' order by number)
        from replay_requests";
    assert_returns(relay, replays, "1:false 2:true").await;

    let actions = "select string_agg(action, ' ' order by id) from audit
        where action ~ 'replay|retry|forward'";
    let expected = "event.replay event.replay event.replay_to_listeners delivery.retry \
        event.replay_to_listeners";
    assert_returns(relay, actions, expected).await;

    let to_forwarder = r#"select action from audit where details = '{"own_forwarder": true}'"#;
    assert_returns(relay, to_forwarder, "event.replay_to_listeners").await;

    let reason = "select due_reason from deliveries where source = 'shop'";
    assert_returns(relay, reason, "released").await;

    let samples = "select string_agg(series || '/' || subject, ' ' order by series) from samples
        where value = 7777";
    assert_returns(relay, samples, "event_count/demo total/event_count").await;
}
