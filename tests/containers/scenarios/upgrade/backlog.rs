//! Stops 1.2.0 with a backlog, and follows the upgrade guide while events arrive.

use super::archive::Archive;
use super::existing::{self, FAILED_DELIVERIES, Outage, Session};
use super::releases::{self, RELEASE_1_2};
use super::traffic::{
    self, EVENTS_PER_STEP, assert_all_delivered, assert_keys_in_order, assert_stream_is_complete,
    sequences_at, sequences_of, until_new_events_are_delivered,
};
use crate::report::say;
use crate::stack::{Stack, tag};
use crate::{ledger, load};
use hooks_testkit::TIMEOUT;

/// How many events `latest_only` reduces to one.
const BURST: usize = 3;

/// All that 1.2.0 has stored must survive: its events and their index, its waiting and given-up
/// deliveries, and its open incident, session and token.
pub async fn upgrade_from_1_2_delivers_the_backlog() {
    let stack = releases::start(RELEASE_1_2, "backlog.yaml").await;
    existing::add_source_and_subscriptions(&stack).await;
    let archive = Archive::start(&stack).await;
    let outage = Outage::start(&stack).await;
    let debounced = Debounced::start(&stack).await;
    let session = Session::start(&stack).await;
    let token = stack.token().await;

    let traffic = traffic::start(&stack).await;
    until_new_events_are_delivered(&stack, &traffic).await;
    let stack = conversion_is_refused_while_services_run(stack).await;
    until_new_events_are_delivered(&stack, &traffic).await;

    stack.compose(&["stop", "push-worker"]).await;
    traffic.wait_accepted(EVENTS_PER_STEP).await;
    let stack = releases::convert(stack).await;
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
    archive.assert_searchable(&stack).await;
    archive.deliver(&stack).await;

    assert_all_delivered(&stack, FAILED_DELIVERIES + 1).await;
    assert_keys_in_order(&stack).await;
}

async fn conversion_is_refused_while_services_run(stack: Stack) -> Stack {
    let stack = stack.set("HOOKS_TAG", &tag());
    let error = stack.try_hooksctl(&["migrate"]).await;
    let error = error.expect_err("1.2.0 still runs");
    assert!(error.contains("still using the database"), "{error}");

    stack.set("HOOKS_TAG", RELEASE_1_2)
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
