//! Replays of more events than one batch holds (ADR 48).

use crate::support::bulk_replay::{
    DELIVERED, expect_success, json_lines, received, replay, run, start, start_with_repeated_id,
};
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
        ("shop --state failed", "2,7"),
        ("shop/1..5 --state undelivered", "2"),
        ("shop/1 --state failed", ""),
        ("shop --search 7", "7"),
        (
            "shop --since 1h --state delivered --search body.n>6",
            "8..9",
        ),
        ("shop/1..5 --state failed --listeners", "2"),
    ] {
        let command = format!("replay {selection} --subscription ledger --dry-run --json");
        let plan = run(&relay, &command).await;
        let expected = format!("\"events\":\"{events}\"");
        assert!(plan.stdout.contains(&expected), "{command}: {plan:?}");
    }

    for options in [
        "--since 1h --where cus_7 --subscription ledger",
        "--state failed --to 3000",
        "--state failed --subscription ledger --subscription other",
        "--search= --subscription ledger",
    ] {
        let output = run(&relay, &format!("replay shop --yes {options}")).await;
        assert_eq!(output.code(), 2, "{options}: {output:?}");
    }

    relay.receiver.respond("/ledger", Script::status(200));
    relay.receiver.clear();
    expect_success(&replay(&relay, "shop --state failed")).await;
    let mut numbers = received(&relay);
    numbers.sort_unstable();
    assert_eq!(numbers, [2, 7]);
}

#[tokio::test]
async fn listeners_get_every_event_and_a_subscription_those_of_its_filter() {
    let mut relay = start_with_repeated_id(2, &["--where", "body.n>2"]).await;
    relay.start(&[Program::PushWorker]).await;

    let command = "replay shop/2..9 --listeners --subscription ledger --yes --json";
    let lines = json_lines(&run(&relay, command).await);

    let count = |list: &serde_json::Value| list.as_array().expect("a list").len();
    let summary: Vec<_> = lines
        .iter()
        .map(|line| (count(&line["deliveries"]), count(&line["filtered_out"])))
        .collect();
    assert_eq!(summary, [(0, 1), (1, 0), (1, 0)]);
    assert!(lines.iter().all(|line| line["listeners"] == true));

    let requests = "select array_agg(sequence order by number) from replay_requests";
    relay.db.wait_for(requests, "{2,3,4}").await;
    relay.db.wait_for(DELIVERED, "2").await;
}
