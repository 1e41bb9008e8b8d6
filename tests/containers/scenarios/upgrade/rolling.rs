//! Follows the upgrade guide to this build and back, while events arrive.

use super::archive::Archive;
use super::existing::{self, FAILED_DELIVERIES, Outage, Session};
use super::releases::{self, PREVIOUS, SERVICES};
use super::traffic::{self, count_events, until_new_events_are_delivered};
use crate::ledger;
use crate::load::{BackgroundLoad, LoadOutcome};
use crate::report::say;
use crate::stack::{Stack, tag};
use hooks_testkit::TIMEOUT;
use std::time::Duration;

/// A migration as migrations/README.md asks for, because this build may have no new one.
const MIGRATION: &str = "
    begin;
    insert into hooks_relay.schema_versions (version, oldest_build, completed_at)
    select version + 1, oldest_build, now() from hooks_relay.schema_versions
    order by version desc limit 1;
    select hooks_relay.lock_for_migration('hooks_relay.deliveries', 'hooks_relay.events');
    alter table hooks_relay.deliveries add added_later bool not null default false;
    alter table hooks_relay.events add added_later timestamptz;
    commit";

/// The previous release must keep working with the new schema: before its services are replaced,
/// beside the new ones, and after a rollback.
pub async fn upgrade_and_rollback_under_load_lose_nothing() {
    let stack = releases::start_previous().await;
    existing::add_source_and_subscriptions(&stack).await;
    let archive = Archive::start(&stack).await;
    let outage = Outage::start(&stack).await;
    let session = Session::start(&stack).await;
    let token = stack.token().await;

    let traffic = traffic::start(&stack).await;
    until_new_events_are_delivered(&stack, &traffic).await;

    let stack = stack.set("HOOKS_TAG", &tag());
    migrate(&stack).await;
    until_new_events_are_delivered(&stack, &traffic).await;
    for service in SERVICES {
        stack.until_healthy(service, TIMEOUT).await;
    }

    replace_services(&stack, &traffic).await;
    stack.hooksctl(&["migrate", "--check"]).await;
    session.assert_signed_in(&stack).await;
    existing::until_inspector_evaluates(&stack).await;
    outage.assert_unchanged(&stack).await;
    archive.assert_searchable(&stack).await;
    archive.deliver(&stack).await;

    let stack = stack.set("HOOKS_TAG", PREVIOUS);
    roll_back(&stack).await;
    until_new_events_are_delivered(&stack, &traffic).await;
    session.assert_signed_in(&stack).await;
    existing::until_inspector_evaluates(&stack).await;
    outage.assert_unchanged(&stack).await;
    outage.end(&stack).await;

    let outcome = traffic.finish().await;
    say(&outcome);
    assert_ingest_was_available(&outcome);
    ledger::assert_stored_once(&stack, "upgrade", &outcome).await;
    ledger::assert_gapless(&stack).await;
    traffic::assert_stream_is_complete(&stack, &token).await;
    traffic::assert_all_delivered(&stack, FAILED_DELIVERIES).await;
    traffic::assert_keys_in_order(&stack).await;
}

async fn migrate(stack: &Stack) {
    // As if every repeatable file had changed.
    stack.psql("delete from repeatable_files").await;
    let applied = stack.hooksctl(&["migrate"]).await;
    assert!(applied.contains("applied repeatable/push.sql"), "{applied}");

    stack.psql(MIGRATION).await;
}

/// Replaces one service after another. The workers of both releases first run side by side.
async fn replace_services(stack: &Stack, traffic: &BackgroundLoad) {
    let [others @ .., worker] = SERVICES;
    for service in others {
        releases::replace(stack, &[service], &tag()).await;
        until_new_events_are_delivered(stack, traffic).await;
    }

    stack.scale_workers(2).await;
    let running = releases::running_tags(stack, worker).await;
    assert!(running.contains(&PREVIOUS.to_owned()) && running.contains(&tag()));

    let newest = count_events(stack).await;
    let delivering_workers = format!(
        "select count(distinct attempt.worker) from attempts attempt \
         join deliveries delivery on delivery.id = attempt.delivery_id \
         where attempt.outcome = 'succeeded' and delivery.sequence > {newest}"
    );
    stack.until_psql(TIMEOUT, &delivering_workers, "2").await;

    releases::replace(stack, &[worker], &tag()).await;
    until_new_events_are_delivered(stack, traffic).await;
}

/// Starts the previous release on the new schema. Compose and Kubernetes run its `migrate` first.
async fn roll_back(stack: &Stack) {
    let files = "select path, checksum, applied_at from repeatable_files order by path";
    let before = stack.psql(files).await;
    stack.hooksctl(&["migrate"]).await;
    assert_eq!(stack.psql(files).await, before);

    let [others @ .., worker] = SERVICES;
    releases::replace(stack, &[worker], PREVIOUS).await;
    releases::replace(stack, &others, PREVIOUS).await;
}

fn assert_ingest_was_available(outcome: &LoadOutcome) {
    let has_errors = outcome.responses.keys().any(|status| *status >= 500);
    assert!(!has_errors, "ingest must finish its open requests");

    let limit = Duration::from_secs(20);
    assert!(outcome.max_wait < limit, "an event waited for {limit:?}");
}
