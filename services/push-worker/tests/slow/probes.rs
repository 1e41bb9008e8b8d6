//! Probes of receivers that are down. The tests move the time of the next probe instead of waiting.

use crate::support::probes::{methods, probe, set};
use crate::support::rig::{LEASE, LONG_WAIT, Rig, SOURCE, claim_up_to, record, retryable};
use crate::support::window::wait_for;
use hooks_http1::destination::Policy;
use hooks_push_worker::store::{self, Probe};
use hooks_testkit::receiver::{Receiver, Script};
use std::time::Duration;

/// A failing subscription with two deliveries that are due in a day.
async fn outage() -> Rig {
    let rig = Rig::new().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.many_events(2).await;
    let connection = rig.connection().await;
    for claimed in claim_up_to(&connection, 2).await {
        record(&connection, retryable(&claimed)).await;
    }
    rig.advance(-86_400.0).await;
    set(&rig, "failing_since = now()").await;
    rig
}

async fn start(rig: &Rig, paused_sources: &[String]) -> Option<Probe> {
    set(rig, "probe_at = now()").await;
    store::start_probes(&rig.connection().await, 10, LEASE, paused_sources)
        .await
        .expect("probes")
        .pop()
}

#[tokio::test]
async fn only_a_response_after_a_failed_probe_makes_the_oldest_delivery_due() {
    let rig = outage().await;
    let connection = rig.connection().await;
    let due_after = async |has_failed, retry_after| {
        let probe = start(&rig, &[]).await.expect("a probe");
        store::finish_probe(&connection, &probe, has_failed, retry_after)
            .await
            .expect("stored");
        let due = "update deliveries set next_attempt_at = now() + interval '1 day'
            where next_attempt_at <= now() returning sequence";
        rig.db
            .query(due, &[])
            .await
            .iter()
            .map(|row| row.get(0))
            .collect::<Vec<i64>>()
    };

    for (has_failed, due) in [
        (false, vec![]),
        (true, vec![]),
        (false, vec![1]),
        (false, vec![]),
        (true, vec![]),
    ] {
        assert_eq!(due_after(has_failed, None).await, due);
    }
    assert!(
        due_after(false, Some(Duration::from_secs(3_600)))
            .await
            .is_empty(),
        "the probe's Retry-After"
    );

    rig.db
        .execute("update deliveries set due_reason = 'retry_after'", &[])
        .await;
    due_after(true, None).await;
    assert!(
        due_after(false, None).await.is_empty(),
        "the delivery's Retry-After"
    );
}

#[tokio::test]
async fn wait_is_a_tenth_of_the_outage_within_limits() {
    let rig = outage().await;
    for (age, wait) in [(1, 30), (2_000, 200), (86_400, 600)] {
        set(
            &rig,
            &format!("failing_since = now() - interval '{age} s', last_failure_at = now()"),
        )
        .await;

        let probe = start(&rig, &[]).await.expect("a probe");
        store::finish_probe(&rig.connection().await, &probe, true, None)
            .await
            .expect("stored");

        let expected = format!(
            "select probe_at - interval '{wait} s' between last_failure_at
             and now() + (now() - last_failure_at)
             from subscription_cursors"
        );
        assert!(
            rig.db.query_one(&expected, &[]).await.get::<_, bool>(0),
            "after {age} s"
        );
    }
}

#[tokio::test]
async fn no_probe_during_a_pause_or_without_an_open_delivery() {
    let rig = outage().await;
    assert!(start(&rig, &[SOURCE.to_owned()]).await.is_none());

    for (change, is_probed) in [
        ("state = 'paused'", false),
        (
            "state = 'active', backoff_until = now() + interval '1 hour'",
            false,
        ),
        ("backoff_until = now()", true),
    ] {
        set(&rig, change).await;
        assert_eq!(start(&rig, &[]).await.is_some(), is_probed, "{change}");
    }

    rig.db
        .execute(
            "update deliveries set state = 'cancelled', completed_at = now()",
            &[],
        )
        .await;
    assert!(start(&rig, &[]).await.is_none());
}

#[tokio::test]
async fn probes_follow_the_status_retry_after_and_the_destination_policy() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond_in_turn(
        "/",
        [
            Script::status(500),
            Script::status(503).header("Retry-After", "7200"),
        ],
    );
    rig.subscribe("one", &receiver.url("/")).await;
    let worker = rig.worker(LONG_WAIT).await;

    let postponed = "probe_at > now() + interval '1 hour'";
    for expected in ["last_status = 500 and probe_at is null", postponed] {
        rig.events(1).await;
        wait_for(&rig, expected).await;
    }

    probe(&rig).await;
    wait_for(&rig, postponed).await;
    worker.stop().await;

    let mut config = rig.config(LONG_WAIT);
    config.push.policy = Policy::default();
    let worker = rig.start(config, |dependencies| dependencies).await;
    probe(&rig).await;
    wait_for(&rig, "probe_failed").await;
    worker.stop().await;
    assert_eq!(methods(&receiver), "POST POST OPTIONS");
}
