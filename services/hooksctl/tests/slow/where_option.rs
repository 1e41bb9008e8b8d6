//! `--where`: commands that use only the events that match a filter.

use crate::support::relay::{
    age_everything, as_admin, as_listener, cursor_is, store_demo, stream_relay, whole_relay,
};
use crate::support::where_option::{amounts, store};
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, until};

#[tokio::test]
async fn forward_stores_its_position_behind_events_that_do_not_match() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store(&relay, &[1, 10, 2]).await;
    let to = receiver.url("/hook");
    let args = ["forward", "demo", "--to", &to, "--where", "amount>=10"];

    let first = as_listener(&relay)
        .launch(&[&args[..], &["--after", "0"]].concat())
        .start();
    until(TIMEOUT, "the cursor", async || cursor_is(&relay, 3)).await;
    store(&relay, &[3, 4]).await;
    until(TIMEOUT, "the cursor", async || cursor_is(&relay, 5)).await;

    first.signal(Signal::Int);
    assert_eq!(first.wait_exit(TIMEOUT).await.code(), Some(130));
    let logs = first.logs();
    assert!(
        logs.contains("1 delivered. The next run continues after demo/5."),
        "{logs}"
    );
    assert!(!logs.contains("left out"), "{logs}");

    store(&relay, &[5, 20]).await;
    let _second = as_listener(&relay).launch(&args).start();
    until(TIMEOUT, "the cursor", async || cursor_is(&relay, 7)).await;
    assert_eq!(amounts(&receiver), ["10", "20"]);
}

#[tokio::test]
async fn forward_reports_only_matching_events_as_too_old() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store(&relay, &[1, 10, 2, 3]).await;
    age_everything(&relay).await;
    store(&relay, &[4, 11]).await;
    let to = receiver.url("/hook");

    let forward = as_listener(&relay)
        .launch(&[
            "forward",
            "demo",
            "--to",
            &to,
            "--after",
            "0",
            "--where",
            "amount>=10",
        ])
        .start();

    forward
        .wait_log(
            "demo/2 left out, because the signature has expired",
            TIMEOUT,
        )
        .await;
    forward.wait_log("replay demo/2 --to", TIMEOUT).await;
    let filter = "--where '{\"body\":{\"amount\":{\"$gte\":10}}}'";
    forward.wait_log(filter, TIMEOUT).await;
    assert_eq!(amounts(&receiver), ["11"]);
}

#[tokio::test]
async fn forward_that_signs_again_applies_the_filter_to_old_events() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store(&relay, &[1, 10, 2]).await;
    age_everything(&relay).await;
    let to = receiver.url("/hook");
    let args = [
        "forward",
        "demo",
        "--to",
        &to,
        "--after",
        "0",
        "--sign-with",
        "auto",
        "--where",
        "amount=10",
    ];

    let _forward = as_listener(&relay).launch(&args).start();
    until(TIMEOUT, "the cursor", async || cursor_is(&relay, 3)).await;

    assert_eq!(amounts(&receiver), ["10"]);
}

#[tokio::test]
async fn relay_replays_matching_events() {
    let relay = whole_relay("body_size_limit: 2MiB\n").await;
    store(&relay, &[1, 10, 2]).await;
    let large = format!("{{\"text\":\"{}\",\"amount\":11}}", "x".repeat(1_100_000));
    store_demo(&relay, "large", large.as_bytes()).await;
    relay.add_subscription("demo", "a", &[]).await;

    let replay = [
        "replay",
        "-y",
        "demo/1..9",
        "--subscription=a",
        "--where",
        "amount>=10",
    ];
    as_admin(&relay).run(&replay).await.expect_success();

    let replayed = "select array_agg(sequence order by sequence) from deliveries";
    relay.db.wait_for(replayed, "{2,4}").await;
}
