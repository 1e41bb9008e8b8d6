//! `replay`: sends stored events of any age.

use crate::support::relay::{as_listener, assert_says};
use crate::support::replay::{bodies, with_old_events};
use hooks_testkit::gate::Gate;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::Script;
use hooks_testkit::{TIMEOUT, port};

#[tokio::test]
async fn events_are_selected_by_number_range_time_and_provider_id() {
    let (relay, receiver) = with_old_events(5).await;
    let to = receiver.url("/hook");
    let replay = async |which: &[&str]| {
        receiver.clear();
        let args = [&["replay", "-y"][..], which, &["--to", &to]].concat();
        as_listener(&relay).run(&args).await.expect_success();
        bodies(&receiver)
    };

    assert_eq!(replay(&["demo/3"]).await, ["3"]);
    assert_eq!(replay(&["demo/2..4"]).await, ["2", "3", "4"]);
    assert_eq!(replay(&["demo/4..99"]).await, ["4", "5"]);
    assert_eq!(replay(&["demo/4..5,1"]).await, ["1", "4", "5"]);
    assert_eq!(
        replay(&["demo", "--since", "1h"]).await,
        ["1", "2", "3", "4", "5"]
    );
    assert_eq!(replay(&["demo", "--provider-id", "id-2"]).await, ["2"]);
}

#[tokio::test]
async fn missing_events_exit_with_3() {
    let (relay, receiver) = with_old_events(1).await;
    let to = receiver.url("/hook");

    let output = as_listener(&relay)
        .run(&["replay", "demo/9", "--to", &to])
        .await;
    assert_says(&output, 3, &["no event demo/9"]);

    let output = as_listener(&relay)
        .run(&["replay", "-y", "demo/7..9", "--to", &to])
        .await;
    assert_says(&output, 3, &["no events demo/7..9"]);

    let output = as_listener(&relay)
        .run(&["replay", "-y", "demo", "--provider-id", "gone", "--to", &to])
        .await;
    assert_says(&output, 3, &["provider's id gone"]);

    let output = as_listener(&relay)
        .run(&["replay", "nosuch/1", "--to", &to])
        .await;
    assert_says(&output, 3, &["nosuch"]);
    assert!(receiver.requests().is_empty());
}

#[tokio::test]
async fn rejected_events_are_listed_and_the_rest_is_sent() {
    let (relay, receiver) = with_old_events(3).await;
    receiver.respond_with("/hook", |request| {
        Script::status(if request.body == b"2" { 422 } else { 200 })
    });
    let to = receiver.url("/hook");

    let output = as_listener(&relay)
        .run(&[
            "replay",
            "-y",
            "demo/1..3",
            "--to",
            &to,
            "--max-attempts",
            "2",
        ])
        .await;
    assert_says(
        &output,
        1,
        &["2 delivered, not accepted: demo/2", "replay demo/2 --to"],
    );
    assert_eq!(bodies(&receiver), ["1", "2", "3"]);

    let output = as_listener(&relay)
        .run(&[
            "replay",
            "-y",
            "demo/1..3",
            "--to",
            &to,
            "--max-attempts",
            "1",
            "--exit-on-error",
        ])
        .await;
    assert_says(
        &output,
        1,
        &["demo/2 was not accepted", "replay demo/2..3 --to"],
    );
}

#[tokio::test]
async fn unreachable_target_stops_replay_and_the_rest_is_listed() {
    let (relay, _receiver) = with_old_events(3).await;
    let to = format!("http://127.0.0.1:{}/hook", port::free());

    let output = as_listener(&relay)
        .run(&[
            "replay",
            "-y",
            "demo/1..3",
            "--to",
            &to,
            "--max-attempts",
            "2",
        ])
        .await;

    assert_says(
        &output,
        5,
        &["nothing is listening on port", "replay demo/1..3 --to"],
    );
}

#[tokio::test]
async fn rest_is_listed_if_the_next_event_cannot_be_fetched() {
    // These are more events than `replay` fetches in advance.
    let (relay, receiver) = with_old_events(12).await;
    let gate = Gate::closed();
    receiver.respond("/hook", Script::status(200).after(gate.clone()));
    let hooksctl = as_listener(&relay);
    let args = ["replay", "-y", "demo/1..12", "--to", &receiver.url("/hook")];

    let kill_subscribe = async {
        receiver.wait_for(1, TIMEOUT).await;
        relay.subscribe().signal(Signal::Kill);
        relay.subscribe().wait_exit(TIMEOUT).await;
        gate.open();
    };
    let (output, ()) = tokio::join!(hooksctl.run(&args), kill_subscribe);

    let next = receiver.requests().len() + 1;
    assert_says(&output, 5, &[&format!("replay demo/{next}..12 --to")]);
}
