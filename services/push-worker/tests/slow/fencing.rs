//! Conformance: late attempts and the owner of a claim (services/push-worker/README.md,
//! "Conformance").

use crate::support::fencing::{contest, reclaimed, replay};
use crate::support::rig::{Rig, blocked, claim_one, final_failure, record, retryable, success};
use hooks_inspector_domain::push::deliveries;
use hooks_postgres::Connection;
use hooks_push_api::{DueReason, RetrySchedule};
use hooks_push_worker::store::AttemptRecord;
use hooks_push_worker::work::verdict::Verdict;
use std::time::Duration;

#[tokio::test]
async fn concurrent_results_get_two_numbers_and_one_owner() {
    for _ in 0..5 {
        let contest = contest().await;
        let other = contest.rig.connection().await;
        let barrier = tokio::sync::Barrier::new(2);
        let at_once = async |connection: &Connection, row: AttemptRecord| {
            barrier.wait().await;
            record(connection, row).await
        };

        let (a, b) = tokio::join!(
            at_once(&contest.connection, success(&contest.late)),
            at_once(&other, success(&contest.owner))
        );

        assert!(!a.owner);
        assert!(b.owner);
        assert_eq!(contest.numbers().await, vec![1, 2]);
        assert_eq!(contest.row().await.counts(), ("delivered", 2, 1));
    }
}

#[tokio::test]
async fn late_result_after_delivery_only_adds_an_attempt() {
    for late in [success, retryable, final_failure] {
        let contest = contest().await;
        assert!(contest.owns(success(&contest.owner)).await);

        let before = contest.row().await;
        assert!(!contest.owns(late(&contest.late)).await);

        let after = contest.row().await;
        assert_eq!(after.counts(), ("delivered", 2, 1));
        assert_eq!(after.completed_at, before.completed_at);
    }
}

#[tokio::test]
async fn nine_concurrent_results_are_numbered_without_gaps() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let mut claims = vec![rig.one_claimed(&connection).await];
    for _ in 0..8 {
        claims.push(reclaimed(&rig, &connection).await);
    }
    let mut sessions = Vec::new();
    for _ in &claims {
        sessions.push(rig.connection().await);
    }

    let barrier = tokio::sync::Barrier::new(claims.len());
    let all = claims
        .iter()
        .zip(&sessions)
        .map(async |(claim, connection)| {
            barrier.wait().await;
            record(connection, retryable(claim)).await
        });
    let recorded = futures_util::future::join_all(all).await;

    assert_eq!(recorded.iter().filter(|result| result.owner).count(), 1);
    assert_eq!(
        rig.numbers(&claims[0].id).await,
        (1..=9).collect::<Vec<_>>()
    );
    assert_eq!(
        rig.delivery(&claims[0].id).await.counts(),
        ("pending", 9, 1)
    );
}

#[tokio::test]
async fn blocked_destination_uses_up_the_schedule_but_is_not_an_attempt() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let first = rig.one_claimed(&connection).await;

    let wait = Verdict::Retry(Duration::from_secs(5), DueReason::Schedule);
    record(&connection, blocked(&first, wait.clone())).await;
    let row = rig.delivery(&first.id).await;
    assert_eq!(row.counts(), ("pending", 0, 0));
    assert_eq!(row.unsent, 1);

    let shown = async || {
        deliveries::show(
            &rig.operator().await,
            &first.id.as_str().into(),
            &RetrySchedule::default(),
            &Default::default(),
        )
        .await
        .expect("there")
    };
    assert!(
        shown()
            .await
            .queue
            .unsent_reason
            .is_some_and(|reason| reason.contains("10.0.0.1"))
    );

    rig.advance(61.0).await;
    let second = claim_one(&connection).await;
    assert_eq!(second.attempts, 0);
    assert_eq!(second.retry_budget_used, 1);

    record(&connection, retryable(&second)).await;
    assert!(
        !record(&connection, blocked(&first, wait)).await.owner,
        "its claim was superseded"
    );

    let row = rig.delivery(&first.id).await;
    assert_eq!(row.counts(), ("pending", 1, 1));
    assert_eq!(row.unsent, 1);
    assert_eq!(rig.numbers(&first.id).await, vec![1]);
    assert_eq!(
        shown().await.queue.unsent_reason,
        None,
        "a request has been sent since"
    );

    rig.advance(61.0).await;
    let third = claim_one(&connection).await;
    assert_eq!(third.retry_budget_used, 2);

    record(
        &connection,
        blocked(
            &third,
            Verdict::Failed(hooks_core::event::delivery::FailureReason::Exhausted),
        ),
    )
    .await;
    replay(&rig, &first.id).await;
    let row = rig.delivery(&first.id).await;
    assert_eq!(row.counts(), ("pending", 1, 0), "a whole schedule again");
    assert_eq!(row.unsent, 0, "a whole schedule again");
}
