//! A receiver works, but is too slow, so its backlog stays in the log.

use crate::support::receiver_outage::{assert_text, system_events};
use crate::support::{store_event, whole_relay};
use hooks_testkit::gate::Gate;
use hooks_testkit::http::get;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::{TIMEOUT, until};

async fn wait_for_metrics(relay: &Relay, is_expected: impl Fn(&str) -> bool) {
    until(TIMEOUT, "the gauges", async || {
        let metrics = get(relay.worker().admin().await, "/metrics", &[])
            .await
            .text();
        if is_expected(&metrics) {
            Ok(())
        } else {
            Err(metrics)
        }
    })
    .await;
}

#[tokio::test]
async fn backlog_behind_the_cursor_shows_in_alerts_metrics_and_commands() {
    let relay = whole_relay("  door: {verifier: generic_api_key, secret: KEY}").await;
    let gate = Gate::default();
    relay
        .receiver
        .respond("/shop", Script::status(200).after(gate.clone()));
    relay.add_subscription("door", "shop", &[]).await;

    for _ in 0..40 {
        store_event(&relay, "door", &[], b"{}").await;
    }
    relay.receiver.wait_for(10, TIMEOUT).await;

    let old_subscription = r#"update subscription_cursors set state_at = now() - interval '1 day';
        update subscriptions set name = 'the "shop"'"#;
    relay
        .db
        .client()
        .await
        .batch_execute(old_subscription)
        .await
        .expect("moved");
    relay.db.age_events("door", "6 hours").await;

    let text = "Subscription the \"shop\" has been lagging for 6 hours, because the receiver \
        does not keep up. 40 events are waiting.";
    assert_text(&system_events(&relay, "lagging.opened").await[0], text);

    let show = ["subscriptions", "show", "the \"shop\""];
    let shown = relay.ctl(&show).await.stdout;
    assert!(
        shown.contains("40 events are waiting. It is lagging, because the receiver"),
        "{shown}"
    );

    let overview = relay.get(ADMIN, "/").await.text();
    assert!(
        overview.contains("keep up. The longest wait is 6 h."),
        "{overview}"
    );

    let lines = [
        "hooks_push_pending_events 40",
        "hooks_push_claimable_deliveries 0",
        r#"hooks_push_lagging{subscription="the \"shop\"",limited_by="receiver"} 1"#,
    ];
    wait_for_metrics(&relay, |metrics| {
        lines.iter().all(|line| metrics.contains(line))
    })
    .await;

    relay
        .db
        .execute("revoke select on incidents from hooks_push_worker", &[])
        .await;
    gate.open();

    system_events(&relay, "lagging.opened lagging.ended").await;
    wait_for_metrics(&relay, |metrics| {
        !metrics.contains("\nhooks_push_pending_events")
    })
    .await;
}
