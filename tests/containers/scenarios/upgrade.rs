//! An upgrade from the previous release to this build.

use crate::engine::try_docker;
use crate::ledger;
use crate::load;
use crate::report::say;
use crate::stack::{Stack, tag};
use hooks_testkit::sse::Stream;
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);
/// The image tag of the previous release. `.ci/containers upgrade` builds it.
pub const PREVIOUS: &str = "previous";
/// In the documented order of an upgrade (shared/docs/guides/upgrade.md).
const SERVICES: [&str; 4] = ["ingest", "subscribe", "inspector", "push-worker"];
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

/// Upgrades the stack under load in the documented order: first `migrate`, then each service. The
/// previous build must keep working with the new schema.
pub async fn upgrade_under_load_loses_nothing() {
    let images = try_docker(
        &["image", "inspect", &format!("hooks-ingest:{PREVIOUS}")],
        &[],
    )
    .await;
    assert!(
        images.is_ok(),
        "the images of the previous release are missing; run `.ci/containers upgrade`"
    );

    let current_tag = tag();
    let stack = Stack::new(&["upgrade"])
        .set("HOOKS_TAG", PREVIOUS)
        .set("TOOLS_TAG", &current_tag);
    stack.up(&[&SERVICES[..], &["receiver"]].concat()).await;
    let old_schema: i32 = schema(&stack).await;

    // With the previous hooksctl, because the API may have changed.
    stack
        .hooksctl(&[
            "push",
            "add",
            "demo",
            "http://receiver:8090/hook",
            "--max-in-flight",
            "20",
        ])
        .await;
    let running =
        load::BackgroundLoad::start(stack.ingest(), "upgrade", 8, Duration::from_millis(30));
    running.wait_accepted(200).await;

    let mut old_containers = Vec::new();
    for service in SERVICES {
        old_containers.push(stack.container(service).await);
    }

    let stack = stack.set("HOOKS_TAG", &current_tag);
    // As if every repeatable file had changed.
    stack.psql("delete from hooks_relay.repeatable_files").await;
    let applied = stack.hooksctl(&["migrate"]).await;
    assert!(applied.contains("applied repeatable/push.sql"), "{applied}");

    stack.psql(MIGRATION).await;
    let new_schema = schema(&stack).await;
    say(format_args!("from schema {old_schema} to {new_schema}"));
    assert!(new_schema > old_schema, "no migration has run");

    let newest = stack
        .psql("select last_sequence from source_heads where source = 'demo'")
        .await;
    running.wait_accepted(200).await;
    let delivers = format!(
        "select count(*) > 0 from deliveries where state = 'delivered' and sequence > {newest}"
    );
    stack.until_psql(60 * SECOND, &delivers, "t").await;
    for service in SERVICES {
        stack.until_healthy(service, 20 * SECOND).await;
    }

    for (service, old) in SERVICES.into_iter().zip(old_containers) {
        stack
            .compose(&["up", "-d", "--no-build", "--no-deps", "--wait", service])
            .await;
        assert_ne!(
            stack.container(service).await,
            old,
            "{service} was not replaced"
        );
        running.wait_accepted(200).await;
    }

    let outcome = running.finish().await;
    say(&outcome);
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
    let limit = 20 * SECOND;
    assert!(
        outcome.max_wait < limit,
        "an event waited longer than {limit:?}"
    );

    ledger::assert_stored_once(&stack, "upgrade", &outcome).await;
    ledger::assert_gapless(&stack).await;
    let total: usize = stack
        .psql("select count(*) from events where source = 'demo'")
        .await
        .parse()
        .expect("a number");
    ledger::until_delivered(&stack, total, 60 * SECOND).await;
    ledger::assert_deliveries_match(&stack, total, 0).await;

    let token = stack.token().await;
    let mut stream = Stream::open(stack.subscribe(), "/subscribe/demo", &token).await;
    let messages = stream.collect_until(total, 60 * SECOND).await;
    assert!(
        messages
            .iter()
            .zip(1..)
            .all(|(message, number)| message.sequence() == number),
        "missing events"
    );
}

/// The version of the database's schema.
async fn schema(stack: &Stack) -> i32 {
    stack
        .psql("select max(version) from hooks_relay.schema_versions")
        .await
        .parse()
        .expect("a number")
}
