//! Conformance: `debounce` (services/push-worker/README.md, invariant "the newest event wins").

use crate::support::credentials::delivered;
use crate::support::debounce::{
    EARLY_RETRY, LATE_RETRY, PERIOD, claim_after, claim_first, debounce, fail, received,
    replacements, start_receiver, wait_for_replaced,
};
use crate::support::keyed::{KeyedSubscription, WorkerProcesses, sequence_and_attempt};
use crate::support::rig::{LONG_WAIT, SOURCE, backlog_size, claim_up_to, record, result, success};
use hooks_core::event::delivery::FailureReason;
use hooks_push_api::Outcome;
use hooks_push_worker::store::ClaimedDelivery;
use hooks_push_worker::work::verdict::Verdict;
use hooks_testkit::events::NewEvent;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;
use std::time::Duration;

/// Lets the provider send the first event again.
async fn redeliver_first(keyed: &KeyedSubscription) {
    // Only a late duplicate counts as a redelivery.
    keyed.rig.db.age_events(SOURCE, "1 day").await;
    let redeliver = "select record_duplicate($1, 1, 'github')";
    let is_redelivery: bool = keyed.rig.db.query_one(redeliver, &[&SOURCE]).await.get(0);
    assert!(is_redelivery);
}

#[tokio::test]
async fn steady_stream_gets_a_request_in_every_period() {
    let keyed = debounce(100, "7").await;

    let mut sent = Vec::new();
    for _ in 0..100 {
        keyed.create(1).await;
        keyed.rig.advance(PERIOD / 10.0).await;
        for claim in claim_up_to(&keyed.worker, 10).await {
            record(&keyed.worker, success(&claim)).await;
            sent.push(claim.sequence);
        }
    }

    assert_eq!(sent, [10, 20, 30, 40, 50, 60, 70, 80, 90, 100]);
}

#[tokio::test]
async fn newest_event_of_each_key_arrives_last_despite_failures_and_kills() {
    const KEYS: u64 = 13;
    const HANDLER: Duration = Duration::from_millis(200);
    let keyed = KeyedSubscription::new(2 * KEYS as i32, &format!("sequence % {KEYS}")).await;
    let receiver = Receiver::start().await;
    receiver.respond_with("/", |request| {
        let (sequence, attempt) = sequence_and_attempt(request);
        let fails = sequence.is_multiple_of(4) && attempt == 1;
        Script::status(if fails { 500 } else { 200 }).delay(HANDLER)
    });
    let retry = json!({"schedule": ["10ms", "10ms"]});
    keyed
        .change(json!({"url": receiver.url("/"), "debounce": "1s", "retry": retry}))
        .await;

    // One event for each key, so that a key remains the remainder of the sequence.
    let event = NewEvent::of(SOURCE);
    let bodies: Vec<String> = (1..=KEYS)
        .map(|n| json!({"key": n % KEYS}).to_string())
        .collect();

    let mut workers = WorkerProcesses::start(&keyed).await;
    for requests in [5, 20, 35, 50] {
        until(TIMEOUT, "requests while events arrive", async || {
            keyed.rig.db.append_bodies(&event, &bodies).await;
            workers.end_lost_leases(&keyed.rig).await;
            receiver.requests().len() >= requests
        })
        .await;
        workers.kill_next(&keyed.rig).await;
    }

    let last = keyed.rig.db.append_bodies(&event, &bodies).await;
    let ended = "select count(*) from deliveries
        where state = 'delivered' or replaced_by > sequence";
    until(TIMEOUT, "all to be delivered or replaced", async || {
        workers.end_lost_leases(&keyed.rig).await;
        keyed.count(ended).await == last
    })
    .await;

    for newest in (0..KEYS).map(|offset| last as u64 - offset) {
        let mut of_key = received(&receiver);
        of_key.retain(|sequence| sequence % KEYS == newest % KEYS);
        assert!(of_key.is_sorted(), "{of_key:?}");
        assert_eq!(of_key.last(), Some(&newest));
    }
    assert!(keyed.rig.count("cancelled").await > 0);
}

#[tokio::test]
async fn event_replaces_a_waiting_retry_and_is_due_at_the_earlier_time() {
    for retry in [EARLY_RETRY, LATE_RETRY] {
        let keyed = debounce(2, "7").await;
        let first = claim_first(&keyed).await;
        fail(&keyed, &first, retry).await;

        keyed.create(1).await;

        assert_eq!(replacements(&keyed).await, [(1, 2)]);
        claim_after(&keyed, retry.min(PERIOD), 2).await;
    }
}

#[tokio::test]
async fn all_keys_arrive_after_one_period_at_any_size() {
    // Always more than the 1,000 untried deliveries that a subscription may have.
    let keys = (backlog_size() / 40).max(1_210);
    let keyed = debounce(keys, "sequence").await;
    let receiver = start_receiver(&keyed).await;

    let _worker = keyed.rig.worker(LONG_WAIT).await;
    until(TIMEOUT, "the period of every key to begin", async || {
        keyed.rig.count("pending").await == i64::from(keys)
    })
    .await;
    assert!(receiver.requests().is_empty());

    keyed.rig.advance(PERIOD).await;
    delivered(&keyed.rig, i64::from(keys)).await;
}

#[tokio::test]
async fn last_attempt_fails_the_delivery_only_if_no_newer_event_waits() {
    let keyed = debounce(2, "7").await;
    keyed.change(json!({"on_failure": "stop"})).await;
    let fail_last_attempt = async |claim: &ClaimedDelivery| {
        let verdict = Verdict::Failed(FailureReason::Exhausted);
        record(&keyed.worker, result(claim, Outcome::HttpError, verdict)).await
    };
    let first = claim_first(&keyed).await;
    keyed.create(1).await;
    keyed.claims([]).await;

    assert!(!fail_last_attempt(&first).await.has_failed);
    let second = claim_after(&keyed, PERIOD, 2).await;
    assert_eq!(replacements(&keyed).await, [(1, 2)]);

    assert!(fail_last_attempt(&second).await.has_failed);
    assert_eq!(keyed.rig.count("failed").await, 1);
}

#[tokio::test]
async fn all_events_have_one_key_without_an_ordering_key() {
    let keyed = debounce(11, "sequence").await;
    keyed.change(json!({"ordering_key": null})).await;
    keyed.rig.event(b"\xff not JSON", &[]).await;
    let receiver = start_receiver(&keyed).await;

    let worker = keyed.rig.worker(LONG_WAIT).await;
    wait_for_replaced(&keyed, &worker, 11).await;
    keyed.rig.advance(PERIOD).await;
    delivered(&keyed.rig, 1).await;

    assert_eq!(received(&receiver), [12]);
}

#[tokio::test]
async fn events_without_a_key_are_sent_at_once() {
    let keyed = debounce(3, "case when sequence = 1 then 7 end").await;
    keyed.create(3).await;

    keyed.claims([2, 3]).await;
    assert_eq!(keyed.rig.count("pending").await, 1);
}

#[tokio::test]
async fn redelivery_by_the_provider_revives_no_replaced_event() {
    let keyed = debounce(2, "7").await;
    keyed.create(2).await;

    redeliver_first(&keyed).await;

    claim_after(&keyed, PERIOD, 2).await;
    assert_eq!(replacements(&keyed).await, [(1, 2)]);
}

#[tokio::test]
async fn pending_event_is_still_replaced_after_its_redelivery() {
    let keyed = debounce(2, "7").await;
    keyed.create(1).await;
    redeliver_first(&keyed).await;
    let [first] = keyed.claims([1]).await;
    fail(&keyed, &first, LATE_RETRY).await;

    keyed.create(1).await;

    claim_after(&keyed, PERIOD, 2).await;
    assert_eq!(replacements(&keyed).await, [(1, 2)]);
}

#[tokio::test]
async fn changing_the_key_ends_periods() {
    let keyed = debounce(1, "7").await;
    keyed.create(1).await;
    keyed.claims([]).await;

    keyed.change(json!({"ordering_key": null})).await;

    keyed.claims([1]).await;
}

#[tokio::test]
async fn removing_the_setting_ends_periods_but_keeps_the_order_of_a_key() {
    let keyed = debounce(3, "sequence % 2").await;
    let first = claim_first(&keyed).await;
    keyed.create(2).await;

    keyed.change(json!({"debounce": null})).await;

    keyed.claims([2]).await;
    record(&keyed.worker, success(&first)).await;
    keyed.claims([3]).await;
}

#[tokio::test]
async fn removing_the_setting_ends_the_period_without_an_ordering_key() {
    let keyed = debounce(2, "sequence").await;
    keyed.change(json!({"ordering_key": null})).await;
    keyed.create(2).await;
    keyed.claims([]).await;

    keyed.change(json!({"debounce": null})).await;

    keyed.claims([2]).await;
}

#[tokio::test]
async fn changing_the_setting_leaves_due_times() {
    let keyed = debounce(2, "sequence").await;
    keyed.create(1).await;

    keyed.change(json!({"debounce": "30m"})).await;
    keyed.create(1).await;

    let second = claim_after(&keyed, PERIOD / 2.0, 2).await;
    record(&keyed.worker, success(&second)).await;
    claim_after(&keyed, PERIOD / 2.0, 1).await;
}

/// The event's creation replaces the first few, and claims the rest. The metric must count both.
#[tokio::test]
async fn next_event_replaces_a_backlog_from_before_the_setting() {
    let keyed = KeyedSubscription::new(301, "7").await;
    let receiver = start_receiver(&keyed).await;
    keyed.create(300).await;
    let [first] = keyed.claims([1]).await;
    fail(&keyed, &first, LATE_RETRY).await;

    keyed.change(json!({"debounce": "1h"})).await;
    let worker = keyed.rig.worker(LONG_WAIT).await;
    wait_for_replaced(&keyed, &worker, 300).await;

    keyed.rig.advance(PERIOD).await;
    delivered(&keyed.rig, 1).await;
    assert_eq!(received(&receiver), [301]);
}

#[tokio::test]
async fn event_that_is_erased_before_its_delivery_exists_replaces_nothing() {
    let keyed = debounce(2, "7").await;
    keyed.create(1).await;

    keyed.create_after(1, keyed.erase(2)).await;

    keyed.rig.advance(PERIOD).await;
    keyed.claims([1, 2]).await;
}

#[tokio::test]
async fn locked_delivery_is_skipped_and_replaced_by_the_next_claim() {
    let keyed = debounce(2, "7").await;
    keyed.create(1).await;
    keyed.rig.advance(PERIOD).await;

    let blocker = keyed.rig.db.client().await;
    let lock = "begin; select from deliveries for no key update";
    blocker.batch_execute(lock).await.expect("locked");
    keyed.create(1).await;
    assert_eq!(keyed.rig.count("pending").await, 2);
    blocker.batch_execute("commit").await.expect("committed");

    keyed.claims([2]).await;
    assert_eq!(replacements(&keyed).await, [(1, 2)]);
}

#[tokio::test]
async fn full_batch_is_replaced_only_by_its_last_event_that_fits() {
    let keyed = debounce(1_200, "7").await;

    keyed.create(1_200).await;

    let expected: Vec<_> = (1..1_000).map(|sequence| (sequence, 1_000)).collect();
    assert_eq!(replacements(&keyed).await, expected);
    claim_after(&keyed, PERIOD, 1_000).await;
}

#[tokio::test]
async fn batch_is_not_replaced_by_an_erased_event() {
    let keyed = debounce(3, "7").await;

    keyed.create_after(3, keyed.erase(3)).await;

    assert_eq!(replacements(&keyed).await, [(1, 2)]);
}

#[tokio::test]
async fn erased_event_in_a_batch_keeps_no_key() {
    let keyed = debounce(3, "7").await;

    keyed.create_after(3, keyed.erase(2)).await;

    let keys = "select count(key_hash) from deliveries where sequence = 2";
    assert_eq!(keyed.count(keys).await, 0);
}

#[tokio::test]
async fn batch_is_not_replaced_by_an_event_that_was_replayed_before() {
    let keyed = KeyedSubscription::new(3, "7").await;
    // A replay with `ignore_filter` can do this for an event that is not reached yet.
    keyed.change(json!({"ordering_key": null})).await;
    let replayed = "insert into deliveries (
            id, subscription_id, source, sequence, received_at, state, next_attempt_at, replayed)
        select 'dlv_early', subscription.id, source, sequence, received_at, 'pending', now(), true
        from subscriptions subscription join events using (source)
        where sequence = 3";
    keyed.run(replayed).await;
    keyed.change(json!({"debounce": "1h"})).await;

    keyed.create(3).await;

    assert_eq!(replacements(&keyed).await, [(1, 2)]);
}

#[tokio::test]
async fn burst_reads_few_index_entries_under_an_old_snapshot() {
    const EVENTS: i64 = 2_000;
    let keyed = debounce(EVENTS as i32, "7").await;
    let dump = keyed.rig.db.client().await;
    let snapshot = "begin isolation level repeatable read; select 1";
    dump.batch_execute(snapshot).await.expect(snapshot);

    for _ in 0..EVENTS / 200 {
        keyed.create(200).await;
    }

    let flush = "select pg_stat_force_next_flush()";
    keyed.worker.batch_execute(flush).await.expect(flush);
    let sql =
        "select sum(idx_tup_read)::bigint from pg_stat_user_indexes where relname = 'deliveries'";
    let entries = keyed.count(sql).await;
    println!("{entries} index entries for {EVENTS} events");
    assert!((1..5 * EVENTS).contains(&entries));
    assert_eq!(keyed.rig.count("pending").await, 1);
}

#[tokio::test]
async fn event_waits_for_an_open_request_and_for_its_own_period() {
    let keyed = debounce(4, "7").await;
    let first = claim_first(&keyed).await;

    // The request ends before the period.
    keyed.create(2).await;
    keyed.claims([]).await;
    record(&keyed.worker, success(&first)).await;
    let third = claim_after(&keyed, PERIOD, 3).await;

    // The period ends before the request. `advance` would also end the lease.
    keyed.create(1).await;
    keyed
        .run("update deliveries set period_ends_at = now() where sequence = 4")
        .await;
    keyed.claims([]).await;
    record(&keyed.worker, success(&third)).await;
    keyed.claims([4]).await;

    assert_eq!(replacements(&keyed).await, [(2, 3)]);
}

#[tokio::test]
async fn waiting_event_replaces_a_request_that_fails() {
    for retry in [EARLY_RETRY, LATE_RETRY] {
        let keyed = debounce(2, "7").await;
        let first = claim_first(&keyed).await;
        keyed.create(1).await;
        keyed.claims([]).await;

        fail(&keyed, &first, retry).await;

        claim_after(&keyed, retry.min(PERIOD), 2).await;
        assert_eq!(replacements(&keyed).await, [(1, 2)]);
    }
}
