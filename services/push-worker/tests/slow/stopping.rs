//! A subscription is disabled together with the failure that demands it, and never stops others.

use crate::support::rig::{
    Rig, claim_one, claim_up_to, final_failure, record, record_all, success,
};
use crate::support::stopping::{gone, state, stopping, ten_claims};
use hooks_core::db::PROTOCOL_VERSION;
use hooks_core::event::delivery::FailureReason;
use hooks_push_worker::store;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, until};
use std::time::Duration;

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
            store::list_suppressed_notices(&connection)
                .await
                .expect("reports")
                .len(),
            1,
            "any worker can announce it"
        );
    }
}

#[tokio::test]
async fn only_five_gone_events_in_a_row_disable_a_subscription() {
    // `g` is a 410, `s` a success, and `f` another failure. Each word is recorded as one batch.
    for (results, expected) in [
        ("g g g g", "active"),
        ("g g g g g", "disabled"),
        ("ggggg", "disabled"),
        ("g g f g g g", "disabled"),
        ("g g g g s g g g g", "active"),
        ("g g g ggs g g g g", "active"),
        ("g g g sgg g g g", "disabled"),
    ] {
        let (rig, connection, claims) = ten_claims().await;
        let mut claims = claims.iter();

        for word in results.split(' ') {
            let mut batch = Vec::new();
            for (position, letter) in word.chars().enumerate() {
                let claim = claims.next().expect("a claim");
                let mut row = match letter {
                    'g' => gone(claim),
                    's' => success(claim),
                    _ => final_failure(claim),
                };
                row.age = Duration::from_millis((word.len() - position) as u64);
                batch.push(row);
            }
            record_all(&connection, PROTOCOL_VERSION, &batch).await;
        }

        assert_eq!(state(&rig).await, expected, "{results}");
    }
}

#[tokio::test]
async fn one_event_counts_once_and_a_resumed_subscription_counts_from_zero() {
    let (rig, connection, claims) = ten_claims().await;
    let retry = "update deliveries
        set state = 'pending', failure = null, completed_at = null, next_attempt_at = now()
        where state = 'failed'";

    let mut first = claims[0].clone();
    for _ in 0..5 {
        record(&connection, gone(&first)).await;
        rig.run(retry).await;
        first = claim_one(&connection).await;
    }
    assert_eq!(state(&rig).await, "active");

    // The last of them was still open when the subscription was disabled.
    for claim in &claims[1..6] {
        record(&connection, gone(claim)).await;
    }
    assert_eq!(state(&rig).await, "disabled");

    rig.run("update subscription_cursors set state = 'active'")
        .await;
    for claim in &claims[6..] {
        record(&connection, gone(claim)).await;
    }
    assert_eq!(state(&rig).await, "active");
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
                &format!("update subscriptions set {change} where id = $1"),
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

    let listed =
        hooks_inspector_domain::push::subscriptions::list(&rig.operator().await, None).await;
    assert_eq!(listed.expect("operators can still list them").len(), 5);
}
