//! The content and signatures of requests, and the rotation of signing secrets.

use crate::support::rig::{Rig, SOURCE, settings_context, tester};
use crate::support::scripts::{start, with_script};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use hooks_core::ExposeSecret as _;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_domain::push::{subscriptions, test_requests};
use hooks_push_api::SigningScheme;
use hooks_push_api::alerts::AlertFormat;
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::sign::assert_signed_by_relay;
use sha2::Sha256;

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

    assert_signed_by_relay(plain, &["s3cret-example-of-16"]);
    let event_id = plain.header("X-Hooks-Event-Id").expect("named").to_owned();

    let standard = &receiver.requests_to("/standard")[0];
    assert_eq!(standard.header("webhook-id"), Some(event_id.as_str()));
    assert!(
        standard
            .header("webhook-signature")
            .is_some_and(|value| value.starts_with("v1,"))
    );
}

const SECRET: &str = "s3cret-example-of-16";

/// A stale digest would make receivers reject good events.
#[tokio::test]
async fn signature_covers_the_body_that_is_sent() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let to = |name, source| NewSubscription::new(name, source, &receiver.url(&format!("/{name}")));

    // The first script's body has the length of the stored one.
    let changing = with_script(&receiver, "changing", "webhook.payload = {n: 1};");
    let keeping = with_script(&receiver, "keeping", "webhook.headers.team = 'a';");
    let mut mailgun = to("mailgun", SOURCE);
    mailgun.settings.signing = SigningScheme::Preset("mailgun".into());
    let mut chat = to("chat", SYSTEM_SOURCE);
    chat.settings.format = AlertFormat::Slack;

    for mut new in [changing, keeping, mailgun, chat, to("plain", SOURCE)] {
        new.secret = Some(SECRET.into());
        let id = rig.subscribe_with(new).await;
        test_requests::request(&rig.operator().await, &tester(), &id)
            .await
            .expect("a test");
    }
    rig.events(1).await;
    rig.run("select append_system_event('render', 'recovery.failed', 'evt_1', '{}')")
        .await;

    let _worker = start(&rig, "").await;
    let requests = receiver.wait_for(10, TIMEOUT).await;

    for request in &requests {
        assert_signed_by_relay(request, &[SECRET]);
    }
    let body_of_event = |path| {
        let mut all = receiver.requests_to(path).into_iter();
        let event = all.find(|request| request.header("X-Hooks-Sequence").is_some());
        String::from_utf8(event.expect(path).body).expect("text")
    };
    assert_eq!(body_of_event("/keeping"), r#"{"n":0}"#);
    assert_eq!(body_of_event("/changing"), r#"{"n":1}"#);
    assert!(body_of_event("/mailgun").contains("signature"));
    assert!(body_of_event("/chat").starts_with(r#"{"text":"#));
}

#[tokio::test]
async fn stored_digest_is_signed_only_if_it_has_32_bytes() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
    new.secret = Some(SECRET.into());
    new.settings.ordered = true;
    rig.subscribe_with(new).await;
    rig.events(2).await;
    rig.run("update events set body_sha256 = 'short' where sequence = 1")
        .await;
    rig.run("update events set body_sha256 = sha256('other') where sequence = 2")
        .await;

    let worker = rig.worker("").await;
    let mut requests = receiver.wait_for(2, TIMEOUT).await;
    worker.stop().await;

    assert_signed_by_relay(&requests[0], &[SECRET]);
    // The worker has not hashed this body.
    requests[1].body = b"other".to_vec();
    assert_signed_by_relay(&requests[1], &[SECRET]);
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
