//! The window and events that a receiver cannot process, with real workers and default settings.

use crate::support::rig::{
    Rig, SOURCE, Worker, claim, claim_one, claim_request, claim_up_to, only_claim, record,
    retryable, settings_context, success,
};
use crate::support::window::{wait_for, waiting};
use hooks_inspector_domain::push::subscriptions;
use hooks_push_api::settings::NewSubscription;
use hooks_push_worker::store::ClaimedDelivery;
use hooks_testkit::gate::Gate;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn four_workers_grow_one_window_up_to_the_ceiling() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(200).delay(Duration::from_millis(200)));
    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
    new.settings.max_in_flight = 20;
    rig.subscribe_with(new).await;
    let workers = futures_util::future::join_all((0..4).map(|_| rig.worker(""))).await;

    rig.many_events(20_000).await;
    wait_for(&rig, "window_size = 20").await;

    let gate = Gate::closed();
    receiver.respond("/", Script::status(200).after(gate.clone()));
    let full = "select least(window_size, 20) from subscription_cursors";
    until(TIMEOUT, "the window to be full", async || {
        gate.waiting() >= rig.db.query_one(full, &[]).await.get::<_, i32>(0) as usize
    })
    .await;
    gate.open();
    futures_util::future::join_all(workers.into_iter().map(Worker::stop)).await;

    assert!(
        (11..=20).contains(&receiver.peak_in_flight()),
        "{}",
        receiver.peak_in_flight()
    );
}

#[tokio::test]
async fn receiver_that_is_away_gets_few_requests_and_then_everything() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::reset());
    rig.subscribe("one", &receiver.url("/")).await;
    rig.many_events(500).await;

    let worker = rig.worker("").await;
    wait_for(
        &rig,
        "window_size = 1 and backoff_seconds > 0 and window_reason = 'no_response'",
    )
    .await;
    assert!(
        rig.count("pending").await < 100,
        "the backlog stays in the log"
    );

    receiver.respond("/", Script::status(200));
    until(TIMEOUT, "all events", async || {
        rig.count("delivered").await == 500
    })
    .await;
    worker.stop().await;
}

#[tokio::test]
async fn retries_and_new_events_alternate_in_a_window_of_one_except_between_pauses() {
    for (pause_seconds, expected) in [(0, [true, false, true, false]), (1, [false; 4])] {
        let rig = Rig::new().await;
        rig.subscribe("one", "http://127.0.0.1:9/").await;
        let window = format!(
            "update subscription_cursors set window_size = 1, backoff_seconds = {pause_seconds}"
        );
        rig.run(&window).await;
        waiting(&rig, 30, -1.0).await;
        rig.many_events(20).await;

        let worker = rig.claiming_session().await;
        for is_retry in expected {
            let claim = claim_one(&worker).await;
            assert_eq!(claim.retry_budget_used > 0, is_retry, "{pause_seconds}");
            record(&worker, success(&claim)).await;
        }
    }
}

#[tokio::test]
async fn events_that_crash_the_handler_do_not_block_a_good_one() {
    let scenario = async |filter| {
        let rig = Rig::new().await;
        let receiver = Receiver::start().await;
        receiver.respond_with("/", |request| match request.header("x-hooks-sequence") {
            Some("101") => Script::status(200),
            _ => Script::close(),
        });
        let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
        new.settings.r#where = filter;
        rig.subscribe_with(new).await;
        rig.many_events(101).await;

        let workers = [rig.worker("").await, rig.worker("").await];
        until(TIMEOUT, "the good event", async || {
            rig.count("delivered").await == 1
        })
        .await;
        futures_util::future::join_all(workers.map(Worker::stop)).await;
    };

    tokio::join!(scenario(None), scenario(Some(json!("n>=0"))));
}

/// Claims as if a pause for `reason` had just ended.
async fn claim_after_pause(rig: &Rig, reason: &str) -> ClaimedDelivery {
    let pause = "update subscription_cursors
        set window_size = 1, window_reason = $1, backoff_seconds = 60,
            window_version = window_version + 1, failing_since = now()";
    rig.db.execute(pause, &[&reason]).await;

    let connection = rig.claiming_session().await;
    let claimed = only_claim(
        claim(&connection, &claim_request(10))
            .await
            .expect("a claim"),
    );
    assert_eq!(claim_up_to(&connection, 10).await, [], "the window is full");
    claimed
}

#[tokio::test]
async fn only_pauses_for_no_response_alternate_between_oldest_and_newest() {
    for (reason, ordered, expected) in [
        ("no_response", false, [1, 9, 2, 8]),
        ("no_response", true, [1, 2, 3, 4]),
        ("rate_limited", false, [1, 2, 3, 4]),
    ] {
        let rig = Rig::new().await;
        let mut new = NewSubscription::new("one", SOURCE, "http://127.0.0.1:9/");
        new.settings.ordered = ordered;
        rig.subscribe_with(new).await;
        rig.many_events(9).await;
        let connection = rig.connection().await;

        for sequence in expected {
            let claimed = claim_after_pause(&rig, reason).await;
            assert_eq!(claimed.sequence, sequence, "{reason}, ordered: {ordered}");

            record(
                &connection,
                if ordered {
                    success(&claimed)
                } else {
                    retryable(&claimed)
                },
            )
            .await;
        }
    }
}

#[tokio::test]
async fn event_that_was_tried_first_is_counted_and_sent_once() {
    let rig = Rig::new().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.many_events(2).await;
    rig.db
        .execute("update subscription_cursors set window_version = 1", &[])
        .await;
    let connection = rig.claiming_session().await;

    for (sequence, pending) in [(2, 2_i64), (1, 1)] {
        let claimed = claim_after_pause(&rig, "no_response").await;
        let counted = rig
            .db
            .query_one("select events from subscription_lag()", &[])
            .await;
        assert_eq!((claimed.sequence, counted.get(0)), (sequence, pending));
        record(&connection, success(&claimed)).await;
    }

    rig.many_events(1).await;
    let passed = claim(&connection, &claim_request(10))
        .await
        .expect("a claim");
    assert_eq!(
        only_claim(passed).sequence,
        3,
        "the claim that only passes event 2 is repeated at once"
    );
}

#[tokio::test]
async fn retry_after_pauses_the_subscription_until_its_url_changes() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(429).header("Retry-After", "200"));
    let id = rig.subscribe("one", &receiver.url("/")).await;
    rig.many_events(100).await;

    let worker = rig.worker("").await;
    wait_for(
        &rig,
        "backoff_until > now() + interval '100 seconds' and window_reason = 'rate_limited'",
    )
    .await;

    assert_eq!(claim_up_to(&rig.connection().await, 100).await, []);
    assert!(
        receiver.requests().len() <= 20,
        "{}",
        receiver.requests().len()
    );

    let moved = json!({"url": receiver.url("/moved")})
        .as_object()
        .cloned()
        .expect("an object");
    until(TIMEOUT, "all results", async || {
        rig.count("processing").await == 0
    })
    .await;
    subscriptions::update(
        &rig.operator().await,
        &settings_context(),
        &id,
        &moved,
        subscriptions::OnLoss::Accept,
    )
    .await
    .expect("changed");
    until(TIMEOUT, "all events", async || {
        rig.count("delivered").await == 100
    })
    .await;
    worker.stop().await;
}
