//! Replays of more events than one batch holds (docs/design/delivery.md#bulk-replay).

use crate::support::bulk_replay::{
    DELIVERED, expect_success, received, replay, run, start, start_with_repeated_id,
};
use crate::support::{database_with_statistics, store_event};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::json;
use std::time::{Duration, Instant};

/// The most events that one request of a replay queues.
const BATCH: usize = 500;
const WAITING_FOR_RETRY: &str = "select count(*) from deliveries where state = 'pending'
    and next_attempt_at > now() + interval '10 min'";

/// Sends a new event, and returns when that was.
async fn send_new(relay: &Relay, index: usize) -> Instant {
    tokio::time::sleep(Duration::from_millis(50)).await;
    let sent_at = Instant::now();
    store_event(
        relay,
        "shop",
        &[],
        json!({"new": index}).to_string().as_bytes(),
    )
    .await;
    sent_at
}

async fn print_statements_per_event(db: &TestDb, events: usize) {
    let sql = "select userid::regrole::text as role, sum(calls)::float8 as calls
        from public.pg_stat_statements group by 1 order by 1";

    for row in db.query(sql, &[]).await {
        let role: &str = row.get("role");
        let calls: f64 = row.get("calls");
        println!("statements per event, {role}: {:.3}", calls / events as f64);
    }
}

fn print_delays(label: &str, delays: &mut [Duration]) {
    delays.sort_unstable();
    let median = delays[delays.len() / 2];
    let max = delays[delays.len() - 1];
    println!(
        "delay of {} new events {label}: median {median:.0?}, max {max:.0?}",
        delays.len()
    );
}

#[tokio::test]
async fn new_events_pass_a_replay_at_any_size() {
    const BASELINE_EVENTS: usize = 20;
    const DEFAULT_SIZE: usize = BATCH + 200;
    let size: usize = hooks_testkit::size("HOOKS_TEST_REPLAYS", DEFAULT_SIZE);
    let prints_statements = size > DEFAULT_SIZE;
    let db = if prints_statements {
        database_with_statistics().await
    } else {
        TestDb::create().await
    };
    let mut relay = start(db, size, &[]).await;
    relay.start(&[Program::PushWorker]).await;

    let mut sent_at = Vec::new();
    for index in 0..BASELINE_EVENTS {
        sent_at.push(send_new(&relay, index).await);
    }
    relay.receiver.wait_for(BASELINE_EVENTS, TIMEOUT).await;
    if prints_statements {
        let reset = "select public.pg_stat_statements_reset()";
        relay.db.execute(reset, &[]).await;
    }

    let started_at = Instant::now();
    let command = replay(&relay, &format!("shop/1..{size}"));
    while command.try_status().is_none() {
        sent_at.push(send_new(&relay, sent_at.len()).await);
    }
    expect_success(&command).await;
    relay.db.wait_for(DELIVERED, &size.to_string()).await;
    println!("{size} events replayed in {:.1?}", started_at.elapsed());

    if prints_statements {
        print_statements_per_event(&relay.db, size).await;
    }

    let requests = relay.receiver.wait_for(size + sent_at.len(), TIMEOUT).await;
    let mut delays = vec![Duration::ZERO; sent_at.len()];
    for request in requests {
        if let Some(index) = request.json()["new"].as_u64() {
            delays[index as usize] = request.arrived - sent_at[index as usize];
        }
    }
    print_delays("without the replay", &mut delays[..BASELINE_EVENTS]);
    print_delays("during the replay", &mut delays[BASELINE_EVENTS..]);

    assert_eq!(received(&relay).len(), size);
    let audited = "select count(*) from audit where action = 'event.replay'";
    relay
        .db
        .wait_for(audited, &size.div_ceil(BATCH).to_string())
        .await;
}

#[tokio::test]
async fn suggested_command_continues_after_the_inspector_is_killed() {
    let mut relay = start(TestDb::create().await, BATCH + 20, &[]).await;
    let command = replay(&relay, "shop --since 1h");

    // Without a worker, the replay stays halfway, and says so.
    command
        .wait_log("Waiting: ledger has 500 to send first", TIMEOUT * 2)
        .await;
    store_event(&relay, "shop", &[], b"{}").await;
    relay.inspector().signal(Signal::Kill);
    assert!(!command.wait_exit(TIMEOUT).await.success());

    let suggestion = "hooksctl replay shop/501..520 --subscription ledger --yes";
    assert!(command.logs().contains(suggestion), "{}", command.logs());

    let inspector = relay.launch(Program::Inspector).start_ready(TIMEOUT).await;
    relay.adopt(Program::Inspector, inspector).await;
    relay.start(&[Program::PushWorker]).await;
    relay
        .ctl(&suggestion.split(' ').skip(1).collect::<Vec<_>>())
        .await;

    relay.db.wait_for(DELIVERED, "520").await;
    let mut numbers = received(&relay);
    numbers.sort_unstable();
    assert_eq!(numbers, (1..=520).collect::<Vec<_>>());
}

#[tokio::test]
async fn keys_keep_their_order_and_a_blocked_one_stalls_nothing() {
    let options = ["--ordering-key", "body.key", "--retry", "1h"];
    let mut relay = start(TestDb::create().await, 600, &options).await;
    relay.receiver.respond_with("/ledger", |request| {
        Script::status(if request.json()["n"] == 5 { 422 } else { 200 })
    });
    relay.start(&[Program::PushWorker]).await;

    let command = replay(&relay, "shop/1..600");
    assert_eq!(command.wait_exit(TIMEOUT * 4).await.code(), Some(1));
    let counts = "480 delivered, 1 retrying, 119 waiting";
    assert!(command.logs().contains(counts), "{}", command.logs());
    relay.db.wait_for(DELIVERED, "480").await;

    let numbers = received(&relay);
    for key in 0..5 {
        assert!(
            numbers
                .iter()
                .filter(|number| *number % 5 == key)
                .is_sorted(),
            "{numbers:?}"
        );
    }
}

#[tokio::test]
async fn paused_subscription_stops_the_replay_and_pending_events_are_left_alone() {
    let relay = start(TestDb::create().await, 600, &[]).await;
    relay.ctl(&["subscriptions", "pause", "ledger"]).await;
    store_event(&relay, "shop", &[], b"{}").await;

    for plan in [
        "Left alone: 1 that",
        "Left alone: 500 already in the backlog, 1 that",
    ] {
        let command = replay(&relay, "shop --since 1h");
        assert_eq!(command.wait_exit(TIMEOUT).await.code(), Some(4));
        for part in [plan, "ledger is paused", "replay shop/501..601"] {
            assert!(command.logs().contains(part), "{}", command.logs());
        }
    }
}

#[tokio::test]
async fn ignoring_the_filter_also_sends_excluded_events_that_are_not_reached() {
    let mut relay = start(TestDb::create().await, 1, &["--where", "n=3"]).await;
    store_event(&relay, "shop", &[], br#"{"n":2}"#).await;
    store_event(&relay, "shop", &[], br#"{"n":3}"#).await;

    let command = replay(&relay, "shop/1..3 --ignore-filter");
    let queued = "select count(*) from deliveries";
    relay.db.wait_for(queued, "2").await;
    relay.start(&[Program::PushWorker]).await;
    expect_success(&command).await;

    let delivered = "select count(*) from deliveries where state = 'delivered'";
    relay.db.wait_for(delivered, "3").await;
    assert_eq!(received(&relay).len(), 3);
}

#[tokio::test]
async fn ignoring_the_filter_fails_if_an_excluded_event_would_overtake_others() {
    for order in ["--ordered", "--ordering-key=key", "--debounce=1s"] {
        let relay = start(TestDb::create().await, 1, &["--where", "n=3", order]).await;
        store_event(&relay, "shop", &[], br#"{"n":2}"#).await;

        for events in ["shop/1..2", "shop/2"] {
            let command = replay(&relay, &format!("{events} --ignore-filter"));
            assert!(!command.wait_exit(TIMEOUT).await.success());
            assert!(command.logs().contains("caught up"), "{}", command.logs());
        }
    }
}

#[tokio::test]
async fn events_that_are_reached_during_a_replay_are_not_sent_twice() {
    let mut relay = start(TestDb::create().await, BATCH + 1, &[]).await;
    store_event(&relay, "shop", &[], br#"{"key":1}"#).await;
    let path = "/api/events/replay";
    let mut request = json!({"source": "shop", "subscriptions": "all"});
    let first = relay.call(ADMIN, "POST", path, request.clone()).await;
    request["cursor"] = first.json()["cursor"].clone();

    relay.start(&[Program::PushWorker]).await;
    let delivered = "select count(*) from deliveries where state = 'delivered'";
    // The first batch, and the new event.
    relay.db.wait_for(delivered, "501").await;

    let second = relay.call(ADMIN, "POST", path, request).await.json();
    assert_eq!(second["subscriptions"][0]["queued"], json!([501]));
    assert_eq!(second["subscriptions"][0]["not_reached"], json!([502]));
}

#[tokio::test]
async fn forged_cursor_selects_nothing_more_and_new_events_go_first() {
    let relay = start(TestDb::create().await, 9, &[]).await;
    store_event(&relay, "shop", &[], b"{}").await;
    let call = async |after: i64, newest: i64| {
        let cursor =
            json!({"after": after, "last": 10, "newest": newest, "reached": {}}).to_string();
        let request = json!({
            "source": "shop",
            "subscriptions": "all",
            "ranges": [{"first": 3, "last": 4}],
            "cursor": URL_SAFE_NO_PAD.encode(cursor),
        });
        relay
            .call(ADMIN, "POST", "/api/events/replay", request)
            .await
    };

    assert_eq!(call(i64::MIN, 0).await.status, 400);
    assert_eq!(call(i64::MAX, 0).await.status, 400);
    assert_eq!(call(0, 10).await.json()["waiting_for"]["new_events"], 1);
    assert_eq!(
        call(0, 0).await.json()["subscriptions"][0]["queued"],
        json!([3, 4])
    );
}

#[tokio::test]
async fn subscription_starts_at_a_time_and_retry_suggests_a_replay() {
    let mut relay = start(TestDb::create().await, 2, &[]).await;
    store_event(&relay, "shop", &[], b"{}").await;
    let third = "select to_char(received_at at time zone 'UTC', 'YYYY-MM-DD HH24:MI:SS.US') || 'Z'
        from events where source = 'shop' and sequence = 3";
    let since: String = relay.db.query_one(third, &[]).await.get(0);

    relay
        .add_subscription("shop", "late", &["--since", &since])
        .await;
    relay
        .db
        .wait_for("select sum(cursor) from subscription_cursors", "4")
        .await;

    relay.start(&[Program::PushWorker]).await;
    relay
        .db
        .wait_for(
            "select count(*) from deliveries where state = 'delivered'",
            "2",
        )
        .await;
    let output = relay
        .try_ctl_with(&["deliveries", "retry", "shop/3", "-s", "late"], &[])
        .await;
    assert!(
        output
            .stderr
            .contains("hooksctl replay shop/3 --subscription late"),
        "{output:?}"
    );
}

/// Runs the command that `messages` suggest and that begins with `start`. Returns its output.
async fn follow_advice(relay: &Relay, messages: &str, start: &str, extra: &[&str]) -> String {
    let at = messages.find(&format!("hooksctl {start}")).expect(messages);
    let command = messages[at..].lines().next().expect(messages);
    let mut words: Vec<_> = command.split_whitespace().skip(1).collect();
    words.extend(extra);

    let service = relay.hooksctl(ADMIN).launch(&words).start();
    expect_success(&service).await;
    service.logs()
}

#[tokio::test]
async fn replay_into_a_failing_handler_stops_and_its_advice_delivers_everything() {
    let mut relay = start(TestDb::create().await, BATCH + 20, &["--retry", "1h"]).await;
    relay.receiver.respond("/ledger", Script::status(500));
    relay.start(&[Program::PushWorker]).await;

    let command = replay(&relay, "shop --since 1h");
    assert_eq!(command.wait_exit(TIMEOUT * 4).await.code(), Some(1));
    let messages = command.logs();
    for part in [
        "500 events of shop to ledger: 0 delivered",
        "retrying",
        "most of a batch",
    ] {
        assert!(messages.contains(part), "{messages}");
    }
    assert!(!messages.contains('✓'), "{messages}");

    let untried = "select count(*) from deliveries where attempts = 0";
    relay.db.wait_for(untried, "0").await;
    let list = follow_advice(&relay, &messages, "subscriptions show", &[]).await;
    assert!(list.contains("500  Internal Server Error"), "{list}");

    relay.receiver.respond("/ledger", Script::status(200));
    follow_advice(&relay, &messages, "deliveries retry", &["--yes"]).await;
    let rest = follow_advice(&relay, &messages, "replay", &[]).await;
    assert!(rest.contains("to ledger: 20 delivered"), "{rest}");
    relay.db.wait_for(DELIVERED, "520").await;
}

#[tokio::test]
async fn retry_and_replay_report_a_failed_attempt_in_the_same_way_for_one_as_for_many() {
    let mut relay = start(TestDb::create().await, 2, &["--retry", "none"]).await;
    relay.receiver.respond("/ledger", Script::status(500));
    relay.start(&[Program::PushWorker]).await;

    for (command, count) in [
        ("replay shop/1", 1),
        ("deliveries retry shop/1", 1),
        ("replay shop/1..2", 2),
        ("deliveries retry", 2),
    ] {
        let command = format!("{command} --subscription ledger --yes");
        let output = run(&relay, &command).await;
        assert_eq!(output.code(), 1, "{output:?}");
        for part in [
            format!("to ledger: 0 delivered, {count} given up"),
            format!("shop/{count} → ledger: 500 Internal Server Error"),
        ] {
            assert!(output.stderr.contains(&part), "{output:?}");
        }

        let list = follow_advice(&relay, &output.stderr, "subscriptions show", &[]).await;
        assert!(list.contains("500  Internal Server Error"), "{list}");
    }

    let audited = "select string_agg(action || ':' || affected, ' ' order by id) from audit
        where action in ('event.replay', 'delivery.retry')";
    let expected = "event.replay:1 delivery.retry:1 event.replay:2 delivery.retry:2";
    relay.db.wait_for(audited, expected).await;
}

#[tokio::test]
async fn repeating_a_failed_replay_fails_until_its_events_arrive() {
    let mut relay = start(TestDb::create().await, 2, &["--retry", "1h"]).await;
    relay.receiver.respond("/ledger", Script::status(500));
    relay.start(&[Program::PushWorker]).await;

    let command = "replay shop/1..2 --subscription ledger --yes";
    assert_eq!(run(&relay, command).await.code(), 1);
    let failing = "select count(failing_since) from subscription_cursors";
    relay.db.wait_for(failing, "1").await;

    let repeated = run(&relay, command).await;
    assert_eq!(repeated.code(), 1, "{repeated:?}");
    assert!(repeated.stderr.contains("is failing"), "{repeated:?}");

    relay.receiver.respond("/ledger", Script::status(200));
    follow_advice(&relay, &repeated.stderr, "deliveries retry", &["--yes"]).await;
    relay.db.wait_for(DELIVERED, "2").await;
}

#[tokio::test]
async fn search_without_results_leads_to_other_ways_to_search() {
    let relay = start(TestDb::create().await, 1, &[]).await;

    let output = run(&relay, "replay shop --search nobody --subscription ledger").await;

    let advice = follow_advice(&relay, &output.stderr, "events list", &[]).await;
    assert!(advice.contains("--containing nobody"), "{advice}");
}

#[tokio::test]
async fn interrupted_replay_counts_its_open_request_and_continues_without_duplicates() {
    let mut relay = start(TestDb::create().await, BATCH + 2, &[]).await;
    let lock = relay.db.client().await;
    let hold = "begin; select from subscription_cursors for update";
    lock.batch_execute(hold).await.expect(hold);

    let command = replay(&relay, "shop --since 1h");
    let is_waiting = "select count(*) > 0 from pg_stat_activity
        where datname = current_database() and wait_event_type = 'Lock'";
    relay.db.wait_for(is_waiting, "true").await;
    command.signal(Signal::Int);
    command
        .wait_log("Waiting for the open request", TIMEOUT)
        .await;
    lock.batch_execute("commit").await.expect("commit");

    assert_eq!(command.wait_exit(TIMEOUT).await.code(), Some(130));
    let messages = command.logs();
    assert!(messages.contains("Stopped with 500 events"), "{messages}");

    relay.start(&[Program::PushWorker]).await;
    relay.db.wait_for(DELIVERED, "500").await;
    follow_advice(&relay, &messages, "replay", &[]).await;
    assert_eq!(received(&relay).len(), BATCH + 2);
}

#[tokio::test]
async fn provider_id_selects_any_number_of_events() {
    let count = 2 * BATCH + 1;
    let mut relay = start_with_repeated_id(count, &[]).await;
    relay.start(&[Program::PushWorker]).await;

    let command = replay(&relay, "shop --provider-id again --json");
    expect_success(&command).await;

    let mut numbers = received(&relay);
    numbers.sort_unstable();
    let odd: Vec<u64> = (1..2 * count as u64).step_by(2).collect();
    assert_eq!(numbers, odd);

    let batches = "select string_agg(affected::text, ' ' order by id) from audit
        where action = 'event.replay'";
    relay.db.wait_for(batches, "500 500 1").await;
}

#[tokio::test]
async fn replay_leaves_pending_deliveries_alone_however_they_are_selected() {
    let mut relay = start_with_repeated_id(2, &["--retry", "1h"]).await;
    relay.receiver.respond("/ledger", Script::status(500));
    relay.start(&[Program::PushWorker]).await;
    run(&relay, "replay shop/1,3 --subscription ledger --yes").await;
    relay.db.wait_for(WAITING_FOR_RETRY, "2").await;

    relay.receiver.respond("/ledger", Script::status(200));
    let mut advice = String::new();
    for (selection, count) in [
        ("shop/1", 1),
        ("shop/1,3", 2),
        ("shop --provider-id again", 2),
    ] {
        let command = format!("replay {selection} --subscription ledger --yes");
        advice = run(&relay, &command).await.stderr;
        assert!(
            advice.contains(&format!("Left alone: {count} ")),
            "{advice}"
        );
    }
    assert_eq!(received(&relay).len(), 2);

    follow_advice(&relay, &advice, "deliveries retry", &["--yes"]).await;
    relay.db.wait_for(DELIVERED, "2").await;
}

#[tokio::test]
async fn cancelling_a_replay_leaves_a_delivered_event_delivered() {
    let mut relay = start(TestDb::create().await, 1, &["--retry", "1h"]).await;
    relay.start(&[Program::PushWorker]).await;
    store_event(&relay, "shop", &[], b"{}").await;
    let delivered = "select count(*) from deliveries where state = 'delivered'";
    relay.db.wait_for(delivered, "1").await;

    relay.receiver.respond("/ledger", Script::status(500));
    for event in ["shop/1", "shop/2"] {
        replay(&relay, event).wait_exit(TIMEOUT).await;
    }
    let in_state = async |state: &str| {
        let list = relay
            .get(ADMIN, &format!("/api/events?source=shop&state={state}"))
            .await;
        let events = list.json()["items"].as_array().cloned().expect("items");
        events
            .iter()
            .map(|event| event["sequence"].clone())
            .collect::<Vec<_>>()
    };
    assert_eq!(in_state("pending").await, [2, 1]);

    let cancel = run(&relay, "deliveries cancel --subscription ledger --yes").await;
    cancel.expect_success();
    assert_eq!(in_state("undelivered").await, [1]);
    assert_eq!(in_state("delivered").await, [2]);

    let list = run(&relay, "deliveries list --subscription ledger").await;
    assert!(
        list.stdout.contains("Delivered, replay cancelled"),
        "{list:?}"
    );
}
