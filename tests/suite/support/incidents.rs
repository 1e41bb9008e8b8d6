//! Causes incidents, and checks which alerts they raise.

use super::problem_steps::Step::{self, *};
use super::receiver_outage::system_events;
use super::whole_relay;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::Relay;

pub const FAIL_FOR_SIX_MINUTES: &[Step] = &[
    Store(1, "PRIVATE"),
    Await("select count(*) = 1 from deliveries where state = 'pending' and attempts = 1"),
    Await("select failing_since is not null from subscription_cursors"),
    Sql("update subscription_cursors set failing_since = now() - interval '6min 5s'"),
];
/// An evaluation can see this change although it has read its clock a moment earlier, so ages that
/// appear in texts need a margin.
pub const AGE_PAUSES: Step =
    Sql("update subscription_cursors set state_at = now() - interval '2h 1min'");

pub async fn run(relay: &mut Relay, steps: &[Step]) {
    for step in steps {
        step.run(relay, "shop").await;
    }
}

/// A relay whose inspector evaluates, with a subscription whose receiver rejects everything.
pub async fn broken_shop() -> Relay {
    let mut relay = whole_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    relay
        .receiver
        .respond("/shop/PRIVATE", Script::status(400).body("PRIVATE"));
    run(
        &mut relay,
        &[Run(
            "subscriptions add NAME URL/PRIVATE --name NAME --retry 1h",
        )],
    )
    .await;
    relay.db.evaluate_alerts(1).await;
    relay
}

/// Checks that there are these alerts, and that further evaluations add none.
pub async fn assert_only(relay: &Relay, types: &str) {
    system_events(relay, types).await;
    relay.db.evaluate_alerts(2).await;
    for alert in system_events(relay, types).await {
        assert!(!alert.to_string().contains("PRIVATE"), "{alert}");
    }
}
