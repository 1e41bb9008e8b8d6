//! Replays of more events than one batch holds (ADR 48).

use crate::support::{database_with_statistics, shop_relay, store_event};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::{Service, Signal};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::json;
use std::time::{Duration, Instant};

/// The most events that one request of a replay queues.
const BATCH: usize = 500;
const DELIVERED: &str = "select count(*) from deliveries where replayed and state = 'delivered'";

/// Stores events, and then adds the subscription `ledger`. Starts no worker.
async fn start(db: TestDb, events: usize, options: &[&str]) -> Relay {
    let builder = shop_relay().database(db);
    let relay = builder.start(&[Program::Ingest, Program::Inspector]).await;

    let body = |number| json!({"n": number, "key": number % 5}).to_string();
    let bodies: Vec<_> = (1..=events).map(body).collect();
    relay.db.append_bodies(&NewEvent::of("shop"), &bodies).await;
    relay.push_add("shop", "ledger", options).await;
    relay
}

fn replay(relay: &Relay, events: &str) -> Service {
    let command = format!("replay {events} --subscription ledger --yes");
    let words: Vec<_> = command.split(' ').collect();
    relay.hooksctl(ADMIN).launch(&words).start()
}

async fn expect_success(command: &Service) {
    let status = command.wait_exit(TIMEOUT * 4).await;
    assert!(status.success(), "{}", command.logs());
}

/// The numbers of the replayed events, in the order of their arrival.
fn received(relay: &Relay) -> Vec<u64> {
    let requests = relay.receiver.requests();
    requests
        .iter()
        .filter_map(|request| request.json()["n"].as_u64())
        .collect()
}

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
    let size: usize = hooks_testkit::size("HOOKS_TEST_REPLAYS", 3_000);
    let db = database_with_statistics().await;
    let mut relay = start(db, size, &[]).await;
    relay.start(&[Program::PushWorker]).await;

    let mut sent_at = Vec::new();
    for index in 0..BASELINE_EVENTS {
        sent_at.push(send_new(&relay, index).await);
    }
    relay.receiver.wait_for(BASELINE_EVENTS, TIMEOUT).await;
    relay
        .db
        .execute("select public.pg_stat_statements_reset()", &[])
        .await;

    let started_at = Instant::now();
    let command = replay(&relay, &format!("shop/1..{size}"));
    while command.try_status().is_none() {
        sent_at.push(send_new(&relay, sent_at.len()).await);
    }
    expect_success(&command).await;
    relay.db.wait_for(DELIVERED, &size.to_string()).await;
    println!("{size} events replayed in {:.1?}", started_at.elapsed());

    print_statements_per_event(&relay.db, size).await;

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
    let audited = "select count(*) from audit where action = 'event.replay_many'";
    relay
        .db
        .wait_for(audited, &size.div_ceil(BATCH).to_string())
        .await;
}

#[tokio::test]
async fn suggested_command_continues_after_the_inspector_is_killed() {
    let mut relay = start(TestDb::create().await, 2 * BATCH, &[]).await;
    let command = replay(&relay, "shop --since 1h");

    // Without a worker, the replay stays halfway, and says so.
    command
        .wait_log("Waiting: ledger has 500 to send first", TIMEOUT * 2)
        .await;
    store_event(&relay, "shop", &[], b"{}").await;
    relay.inspector().signal(Signal::Kill);
    assert!(!command.wait_exit(TIMEOUT).await.success());

    let suggestion = "hooksctl replay shop/501..1000 --subscription ledger --yes";
    assert!(command.logs().contains(suggestion), "{}", command.logs());

    let inspector = relay.launch(Program::Inspector).start_ready(TIMEOUT).await;
    relay.adopt(Program::Inspector, inspector).await;
    relay.start(&[Program::PushWorker]).await;
    relay
        .ctl(&suggestion.split(' ').skip(1).collect::<Vec<_>>())
        .await;

    relay.db.wait_for(DELIVERED, "1000").await;
    let mut numbers = received(&relay);
    numbers.sort_unstable();
    assert_eq!(numbers, (1..=1000).collect::<Vec<_>>());
}

#[tokio::test]
async fn keys_keep_their_order_and_a_blocked_one_stalls_nothing() {
    let options = ["--ordering-key", "body.key", "--retry", "1h"];
    let mut relay = start(TestDb::create().await, 600, &options).await;
    relay.receiver.respond_with("/ledger", |request| {
        Script::status(if request.json()["n"] == 5 { 422 } else { 200 })
    });
    relay.start(&[Program::PushWorker]).await;

    expect_success(&replay(&relay, "shop/1..600")).await;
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
    relay.ctl(&["push", "pause", "ledger"]).await;
    store_event(&relay, "shop", &[], b"{}").await;

    for plan in [
        "Left alone: 1 that",
        "Left alone: 500 already pending, 1 that",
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

    expect_success(&replay(&relay, "shop/1..3 --ignore-filter")).await;
    relay.start(&[Program::PushWorker]).await;

    let delivered = "select count(*) from deliveries where state = 'delivered'";
    relay.db.wait_for(delivered, "3").await;
    assert_eq!(received(&relay).len(), 3);
}

#[tokio::test]
async fn ignoring_the_filter_fails_if_an_excluded_event_would_overtake_others() {
    for order in ["--ordered", "--ordering-key=key", "--latest-only=1s"] {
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
    let mut relay = start(TestDb::create().await, 3, &[]).await;
    store_event(&relay, "shop", &[], b"{}").await;
    let path = "/api/events/replay";
    let mut request = json!({
        "source": "shop",
        "push": "all",
        "ranges": [{"first": 1, "last": 1}, {"first": 3, "last": 4}],
    });
    let first = relay.call(ADMIN, "POST", path, request.clone()).await;
    request["cursor"] = first.json()["cursor"].clone();

    relay.start(&[Program::PushWorker]).await;
    let delivered = "select count(*) from deliveries where state = 'delivered'";
    relay.db.wait_for(delivered, "2").await;

    let second = relay.call(ADMIN, "POST", path, request).await.json();
    assert_eq!(second["subscriptions"][0]["queued"], json!([3]));
    assert_eq!(second["subscriptions"][0]["not_reached"], json!([4]));
}

#[tokio::test]
async fn forged_cursor_selects_nothing_more_and_new_events_go_first() {
    let relay = start(TestDb::create().await, 9, &[]).await;
    store_event(&relay, "shop", &[], b"{}").await;
    let call = async |after: i64, newest: i64| {
        let cursor = json!({"after": after, "last": 10, "newest": newest}).to_string();
        let request = json!({
            "source": "shop",
            "push": "all",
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

    relay.push_add("shop", "late", &["--since", &since]).await;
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
