//! Conformance: replays and other actions of operators (services/push-worker/README.md,
//! "Conformance").

use crate::support::again;
use crate::support::rig::{
    Rig, SOURCE, claim_one, claim_up_to, final_failure, record, result, retryable,
    settings_context, success, tester,
};
use hooks_core::ExposeSecret as _;
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_domain::push::bulk_retry::{self, BulkFilter};
use hooks_inspector_domain::push::error::OperatorError;
use hooks_inspector_domain::push::{deliveries, secrets, subscriptions};
use hooks_inspector_domain::store::audit::Actor;
use hooks_postgres::Connection;
use hooks_push_api::settings::NewSubscription;
use hooks_push_api::{Outcome, RetrySchedule};
use hooks_push_worker::attempt::outcome::judge;
use hooks_push_worker::store::ClaimedDelivery;
use serde_json::json;

fn schedule(attempts: u32) -> RetrySchedule {
    let waits: Vec<String> = (1..attempts)
        .map(|attempt| format!("{}s", 5 << (attempt - 1)))
        .collect();
    RetrySchedule::from_value(&json!({"schedule": waits})).expect("a schedule")
}

/// Lets attempts of the only delivery fail until none are left.
async fn exhaust(rig: &Rig, connection: &Connection, attempts: u32) -> ClaimedDelivery {
    let schedule = schedule(attempts);
    loop {
        rig.advance(100_000.0).await;
        let claimed = claim_one(connection).await;
        let verdict = judge(
            Outcome::HttpError,
            &schedule,
            claimed.retry_budget_used as u32 + 1,
            None,
        );
        let is_last = verdict.is_failure();
        record(connection, result(&claimed, Outcome::HttpError, verdict)).await;
        if is_last {
            return claimed;
        }
    }
}

/// Creates a delivery that failed after five attempts.
async fn failed() -> (Rig, Connection, DeliveryId) {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.events(1).await;
    let id = exhaust(&rig, &connection, 5).await.id;
    assert_eq!(rig.delivery(&id).await.counts(), ("failed", 5, 5));
    (rig, connection, id)
}

#[tokio::test]
async fn replay_begins_a_new_cycle_and_keeps_the_history() {
    let (rig, _, id) = failed().await;
    rig.db
        .execute(
            "update deliveries set completed_at = completed_at - interval '1 hour'",
            &[],
        )
        .await;

    again::retry(&rig.operator().await, &id).await;

    let row = rig.delivery(&id).await;
    assert_eq!(row.counts(), ("pending", 5, 0));
    assert_eq!(row.completed_at, None);
    assert_eq!(row.failure.clone(), None);
    assert!(row.due_in <= 0.0 && row.due_in > -10.0, "due now: {row:?}");
    assert_eq!(rig.numbers(&id).await, [1, 2, 3, 4, 5]);
}

#[tokio::test]
async fn concurrent_retries_begin_one_cycle() {
    let (rig, _, id) = failed().await;
    let mut sessions = Vec::new();
    for _ in 0..6 {
        sessions.push(rig.operator().await);
    }

    let barrier = tokio::sync::Barrier::new(sessions.len());
    let all = sessions.iter().map(async |connection| {
        barrier.wait().await;
        again::try_retry(connection, &id).await.expect("a retry");
    });
    futures_util::future::join_all(all).await;

    assert_eq!(rig.numbers(&id).await.len(), 5);
    assert_eq!(rig.delivery(&id).await.counts(), ("pending", 5, 0));
}

#[tokio::test]
async fn replayed_delivery_can_be_claimed_at_once() {
    let (rig, connection, id) = failed().await;

    again::retry(&rig.operator().await, &id).await;

    let claimed = claim_one(&connection).await;
    assert!(claimed.id == id && claimed.replayed && claimed.retry_budget_used == 0);
}

#[tokio::test]
async fn pending_delivery_is_sent_now_and_starts_a_new_cycle() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let operator = rig.operator().await;
    let claimed = rig.one_claimed(&connection).await;

    let is_retried = async |id| again::try_retry(&operator, id).await.expect("a retry");
    assert!(!is_retried(&claimed.id).await, "it is being sent");

    record(&connection, retryable(&claimed)).await;

    // The whole subscription pauses, too.
    let open =
        "update subscription_cursors set backoff_until = clock_timestamp() + interval '1 hour'";
    rig.db.execute(open, &[]).await;
    assert_eq!(claim_up_to(&connection, 1).await, []);

    again::retry(&operator, &claimed.id).await;
    assert_eq!(rig.delivery(&claimed.id).await.counts(), ("pending", 1, 0));

    let again = claim_one(&connection).await;
    assert!(again.id == claimed.id && !again.replayed && again.retry_budget_used == 0);

    record(&connection, success(&again)).await;
    assert!(!is_retried(&claimed.id).await, "it is delivered");
}

#[tokio::test]
async fn retried_delivery_of_a_paused_subscription_waits_for_its_resumption() {
    let (rig, _, id) = failed().await;
    let operator = rig.operator().await;
    let subscription = rig
        .db
        .query_one("select subscription_id from deliveries", &[])
        .await
        .get::<_, SubscriptionId>(0);
    subscriptions::pause(&operator, &tester(), &subscription, None)
        .await
        .expect("paused");

    again::retry(&operator, &id).await;

    assert_eq!(rig.delivery(&id).await.counts(), ("pending", 5, 0));
    assert_eq!(claim_up_to(&rig.connection().await, 1).await, []);
}

#[tokio::test]
async fn replayed_delivery_gets_the_whole_schedule_again() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.events(1).await;
    let id = exhaust(&rig, &connection, 3).await.id;

    again::retry(&rig.operator().await, &id).await;
    exhaust(&rig, &connection, 3).await;

    assert_eq!(rig.delivery(&id).await.counts(), ("failed", 6, 3));
    assert_eq!(rig.numbers(&id).await, (1..=6).collect::<Vec<_>>());
}

#[tokio::test]
async fn claim_after_a_replay_supersedes_those_before_it() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let first = rig.one_claimed(&connection).await;
    rig.advance(61.0).await;
    let second = claim_one(&connection).await;
    record(&connection, final_failure(&second)).await;

    again::retry(&rig.operator().await, &first.id).await;
    let third = claim_one(&connection).await;

    assert!(!record(&connection, success(&first)).await.owner);
    assert_eq!(rig.delivery(&first.id).await.counts(), ("processing", 2, 0));
    assert!(record(&connection, success(&third)).await.owner);
    assert_eq!(rig.delivery(&first.id).await.counts(), ("delivered", 3, 1));
    assert_eq!(rig.numbers(&first.id).await, [1, 2, 3]);
}

#[tokio::test]
async fn delivery_of_a_deleted_event_cannot_be_replayed() {
    let (rig, _, id) = failed().await;
    rig.db.execute("delete from events", &[]).await;

    let is_retried = again::try_retry(&rig.operator().await, &id).await;

    assert!(!is_retried.expect("a retry"));
    assert_eq!(rig.delivery(&id).await.counts(), ("failed", 5, 5));
}

#[tokio::test]
async fn bulk_replay_does_what_its_plan_shows() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let operator = rig.operator().await;
    let subscription = rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.many_events(10).await;
    for claimed in claim_up_to(&connection, 10).await {
        record(&connection, final_failure(&claimed)).await;
    }

    let filter = BulkFilter {
        subscription: Some(subscription.clone()),
        ..BulkFilter::default()
    };
    let plan = bulk_retry::plan(&operator, &filter).await.expect("a plan");
    assert!(
        plan.count == 10 && plan.oldest.is_some() && plan.newest >= plan.oldest,
        "{plan:?}"
    );
    assert_eq!(rig.count("failed").await, 10, "a plan changes nothing");

    let other = BulkFilter {
        status: Some(500),
        ..filter.clone()
    };
    assert_eq!(
        bulk_retry::plan(&operator, &other)
            .await
            .expect("a plan")
            .count,
        0
    );

    let done = again::retry_where(&operator, &filter).await.expect("done");
    assert_eq!(done.count, 10);
    assert_eq!(rig.count("pending").await, 10);
    assert_eq!(
        rig.audited(&subscription).await,
        [
            ("subscription.create".to_owned(), 1),
            ("delivery.retry".to_owned(), 10)
        ]
    );
}

#[tokio::test]
async fn only_pending_deliveries_can_be_cancelled() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let operator = rig.operator().await;
    let due = rig.due(1).await;

    deliveries::cancel(&operator, &tester(), &due[0].id)
        .await
        .expect("cancelled");
    assert_eq!(claim_up_to(&connection, 1).await, []);

    let rejected = deliveries::cancel(&operator, &tester(), &due[0].id)
        .await
        .expect_err("refused");
    assert!(matches!(
        &rejected,
        OperatorError::NotCancellable {
            state: DeliveryState::Cancelled
        }
    ));
}

#[tokio::test]
async fn replay_leaves_alone_what_the_subscription_gets_anyway() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let operator = rig.operator().await;
    let claimed = rig.one_claimed(&connection).await;
    let replay = async |id: &SubscriptionId| {
        let push = ReplayTargets::Only(vec![id.clone()]);
        let results = again::replay(&operator, SOURCE, 1, push).await;
        results.expect("a replay").remove(0)
    };

    assert_eq!(replay(&claimed.subscription).await.open, [1]);

    record(&connection, retryable(&claimed)).await;
    assert_eq!(replay(&claimed.subscription).await.open, [1]);
    let row = rig.delivery(&claimed.id).await;
    assert!(row.due_in > 0.0 && row.cycle == 1, "{row:?}");

    rig.advance(100_000.0).await;
    record(&connection, success(&claim_one(&connection).await)).await;
    assert_eq!(replay(&claimed.subscription).await.queued, [1]);
    assert_eq!(rig.delivery(&claimed.id).await.counts(), ("pending", 2, 0));

    let late = rig.subscribe("late", "http://127.0.0.1:9/late").await;
    assert_eq!(replay(&late).await.not_reached, [1]);

    let passed = "update subscription_cursors set cursor = 1 where subscription_id = $1";
    rig.db.execute(passed, &[&late]).await;
    assert_eq!(replay(&late).await.queued, [1]);
    assert!(rig.delivery_for(&late).await.is_some());
}

#[tokio::test]
async fn retry_now_keeps_the_order_of_an_ordered_subscription() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let operator = rig.operator().await;
    let mut ordered = NewSubscription::new("ordered", SOURCE, "http://127.0.0.1:9/");
    ordered.settings.ordered = true;
    rig.subscribe_with(ordered).await;
    rig.events(2).await;
    let next = async || claim_one(&connection).await;

    let first = next().await;
    record(&connection, final_failure(&first)).await;
    let second = next().await;
    record(&connection, retryable(&second)).await;
    again::retry(&operator, &first.id).await;
    let again = next().await;
    assert_eq!(again.id, first.id);

    record(&connection, retryable(&again)).await;

    // Now both wait for their next attempt.
    again::retry(&operator, &second.id).await;
    assert_eq!(
        claim_up_to(&connection, 2).await,
        [],
        "the second event overtook the first"
    );

    again::retry(&operator, &first.id).await;
    let again = next().await;
    assert_eq!(again.id, first.id);

    record(&connection, success(&again)).await;
    assert_eq!(next().await.id, second.id);
}

#[tokio::test]
async fn operators_can_manage_a_subscription() {
    let rig = Rig::new().await;
    let operator = rig.operator().await;
    let id = rig.subscribe("one", "http://127.0.0.1:9/").await;

    let taken = NewSubscription::new("one", SOURCE, "http://127.0.0.1:9/");
    let rejected = subscriptions::create(&operator, &settings_context(), &taken)
        .await
        .expect_err("taken");
    assert!(matches!(rejected, OperatorError::NameTaken), "{rejected}");

    let nowhere = NewSubscription::new("two", "nowhere", "http://127.0.0.1:9/");
    let created = subscriptions::create(&operator, &settings_context(), &nowhere).await;
    assert!(
        matches!(created, Err(OperatorError::NoSource(_))),
        "{created:?}"
    );

    let patch = serde_json::from_value(json!({"max_in_flight": 3, "rate": 2.0})).expect("a patch");
    let changed = subscriptions::update(
        &operator,
        &settings_context(),
        &id,
        &patch,
        subscriptions::OnLoss::Accept,
    )
    .await
    .expect("updated")
    .subscription;
    assert_eq!(changed.settings.max_in_flight, 3);
    assert_eq!(changed.settings.rate, Some(2.0));

    let old = subscriptions::show(&operator, &id).await.expect("there");
    let new = secrets::rotate_secret(
        &operator,
        &settings_context(),
        &id,
        None,
        Some(std::time::Duration::from_secs(60)),
    )
    .await;
    assert!(
        new.expect("rotated").expose_secret().starts_with("whsec_")
            && old.previous_secret_until.is_none()
    );
    assert!(
        subscriptions::show(&operator, &id)
            .await
            .expect("there")
            .previous_secret_until
            .is_some()
    );

    subscriptions::pause(&operator, &tester(), &id, Some("maintenance"))
        .await
        .expect("paused");
    rig.events(1).await;
    assert_eq!(claim_up_to(&rig.connection().await, 1).await, []);

    subscriptions::resume(&operator, &tester(), &id)
        .await
        .expect("resumed");
    assert_eq!(claim_up_to(&rig.connection().await, 1).await.len(), 1);
    assert_eq!(
        subscriptions::delete(&operator, &tester(), &id)
            .await
            .expect("deleted"),
        1
    );
    assert_eq!(
        rig.count("cancelled").await,
        1,
        "including claimed deliveries"
    );
    assert!(
        subscriptions::list(&operator, None)
            .await
            .expect("list")
            .is_empty()
    );
    assert!(matches!(
        subscriptions::delete(&operator, &tester(), &id).await,
        Err(OperatorError::NoSubscription(_))
    ));

    let actions: Vec<String> = rig
        .audited(&id)
        .await
        .into_iter()
        .map(|(action, _)| action)
        .collect();
    let expected = [
        "subscription.create",
        "subscription.update",
        "subscription.rotate_secret",
        "subscription.pause",
        "subscription.resume",
        "subscription.delete",
    ];
    assert_eq!(actions, expected);
    rig.subscribe("one", "http://127.0.0.1:9/").await;
}

#[tokio::test]
async fn delivery_and_its_attempts_are_read_at_one_moment() {
    let (rig, _, id) = failed().await;
    let operator = rig.operator().await;
    let (schedule, schemes) = Default::default();

    // The lock stops the reader between two of its statements.
    let writer = rig.db.client().await;
    let lock = "begin; lock table attempts";
    writer.batch_execute(lock).await.expect("a lock");
    let change_attempts = async {
        let waiting = "select count(*) from pg_stat_activity
            where datname = current_database() and wait_event_type = 'Lock'";
        rig.db.wait_for(waiting, "1").await;

        let change = "delete from attempts; commit";
        writer.batch_execute(change).await.expect("a commit");
    };

    let show = deliveries::show(&operator, &id, &schedule, &schemes);
    let (detail, ()) = tokio::join!(show, change_attempts);

    let detail = detail.expect("the delivery");
    assert_eq!(detail.delivery.attempts, 5);
    assert_eq!(detail.attempt_history.len(), 5);
}

#[tokio::test]
async fn delivery_explains_why_it_is_not_sent() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let operator = rig.operator().await;
    let claimed = rig.one_claimed(&connection).await;
    let reason = async || {
        deliveries::show(
            &operator,
            &claimed.id,
            &RetrySchedule::default(),
            &Default::default(),
        )
        .await
        .expect("there")
        .status_message
    };

    assert!(reason().await.contains("Sending."), "{}", reason().await);

    record(&connection, retryable(&claimed)).await;
    assert!(
        reason().await.contains("(attempt 2 of 10)"),
        "{}",
        reason().await
    );

    subscriptions::pause(
        &operator,
        &Actor::named("anna"),
        &claimed.subscription,
        Some("moving house"),
    )
    .await
    .expect("paused");
    assert!(
        reason()
            .await
            .contains("The subscription is paused by anna: moving house."),
        "{}",
        reason().await
    );

    subscriptions::resume(&operator, &Actor::named("anna"), &claimed.subscription)
        .await
        .expect("resumed");
    rig.advance(100.0).await;
    assert!(
        reason().await.contains("Sending next."),
        "{}",
        reason().await
    );

    let shown = deliveries::show(
        &operator,
        &claimed.id,
        &RetrySchedule::default(),
        &Default::default(),
    )
    .await
    .expect("there");
    assert_eq!(shown.attempt_history.len(), 1);
    let text = serde_json::to_string(&shown).expect("json");
    assert!(
        !text.contains("whsec_") && !text.contains("secret"),
        "{text}"
    );
}
