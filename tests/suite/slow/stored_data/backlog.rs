//! The deliveries of the source `demo`, which the release has left in every state.

use super::upgrade::{ids_at, rows_as_text};
use crate::support::stored_data::{BURST, FREE, GIVEN_UP, RETRYING, STUCK, UNCLAIMED, send};
use hooks_testkit::relay::Relay;

/// The events that arrive after the upgrade.
const NEW: [&str; 2] = ["stuck-6", "free-5"];

/// Checks that new events continue the log, and that the active subscriptions get exactly what they
/// still lacked.
pub async fn assert_delivered_with_new_events(relay: &Relay) {
    let stored = [&GIVEN_UP[..], &RETRYING, &BURST, &STUCK, &FREE, &UNCLAIMED].concat();
    for (id, sequence) in NEW.iter().zip(stored.len() as i64 + 1..) {
        assert_eq!(send(relay, "demo", id).await, sequence);
    }

    let raised = "select floor > 0 or exists (select from sequence_gaps) from log_state";
    assert_eq!(rows_as_text(&relay.db, raised).await, ["(f)"]);

    assert_arrive_in_any_order(relay, "/plain", &[&UNCLAIMED[..], &NEW].concat()).await;

    // The script appends the key to the path.
    let keyed = [&STUCK[..], &UNCLAIMED, &NEW].concat();
    for key in ["stuck", "free"] {
        let mut expected = keyed.clone();
        expected.retain(|id| id.starts_with(key));

        let arrived = ids_at(relay, &format!("/keyed/{key}"), expected.len()).await;
        assert_eq!(arrived, expected);
    }
}

/// Removes `debounce`, which must send only the newest event of the burst.
pub async fn end_debounce(relay: &Relay) {
    assert!(relay.receiver.requests_to("/debounced").is_empty());

    let update = ["subscriptions", "update", "debounced", "--unset=debounce"];
    relay.ctl(&update).await;

    let [.., newest] = BURST;
    assert_eq!(ids_at(relay, "/debounced", 1).await, [newest]);
}

/// Retries the deliveries of `down`. Its incident must close, and have been reported once.
pub async fn end_outage(relay: &Relay, opening_alert: &str) {
    assert!(relay.receiver.requests_to("/down").is_empty());

    let retry = ["deliveries", "retry", "--subscription=down", "--yes"];
    relay.ctl(&retry).await;
    assert_arrive_in_any_order(relay, "/down", &[&GIVEN_UP[..], &RETRYING].concat()).await;

    // The incident is more than a day old, so the inspector also sends a reminder.
    let alerts = r#"
        select string_agg(event_type, ' ' order by sequence) from events
        where source = 'hooks.system' and encode(body, 'escape') like '%: "failing"%'
            and event_type <> 'problem.reminder'"#;
    let expected = format!("{opening_alert} problem.ended");
    relay.db.wait_for_alerts(alerts, &expected).await;
}

/// Checks that every delivery has succeeded once, and that each request was a recorded attempt.
pub async fn assert_nothing_is_left(relay: &Relay) {
    let unfinished = "
        select count(*) from deliveries delivery
        cross join lateral (
            select count(*) as recorded, max(number) as last_number,
                count(*) filter (where outcome = 'succeeded' and not late) as successes
            from attempts where delivery_id = delivery.id
        ) attempt
        where replaced_by is null
            and (state <> 'delivered' or recorded <> attempts or last_number <> attempts
                or successes < 1 or successes > 1 and not replayed)";
    relay.db.wait_for(unfinished, "0").await;

    let attempts = "select count(*) from attempts where started_at > now() - interval '1 day'";
    let requests = relay.receiver.requests().len();
    relay.db.wait_for(attempts, &requests.to_string()).await;
}

async fn assert_arrive_in_any_order(relay: &Relay, path: &str, ids: &[&str]) {
    let mut arrived = ids_at(relay, path, ids.len()).await;
    let mut expected = ids.to_vec();

    arrived.sort_unstable();
    expected.sort_unstable();
    assert_eq!(arrived, expected, "{path}");
}
