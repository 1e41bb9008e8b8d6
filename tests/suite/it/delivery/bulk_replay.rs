//! Replays of more events than one batch holds (docs/design/delivery.md#bulk-replay).

use crate::support::bulk_replay::{expect_success, received, replay, run, start};
use hooks_testkit::db::TestDb;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::Program;

#[tokio::test]
async fn replay_selects_by_state_and_search() {
    let mut relay = start(TestDb::create().await, 9, &["--retry", "none"]).await;
    relay.receiver.respond_with("/ledger", |request| {
        Script::status(if request.json()["key"] == 2 { 422 } else { 200 })
    });
    relay.start(&[Program::PushWorker]).await;
    let all = run(&relay, "replay shop/1..9 --subscription ledger --yes").await;
    assert!(all.stderr.contains("7 delivered, 2 given up"), "{all:?}");

    for (selection, events) in [
        ("shop --state given-up", "2,7"),
        ("shop/1..5 --state undelivered", "2"),
        ("shop/1 --state given-up", ""),
        ("shop --search 7", "7"),
        (
            "shop --since 1h --state delivered --search body.n>6",
            "8..9",
        ),
    ] {
        let command = format!("replay {selection} --subscription ledger --dry-run --json");
        let plan = run(&relay, &command).await;
        let expected = format!("\"events\":\"{events}\"");
        assert!(plan.stdout.contains(&expected), "{command}: {plan:?}");
    }

    for options in [
        "--since 1h --where cus_7 --subscription ledger",
        "--state given-up --to 3000",
        "--state given-up --subscription ledger --subscription other",
        "--search= --subscription ledger",
    ] {
        let output = run(&relay, &format!("replay shop --yes {options}")).await;
        assert_eq!(output.code(), 2, "{options}: {output:?}");
    }

    relay.receiver.respond("/ledger", Script::status(200));
    relay.receiver.clear();
    expect_success(&replay(&relay, "shop --state given-up")).await;
    let mut numbers = received(&relay);
    numbers.sort_unstable();
    assert_eq!(numbers, [2, 7]);
}
