//! The window and events that a receiver cannot process, with real workers and default settings.

use crate::support::rig::{Rig, SOURCE, claim_up_to};
use crate::support::window::waiting;
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::Receiver;
use serde_json::json;

#[tokio::test]
async fn waiting_retries_block_no_new_events_with_or_without_a_filter() {
    for filter in [None, Some(json!("n>=0"))] {
        let rig = Rig::new().await;
        let receiver = Receiver::start().await;
        let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
        new.settings.r#where = filter;
        rig.subscribe_with(new).await;
        waiting(&rig, 1_500, 3_600.0).await;
        rig.many_events(50).await;

        let worker = rig.worker("").await;
        receiver.wait_for(50, TIMEOUT).await;
        worker.stop().await;
    }
}

#[tokio::test]
async fn retries_get_half_of_the_window_while_new_events_wait() {
    for (window, new, expected) in [(10, 20, (5, 5)), (10, 0, (10, 0))] {
        let rig = Rig::new().await;
        rig.subscribe("one", "http://127.0.0.1:9/").await;
        rig.db
            .execute(
                "update subscription_cursors set window_size = $1",
                &[&window],
            )
            .await;
        waiting(&rig, 30, -1.0).await;
        rig.many_events(new).await;

        let claims = claim_up_to(&rig.claiming_session().await, 100).await;
        let retries = claims
            .iter()
            .filter(|claim| claim.retry_budget_used > 0)
            .count();
        assert_eq!(
            (retries, claims.len() - retries),
            expected,
            "a window of {window}, {new} new events"
        );
    }
}

#[tokio::test]
async fn broken_receiver_gets_ten_new_events_per_second() {
    let rig = Rig::new().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    waiting(&rig, 1_000, 3_600.0).await;
    rig.many_events(50).await;
    let connection = rig.claiming_session().await;

    for (change, expected) in [
        (
            "failing_since = now() - interval '2 minutes', \
             recovered_at = now() - interval '3 minutes'",
            1,
        ),
        ("last_new_at = now() + interval '1 minute'", 0),
        ("last_new_at = now() + interval '1 hour'", 1),
        ("failing_since = now()", 8),
    ] {
        rig.db
            .execute(&format!("update subscription_cursors set {change}"), &[])
            .await;
        assert_eq!(
            claim_up_to(&connection, 100).await.len(),
            expected,
            "{change}"
        );
    }
}
