//! The content and signatures of requests, and the rotation of signing secrets.

use crate::support::rig::{Rig, SOURCE, settings_context};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use hooks_actions::push::{secrets, subscriptions};
use hooks_core::{ExposeSecret as _, Secret};
use hooks_push_api::SigningScheme;
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::Receiver;
use sha2::Sha256;
use std::time::Duration;

#[tokio::test]
async fn request_has_the_stored_body_and_new_signatures() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/in?x=1"));
    new.secret = Some("s3cret-example-of-16".into());
    rig.subscribe_with(new).await;
    let mut standard = NewSubscription::new("two", SOURCE, &receiver.url("/standard"));
    standard.settings.signing = SigningScheme::StandardWebhooks;
    rig.subscribe_with(standard).await;

    let body: Vec<u8> = (0..=255).collect();
    rig.event(
        &body,
        &[
            ("Content-Type", "application/octet-stream"),
            ("webhook-id", "msg_1"),
            ("Cookie", "c"),
        ],
    )
    .await;

    let worker = rig.worker("").await;
    receiver.wait_for(2, TIMEOUT).await;
    worker.stop().await;

    let plain = &receiver.requests_to("/in")[0];
    assert_eq!(plain.method(), "POST");
    assert_eq!(plain.target(), "/in?x=1");
    assert_eq!(plain.body, body);
    assert_eq!(plain.header("webhook-id"), Some("msg_1"));
    assert_eq!(plain.header("cookie"), None);
    assert_eq!(plain.header("X-Hooks-Attempt"), Some("1"));

    let signature = plain
        .header("X-Hooks-Signature")
        .expect("signed")
        .to_owned();
    let event_id = plain.header("X-Hooks-Event-Id").expect("named").to_owned();
    let unix: i64 = signature["t=".len()..]
        .split(',')
        .next()
        .expect("a time")
        .parse()
        .expect("a number");
    let secrets = [hooks_core::Secret::from("s3cret-example-of-16")];
    assert_eq!(
        signature,
        hooks_outgoing::hooks_signature(&secrets, unix, &event_id, &body)
    );

    let standard = &receiver.requests_to("/standard")[0];
    assert_eq!(standard.header("webhook-id"), Some(event_id.as_str()));
    assert!(
        standard
            .header("webhook-signature")
            .is_some_and(|value| value.starts_with("v1,"))
    );
}

/// The value of GitHub's signature header.
fn github_signature(secret: &str, body: &[u8]) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("any length");
    mac.update(body);
    format!("sha256={}", hex::encode(mac.finalize().into_bytes()))
}

#[tokio::test]
async fn scheme_with_one_signature_uses_the_old_secret_until_the_overlap_ends() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let operator = rig.operator().await;
    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
    new.settings.signing = SigningScheme::Preset("github".into());
    new.secret = Some("what-the-receiver-has".into());
    let id = rig.subscribe_with(new).await;
    let rotate = async |secret: &str, overlap| {
        let secret = Some(Secret::from(secret));
        secrets::rotate_secret(
            &operator,
            &settings_context(),
            &id,
            secret,
            Duration::from_secs(overlap),
        )
        .await
        .expect("rotated");
    };
    let worker = rig.worker("").await;
    let signed_with = async |count: usize, secret: &str| {
        rig.events(1).await;
        let request = receiver
            .wait_for(count, TIMEOUT)
            .await
            .pop()
            .expect("a request");
        assert_eq!(
            request.header("X-Hub-Signature-256"),
            Some(github_signature(secret, &request.body).as_str())
        );
    };

    rotate("nobody-has-seen-this-one", 3600).await;
    rotate("the-newest-secret-of-all", 3600).await;
    signed_with(1, "what-the-receiver-has").await;

    rig.db
        .execute(
            "update push_subscriptions set previous_secret_until = now()",
            &[],
        )
        .await;
    signed_with(2, "the-newest-secret-of-all").await;

    rotate("and-one-that-signs-at-once", 0).await;
    signed_with(3, "and-one-that-signs-at-once").await;

    rotate("for-a-receiver-made-anew", 3600).await;
    for signing in ["hooks", "github"] {
        let patch =
            serde_json::from_value(serde_json::json!({"signing": signing})).expect("a patch");
        subscriptions::update(&operator, &settings_context(), &id, &patch)
            .await
            .expect("changed");
    }
    signed_with(4, "for-a-receiver-made-anew").await;
    worker.stop().await;
}

#[tokio::test]
async fn second_rotation_in_the_overlap_keeps_the_oldest_secret() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let operator = rig.operator().await;
    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
    new.secret = Some("what-the-receiver-has".into());
    let id = rig.subscribe_with(new).await;

    for secret in ["lost-before-it-was-used", "the-newest-secret-of-all"] {
        let secret = Some(Secret::from(secret));
        let overlap = Duration::from_secs(3600);
        secrets::rotate_secret(&operator, &settings_context(), &id, secret, overlap)
            .await
            .expect("rotated");
    }

    let worker = rig.worker("").await;
    rig.events(1).await;
    let request = receiver.wait_for(1, TIMEOUT).await.remove(0);

    let signature = request.header("X-Hooks-Signature").expect("signed");
    let unix: i64 = signature["t=".len()..]
        .split(',')
        .next()
        .expect("a time")
        .parse()
        .expect("a number");
    let event_id = request.header("X-Hooks-Event-Id").expect("named");
    let secrets = ["the-newest-secret-of-all", "what-the-receiver-has"].map(Secret::from);
    assert_eq!(
        signature,
        hooks_outgoing::hooks_signature(&secrets, unix, event_id, &request.body)
    );
    worker.stop().await;
}

#[tokio::test]
async fn standard_webhooks_secret_is_decoded() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let operator = rig.operator().await;
    let standard = |name: &str, secret: &str| {
        let mut new = NewSubscription::new(name, SOURCE, &receiver.url("/"));
        new.settings.signing = SigningScheme::StandardWebhooks;
        new.secret = Some(secret.into());
        new
    };

    let rejected = subscriptions::create(
        &operator,
        &settings_context(),
        &standard("text", "just-any-text-here"),
    )
    .await;
    let rejected = rejected.expect_err("not base64").to_string();
    assert!(
        rejected.contains("secret") && rejected.contains("base64"),
        "{rejected}"
    );

    let encoded = "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
    let made = subscriptions::create(&operator, &settings_context(), &standard("bare", encoded))
        .await
        .expect("made");
    assert_eq!(made.secret.expose_secret(), format!("whsec_{encoded}"));

    let worker = rig.worker("").await;
    let key = STANDARD.decode(encoded).expect("base64");
    rig.events(1).await;
    let request = receiver
        .wait_for(1, TIMEOUT)
        .await
        .pop()
        .expect("a request");

    let header = |name| request.header(name).expect("signed").to_owned();
    let mut mac = Hmac::<Sha256>::new_from_slice(&key).expect("any length");
    mac.update(format!("{}.{}.", header("webhook-id"), header("webhook-timestamp")).as_bytes());
    mac.update(&request.body);
    let expected = format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()));
    assert_eq!(header("webhook-signature"), expected);
    worker.stop().await;
}
