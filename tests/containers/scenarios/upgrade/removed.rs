//! Uses what only 1.2.0 has, and then upgrades: the outbox, the source `try`, `export --distinct`,
//! and the former ways to send an event again.

use super::existing::{self, Session};
use super::releases::{self, SERVICES};
use crate::engine::docker;
use crate::ledger;
use crate::stack::{Stack, tag};
use hooks_testkit::{TIMEOUT, http, until};

const WITH_OUTBOX: &str = "./tests/containers/upgrade/with-outbox.yaml";
const WITHOUT_OUTBOX: &str = "./tests/containers/upgrade/without-outbox.yaml";

/// No event of the outbox is stranded, and replays and their audit entries are converted.
pub async fn upgrade_from_1_2_keeps_the_data_of_removed_features() {
    let stack = releases::start(releases::RELEASE_1_2, "with-outbox.yaml").await;
    existing::add_subscription(&stack, "plain", &[]).await;

    install_outbox(&stack).await;
    publish(&stack).await;
    publish(&stack).await;
    ledger::until_delivered(&stack, 2, TIMEOUT).await;

    send_to_try(&stack).await;
    stack
        .hooksctl(&["events", "export", "demo", "--distinct"])
        .await;
    replay_and_retry(&stack).await;
    send_to_laptop(&stack).await;

    let stack = upgrade_is_refused_until_the_outbox_is_drained(stack).await;
    let stack = releases::convert(stack).await;

    ledger::until_delivered(&stack, 3, TIMEOUT).await;
    send_to_try(&stack).await;
    assert_converted(&stack).await;
}

async fn install_outbox(stack: &Stack) {
    let install = "hooksctl admin install-outbox --database \"$HOOKS_DATABASE_URL\"";
    let shell = ["run", "--rm", "-T", "--no-deps", "--entrypoint=/bin/sh"];
    stack
        .compose(&[&shell[..], &["hooksctl", "-c", install]].concat())
        .await;

    // Ingest tells the outbox which sources it serves.
    let sources = "select count(*) from hooks.publish_sources";
    stack.until_psql(TIMEOUT, sources, "1").await;
}

async fn publish(stack: &Stack) {
    let sql = "select hooks.publish('demo', 'order.placed', '{}'::jsonb)";
    stack.psql(sql).await;
}

async fn send_to_try(stack: &Stack) {
    let target = "/ingest/try?key=a-key-of-the-previous-release";
    let request = http::request("POST", target, &[], b"{}");
    assert_eq!(http::exchange(stack.ingest(), &request).await.status, 202);
}

/// Leaves an entry in the audit log for one event, and for several.
async fn replay_and_retry(stack: &Stack) {
    let give_up = "update deliveries set state = 'failed', failure = 'exhausted'";
    for command in [
        "replay demo/1 --subscription=plain",
        "replay demo/1..2 --subscription=plain --yes",
        "replay demo/1 --listeners",
        "deliveries retry --subscription=plain --yes",
    ] {
        if command.starts_with("deliveries") {
            stack.psql(give_up).await;
        }
        stack.hooksctl(&Vec::from_iter(command.split(' '))).await;
        ledger::until_delivered(stack, 2, TIMEOUT).await;
    }
}

/// Presses "Send to my laptop" while a user's `hooksctl forward` is connected.
async fn send_to_laptop(stack: &Stack) {
    let session = Session::start(stack).await;
    let token = stack.token().await;
    let give_to_user =
        "update tokens set owner_id = (select id from users) where kind = 'listener'";
    stack.psql(give_to_user).await;

    // In a container, because today's hooksctl can't read the stream of 1.2.0.
    let token = format!("--env=HOOKS_TOKEN={token}");
    let run = ["run", "--rm", "--detach", "--no-deps", &token, "hooksctl"];
    let to = "--to=http://receiver:8090/laptop";
    let forward = ["forward", "demo", "--after=latest", to];
    let container = stack.compose(&[&run[..], &forward].concat()).await;
    let connected = "select count(forward_target) from listeners";
    stack.until_psql(TIMEOUT, connected, "1").await;

    let listener = stack.psql("select id from listeners").await;
    let target = stack.psql("select forward_target from listeners").await;
    let fields = [("listener", listener.as_str()), ("target", &target)];
    session
        .submit(stack, "/events/demo/2/forward", &fields)
        .await;

    until(TIMEOUT, "the event on the laptop", async || {
        let received = ledger::received(stack).await;
        received.iter().any(|request| request.path == "/laptop")
    })
    .await;
    docker(&["stop", container.trim()]).await;
}

/// Leaves an event in the outbox, and follows the advice of both errors.
async fn upgrade_is_refused_until_the_outbox_is_drained(stack: Stack) -> Stack {
    stack.compose(&[&["stop"], &SERVICES[..]].concat()).await;
    publish(&stack).await;

    let stack = stack.set("HOOKS_TAG", &tag());
    let error = stack.try_hooksctl(&["sources", "check"]).await;
    let error = error.expect_err("`outboxes` is gone");
    assert!(error.contains("drain the outbox"), "{error}");

    let stack = stack.set("HOOKS_CONFIG_FILE", WITHOUT_OUTBOX);
    let error = stack.try_hooksctl(&["migrate"]).await;
    let error = error.expect_err("an event would be stranded");
    assert!(error.contains("still holds events (1)"), "{error}");

    let stack = stack
        .set("HOOKS_TAG", releases::RELEASE_1_2)
        .set("HOOKS_CONFIG_FILE", WITH_OUTBOX);
    releases::replace(&stack, &["ingest"], releases::RELEASE_1_2).await;
    let waiting = "select count(*) from hooks.outbox";
    stack.until_psql(TIMEOUT, waiting, "0").await;

    stack.set("HOOKS_CONFIG_FILE", WITHOUT_OUTBOX)
}

async fn assert_converted(stack: &Stack) {
    let schemas = "select count(*) from pg_namespace where nspname = 'hooks'";
    assert_eq!(stack.psql(schemas).await, "0");

    let replays =
        "select string_agg(sequence || ':' || (listener_id is not null), ' ' order by number)
        from replay_requests";
    assert_eq!(stack.psql(replays).await, "1:false 2:true");

    let actions = "select string_agg(action, ' ' order by id) from audit
        where action ~ 'replay|retry|forward'";
    assert_eq!(
        stack.psql(actions).await,
        "event.replay event.replay event.replay_to_listeners delivery.retry \
         event.replay_to_listeners"
    );
    let to_forwarder = "select count(*) from audit where details = '{\"own_forwarder\": true}'";
    assert_eq!(stack.psql(to_forwarder).await, "1");
    stack.hooksctl(&["audit", "list"]).await;
    stack.hooksctl(&["status"]).await;
}
