//! Conformance: what responses and failed requests lead to (services/push-worker/README.md,
//! "Conformance").

use crate::support::rig::{Delivery, LONG_WAIT, Rig, tester};
use hooks_inspector_domain::push::subscriptions;
use hooks_push_api::SubscriptionState;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use std::time::Duration;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc2822;

/// Whether the delivery is due after the first wait of [`LONG_WAIT`], allowing for jitter and the
/// duration of the test.
fn is_due_by_the_long_wait(row: &Delivery) -> bool {
    (150.0..=331.0).contains(&row.due_in) && row.due_reason == "schedule"
}

#[tokio::test]
async fn other_statuses_are_retried_according_to_the_schedule() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let statuses = [500, 502, 503, 408, 425, 429, 400, 401, 404, 301];
    let mut subscriptions = Vec::new();
    for status in statuses {
        let path = format!("/{status}");
        receiver.respond(&path, Script::status(status));
        subscriptions.push(rig.subscribe(&path, &receiver.url(&path)).await);
    }
    rig.events(1).await;

    let worker = rig.worker(LONG_WAIT).await;

    for subscription in &subscriptions {
        let (id, row) = rig.settled(subscription, "pending", 1).await;
        assert_eq!(row.counts(), ("pending", 1, 1));
        assert!(is_due_by_the_long_wait(&row), "{row:?}");
        assert_eq!(rig.history(&id).await, [(1, "http_error".into(), false)]);
    }
    worker.stop().await;
    assert_eq!(receiver.requests().len(), statuses.len());
}

#[tokio::test]
async fn status_410_for_five_events_disables_the_subscription_and_is_reported() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(410));
    let subscription = rig.subscribe("gone", &receiver.url("/")).await;
    rig.events(5).await;

    let worker = rig.worker("").await;
    let given_up = "select count(*) from deliveries where failure = 'gone' and attempts = 1";
    rig.db.wait_for(given_up, "5").await;

    let operator = rig.operator().await;
    until(TIMEOUT, "the subscription to be disabled", async || {
        let seen = subscriptions::show(&operator, &subscription)
            .await
            .expect("there");
        let done = seen.state == SubscriptionState::Disabled
            && seen.state_reason.as_deref() == Some("gone");
        if done { Ok(()) } else { Err(seen) }
    })
    .await;

    let reports = until(TIMEOUT, "two system events", async || {
        let rows = rig
            .db
            .query(
                "select event_type, convert_from(body, 'UTF8') from events
                 where source = 'hooks.system'",
                &[],
            )
            .await;
        let mut reports: Vec<(String, String)> =
            rows.iter().map(|row| (row.get(0), row.get(1))).collect();
        reports.sort();
        if reports.len() == 2 {
            Ok(reports)
        } else {
            Err(reports)
        }
    })
    .await;
    assert_eq!(
        [reports[0].0.as_str(), reports[1].0.as_str()],
        ["delivery.failed", "subscription.disabled"]
    );
    assert!(
        reports
            .iter()
            .all(|(_, body)| body.contains(subscription.as_str()) && !body.contains("whsec_")),
        "{reports:?}"
    );
    let retry = "hooksctl deliveries retry --subscription gone --status 410";
    assert!(reports[1].1.contains(retry), "{reports:?}");

    rig.events(1).await;
    subscriptions::resume(&operator, &tester(), &subscription)
        .await
        .expect("it can be enabled again");
    receiver.respond("/", Script::status(200));
    receiver.wait_for(6, TIMEOUT).await;
    worker.stop().await;
}

#[tokio::test]
async fn retry_after_is_honoured_up_to_a_day() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let date = OffsetDateTime::now_utc() + Duration::from_secs(600);
    let date = date
        .format(&Rfc2822)
        .expect("a date")
        .replace("+0000", "GMT");
    let cases = [
        ("seconds", "120".to_owned(), 115.0..121.0, "retry_after"),
        ("date", date, 570.0..601.0, "retry_after"),
        (
            "absurd",
            "99999999".to_owned(),
            86_390.0..86_401.0,
            "retry_after",
        ),
        ("garbage", "soon".to_owned(), 0.5..5.6, "schedule"),
        ("decimal", "60.5".to_owned(), 30.0..61.0, "retry_after"),
    ];
    let mut all = Vec::new();
    for (name, value, expected, reason) in cases {
        let path = format!("/{name}");
        receiver.respond(&path, Script::status(503).header("Retry-After", value));
        all.push((
            rig.subscribe(name, &receiver.url(&path)).await,
            expected,
            reason,
        ));
    }
    for (name, status, reset_after, expected) in [
        ("discord", 429, "187.6", 150.0..188.0),
        ("unreadable", 429, "soon", 1_840.0..1_877.0),
        ("not-limited", 503, "187.6", 1_840.0..1_877.0),
    ] {
        let path = format!("/{name}");
        let script = Script::status(status).header("Retry-After", "1876");
        receiver.respond(&path, script.header("X-RateLimit-Reset-After", reset_after));
        all.push((
            rig.subscribe(name, &receiver.url(&path)).await,
            expected,
            "retry_after",
        ));
    }
    rig.events(1).await;

    let worker = rig.worker("").await;

    for (subscription, expected, reason) in all {
        let (_, row) = rig.settled(&subscription, "pending", 1).await;
        assert!(
            expected.contains(&row.due_in) && row.due_reason == reason,
            "{expected:?}: {row:?}"
        );
    }
    worker.stop().await;
}

#[tokio::test]
async fn redirects_are_not_followed() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    for status in [301, 302, 303, 307, 308] {
        let path = format!("/{status}");
        receiver.respond(
            &path,
            Script::status(status).header("Location", receiver.url("/good")),
        );
        rig.subscribe(&path, &receiver.url(&path)).await;
    }
    rig.events(1).await;

    let worker = rig.worker(LONG_WAIT).await;
    receiver.wait_for(5, TIMEOUT).await;
    until(TIMEOUT, "five rescheduled", async || {
        rig.count("pending").await == 5
    })
    .await;
    worker.stop().await;

    assert!(receiver.requests_to("/good").is_empty());
}
