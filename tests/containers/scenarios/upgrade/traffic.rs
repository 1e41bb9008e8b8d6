//! The events that arrive during an upgrade, and the checks that all of them are delivered.

use super::archive::ARCHIVED_EVENTS;
use crate::ledger::{self, ReceivedRequest};
use crate::load::BackgroundLoad;
use crate::stack::Stack;
use hooks_testkit::TIMEOUT;
use hooks_testkit::sse::Stream;
use std::time::Duration;

/// Each sender is also an ordering key.
const SENDERS: usize = 8;
/// Long enough for a debug build to keep up with each key, including its retries.
const SENDER_PAUSE: Duration = Duration::from_millis(200);
/// At least so many events arrive in each step of an upgrade.
const EVENTS_PER_STEP: usize = 60;

/// Starts the senders, and lets the receiver fail now and then.
pub async fn start(stack: &Stack) -> BackgroundLoad {
    ledger::control_receiver(stack, "fail_every=97").await;
    BackgroundLoad::start(stack.ingest(), "upgrade", SENDERS, SENDER_PAUSE)
}

/// Waits for more events, and until `plain` and `keyed` have each delivered one of them.
/// Their numbers must continue the log.
pub async fn until_new_events_are_delivered(stack: &Stack, traffic: &BackgroundLoad) {
    let newest = count_events(stack).await;
    traffic.wait_accepted(EVENTS_PER_STEP).await;
    assert_no_numbers_were_raised(stack).await;

    let delivering = format!(
        "select count(distinct subscription_id) from deliveries \
         where source = 'demo' and state = 'delivered' and sequence > {newest}"
    );
    stack.until_psql(TIMEOUT, &delivering, "2").await;
}

/// Checks that the upgraded database was not mistaken for a restored one.
async fn assert_no_numbers_were_raised(stack: &Stack) {
    let raised = "select floor > 0 or exists (select from sequence_gaps) from log_state";
    assert_eq!(
        stack.psql(raised).await,
        "f",
        "sequence numbers were raised"
    );
}

pub async fn assert_stream_is_complete(stack: &Stack, token: &str) {
    let total = count_events(stack).await;
    let mut stream = Stream::open(stack.subscribe(), "/subscribe/demo", token).await;
    let messages = stream.collect_until(total, TIMEOUT).await;
    assert!(
        messages
            .iter()
            .zip(1..)
            .all(|(message, number)| message.sequence() == number),
        "missing events"
    );
}

/// Checks that `plain`, `keyed` and `archive` have got every event of their sources, and the others
/// `other_deliveries` in all.
pub async fn assert_all_delivered(stack: &Stack, other_deliveries: usize) {
    let events = count_events(stack).await;
    let deliveries = 2 * events + ARCHIVED_EVENTS + other_deliveries;
    ledger::until_delivered(stack, deliveries, TIMEOUT).await;

    let received = ledger::received(stack).await;
    let mut plain = sequences_at(&received, "/plain");
    plain.sort_unstable();
    plain.dedup();
    assert_eq!(plain.len(), events, "events at /plain");

    ledger::assert_deliveries_match(stack, events + ARCHIVED_EVENTS, 0).await;
}

/// Checks that each key's events arrived in order, at the path that the script has set.
pub async fn assert_keys_in_order(stack: &Stack) {
    let received = ledger::received(stack).await;
    for number in 0..SENDERS {
        let sender = format!("upgrade-{number}");
        let expected = sequences_of(stack, &sender).await;
        let arrived = sequences_at(&received, &format!("/keyed/{sender}"));
        assert_eq!(arrived, expected, "{sender}");
    }
}

/// The events that arrived at `path`, in that order. Consecutive requests for one event count once.
pub fn sequences_at(received: &[ReceivedRequest], path: &str) -> Vec<u64> {
    let mut sequences: Vec<u64> = received
        .iter()
        .filter(|request| request.path == path)
        .map(|request| request.sequence)
        .collect();
    sequences.dedup();
    sequences
}

/// The stored events of one sender.
async fn sequences_of(stack: &Stack, sender: &str) -> Vec<u64> {
    let sql = format!(
        "select sequence from events \
         where source = 'demo' and provider_id like '{sender}-%' order by sequence"
    );
    let rows = stack.psql(&sql).await;
    rows.lines()
        .map(|row| row.parse().expect("a number"))
        .collect()
}

/// The number of events, which is also the newest sequence.
pub async fn count_events(stack: &Stack) -> usize {
    let sql = "select count(*) from events where source = 'demo'";
    stack.psql(sql).await.parse().expect("a number")
}
