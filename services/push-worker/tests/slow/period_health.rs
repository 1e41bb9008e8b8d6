//! Lag and alerts of subscriptions with `debounce`. `tests/suite/slow/problems` checks what
//! users see of them.

use crate::support::credentials::subscribe;
use crate::support::rig::Rig;
use hooks_core::event::delivery::SubscriptionId;
use hooks_push_api::LagCause;
use hooks_push_worker::store;
use serde_json::json;

/// A subscription with a period of an hour, and a worker that claims nothing by itself.
struct Scenario {
    rig: Rig,
    id: SubscriptionId,
}

impl Scenario {
    /// Each of the `keys` has an event in the middle of its period.
    async fn new(keys: i64) -> Self {
        let rig = Rig::new().await;
        let settings = json!({"ordering_key": "key", "debounce": "1h"});
        let id = subscribe(&rig, "one", "http://127.0.0.1:9/", settings).await;
        let scenario = Self { rig, id };

        let prepare = "update subscription_cursors set state_at = now() - interval '1 day';
            insert into service_instances
                values (gen_random_uuid(), 'push-worker', '', '', now(), 'infinity')";
        scenario.rig.run(prepare).await;
        scenario.add_events(keys).await;
        scenario
    }

    /// Creates a further delivery for each of the first `keys`, as if that were half an hour ago.
    async fn add_events(&self, keys: i64) {
        let sql = format!(
            "insert into deliveries (id, subscription_id, source, sequence, received_at, state,
                 next_attempt_at, period_ends_at, key_hash)
             select 'dlv_' || lpad((total + key)::text, 26, '0'), id, source, total + key,
                 now() - interval '30 minutes', 'pending', now() + interval '30 minutes',
                 now() + interval '30 minutes', md5(key::text)::uuid
             from subscriptions, generate_series(1, {keys}) key,
                 (select count(*) as total from deliveries) earlier"
        );
        self.rig.run(&sql).await;
    }

    /// Changes the head of the first key.
    async fn change_head(&self, assignments: &str) {
        let sql = format!(
            "update deliveries set {assignments}
             where key_hash = md5('1')::uuid and completed_at is null
                 and next_attempt_at is not null"
        );
        self.rig.run(&sql).await;
    }

    async fn lag(&self) -> store::Lag {
        let connection = self.rig.connection().await;
        store::lag(&connection).await.expect("the lag").remove(0)
    }

    async fn troubles(&self) -> String {
        self.rig.troubles(&self.id).await
    }
}

#[tokio::test]
async fn lag_counts_from_the_end_of_the_period_and_survives_replacement() {
    let scenario = Scenario::new(50).await;
    let lag = scenario.lag().await;
    assert_eq!((lag.events, lag.seconds, lag.limited_by), (0, 0, None));
    assert_eq!(scenario.troubles().await, "");

    let overdue = "next_attempt_at = now() - interval '16 minutes',
        period_ends_at = now() - interval '16 minutes'";
    scenario.change_head(overdue).await;
    scenario.add_events(1).await;

    let lag = scenario.lag().await;
    assert_eq!((lag.events, lag.limited_by), (1, Some(LagCause::Workers)));
    assert!((16 * 60..30 * 60).contains(&lag.seconds), "{}", lag.seconds);
    assert_eq!(scenario.troubles().await, "lagging");

    scenario
        .change_head("state = 'delivered', completed_at = now()")
        .await;
    assert_eq!(scenario.troubles().await, "");
}

#[tokio::test]
async fn old_failure_counts_only_if_a_waiting_delivery_has_inherited_it() {
    let scenario = Scenario::new(1).await;
    let old_failure = "update subscription_cursors
        set failing_since = now() - interval '10 minutes',
            last_failure_at = now() - interval '10 minutes'";
    scenario.rig.run(old_failure).await;
    assert_eq!(scenario.troubles().await, "");

    scenario
        .change_head("key_failing_since = now() - interval '10 minutes'")
        .await;
    assert_eq!(scenario.troubles().await, "failing");
}

#[tokio::test]
async fn failing_key_stays_blocked_among_healthy_ones_until_it_succeeds() {
    // More than the 3,000 that are due last.
    let scenario = Scenario::new(3_100).await;
    let failed = "next_attempt_at = now() + interval '10 minutes', unsent = 1, unsent_total = 1,
        unsent_history = jsonb_build_array(
            jsonb_build_object('at', now() - interval '16 minutes'))";
    scenario.change_head(failed).await;
    assert_eq!(scenario.troubles().await, "", "it is only being retried");

    scenario.add_events(1).await;
    assert_eq!(scenario.troubles().await, "blocked");

    scenario.change_head("next_attempt_at = null").await;
    assert_eq!(scenario.troubles().await, "blocked", "between two heads");
    scenario.add_events(1).await;
    assert_eq!(scenario.troubles().await, "blocked", "replaced again");

    scenario
        .change_head("state = 'delivered', completed_at = now()")
        .await;
    scenario.add_events(1).await;
    assert_eq!(scenario.troubles().await, "");
}
