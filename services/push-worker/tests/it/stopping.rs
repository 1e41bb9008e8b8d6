//! A subscription is disabled together with the failure that demands it, and never stops others.

use crate::support::rig::{Rig, claim_up_to, final_failure, record, result};
use hooks_core::event::delivery::FailureReason;
use hooks_push_api::settings::NewSubscription;
use hooks_push_api::{OnFailure, Outcome};
use hooks_push_worker::store;
use hooks_push_worker::work::verdict::Verdict;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, until};

/// An ordered subscription that stops on failure, with three events. No worker runs, so no side
/// task does either.
async fn stopping() -> Rig {
    let rig = Rig::new().await;
    let mut new = NewSubscription::new("one", crate::support::rig::SOURCE, "http://127.0.0.1:9/");
    new.settings.ordered = true;
    new.settings.on_failure = OnFailure::Stop;
    rig.subscribe_with(new).await;
    rig.events(3).await;
    rig
}

async fn state(rig: &Rig) -> String {
    rig.db
        .query_one("select state from subscription_cursors", &[])
        .await
        .get(0)
}

#[tokio::test]
async fn every_kind_of_failure_stops_an_ordered_subscription_at_once() {
    for kind in ["exhausted", "expired", "lost_claims"] {
        let rig = stopping().await;
        let connection = rig.connection().await;
        let claims = claim_up_to(&connection, 10).await;

        match kind {
            "exhausted" => drop(record(&connection, final_failure(&claims[0])).await),
            "expired" => drop(
                store::fail_unsent(&connection, &claims, FailureReason::Expired)
                    .await
                    .expect("failed"),
            ),
            _ => drop(
                rig.db
                    .execute(
                        "update deliveries set lost_claims = 100, claim_expires_at = now()",
                        &[],
                    )
                    .await,
            ),
        }

        assert_eq!(claim_up_to(&connection, 10).await, [], "{kind}");
        assert_eq!(
            rig.delivery(&claims[0].id).await.failure.as_deref(),
            Some(kind)
        );
        assert_eq!(state(&rig).await, "disabled", "{kind}");
        assert_eq!(
            store::suppressed(&connection).await.expect("reports").len(),
            1,
            "any worker can announce it"
        );
    }
}

#[tokio::test]
async fn gone_disables_any_subscription_unless_the_attempt_is_late() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let superseded = rig.one_claimed(&connection).await;
    rig.advance(1000.0).await;
    let current = claim_up_to(&connection, 1).await;

    for (claim, expected) in [(&superseded, "active"), (&current[0], "disabled")] {
        record(
            &connection,
            result(claim, Outcome::Gone, Verdict::Failed(FailureReason::Gone)),
        )
        .await;
        assert_eq!(state(&rig).await, expected);
    }
}

#[tokio::test]
async fn subscription_that_cannot_be_read_fails_alone() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let deep = "(repeat('[', 200) || repeat(']', 200))::jsonb";
    let broken = [
        "rate = 'NaN'".to_owned(),
        "rate = 1e38".to_owned(),
        format!("retry = {deep}"),
        format!("filter = {deep}"),
    ];
    for (number, change) in broken.iter().enumerate() {
        let id = rig
            .subscribe(&format!("broken-{number}"), &receiver.url("/broken"))
            .await;
        rig.db
            .execute(
                &format!("update push_subscriptions set {change} where id = $1"),
                &[&id],
            )
            .await;
    }
    rig.subscribe("sound", &receiver.url("/sound")).await;
    rig.events(3).await;

    let worker = rig.worker("").await;
    until(
        TIMEOUT,
        "the broken subscriptions to be disabled",
        async || {
            let sql = "select from subscription_cursors
             where state = 'disabled' and state_reason ~ 'cannot be read'";
            rig.db.query(sql, &[]).await.len() == broken.len()
        },
    )
    .await;
    receiver.wait_for(3, TIMEOUT).await;
    worker.stop().await;

    assert_eq!(receiver.requests_to("/sound").len(), 3);
    assert_eq!(receiver.requests_to("/broken").len(), 0);
    assert_eq!(
        rig.count("failed").await + rig.count("processing").await,
        0,
        "their events wait"
    );

    let listed = hooks_actions::push::subscriptions::list(&rig.operator().await, None).await;
    assert_eq!(listed.expect("operators can still list them").len(), 5);
}
