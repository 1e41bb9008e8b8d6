//! Conformance: transformation scripts in a worker process (services/push-worker/README.md,
//! "Scripts").

use crate::support::rig::{LONG_WAIT, Rig, claim_up_to, settings_context};
use crate::support::scripts::{WRAP, handler, start, unsent_reason, wait_for, with_script};
use hooks_inspector_domain::push::subscriptions;
use hooks_push_worker::store;
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::sign::assert_signed_by_relay;
use serde_json::json;

#[tokio::test]
async fn output_is_signed_by_the_relay_and_the_script_sees_no_credentials() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let mut new = with_script(
        &receiver,
        "all",
        "webhook.payload = JSON.stringify(webhook); webhook.method = 'PUT';",
    );
    new.settings.forward_credentials = true;
    new.settings.preserve_path = true;
    new.secret = Some("s3cret-example-of-16".into());
    rig.subscribe_with(new).await;

    rig.subscribe_with(with_script(
        &receiver,
        "route",
        "webhook.url += '/eu'; webhook.headers.team = 'a';",
    ))
    .await;

    let mut moved = with_script(
        &receiver,
        "old",
        "webhook.url = webhook.url.replace('/old', '/new');",
    );
    moved.settings.forward_credentials = true;
    moved.settings.preserve_path = true;
    rig.subscribe_with(moved).await;

    let signature = ("X-Hub-Signature-256", "sha256=00");
    let credentials = [
        ("Authorization", "Bearer hunter2-a"),
        ("X-Api-Key", "hunter2-b"),
    ];
    let copy = ("X-Link", "/ingest/render?token=hunter2-c");
    rig.event(
        b"{ }",
        &[
            signature,
            credentials[0],
            credentials[1],
            copy,
            ("X-Team", "blue"),
        ],
    )
    .await;
    rig.db
        .execute(
            "update events set target = '/ingest/render/x?token=hunter2-c&page=2'",
            &[],
        )
        .await;

    let _worker = start(&rig, "").await;
    receiver.wait_for(3, TIMEOUT).await;

    let request = &receiver.requests_to("/all/x")[0];
    let script_input = String::from_utf8_lossy(&request.body);
    assert!(
        script_input.contains("blue")
            && script_input.contains("page=2")
            && !script_input.contains("hunter2"),
        "{script_input}"
    );
    assert_eq!(request.method(), "PUT");
    assert_eq!(request.target(), "/all/x?token=hunter2-c&page=2");
    assert_eq!(request.header(signature.0), None);
    for (name, value) in credentials {
        assert_eq!(request.header(name), Some(value));
    }

    assert_signed_by_relay(request, &["s3cret-example-of-16"]);

    let routed = &receiver.requests_to("/route/eu")[0];
    assert_eq!(routed.header("team"), Some("a"));
    assert_eq!(routed.header(signature.0), Some(signature.1));
    assert_eq!(routed.body, b"{ }");
    assert_eq!(
        receiver.requests_to("/new/x")[0].target(),
        "/new/x?page=2&token=hunter2-c"
    );
}

#[tokio::test]
async fn failing_script_sends_nothing_and_the_retry_uses_the_current_script() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let new = with_script(
        &receiver,
        "hunter2-path",
        "throw new Error(`no customer at ${webhook.url}`);",
    );
    let subscription = rig.subscribe_with(new).await;
    rig.events(1).await;

    let _worker = start(&rig, LONG_WAIT).await;
    let reason = unsent_reason(&rig, &subscription).await;
    assert!(
        reason.contains("line 2") && reason.contains("no customer"),
        "{reason}"
    );
    assert!(
        !reason.contains("hunter2"),
        "members can read the reason: {reason}"
    );

    let (_, row) = rig.unsent(&subscription).await;
    assert_eq!(row.counts(), ("pending", 0, 0));
    assert_eq!(receiver.requests().len(), 0);

    let patch = serde_json::from_value(json!({"transform": handler(WRAP)})).expect("a patch");
    subscriptions::update(
        &rig.operator().await,
        &settings_context(),
        &subscription,
        &patch,
        subscriptions::OnLoss::Accept,
    )
    .await
    .expect("saved");
    rig.advance(400.0).await;
    rig.settled(&subscription, "delivered", 1).await;
    let bodies: Vec<_> = receiver
        .requests()
        .iter()
        .map(|request| request.json())
        .collect();
    assert_eq!(bodies, [json!({"wrapped": {"n": 0}})]);
}

#[tokio::test]
async fn ordered_subscription_continues_after_a_cancelled_delivery() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let mut new = with_script(
        &receiver,
        "even",
        "webhook.cancel = webhook.payload.n % 2 == 1;",
    );
    new.settings.ordered = true;
    new.settings.on_failure = hooks_push_api::OnFailure::Stop;
    rig.subscribe_with(new).await;
    rig.events(5).await;

    let _worker = start(&rig, "").await;

    let numbers: Vec<_> = receiver
        .wait_for(3, TIMEOUT)
        .await
        .iter()
        .map(|request| request.json()["n"].clone())
        .collect();
    assert_eq!(numbers, [0, 2, 4]);

    wait_for(
        &rig,
        2,
        "state = 'cancelled' and script_cancelled_at = completed_at and attempts + unsent = 0",
    )
    .await;
}

#[tokio::test]
async fn superseded_worker_cannot_cancel() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let first = rig.one_claimed(&connection).await;
    rig.advance(61.0).await;
    let second = claim_up_to(&connection, 1).await.remove(0);

    for (claim, count, state) in [(&first, 0, "processing"), (&second, 1, "cancelled")] {
        let cancelled = store::cancel(&connection, std::slice::from_ref(claim)).await;
        assert_eq!(cancelled.expect("a count"), count);
        assert_eq!(rig.delivery(&claim.id).await.state.as_str(), state);
    }
}
