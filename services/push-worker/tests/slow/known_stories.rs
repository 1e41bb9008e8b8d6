//! Stories that once broke a promise. Unlike a seed, they stay the same when the generator changes.

use crate::support::model::driver::Driver;
use crate::support::model::story::Action::*;
use crate::support::model::story::Activity::*;
use crate::support::model::story::Customer::Ada;
use crate::support::model::story::Response::*;
use crate::support::model::story::Step::{self, *};
use crate::support::model::story::{Order, PERIOD, Recovery, Settings, Story};

const EVENT: Step = Run(Arrive(Ada));
const SUCCEED: Step = Run(Work(0, Accepted));
const FAIL: Step = Run(Work(0, Error));
const FAIL_FOR_GOOD: Step = Run(Work(0, LastError));
const BUSY: Step = Run(Work(0, Busy));
const NEXT_PERIOD: Step = Wait(PERIOD);

/// Plays the steps after some events, with every order, and with and without a filter.
async fn play(max_in_flight: usize, events: usize, steps: &[Step]) {
    let driver = Driver::new().await;
    let steps = [&vec![EVENT; events], steps].concat();

    for order in [Order::Plain, Order::Ordered, Order::ByKey, Order::Latest] {
        for has_filter in [false, true] {
            let settings = Settings {
                order,
                max_in_flight,
                has_filter,
                stops: false,
            };
            let story = Story {
                settings,
                steps: steps.clone(),
            };
            if let Err(fault) = driver.play(&story).await {
                panic!("{settings:?}: {fault:?}");
            }
        }
    }
}

#[tokio::test]
async fn bulk_retry_keeps_the_order() {
    let retry = Act(RetryAll, vec![Work(0, Accepted); 2]);
    play(10, 4, &[FAIL_FOR_GOOD, FAIL_FOR_GOOD, FAIL, retry]).await;
}

#[tokio::test]
async fn request_may_come_before_the_first_step_of_a_bulk_retry() {
    let retry = Act(RetryAll, vec![Work(0, Accepted)]);
    play(10, 2, &[FAIL_FOR_GOOD, retry]).await;
}

#[tokio::test]
async fn bulk_retry_skips_a_delivery_with_a_new_late_attempt() {
    let take_over = [
        Run(Claim(0, 1)),
        Run(LoseLeases(0)),
        Run(Work(1, LastError)),
    ];
    let retry = Act(RetryAll, vec![Record(0, Accepted)]);
    play(10, 1, &[&take_over[..], &[retry]].concat()).await;
}

#[tokio::test]
async fn event_that_replaces_a_delivery_before_its_retry_keeps_the_period() {
    let retry = Act(Retry(0), vec![Work(0, Accepted)]);
    play(10, 1, &[SUCCEED, EVENT, retry, SUCCEED]).await;
}

#[tokio::test]
async fn replay_repeats_a_delivery_that_ends_before_its_step() {
    let replay = Act(Replay(0), vec![Work(0, Accepted)]);
    play(10, 1, &[FAIL, Wait(5), replay]).await;
}

#[tokio::test]
async fn bulk_cancellation_sends_nothing() {
    let cancel = Act(CancelAll, vec![Work(0, Accepted)]);
    play(10, 4, &[FAIL, cancel]).await;
}

#[tokio::test]
async fn waits_of_a_failing_key_grow() {
    let round = [FAIL, EVENT, FAIL, Wait(5)];
    let steps = [vec![FAIL, NEXT_PERIOD], vec![round; 4].concat()].concat();
    play(10, 1, &steps).await;
}

#[tokio::test]
async fn newer_event_waits_for_retry_after() {
    play(
        10,
        1,
        &[BUSY, NEXT_PERIOD, BUSY, EVENT, BUSY, NEXT_PERIOD, BUSY],
    )
    .await;
}

#[tokio::test]
async fn retry_after_holds_when_a_replay_has_become_the_head() {
    let replay = Act(Replay(0), Vec::new());
    play(10, 2, &[SUCCEED, BUSY, replay, SUCCEED, SUCCEED]).await;
}

#[tokio::test]
async fn change_from_ordered_to_a_key_keeps_the_order() {
    let change = Act(Change(Order::ByKey), Vec::new());
    play(10, 3, &[FAIL, change, SUCCEED]).await;
}

#[tokio::test]
async fn due_retry_is_not_starved_in_a_window_of_one() {
    let steps = [vec![FAIL, Wait(5)], vec![SUCCEED; 4]].concat();
    play(1, 6, &steps).await;
}

#[tokio::test]
async fn bulk_retry_sends_no_older_state_last() {
    let fail_first = [FAIL_FOR_GOOD, NEXT_PERIOD, FAIL_FOR_GOOD, EVENT];
    let deliver_second = [SUCCEED, NEXT_PERIOD, SUCCEED, Act(RetryAll, Vec::new())];
    play(10, 1, &[fail_first, deliver_second].concat()).await;
}

#[tokio::test]
async fn due_retry_passes_a_backlog_that_has_deliveries() {
    let create_all = vec![[Run(Read(0)), Run(Write(0))]; 7].concat();
    let steps = [create_all, vec![FAIL, Wait(5)], vec![SUCCEED; 4]].concat();
    let settings = Settings {
        order: Order::Plain,
        max_in_flight: 1,
        has_filter: true,
        stops: false,
    };
    // Time passes for all of them, so the backlog stays due before the retry.
    let story = Story {
        settings,
        steps: [vec![EVENT; 28], steps].concat(),
    };

    Driver::new().await.play(&story).await.expect("no fault");
}

#[tokio::test]
async fn bulk_retry_sees_newer_events_from_before_debounce() {
    let change = Act(Change(Order::Latest), Vec::new());
    play(
        1,
        2,
        &[FAIL_FOR_GOOD, SUCCEED, change, Act(RetryAll, Vec::new())],
    )
    .await;
}

#[tokio::test]
async fn stale_token_releases_nothing() {
    let steps = [
        Read(0),
        Write(0),
        Claim(0, 1),
        LoseLeases(0),
        Claim(1, 1),
        Release(0),
    ];
    play(10, 1, &steps.map(Run)).await;
}

#[tokio::test]
async fn short_outage_ends_without_passing_a_turn_or_retry_after() {
    let recover = Recover(Recovery::Short(0));
    let fail_twice = [FAIL, NEXT_PERIOD, FAIL, recover.clone(), FAIL];
    let busy = [
        EVENT,
        recover.clone(),
        BUSY,
        recover,
        SUCCEED,
        Wait(5),
        SUCCEED,
    ];
    play(10, 3, &[&fail_twice[..], &busy].concat()).await;
}
