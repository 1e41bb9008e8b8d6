//! Stops the previous release with a backlog, and follows the upgrade guide while events arrive.

use super::existing::{self, Outage, Session, WAITING_RETRIES};
use super::releases;
use crate::ledger::{self, ReceivedRequest};
use crate::load::{self, BackgroundLoad};
use crate::report::say;
use crate::stack::Stack;
use hooks_testkit::TIMEOUT;
use hooks_testkit::sse::Stream;
use std::time::Duration;

/// Each sender is also an ordering key.
const SENDERS: usize = 8;
/// Long enough for a debug build to keep up with each key, including its retries.
const SENDER_PAUSE: Duration = Duration::from_millis(200);
/// At least so many events arrive with each release, and so many wait during the upgrade.
const EVENTS_PER_STEP: usize = 60;
/// How many events `latest_only` reduces to one.
const BURST: usize = 3;

/// All that the previous release has stored must survive: its events, waiting deliveries, open
/// incident, session and token.
pub async fn upgrade_delivers_the_backlog_of_the_previous_release() {
    let stack = releases::start_previous("backlog.yaml").await;
    existing::add_source_and_subscriptions(&stack).await;
    let outage = Outage::start(&stack).await;
    let debounced = Debounced::start(&stack).await;
    let session = Session::start(&stack).await;
    let token = stack.token().await;

    ledger::control_receiver(&stack, "fail_every=97").await;
    let traffic = BackgroundLoad::start(stack.ingest(), "upgrade", SENDERS, SENDER_PAUSE);
    until_new_events_are_delivered(&stack, &traffic).await;

    stack.compose(&["stop", "push-worker"]).await;
    traffic.wait_accepted(EVENTS_PER_STEP).await;
    let stack = releases::upgrade(stack).await;
    until_new_events_are_delivered(&stack, &traffic).await;

    let outcome = traffic.finish().await;
    say(&outcome);
    ledger::assert_stored_once(&stack, "upgrade", &outcome).await;
    ledger::assert_gapless(&stack).await;
    assert_stream_is_complete(&stack, &token).await;
    session.assert_signed_in(&stack).await;

    existing::until_inspector_evaluates(&stack).await;
    outage.assert_unchanged(&stack).await;
    outage.end(&stack).await;
    debounced.end(&stack).await;

    assert_all_delivered(&stack).await;
    assert_keys_in_order(&stack).await;
}

/// Waits for more events, and until `plain` and `keyed` have each delivered one of them.
/// Their numbers must continue the log.
async fn until_new_events_are_delivered(stack: &Stack, traffic: &BackgroundLoad) {
    let newest = count_events(stack).await;
    traffic.wait_accepted(EVENTS_PER_STEP).await;
    assert_no_numbers_were_raised(stack).await;

    let delivering = format!(
        "select count(distinct subscription_id) from deliveries \
         where state = 'delivered' and sequence > {newest}"
    );
    stack.until_psql(TIMEOUT, &delivering, "2").await;
}

/// A subscription with `latest_only`, for which the newest event of a burst waits.
struct Debounced {
    subscription_id: String,
    newest: u64,
}

impl Debounced {
    async fn start(stack: &Stack) -> Self {
        let options = ["--where=sender=burst", "--latest-only=1h"];
        existing::add_subscription(stack, "debounced", &options).await;
        load::send(stack.ingest(), "burst", BURST, 1).await;

        let id = "select id from push_subscriptions where name = 'debounced'";
        let debounced = Self {
            subscription_id: stack.psql(id).await,
            newest: sequences_of(stack, "burst").await[BURST - 1],
        };
        debounced.until_newest_is(stack, "pending").await;
        debounced
    }

    /// Checks that the newest event still waits, and that removing `debounce` sends only that one.
    async fn end(self, stack: &Stack) {
        self.until_newest_is(stack, "pending").await;

        stack
            .operate(&["subscriptions", "update", "debounced", "--unset=debounce"])
            .await;
        self.until_newest_is(stack, "delivered").await;

        let received = ledger::received(stack).await;
        assert_eq!(sequences_at(&received, "/debounced"), [self.newest]);
    }

    async fn until_newest_is(&self, stack: &Stack, state: &str) {
        let sql = format!(
            "select state from deliveries where subscription_id = '{}' and sequence = {}",
            self.subscription_id, self.newest
        );
        stack.until_psql(TIMEOUT, &sql, state).await;
    }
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

async fn assert_stream_is_complete(stack: &Stack, token: &str) {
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

async fn assert_all_delivered(stack: &Stack) {
    // `plain` and `keyed` get every event, `down` its retries, and `debounced` one event.
    let events = count_events(stack).await;
    let deliveries = 2 * events + WAITING_RETRIES + 1;
    ledger::until_delivered(stack, deliveries, TIMEOUT).await;

    let received = ledger::received(stack).await;
    let mut plain = sequences_at(&received, "/plain");
    plain.sort_unstable();
    plain.dedup();
    assert_eq!(plain.len(), events, "events at /plain");

    ledger::assert_deliveries_match(stack, events, 0).await;
}

/// Checks that each key's events arrived in order, at the path that the script has set.
async fn assert_keys_in_order(stack: &Stack) {
    let received = ledger::received(stack).await;
    for number in 0..SENDERS {
        let sender = format!("upgrade-{number}");
        let expected = sequences_of(stack, &sender).await;
        let arrived = sequences_at(&received, &format!("/keyed/{sender}"));
        assert_eq!(arrived, expected, "{sender}");
    }
}

/// The events that arrived at `path`, in that order. Consecutive requests for one event count once.
fn sequences_at(received: &[ReceivedRequest], path: &str) -> Vec<u64> {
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
async fn count_events(stack: &Stack) -> usize {
    let sql = "select count(*) from events where source = 'demo'";
    stack.psql(sql).await.parse().expect("a number")
}
