use crate::fixture::{Event, PATIENCE, failure, handler, runner, sent};
use futures_util::future::join_all;
use futures_util::poll;
use hooks_outgoing::script::Error;
use parking_lot::Mutex;
use std::time::Duration;

// A future that is polled once takes a turn or a place in the queue, and keeps it until it is
// polled again or dropped.

#[tokio::test]
async fn one_key_occupies_only_one_child() {
    let runner = runner();
    let event = Event::json("{}");
    let script = handler("");

    let mut backlog: Vec<_> = (0..3)
        .map(|_| Box::pin(event.run_as(&runner, "a", &script, PATIENCE)))
        .collect();
    for call in &mut backlog {
        assert!(poll!(call).is_pending());
    }

    sent(event.run_as(&runner, "b", &script, Duration::ZERO).await);
    let run = event.run_as(&runner, "a", &script, Duration::ZERO).await;
    assert!(matches!(run.result, Err(Error::NoFreeChild)));
}

#[tokio::test]
async fn third_key_gets_no_turn_until_a_call_is_dropped() {
    let runner = runner();
    let event = Event::json("{}");
    let endless = handler("for (;;);");

    let mut running =
        ["a", "b"].map(|key| Box::pin(event.run_as(&runner, key, &endless, PATIENCE)));
    for call in &mut running {
        assert!(poll!(call).is_pending());
    }

    let run = event
        .run_as(&runner, "c", &handler(""), Duration::from_millis(10))
        .await;
    assert!(matches!(run.result, Err(Error::NoFreeChild)));

    drop(running);
    sent(
        event
            .run_as(&runner, "a", &handler(""), Duration::ZERO)
            .await,
    );
}

#[tokio::test]
async fn keys_that_exceeded_a_limit_share_one_child_until_they_succeed() {
    let runner = runner();
    let event = Event::json("{}");
    let endless = handler("for (;;);");
    let script = handler("");

    for run in join_all(["a", "b"].map(|key| event.run_as(&runner, key, &endless, PATIENCE))).await
    {
        failure(run.result);
    }

    let mut running =
        ["a", "b"].map(|key| Box::pin(event.run_as(&runner, key, &endless, PATIENCE)));
    for call in &mut running {
        assert!(poll!(call).is_pending());
    }
    sent(event.run_as(&runner, "c", &script, Duration::ZERO).await);
    drop(running);

    sent(event.run_as(&runner, "a", &script, PATIENCE).await);
    let mut running = Box::pin(event.run_as(&runner, "b", &endless, PATIENCE));
    assert!(poll!(&mut running).is_pending());
    sent(event.run_as(&runner, "a", &script, Duration::ZERO).await);
}

#[tokio::test]
async fn keys_take_turns() {
    let runner = runner();
    let event = Event::json("{}");
    let script = handler("");

    let mut blocker = Box::pin(event.run_as(&runner, "blocker", &script, PATIENCE));
    assert!(poll!(&mut blocker).is_pending());

    let order = Mutex::new(String::new());
    let calls = ["a", "a", "a", "a", "b", "b", "c"].map(async |key| {
        sent(event.run_as(&runner, key, &script, PATIENCE).await);
        order.lock().push_str(key);
    });
    join_all(calls).await;

    assert_eq!(*order.lock(), "abcabaa");
}
