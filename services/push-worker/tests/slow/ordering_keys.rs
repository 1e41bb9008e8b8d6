//! Conformance: ordering keys (services/push-worker/README.md, invariant "one request per key").

use crate::support::again;
use crate::support::keyed::{KeyedSubscription, WorkerProcesses, sequence_and_attempt};
use crate::support::rig::{
    SOURCE, claim_one, claim_request, claim_up_to, final_failure, only_claim, record, release,
    retryable, success, tester,
};
use futures_util::future::join_all;
use hooks_core::event::delivery::DeliveryId;
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_domain::push::bulk_retry::BulkFilter;
use hooks_inspector_domain::push::error::OperatorError;
use hooks_inspector_domain::push::{deliveries, subscriptions};
use hooks_postgres::{ConnectionOptions, DatabaseTarget, Transaction, connect};
use hooks_push_api::LagCause;
use hooks_push_worker::claim::batch::{self, ClaimRequest};
use hooks_push_worker::claim::plan::Revisit;
use hooks_push_worker::store;
use hooks_testkit::proxy::{At, Proxy};
use hooks_testkit::receiver::{Receiver, Request, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;
use std::cell::Cell;
use std::time::Duration;

/// Counts the keys that would wait forever.
const FORGOTTEN: &str = "select count(*) from (
    select from deliveries where completed_at is null and key_hash is not null group by key_hash
    having count(next_attempt_at) = 0 and key_hash not in (select key_hash from changed_keys)) k";
const OPEN: &str = "select count(*) from deliveries where completed_at is null";
const CHANGED_KEYS: &str = "select count(*) from changed_keys";

#[tokio::test]
async fn each_key_arrives_in_order_despite_failures_and_kills() {
    const HANDLER: Duration = Duration::from_millis(20);
    let events = hooks_testkit::small_or_full(500, 1_000);
    let keyed = KeyedSubscription::new(events, "(sequence - 1) / 5").await;
    let receiver = Receiver::start().await;
    receiver.respond_with("/", move |request| {
        let (sequence, attempt) = sequence_and_attempt(request);
        let fails = sequence.is_multiple_of(7) && attempt == 1;
        Script::status(if fails { 500 } else { 200 }).delay(HANDLER)
    });
    keyed
        .change(json!({"url": receiver.url("/"), "retry": {"schedule": ["10ms", "10ms"]}}))
        .await;

    let mut workers = WorkerProcesses::start(&keyed).await;
    for requests in [100, 200, 300, 400] {
        until(TIMEOUT, "more requests", async || {
            workers.end_lost_leases(&keyed.rig).await;
            receiver.requests().len() >= requests
        })
        .await;
        workers.kill_next(&keyed.rig).await;
    }
    until(TIMEOUT, "all delivered", async || {
        workers.end_lost_leases(&keyed.rig).await;
        keyed.rig.count("delivered").await == i64::from(events)
    })
    .await;

    let mut requests = receiver.requests();
    requests.retain(|request| request.complete);
    let key = |request: &Request| (sequence_and_attempt(request).0 - 1) / 5;
    requests.sort_by_key(|request| (key(request), request.arrived));
    for pair in requests
        .windows(2)
        .filter(|pair| key(&pair[0]) == key(&pair[1]))
    {
        let first = sequence_and_attempt(&pair[0]);
        let second = sequence_and_attempt(&pair[1]);
        assert!(first <= second, "{first:?} has overtaken {second:?}");

        // Only a kill repeats the number of an attempt.
        assert!(
            first == second || pair[1].arrived >= pair[0].arrived + HANDLER,
            "{second:?} overlaps"
        );
    }
    assert!(
        receiver.peak_in_flight() > 1,
        "different keys are sent in parallel"
    );
}

#[tokio::test]
async fn no_key_is_forgotten_beside_operators_erasure_and_expiry() {
    let steps = hooks_testkit::small_or_full(32, 80);
    let keyed = &KeyedSubscription::new(5 * steps as i32, "sequence % 12").await;
    let is_done = &Cell::new(false);
    let actions = &Cell::new(0);

    let work = async || {
        let connection = keyed.rig.claiming_session().await;
        let round = async || {
            for claim in claim_up_to(&connection, 10).await {
                match rand::random::<u8>() % 8 {
                    0 => record(&connection, final_failure(&claim)).await,
                    1 | 2 if !is_done.get() => record(&connection, retryable(&claim)).await,
                    _ => record(&connection, success(&claim)).await,
                };
                assert_eq!(keyed.count(FORGOTTEN).await, 0);
            }
        };

        // One deadline for all actions would measure the machine's speed.
        while !is_done.get() {
            let seen = actions.get();
            until(TIMEOUT, "the next action", async || {
                round().await;
                actions.get() > seen
            })
            .await;
        }
        until(TIMEOUT, "all deliveries to end", async || {
            round().await;
            keyed.count(OPEN).await == 0
        })
        .await;
    };

    let operate = async {
        for step in 0..steps {
            keyed.create(5).await;
            act(keyed, step).await;
            assert_eq!(keyed.count(FORGOTTEN).await, 0, "step {step}");
            actions.set(step + 1);
        }
        is_done.set(true);
        hooks_core::db::reschedule::restart(&keyed.operator, &keyed.id)
            .await
            .expect("restarted");
    };

    keyed.create(30).await;
    tokio::join!(join_all((0..4).map(|_| work())), operate);
}

/// One action on a random delivery. It may be rejected, because workers change states meanwhile.
async fn act(keyed: &KeyedSubscription, step: usize) {
    let KeyedSubscription {
        rig, id, operator, ..
    } = keyed;
    let actor = &tester();
    let random = "select id, sequence from deliveries where not erased
        order by (completed_at is null
            and next_attempt_at is not null) = $1 desc, random() limit 1";
    let row = rig.db.query_one(random, &[&rand::random::<bool>()]).await;
    let delivery: DeliveryId = row.get(0);
    let sequence: i64 = row.get(1);

    match step % 8 {
        _ if step == 16 => {
            let owner = rig.db.client().await;
            let expire = include_str!("../../src/maintenance/store/expire_backlog.sql");
            let expire = hooks_postgres::number_parameters(expire);
            let from = time::OffsetDateTime::UNIX_EPOCH;
            let before = time::OffsetDateTime::now_utc() - time::Duration::HOUR;
            let age = format!(
                "begin; select from subscription_cursors for no key update;
                update deliveries set received_at = 'epoch'
                    where sequence between {sequence} and {sequence} + 5"
            );
            owner.batch_execute(&age).await.expect("aged");
            owner
                .execute(&*expire, &[&SOURCE, &from, &before, &1_i64, &i64::MAX])
                .await
                .expect("expired");
            let undo = "update deliveries set received_at = (select min(received_at) from events)
                where received_at = 'epoch'; commit";
            owner.batch_execute(undo).await.expect("committed");
        }
        0 => assert_no_database_error(again::try_retry(operator, &delivery).await.err()),
        1 => assert_no_database_error(deliveries::cancel(operator, actor, &delivery).await.err()),
        2 | 3 => assert_no_database_error(
            again::replay(operator, SOURCE, sequence, ReplayTargets::All)
                .await
                .err(),
        ),
        4 => assert_no_database_error(
            again::retry_where(operator, &BulkFilter::default())
                .await
                .err(),
        ),
        5 => keyed.erase(sequence).await,
        6 => {
            keyed
                .change(json!({"ordering_key": ["key", format!("other{step}")]}))
                .await
        }
        _ => {
            hooks_core::db::reschedule::restart(operator, id)
                .await
                .expect("restarted");
        }
    }
}

fn assert_no_database_error(error: Option<OperatorError>) {
    assert!(
        !matches!(error, Some(OperatorError::Database(_))),
        "{error:?}"
    );
}

#[tokio::test]
async fn erasure_leaves_no_hash_and_frees_other_keys() {
    let keyed = KeyedSubscription::new(6, "sequence / 3").await;
    keyed.create(5).await;
    keyed.create_after(1, keyed.erase(6)).await;
    let [_, done, _] = keyed.claims([1, 3, 6]).await;
    record(&keyed.worker, success(&done)).await;

    keyed
        .run("update subscription_cursors set state = 'paused'")
        .await;
    for sequence in [1, 3, 4, 5] {
        keyed.erase(sequence).await;
    }

    let hashes = "select count(key_hash)
        from (select key_hash from deliveries union select key_hash from changed_keys) h";
    assert_eq!(keyed.count(hashes).await, 1, "only that of event 2");

    keyed
        .run("update subscription_cursors set state = 'active'")
        .await;
    keyed.claims([2]).await;
    keyed.erase(2).await;
    assert_eq!(keyed.count(hashes).await, 0);
}

#[tokio::test]
async fn removing_the_setting_or_the_subscription_ends_all_waiting() {
    for deletes in [false, true] {
        let keyed = KeyedSubscription::new(4, "sequence % 2").await;
        keyed.create(4).await;
        let [first, _] = keyed.claims([1, 2]).await;
        record(&keyed.worker, final_failure(&first)).await;

        if deletes {
            subscriptions::delete(&keyed.operator, &tester(), &keyed.id)
                .await
                .expect("deleted");
        } else {
            keyed.change(json!({"ordering_key": null})).await;
            again::retry(&keyed.operator, &first.id).await;
            release(&keyed.worker, &keyed.claims([1, 3, 4]).await).await;
        }

        assert_eq!(keyed.count(CHANGED_KEYS).await, 0);
    }
}

#[tokio::test]
async fn newest_event_after_a_pause_is_the_head_of_a_key() {
    for events in [5, 1_100] {
        let keyed = KeyedSubscription::new(events, "least(sequence, 3)").await;
        keyed.create(600).await;
        keyed.create(600).await;
        keyed
            .run(
                "update subscription_cursors set window_size = 1, window_reason = 'no_response',
            backoff_seconds = 1, window_version = 2",
            )
            .await;
        keyed.claims([3]).await;
    }
}

#[tokio::test]
async fn wait_is_lagging_unless_it_is_behind_a_failing_delivery() {
    let keyed = KeyedSubscription::new(4, "7").await;
    keyed.create(4).await;
    let [first] = keyed.claims([1]).await;

    let age = "update deliveries set received_at = now() - interval '30 minutes';
        update subscription_cursors set state_at = now() - interval '1 hour';
        insert into service_instances
            values (gen_random_uuid(), 'push-worker', '', '', now(), 'infinity')";
    keyed.run(age).await;
    assert_eq!(keyed.troubles().await, "lagging");
    assert_eq!(
        store::lag(&keyed.worker).await.expect("the lag")[0].limited_by,
        Some(LagCause::Order)
    );

    record(&keyed.worker, success(&first)).await;
    assert_eq!(keyed.troubles().await, "lagging", "between two heads");

    let [second] = keyed.claims([2]).await;
    record(&keyed.worker, retryable(&second)).await;

    for (age, expected) in [(0, "lagging"), (10, ""), (16, "blocked")] {
        let change = format!("update attempts set started_at = now() - interval '{age} minutes'");
        keyed.run(&change).await;
        assert_eq!(keyed.troubles().await, expected, "after {age} minutes");
    }

    let announce = "insert into incidents
            (kind, subject, subject_kind, severity, since, opened_at, delivery_id)
        select 'retrying', subscription_id, 'subscription', 'warning', now(), now(), id
        from deliveries where sequence = 2";
    keyed.run(announce).await;
    again::retry(&keyed.operator, &second.id).await;
    assert_eq!(
        keyed.troubles().await,
        "blocked",
        "a retry is no success yet"
    );

    deliveries::cancel(&keyed.operator, &tester(), &second.id)
        .await
        .expect("cancelled");
    assert_eq!(keyed.troubles().await, "", "the key gets time to catch up");
}

/// A bulk retry takes batches by id. An earlier event in a later batch would be overtaken.
#[tokio::test]
async fn ids_of_new_deliveries_follow_the_order_of_their_events() {
    let keyed = KeyedSubscription::new(50, "1").await;
    keyed.create(50).await;

    let in_place = "select count(*)
        from (select sequence, rank() over (order by id) from deliveries) d where sequence = rank";
    assert_eq!(keyed.count(in_place).await, 50);
}

/// Locking is one round trip. Advancing the keys is blocked here, so whatever is sent after that
/// statement has not waited for a response.
#[tokio::test]
async fn next_event_of_a_key_needs_two_round_trips_and_one_claim() {
    let keyed = KeyedSubscription::new(3, "1").await;
    keyed.create(3).await;

    let url = keyed.rig.db.url_for("push_worker");
    let proxy = Proxy::to_database(&url).await;
    let target = DatabaseTarget::parse(&proxy.url(&url).into()).expect("a URL");
    let connection = connect(&target, &ConnectionOptions::without_limits("test"))
        .await
        .expect("a session");
    let request = ClaimRequest {
        subscriptions: vec![keyed.id.clone()],
        ..claim_request(10)
    };
    let claim = || batch::claim(&connection, &request, |_| true);

    // The first claim prepares the statements.
    let first = only_claim(claim().await.expect("a claim"));
    record(&keyed.worker, success(&first)).await;

    let blocker = keyed.rig.db.client().await;
    blocker
        .batch_execute("begin; lock changed_keys in share mode")
        .await
        .expect("a lock");
    let statements = proxy.count(At::sql(|_| true).always());
    let release = async {
        // begin and lock; two passes, claim, commit, event and confirmation.
        until(TIMEOUT, "eight statements", async || {
            statements.fired() == 8
        })
        .await;
        blocker.batch_execute("commit").await.expect("commit");
    };
    let (batch, ()) = tokio::join!(claim(), release);
    let batch = batch.expect("a claim");

    assert_eq!(statements.fired(), 8);
    assert_eq!(batch.events.len(), 1);
    assert_eq!(batch.unfinished, [(keyed.id.clone(), Revisit::AfterResult)]);
    assert_eq!(only_claim(batch).sequence, 2);
}

/// Each success changes a key, which looks as if a first attempt might be next.
#[tokio::test]
async fn retries_of_several_keys_follow_each_other_in_a_window_of_one() {
    let keyed = KeyedSubscription::new(3, "sequence").await;
    keyed.create(3).await;
    for claimed in keyed.claims([1, 2, 3]).await {
        record(&keyed.worker, retryable(&claimed)).await;
    }
    keyed.change(json!({"max_in_flight": 1})).await;
    keyed
        .run("update deliveries set next_attempt_at = now()")
        .await;

    for _ in 0..3 {
        let retry = claim_one(&keyed.worker).await;
        record(&keyed.worker, success(&retry)).await;
    }
}

#[tokio::test]
async fn bulk_retry_leaves_the_hold_of_another_action_which_then_expires() {
    let keyed = KeyedSubscription::new(1, "7").await;
    keyed.create(1).await;
    let [first] = keyed.claims([1]).await;
    record(&keyed.worker, final_failure(&first)).await;
    let other_action = "update subscription_cursors
        set held_until = now() + interval '1 hour', held_by = array[gen_random_uuid()]";
    keyed.run(other_action).await;

    let all = BulkFilter::default();
    again::retry_where(&keyed.operator, &all)
        .await
        .expect("retried");

    keyed.claims([]).await;
    keyed
        .run("update subscription_cursors set held_until = now()")
        .await;
    keyed.claims([1]).await;
}

#[tokio::test]
async fn next_delivery_starts_whenever_the_result_commits() {
    let keyed = KeyedSubscription::new(5, "7").await;
    let recorder = keyed.rig.connection().await;
    keyed.create(1).await;
    let [before] = keyed.claims([1]).await;
    record(&recorder, success(&before)).await;
    keyed.create(1).await;

    let [during] = keyed.claims([2]).await;
    let creation = Transaction::begin(&keyed.worker).await.expect("begun");
    keyed.create(1).await;
    record(&recorder, success(&during)).await;
    assert_eq!(claim_up_to(&recorder, 10).await, []);

    creation.commit().await.expect("committed");

    let [around] = keyed.claims([3]).await;
    let result = Transaction::begin(&recorder).await.expect("begun");
    record(&recorder, success(&around)).await;
    keyed.create(1).await;
    keyed.claims([]).await;
    result.commit().await.expect("committed");

    let [after] = keyed.claims([4]).await;
    keyed.create(1).await;
    keyed.claims([]).await;
    record(&recorder, success(&after)).await;
    keyed.claims([5]).await;
}

#[tokio::test]
async fn retried_earlier_event_goes_next() {
    let keyed = KeyedSubscription::new(3, "7").await;
    keyed.create(3).await;

    for is_being_sent in [true, false] {
        let [first] = keyed.claims([1]).await;
        record(&keyed.worker, final_failure(&first)).await;
        let [second] = keyed.claims([2]).await;
        let retry = async || again::retry(&keyed.operator, &first.id).await;
        if is_being_sent {
            retry().await;
            keyed.claims([]).await;
            record(&keyed.worker, retryable(&second)).await;
        } else {
            record(&keyed.worker, retryable(&second)).await;
            keyed.rig.advance(-3600.0).await;
            keyed.claims([]).await;
            retry().await;
        }
    }

    for sequence in 1..=3 {
        let [next] = keyed.claims([sequence]).await;
        record(&keyed.worker, success(&next)).await;
    }
}
