//! `replay`: sends stored events of any age.

use crate::support::relay::{as_listener, assert_says};
use crate::support::replay::{bodies, with_old_events};
use hooks_testkit::gate::Gate;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::Script;
use hooks_testkit::{TIMEOUT, port};

#[tokio::test]
async fn long_range_is_fetched_page_by_page() {
    let (relay, receiver) = with_old_events(120).await;

    let output = as_listener(&relay)
        .run(&[
            "replay",
            "-y",
            "demo/1..120",
            "--to",
            &receiver.url("/hook"),
            "--json",
        ])
        .await;

    let output = output.expect_success();
    assert_eq!(output.stdout.lines().count(), 120);
    let expected: Vec<String> = (1..=120).map(|n| n.to_string()).collect();
    assert_eq!(bodies(&receiver), expected);
    assert!(output.stderr.contains("120 delivered"), "{}", output.stderr);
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
