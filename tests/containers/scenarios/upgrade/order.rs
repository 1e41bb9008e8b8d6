//! Ordering keys (ADR 37) while a worker of the previous release runs beside one of this build.

use super::releases;
use crate::ledger::{self, ReceivedRequest};
use crate::load;
use crate::report::say;
use crate::stack::{Stack, tag};
use hooks_testkit::TIMEOUT;
use serde_json::json;
use std::time::Duration;

const KEYS: u64 = 6;
/// The key of every second event.
const BUSY_KEY: u64 = 0;
const EVENTS_PER_ROUND: u64 = 60;
/// So many consecutive events contain every key.
const EVENTS_PER_REPLAY: u64 = 10;
/// Chance decides which worker claims, so rounds repeat until both have had their share.
const MAX_ROUNDS: u64 = 10;
/// Each request is open for at least this long.
const RESPONSE_DELAY: Duration = Duration::from_millis(100);

/// Both workers deliver for one subscription, with failures and replays. No key may have two open
/// requests or lose its order.
pub async fn upgrade_keeps_the_order_of_keys_and_replays() {
    let services = ["ingest", "inspector", "push-worker"];
    let stack = releases::start_previous("order.yaml", &services).await;
    add_keyed_subscription(&stack).await;

    let stack = stack.set("HOOKS_TAG", &tag());
    stack.hooksctl(&["migrate"]).await;
    releases::replace(&stack, &["ingest", "inspector"], &tag()).await;
    let workers = releases::add_new_worker(&stack).await;

    ledger::set_receiver_response(&stack, RESPONSE_DELAY, 200).await;
    ledger::control_receiver(&stack, "fail_every=7").await;

    let mut replayed = Vec::new();
    for round in 0..MAX_ROUNDS {
        let first = round * EVENTS_PER_ROUND + 1;
        let last = first + EVENTS_PER_ROUND - 1;
        replayed.extend(run_round(&stack, first, last).await);

        let received = ledger::received(&stack).await;
        for key in 0..KEYS {
            let mut requests = received.clone();
            requests.retain(|request| key_of(request.sequence) == key);
            assert_one_at_a_time(&requests);
            assert_in_order(key, &requests, last, &replayed);
        }

        if have_all_delivered(&stack, &workers).await {
            say(format_args!("{} requests in order", received.len()));
            return;
        }
    }
    panic!("the workers have not shared the busy key and the replays in {MAX_ROUNDS} rounds");
}

fn key_of(sequence: u64) -> u64 {
    if sequence % 2 == 1 {
        return BUSY_KEY;
    }
    1 + sequence % (KEYS - 1)
}

async fn add_keyed_subscription(stack: &Stack) {
    let schedule = ["1s"; 90].join(",");
    stack
        .hooksctl(&[
            "push",
            "add",
            "demo",
            "http://receiver:8090/hook",
            "--name=keyed",
            "--ordering-key=customer",
            "--retry",
            &schedule,
        ])
        .await;
}

/// Delivers the events from `first` to `last`, and replays the early ones while the others wait.
/// Returns the sequences that it has replayed.
async fn run_round(stack: &Stack, first: u64, last: u64) -> Vec<u64> {
    let last_early = first + 2 * EVENTS_PER_REPLAY - 1;
    ledger::control_receiver(stack, &format!("reject_after={last_early}")).await;
    for sequence in first..=last {
        send(stack, sequence).await;
    }

    let blocked_keys = format!(
        "select count(distinct key_hash) from deliveries \
         where sequence > {last_early} and attempts > 0"
    );
    stack
        .until_psql(TIMEOUT, &blocked_keys, &KEYS.to_string())
        .await;

    // These replays arrive only if they take the turn from the events that keep failing.
    replay_from(stack, first).await;
    until_delivered_up_to(stack, last_early).await;

    // These compete with the workers, which pass the turn through the busy key's backlog.
    ledger::control_receiver(stack, &format!("reject_after={last}")).await;
    until_delivered_up_to(stack, last_early + 1).await;
    replay_from(stack, first + EVENTS_PER_REPLAY).await;
    until_delivered_up_to(stack, last).await;

    (first..=last_early).collect()
}

/// Sends the next event of the log.
async fn send(stack: &Stack, sequence: u64) {
    let id = format!("keyed-{sequence}");
    let body = json!({"id": id, "customer": key_of(sequence)}).to_string();
    let headers = [("Content-Type", "application/json")];
    let status = load::send_body(stack.ingest(), &id, &headers, &body).await;
    assert_eq!(status, 202, "{id}");
}

/// Replays one event alone, and the following ones as a batch.
async fn replay_from(stack: &Stack, first: u64) {
    let single = format!("demo/{first}");
    let batch = format!("demo/{}..{}", first + 1, first + EVENTS_PER_REPLAY - 1);
    for events in [single, batch] {
        let output = stack
            .try_operate(&["replay", &events, "--subscription=keyed", "--yes"])
            .await;

        // The receiver rejects some requests, so a first attempt may fail.
        let has_results = output.stderr.contains(" delivered");
        assert!(has_results && matches!(output.code(), 0 | 1), "{output:?}");
    }
}

async fn until_delivered_up_to(stack: &Stack, last: u64) {
    let sql =
        format!("select count(*) from deliveries where state = 'delivered' and sequence <= {last}");
    stack.until_psql(TIMEOUT, &sql, &last.to_string()).await;
}

/// Checks that no request of a key arrived while the receiver delayed its previous response.
fn assert_one_at_a_time(requests: &[ReceivedRequest]) {
    for pair in requests.windows(2) {
        assert!(
            pair[1].arrived >= pair[0].arrived + RESPONSE_DELAY,
            "two open requests for one key: {pair:?}"
        );
    }
}

/// Checks that each request of a key is for its next event or its next replay, and that all of
/// those were accepted.
fn assert_in_order(key: u64, requests: &[ReceivedRequest], last: u64, replayed: &[u64]) {
    let has_key = |sequence: &u64| key_of(*sequence) == key;
    let mut events = (1..=last).filter(has_key).peekable();
    let mut replays = replayed.iter().copied().filter(has_key).peekable();

    let mut history = Vec::new();
    for request in requests {
        history.push(request.sequence);
        let is_next_event = events.peek() == Some(&request.sequence);
        let is_behind = events.peek().is_none_or(|next| request.sequence < *next);
        let is_next_replay = is_behind && replays.peek() == Some(&request.sequence);
        assert!(
            is_next_event || is_next_replay,
            "the last request of key {key} is out of order: {history:?}"
        );

        if !request.is_accepted {
            continue;
        }
        if is_next_event {
            events.next();
        } else {
            replays.next();
        }
    }

    assert_eq!(events.next(), None, "an event is missing: {history:?}");
    assert_eq!(replays.next(), None, "a replay is missing: {history:?}");
}

/// Whether each worker has delivered a replay, and an event of the busy key.
async fn have_all_delivered(stack: &Stack, workers: &[String]) -> bool {
    // The first event has the busy key. The last attempt of a replayed delivery is its replay.
    let sql = "
        select attempt.worker
        from attempts attempt
        join deliveries delivery on delivery.id = attempt.delivery_id
        where attempt.outcome = 'succeeded'
        group by attempt.worker
        having bool_or(delivery.key_hash = (select key_hash from deliveries where sequence = 1))
            and bool_or(delivery.replayed and attempt.number = delivery.attempts)";
    let names = stack.psql(sql).await;
    workers.iter().all(|worker| names.contains(worker.as_str()))
}
