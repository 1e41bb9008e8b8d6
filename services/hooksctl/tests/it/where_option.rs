//! `--where`: commands that use only the events that match a filter.

use crate::support::relay::{as_listener, assert_says, stream_relay};
use crate::support::where_option::{amounts, store};
use hooks_testkit::receiver::Receiver;

#[tokio::test]
async fn tail_list_and_replay_use_matching_events() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store(&relay, &[1, 10, 2, 11]).await;

    let tail = as_listener(&relay)
        .run(&["tail", "demo", "-n", "2", "--where", "amount>=10"])
        .await
        .expect_success();
    assert!(
        tail.stdout.contains("demo/2") && tail.stdout.contains("demo/4"),
        "{}",
        tail.stdout
    );

    as_listener(&relay)
        .run(&["tail", "demo", "-n", "1", "--where", "amount!=é\x7f"])
        .await
        .expect_success();

    let list = as_listener(&relay)
        .run(&["events", "list", "demo", "--search", "amount>=10"])
        .await
        .expect_success();
    assert!(
        list.stdout.contains("id-10") && list.stdout.contains("id-11"),
        "{}",
        list.stdout
    );
    assert_eq!(list.stdout.matches("demo/").count(), 2);

    let to = receiver.url("/hook");
    let replay = ["replay", "-y", "demo/1..3", "--to", &to, "--where"];
    as_listener(&relay)
        .run(&[&replay[..], &["amount>=10"]].concat())
        .await
        .expect_success();
    assert_eq!(amounts(&receiver), ["10"]);

    let none = as_listener(&relay)
        .run(&[&replay[..], &["amount>=99"]].concat())
        .await;
    assert_says(
        &none,
        3,
        &["none of these events of demo matches the filter"],
    );

    let none = as_listener(&relay)
        .run(&["events", "list", "demo", "--search", "amount>=99"])
        .await
        .expect_success();
    assert!(
        none.stderr.contains("No events of demo match `amount>=99`"),
        "{}",
        none.stderr
    );

    let invalid = as_listener(&relay)
        .run(&["tail", "demo", "--where", r#"{"type":{"$gt":true}}"#])
        .await;
    assert_says(
        &invalid,
        2,
        &["--where", "where.type.$gt: expected a number or a string"],
    );
}
