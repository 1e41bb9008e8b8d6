//! `replay`: sends stored events of any age.

use crate::support::relay::{as_listener, assert_says};
use crate::support::replay::{bodies, with_old_events};
use hooks_testkit::receiver::Script;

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
