//! The content and signatures of requests, and the rotation of signing secrets.

use crate::support::rig::{Rig, SOURCE, settings_context};
use hmac::{Hmac, KeyInit, Mac};
use hooks_core::Secret;
use hooks_inspector_domain::push::{secrets, subscriptions};
use hooks_push_api::SigningScheme;
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::sign::assert_signed_by_relay;
use sha2::Sha256;
use std::time::Duration;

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
            Some(Duration::from_secs(overlap)),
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

    rotate("what-it-was-to-get-next", 3600).await;
    rotate("the-newest-secret-of-all", 3600).await;
    signed_with(1, "what-the-receiver-has").await;

    let end_first_overlap = "update subscriptions set older_secrets_until = array[now()]";
    rig.db.execute(end_first_overlap, &[]).await;
    signed_with(2, "what-it-was-to-get-next").await;

    let end_second_overlap = "update subscriptions set previous_secret_until = now()";
    rig.db.execute(end_second_overlap, &[]).await;
    signed_with(3, "the-newest-secret-of-all").await;

    rotate("and-one-that-signs-at-once", 0).await;
    signed_with(4, "and-one-that-signs-at-once").await;
    worker.stop().await;
}

#[tokio::test]
async fn every_secret_signs_for_as_long_as_its_rotation_promised() {
    const A: &str = "what-the-receiver-has";
    const B: &str = "what-it-may-have-by-now";
    const C: &str = "the-newest-secret-of-all";

    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let operator = rig.operator().await;
    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
    new.secret = Some(A.into());
    let id = rig.subscribe_with(new).await;

    let worker = rig.worker("").await;
    let rotate = async |secret: &str, overlap| {
        let secret = Some(Secret::from(secret));
        secrets::rotate_secret(&operator, &settings_context(), &id, secret, overlap)
            .await
            .expect("rotated");
    };
    let signed_with = async |count: usize, secrets: &[&str]| {
        rig.events(1).await;
        let request = receiver.wait_for(count, TIMEOUT).await.remove(count - 1);
        assert_signed_by_relay(&request, secrets);
    };

    rotate(B, Some(Duration::from_secs(7 * 86_400))).await;
    rotate(C, None).await;
    signed_with(1, &[C, B, A]).await;
    let keeps_the_week = "(select older_secrets_until[1] > now() + '6 days' \
        and previous_secret_until >= older_secrets_until[1] from subscriptions)";
    rig.db.wait_for(keeps_the_week, "true").await;

    // A worker of the previous release reads only this column, and gets the oldest secret.
    let has_oldest = "(select settings.previous_secret = stored.older_secrets[1] \
        from subscription_settings settings join subscriptions stored using (id))";
    rig.db.wait_for(has_oldest, "true").await;

    let patch = serde_json::from_value(serde_json::json!({"signing": "stripe"})).expect("a patch");
    subscriptions::update(
        &operator,
        &settings_context(),
        &id,
        &patch,
        subscriptions::OnLoss::Accept,
    )
    .await
    .expect("changed");
    signed_with(2, &[C, B, A]).await;

    // The worker has cached the secrets, and nothing but time tells it that one has ended.
    let end_soon = "update subscriptions set older_secrets_until = array[now() + '2 seconds']";
    rig.db.execute(end_soon, &[]).await;
    rig.events(1).await;
    receiver.wait_for(3, TIMEOUT).await;
    let has_ended = "(select older_secrets_until[1] < now() from subscriptions)";
    rig.db.wait_for(has_ended, "true").await;
    signed_with(4, &[C, B]).await;

    rotate("one-that-ends-all-others", Some(Duration::ZERO)).await;
    signed_with(5, &["one-that-ends-all-others"]).await;
    let stored = "(select cardinality(older_secrets) from subscriptions)";
    rig.db.wait_for(stored, "0").await;
    worker.stop().await;
}
