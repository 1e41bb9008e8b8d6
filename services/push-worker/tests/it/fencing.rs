//! Conformance: late attempts and the owner of a claim (services/push-worker/README.md,
//! "Conformance").

use crate::support::fencing::{contest, reclaimed, replay};
use crate::support::rig::{Rig, final_failure, record, record_all, retryable, success, tester};
use hooks_core::db::PROTOCOL_VERSION;
use hooks_push_worker::store::{self, ClaimedDelivery};
use uuid::Uuid;

#[tokio::test]
async fn late_success_does_not_override_the_owners_failure() {
    let contest = contest().await;

    assert!(!contest.owns(success(&contest.late)).await);

    let meanwhile = contest.row().await;
    assert_eq!(meanwhile.counts(), ("processing", 1, 0));
    assert_eq!(meanwhile.token, Some(contest.owner.token));
    assert!(
        meanwhile.lease_left.is_some_and(|left| left > 50.0) && meanwhile.completed_at.is_none()
    );
    assert!(contest.owns(final_failure(&contest.owner)).await);

    let end = contest.row().await;
    assert_eq!(end.counts(), ("failed", 2, 1));
    assert_eq!(end.token, None);
    assert_eq!(end.lease_left, None);
    assert!(
        end.completed_at > meanwhile.completed_at && end.failure.as_deref() == Some("exhausted")
    );
}

#[tokio::test]
async fn late_failure_does_not_override_the_owners_success() {
    let contest = contest().await;

    assert!(!contest.owns(final_failure(&contest.late)).await);
    assert_eq!(contest.row().await.counts(), ("processing", 1, 0));
    assert!(contest.owns(success(&contest.owner)).await);

    let end = contest.row().await;
    assert_eq!(end.counts(), ("delivered", 2, 1));
    assert!(end.completed_at.is_some());
}

#[tokio::test]
async fn only_the_owners_failure_uses_up_an_attempt() {
    let contest = contest().await;

    assert!(!contest.owns(retryable(&contest.late)).await);
    assert!(contest.owns(retryable(&contest.owner)).await);

    let end = contest.row().await;
    assert_eq!(end.counts(), ("pending", 2, 1));
    assert!(end.is_due_by_the_first_wait(), "{end:?}");
}

#[tokio::test]
async fn attempts_are_numbered_in_the_order_of_recording() {
    let contest = contest().await;

    assert_eq!(
        record(&contest.connection, success(&contest.late))
            .await
            .number,
        1
    );
    assert_eq!(
        record(&contest.connection, success(&contest.owner))
            .await
            .number,
        2
    );

    let history = contest.rig.history(&contest.late.id).await;
    assert_eq!(
        history,
        [
            (1, "succeeded".into(), true),
            (2, "succeeded".into(), false)
        ]
    );
}

#[tokio::test]
async fn results_in_one_batch_get_two_numbers_and_one_owner() {
    let contest = contest().await;

    let batch = [success(&contest.owner), final_failure(&contest.late)];
    let recorded = record_all(&contest.connection, PROTOCOL_VERSION, &batch).await;
    assert_eq!(recorded.iter().filter(|result| result.owner).count(), 1);
    assert_eq!(contest.numbers().await, vec![1, 2]);
    assert_eq!(contest.row().await.counts(), ("delivered", 2, 1));

    // After an error, the recorder repeats the call. What is recorded stays as it was reported.
    let mut known = recorded.clone();
    store::record(
        &contest.connection,
        PROTOCOL_VERSION,
        "test",
        &batch,
        &mut known,
    )
    .await
    .expect("nothing to do");
    assert_eq!(known, recorded);
}

#[tokio::test]
async fn third_worker_delivers_after_a_late_and_a_dead_one() {
    let contest = contest().await;

    assert!(!contest.owns(success(&contest.late)).await);

    let third = reclaimed(&contest.rig, &contest.connection).await;
    assert!(contest.owns(success(&third)).await);
    assert_eq!(contest.numbers().await, vec![1, 2]);
    assert_eq!(contest.row().await.counts(), ("delivered", 2, 1));
}

#[tokio::test]
async fn owner_can_record_after_its_lease_if_nobody_took_over() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let a = rig.one_claimed(&connection).await;
    rig.advance(3600.0).await;

    assert!(record(&connection, success(&a)).await.owner);
    assert_eq!(rig.delivery(&a.id).await.counts(), ("delivered", 1, 1));
}

#[tokio::test]
async fn late_success_after_a_replay_only_adds_an_attempt() {
    let contest = contest().await;
    assert!(contest.owns(final_failure(&contest.owner)).await);

    replay(&contest.rig, &contest.late.id).await;
    let before = contest.row().await;
    assert!(!contest.owns(success(&contest.late)).await);

    let after = contest.row().await;
    assert_eq!(after.counts(), ("pending", 2, 0));
    assert_eq!(after.due_at, before.due_at);
}

#[tokio::test]
async fn late_result_does_not_change_the_due_time() {
    let contest = contest().await;
    assert!(contest.owns(retryable(&contest.owner)).await);

    let before = contest.row().await;
    assert!(!contest.owns(retryable(&contest.late)).await);

    let after = contest.row().await;
    assert_eq!(after.counts(), ("pending", 2, 1));
    assert_eq!(after.due_at, before.due_at);
}

#[tokio::test]
async fn worker_can_supersede_itself() {
    // Both claims of a contest use the same connection and the same worker name.
    let contest = contest().await;

    assert!(!contest.owns(success(&contest.late)).await);
    assert!(contest.owns(success(&contest.owner)).await);
}

#[tokio::test]
async fn late_failure_does_not_use_up_the_only_attempt() {
    let contest = contest().await;

    assert!(!contest.owns(final_failure(&contest.late)).await);
    assert!(contest.owns(final_failure(&contest.owner)).await);
    assert_eq!(contest.row().await.counts(), ("failed", 2, 1));
}

#[tokio::test]
async fn wrong_token_never_changes_the_state() {
    for state in ["pending", "processing", "delivered", "failed", "cancelled"] {
        let contest = contest().await;
        let operator = contest.rig.operator().await;
        match state {
            "pending" => drop(contest.owns(retryable(&contest.owner)).await),
            "delivered" => drop(contest.owns(success(&contest.owner)).await),
            "failed" => drop(contest.owns(final_failure(&contest.owner)).await),
            "cancelled" => {
                contest.owns(retryable(&contest.owner)).await;
                hooks_inspector_domain::push::deliveries::cancel(
                    &operator,
                    &tester(),
                    &contest.late.id.as_str().into(),
                )
                .await
                .expect("cancelled");
            }
            _ => {}
        }
        let before = contest.row().await;

        for make in [success, retryable, final_failure] {
            let stranger = ClaimedDelivery {
                token: Uuid::new_v4(),
                ..contest.late.clone()
            };
            assert!(!contest.owns(make(&stranger)).await, "{state}");
        }

        let after = contest.row().await;
        assert_eq!(after.state, state);
        assert_eq!(after.cycle, before.cycle);
        assert_eq!(after.token, before.token);
        assert_eq!(after.due_at, before.due_at);
        assert_eq!(after.completed_at, before.completed_at);
        assert_eq!(after.failure, before.failure);
    }
}

#[tokio::test]
async fn recording_a_result_twice_changes_nothing() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let a = rig.one_claimed(&connection).await;
    assert!(record(&connection, success(&a)).await.owner);

    let again = record(&connection, success(&a)).await;
    assert!(again.is_duplicate && again.owner && again.number == 1);
    assert_eq!(rig.numbers(&a.id).await, vec![1]);
    assert_eq!(rig.delivery(&a.id).await.counts(), ("delivered", 1, 1));
}

#[tokio::test]
async fn result_of_a_deleted_delivery_is_ignored_and_the_rest_of_the_batch_recorded() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let a = rig.one_claimed(&connection).await;
    let gone = ClaimedDelivery {
        id: "dlv_gone".into(),
        token: Uuid::new_v4(),
        ..a.clone()
    };
    let batch = [success(&gone), success(&a)];

    let recorded = record_all(&connection, PROTOCOL_VERSION, &batch).await;

    assert_eq!(
        recorded
            .iter()
            .map(|result| result.delivery.as_str())
            .collect::<Vec<_>>(),
        [a.id.as_str()]
    );
    assert_eq!(rig.delivery(&a.id).await.state, "delivered");
}
