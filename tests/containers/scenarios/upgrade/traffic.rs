//! Follows the upgrade guide to this build and back, while events arrive.

use super::existing::{self, Outage, Session, WAITING_RETRIES};
use super::old_hooksctl::{self, Forwarder};
use super::releases::{self, PREVIOUS, SERVICES};
use crate::engine::until_slowly;
use crate::ledger::{self, ReceivedRequest};
use crate::load::{self, BackgroundLoad, LoadOutcome};
use crate::report::say;
use crate::stack::{Stack, tag};
use hooks_testkit::TIMEOUT;
use hooks_testkit::sse::Stream;
use std::time::Duration;

/// Each sender is also an ordering key.
const SENDERS: usize = 8;
/// Long enough for a debug build to keep up with each key, including its retries.
const SENDER_PAUSE: Duration = Duration::from_millis(200);
/// For additional senders, which compete with the migration for its locks.
const MIGRATION_PAUSE: Duration = Duration::from_millis(30);
const FORWARDED_SENDER: &str = "upgrade-0";
/// At least so many events pass through each combination of old and new services.
const EVENTS_PER_STEP: usize = 60;
/// How many events `latest_only` reduces to one.
const BURST: usize = 3;
/// A migration as migrations/README.md asks for, because a build may have no new one.
const MIGRATION: &str = "
    begin;
    insert into hooks_relay.schema_versions (version, oldest_build, completed_at)
    select version + 1, oldest_build, now() from hooks_relay.schema_versions
    order by version desc limit 1;
    select hooks_relay.lock_for_migration('hooks_relay.deliveries', 'hooks_relay.events');
    alter table hooks_relay.deliveries add added_later bool not null default false;
    alter table hooks_relay.events add added_later timestamptz;
    commit";

/// The previous release must keep working with the new schema: before the upgrade of its services,
/// beside the new ones, and after a rollback.
pub async fn upgrade_and_rollback_under_load_lose_nothing() {
    let stack = releases::start_previous("traffic.yaml", &SERVICES).await;
    existing::add_source_and_subscriptions(&stack).await;
    let outage = Outage::start(&stack).await;
    let debounced = start_debouncing(&stack).await;
    let session = Session::start(&stack).await;
    let token = stack.token().await;
    let forwarder = Forwarder::start(&stack, &token, FORWARDED_SENDER).await;

    ledger::control_receiver(&stack, "fail_every=97").await;
    let traffic = BackgroundLoad::start(stack.ingest(), "upgrade", SENDERS, SENDER_PAUSE);
    until_new_events_are_delivered(&stack, &traffic).await;

    let stack = stack.set("HOOKS_TAG", &tag());
    migrate(&stack).await;
    until_new_events_are_delivered(&stack, &traffic).await;
    for service in SERVICES {
        stack.until_healthy(service, TIMEOUT).await;
    }
    session.assert_signed_in(&stack).await;

    upgrade_services(&stack, &traffic).await;
    stack.hooksctl(&["migrate", "--check"]).await;
    session.assert_signed_in(&stack).await;
    old_hooksctl::assert_tails_and_lists(&stack, &token).await;
    assert_stream_is_complete(&stack, &token).await;
    existing::until_inspector_evaluates(&stack).await;
    outage.assert_unchanged(&stack).await;
    end_debouncing(&stack, debounced).await;

    let stack = stack.set("HOOKS_TAG", PREVIOUS);
    roll_back(&stack, &traffic).await;
    existing::until_inspector_evaluates(&stack).await;
    outage.assert_unchanged(&stack).await;
    outage.end(&stack).await;
    session.assert_signed_in(&stack).await;

    let outcome = traffic.finish().await;
    say(&outcome);
    assert_ingest_was_available(&outcome);
    ledger::assert_stored_once(&stack, "upgrade", &outcome).await;
    ledger::assert_gapless(&stack).await;
    assert_stream_is_complete(&stack, &token).await;

    until_forwarded(&stack).await;
    forwarder.stop().await;
    assert_all_delivered(&stack).await;
    assert_keys_in_order(&stack).await;
    assert_new_hooksctl_replays_a_range(&stack).await;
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

async fn migrate(stack: &Stack) {
    let old_schema = schema(stack).await;
    let peak = BackgroundLoad::start(stack.ingest(), "peak", SENDERS, MIGRATION_PAUSE);

    // As if every repeatable file had changed.
    stack.psql("delete from hooks_relay.repeatable_files").await;
    let applied = stack.hooksctl(&["migrate"]).await;
    assert!(applied.contains("applied repeatable/push.sql"), "{applied}");

    stack.psql(MIGRATION).await;
    let new_schema = schema(stack).await;
    say(format_args!("from schema {old_schema} to {new_schema}"));
    assert!(new_schema > old_schema, "no migration has run");

    let outcome = peak.finish().await;
    assert_ingest_was_available(&outcome);
    ledger::assert_stored_once(stack, "peak", &outcome).await;
}

/// Replaces one service after another. The workers of both releases first run side by side.
async fn upgrade_services(stack: &Stack, traffic: &BackgroundLoad) {
    let [others @ .., worker] = SERVICES;
    for service in others {
        releases::replace(stack, &[service], &tag()).await;
        until_new_events_are_delivered(stack, traffic).await;
    }

    releases::add_new_worker(stack).await;
    let newest = count_events(stack).await;
    let delivering = format!(
        "select count(distinct attempt.worker) from attempts attempt \
         join deliveries delivery on delivery.id = attempt.delivery_id \
         where attempt.outcome = 'succeeded' and delivery.sequence > {newest}"
    );
    until_new_events_are_delivered(stack, traffic).await;
    stack.until_psql(TIMEOUT, &delivering, "2").await;

    releases::replace(stack, &[worker], &tag()).await;
    until_new_events_are_delivered(stack, traffic).await;
    say("upgraded");
}

/// Sends a burst to a subscription with `latest_only`. Returns the newest event, which then waits.
async fn start_debouncing(stack: &Stack) -> u64 {
    let options = ["--where=sender=burst", "--latest-only=1h"];
    existing::add_subscription(stack, "debounced", &options).await;
    load::send(stack.ingest(), "burst", BURST, 1).await;

    let newest = sequences_of(stack, "burst").await[BURST - 1];
    until_debounced_is(stack, newest, "pending").await;
    newest
}

/// Checks that the newest event still waits, and that removing `latest_only` sends only that one.
async fn end_debouncing(stack: &Stack, newest: u64) {
    until_debounced_is(stack, newest, "pending").await;

    stack
        .operate(&["push", "update", "debounced", "--no-latest-only"])
        .await;
    until_debounced_is(stack, newest, "delivered").await;

    let received = ledger::received(stack).await;
    assert_eq!(sequences_at(&received, "/debounced"), [newest]);
}

async fn until_debounced_is(stack: &Stack, sequence: u64, state: &str) {
    let sql = format!(
        "select state from deliveries where sequence = {sequence} \
         and subscription_id = (select id from push_subscriptions where name = 'debounced')"
    );
    stack.until_psql(TIMEOUT, &sql, state).await;
}

/// Starts the previous release on the new schema. Compose and Kubernetes run its `migrate` first.
async fn roll_back(stack: &Stack, traffic: &BackgroundLoad) {
    old_hooksctl::assert_migrate_changes_nothing(stack).await;

    let [others @ .., worker] = SERVICES;
    releases::replace(stack, &[worker], PREVIOUS).await;
    releases::replace(stack, &others, PREVIOUS).await;
    until_new_events_are_delivered(stack, traffic).await;
    say("rolled back");
}

/// Checks that neither release has mistaken the other's database for a restored one.
async fn assert_no_numbers_were_raised(stack: &Stack) {
    let raised = "select floor > 0 or exists (select from sequence_gaps) from log_state";
    assert_eq!(
        stack.psql(raised).await,
        "f",
        "sequence numbers were raised"
    );
}

fn assert_ingest_was_available(outcome: &LoadOutcome) {
    let errors: usize = outcome
        .responses
        .iter()
        .filter(|(status, _)| **status >= 500)
        .map(|(_, count)| count)
        .sum();
    assert_eq!(
        errors, 0,
        "5xx responses: ingest must finish its open requests before it stops"
    );

    let limit = Duration::from_secs(20);
    assert!(
        outcome.max_wait < limit,
        "an event waited longer than {limit:?}"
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

/// Waits until `forward` has sent all its events, in order.
async fn until_forwarded(stack: &Stack) {
    let expected = sequences_of(stack, FORWARDED_SENDER).await;
    until_slowly(TIMEOUT, "all events to be forwarded", async || {
        let received = ledger::received(stack).await;
        let forwarded = sequences_at(&received, Forwarder::PATH);
        if forwarded != expected {
            return Err(format!("{forwarded:?} instead of {expected:?}"));
        }
        Ok(())
    })
    .await;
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

    // Only the requests of `forward` have no recorded attempt.
    let forwarded = received
        .iter()
        .filter(|request| request.path == Forwarder::PATH)
        .count();
    ledger::assert_deliveries_match(stack, events, forwarded).await;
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

/// Checks the new hooksctl with the previous inspector, because users keep it after a rollback.
async fn assert_new_hooksctl_replays_a_range(stack: &Stack) {
    stack
        .operate(&["replay", "demo/1..5", "--subscription=plain", "--yes"])
        .await;

    let replayed = "select array_agg(sequence order by sequence) from deliveries \
        where replayed and state = 'delivered' \
        and subscription_id = (select id from push_subscriptions where name = 'plain')";
    stack.until_psql(TIMEOUT, replayed, "{1,2,3,4,5}").await;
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

/// The version of the database's schema.
async fn schema(stack: &Stack) -> i32 {
    stack
        .psql("select max(version) from hooks_relay.schema_versions")
        .await
        .parse()
        .expect("a number")
}
