//! Conformance: erased events (services/push-worker/README.md, invariant
//! "erased events stay erased").

use crate::support::credentials::{delivered, oauth2, subscribe};
use crate::support::erasure::{count, erase, received};
use crate::support::rig::Rig;
use crate::support::scripts::{start, with_script};
use hooks_testkit::gate::Gate;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;
use std::time::Duration;

#[tokio::test]
async fn delivery_that_is_created_after_the_erasure_is_cancelled() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let id = subscribe(
        &rig,
        "one",
        &receiver.url("/"),
        json!({"ordered": true, "on_failure": "stop"}),
    )
    .await;
    rig.events(2).await;
    erase(&rig, 1).await;

    // As a filter does that has read the event before.
    let create = "insert into deliveries
        (id, subscription_id, source, sequence, received_at, state, next_attempt_at)
        select new_delivery_id(), $1, source, sequence, received_at, 'pending', now() from events
            where sequence = 1";
    rig.db.execute(create, &[&id]).await;

    let _worker = rig.worker("").await;
    delivered(&rig, 1).await;

    assert_eq!(received(&receiver, "/"), [1]);
    let cancelled =
        "select count(*) from deliveries where state = 'cancelled' and erased and attempts = 0";
    assert_eq!(count(&rig, cancelled).await, 1);
}

#[tokio::test]
async fn response_that_arrives_after_the_erasure_is_not_stored() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let gate = Gate::closed();
    receiver.respond_in_turn(
        "/",
        [
            Script::status(410).body("an echo").after(gate.clone()),
            Script::status(200),
        ],
    );
    let settings = json!({"ordered": true, "on_failure": "stop", "recorded_response_bytes": 100});
    subscribe(&rig, "one", &receiver.url("/"), settings).await;
    rig.events(2).await;

    let _worker = rig.worker("").await;
    receiver.wait_for(1, TIMEOUT).await;
    erase(&rig, 1).await;
    gate.open();
    until(TIMEOUT, "both attempts", async || {
        count(&rig, "select count(*) from attempts").await == 2
    })
    .await;

    assert_eq!(rig.count("cancelled").await, 1);
    assert_eq!(rig.count("delivered").await, 1);
    assert_eq!(
        count(
            &rig,
            "select count(response) + count(error) + count(error_key) from attempts"
        )
        .await,
        0
    );
    assert_eq!(
        count(
            &rig,
            "select count(*) from subscription_cursors where state = 'active'"
        )
        .await,
        1
    );
}

#[tokio::test]
async fn claimed_event_is_not_sent_if_it_is_erased_while_the_request_waits() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let gate = Gate::closed();
    let token = json!({"access_token": "token-1", "expires_in": 3600}).to_string();
    receiver.respond(
        "/token",
        Script::status(200).body(token).after(gate.clone()),
    );
    subscribe(
        &rig,
        "one",
        &receiver.url("/"),
        json!({"oauth2": oauth2(&receiver.url("/token"))}),
    )
    .await;
    rig.events(2).await;

    let worker = rig.worker("").await;
    until(TIMEOUT, "both claims", async || {
        rig.count("processing").await == 2 && gate.waiting() > 0
    })
    .await;
    erase(&rig, 1).await;

    // The promise is about this time, and nothing shows from outside that it is over.
    tokio::time::sleep(Duration::from_secs(5)).await;
    gate.open();
    delivered(&rig, 1).await;
    worker.stop().await;

    assert_eq!(received(&receiver, "/"), [1]);
}

#[tokio::test]
async fn subscription_stops_failing_when_its_last_open_delivery_is_erased() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(500));
    subscribe(
        &rig,
        "one",
        &receiver.url("/"),
        json!({"retry": {"schedule": ["1h"]}}),
    )
    .await;
    rig.events(2).await;

    let _worker = rig.worker("").await;
    let failing =
        "select count(failing_since) from subscription_cursors where consecutive_failures = 2";
    until(TIMEOUT, failing, async || count(&rig, failing).await == 1).await;

    for (sequence, expected) in [(1, 1), (2, 0)] {
        erase(&rig, sequence).await;
        assert_eq!(count(&rig, failing).await, expected);
    }
}

#[tokio::test]
async fn script_message_is_stored_only_where_an_erasure_removes_it() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let mut new = with_script(&receiver, "one", "throw new Error(webhook.payload.to);");
    new.settings.retry = Some(json!({"schedule": []}));
    rig.subscribe_with(new).await;
    rig.event(
        br#"{"to": "lovelace"}"#,
        &[("Content-Type", "application/json")],
    )
    .await;

    let (worker, _config) = start(&rig, "").await;
    let alerts = "select count(*) from events where event_type = 'delivery.failed'";
    until(TIMEOUT, alerts, async || count(&rig, alerts).await == 1).await;

    let in_deliveries = "select count(*) from deliveries d where d::text ~ 'lovelace'";
    assert_eq!(count(&rig, in_deliveries).await, 1);
    let elsewhere = "select count(*) from (
            select last_error from subscription_cursors
            union all select convert_from(body, 'UTF8') from events
                where source = 'hooks.system') t (said)
        where said ~ 'the script failed' and said !~ 'lovelace'";
    assert_eq!(count(&rig, elsewhere).await, 2);
    assert!(!worker.logs().contains("lovelace"), "{}", worker.logs());

    erase(&rig, 1).await;
    assert_eq!(count(&rig, in_deliveries).await, 0);
}
